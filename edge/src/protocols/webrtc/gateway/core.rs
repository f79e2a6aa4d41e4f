//! These modules make the gateway's decisions without I/O: datagrams, addresses and times are passed in as values.
//!
//! | module | decides |
//! |---|---|
//! | [`gate`] | a datagram's protocol and session, and which of a client's paths carries its media |
//! | [`layers`] | which simulcast layer is forwarded |
//! | [`link_speed`] | how fast the link is |
//! | [`meter`] | how good a connection is |
//! | [`pace`] | how many bytes a receiver may get now |
//! | [`reception`] | NACKs and reception statistics |
//! | [`replay`] | which SRTP indexes were seen |
//! | [`round`] | how viewers share the link |
//! | [`upload`] | the order and sequence numbers in which a media node gets a publisher's packets |

mod gate;
mod layers;
mod link_speed;
mod meter;
mod numbers;
mod pace;
mod reception;
mod replay;
mod round;
mod upload;

pub use gate::Drop;

pub(super) use gate::{Check, Datagram, DropCounts, Gate, Path, Paths, Peer, read};
pub(super) use layers::Layers;
pub(super) use link_speed::{LinkSpeed, Write};
pub(super) use meter::Meter;
pub(super) use numbers::{SeqNo, Ssrc};
pub(super) use pace::Pace;
pub(super) use reception::Reception;
pub(super) use replay::ReplayWindow;
pub(super) use round::{Round, Share};
pub(super) use upload::{SequenceMap, awaits_retransmission};

use std::time::Duration;

/// Monotonic time since the gateway started. A plain duration, so that tests can construct it.
pub type Mono = Duration;

/// A session ends when its client has sent nothing for this long.
pub(super) const IDLE: Duration = Duration::from_secs(30);
/// The consent timeout: media stops when its receiver has sent no authentic packet for this long.
pub(super) const CONSENT: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
