//! Serves RTMP publishers and players (docs/rtmp.md). A client's connection is a task on one of a few threads, each with a runtime of its own.
//!
//! | Module | Job |
//! |---|---|
//! | `listener`, `conn`, `socket`, `refusal` | the ports, and a connection until it has a session |
//! | `publisher`, `viewer` | an RTMP client in each role |

mod conn;
mod listener;
mod publisher;
mod refusal;
mod socket;
mod viewer;

pub use listener::{Bound, Rtmp};

pub(crate) use crate::net::chunk_stream::{COMMANDS_READ_LEN, Event, MEDIA_READ_LEN, Parts, Peer};

use crate::net::rtmp_client::noise;
use kit::permits::ConnectionLimits;
use std::time::Duration;

/// The limits on connections, and on those that have not named a stream yet.
const CONNECTIONS_MAX: ConnectionLimits = ConnectionLimits { open: 20_000, pending: 4_000 };
/// The limits on the connections of one address, which may be a venue behind a NAT.
const PER_ADDRESS_MAX: ConnectionLimits = ConnectionLimits { open: 5_000, pending: 50 };
/// The time for the PROXY header and TLS together. The RTMP handshake then gets the same time again.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(5);
/// From the handshake, or the end of a stream, until the client has sent `publish` or `play`.
const COMMAND_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit on what an encoder pipelines before it is accepted.
const EARLY_BYTES_MAX: usize = 16 * 1024;
