//! Keeps the catalog of a stream whose tracks start, change and end.

use crate::{Catalog, Demuxed, Frame, MediaTime, Track, TrackId, buffer::TRACK_TIMEOUT};
use std::{collections::BTreeMap, sync::Arc};

/// Gives each frame a catalog with all current tracks. Frames share it until it changes.
#[derive(Debug, Default)]
pub struct Cataloger {
    catalog: Arc<Catalog>,
    /// No frame refers to the catalog yet.
    changed: bool,
    /// The newest timestamp of each track, including those that have timed out.
    active_at: BTreeMap<TrackId, MediaTime>,
    /// Whether [`Catalog::converted`] is set here, instead of being taken from the frames.
    is_converting: bool,
}

impl Cataloger {
    pub const fn catalog(&self) -> &Arc<Catalog> {
        &self.catalog
    }

    /// The following frames have another clock, and may be of an encoder with fewer tracks.
    pub(crate) fn switch_source(&mut self) {
        self.active_at.clear();
        self.edit().retain(|track| track.id.is_main());
    }

    /// Lists a track whose first frame is still on its way.
    pub fn announce(&mut self, track: &Track) {
        if self.catalog.get(track.id).is_none() {
            self.push(Demuxed::Track(track.clone()));
        }
    }

    pub fn set_converted(&mut self, tracks: impl Iterator<Item = TrackId> + Clone) {
        if !tracks.clone().eq(self.catalog.converted.iter().copied()) {
            self.edit().converted = tracks.collect();
            self.is_converting = true;
        }
    }

    pub fn push(&mut self, item: Demuxed) -> Option<Frame> {
        match item {
            Demuxed::Frame(frame) => return Some(self.attach(frame)),
            Demuxed::Track(track) => {
                self.active_at.remove(&track.id);
                self.update(&track);
            }
            Demuxed::Metadata(metadata) => self.edit().metadata = Some(metadata),
            Demuxed::Cue(..) | Demuxed::Unusable(_) | Demuxed::Loss | Demuxed::OtherTrack => {}
        }
        None
    }

    pub fn attach(&mut self, mut frame: Frame) -> Frame {
        let own = &frame.payload.catalog;
        for track in own.tracks() {
            if track.id == frame.track || !self.active_at.contains_key(&track.id) {
                self.update(track);
            }
        }
        if own.metadata.is_some() && own.metadata != self.catalog.metadata {
            self.edit().metadata.clone_from(&own.metadata);
        }
        if !self.is_converting && frame.track.is_main() && own.converted != self.catalog.converted {
            self.edit().converted.clone_from(&own.converted);
        }
        self.active_at.insert(frame.track, frame.dts);
        let has_ended = |id: &TrackId| frame.dts - *self.active_at.entry(*id).or_insert(frame.dts) > TRACK_TIMEOUT;
        if let Some(ended) = self.catalog.tracks().map(|track| track.id).find(has_ended) {
            self.edit().retain(|track| track.id != ended);
        }
        frame.payload.catalog = self.catalog.clone();
        frame.payload.catalog_size = if std::mem::take(&mut self.changed) { self.catalog.size() } else { 0 };
        frame
    }

    fn update(&mut self, track: &Track) {
        if self.catalog.get(track.id) != Some(track) {
            self.edit().insert(track.clone());
        }
    }

    fn edit(&mut self) -> &mut Catalog {
        self.changed = true;
        Arc::make_mut(&mut self.catalog)
    }
}
