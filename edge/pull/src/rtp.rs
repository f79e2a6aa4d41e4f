//! Turns the RTP and RTCP of an RTSP session into frames.
//!
//! Packets from UDP first pass a [`Reorder`] buffer. The [`Receiver`] gives each to its track's depacketizer, and puts the frames on one clock.

mod audio;
mod clock;
mod drift;
mod jpeg;
mod nal;
mod payload;
mod receiver;
mod reorder;
mod video;

pub use receiver::{Output, Receiver, Selection};
pub use reorder::Reorder;

/// A packet as a depacketizer gets it.
#[derive(Debug, Clone, Copy)]
struct Packet<'a> {
    timestamp: u32,
    marker: bool,
    follows_loss: bool,
    payload: &'a [u8],
}

/// What a depacketizer yields.
#[derive(Debug, PartialEq, Eq)]
enum Unit {
    Video {
        timestamp: u32,
        keyframe: bool,
        data: Vec<u8>,
    },
    /// The frames of one packet, each with its distance from the timestamp.
    Audio {
        timestamp: u32,
        frames: Vec<(media::MediaTime, Vec<u8>)>,
    },
    Damaged,
}
