//! Frames datagrams for an ICE-TCP connection (RFC 4571), and queues them while its socket is full.

use mio::net::TcpStream;
use std::{
    collections::VecDeque,
    io::{
        IoSlice, Write as _, {self},
    },
    sync::{Mutex, PoisonError},
};

/// The limit on queued bytes per connection: a second at 2 Mbit/s. Further datagrams are dropped whole, as on a congested network.
const WAITING_BYTES_MAX: usize = 256 * 1024;

/// The write half of a connection. Any thread may write frames; the owning thread flushes the queue when the socket becomes writable.
pub(crate) struct Outbox {
    stream: Mutex<Out>,
}

pub(crate) struct Out {
    pub(crate) stream: TcpStream,
    waiting: VecDeque<u8>,
}

impl Outbox {
    pub(crate) fn new(stream: TcpStream) -> Self {
        Self { stream: Mutex::new(Out { stream, waiting: VecDeque::new() }) }
    }

    pub(crate) fn with<T>(&self, use_it: impl FnOnce(&mut Out) -> T) -> T {
        use_it(&mut self.stream.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Writes or queues one datagram as a frame. Returns false if it was dropped, as when the queue is full.
    pub(crate) fn write(&self, datagram: &[u8]) -> bool {
        let Ok(length) = u16::try_from(datagram.len()) else { return false };
        self.with(|out| out.write(length.to_be_bytes(), datagram))
    }

    /// Flushes the send queue until the socket would block.
    pub(crate) fn flush(&self) -> io::Result<()> {
        self.with(Out::flush)
    }
}

impl Out {
    fn write(&mut self, length: [u8; 2], datagram: &[u8]) -> bool {
        if !self.waiting.is_empty() {
            return self.keep(&length, datagram);
        }
        match self.stream.write_vectored(&[IoSlice::new(&length), IoSlice::new(datagram)]) {
            Ok(written) if written == length.len() + datagram.len() => true,
            // After a partial write the rest must be queued, even above the limit.
            Ok(written) => {
                let of_length = written.min(length.len());
                self.waiting.extend(length.get(of_length..).unwrap_or_default());
                self.waiting.extend(datagram.get(written - of_length..).unwrap_or_default());
                true
            }
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => self.keep(&length, datagram),
            // The owning thread notices the failure when it reads.
            Err(_) => false,
        }
    }

    fn keep(&mut self, length: &[u8], datagram: &[u8]) -> bool {
        if self.waiting.len() + length.len() + datagram.len() > WAITING_BYTES_MAX {
            return false;
        }
        self.waiting.extend(length);
        self.waiting.extend(datagram);
        true
    }

    fn flush(&mut self) -> io::Result<()> {
        while !self.waiting.is_empty() {
            let (first, second) = self.waiting.as_slices();
            match self.stream.write_vectored(&[IoSlice::new(first), IoSlice::new(second)]) {
                Ok(0) => return Err(io::ErrorKind::WriteZero.into()),
                Ok(written) => drop(self.waiting.drain(..written)),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return Ok(()),
                Err(error) if error.kind() == io::ErrorKind::Interrupted => {}
                Err(error) => return Err(error),
            }
        }
        Ok(())
    }
}
