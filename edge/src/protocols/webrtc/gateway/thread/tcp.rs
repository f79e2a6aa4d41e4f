//! Accepts and reads the connections of clients that use ICE over TCP. One that sends no valid check in time is closed.

use super::{Socket, Thread, peer::End};
use crate::protocols::webrtc::gateway::{
    core::{Drop, Mono, Path, Peer as Address},
    ids::Owner,
    outbox::Outbox,
};
use mio::Interest;
use std::{
    io::{
        Read as _, {self},
    },
    net::SocketAddr,
    sync::Arc,
    time::Duration,
};

/// The limits on accepted connections, and on reads of one connection, per turn.
const ACCEPTED_AT_ONCE: usize = 64;
const READS_AT_ONCE: usize = 8;

/// The connection does not carry ICE, and is closed.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Close;

#[derive(Default)]
pub(super) struct TcpConnections {
    all: foldhash::HashMap<u64, Connection>,
    /// Those without a verified check, oldest first. Entries of verified and closed ones are skipped.
    unverified: std::collections::VecDeque<u64>,
    unverified_count: usize,
}

impl TcpConnections {
    pub(super) fn is_empty(&self) -> bool {
        self.all.is_empty()
    }
}

impl Thread {
    /// Accepts new connections. Returns whether more may be waiting.
    pub(super) fn accept(&mut self, now: Mono, at: usize) -> bool {
        for _ in 0..ACCEPTED_AT_ONCE {
            let Some(listener) = self.listeners.get(at) else { return false };
            let (stream, peer) = match listener.accept() {
                Ok(accepted) => accepted,
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
                Err(error) => {
                    // The client has left, or the process is out of files until the next sweep.
                    tracing::debug!(%error, "cannot accept a TCP connection");
                    return false;
                }
            };
            let room = self.tcp.all.len() < CONNECTIONS_MAX;
            if !room || !self.gate.take(now, peer) {
                self.counts.drop(if room { Drop::Budget } else { Drop::Full }, 1);
                continue;
            }
            // A real client sends its check at once, so the oldest connection without one is closed.
            while self.tcp.unverified_count >= UNVERIFIED_MAX && self.close_oldest_unverified() {}
            if let Err(error) = stream.set_nodelay(true) {
                tracing::debug!(%error, "a TCP connection closed before it was set up");
                continue;
            }
            let connection = Connection {
                number: self.registry.number(),
                peer,
                reader: FrameReader::default(),
                outbox: Arc::new(Outbox::new(stream)),
                owner: None,
                until: now + FIRST_CHECK_TIMEOUT,
            };
            self.watch_connection(connection);
        }
        true
    }

    fn watch_connection(&mut self, connection: Connection) {
        let outbox = connection.outbox.clone();
        let number = connection.number;
        self.tcp.all.insert(number, connection);
        let interest = Interest::READABLE | Interest::WRITABLE;
        let token = Socket::Connection(usize::try_from(number).unwrap_or_default()).token();
        self.tcp.unverified.push_back(number);
        self.tcp.unverified_count += 1;
        self.registry.metrics.tcp.inc();
        if let Err(error) = outbox.with(|out| self.poll.registry().register(&mut out.stream, token, interest)) {
            tracing::warn!(%error, "cannot register a TCP connection for polling; closing it");
            self.close_connection(number);
        }
    }

    /// Flushes and reads a connection. Returns whether there may be more.
    pub(super) fn take_connection(&mut self, now: Mono, number: u64) -> bool {
        let Some(outbox) = self.tcp.all.get(&number).map(|connection| connection.outbox.clone()) else {
            return false;
        };
        if outbox.flush().is_err() {
            self.close_connection(number);
            return false;
        }
        for _ in 0..READS_AT_ONCE {
            let Some(connection) = self.tcp.all.get_mut(&number) else { return false };
            let space = connection.reader.space();
            match outbox.with(|out| out.stream.read(space)) {
                Ok(0) => {
                    self.close_connection(number);
                    return false;
                }
                Ok(count) => connection.reader.filled(count),
                Err(error) if error.kind() == io::ErrorKind::WouldBlock => return false,
                Err(error) if error.kind() == io::ErrorKind::Interrupted => continue,
                Err(_) => {
                    self.close_connection(number);
                    return false;
                }
            }
            if self.frames(now, number, &outbox).is_err() {
                self.close_connection(number);
                return false;
            }
        }
        true
    }

