//! Turns frames into the FLV tags of one receiver.

use super::Tag;
use crate::{Catalog, Frame, MediaTime, PerTrack, TrackKind};
use bytes::Bytes;
use proto::wire::rtmp::message::kind;
use std::sync::Arc;

/// Writes metadata and sequence headers before the first frame and whenever they change. By default, timestamps start at zero.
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

    /// Writes a frame, or returns false if it precedes the receiver's start.
    ///
    /// That applies to audio that arrives after video with a later timestamp, and to video before the first sequence header or keyframe, which makes
    /// players reject the stream.
    pub fn push(&mut self, frame: &Frame, out: &mut impl Extend<Tag>) -> bool {
        let time = frame.dts - *self.origin.get_or_insert(frame.dts);
        if time < MediaTime::ZERO {
            return false;
        }
        let timestamp = time.wrapping_ticks(1_000);
        self.announce(&frame.payload.catalog, timestamp, out);
        if !frame.is_independent() && self.positions.video.is_none() {
            return false;
        }
        self.positions[frame.track] = Some(timestamp);
        out.extend([Tag::new(tag_type(frame.track), timestamp, frame.payload.body.clone())]);
        true
    }

    /// Writes the parts of `catalog` that the receiver lacks.
    pub fn announce(&mut self, catalog: &Arc<Catalog>, timestamp: u32, out: &mut impl Extend<Tag>) {
        if Arc::ptr_eq(&self.catalog, catalog) {
            return;
        }
        let known = std::mem::replace(&mut self.catalog, catalog.clone());
        if catalog.metadata != known.metadata {
            // FFmpeg adds a subtitle stream for an update with any timestamp but zero.
            let timestamp = if self.positions.video.or(self.positions.audio).is_some() { 0 } else { timestamp };
            out.extend(catalog.metadata.clone().map(|body| Tag::new(kind::DATA, timestamp, body)));
        }
        for track in TrackKind::ALL.into_iter().filter(|track| catalog.tracks[*track] != known.tracks[*track]) {
            let Some(body) = self.sequence_header(track) else { continue };
            // `timestamp` may be ahead of the next frame of a running track.
            let timestamp = self.positions[track].filter(|_| known.tracks[track].is_some()).unwrap_or(timestamp);
            self.positions[track] = Some(timestamp);
            out.extend([Tag::new(tag_type(track), timestamp, body)]);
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
        self.catalog.tracks[track].as_ref()?.sequence_header.clone()
    }
}

const fn tag_type(track: TrackKind) -> u8 {
    match track {
        TrackKind::Audio => kind::AUDIO,
        TrackKind::Video => kind::VIDEO,
    }
}
