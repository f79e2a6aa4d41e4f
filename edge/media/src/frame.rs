//! A [`Frame`] is the unit of media that is buffered, spliced and sent.
//!
//! Every protocol converts to and from frames. A frame holds only its codec's bytes, and refers to the catalog of all
//! tracks at its time, which has the configuration that decodes it.

use crate::{
    Catalog, MediaTime, Stamp, Track, TrackId, TrackKind,
    codec::{
        Codec,
        h264::{self, DecoderConfig},
    },
    cue::Cue,
};
use bytes::Bytes;
use std::sync::Arc;

/// How many bytes of a frame identify it.
pub(crate) const FINGERPRINT_LEN: usize = 512;

/// An access unit of video or a packet of audio. Cloning it does not copy the payload.
///
/// The payload stays in the form in which it arrived, a [`Sample`] or RTP packets, so forwarding never repackages it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Frame<P = Sample> {
    pub track: TrackId,
    /// RTP has no decode timestamp, so there it equals `pts`.
    pub dts: MediaTime,
    pub pts: MediaTime,
    /// A video decoder can start here. False for audio.
    pub keyframe: bool,
    pub payload: P,
}

impl<P> Frame<P> {
    pub const fn kind(&self) -> TrackKind {
        self.track.kind
    }

    /// Moves the frame to `dts` and keeps its composition offset.
    pub fn at(self, dts: MediaTime) -> Self {
        Self { dts, pts: dts + (self.pts - self.dts), ..self }
    }

    /// Whether the frame can be decoded without earlier ones.
    pub fn is_independent(&self) -> bool {
        self.keyframe || self.kind() == TrackKind::Audio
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

    /// See [`Sample::received_ms`].
    fn received_ms(&self) -> Option<u64> {
        None
    }

    fn stamp(&self) -> Option<Stamp> {
        None
    }
}

/// Hashes the start of a bitstream with FNV-1a. Entropy coding makes different frames diverge early.
pub(crate) fn fingerprint<'a>(bitstream: impl IntoIterator<Item = &'a u8>) -> u64 {
    let step = |hash: u64, byte: &u8| (hash ^ u64::from(*byte)).wrapping_mul(0x100_0000_01b3);
    bitstream.into_iter().take(FINGERPRINT_LEN).fold(0xcbf2_9ce4_8422_2325, step)
}

/// The codec's bytes of a whole frame. After ingest they are as MP4 stores them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Sample {
    pub catalog: Arc<Catalog>,
    pub(crate) data: Bytes,
    /// The size of the catalog, or zero if an earlier sample accounts for it.
    pub(crate) catalog_size: usize,
    /// The earliest time at which the publisher's edge can have received it, in Unix milliseconds.
    pub received_ms: Option<u64>,
    pub stamp: Option<Stamp>,
}

/// Makes the same frames as [`Frame::new`], but allocates a catalog only when the track changes.
#[derive(Debug, Default)]
pub struct FrameMaker {
    catalog: Arc<Catalog>,
}

impl FrameMaker {
    pub fn make(&mut self, track: &Track, times: (MediaTime, MediaTime), keyframe: bool, data: Bytes) -> Frame {
        if self.catalog.get(track.id) != Some(track) {
            self.catalog = Arc::new(Catalog::from(track.clone()));
        }
        Frame::in_catalog(self.catalog.clone(), track.id, times, keyframe, data)
    }
}

impl Frame {
    /// A frame whose catalog has only its own track. A [`Cataloger`](crate::Cataloger) adds the others.
    ///
    /// `times` are its decode and its presentation timestamp.
    pub fn new(track: &Track, times: (MediaTime, MediaTime), keyframe: bool, data: impl Into<Bytes>) -> Self {
        Self::in_catalog(Arc::new(Catalog::from(track.clone())), track.id, times, keyframe, data.into())
    }

    /// A frame of audio, which is presented when it is decoded and is never a keyframe.
    pub fn audio(track: &Track, time: MediaTime, data: impl Into<Bytes>) -> Self {
        let keyframe = false;
        Self::new(track, (time, time), keyframe, data)
    }

    fn in_catalog(
        catalog: Arc<Catalog>,
        track: TrackId,
        (dts, pts): (MediaTime, MediaTime),
        keyframe: bool,
        data: Bytes,
    ) -> Self {
        let payload = Sample { catalog_size: catalog.size(), ..Sample::new(catalog, data) };
        Self { track, dts, pts, keyframe: keyframe && track.kind == TrackKind::Video, payload }
    }

