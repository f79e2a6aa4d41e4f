//! The socket of a connection that actix serves. actix shows it only while it accepts the connection.
#![expect(unsafe_code, reason = "actix gives a handler no safe way to its socket")]

use actix_web::HttpRequest;
use socket2::Socket;
use std::{
    io,
    os::fd::{AsRawFd as _, BorrowedFd, RawFd},
};
use tokio::net::TcpStream;

/// Belongs in the connection's data. A duplicate there would double the descriptors of all connections.
pub(crate) struct Descriptor(RawFd);

impl Descriptor {
    pub(crate) fn of(stream: &TcpStream) -> Self {
        Self(stream.as_raw_fd())
    }

    /// Duplicates the socket of a request. Only that request's handler may call it.
    pub(crate) fn duplicate(req: &HttpRequest) -> io::Result<Socket> {
        let Self(descriptor) = req.conn_data().ok_or(io::ErrorKind::NotConnected)?;
        // SAFETY: In HTTP/1, the future that polls a handler also owns the socket, so the descriptor is open.
        let socket = unsafe { BorrowedFd::borrow_raw(*descriptor) };
        socket.try_clone_to_owned().map(Socket::from)
    }
}
