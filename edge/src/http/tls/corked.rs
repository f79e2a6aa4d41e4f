//! A TLS stream that sends all output of one wake-up with one system call.
//!
//! HTTP/2 flushes after each frame of 16 KiB. Here the encrypted records stay in rustls until the connection has nothing more to write.

use super::UNSENT_BYTES_MAX;
use std::{
    cell::RefCell,
    future::poll_fn,
    io::{self, IoSlice, Write as _},
    pin::Pin,
    rc::Rc,
    task::{Context, Poll, ready},
    time::Duration,
};
use tokio::io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _, ReadBuf};
use tokio_rustls::server::TlsStream;

/// How long a client gets to hang up, and how much it may send meanwhile.
const LINGER_TIMEOUT: Duration = Duration::from_secs(2);
const LINGER_BYTES_MAX: u64 = 1024 * 1024;

/// Clones share the stream. Whatever writes to it must run in [`Self::drive`].
pub(super) struct Corked<S>(Rc<RefCell<TlsStream<S>>>);

impl<S> Clone for Corked<S> {
    fn clone(&self) -> Self {
        Self(self.0.clone())
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Corked<S> {
    pub(super) fn new(mut stream: TlsStream<S>) -> Self {
        stream.get_mut().1.set_buffer_limit(Some(UNSENT_BYTES_MAX as usize));
        Self(Rc::new(RefCell::new(stream)))
    }

    /// Runs `connection`, and sends its output whenever it waits. It can be cancelled and called again.
    pub(super) async fn drive(
        &self,
        mut connection: Pin<&mut impl Future<Output = hyper::Result<()>>>,
    ) -> io::Result<()> {
        poll_fn(|cx| {
            if let Poll::Ready(result) = connection.as_mut().poll(cx) {
                return Poll::Ready(result.map_err(io::Error::other));
            }
            ready!(self.poll_send(cx))?;
            Poll::Pending
        })
        .await
    }

    /// Sends the rest and waits for the client to hang up. A closed socket would answer its window updates with a reset, and the end of the
    /// last response would be lost.
    pub(super) async fn close(mut self) -> io::Result<()> {
        let linger = async move {
            self.shutdown().await?;
            tokio::io::copy(&mut self.take(LINGER_BYTES_MAX), &mut tokio::io::sink()).await
        };
        tokio::time::timeout(LINGER_TIMEOUT, linger).await?.map(drop)
    }

    fn poll_send(&self, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.borrow_mut()).poll_flush(cx)
    }

    /// Takes nothing if the buffer is full.
    fn encrypt(&self, pieces: &[IoSlice<'_>]) -> io::Result<usize> {
        self.0.borrow_mut().get_mut().1.writer().write_vectored(pieces)
    }
}

impl Corked<tokio::net::TcpStream> {
    /// Closing it then discards what the kernel has not sent.
    pub(super) fn discard_unsent(&self) -> io::Result<()> {
        socket2::SockRef::from(self.0.borrow().get_ref().0).set_linger(Some(Duration::ZERO))
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncRead for Corked<S> {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buffer: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.borrow_mut()).poll_read(cx, buffer)
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> AsyncWrite for Corked<S> {
    fn poll_write(self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        self.poll_write_vectored(cx, &[IoSlice::new(bytes)])
    }

    fn poll_write_vectored(
        self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        let taken = self.encrypt(pieces)?;
        if taken > 0 {
            return Poll::Ready(Ok(taken));
        }
        ready!(self.poll_send(cx))?;
        Poll::Ready(self.encrypt(pieces))
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(self: Pin<&mut Self>, _: &mut Context<'_>) -> Poll<io::Result<()>> {
        Poll::Ready(Ok(()))
    }

    fn poll_shutdown(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut *self.0.borrow_mut()).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use std::{future::pending, path::Path, pin::pin, sync::Arc};
    use tokio::io::DuplexStream;
    use tokio_rustls::{TlsAcceptor, TlsConnector, client};

    const PIPE_BYTES: usize = 64 * 1024;

    async fn connect() -> (Corked<DuplexStream>, client::TlsStream<DuplexStream>) {
        let fixtures = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/tls");
        let server = kit::tls::server_config(&fixtures.join("server.pem"), &fixtures.join("server.key")).unwrap();
        let client = kit::tls::client_config(Some(&fixtures.join("ca.pem"))).unwrap();
        let (near, far) = tokio::io::duplex(PIPE_BYTES);
        let accept = TlsAcceptor::from(Arc::new(server)).accept(near);
        let connect = TlsConnector::from(Arc::new(client)).connect("edge.example".try_into().unwrap(), far);
        let (server, client) = tokio::try_join!(accept, connect).unwrap();
        (Corked::new(server), client)
    }

    #[tokio::test]
    async fn frames_are_held_until_the_connection_waits() {
        let (mut server, mut client) = connect().await;
        for frame in [b"head", b"body"] {
            server.write_all(frame).await.unwrap();
            server.flush().await.unwrap();
        }
        assert!(client.read_u8().now_or_never().is_none());
        assert!(server.drive(pin!(pending())).now_or_never().is_none());
        let mut received = [0; 8];
        client.read_exact(&mut received).await.unwrap();
        assert_eq!(&received, b"headbody");
    }

    #[tokio::test]
    async fn a_slow_client_stops_the_writer_and_loses_nothing() {
        let (mut server, mut client) = connect().await;
        let sent: Vec<u8> = (0..251).cycle().take(PIPE_BYTES + 2 * UNSENT_BYTES_MAX as usize).collect();
        let mut write = pin!(async {
            server.write_all(&sent).await?;
            io::Result::Ok(server)
        });
        assert!(write.as_mut().now_or_never().is_none());
        let mut received = Vec::new();
        tokio::try_join!(async { write.await?.shutdown().await }, client.read_to_end(&mut received)).unwrap();
        assert!(received == sent);
    }
}
