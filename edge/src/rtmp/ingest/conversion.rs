//! The tracks of an RTMP or SRT publisher whose codecs media nodes cannot carry.

use crate::{
    sessions::Session,
    transcode::{Converter, Transcoder},
};
use media::{
    PerTrack, TrackKind,
    format::flv::{Demuxer, Tag},
    transcode::Encoded,
};
use std::sync::Arc;

pub(super) struct Conversion {
    transcoder: Arc<Transcoder>,
    session: Arc<Session>,
    converters: PerTrack<Option<Converter>>,
    demuxer: Demuxer,
    /// The video sequence header, which the node gets only if its frames are not converted.
    header: Option<Tag>,
}

impl Conversion {
    pub(super) fn new(transcoder: Arc<Transcoder>, session: Arc<Session>) -> Self {
        Self { transcoder, session, converters: PerTrack::default(), demuxer: Demuxer::default(), header: None }
    }

    /// Returns false if the frame is not converted.
    pub(super) fn push(&mut self, frame: &Encoded) -> bool {
        let new = || Converter::new(self.transcoder.clone(), self.session.clone(), frame.track);
        self.converters[frame.track].get_or_insert_with(new).push(frame)
    }

    /// Takes a rebased tag, and returns those that are left for the node. SRS 6 carries HEVC to HLS, which is better than no video.
    pub(super) fn push_tag(&mut self, tag: Tag) -> Vec<Tag> {
        let Some(frame) = self.demuxer.push(tag.clone()) else {
            if tag.is_header() && tag.track() == Some(TrackKind::Video) {
                self.header = Some(tag);
            }
            return Vec::new();
        };
        if Encoded::from_frame(&frame).is_some_and(|frame| self.push(&frame)) {
            return Vec::new();
        }
        if self.converters[frame.track].as_ref().is_some_and(Converter::has_output) {
            return Vec::new();
        }
        let header = self.header.take_if(|_| frame.track == TrackKind::Video);
        header.map(|header| Tag { timestamp: tag.timestamp, ..header }).into_iter().chain([tag]).collect()
    }

    /// The track has a codec again that needs no conversion.
    pub(super) fn stop(&mut self, track: TrackKind) {
        if self.converters[track].take().is_some() {
            self.session.probe.with(|inspector, _| inspector.conversions.ingest[track] = media::Conversion::Unneeded);
        }
    }

    pub(super) fn running(&self) -> PerTrack<bool> {
        PerTrack::from_fn(|track| self.converters[track].as_ref().is_some_and(Converter::is_running))
    }

    pub(super) fn try_next(&mut self) -> Option<Tag> {
        TrackKind::ALL.into_iter().find_map(|track| self.converters[track].as_mut()?.try_next()).map(|(_, tag)| tag)
    }

    pub(super) fn finish(&mut self) {
        TrackKind::ALL.into_iter().for_each(|track| self.converters[track].iter_mut().for_each(Converter::finish));
    }
}
