//! A slot stores one session in about 140 bytes.
//!
//! Names that many sessions share, such as their stream's, are stored once in [`Shared`], and the slot holds their indexes.

use crate::{
    intern::{NONE, Names},
    key::{Client, Key, Run},
    origin::NO_ORIGIN,
};
use proto::{
    BroadcastId, ClientId, EdgeId, SessionId, StreamId, UserId,
    internal::Credential,
    session::{EndReason, Known, Protocol, Role, Session},
};
use std::net::IpAddr;
use time::OffsetDateTime;

/// Identifies the change that produced an entry's current state.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Stamp {
    pub(crate) seq: u64,
    pub(crate) origin: u16,
    pub(crate) term: u16,
}

impl Stamp {
    /// Has no origin, and ranks below every other stamp.
    pub(crate) const NOBODY: Self = Self { seq: 0, origin: NO_ORIGIN, term: 0 };
}

/// An entry's generation.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Age {
    /// How many times its run was lost before.
    pub(crate) era: u16,
    /// How often the same connection was reopened.
    pub(crate) turn: u16,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Life {
    Open,
    /// Closed, with its session record.
    Closed(EndReason),
    /// The close arrived before the open, so there is no session record.
    Bare(EndReason),
}

/// The indexes of a slot's neighbours in a list. [`NONE`] marks either end.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Links {
    pub(crate) previous: u32,
    pub(crate) next: u32,
}

impl Links {
    pub(crate) const UNLINKED: Self = Self { previous: NONE, next: NONE };
}

/// Fields that few sessions need.
#[derive(Debug)]
pub(crate) struct Extra {
    pub(crate) broadcast: Option<BroadcastId>,
    pub(crate) credential: Option<Credential>,
}

#[derive(Debug)]
pub(crate) struct Slot {
    pub(crate) client: Client,
    pub(crate) session: SessionId,
    pub(crate) ip: [u8; 16],
    pub(crate) opened_ms: u64,
    pub(crate) epoch: u64,
    pub(crate) extra: Option<Box<Extra>>,
    pub(crate) stamp: Stamp,
    pub(crate) age: Age,
    pub(crate) run: u32,
    /// The run of the stream's media node, if `run` is an edge.
    pub(crate) home: u32,
    pub(crate) stream: u32,
    pub(crate) owner: u32,
    pub(crate) edge: u32,
    /// Links in the stream's and the run's lists of open sessions.
    pub(crate) of_stream: Links,
    pub(crate) of_run: Links,
    /// When the close was received, in monotonic seconds.
    pub(crate) closed_s: u32,
    /// The session's duration.
    pub(crate) lasted_ms: u64,
    pub(crate) life: Life,
    pub(crate) role: Role,
    pub(crate) protocol: Protocol,
    pub(crate) ip_bits: IpBits,
    /// Its credential is [`Credential::Open`]. This saves an [`Extra`] for most viewers.
    pub(crate) open: bool,
}

impl Slot {
    /// A connection without session details.
    pub(crate) fn new(client: &ClientId, run: u32, age: Age, life: Life) -> Self {
        Self {
            client: Client::new(client),
            session: SessionId::from_bytes([0; 16]),
            ip: [0; 16],
            opened_ms: 0,
            epoch: 0,
            extra: None,
            stamp: Stamp::NOBODY,
            age,
            run,
            home: NONE,
            stream: NONE,
            owner: NONE,
            edge: NONE,
            of_stream: Links::UNLINKED,
            of_run: Links::UNLINKED,
            closed_s: 0,
            lasted_ms: 0,
            life,
            role: Role::Play,
            protocol: Protocol::Rtmp,
            ip_bits: IpBits::None,
            open: false,
        }
    }
}

/// What [`Slot::ip`] holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum IpBits {
    None,
    V4,
    V6,
}

#[derive(Debug)]
pub(crate) struct Shared {
    pub(crate) streams: Names<StreamId, Heads>,
    pub(crate) runs: Names<Run, RunState>,
    pub(crate) owners: Names<UserId>,
    pub(crate) edges: Names<EdgeId>,
}

/// The head of a stream's or a run's list of open sessions, and how many of them there are in all and as viewers.
#[derive(Debug)]
pub(crate) struct Heads {
    pub(crate) first: u32,
    pub(crate) open: u32,
    pub(crate) viewers: u32,
}

impl Default for Heads {
    fn default() -> Self {
        Self { first: NONE, open: 0, viewers: 0 }
    }
}

/// The open sessions of a run (a node's instance or an edge), and how many times it was lost.
#[derive(Debug)]
pub(crate) struct RunState {
    pub(crate) heads: Heads,
    pub(crate) era: u16,
    pub(crate) stamp: Stamp,
    /// When it was lost, in unix milliseconds.
    pub(crate) at_ms: u64,
    /// When the loss was received, in monotonic milliseconds.
    pub(crate) lost_ms: u64,
}