    pub fn data(&self) -> &[u8] {
        &self.payload.data
    }

    /// [`Self::data`] as a reference-counted slice.
    pub fn shared_data(&self) -> Bytes {
        self.payload.data.clone()
    }

    /// The codec and configuration that decode this frame.
    pub fn format(&self) -> Option<&Track> {
        self.payload.catalog.get(self.track)
    }

    pub fn codec(&self) -> Codec {
        self.format().map_or(Codec::UNKNOWN, |format| format.codec)
    }

    pub fn config(&self) -> &[u8] {
        self.format().map_or(&[], |format| &format.config)
    }

    /// H.264 whose parameter sets are among its NAL units.
    pub fn from_h264<'a>(time: MediaTime, keyframe: bool, units: impl Iterator<Item = &'a [u8]>) -> Self {
        let mut data = Vec::new();
        h264::write_length_prefixed(&mut data, units);
        Self::new(&Track::new(TrackId::VIDEO, Codec::H264, ""), (time, time), keyframe, data)
    }

    /// The NAL units of H.264. Those of a keyframe include its parameter sets.
    pub fn h264_units(&self) -> impl Iterator<Item = &[u8]> {
        let config = if self.keyframe { DecoderConfig::parse(self.config()) } else { None };
        let sets: Vec<_> = config.iter().flat_map(|config| config.sets()).collect();
        sets.into_iter().chain(h264::length_prefixed(self.data(), 4))
    }

    /// The width and height of a keyframe in a codec that is carried.
    pub fn dimensions(&self) -> Option<(u32, u32)> {
        if !self.keyframe {
            return None;
        }
        let video = self.codec().video()?;
        (video.size)(self.config(), self.data())
    }

    pub fn with_data(&self, data: impl Into<Bytes>) -> Self {
        Self { payload: Sample::new(self.payload.catalog.clone(), data.into()), ..*self }
    }

    /// Applies `change` to the frame's track. The catalog of the result has only that track.
    pub fn with_format(self, change: impl FnOnce(&mut Track)) -> Self {
        let Some(mut track) = self.format().cloned() else { return self };
        change(&mut track);
        Self::new(&track, (self.dts, self.pts), self.keyframe, self.payload.data)
    }

    pub fn moved_to(self, id: TrackId) -> Self {
        self.with_format(|track| track.id = id)
    }
}

/// What a demuxer yields.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Demuxed {
    /// A track, before its next frame.
    Track(Track),
    Frame(Frame),
    /// A publisher's cue, and when it is due on the clock of the frames. `None` means at once.
    Cue(Cue, Option<MediaTime>),
    /// See [`Catalog::metadata`].
    Metadata(Bytes),
    /// A frame that cannot be decoded, because it is damaged or its configuration is missing.
    Unusable(Frame),
    /// Packets are missing.
    Loss,
    /// Media of a track that is left out.
    OtherTrack,
}

impl Demuxed {
    /// The frame, if it is usable.
    pub const fn frame(&self) -> Option<&Frame> {
        if let Self::Frame(frame) = self { Some(frame) } else { None }
    }
}

impl Sample {
    pub(crate) const fn new(catalog: Arc<Catalog>, data: Bytes) -> Self {
        Self { catalog, data, catalog_size: 0, received_ms: None, stamp: None }
    }

    /// H.264 or HEVC from its first slice on. The units before that depend on the container that it came in.
    fn slices(&self) -> Option<&[u8]> {
        let syntax = self.catalog.main(TrackKind::Video)?.codec.syntax()?;
        let head = h264::length_prefixed(&self.data, 4).take_while(|unit| syntax.starts_frame(unit).is_none());
        self.data.get(head.map(|unit| 4 + unit.len()).sum::<usize>()..).filter(|slices| !slices.is_empty())
    }
}

impl Payload for Sample {
    fn size(&self) -> usize {
        self.data.len() + self.catalog_size
    }

    /// Covers the length and both ends, because a sample may start with constant headers or end with filler data.
    fn fingerprint(&self) -> Option<u64> {
        let data = self.slices().unwrap_or(&self.data);
        let both_ends = data.iter().zip(data.iter().rev()).flat_map(<[_; 2]>::from);
        Some(fingerprint(both_ends) ^ data.len() as u64)
    }

    fn received_ms(&self) -> Option<u64> {
        self.received_ms
    }

    fn stamp(&self) -> Option<Stamp> {
        self.stamp
    }
}
