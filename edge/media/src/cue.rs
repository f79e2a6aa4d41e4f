//! Cues carry a stream's captions and timed metadata.
//!
//! A cue is a frame of [`TrackId::CUES`], and precedes the video frame that it belongs to. All kinds share that track, which keeps them in order.
//!
//! A [`Scheduler`] puts a publisher's cues among its frames. WebRTC and media nodes have no such track, so an [`Embedder`] writes them into the
//! video as [`sei`]. A [`Receiver`](crate::Receiver) takes each cue once, however often it arrives.

mod arrivals;
mod embedder;
mod scheduler;
pub mod scte35;
pub mod sei;

pub(crate) use arrivals::Arrivals;
pub use embedder::Embedder;
pub use scheduler::Scheduler;

use crate::{Frame, Language, MediaTime, Sample, TrackId};
use bytes::{Buf as _, BufMut as _, Bytes};
use std::{collections::VecDeque, sync::Arc};

/// The size of the largest SCTE-35 section.
pub const DATA_LEN_MAX: usize = 4_096;
/// The duration of a caption that comes without one.
pub const CAPTION_DURATION_MS: u32 = 3_000;
pub const CAPTION_DURATION_MAX_MS: u32 = 30_000;
/// How many cues can wait for their frame, or be kept for repetition.
const QUEUE_MAX: usize = 128;
/// Frame spacing and reordering can put a cue this far before the frame that it goes with.
const FRAME_DISTANCE_MAX: MediaTime = MediaTime::from_millis(500);
const SEEN_MAX: usize = 256;

/// The numbers are part of the stored format.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CueKind {
    /// Plain text to show. It replaces the previous caption of its language.
    Caption = 0,
    /// Text for an application.
    Metadata = 1,
    /// A whole ID3 tag.
    Id3 = 2,
    /// A whole `splice_info_section`.
    Scte35 = 3,
}

impl CueKind {
    pub const ALL: [Self; 4] = [Self::Caption, Self::Metadata, Self::Id3, Self::Scte35];

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Caption => "caption",
            Self::Metadata => "metadata",
            Self::Id3 => "id3",
            Self::Scte35 => "scte35",
        }
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cue {
    /// When the publisher's edge put it into the stream, in Unix microseconds. Zero before that.
    pub id: u64,
    pub kind: CueKind,
    pub language: Option<Language>,
    /// Zero if it has none.
    pub duration_ms: u32,
    /// At most [`DATA_LEN_MAX`] bytes.
    pub data: Bytes,
}

impl Cue {
    pub fn new(kind: CueKind, data: impl Into<Bytes>) -> Self {
        let duration_ms = if kind == CueKind::Caption { CAPTION_DURATION_MS } else { 0 };
        Self { id: 0, kind, language: None, duration_ms, data: data.into() }
    }

    /// `None` for the binary kinds.
    pub fn text(&self) -> Option<&str> {
        str::from_utf8(&self.data).ok().filter(|_| matches!(self.kind, CueKind::Caption | CueKind::Metadata))
    }

    pub const fn unix_ms(&self) -> u64 {
        self.id / 1_000
    }

    /// Appends the record that docs/captions.md describes. One with too much data cannot be read.
    pub fn write(&self, out: &mut Vec<u8>) {
        let language = self.language.as_ref().map_or("", Language::as_str);
        out.put_u64(self.id);
        out.put_u8(self.kind as u8);
        out.put_u32(self.duration_ms);
        out.put_u8(language.len().try_into().unwrap_or(u8::MAX));
        out.put_slice(language.as_bytes());
        out.put_u16(self.data.len().try_into().unwrap_or(u16::MAX));
        out.put_slice(&self.data);
    }

    /// Takes a record from the front of `input`. `None` if it is truncated or invalid.
    pub fn read(input: &mut Bytes) -> Option<Self> {
        let split = |len: usize, input: &mut Bytes| (len <= input.len().min(DATA_LEN_MAX)).then(|| input.split_to(len));
        let id = input.try_get_u64().ok()?;
        let kind = input.try_get_u8().ok()?;
        let duration_ms = input.try_get_u32().ok()?;
        let language = Language::parse(str::from_utf8(&split(input.try_get_u8().ok()?.into(), input)?).ok()?);
        let data = split(input.try_get_u16().ok()?.into(), input)?;
        Some(Self { id, kind: *CueKind::ALL.get(usize::from(kind))?, language, duration_ms, data })
            .filter(Self::is_valid)
    }

    fn is_valid(&self) -> bool {
        match self.kind {
            CueKind::Caption => self.text().is_some() && (1..=CAPTION_DURATION_MAX_MS).contains(&self.duration_ms),
            CueKind::Metadata => self.text().is_some(),
            CueKind::Id3 | CueKind::Scte35 => true,
        }
    }

    /// The frame describes itself, so the stream's catalog does not change when cues start or stop.
    pub fn to_frame(&self, pts: MediaTime) -> Frame {
        let mut data = Vec::new();
        self.write(&mut data);
        let payload = Sample::new(Arc::default(), data.into());
        Frame { track: TrackId::CUES, dts: pts, pts, keyframe: false, payload }
    }
}

impl Frame {
    /// Whether cues go with the frames of its track: the main video, or else the main audio.
    pub fn anchors_cues(&self) -> bool {
        self.track == TrackId::VIDEO
            || (self.track == TrackId::AUDIO && self.payload.catalog.get(TrackId::VIDEO).is_none())
    }

    pub fn cue(&self) -> Option<Cue> {
        (self.track == TrackId::CUES).then(|| Cue::read(&mut self.shared_data()))?
    }
}

/// The IDs of the latest cues. They are not ordered, because successive publishers can be at edges whose clocks differ.
#[derive(Debug, Clone, Default)]
pub struct Seen(VecDeque<u64>);

impl Seen {
    /// Returns whether the ID is new.
    pub fn insert(&mut self, id: u64) -> bool {
        let is_new = !self.0.contains(&id);
        if is_new {
            self.0.truncate(SEEN_MAX - 1);
            self.0.push_front(id);
        }
        is_new
    }
}

#[cfg(test)]
mod tests;
