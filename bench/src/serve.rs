//! A stand-in for control-api, for an edge that only has viewers.

use crate::wire::{header, read_body, read_head, text};
use std::{io, net::SocketAddr};
use tokio::{
    io::AsyncWriteExt as _,
    net::{TcpListener, TcpStream},
};

/// Answers `/healthz` with 200 and everything else with 404, on a free port, until the process ends.
pub(crate) async fn serve_health() -> io::Result<SocketAddr> {
    let listener = TcpListener::bind("127.0.0.1:0").await?;
    let address = listener.local_addr()?;
    tokio::spawn(async move {
        while let Ok((socket, _)) = listener.accept().await {
            tokio::spawn(respond(socket));
        }
    });
    Ok(address)
}

/// Ends with an error when the client closes the connection.
async fn respond(mut socket: TcpStream) -> io::Result<()> {
    loop {
        let mut buffer = Vec::new();
        let head_len = read_head(&mut socket, &mut buffer).await?;
        let head = text(&buffer[..head_len])?;
        let status = if head.starts_with("GET /healthz ") { "200 OK" } else { "404 Not Found" };
        let length = header(head, "content-length").and_then(|length| length.parse().ok()).unwrap_or(0);
        read_body(&mut socket, &mut buffer, head_len, length).await?;
        socket.write_all(format!("HTTP/1.1 {status}\r\nContent-Length: 0\r\n\r\n").as_bytes()).await?;
    }
}
