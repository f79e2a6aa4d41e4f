//! Media nodes as placement sees them.

use proto::{
    NodeId,
    node::{self, NodeLimits as Limits, NodeState},
};
use std::fmt;

pub const WEIGHT_MAX: u8 = 100;

/// A node's share of the streams, relative to the others': 1 to [`WEIGHT_MAX`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Weight(u8);

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a weight is 1 to {WEIGHT_MAX}, not {got}")]
pub struct WeightError {
    pub got: u64,
}

impl Weight {
    /// The default weight.
    pub const ONE: Self = Self(1);

    pub fn new(weight: u64) -> Result<Self, WeightError> {
        let fits = u8::try_from(weight).ok().filter(|weight| (1..=WEIGHT_MAX).contains(weight));
        fits.map(Self).ok_or(WeightError { got: weight })
    }

    pub const fn get(self) -> u8 {
        self.0
    }
}

impl Default for Weight {
    fn default() -> Self {
        Self::ONE
    }
}

/// A node's location: any name that the operator gives, compared exactly.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct Zone(pub Box<str>);

impl fmt::Display for Zone {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.0)
    }
}

proto::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Default)]
    pub enum MemberState {
        /// Enrolled, not yet seen to work.
        #[default]
        Joining = "joining",
        Up = "up",
        /// It has stopped responding, but is not declared down yet. It takes a stream only if no node that is up can.
        Suspect = "suspect",
        /// Keeps the streams it has and takes no more.
        Draining = "draining",
        Down = "down",
    }
}

impl MemberState {
    /// The state of a node in the cluster's membership. A drain matters only while the node runs.
    pub fn of(member: &node::Member) -> Self {
        match member.state {
            NodeState::Up | NodeState::Suspect if member.draining => Self::Draining,
            NodeState::Joining => Self::Joining,
            NodeState::Up => Self::Up,
            NodeState::Suspect => Self::Suspect,
            NodeState::Down => Self::Down,
        }
    }

    /// Whether a new stream can be placed on the node, if only as a last resort.
    pub const fn accepts_streams(self) -> bool {
        matches!(self, Self::Up | Self::Suspect)
    }
}

/// One media node. Only its id and weight decide where it stands on the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    pub id: NodeId,
    pub weight: Weight,
    pub zone: Option<Zone>,
    pub region: Option<String>,
    pub state: MemberState,
    pub limits: Limits,
}

impl Member {
    /// A node that is up, of weight 1, in no zone and without limits.
    pub fn new(id: NodeId) -> Self {
        Self { id, weight: Weight::ONE, zone: None, region: None, state: MemberState::Up, limits: Limits::default() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Load {
    /// Streams claimed on it, live or reserved.
    pub streams: u32,
    /// Clients connected to it, publishers and viewers.
    pub clients: u32,
    /// What it sends and receives together, kbit/s.
    pub bandwidth_kbps: u64,
}

proto::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
    pub enum Resource {
        Streams = "streams",
        Clients = "clients",
        Bandwidth = "kbit/s",
    }
}

/// The allowance for connections that neither publish nor pull, such as those to a node's API.
const OTHER_CLIENTS: u32 = 16;

impl Load {
    /// What the bound counts: its streams, and the pulls beyond one for each. A pull costs a node about as much as a publisher.
    pub const fn units(&self) -> u32 {
        let expected = self.streams.saturating_mul(2).saturating_add(OTHER_CLIENTS);
        self.streams.saturating_add(self.clients.saturating_sub(expected))
    }

    /// What one more publisher would find full, with the amount used and the limit.
    pub fn exhausts(&self, limits: &Limits) -> Option<(Resource, u64, u64)> {
        let of = |resource, used: u64, limit: Option<u64>| {
            limit.filter(|limit| used >= *limit).map(|limit| (resource, used, limit))
        };
        of(Resource::Streams, self.streams.into(), limits.streams.map(u64::from))
            .or_else(|| of(Resource::Clients, self.clients.into(), limits.clients.map(u64::from)))
            .or_else(|| of(Resource::Bandwidth, self.bandwidth_kbps, limits.bandwidth_kbps))
    }
}
