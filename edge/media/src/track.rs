//! Describes the tracks of a stream.
//!
//! A [`TrackId`] names a track by its kind and index, and index 0 is the main track of that kind. A [`Track`] adds the codec
//! and its configuration, and a [`Catalog`] has all tracks at one time.

pub use proto::Language;

use crate::codec::Codec;
use bytes::Bytes;
use proto::api::Rendition;
use std::ops::{Index, IndexMut};

const FIRST_DERIVED: u8 = 16;
const FIRST_LAYER: u8 = 32;

/// What a track carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum TrackKind {
    Audio,
    Video,
    /// [Cues](crate::cue). They are sparse, and have the clock of the video.
    Data,
}

impl TrackKind {
    /// The continuous kinds.
    pub const ALL: [Self; 2] = [Self::Audio, Self::Video];

    pub const fn other(self) -> Self {
        match self {
            Self::Audio => Self::Video,
            Self::Video | Self::Data => Self::Audio,
        }
    }

    /// The RTP clock rate of Opus or of video, in Hz.
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Audio => 48_000,
            Self::Video | Self::Data => 90_000,
        }
    }
}

/// One value per continuous kind of track, indexed by [`TrackKind`]. Data shares that of the video.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct PerTrack<T> {
    pub audio: T,
    pub video: T,
}

impl<T> PerTrack<T> {
    pub fn from_fn(value: impl FnMut(TrackKind) -> T) -> Self {
        TrackKind::ALL.map(value).into()
    }
}

impl<T> From<[T; 2]> for PerTrack<T> {
    fn from([audio, video]: [T; 2]) -> Self {
        Self { audio, video }
    }
}

impl<T> Index<TrackKind> for PerTrack<T> {
    type Output = T;
    fn index(&self, track: TrackKind) -> &T {
        match track {
            TrackKind::Audio => &self.audio,
            TrackKind::Video | TrackKind::Data => &self.video,
        }
    }
}

impl<T> IndexMut<TrackKind> for PerTrack<T> {
    fn index_mut(&mut self, track: TrackKind) -> &mut T {
        match track {
            TrackKind::Audio => &mut self.audio,
            TrackKind::Video | TrackKind::Data => &mut self.video,
        }
    }
}

/// Names a track within its stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct TrackId {
    pub kind: TrackKind,
    /// Zero for the main track of its kind, which viewers get unless they choose another.
    pub index: u8,
}

impl TrackId {
    pub const AUDIO: Self = Self::audio(0);
    pub const VIDEO: Self = Self::video(0);
    pub const CUES: Self = Self { kind: TrackKind::Data, index: 0 };
    /// The main audio as the publisher has sent it, if that is Opus.
    pub const OPUS: Self = Self::audio(FIRST_DERIVED);
    /// How many tracks of a publisher are carried.
    pub const PUBLISHED_MAX: PerTrack<u8> = PerTrack { audio: 8, video: 6 };

    pub const fn audio(index: u8) -> Self {
        Self { kind: TrackKind::Audio, index }
    }

    pub const fn video(index: u8) -> Self {
        Self { kind: TrackKind::Video, index }
    }

    pub const fn main(kind: TrackKind) -> Self {
        Self { kind, index: 0 }
    }

    /// The track of a rendition that a transcoder makes. That of [`Rendition::Source`] is the H.264 copy.
    pub const fn derived(name: Rendition) -> Self {
        Self::video(FIRST_DERIVED + name as u8)
    }

    /// The track of a WHIP publisher's simulcast layer. Its timestamps are unrelated to those of other tracks.
    pub const fn layer(name: Rendition) -> Self {
        Self::video(FIRST_LAYER + name as u8)
    }

    pub const fn is_layer(self) -> bool {
        self.index >= FIRST_LAYER
    }

    pub const fn is_main(self) -> bool {
        self.index == 0 && !matches!(self.kind, TrackKind::Data)
    }

    /// Whether it is one of the audio and video tracks that ingest takes from a publisher.
    pub fn is_published(self) -> bool {
        self.kind != TrackKind::Data && self.index < Self::PUBLISHED_MAX[self.kind]
    }
}

/// What a track has, and how to decode it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Track {
    pub id: TrackId,
    pub codec: Codec,
    /// The decoder configuration, as MP4 stores it. Empty if the codec has none.
    pub config: Bytes,
    pub language: Option<Language>,
    /// The name under which viewers can choose a video track other than the main one.
    pub rendition: Option<Rendition>,
    /// The track that a transcoder makes this one from.
    pub derived_from: Option<TrackId>,
}

impl Track {
    pub fn new(id: TrackId, codec: Codec, config: impl Into<Bytes>) -> Self {
        Self { id, codec, config: config.into(), language: None, rendition: None, derived_from: None }
    }

    pub fn with_config(&self, config: impl Into<Bytes>) -> Self {
        Self { config: config.into(), ..*self }
    }
}

/// The tracks and metadata of a stream at one point in time.
///
/// Every [`Sample`](crate::Sample) refers to the catalog that applies to it, so a reader can start or skip anywhere without missing a codec change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    /// Ordered by ID.
    tracks: Vec<Track>,
    /// The encoder's `onMetaData` message in AMF0.
    pub metadata: Option<Bytes>,
    /// The tracks that ingest is converting. They start late, by as long as ffmpeg takes to start. Only the publisher's edge knows them.
    pub converted: Vec<TrackId>,
}

impl From<Track> for Catalog {
    fn from(track: Track) -> Self {
        Self { tracks: vec![track], ..Self::default() }
    }
}

impl Catalog {
    pub fn tracks(&self) -> std::slice::Iter<'_, Track> {
        self.tracks.iter()
    }

    pub fn get(&self, id: TrackId) -> Option<&Track> {
        self.tracks().find(|track| track.id == id)
    }

    pub fn main(&self, kind: TrackKind) -> Option<&Track> {
        self.get(TrackId::main(kind))
    }

    /// Whether receivers that take only H.264 need a copy of the video.
    pub fn needs_copy(&self) -> bool {
        self.get(TrackId::VIDEO).is_some_and(|track| track.codec != Codec::H264)
    }

    /// Adds a track, or replaces the one with its ID.
    pub fn insert(&mut self, track: Track) {
        self.retain(|known| known.id != track.id);
        self.tracks.insert(self.tracks.partition_point(|known| known.id < track.id), track);
    }

    pub fn retain(&mut self, keep: impl FnMut(&Track) -> bool) {
        self.tracks.retain(keep);
    }

    /// Whether the encoder's metadata describes audio, which may not have started yet.
    pub fn announces_audio(&self) -> bool {
        const NAME: &[u8] = b"\0\x0caudiocodecid";
        self.metadata.as_ref().is_some_and(|metadata| metadata.windows(NAME.len()).any(|name| name == NAME))
    }

    pub(crate) fn size(&self) -> usize {
        let tracks = self.tracks().map(|track| size_of::<Track>() + track.config.len());
        size_of::<Self>() + tracks.sum::<usize>() + self.metadata.as_ref().map_or(0, Bytes::len)
    }
}