impl Default for RunState {
    fn default() -> Self {
        Self { heads: Heads::default(), era: 0, stamp: Stamp::NOBODY, at_ms: 0, lost_ms: 0 }
    }
}

pub(crate) fn unix_ms(at: OffsetDateTime) -> u64 {
    u64::try_from(at.unix_timestamp_nanos().checked_div(1_000_000).unwrap_or(0)).unwrap_or(0)
}

pub(crate) fn time_of(unix_ms: u64) -> OffsetDateTime {
    let nanos = i128::from(unix_ms).saturating_mul(1_000_000);
    OffsetDateTime::from_unix_timestamp_nanos(nanos).unwrap_or(OffsetDateTime::UNIX_EPOCH)
}

const fn pack_ip(ip: Option<IpAddr>) -> ([u8; 16], IpBits) {
    match ip {
        None => ([0; 16], IpBits::None),
        Some(IpAddr::V6(ip)) => (ip.octets(), IpBits::V6),
        Some(IpAddr::V4(ip)) => (ip.to_ipv6_mapped().octets(), IpBits::V4),
    }
}

impl Shared {
    pub(crate) const fn new(seed: u64) -> Self {
        Self { streams: Names::new(seed), runs: Names::new(seed), owners: Names::new(seed), edges: Names::new(seed) }
    }

    /// Packs a session. The caller has already taken a reference to its run.
    pub(crate) fn pack(&mut self, known: &Known, run: u32, age: Age) -> Slot {
        let session = &known.session;
        let (ip, ip_bits) = pack_ip(session.ip);
        let key = Key::of(session);
        let home = match key.run {
            Run::Edge(_) => self.runs.take(&Run::Node { node: session.node.clone(), service: session.service.clone() }),
            Run::Node { .. } => NONE,
        };
        let open = known.credential == Some(Credential::Open);
        let credential = if open { None } else { known.credential.clone() };
        let plain = session.broadcast.is_none() && credential.is_none();
        let extra = (!plain).then(|| Box::new(Extra { broadcast: session.broadcast, credential }));
        Slot {
            session: session.id,
            ip,
            opened_ms: unix_ms(session.opened_at),
            epoch: session.epoch,
            extra,
            home,
            stream: self.streams.take(&session.stream),
            owner: known.owner.as_ref().map_or(NONE, |owner| self.owners.take(owner)),
            edge: session.edge.as_ref().map_or(NONE, |edge| self.edges.take(edge)),
            role: session.role,
            protocol: session.protocol,
            ip_bits,
            open,
            ..Slot::new(&key.client, run, age, Life::Open)
        }
    }

    /// Releases a slot's references to interned names.
    pub(crate) fn release(&mut self, slot: &Slot) {
        self.runs.release(slot.run);
        self.runs.release(slot.home);
        self.streams.release(slot.stream);
        self.owners.release(slot.owner);
        self.edges.release(slot.edge);
    }

    pub(crate) fn key(&self, slot: &Slot) -> Option<Key> {
        Some(Key { run: self.runs.name(slot.run)?.clone(), client: slot.client.id()? })
    }

    /// The session in a slot; `None` for a close whose open never arrived.
    pub(crate) fn unpack(&self, slot: &Slot) -> Option<Known> {
        let (closed_at, reason) = match slot.life {
            Life::Open => (None, None),
            Life::Closed(reason) => (Some(time_of(slot.opened_ms.saturating_add(slot.lasted_ms))), Some(reason)),
            Life::Bare(_) => return None,
        };
        let extra = slot.extra.as_ref();
        let run = if slot.home == NONE { slot.run } else { slot.home };
        let Run::Node { node, service } = self.runs.name(run)?.clone() else { return None };
        let ip = std::net::Ipv6Addr::from(slot.ip);
        let session = Session {
            id: slot.session,
            stream: self.streams.name(slot.stream)?.clone(),
            role: slot.role,
            protocol: slot.protocol,
            node,
            service,
            client_id: slot.client.id()?,
            edge: self.edges.name(slot.edge).cloned(),
            ip: match slot.ip_bits {
                IpBits::None => None,
                IpBits::V4 => ip.to_ipv4_mapped().map(IpAddr::V4),
                IpBits::V6 => Some(IpAddr::V6(ip)),
            },
            epoch: slot.epoch,
            broadcast: extra.and_then(|extra| extra.broadcast),
            opened_at: time_of(slot.opened_ms),
            closed_at,
            reason,
        };
        let credential =
            if slot.open { Some(Credential::Open) } else { extra.and_then(|extra| extra.credential.clone()) };
        Some(Known { session, owner: self.owners.name(slot.owner).copied(), credential })
    }
}
