//! The streams' copies in Redis, from which admission decides while PostgreSQL or control-api is unavailable.
//!
//! They do not expire, so a revocation that Redis has missed would leave a key valid. Whoever loses Redis therefore sends [`mark_behind`] on
//! its return, and nobody uses a copy until control-api has compared them all with PostgreSQL.

use super::{Cmd, Reply};
use proto::{StreamId, internal::StreamCopy, keys};

/// The field that holds [`TRUSTED`], or the id of a running comparison. No stream id contains a dot.
pub const STATE: &str = ".state";
pub const TRUSTED: &str = "trusted";

/// What Redis can tell of a stream.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Copied {
    Stream(Box<StreamCopy>),
    /// It does not exist, its owner is disabled, or it is being changed.
    Absent,
    Untrusted,
}

impl Copied {
    /// Interprets the reply to [`read`].
    pub fn of(reply: &Reply) -> Self {
        let Reply::List(fields) = reply else { return Self::Untrusted };
        match fields.as_slice() {
            [state, copy] if state.text() == Some(TRUSTED) => {
                copy.json().ok().flatten().map_or(Self::Absent, Self::Stream)
            }
            _ => Self::Untrusted,
        }
    }

    pub fn stream(self) -> Option<StreamCopy> {
        match self {
            Self::Stream(copy) => Some(*copy),
            Self::Absent | Self::Untrusted => None,
        }
    }
}

pub fn read(stream: &StreamId) -> Cmd {
    Cmd::on("HMGET", keys::COPIES).arg(STATE).arg(stream.as_str())
}

pub fn read_state() -> Cmd {
    Cmd::on("HGET", keys::COPIES).arg(STATE)
}

pub fn remove(stream: &StreamId) -> Cmd {
    Cmd::hdel(keys::COPIES, stream.as_str())
}

pub fn distrust() -> Cmd {
    Cmd::hdel(keys::COPIES, STATE)
}

/// Tells everybody that Redis may have missed a change, so that neither copies nor tokens are trusted until control-api has refilled it.
pub fn mark_behind() -> Vec<Cmd> {
    // Only if the key still exists, because its absence means that Redis has lost everything.
    vec![distrust(), Cmd::on("SET", keys::FILLED).arg(keys::BEHIND).arg("XX")]
}
