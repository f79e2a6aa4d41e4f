//! Which addresses are known, and what strangers may ask before they are.

use super::Mono;
use kit::rate::{ClientRates, Rate};
use proto::{
    SessionId,
    ice::read_ufrag,
    wire::{
        rtp::{HEADER_BYTES, PACKET_BYTES_MAX, is_rtcp},
        stun::{Message, is_stun},
    },
};
use std::{
    collections::HashMap,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

/// Addresses that are mapped at most, in one thread: far above what its sessions can have.
pub(super) const ADDRESSES_MAX: usize = 262_144;

/// Datagrams that one address may send in a second without being known. Clients behind one NAT share it, and each needs a few only.
pub(super) const PER_SOURCE: u64 = 1_000;
/// Counters of that; sources that fall together share one.
const COUNTERS: usize = 16_384;

proto::labels! {
    /// Why a datagram goes no further.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Drop {
        /// Its source sends too much for a stranger. It was not read.
        Budget = "budget",
        /// Media, and its source is not known.
        Stranger = "unknown_source",
        /// Neither DTLS, RTP, RTCP nor STUN that a client sends, or of a length that none of them has.
        Protocol = "protocol",
        /// It cannot be read whole.
        Malformed = "malformed",
        /// The ufrag in it is none that an edge makes.
        Ufrag = "ufrag",
        /// Its signature is missing or wrong, or it is replayed RTCP.
        Integrity = "integrity",
        Over = "over",
        /// Its session is another edge's, and is looked for.
        Unknown = "unknown",
        /// Too many sessions, or too many checks for sessions that this edge does not know.
        Full = "full",
        /// An authentic RTP packet that was received before.
        Duplicate = "duplicate",
        /// A publisher's bandwidth probe: padding, or a retransmission that was not requested.
        Padding = "padding",
        /// A simulcast layer that is not forwarded.
        Layer = "layer",
        /// From a node that the stream has left, or from the new node before the point where the stream continues.
        Failover = "failover",
        /// It arrived after the stream had moved on.
        Late = "late",
        /// A receiver fell further behind than the buffer reaches, or its link is too slow for the video.
        SlowReceiver = "slow_receiver",
    }
}

/// Dropped packets by reason.
#[derive(Debug, Default)]
pub(crate) struct DropCounts([u64; Drop::ALL.len()]);

impl DropCounts {
    pub(crate) fn add(&mut self, reason: Drop, count: u64) {
        if let Some(counter) = self.0.get_mut(reason as usize) {
            *counter += count;
        }
    }

    /// Returns the counts that are not zero, and resets them.
    pub(crate) fn take(&mut self) -> impl Iterator<Item = (Drop, u64)> + use<> {
        Drop::ALL.iter().copied().zip(std::mem::take(&mut self.0)).filter(|(_, count)| *count > 0)
    }
}

/// The addresses that are known in one thread. `S` is how the shell names a session.
#[derive(Debug)]
pub(in crate::webrtc::gateway) struct Gate<S> {
    known: HashMap<SocketAddr, S>,
    unknown: ClientRates,
}

impl<S: Copy> Gate<S> {
    /// Nobody is known.
    pub(in crate::webrtc::gateway) fn new() -> Self {
        let rate = Rate::per_second(PER_SOURCE, PER_SOURCE);
        Self { known: HashMap::new(), unknown: ClientRates::new(rate, COUNTERS) }
    }

    /// Whose address this is; `None`: a stranger's, who may be listened to.
    pub(in crate::webrtc::gateway) fn admit(&mut self, now: Mono, from: SocketAddr) -> Result<Option<S>, Drop> {
        match self.known.get(&from) {
            Some(session) => Ok(Some(*session)),
            None if self.unknown.take(from.ip(), now) => Ok(None),
            None => Err(Drop::Budget),
        }
    }

    /// Takes one from a source's budget; what a new connection costs.
    pub(in crate::webrtc::gateway) fn take(&mut self, now: Mono, from: SocketAddr) -> bool {
        self.unknown.take(from.ip(), now)
    }

    /// Maps an address to a session. False: there are too many.
    pub(in crate::webrtc::gateway) fn learn(&mut self, from: SocketAddr, session: S) -> bool {
        if self.known.len() >= ADDRESSES_MAX && !self.known.contains_key(&from) {
            return false;
        }
        self.known.insert(from, session);
        true
    }

    pub(in crate::webrtc::gateway) fn forget(&mut self, from: SocketAddr) {
        self.known.remove(&from);
    }

    /// Keeps only what is wanted.
    pub(in crate::webrtc::gateway) fn keep(&mut self, mut wanted: impl FnMut(&SocketAddr, &S) -> bool) {
        self.known.retain(|from, session| wanted(from, session));
    }
}

/// Bytes of a DTLS record's header.
const DTLS_BYTES_MIN: usize = 13;

/// Something that a client may send.
#[derive(Debug)]
pub(in crate::webrtc::gateway) enum Datagram<'b> {
    Rtp,
    Rtcp,
    /// Part of a handshake, or its end.
    Dtls,
    /// It keeps a path open.
    Keepalive,
    /// An ICE check. Its signature has not been checked yet.
    Check(Check<'b>),
}

/// An ICE check that can be read.
#[derive(Debug, Clone, Copy)]
pub(in crate::webrtc::gateway) struct Check<'b> {
    pub(in crate::webrtc::gateway) message: Message<'b>,
    /// The server's ufrag in it: what its password is made from.
    pub(in crate::webrtc::gateway) ufrag: &'b str,
    pub(in crate::webrtc::gateway) session: SessionId,
}

