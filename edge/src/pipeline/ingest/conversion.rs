//! Converts a publisher's tracks at ingest, for all viewers, if their codec cannot be passed on.
//!
//! Each such track gets a converter with its first frame, and loses it when its codec needs none any more.

use crate::{
    clients::sessions::Session,
    pipeline::{
        stream::Stream,
        transcode::{Converter, Policy, Transcoder},
    },
};
use media::{
    Frame, MediaTime, PerTrack, TrackId,
    transcode::{Container, Job},
};
use proto::api::VideoMode;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

const CAPACITY_CHECK_INTERVAL: Duration = Duration::from_secs(2);

pub(super) struct Conversion {
    transcoder: Arc<Transcoder>,
    stream: Stream,
    session: Arc<Session>,
    converters: BTreeMap<TrackId, Converter>,
    /// While WHEP viewers need ffmpeg for the audio: when to check next that they could get it.
    webrtc_audio: Option<Instant>,
    policy: Policy,
    /// Whether HEVC, AV1 and VP9 pass unchanged. It is decided again at each of their keyframes.
    pub(super) keeps_original: bool,
}

impl Conversion {
    pub(super) fn new(transcoder: Arc<Transcoder>, stream: Stream, session: Arc<Session>, policy: Policy) -> Self {
        Self {
            transcoder,
            stream,
            session,
            converters: BTreeMap::new(),
            webrtc_audio: None,
            policy,
            keeps_original: false,
        }
    }

    pub(super) fn set_session(&mut self, session: Arc<Session>) {
        self.converters.clear();
        self.session = session;
    }

    /// Whether control-api has named the stream's settings.
    pub(super) fn has_policy(&self) -> bool {
        let policy = self.policy.borrow();
        policy.owner.is_some() || policy.video.is_some()
    }

    /// Sets [`Self::keeps_original`] from the stream's current settings.
    pub(super) fn decide(&mut self) {
        self.keeps_original = self.policy.borrow().video == Some(VideoMode::Original);
    }

    /// Returns false if the frame is not converted. `channels` are those that audio gets.
    pub(super) fn push(&mut self, frame: &Frame, channels: Option<u8>) -> bool {
        let new = || Converter::new(self.transcoder.clone(), &self.stream, self.session.clone(), frame.track);
        let converter = self.converters.entry(frame.track).or_insert_with(new);
        converter.surround = channels.filter(|channels| *channels > 2);
        converter.push(frame)
    }

    pub(super) fn is_unavailable(&self, track: TrackId) -> bool {
        self.converters.get(&track).is_some_and(Converter::is_unavailable)
    }

    /// Reports in the stream's health whether WHEP viewers can get audio. `needs_ffmpeg` says whether their edges need that to decode it.
    pub(super) fn check_webrtc_audio(&mut self, needs_ffmpeg: bool) {
        let state = if needs_ffmpeg {
            let due = self.webrtc_audio.get_or_insert_with(Instant::now);
            if Instant::now() < *due {
                return;
            }
            *due = Instant::now() + CAPACITY_CHECK_INTERVAL;
            let result =
                self.transcoder.check(&self.policy, &Job::Audio { container: Container::Matroska, surround: None }, 0);
            match result {
                Ok(()) => media::Conversion::Available,
                Err(problem) => media::Conversion::Impossible(problem),
            }
        } else if self.webrtc_audio.take().is_some() {
            media::Conversion::Unneeded
        } else {
            return;
        };
        self.session.probe.with(|inspector, _| inspector.conversions.webrtc_audio = state);
    }

    /// How far the output of any track is behind its input.
    pub(super) fn lag(&self) -> MediaTime {
        self.converters.values().map(Converter::lag).max().unwrap_or_default()
    }

    /// The track has a codec again that needs no conversion.
    pub(super) fn stop(&mut self, track: TrackId) {
        if self.converters.remove(&track).is_some() && track.is_main() {
            self.session
                .probe
                .with(|inspector, _| inspector.conversions.ingest[track.kind] = media::Conversion::Unneeded);
        }
    }

    pub(super) fn running(&self) -> PerTrack<bool> {
        PerTrack::from_fn(|kind| self.tracks().any(|track| track.kind == kind))
    }

    /// The tracks whose ffmpeg is running.
    pub(super) fn tracks(&self) -> impl Iterator<Item = TrackId> + Clone {
        self.converters.iter().filter(|(_, converter)| converter.is_running()).map(|(track, _)| *track)
    }

    pub(super) fn try_next(&mut self) -> Option<Frame> {
        self.converters.values_mut().find_map(Converter::try_next)
    }

    pub(super) fn finish(&mut self) {
        self.converters.values_mut().for_each(Converter::finish);
    }
}
