//! The tracks of a stream.

use crate::{codec::Codec, format::flv};
use bytes::Bytes;
use std::ops::{Index, IndexMut};

/// What a track carries.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TrackKind {
    Audio,
    Video,
}

impl TrackKind {
    pub const ALL: [Self; 2] = [Self::Audio, Self::Video];

    pub const fn other(self) -> Self {
        match self {
            Self::Audio => Self::Video,
            Self::Video => Self::Audio,
        }
    }

    /// The RTP clock rate of Opus or of video, in Hz.
    pub const fn clock_rate(self) -> u32 {
        match self {
            Self::Audio => 48_000,
            Self::Video => 90_000,
        }
    }
}

/// One value per track, indexed by [`TrackKind`].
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
            TrackKind::Video => &self.video,
        }
    }
}

impl<T> IndexMut<TrackKind> for PerTrack<T> {
    fn index_mut(&mut self, track: TrackKind) -> &mut T {
        match track {
            TrackKind::Audio => &mut self.audio,
            TrackKind::Video => &mut self.video,
        }
    }
}

/// A codec and its decoder configuration.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Track {
    pub codec: Codec,
    /// An `AVCDecoderConfigurationRecord` or `AudioSpecificConfig`. Empty if the codec has none.
    pub config: Bytes,
    /// The FLV tag body that contains `config`.
    pub(crate) sequence_header: Option<Bytes>,
}

impl Track {
    pub(crate) const fn without_config(codec: Codec) -> Self {
        Self { codec, config: Bytes::new(), sequence_header: None }
    }

    pub(crate) fn from_sequence_header(tag: &flv::Tag) -> Self {
        let (codec, config) = tag.packet().map_or((Codec::UNKNOWN, &[][..]), |packet| (packet.codec, packet.data));
        Self { codec, config: tag.body.slice_ref(config), sequence_header: Some(tag.body.clone()) }
    }
}

/// The tracks and metadata of a stream at one point in time.
///
/// Every [`Sample`](crate::Sample) refers to the catalog that applies to it, so a reader can start or skip anywhere without missing a codec change.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Catalog {
    pub tracks: PerTrack<Option<Track>>,
    /// The encoder's `onMetaData` message in AMF0.
    pub metadata: Option<Bytes>,
}

impl Catalog {
    pub(crate) fn size(&self) -> usize {
        let headers =
            TrackKind::ALL.into_iter().filter_map(|kind| self.tracks[kind].as_ref()?.sequence_header.as_ref());
        size_of::<Self>() + headers.chain(&self.metadata).map(Bytes::len).sum::<usize>()
    }
}
