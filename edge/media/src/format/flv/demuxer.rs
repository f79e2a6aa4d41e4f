//! Turns FLV tags into frames.

use super::{Content, Tag};
use crate::{
    Catalog, Frame, MediaTime, PerTrack, Sample, Track, TrackKind, buffer::TRACK_TIMEOUT, codec::Codec, time::ms,
};
use std::sync::Arc;

/// Collects metadata and sequence headers in a [`Catalog`], and attaches it to each frame.
#[derive(Debug, Default)]
pub struct Demuxer {
    catalog: Arc<Catalog>,
    /// No frame refers to the catalog yet.
    changed: bool,
    /// Tracks that have timed out. They resume without a new sequence header.
    ended: PerTrack<Option<Track>>,
    active_at: PerTrack<Option<MediaTime>>,
    previous: Option<MediaTime>,
}

impl Demuxer {
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The timestamps of the following tags are unrelated to the earlier ones.
    pub fn reset_clock(&mut self) {
        (self.active_at, self.previous) = Default::default();
    }

    /// The frame in a tag. An end of sequence is ignored, because the stream continues when the encoder reconnects.
    pub fn push(&mut self, tag: Tag) -> Option<Frame> {
        let Some(track) = tag.track() else {
            self.edit().metadata = Some(tag.body);
            return None;
        };
        if tag.is_header() {
            self.edit().tracks[track] = Some(Track::from_sequence_header(&tag));
            self.active_at[track] = None;
            return None;
        }
        let packet = tag.packet();
        if packet.is_some_and(|packet| packet.content == Content::EndOfSequence) {
            return None;
        }
        let timestamp = ms(tag.timestamp.into());
        let dts = *self.previous.insert(timestamp.unwrap_near(self.previous.unwrap_or(timestamp), ms(1 << 32)));
        let codec = packet.map(|packet| packet.codec);
        self.update_tracks(track, codec, dts);
        let header_len = tag.body.len() - packet.map_or(0, |packet| packet.data.len());
        let pts = dts + tag.composition_time();
        let catalog_size = if std::mem::take(&mut self.changed) { self.catalog.size() } else { 0 };
        let keyframe = tag.is_keyframe();
        let payload = Sample { catalog: self.catalog.clone(), body: tag.body, header_len, catalog_size };
        Some(Frame { track, dts, pts, keyframe, payload })
    }

    fn update_tracks(&mut self, kind: TrackKind, codec: Option<Codec>, dts: MediaTime) {
        let fits = |track: &Track| track.codec == Codec::UNKNOWN || codec.is_none_or(|codec| codec == track.codec);
        if !self.catalog.tracks[kind].as_ref().is_some_and(fits) {
            let resumed = self.ended[kind].take().filter(fits);
            self.edit().tracks[kind] = resumed.or(Some(Track::without_config(codec.unwrap_or(Codec::UNKNOWN))));
        }
        self.active_at[kind] = Some(dts);
        let other = kind.other();
        if self.catalog.tracks[other].is_some() && dts - *self.active_at[other].get_or_insert(dts) > TRACK_TIMEOUT {
            self.ended[other] = self.edit().tracks[other].take();
        }
    }

    fn edit(&mut self) -> &mut Catalog {
        self.changed = true;
        Arc::make_mut(&mut self.catalog)
    }
}
