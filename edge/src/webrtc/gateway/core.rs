//! Rules of WebRTC at the edge. No sockets, no clock: datagrams, addresses and times come in as values.
//!
//! | module | decides |
//! |---|---|
//! | [`gate`] | what a datagram is, whose address it comes from, and which of a client's addresses its media goes to |
//! | [`reception`] | what is missing of a source, and how media arrives; how much a viewer is sent at once |
//! | [`replay`] | which SRTP indexes were seen |
//! | [`upload`] | the order and sequence numbers in which a media node gets a publisher's packets |

mod gate;
mod numbers;
mod reception;
mod replay;
mod upload;

pub use gate::Drop;

pub(super) use gate::{Check, Datagram, DropCounts, Gate, Path, Paths, Peer, read};
pub(super) use numbers::{SeqNo, Ssrc};
pub(super) use reception::{Layers, Meter, Pace, Reception};
pub(super) use replay::ReplayWindow;
pub(super) use upload::{SequenceMap, awaits_retransmission};

use std::time::Duration;

/// Time since the process began to take WebRTC. A plain number, so that tests can write it down.
pub type Mono = Duration;

/// A session whose client sent nothing for this long is over.
pub(super) const IDLE: Duration = Duration::from_secs(30);
/// Media stops when nothing authentic came from its receiver for this long.
pub(super) const CONSENT: Duration = Duration::from_secs(10);

#[cfg(test)]
mod tests;
