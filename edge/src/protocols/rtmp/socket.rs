//! Wraps an RTMP client's socket, so that other code need not know whether it has TLS.

use crate::{net::batched::BatchedStream, pipeline::pace::Ticks};
use std::{
    io::{
        IoSlice, {self},
    },
    pin::Pin,
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf},
    net::TcpStream,
};
use tokio_rustls::{TlsAcceptor, server::TlsStream};

/// A client's TCP connection, with or without TLS.
#[derive(Debug)]
pub(super) enum Socket {
    Plain(BatchedStream),
    Tls(Box<TlsStream<BatchedStream>>),
}

impl Socket {
    /// Performs the TLS handshake if there is an acceptor.
    pub(super) async fn of(stream: TcpStream, tls: Option<&TlsAcceptor>) -> io::Result<Self> {
        match tls {
            None => Ok(Self::Plain(stream.into())),
            Some(acceptor) => Ok(Self::Tls(Box::new(acceptor.accept(stream.into()).await?))),
        }
    }

    /// See [`BatchedStream::set_ticks`].
    pub(super) fn set_ticks(&mut self, ticks: Option<Ticks>) {
        match self {
            Self::Plain(stream) => stream.set_ticks(ticks),
            Self::Tls(stream) => stream.get_mut().0.set_ticks(ticks),
        }
    }
}

impl AsyncRead for Socket {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_read(cx, buf),
            Self::Tls(stream) => Pin::new(stream.as_mut()).poll_read(cx, buf),
        }
    }
}

impl AsyncWrite for Socket {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write(cx, bytes),
            Self::Tls(stream) => Pin::new(stream.as_mut()).poll_write(cx, bytes),
        }
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_write_vectored(cx, pieces),
            Self::Tls(stream) => Pin::new(stream.as_mut()).poll_write_vectored(cx, pieces),
        }
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_flush(cx),
            Self::Tls(stream) => Pin::new(stream.as_mut()).poll_flush(cx),
        }
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        match self.get_mut() {
            Self::Plain(stream) => Pin::new(stream).poll_shutdown(cx),
            Self::Tls(stream) => Pin::new(stream.as_mut()).poll_shutdown(cx),
        }
    }
}

/// The total time for sending the final messages and for the client to hang up.
const LAST_WORDS_WITHIN: Duration = Duration::from_secs(1);
/// Most bytes that are read and discarded then.
const DISCARDED_MAX: usize = 1024 * 1024;

/// Sends the final messages in `words`, and closes the connection.
///
/// It first reads what the client has sent meanwhile: closing a socket with unread bytes resets the connection, and the
/// client would lose the messages.
pub(super) async fn close(mut socket: Socket, words: &[u8]) {
    let last = async {
        socket.write_all(words).await?;
        socket.flush().await?;
        socket.shutdown().await?;
        let mut thrown = 0;
        let mut sink = vec![0_u8; 4096];
        while thrown < DISCARDED_MAX {
            match socket.read(&mut sink).await? {
                0 => break,
                count => thrown += count,
            }
        }
        std::io::Result::Ok(())
    };
    // Nobody is left to be told of a failure here.
    drop(tokio::time::timeout(LAST_WORDS_WITHIN, last).await);
}
