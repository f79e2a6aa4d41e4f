//! RTMP connections, and the buffer behind RTMP and HTTP-FLV viewers and restreams.
//!
//! [`Peer`] is a connection after its handshake, and [`open`] makes one to a media node. [`Intake`] writes a pull into a [`SharedBuffer`], and each
//! viewer has a [`Reader`].

mod ingest;
mod intake;
mod node;
mod outgoing;
mod peer;
mod reader;
mod shared;
mod tap;

pub(crate) use ingest::Ingest;
pub(crate) use intake::Intake;
pub(crate) use node::{Opened, Request, noise, open, visit};
pub(crate) use peer::{COMMANDS_READ_LEN, Event, MEDIA_READ_LEN, Parts, Peer};
pub(crate) use reader::Reader;
pub(crate) use shared::{BUFFER_SIZE_MAX, SharedBuffer};
pub(crate) use tap::{Frames, Publish};