/// Reads one datagram.
pub(in crate::webrtc::gateway) fn read(datagram: &[u8]) -> Result<Datagram<'_>, Drop> {
    match datagram.first() {
        Some(128..=191) if (HEADER_BYTES..=PACKET_BYTES_MAX).contains(&datagram.len()) => {
            return Ok(if is_rtcp(datagram) { Datagram::Rtcp } else { Datagram::Rtp });
        }
        Some(20..=63) if datagram.len() >= DTLS_BYTES_MIN => return Ok(Datagram::Dtls),
        _ if !is_stun(datagram) => return Err(Drop::Protocol),
        _ => {}
    }
    let message = Message::parse(datagram).map_err(|_| Drop::Malformed)?;
    if message.is_keepalive() {
        return Ok(Datagram::Keepalive);
    }
    // The edge is ICE-lite: it asks nothing, so there are no answers.
    if !message.is_check() {
        return Err(Drop::Protocol);
    }
    let (ufrag, _) = message.ufrags().ok_or(Drop::Ufrag)?;
    let session = read_ufrag(ufrag).ok_or(Drop::Ufrag)?;
    Ok(Datagram::Check(Check { message, ufrag, session }))
}

/// Addresses of one client that are kept at most: a laptop checks from Wi-Fi and Ethernet, IPv4 and IPv6.
pub(in crate::webrtc::gateway) const PATHS_MAX: usize = 6;
/// When the chosen path is silent for this long, another that proves itself takes its place without being nominated.
pub(super) const SILENT: Duration = Duration::from_secs(2);

/// The other end of a path.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(in crate::webrtc::gateway) enum Peer {
    /// An address that sends datagrams.
    Udp(SocketAddr),
    /// A connection, by a number that is never used again, and its address.
    Tcp(u64, SocketAddr),
}

impl Peer {
    pub(in crate::webrtc::gateway) const fn address(&self) -> SocketAddr {
        match self {
            Self::Udp(address) | Self::Tcp(_, address) => *address,
        }
    }
}

/// A way between the client and this edge.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::webrtc::gateway) struct Path {
    pub(in crate::webrtc::gateway) peer: Peer,
    /// The address the client sent to, which answers must come from.
    pub(in crate::webrtc::gateway) local: Option<IpAddr>,
}

#[derive(Debug, Clone, Copy)]
struct Known {
    path: Path,
    received_at: Mono,
}

/// What a signed check changed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(in crate::webrtc::gateway) struct Checked {
    /// This one had to make room.
    pub(in crate::webrtc::gateway) evicted: Option<Path>,
    /// Media went somewhere else before.
    pub(in crate::webrtc::gateway) moved: bool,
}

/// The paths of one session.
#[derive(Debug)]
pub(in crate::webrtc::gateway) struct Paths {
    known: [Option<Known>; PATHS_MAX],
    /// Where media goes.
    pub(in crate::webrtc::gateway) chosen: Option<Path>,
    received_at: Mono,
}

impl Paths {
    /// Nothing was received yet.
    pub(in crate::webrtc::gateway) const fn new(now: Mono) -> Self {
        Self { known: [None; PATHS_MAX], chosen: None, received_at: now }
    }

    /// A check whose signature holds came in.
    ///
    /// Media goes to the path that the client nominates; to the first one until it does, as clients expect whose network loses the nomination; and to
    /// any other once the chosen one has been silent.
    pub(in crate::webrtc::gateway) fn check(&mut self, now: Mono, path: Path, nominates: bool) -> Checked {
        let evicted = self.note(now, path);
        self.received_at = now;
        let silent = self.chosen.is_none_or(|chosen| {
            self.find(chosen.peer).is_none_or(|known| now.saturating_sub(known.received_at) >= SILENT)
        });
        let before = self.chosen;
        if nominates || silent {
            self.chosen = Some(path);
        }
        let moved = before.is_some_and(|before| before.peer != path.peer && self.chosen == Some(path));
        Checked { evicted, moved }
    }

    /// Something else came from the client, and was authentic.
    pub(in crate::webrtc::gateway) fn received(&mut self, now: Mono, from: Peer) {
        self.received_at = now;
        if let Some(known) = self.known.iter_mut().flatten().find(|known| known.path.peer == from) {
            known.received_at = now;
        }
    }

    /// A connection was closed.
    pub(in crate::webrtc::gateway) fn lost(&mut self, peer: Peer) {
        for slot in &mut self.known {
            if slot.is_some_and(|known| known.path.peer == peer) {
                *slot = None;
            }
        }
        if self.chosen.is_some_and(|path| path.peer == peer) {
            // The one that was used last, until the client nominates.
            self.chosen = self.known.iter().flatten().max_by_key(|known| known.received_at).map(|known| known.path);
        }
    }

    /// How long nothing authentic came from the client.
    pub(in crate::webrtc::gateway) fn silent_for(&self, now: Mono) -> Mono {
        now.saturating_sub(self.received_at)
    }

    fn find(&self, peer: Peer) -> Option<&Known> {
        self.known.iter().flatten().find(|known| known.path.peer == peer)
    }

    /// Remembers a path; gives the one that had to make room.
    fn note(&mut self, now: Mono, path: Path) -> Option<Path> {
        if let Some(known) = self.known.iter_mut().flatten().find(|known| known.path.peer == path.peer) {
            *known = Known { path, received_at: now };
            return None;
        }
        let chosen = self.chosen.map(|chosen| chosen.peer);
        // An empty place, else the longest silent one that media does not go to.
        let place = self.known.iter_mut().min_by_key(|slot| {
            slot.map_or((false, Mono::ZERO), |known| {
                (Some(known.path.peer) == chosen, known.received_at.max(Mono::from_nanos(1)))
            })
        });
        place.and_then(|place| place.replace(Known { path, received_at: now })).map(|known| known.path)
    }
}
