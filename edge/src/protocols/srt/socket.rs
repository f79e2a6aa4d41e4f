//! Receives and sends many UDP datagrams with one system call. Consecutive ones of the same sender and size form a *train*.

use crate::net::socket::{Loss, Message, WaitTime, Writer, allow_fragments, buffers};
use quinn_udp::{RecvMeta, UdpSocketState};
use std::{
    io::{
        ErrorKind, IoSliceMut, {self},
    },
    net::{IpAddr, SocketAddr, UdpSocket},
    time::Duration,
};
use tokio::{
    io::Interest,
    sync::Notify,
    time::{Instant, timeout},
};

/// Buffers a call fills at most; each holds one datagram or a train of them.
const BATCH: usize = 16;
/// Bytes of a buffer: the longest train the kernel joins.
const BUFFER_BYTES: usize = 64 * 1024;
/// Longest train that is sent at once: what IPv4 can carry.
const TRAIN_BYTES_MAX: usize = 65_507;
/// How long packets may wait for a full socket. Receivers with the default latency of 120 ms would discard much later ones.
const SEND_DELAY_MAX: Duration = Duration::from_millis(250);
/// Linux reports writability only once half of the buffer is free, which takes long on a slow link.
const FLUSH_INTERVAL: Duration = Duration::from_millis(5);

/// Datagrams of one sender, all of `stride` bytes but the last.
#[derive(Debug, Clone, Copy)]
pub(super) struct Train<'a> {
    pub(super) from: SocketAddr,
    /// The address of ours they were sent to.
    pub(super) local: Option<IpAddr>,
    pub(super) bytes: &'a [u8],
    pub(super) stride: usize,
}

/// What wakes a reader. On a connected socket, an ICMP "port unreachable" is reported as an error, not as readability.
const READ_INTEREST: Interest = Interest::READABLE.add(Interest::ERROR);

/// The buffers for one receive call.
pub(super) struct Room {
    bytes: Vec<u8>,
    metas: [RecvMeta; BATCH],
}

impl Room {
    pub(super) fn new() -> Self {
        Self { bytes: vec![0; BATCH * BUFFER_BYTES], metas: [RecvMeta::default(); BATCH] }
    }

    /// Appends single datagrams to their sender's previous train where they fit, so that one call passes them on.
    pub(super) fn join(&mut self, count: usize) {
        for index in 1..count {
            let Some((earlier, [next, ..])) = self.metas.split_at_mut_checked(index) else { return };
            let previous = earlier.iter_mut().enumerate().rfind(|(_, train)| train.len > 0 && train.addr == next.addr);
            if let Some((slot, train)) = previous
                && train.dst_ip == next.dst_ip
                && train.len.is_multiple_of(train.stride)
                && next.len <= next.stride.min(train.stride)
                && train.len + next.len <= TRAIN_BYTES_MAX
            {
                let start = index * BUFFER_BYTES;
                self.bytes.copy_within(start..start + next.len, slot * BUFFER_BYTES + train.len);
                train.len += std::mem::take(&mut next.len);
            }
        }
    }

    /// The trains in the first `count` buffers, where `count` is the result of [`Socket::recv`].
    pub(super) fn trains(&self, count: usize) -> impl Iterator<Item = Train<'_>> {
        let filled = self.bytes.chunks(BUFFER_BYTES).zip(&self.metas).take(count);
        filled.filter_map(|(bytes, meta)| {
            let bytes = bytes.get(..meta.len).filter(|bytes| !bytes.is_empty())?;
            Some(Train { from: meta.addr, local: meta.dst_ip, bytes, stride: meta.stride.max(1) })
        })
    }
}

/// A UDP socket of this thread's runtime.
pub(super) struct Socket {
    io: tokio::net::UdpSocket,
    state: UdpSocketState,
    writer: Writer,
    blocked: Notify,
    /// The size of its receive buffer, as the kernel counts it.
    pub(super) buffer_bytes: usize,
}

