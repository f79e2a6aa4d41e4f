//! Low-latency HLS. Section numbers refer to draft-pantos-hls-rfc8216bis.
//!
//! A [`Segmenter`] turns frames into [`Event`]s. Every [`Window`] that applies the same events serves the same playlists and bytes.

mod cue_index;
mod date_range;
pub mod election;
mod event;
mod gap;
mod ladder;
mod layout;
mod multivariant;
mod name;
mod padding;
mod playlist;
mod presentation;
mod segmenter;
mod subtitles;
mod variant;
pub mod webvtt;
mod window;

pub use date_range::{DateRanges, date_time};
pub use event::Event;
pub use gap::GapListing;
pub use ladder::{Ladder, Plan};
pub use layout::Layout;
pub use multivariant::{Choice, frame_rate};
pub use name::Name;
pub use padding::pad;
pub use playlist::PlaylistOptions;
pub use presentation::{AudioRequest, Presentation};
pub use segmenter::Segmenter;
pub(crate) use segmenter::silent_frame;
pub use subtitles::CaptionRequest;
pub use variant::Variant;
pub use window::{Assembly, Found, Reload, Window};

use crate::{MediaTime, format::cmaf, time::ms};
use bytes::Bytes;
use std::sync::Arc;

/// The targets are the same for all streams, because they must not change when the encoder's settings do.
const TARGET_DURATION: MediaTime = ms(2_000);
/// A whole number of frames lasts 85% to 100% of this at all common frame rates, including 24 and 29.97.
const PART_TARGET: MediaTime = ms(210);
/// 85% of the target. Only the last part of a segment is shorter (4.4.4.9).
const PART_DURATION_MIN: MediaTime = ms(179);
/// A segment's duration must not exceed the target when rounded to seconds (4.4.3.1).
const SEGMENT_DURATION_MAX: MediaTime = ms(2_490);
/// Three target durations: how far from the end players without parts start, and the least that a playlist lists (6.2.2).
const HOLD_BACK: MediaTime = ms(6_000);
const PART_SIZE_MAX: usize = 80 * 1024 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Container {
    Fmp4,
    Ts,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Segment {
    /// Identifies the segmenter that made it, or the one that this has resumed.
    pub run: u32,
    pub sequence: u64,
    /// The epoch of the publisher's claim on the stream.
    pub epoch: u64,
    pub init: Arc<cmaf::Init>,
    /// It has another run or initialization section than the segment before it.
    pub discontinuity: bool,
    /// It starts with a keyframe, or has no video track.
    pub independent: bool,
    /// A decode time in whole milliseconds. A track's first sample can be earlier or later.
    pub start: MediaTime,
    pub duration: MediaTime,
    /// The wall-clock time of `start`.
    pub unix_ms: u64,
    pub data: Bytes,
}

impl Segment {
    pub fn end(&self) -> MediaTime {
        self.start + self.duration
    }
}

#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("malformed HLS event")]
    Malformed,
    #[error("HLS event does not continue the window")]
    OutOfOrder,
    #[error("HLS part or segment exceeds its limits")]
    TooLarge,
    #[error(transparent)]
    Cmaf(#[from] cmaf::Error),
}

impl From<bytes::TryGetError> for Error {
    fn from(_: bytes::TryGetError) -> Self {
        Self::Malformed
    }
}