    /// Handles the complete frames. A connection belongs to one session, and its first frame must be a check.
    fn frames(&mut self, now: Mono, number: u64, outbox: &Arc<Outbox>) -> Result<(), Close> {
        let Some(connection) = self.tcp.all.get_mut(&number) else { return Ok(()) };
        let mut reader = std::mem::take(&mut connection.reader);
        let mut owner = connection.owner;
        let path = Path { peer: Address::Tcp(number, connection.peer), local: None };
        let was = owner;
        while let Some(frame) = reader.frame()? {
            match self.datagram(now, (path, Some(outbox)), owner, frame) {
                Ok(found) if owner.is_some_and(|known| known != found) => return Err(Close),
                Ok(found) => owner = Some(found),
                // Another edge's session is found by the next check.
                Err(why) => {
                    self.counts.drop(why, 1);
                    if owner.is_none() && why != Drop::Unknown {
                        return Err(Close);
                    }
                }
            }
        }
        if was.is_none() && owner.is_some() {
            self.tcp.unverified_count = self.tcp.unverified_count.saturating_sub(1);
        }
        if let Some(connection) = self.tcp.all.get_mut(&number) {
            connection.reader = reader;
            connection.owner = owner;
        }
        Ok(())
    }

    fn close_oldest_unverified(&mut self) -> bool {
        let Some(number) = self.tcp.unverified.pop_front() else { return false };
        if self.is_unverified(number) {
            self.counts.drop(Drop::Full, 1);
            self.close_connection(number);
        }
        true
    }

    fn is_unverified(&self, number: u64) -> bool {
        self.tcp.all.get(&number).is_some_and(|connection| connection.owner.is_none())
    }

    fn close_connection(&mut self, number: u64) {
        let Some(connection) = self.tcp.all.remove(&number) else { return };
        let deregistered = connection.outbox.with(|out| {
            drop(out.stream.shutdown(std::net::Shutdown::Both));
            self.poll.registry().deregister(&mut out.stream)
        });
        if let Err(error) = deregistered {
            tracing::debug!(%error, "cannot deregister a TCP connection");
        }
        match connection.owner {
            // A client that another thread owns is not notified. It changes its path when this one falls silent.
            Some(owner) => {
                if let Some(peer) = self.peers.get_mut(&owner.number)
                    && let End::Client(client) = &mut peer.end
                {
                    client.paths.lost(Address::Tcp(number, connection.peer));
                    client.outboxes.retain(|(known, _)| *known != number);
                    peer.destination = client.paths.chosen.and_then(|path| client.destination(&self.udp, path));
                }
            }
            None => self.tcp.unverified_count = self.tcp.unverified_count.saturating_sub(1),
        }
        self.registry.metrics.tcp.dec();
    }

    /// Closes the connections that have sent no valid check in time, or whose client has been closed.
    pub(super) fn sweep_connections(&mut self, now: Mono) {
        while let Some(number) = self.tcp.unverified.front().copied()
            && !self.is_unverified(number)
        {
            self.tcp.unverified.pop_front();
        }
        let due = self.tcp.all.values().filter(|connection| match connection.owner {
            Some(owner) => !self.peers.contains_key(&owner.number) && !self.registry.is_held(owner),
            None => now >= connection.until,
        });
        let due: Vec<u64> = due.map(|connection| connection.number).collect();
        due.into_iter().for_each(|number| self.close_connection(number));
    }
}

