//! An RTMP connection after its handshake. [`Peer`] reads whole messages and sends queued bytes, both in one task.

mod outgoing;

use crate::metrics::RtmpMetrics;
use media::format::flv::{Body, Tag};
use outgoing::Outgoing;
use proto::wire::rtmp::{
    MESSAGE_LEN_MAX,
    chunk::{ChunkError, Decoder, Message, RtmpReader, push_message},
    message::{
        kind, {self},
    },
    session::{Acks, CHUNK_SIZE},
};
use std::{
    cell::Cell,
    future::{Future as _, poll_fn},
    pin::{Pin, pin},
    task::{Context, Poll},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite},
    time::{Instant, timeout_at},
};

/// The read size for a peer that sends media, and for one that sends only commands.
pub(crate) const MEDIA_READ_LEN: usize = 64 * 1024;
pub(crate) const COMMANDS_READ_LEN: usize = 2 * 1024;
/// How long a peer may accept none of the bytes that are queued for it.
const STALLED_MAX: Duration = Duration::from_secs(10);
/// Bytes that may wait to be sent before more are added; the last message may be longer.
const WAITING_MAX: usize = 256 * 1024;
/// Traffic is added to the metrics in steps of this many bytes, because all threads share the counters.
const COUNT_EVERY: u64 = 1024 * 1024;

thread_local! {
    /// The empty read buffer that a thread's media connections share, so that none holds one while it waits.
    static SPARE_BUFFER: Cell<Vec<u8>> = const { Cell::new(Vec::new()) };
}

/// What came of waiting for the other side.
#[derive(Debug)]
pub(crate) enum Event {
    Message(Message),
    /// The send queue has room again, or a protocol control message was handled internally.
    Progress,
    Closed,
    /// It has not taken a byte for too long.
    Stalled,
    Broken(ChunkError),
}

/// What a connection is made of.
pub(crate) struct Parts<S> {
    pub(crate) socket: S,
    /// `None` within a message.
    pub(crate) state: Option<(Decoder, Acks)>,
    /// What was read and not used.
    pub(crate) read: Vec<u8>,
    pub(crate) unsent: Vec<u8>,
}

#[derive(Debug)]
pub(crate) struct Peer<S> {
    pub(crate) socket: S,
    reader: RtmpReader,
    acks: Acks,
    read: Vec<u8>,
    /// Of `read`, how much is used.
    used: usize,
    read_len: usize,
    out: Outgoing,
    unflushed: bool,
    /// Since when nothing of `out` has gone.
    waits_since: Instant,
    /// When anything was last received, even the answer to a ping.
    pub(crate) received_at: Instant,
    /// Bytes that passed and are not counted yet.
    received: u64,
    sent: u64,
    metrics: Option<RtmpMetrics>,
}

impl<S: AsyncRead + AsyncWrite + Unpin> Peer<S> {
    /// Goes on where a handshake has ended; `read` was read already. The other side was told [`CHUNK_SIZE`].
    pub(crate) fn new(socket: S, (decoder, acks): (Decoder, Acks), read: Vec<u8>, read_len: usize) -> Self {
        Self {
            socket,
            reader: RtmpReader::of(decoder, MESSAGE_LEN_MAX),
            acks,
            read,
            used: 0,
            read_len,
            out: Outgoing::default(),
            unflushed: false,
            waits_since: Instant::now(),
            received_at: Instant::now(),
            received: 0,
            sent: 0,
            metrics: None,
        }
    }

    /// Whether there is room for more to send.
    pub(crate) fn has_room(&self) -> bool {
        self.out.len() < WAITING_MAX
    }

    pub(crate) fn send(&mut self, message: &Message) {
        self.add(|out| push_message(&message.header, &message.payload, CHUNK_SIZE, out));
    }

    pub(crate) fn send_tag(&mut self, tag: &Tag<Body>) {
        self.waits();
        self.out.push_tag(tag);
    }

    pub(crate) fn add(&mut self, write: impl FnOnce(&mut Vec<u8>)) {
        self.waits();
        let mut piece = Vec::new();
        write(&mut piece);
        self.out.push(piece.into());
    }

    fn waits(&mut self) {
        if self.out.len() == 0 {
            self.waits_since = Instant::now();
        }
    }

    /// Counts its bytes.
    pub(crate) fn with_metrics(self, metrics: &RtmpMetrics) -> Self {
        Self { metrics: Some(metrics.clone()), ..self }
    }

    fn count(&mut self, at_least: u64) {
        if self.received + self.sent >= at_least
            && let Some(metrics) = &self.metrics
        {
            metrics.passed(std::mem::take(&mut self.received), std::mem::take(&mut self.sent));
        }
    }

    /// The next event that needs no read.
    pub(crate) fn next_buffered(&mut self) -> Option<Event> {
        match self.reader.next(self.read.get(self.used..).unwrap_or_default()) {
            Ok((used, message)) => {
                self.used += used;
                message.map(|message| self.own(message))
            }
            Err(error) => Some(Event::Broken(error)),
        }
    }

