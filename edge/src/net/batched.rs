//! A TCP socket that is read at its stream's [`Pace`].
//!
//! A socket wakes its thread for each packet, even while no task reads it. Between batches its low-water mark is therefore raised, and each tick
//! reads what lies below the mark. The end of the connection still wakes it at once, and so does the first byte after a pause.
#![expect(unsafe_code, reason = "no safe wrapper sets SO_RCVLOWAT, or reads into a ReadBuf without readiness")]

use crate::pipeline::pace::{Pace, Ticks};
use socket2::SockRef;
use std::{
    io::{self, IoSlice},
    os::fd::AsRawFd as _,
    pin::Pin,
    task::{Context, Poll, ready},
};
use tokio::{
    io::{AsyncRead, AsyncWrite, ReadBuf},
    net::TcpStream,
};

/// This much is read without waiting for a tick. It is half of Linux's initial receive window, so the sender never waits.
const BATCH_LEN_MAX: libc::c_int = 32 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Mode {
    /// Each packet wakes the reader.
    Prompt,
    /// Packets collect until the next tick.
    Collecting,
    /// The tick has come, and the socket is not empty yet.
    Draining,
}

#[derive(Debug)]
pub(crate) struct BatchedStream {
    socket: TcpStream,
    ticks: Option<Ticks>,
    mode: Mode,
}

impl From<TcpStream> for BatchedStream {
    fn from(socket: TcpStream) -> Self {
        Self { socket, ticks: None, mode: Mode::Prompt }
    }
}

impl BatchedStream {
    /// Without ticks it is an ordinary socket.
    pub(crate) fn set_ticks(&mut self, ticks: Option<Ticks>) {
        self.ticks = ticks;
    }

    fn is_batching(&self) -> bool {
        self.ticks.as_ref().is_some_and(|ticks| ticks.pace() == Pace::Batches)
    }

    /// Linux reports the socket as readable if it holds that many bytes already.
    fn set_low_water_mark(&self, bytes: libc::c_int) -> io::Result<()> {
        let len = libc::socklen_t::try_from(size_of_val(&bytes)).map_err(io::Error::other)?;
        let value = (&raw const bytes).cast();
        // SAFETY: the descriptor is open, and `value` points to `len` bytes that outlive the call.
        match unsafe { libc::setsockopt(self.socket.as_raw_fd(), libc::SOL_SOCKET, libc::SO_RCVLOWAT, value, len) } {
            0 => Ok(()),
            _ => Err(io::Error::last_os_error()),
        }
    }

    /// Reads whatever the socket has, and returns false if that is nothing.
    fn read_now(&self, buf: &mut ReadBuf<'_>) -> io::Result<bool> {
        // SAFETY: `recv` writes no uninitialized bytes.
        match SockRef::from(&self.socket).recv(unsafe { buf.unfilled_mut() }) {
            Ok(count) => {
                // SAFETY: `recv` has initialized these.
                unsafe { buf.assume_init(count) };
                buf.advance(count);
                Ok(true)
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(false),
            Err(error) => Err(error),
        }
    }
}

impl AsyncRead for BatchedStream {
    fn poll_read(self: Pin<&mut Self>, cx: &mut Context<'_>, buf: &mut ReadBuf<'_>) -> Poll<io::Result<()>> {
        let this = self.get_mut();
        if this.mode == Mode::Collecting && this.ticks.as_mut().is_none_or(|ticks| ticks.poll_tick(cx).is_ready()) {
            this.mode = Mode::Draining;
        }
        if this.mode == Mode::Draining {
            if this.is_batching() && this.read_now(buf)? {
                if buf.remaining() > 0 {
                    this.mode = Mode::Collecting;
                }
                return Poll::Ready(Ok(()));
            }
            this.set_low_water_mark(1)?;
            this.mode = Mode::Prompt;
        }
        ready!(Pin::new(&mut this.socket).poll_read(cx, buf))?;
        if this.mode == Mode::Prompt && this.is_batching() {
            this.set_low_water_mark(BATCH_LEN_MAX)?;
            this.mode = Mode::Collecting;
        }
        Poll::Ready(Ok(()))
    }
}

impl AsyncWrite for BatchedStream {
    fn poll_write(mut self: Pin<&mut Self>, cx: &mut Context<'_>, bytes: &[u8]) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write(cx, bytes)
    }

    fn poll_write_vectored(
        mut self: Pin<&mut Self>,
        cx: &mut Context<'_>,
        pieces: &[IoSlice<'_>],
    ) -> Poll<io::Result<usize>> {
        Pin::new(&mut self.socket).poll_write_vectored(cx, pieces)
    }

    fn is_write_vectored(&self) -> bool {
        true
    }

    fn poll_flush(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_flush(cx)
    }

    fn poll_shutdown(mut self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<io::Result<()>> {
        Pin::new(&mut self.socket).poll_shutdown(cx)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::pipeline::pace::{BATCH_INTERVAL, Pacing};
    use futures_util::FutureExt as _;
    use std::io::Write as _;
    use tokio::{io::AsyncReadExt as _, task::yield_now, time::advance};

    /// What can be read while the clock stands still.
    async fn available(stream: &mut BatchedStream) -> Vec<u8> {
        let mut data = Vec::with_capacity(1 << 20);
        for _ in 0..1_000 {
            stream.read_buf(&mut data).now_or_never();
            yield_now().await;
        }
        data
    }

    #[tokio::test(start_paused = true)]
    async fn bytes_wait_for_a_tick_a_full_batch_or_a_viewer_but_not_after_a_pause() {
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let mut sender = std::net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        sender.set_nodelay(true).unwrap();
        let mut stream = BatchedStream::from(listener.accept().await.unwrap().0);
        let pacing = Pacing::default();
        stream.set_ticks(Some(pacing.ticks()));
        let mut send = async |bytes: &[u8]| {
            sender.write_all(bytes).unwrap();
            available(&mut stream).await
        };
        assert_eq!(send(b"first").await, b"first");
        assert_eq!(send(b"waits").await, b"");
        advance(2 * BATCH_INTERVAL).await;
        assert_eq!(send(b"").await, b"waits");
        assert_eq!(send(&vec![0; 32 * 1024]).await.len(), 32 * 1024);
        advance(2 * BATCH_INTERVAL).await;
        assert_eq!(send(b"").await, b"");
        assert_eq!(send(b"resumed").await, b"resumed");
        assert_eq!(send(b"waits").await, b"");
        let _viewer = pacing.require(Pace::Buffer);
        assert_eq!(send(b"").await, b"waits");
        assert_eq!(send(b"live").await, b"live");
    }
}
