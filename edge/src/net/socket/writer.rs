//! Writes to a non-blocking UDP socket, and keeps what does not fit its send buffer.

use super::sendmmsg::{MESSAGES_MAX, Message, send_messages};
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    io::{self, ErrorKind},
    os::fd::{AsFd, BorrowedFd},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::{Duration, Instant},
};

const BACKLOG_BYTES_MAX: usize = 16 * 1024 * 1024;
/// The backlog consists of reused buffers of about this size.
const CHUNK_BYTES: usize = 64 * 1024;
const SPARE_CHUNKS_MAX: usize = 8;

/// The datagrams that were dropped during a call.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Loss {
    pub(crate) packets: usize,
    pub(crate) bytes: usize,
    /// Messages that the kernel refused whole.
    pub(crate) messages: usize,
    /// Nothing listens at the peer of a connected socket.
    pub(crate) refused: bool,
}

impl Loss {
    fn add(&mut self, message: &Message) {
        self.packets += message.packets();
        self.bytes += message.range.len();
    }
}

#[derive(Debug, Default)]
struct Chunk {
    bytes: Vec<u8>,
    messages: Vec<Message>,
}

#[derive(Debug, Default)]
struct Backlog {
    /// Each with the time of its first message.
    chunks: VecDeque<(Instant, Chunk)>,
    spare: Vec<Chunk>,
    bytes: usize,
}

impl Backlog {
    fn push(&mut self, now: Instant, buffer: &[u8], message: &Message) {
        let open =
            self.chunks.pop_back_if(|(_, last)| last.bytes.len() < CHUNK_BYTES && last.messages.len() < MESSAGES_MAX);
        let (since, mut chunk) = open.unwrap_or_else(|| (now, self.spare.pop().unwrap_or_default()));
        let start = chunk.bytes.len();
        chunk.bytes.extend_from_slice(buffer.get(message.range.clone()).unwrap_or_default());
        chunk.messages.push(Message { range: start..chunk.bytes.len(), ..*message });
        self.bytes += chunk.bytes.len() - start;
        self.chunks.push_back((since, chunk));
    }

    fn drain(&mut self, socket: BorrowedFd<'_>, loss: &mut Loss) {
        let mut is_sent = |(_, chunk): &mut (Instant, Chunk)| {
            let count = transmit(socket, &chunk.bytes, &mut chunk.messages, loss);
            chunk.messages.drain(..count);
            chunk.messages.is_empty()
        };
        while let Some((_, mut chunk)) = self.chunks.pop_front_if(&mut is_sent) {
            self.bytes -= chunk.bytes.len();
            chunk.bytes.clear();
            self.spare.push(chunk);
            self.spare.truncate(SPARE_CHUNKS_MAX);
        }
    }
}

/// While it [is blocked](Self::is_blocked), its owner must call [`Self::flush`] when the socket becomes writable.
#[derive(Debug)]
pub(crate) struct Writer {
    /// Locked only while the socket is full.
    backlog: Mutex<Backlog>,
    is_blocked: AtomicBool,
    delay_max: Duration,
}

impl Writer {
    /// New datagrams are dropped while the oldest has waited for longer than `delay_max`.
    pub(crate) fn new(delay_max: Duration) -> Self {
        Self { backlog: Mutex::default(), is_blocked: AtomicBool::new(false), delay_max }
    }

    #[inline]
    pub(crate) fn is_blocked(&self) -> bool {
        self.is_blocked.load(Relaxed)
    }

    /// What the socket has yet to take.
    pub(crate) fn backlog_bytes(&self) -> usize {
        if !self.is_blocked() {
            return 0;
        }
        self.backlog
            .lock()
            .chunks
            .iter()
            .flat_map(|(_, chunk)| &chunk.messages)
            .map(|message| message.range.len())
            .sum()
    }

    /// Sends the backlog and then `messages`, and queues what the socket does not take.
    pub(crate) fn send(&self, socket: &impl AsFd, buffer: &[u8], messages: &mut [Message]) -> Loss {
        let mut loss = self.flush(socket);
        let count = if self.is_blocked() { 0 } else { transmit(socket.as_fd(), buffer, messages, &mut loss) };
        if count < messages.len() {
            let mut backlog = self.backlog.lock();
            let now = Instant::now();
            let is_stale = backlog.chunks.front().is_some_and(|(since, _)| now - *since > self.delay_max);
            for message in messages.iter().skip(count) {
                if is_stale || backlog.bytes >= BACKLOG_BYTES_MAX {
                    loss.add(message);
                } else {
                    backlog.push(now, buffer, message);
                }
            }
            self.is_blocked.store(true, Relaxed);
        }
        loss
    }

    /// Sends the backlog until the socket is full.
    pub(crate) fn flush(&self, socket: &impl AsFd) -> Loss {
        let mut loss = Loss::default();
        if self.is_blocked() {
            let mut backlog = self.backlog.lock();
            backlog.drain(socket.as_fd(), &mut loss);
            self.is_blocked.store(!backlog.chunks.is_empty(), Relaxed);
        }
        loss
    }
}