    /// Sends what waits, and reads. May be dropped and called again at any time.
    pub(crate) async fn next(&mut self) -> Event {
        let was_full = !self.has_room();
        loop {
            if let Some(event) = self.next_buffered() {
                return event;
            }
            self.read.drain(..self.used);
            self.used = 0;
            // Mostly all of it goes at once, and no timer is needed.
            if !poll_fn(|cx| Poll::Ready(self.write(cx))).await {
                return Event::Closed;
            }
            if was_full && self.has_room() {
                return Event::Progress;
            }
            let open = if self.out.len() == 0 {
                self.exchange(was_full).await
            } else {
                let exchanged = timeout_at(self.waits_since + STALLED_MAX, self.exchange(was_full)).await;
                if exchanged.is_err() && self.waits_since.elapsed() >= STALLED_MAX {
                    return Event::Stalled;
                }
                exchanged.unwrap_or(true)
            };
            if !open {
                return Event::Closed;
            }
        }
    }

    /// Handles protocol control messages and pings, and passes any other message to the caller.
    fn own(&mut self, message: Message) -> Event {
        match message.header.kind {
            kind::WINDOW => match message::number(&message.payload) {
                Ok(bytes) => self.acks.window(bytes),
                Err(error) => return Event::Broken(error),
            },
            kind::USER_CONTROL => {
                if let Some(pong) = message::pong(&message.payload) {
                    self.send(&pong);
                }
            }
            kind::CHUNK_SIZE | kind::ABORT | kind::ACK | kind::BANDWIDTH => {}
            _ => return Event::Message(message),
        }
        Event::Progress
    }

    /// Sends until something comes, or until there is room again where it `was_full`. False: the connection is over.
    async fn exchange(&mut self, was_full: bool) -> bool {
        poll_fn(|cx| {
            if !self.write(cx) {
                return Poll::Ready(false);
            }
            if was_full && self.has_room() {
                return Poll::Ready(true);
            }
            self.poll_input(cx)
        })
        .await
    }

    /// Reads what the socket has. False: the connection is over.
    fn poll_input(&mut self, cx: &mut Context<'_>) -> Poll<bool> {
        let shares_buffer = self.read_len == MEDIA_READ_LEN;
        if shares_buffer && self.read.capacity() == 0 {
            self.read = SPARE_BUFFER.take();
        }
        self.read.reserve(self.read_len);
        let read = pin!(self.socket.read_buf(&mut self.read)).poll(cx);
        if shares_buffer && read.is_pending() && self.read.is_empty() {
            SPARE_BUFFER.set(std::mem::take(&mut self.read));
        }
        read.map(|read| self.received(read.unwrap_or_default()))
    }

    /// Sends as much as the socket takes. False: the connection is over.
    fn write(&mut self, cx: &mut Context<'_>) -> bool {
        while self.out.len() > 0 {
            let socket = Pin::new(&mut self.socket);
            let sent = self.out.write(|pieces| match socket.poll_write_vectored(cx, pieces) {
                Poll::Ready(sent) => Ok(sent.unwrap_or_default()),
                Poll::Pending => Err(()),
            });
            match sent {
                Ok(0) => return false,
                Ok(count) => self.sent += bytes_of(count),
                Err(()) => break,
            }
            self.count(COUNT_EVERY);
            self.waits_since = Instant::now();
            self.unflushed = true;
        }
        if self.unflushed && Pin::new(&mut self.socket).poll_flush(cx).is_ready() {
            self.unflushed = false;
        }
        true
    }

    fn received(&mut self, count: usize) -> bool {
        self.received += bytes_of(count);
        self.received_at = Instant::now();
        self.count(COUNT_EVERY);
        if let Some(bytes) = self.acks.received(count) {
            self.add(|out| message::push_number(kind::ACK, bytes, out));
        }
        count > 0
    }

    /// For whoever goes on with the connection.
    pub(crate) fn into_parts(mut self) -> Parts<S> {
        self.count(0);
        let Self { socket, reader, acks, mut read, used, out, .. } = self;
        read.drain(..used);
        Parts { socket, state: reader.into_decoder().map(|decoder| (decoder, acks)), read, unsent: out.into_bytes() }
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Extend<Tag<Body>> for Peer<S> {
    fn extend<T: IntoIterator<Item = Tag<Body>>>(&mut self, tags: T) {
        tags.into_iter().for_each(|tag| self.send_tag(&tag));
    }
}

fn bytes_of(count: usize) -> u64 {
    u64::try_from(count).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;
    use proto::wire::rtmp::chunk::Header;
    use tokio::io::{AsyncWriteExt as _, duplex};

    #[tokio::test]
    async fn waiting_connections_hold_no_buffer_and_keep_their_own_bytes() {
        // The first cut is within the header, and the second within the payload.
        for cut in [5, 14] {
            let mut connections = Vec::new();
            for byte in [1_u8, 2] {
                let (mut client, socket) = duplex(64);
                let mut peer = Peer::new(socket, (Decoder::default(), Acks::default()), Vec::new(), MEDIA_READ_LEN);
                let header = Header { csid: 6, timestamp: byte.into(), len: 4, kind: kind::VIDEO, stream: 1 };
                let sent = Message { header, payload: vec![byte; 4] };
                let mut bytes = Vec::new();
                push_message(&header, &sent.payload, CHUNK_SIZE, &mut bytes);
                let rest = bytes.split_off(cut);
                client.write_all(&bytes).await.unwrap();
                assert!(peer.next().now_or_never().is_none());
                connections.push(async move {
                    client.write_all(&rest).await.unwrap();
                    assert!(matches!(peer.next().await, Event::Message(message) if message == sent));
                    assert!(peer.next().now_or_never().is_none());
                    assert_eq!(peer.read.capacity(), 0);
                });
            }
            for finish in connections {
                finish.await;
            }
        }
    }
}
