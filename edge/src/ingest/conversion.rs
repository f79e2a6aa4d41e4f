//! The tracks of an RTMP or SRT publisher whose codecs or channels media nodes cannot carry.

use crate::{
    sessions::Session,
    stream::Stream,
    transcode::{Converter, Policy, Transcoder},
};
use media::{
    MediaTime, PerTrack, TrackKind,
    format::flv::{Demuxer, Tag},
    transcode::{Container, Encoded, Job},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

const CAPACITY_CHECK_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Conversion {
    transcoder: Arc<Transcoder>,
    stream: Stream,
    session: Arc<Session>,
    converters: PerTrack<Option<Converter>>,
    demuxer: Demuxer,
    /// The video sequence header, which the node gets only if its frames are not converted.
    header: Option<Tag>,
    /// The channels of converted audio.
    pub(super) channels: u8,
    /// While WHEP viewers need ffmpeg for the audio: the stream's policy, and when to check next that they could get it.
    webrtc_audio: Option<(Policy, Instant)>,
}

impl Conversion {
    pub(super) fn new(transcoder: Arc<Transcoder>, stream: Stream, session: Arc<Session>) -> Self {
        Self {
            transcoder,
            stream,
            session,
            converters: PerTrack::default(),
            demuxer: Demuxer::default(),
            header: None,
            channels: 2,
            webrtc_audio: None,
        }
    }

    /// Returns false if the frame is not converted.
    pub(super) fn push(&mut self, frame: &Encoded) -> bool {
        let new = || Converter::new(self.transcoder.clone(), &self.stream, self.session.clone(), frame.track);
        let converter = self.converters[frame.track].get_or_insert_with(new);
        converter.channels = self.channels;
        converter.push(frame)
    }

    /// Takes a rebased AAC tag. Returns false if it is a frame that is not converted.
    pub(super) fn push_aac(&mut self, tag: Tag) -> bool {
        self.demuxer.push(tag).is_none_or(|frame| Encoded::from_frame(&frame).is_some_and(|frame| self.push(&frame)))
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

    /// Reports in the stream's health whether WHEP viewers can get audio. `needs_ffmpeg` says whether their edges need that to decode it.
    pub(super) fn check_webrtc_audio(&mut self, needs_ffmpeg: bool) {
        let state = if needs_ffmpeg {
            let subscribe = || (self.transcoder.policy(&self.stream), Instant::now());
            let (policy, due) = self.webrtc_audio.get_or_insert_with(subscribe);
            if Instant::now() < *due {
                return;
            }
            *due = Instant::now() + CAPACITY_CHECK_INTERVAL;
            let result =
                self.transcoder.check(policy, &Job::Audio { container: Container::Matroska, surround: None }, 0);
            result.map_or_else(media::Conversion::Impossible, |()| media::Conversion::Available)
        } else if self.webrtc_audio.take().is_some() {
            media::Conversion::Unneeded
        } else {
            return;
        };
        self.session.probe.with(|inspector, _| inspector.conversions.webrtc_audio = state);
    }

    /// How far the output of either track is behind its input.
    pub(super) fn lag(&self) -> MediaTime {
        let converters = TrackKind::ALL.into_iter().filter_map(|track| self.converters[track].as_ref());
        converters.map(Converter::lag).max().unwrap_or_default()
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
