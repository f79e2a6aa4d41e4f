//! Collects datagrams into GSO messages, and the messages of many receivers into one system call.

use super::{
    core::DropCounts,
    socket::{Destination, Udp},
};
use crate::net::socket::{Loss, MESSAGES_MAX, Message};
use std::sync::Arc;

/// Below the payload of one IP packet, which is also the kernel's limit for GSO.
const MESSAGE_LEN_MAX: usize = 65_507 - 1_500;
/// The queue is flushed from this size, while it is still in the CPU's cache.
const QUEUE_LEN_MAX: usize = 192 * 1024;

#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct Sent {
    pub(crate) packets: u64,
    pub(crate) messages: u64,
    pub(crate) bytes: u64,
    pub(crate) resent: u64,
    /// Packets dropped by the kernel, or by a slow TCP connection's send queue.
    pub(crate) lost: u64,
}

impl Sent {
    /// Counts packets as lost that were counted as sent.
    pub(super) const fn lose(&mut self, loss: Loss) {
        self.packets = self.packets.saturating_sub(loss.packets as u64);
        self.bytes = self.bytes.saturating_sub(loss.bytes as u64);
        self.messages = self.messages.saturating_sub(loss.messages as u64);
        self.lost += loss.packets as u64;
    }

    const fn count(&mut self, len: usize, segment_len: usize) {
        self.packets += len.div_ceil(segment_len) as u64;
        self.messages += 1;
        self.bytes += len as u64;
    }
}

#[derive(Default)]
pub(super) struct SendQueue {
    bytes: Vec<u8>,
    /// The complete messages, and the socket for all of them.
    messages: Vec<Message>,
    socket: Option<Arc<Udp>>,
    /// Where the open message starts. Its datagrams have one length, but the last may be shorter.
    start: usize,
    segment_len: usize,
    segments: usize,
    /// The bytes that were added since this was last reset.
    pub(super) added: u64,
    pub(super) sent: Sent,
    /// Packets that were skipped instead of being added.
    pub(super) dropped: DropCounts,
}

impl SendQueue {
    /// Adds a datagram of `len` bytes, which `write` appends.
    #[inline]
    pub(super) fn add(&mut self, to: &Destination, len: usize, write: impl FnOnce(&mut Vec<u8>)) {
        let open_len = self.bytes.len() - self.start;
        let fits = open_len == self.segment_len * self.segments
            && len <= self.segment_len
            && self.segments < to.segments_max()
            && open_len + len <= MESSAGE_LEN_MAX;
        if self.segments == 0 || !fits {
            self.end_message(to);
            if let Destination::Udp { socket, .. } = to
                && !self.socket.as_ref().is_some_and(|current| Arc::ptr_eq(current, socket))
            {
                self.flush();
                self.socket = Some(socket.clone());
            }
            self.segment_len = len;
        }
        write(&mut self.bytes);
        self.segments += 1;
        self.added += len as u64;
    }

    /// Must precede datagrams for another receiver, and [`Self::flush`].
    pub(super) fn end_message(&mut self, destination: &Destination) {
        let range = self.start..self.bytes.len();
        let segment_len = self.segment_len;
        if std::mem::take(&mut self.segments) == 0 || range.is_empty() {
            return;
        }
        if let Destination::Udp { to, from, .. } = *destination {
            self.start = range.end;
            self.messages.push(Message { to, from, range, segment_len });
        } else {
            let is_sent = destination.send(self.bytes.get(range.clone()).unwrap_or_default(), segment_len);
            if is_sent {
                self.sent.count(range.len(), segment_len);
            } else {
                self.sent.lost += range.len().div_ceil(segment_len) as u64;
            }
            self.bytes.truncate(range.start);
        }
        if self.messages.len() >= MESSAGES_MAX || self.bytes.len() >= QUEUE_LEN_MAX {
            self.flush();
        }
    }

    pub(super) fn flush(&mut self) {
        let Some(udp) = self.socket.take() else { return };
        self.messages.iter().for_each(|message| self.sent.count(message.range.len(), message.segment_len));
        self.sent.lose(udp.send(&self.bytes, &mut self.messages));
        self.messages.clear();
        self.bytes.clear();
        self.start = 0;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::protocols::webrtc::gateway::socket::bind;
    use std::net::UdpSocket;

    #[test]
    fn every_receiver_gets_its_datagrams_in_order_although_one_is_unreachable() {
        let (public, _) = bind("0.0.0.0:0".parse().unwrap(), false, 1).unwrap();
        let receivers: Vec<_> = (0..2 * MESSAGES_MAX).map(|_| UdpSocket::bind("127.0.0.1:0").unwrap()).collect();
        let mut addresses: Vec<_> = receivers.iter().map(|receiver| receiver.local_addr().unwrap()).collect();
        addresses.insert(5, "127.0.0.1:0".parse().unwrap());
        let mut queue = SendQueue::default();
        let lengths = [900, 900, 300, 300, 1_000];
        let from = "127.0.0.2".parse().ok();
        for to in addresses {
            let destination = Destination::Udp { socket: public[0].udp[0].clone(), to, from };
            let fill = to.port() % 251;
            for len in lengths {
                queue.add(&destination, len, |out| out.extend(vec![u8::try_from(fill).unwrap(); len]));
            }
            queue.end_message(&destination);
        }
        queue.flush();
        let count = receivers.len() as u64;
        assert_eq!((queue.sent.packets, queue.sent.messages, queue.sent.lost), (5 * count, 3 * count, 5));
        for receiver in receivers {
            let mut bytes = [0; 1_500];
            let fill = receiver.local_addr().unwrap().port() % 251;
            for expected in lengths {
                let (len, sender) = receiver.recv_from(&mut bytes).unwrap();
                assert_eq!((len, Some(sender.ip())), (expected, from));
                assert!(bytes[..len].iter().all(|byte| u16::from(*byte) == fill));
            }
        }
    }
}
