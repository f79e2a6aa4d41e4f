//! Streams as RTMP and FLV have them: taken from media nodes, sent there, and kept from the newest keyframe on.
//!
//! [`Peer`] is one connection after its handshake, `node` opens one at a media node, and takes a stream from there once for all its players; [`gop`] is where they
//! read it.

mod gop;
mod intake;
mod node;
mod peer;
mod rebase;
mod splice;
mod tag;

pub(crate) use gop::{GopCache, Reader, Writer};
pub(crate) use intake::Intake;
pub(crate) use node::{Opened, Request, noise, open};
pub(crate) use peer::{COMMANDS_READ_LEN, Event, MEDIA_READ_LEN, Parts, Peer};
pub(crate) use rebase::Rebaser;
pub(crate) use tag::Tag;