/// Sends until the socket is full, and returns how many messages are finished. The next one is cut to its unsent datagrams.
fn transmit(socket: BorrowedFd<'_>, buffer: &[u8], messages: &mut [Message], loss: &mut Loss) -> usize {
    let mut count = 0;
    while let Some(rest @ [_, ..]) = messages.get_mut(count..) {
        match (send_messages(socket, buffer, rest), rest) {
            (Ok(accepted), _) => count += accepted,
            (Err(error), [first, ..]) if error.kind() != ErrorKind::WouldBlock => {
                loss.refused |= error.kind() == ErrorKind::ConnectionRefused;
                if transmit_singly(socket, buffer, first, loss).is_err() {
                    break;
                }
                count += 1;
            }
            (Err(_), _) => break,
        }
    }
    count
}

/// GSO fails on some interfaces, and for datagrams above the path MTU. An error means that the socket is full.
fn transmit_singly(socket: BorrowedFd<'_>, buffer: &[u8], message: &mut Message, loss: &mut Loss) -> io::Result<()> {
    let all_lost = loss.packets + message.packets();
    while !message.range.is_empty() {
        let end = message.range.end.min(message.range.start + message.segment_len.max(1));
        let datagram = Message { range: message.range.start..end, ..*message };
        match send_messages(socket, buffer, std::slice::from_ref(&datagram)) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => return Err(error),
            Err(_) => loss.add(&datagram),
            Ok(_) => {}
        }
        message.range.start = end;
    }
    loss.messages += usize::from(loss.packets == all_lost);
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::net::socket::{allow_fragments, buffers};
    use std::{net::UdpSocket, process::Command};

    const PACKETS: u32 = 3_000;
    const PACKET_LEN: usize = 1_200;

    /// Loopback frees the send buffer at once unless it is shaped. Outside a network namespace, this reruns the test in one and returns false.
    fn is_on_slow_link(mtu: u32) -> bool {
        const MARKER: &str = "on-slow-link";
        if std::env::args().any(|argument| argument == MARKER) {
            return true;
        }
        let name = std::thread::current().name().unwrap().to_owned();
        let script = format!(
            "PATH=$PATH:/usr/sbin; ip link set lo up mtu {mtu}; tc qdisc add dev lo root tbf rate 20mbit burst 64k limit 30m; exec \"$@\""
        );
        let mut command = Command::new("unshare");
        command.args(["--map-root-user", "--net", "sh", "-ec", &script, "sh"]).arg(std::env::current_exe().unwrap());
        let output = command.args(["--exact", &name, MARKER]).output().unwrap();
        assert!(String::from_utf8_lossy(&output.stdout).contains("1 passed"), "{output:?}");
        false
    }

    /// Writes a burst of numbered packets. Returns the numbers that arrive, and how many packets the writer reports as lost.
    fn burst(delay_max: Duration) -> (Vec<u32>, usize) {
        let [sender, receiver] = [(); 2].map(|()| UdpSocket::bind("127.0.0.1:0").unwrap());
        buffers::resize(&receiver, buffers::RECEIVE_BYTES).unwrap();
        assert_eq!(buffers::configure(Some(32_768)).unwrap(), 32_768);
        buffers::resize(&sender, buffers::RECEIVE_BYTES).unwrap();
        allow_fragments(&sender).unwrap();
        sender.set_nonblocking(true).unwrap();
        receiver.set_read_timeout(Some(Duration::from_secs(10))).unwrap();
        let writer = Writer::new(delay_max);
        let to = receiver.local_addr().unwrap();
        let bytes: Vec<_> = (0..PACKETS).flat_map(|number| number.to_be_bytes().repeat(PACKET_LEN / 4)).collect();
        let mut lost = 0;
        for half in bytes.chunks(bytes.len() / 2) {
            let message =
                |start| Message { to, from: None, range: start..start + 10 * PACKET_LEN, segment_len: PACKET_LEN };
            let mut messages: Vec<_> = (0..half.len()).step_by(10 * PACKET_LEN).map(message).collect();
            lost += writer.send(&sender, half, &mut messages).packets;
        }
        assert!(writer.is_blocked());
        let receive = |_| {
            let mut number = [0; 4];
            assert_eq!(writer.flush(&sender).packets, 0);
            receiver.recv(&mut number).unwrap();
            u32::from_be_bytes(number)
        };
        let mut numbers: Vec<_> = (lost..PACKETS as usize).map(receive).collect();
        assert!(!writer.is_blocked());
        // Loopback delivers on whichever CPU dequeues a packet, which can reorder them.
        numbers.sort_unstable();
        (numbers, lost)
    }

    #[test]
    fn a_full_socket_delays_packets() {
        if is_on_slow_link(1_500) {
            assert_eq!(burst(Duration::MAX), ((0..PACKETS).collect(), 0));
        }
    }

    #[test]
    fn a_full_socket_delays_packets_that_gso_cannot_send() {
        if is_on_slow_link(1_000) {
            assert_eq!(burst(Duration::MAX), ((0..PACKETS).collect(), 0));
        }
    }

    #[test]
    fn packets_behind_a_stale_backlog_are_dropped_and_counted() {
        if is_on_slow_link(1_500) {
            assert_eq!(burst(Duration::ZERO), ((0..PACKETS / 2).collect(), PACKETS as usize / 2));
        }
    }
}
