//! Serves SRT publishers and viewers on one UDP port (docs/srt.md).
//!
//! A few threads share the port, and the kernel keeps each caller at one of them. A thread answers the handshake ([`proto::wire::srt`]), has the caller
//! admitted, and relays its datagrams to libsrt on loopback. It also runs the caller's session.
//!
//! | Module | Job |
//! |---|---|
//! | `listener`, `conn`, `caller` | the port, one caller's handshake, and its relay |
//! | `socket`, `callers`, `drops` | datagrams in batches, the caller of each, and counts of those discarded |
//! | `shard` | the state that callers share, per thread and across threads |
//! | `collector` | fewer wake-ups while every caller's datagrams may wait for a batch |
//! | `admission`, `refusal` | rights, passphrases and reject reasons |
//! | `round_trip`, `first_losses` | a publisher's minimum latency, and retransmissions within it |
//! | `loopback` | libsrt's listeners |
//! | `session`, `publisher`, `viewer`, `sender` | publishers and viewers |
//! | `feed` | publishers' original transport streams, also between edges |

mod admission;
mod caller;
mod callers;
mod collector;
mod conn;
mod drops;
mod feed;
mod first_losses;
mod listener;
mod loopback;
mod publisher;
mod refusal;
mod round_trip;
mod sender;
mod session;
mod shard;
mod socket;
mod viewer;

pub(crate) use crate::net::libsrt::{Error as LibsrtError, Socket};
pub use drops::{DropMetrics, DropReason};
pub(crate) use feed::serve_mpegts;
pub use listener::Listener;
pub(crate) use sender::Sender;

// The submodules import these through `super`.
use crate::net::libsrt::{self, POLL_INTERVAL};

/// The limit on callers of one edge. Each has a socket of its own towards libsrt.
pub const CALLERS_MAX: usize = 8_192;
/// The limit on callers from one address, which may be an audience behind one router.
pub const CALLERS_PER_ADDRESS_MAX: usize = 1_024;
