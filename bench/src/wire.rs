//! A minimal HTTP/1.1 client for load generators, which must take as little of the shared machine as possible.
//! It sends one request at a time on a persistent connection.

use anyhow::bail;
use std::{
    io,
    net::SocketAddr,
    time::{Duration, Instant},
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWriteExt as _},
    net::TcpStream,
};
use tokio_rustls::{TlsConnector, client::TlsStream};
use tokio_util::either::Either;

/// Longest head or body that is read, in bytes.
const LIMIT: usize = 1024 * 1024;
const READY_TIMEOUT: Duration = Duration::from_secs(30);
const END_OF_HEAD: &[u8] = b"\r\n\r\n";

pub(crate) struct Conn {
    to: SocketAddr,
    tls: Option<TlsConnector>,
    socket: Option<Either<TcpStream, TlsStream<TcpStream>>>,
    buffer: Vec<u8>,
}

/// A response, which borrows from its connection.
#[derive(Debug)]
pub(crate) struct Response<'a> {
    pub(crate) status: u16,
    pub(crate) head: &'a str,
    pub(crate) body: &'a [u8],
}

impl Conn {
    /// Connects with the first request.
    pub(crate) fn new(to: SocketAddr) -> Self {
        Self::with_tls(to, None)
    }

    pub(crate) fn with_tls(to: SocketAddr, tls: Option<TlsConnector>) -> Self {
        Self { to, tls, socket: None, buffer: Vec::new() }
    }

    /// Sends one request and reads its response. It connects again if the last response closed the connection.
    pub(crate) async fn request(&mut self, request: &[u8]) -> io::Result<Response<'_>> {
        let mut socket = match self.socket.take() {
            Some(socket) => socket,
            None => {
                let socket = TcpStream::connect(self.to).await?;
                socket.set_nodelay(true)?;
                match &self.tls {
                    Some(tls) => Either::Right(Box::pin(tls.connect(self.to.ip().into(), socket)).await?),
                    None => Either::Left(socket),
                }
            }
        };
        socket.write_all(request).await?;
        self.buffer.clear();
        let head_len = read_head(&mut socket, &mut self.buffer).await?;
        let (status, length, keep) = {
            let head = text(self.buffer.get(..head_len).unwrap_or_default())?;
            let status = head.get(9..12).and_then(|code| code.parse().ok()).ok_or_else(|| bad("no status"))?;
            let length = match header(head, "content-length") {
                Some(length) => length.parse().map_err(|_| bad("Content-Length"))?,
                None if status == 204 => 0,
                None => return Err(bad("no Content-Length")),
            };
            (status, length, !header(head, "connection").is_some_and(|value| value.eq_ignore_ascii_case("close")))
        };
        read_body(&mut socket, &mut self.buffer, head_len, length).await?;
        if keep {
            self.socket = Some(socket);
        }
        let body = self.buffer.get(head_len..).ok_or_else(|| bad("short answer"))?;
        Ok(Response { status, head: text(&self.buffer[..head_len])?, body })
    }
}

/// Waits for `/readyz` to say 200.
pub(crate) async fn ready(at: SocketAddr, log: &std::path::Path) -> anyhow::Result<()> {
    until_ok(at, "/readyz", log).await.map(drop)
}

/// Waits for a path to answer 200, and gives its body.
pub(crate) async fn until_ok(at: SocketAddr, path: &str, log: &std::path::Path) -> anyhow::Result<Vec<u8>> {
    let deadline = Instant::now() + READY_TIMEOUT;
    while Instant::now() < deadline {
        if let Ok(response) = Conn::new(at).request(&get(path)).await
            && response.status == 200
        {
            return Ok(response.body.to_vec());
        }
        tokio::time::sleep(Duration::from_millis(50)).await;
    }
    let text = std::fs::read_to_string(log).unwrap_or_default();
    bail!("{at} is not ready within {READY_TIMEOUT:?}: {}", text.lines().last().unwrap_or("its log is empty"))
}

/// A `GET` as bytes.
pub(crate) fn get(path: &str) -> Vec<u8> {
    get_with(path, "")
}

/// `headers` are whole lines, each with its CRLF.
pub(crate) fn get_with(path: &str, headers: &str) -> Vec<u8> {
    format!("GET {path} HTTP/1.1\r\nHost: 127.0.0.1\r\n{headers}\r\n").into_bytes()
}

/// Reads up to the end of a head into `buffer` and gives its length. More may have been read behind it.
pub(crate) async fn read_head(socket: &mut (impl AsyncRead + Unpin), buffer: &mut Vec<u8>) -> io::Result<usize> {
    loop {
        if let Some(at) = buffer.windows(END_OF_HEAD.len()).position(|window| window == END_OF_HEAD) {
            return Ok(at + END_OF_HEAD.len());
        }
        if buffer.len() > LIMIT {
            return Err(bad("head over the limit"));
        }
        if socket.read_buf(buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
}

/// Reads until `buffer` has `length` bytes behind its first `head_len`.
pub(crate) async fn read_body(
    socket: &mut (impl AsyncRead + Unpin),
    buffer: &mut Vec<u8>,
    head_len: usize,
    length: usize,
) -> io::Result<()> {
    if length > LIMIT {
        return Err(bad("body over the limit"));
    }
    while buffer.len() < head_len + length {
        if socket.read_buf(buffer).await? == 0 {
            return Err(io::ErrorKind::UnexpectedEof.into());
        }
    }
    Ok(())
}

/// The value of a header, by its name in any case.
pub(crate) fn header<'a>(head: &'a str, name: &str) -> Option<&'a str> {
    let mut lines = head.split("\r\n").skip(1).filter_map(|line| line.split_once(':'));
    lines.find(|(key, _)| key.eq_ignore_ascii_case(name)).map(|(_, value)| value.trim())
}

pub(crate) fn text(bytes: &[u8]) -> io::Result<&str> {
    std::str::from_utf8(bytes).map_err(|_| bad("not UTF-8"))
}

fn bad(what: &'static str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, what)
}