impl Socket {
    /// Takes a bound socket.
    pub(super) fn new(socket: UdpSocket) -> io::Result<Self> {
        let state = UdpSocketState::new((&socket).into())?;
        allow_fragments(&socket)?;
        buffers::resize(&socket, buffers::RECEIVE_BYTES)?;
        Ok(Self {
            buffer_bytes: socket2::SockRef::from(&socket).recv_buffer_size()?,
            io: tokio::net::UdpSocket::from_std(socket)?,
            state,
            writer: Writer::new(SEND_DELAY_MAX),
            blocked: Notify::new(),
        })
    }

    /// Resolves when there may be something to receive, an error included.
    pub(super) async fn readable(&self) -> io::Result<()> {
        self.io.ready(READ_INTEREST).await.map(drop)
    }

    /// Receives without waiting, and returns how many buffers it filled. Fails with `WouldBlock` if there is nothing.
    pub(super) fn recv(&self, room: &mut Room) -> io::Result<usize> {
        match self.recv_if(Interest::READABLE, room) {
            // `try_io` checks only one kind of readiness per call.
            Err(error) if error.kind() == ErrorKind::WouldBlock => self.recv_if(Interest::ERROR, room),
            done => done,
        }
    }

    fn recv_if(&self, interest: Interest, room: &mut Room) -> io::Result<usize> {
        let mut got = 0;
        let outcome = self.io.try_io(interest, || {
            let mut buffers = room.bytes.chunks_mut(BUFFER_BYTES);
            let mut slices: [IoSliceMut<'_>; BATCH] =
                std::array::from_fn(|_| IoSliceMut::new(buffers.next().unwrap_or_default()));
            got = self.state.recv((&self.io).into(), &mut slices, &mut room.metas)?;
            // A partial batch means that the queue is empty. `WouldBlock` clears the readiness without another system
            // call, and the next datagram sets it again.
            if got < BATCH { Err(ErrorKind::WouldBlock.into()) } else { Ok(()) }
        });
        match outcome {
            Err(error) if got == 0 => Err(error),
            Ok(()) | Err(_) => Ok(got),
        }
    }

    /// Sends datagrams of `stride` bytes; the last may be shorter. Those that do not fit wait for the next call, or for [`Self::flush`].
    pub(super) fn send(&self, to: SocketAddr, from: Option<IpAddr>, bytes: &[u8], stride: usize) -> Loss {
        let segments = self.state.max_gso_segments().min(TRAIN_BYTES_MAX / stride.max(1)).max(1);
        let mut total = Loss::default();
        for part in bytes.chunks(stride.saturating_mul(segments)) {
            let loss = self.writer.send(
                &self.io,
                part,
                &mut [Message { to, from, range: 0..part.len(), segment_len: stride }],
            );
            total.packets += loss.packets;
            total.refused |= loss.refused;
        }
        if self.writer.is_blocked() {
            self.blocked.notify_one();
        }
        total
    }

    /// Waits until there is a backlog and room in the socket, and sends what fits.
    pub(super) async fn flush(&self, link_wait: &WaitTime) -> Loss {
        while !self.writer.is_blocked() {
            self.blocked.notified().await;
        }
        let since = Instant::now();
        // Writes bypass the runtime, so its readiness must be cleared here.
        self.io.try_io(Interest::WRITABLE, || Err::<(), _>(ErrorKind::WouldBlock.into())).ok();
        timeout(FLUSH_INTERVAL, self.io.writable()).await.ok();
        let loss = self.writer.flush(&self.io);
        link_wait.add(since.elapsed());
        loss
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn joined_datagrams_keep_their_borders_and_the_order_of_their_sender() {
        let mut room = Room::new();
        let datagrams = [(1, "aa"), (2, "xx"), (1, "bb"), (1, "c"), (1, "dd"), (2, "yyy"), (2, "zz")];
        for (index, (port, text)) in datagrams.into_iter().enumerate() {
            room.bytes[index * BUFFER_BYTES..][..text.len()].copy_from_slice(text.as_bytes());
            room.metas[index].addr.set_port(port);
            room.metas[index].len = text.len();
            room.metas[index].stride = text.len();
        }
        room.join(datagrams.len());
        let trains: Vec<_> =
            room.trains(datagrams.len()).map(|train| (str::from_utf8(train.bytes).unwrap(), train.stride)).collect();
        assert_eq!(trains, [("aabbc", 2), ("xx", 2), ("dd", 2), ("yyyzz", 3)]);
    }
}