pub(crate) const FIRST_CHECK_TIMEOUT: Duration = Duration::from_secs(5);
/// The limits per thread on connections, and on those without a verified check.
pub(crate) const CONNECTIONS_MAX: usize = 8_192;
pub(crate) const UNVERIFIED_MAX: usize = 1_024;

pub(crate) struct Connection {
    pub(crate) number: u64,
    pub(crate) peer: SocketAddr,
    pub(crate) reader: FrameReader,
    pub(crate) outbox: Arc<Outbox>,
    /// Set by its first verified check.
    pub(crate) owner: Option<Owner>,
    pub(crate) until: Mono,
}

pub(crate) const FRAME_BYTES_MAX: usize = 2_048;
/// Enough for an incomplete frame and the next read.
const BUFFER_BYTES: usize = 4 * (2 + FRAME_BYTES_MAX);

/// Splits a connection into frames (RFC 4571). Its buffer is allocated for the first bytes, and never grows.
#[derive(Debug, Default)]
pub(crate) struct FrameReader {
    bytes: Vec<u8>,
    start: usize,
    end: usize,
}

impl FrameReader {
    /// The free space for the next read. It is never empty if all complete frames have been consumed.
    pub(crate) fn space(&mut self) -> &mut [u8] {
        if self.bytes.is_empty() {
            self.bytes = vec![0; BUFFER_BYTES];
        }
        if self.start > 0 {
            self.bytes.copy_within(self.start..self.end, 0);
            self.end -= self.start;
            self.start = 0;
        }
        self.bytes.get_mut(self.end..).unwrap_or_default()
    }

    pub(crate) fn filled(&mut self, count: usize) {
        self.end = (self.end + count).min(self.bytes.len());
    }

    /// Returns the next complete frame.
    pub(crate) fn frame(&mut self) -> Result<Option<&mut [u8]>, Close> {
        let held = self.bytes.get_mut(self.start..self.end).unwrap_or_default();
        let Some((length, rest)) = held.split_first_chunk_mut::<2>() else { return Ok(None) };
        let got = usize::from(u16::from_be_bytes(*length));
        if got > FRAME_BYTES_MAX {
            return Err(Close);
        }
        match rest.get_mut(..got) {
            Some(frame) => {
                self.start += 2 + got;
                Ok(Some(frame))
            }
            None => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn feed(reader: &mut FrameReader, mut bytes: &[u8], step: usize, out: &mut Vec<Vec<u8>>) -> Result<(), Close> {
        while !bytes.is_empty() {
            let space = reader.space();
            let count = step.min(bytes.len()).min(space.len());
            assert!(count > 0, "a reader whose frames were taken has room");
            space[..count].copy_from_slice(&bytes[..count]);
            reader.filled(count);
            bytes = &bytes[count..];
            while let Some(frame) = reader.frame()? {
                out.push(frame.to_vec());
            }
        }
        Ok(())
    }

    proptest! {
        #[test]
        fn frames_come_out_as_they_went_in(
            frames in proptest::collection::vec((any::<u8>(), 0..FRAME_BYTES_MAX).prop_map(|(byte, len)| vec![byte; len]), 0..12),
            step in 7_usize..5_000,
        ) {
            let wire: Vec<u8> = frames.iter().flat_map(|frame| {
                let length = u16::try_from(frame.len()).unwrap().to_be_bytes();
                length.into_iter().chain(frame.iter().copied())
            }).collect();
            let mut out = Vec::new();
            prop_assert_eq!(feed(&mut FrameReader::default(), &wire, step, &mut out), Ok(()));
            prop_assert_eq!(out, frames);
        }
    }

    #[test]
    fn a_length_that_is_too_long_is_an_error_at_once() {
        let mut reader = FrameReader::default();
        let got = feed(&mut reader, &[0xff, 0xff], 2, &mut Vec::new());
        assert_eq!(got, Err(Close));
    }
}
