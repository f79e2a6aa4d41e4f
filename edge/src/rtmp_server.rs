//! RTMP at the edge: publishers and players on 1935, with TLS on a port of its own.
//!
//! `listener` accepts and bounds, `conn` is one connection's life: read what the client wants, and have it granted. A publisher's stream is opened at a
//! media node before the publisher hears of success; then [`crate::publishing`] reads every message, sends it there, and to another node when that one is gone.
//! Players are sent what this edge takes from the stream's node once for all of them ([`crate::rtmp`]). docs/rtmp.md says what is taken and what is
//! answered.
//!
//! A connection is a task on one of a few threads, each with a runtime of its own.

mod conn;
mod listener;
mod refusal;
mod socket;

pub use listener::{Bound, Rtmp};

use kit::permits::Most;
use std::time::Duration;

/// Connections at once, and those of them that have not said what they want yet.
const CONNECTIONS_MAX: Most = Most { open: 20_000, pending: 4_000 };
/// The same from one address: a venue behind one NAT.
const PER_ADDRESS_MAX: Most = Most { open: 500, pending: 50 };
/// How long a client gets for its handshake, TLS and PROXY header included.
const HANDSHAKE_WITHIN: Duration = Duration::from_secs(5);
/// How long it gets from there to its first command, and after a stream it has ended to the next.
const COMMAND_WITHIN: Duration = Duration::from_secs(10);
/// Bytes a client may send before it was told that it may: what encoders pipeline.
const EARLY_BYTES_MAX: usize = 16 * 1024;
