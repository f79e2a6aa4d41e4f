//! The unit of media that is buffered, spliced and sent.

use crate::{Catalog, MediaTime, Track, TrackKind};
use bytes::Bytes;
use std::sync::Arc;

/// How many bytes of a frame identify it.
pub(crate) const FINGERPRINT_LEN: usize = 512;

/// An access unit of video or a packet of audio. Cloning it does not copy the payload.
///
/// The payload stays in the form in which it arrived, a [`Sample`] or RTP packets, so forwarding never repackages it.
#[derive(Debug, Clone)]
pub struct Frame<P = Sample> {
    pub track: TrackKind,
    /// RTP has no decode timestamp, so there it equals `pts`.
    pub dts: MediaTime,
    pub pts: MediaTime,
    /// A video decoder can start here. False for audio.
    pub keyframe: bool,
    pub payload: P,
}

impl<P> Frame<P> {
    /// Moves the frame to `dts` and keeps its composition offset.
    pub fn at(self, dts: MediaTime) -> Self {
        Self { dts, pts: dts + (self.pts - self.dts), ..self }
    }

    /// Whether the frame can be decoded without earlier ones.
    pub fn is_independent(&self) -> bool {
        self.keyframe || self.track == TrackKind::Audio
    }
}

/// What the buffer and the splicer need to know about a frame's content.
pub trait Payload {
    /// The bytes of memory that it keeps allocated.
    fn size(&self) -> usize;

    /// Equal for the same frame from two sources. `None` if too little of the frame is present.
    fn fingerprint(&self) -> Option<u64>;

    /// Whether it was sent before `other`, on a transport that can reorder.
    fn precedes(&self, _other: &Self) -> bool {
        false
    }
}

/// Hashes the start of a bitstream with FNV-1a. Entropy coding makes different frames diverge early.
pub(crate) fn fingerprint<'a>(bitstream: impl IntoIterator<Item = &'a u8>) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bitstream.into_iter().take(FINGERPRINT_LEN).fold(0xcbf2_9ce4_8422_2325, step)
}

/// A whole frame as FLV and MP4 store it: length-prefixed NAL units, or raw audio.
#[derive(Debug, Clone)]
pub struct Sample {
    pub catalog: Arc<Catalog>,
    /// The FLV tag body, whose first `header_len` bytes precede the codec's data.
    pub(crate) body: Bytes,
    pub(crate) header_len: usize,
    /// The size of the catalog if this is its first sample, otherwise zero.
    pub(crate) catalog_size: usize,
}

impl Frame {
    /// The codec's own bytes.
    pub fn data(&self) -> &[u8] {
        self.payload.body.get(self.payload.header_len..).unwrap_or_default()
    }

    /// [`Self::data`] as a reference-counted slice.
    pub(crate) fn shared_data(&self) -> Bytes {
        self.payload.body.slice_ref(self.data())
    }

    /// The codec and configuration that decode this frame.
    pub fn format(&self) -> Option<&Track> {
        self.payload.catalog.tracks[self.track].as_ref()
    }
}

impl Payload for Sample {
    fn size(&self) -> usize {
        self.body.len() + self.catalog_size
    }

    /// Covers the length and both ends, because a sample may start with a constant SEI or end with filler data.
    fn fingerprint(&self) -> Option<u64> {
        let both_ends = self.body.iter().zip(self.body.iter().rev()).flat_map(<[_; 2]>::from);
        Some(fingerprint(both_ends) ^ self.body.len() as u64)
    }
}
