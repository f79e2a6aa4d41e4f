//! Turns frames into the FLV tags of one receiver.

use super::Tag;
use crate::{
    Catalog, Frame, MediaTime, PerTrack, Track, TrackKind,
    codec::carriage::{Audio, Carriage, Flv},
};
use bytes::{Buf, Bytes};
use proto::wire::rtmp::message::kind;
use std::sync::Arc;

/// The body of a tag. It shares its frame's bytes, so a viewer costs no copy.
#[derive(Debug, Clone, Default)]
pub struct Body {
    /// The last `header_len` bytes precede `data`.
    header: [u8; 8],
    header_len: usize,
    data: Bytes,
}

impl Body {
    fn new(header: &[u8], data: Bytes) -> Self {
        let mut body = Self { header_len: header.len(), data, ..Self::default() };
        body.header.iter_mut().rev().zip(header.iter().rev()).for_each(|(to, from)| *to = *from);
        body
    }

    /// The header and the codec's bytes.
    pub fn parts(&self) -> (&[u8], &Bytes) {
        (self.header.split_at(self.header.len() - self.header_len).1, &self.data)
    }

    /// `None` for a codec that is not written to FLV. Decoders take the format of audio from its bitstream.
    fn of(frame: &Frame) -> Option<Self> {
        match frame.codec().carriage() {
            Carriage::Video(video) => Self::of_video(&video.flv, frame),
            Carriage::Audio(Audio::Aac) => Some(Self::new(&[0xAF, 1], frame.shared_data())),
            Carriage::Audio(Audio::Mp3) => Some(Self::new(&[0x2F], frame.shared_data())),
            Carriage::Converted => None,
        }
    }

    fn of_video(flv: &Flv, frame: &Frame) -> Option<Self> {
        let [_, _, _, _, _, composition_time @ ..] = (frame.pts.millis() - frame.dts.millis()).to_be_bytes();
        let suffix: &[u8] = if flv.has_composition_time { &composition_time } else { &[] };
        let mut header = [0; 8];
        header.iter_mut().zip(flv.frame.iter().chain(suffix)).for_each(|(to, from)| *to = *from);
        header[0] |= if frame.keyframe { 0x10 } else { 0x20 };
        Some(Self::new(header.get(..flv.frame.len() + suffix.len())?, frame.shared_data()))
    }

    fn sequence_header(track: &Track) -> Option<Bytes> {
        let header = match track.codec.carriage() {
            Carriage::Video(video) => video.flv.config,
            Carriage::Audio(Audio::Aac) => &[0xAF, 0],
            Carriage::Audio(Audio::Mp3) | Carriage::Converted => return None,
        };
        (!track.config.is_empty()).then(|| [header, &track.config].concat().into())
    }
}

impl Buf for Body {
    fn remaining(&self) -> usize {
        self.header_len + self.data.len()
    }

    fn chunk(&self) -> &[u8] {
        if self.header_len > 0 { self.parts().0 } else { &self.data }
    }

    fn advance(&mut self, count: usize) {
        self.data.advance(count.saturating_sub(self.header_len));
        self.header_len = self.header_len.saturating_sub(count);
    }
}

impl From<Tag> for Tag<Body> {
    fn from(Tag { tag_type, timestamp, body }: Tag) -> Self {
        Self { tag_type, timestamp, body: Body::new(&[], body) }
    }
}

impl From<Tag<Body>> for Tag {
    fn from(Tag { tag_type, timestamp, mut body }: Tag<Body>) -> Self {
        Self { tag_type, timestamp, body: body.copy_to_bytes(body.remaining()) }
    }
}

/// Writes the main tracks, with metadata and sequence headers before the first frame and whenever they change. By default, timestamps start at zero.
#[derive(Debug, Default)]
pub struct Muxer {
    /// The stream time that is written as zero.
    origin: Option<MediaTime>,
    /// What the receiver has been sent.
    catalog: Arc<Catalog>,
    /// The last timestamp written.
    positions: PerTrack<Option<u32>>,
}

impl Muxer {
    /// A muxer that keeps the stream's timestamps.
    pub fn absolute() -> Self {
        Self { origin: Some(MediaTime::ZERO), ..Self::default() }
    }

    /// Writes a frame. Returns false if it is not of a main track, has a codec that is not written to FLV, or precedes
    /// the receiver's start.
    ///
    /// The last applies to audio that arrives after video with a later timestamp, and to video before the first
    /// sequence header or keyframe, which makes players reject the stream.
    pub fn push(&mut self, frame: &Frame, out: &mut impl Extend<Tag<Body>>) -> bool {
        if !frame.track.is_main() {
            return false;
        }
        let Some(body) = Body::of(frame) else { return false };
        let time = frame.dts - *self.origin.get_or_insert(frame.dts);
        if time < MediaTime::ZERO {
            return false;
        }
        let timestamp = time.wrapping_ticks(1_000);
        self.announce(&frame.payload.catalog, timestamp, out);
        if !frame.is_independent() && self.positions.video.is_none() {
            return false;
        }
        self.positions[frame.kind()] = Some(timestamp);
        out.extend([Tag { tag_type: tag_type(frame.kind()), timestamp, body }]);
        true
    }

    /// Writes the parts of `catalog` that the receiver lacks.
    fn announce(&mut self, catalog: &Arc<Catalog>, timestamp: u32, out: &mut impl Extend<Tag<Body>>) {
        if Arc::ptr_eq(&self.catalog, catalog) {
            return;
        }
        let known = std::mem::replace(&mut self.catalog, catalog.clone());
        if catalog.metadata != known.metadata {
            // FFmpeg adds a subtitle stream for an update with any timestamp but zero.
            let timestamp = if self.positions.video.or(self.positions.audio).is_some() { 0 } else { timestamp };
            out.extend(catalog.metadata.clone().map(|body| Tag::new(kind::DATA, timestamp, body).into()));
        }
        for track in TrackKind::ALL.into_iter().filter(|track| catalog.main(*track) != known.main(*track)) {
            let Some(body) = self.sequence_header(track) else { continue };
            // `timestamp` may be ahead of the next frame of a running track.
            let timestamp = match self.positions[track] {
                Some(position) if known.main(track).is_some() => position,
                Some(_) | None => timestamp,
            };
            self.positions[track] = Some(timestamp);
            out.extend([Tag::new(tag_type(track), timestamp, body).into()]);
        }
    }

    /// Writes the headers again before the next frame.
    pub fn repeat_headers(&mut self) {
        self.catalog = Arc::default();
    }

    /// A tag that does not affect playback. Players ignore a repeated sequence header.
    pub fn keepalive(&self) -> Option<Tag> {
        let header = |track| Some(Tag::new(tag_type(track), self.positions[track]?, self.sequence_header(track)?));
        let metadata = || Some(Tag::new(kind::DATA, 0, self.catalog.metadata.clone()?));
        header(TrackKind::Video).or_else(|| header(TrackKind::Audio)).or_else(metadata)
    }

    fn sequence_header(&self, track: TrackKind) -> Option<Bytes> {
        Body::sequence_header(self.catalog.main(track)?)
    }
}

const fn tag_type(track: TrackKind) -> u8 {
    match track {
        TrackKind::Audio => kind::AUDIO,
        TrackKind::Video => kind::VIDEO,
        TrackKind::Data => kind::DATA,
    }
}
