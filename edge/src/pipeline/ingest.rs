//! Prepares a publisher's frames, whatever its protocol: normalizes and inspects them, converts or drops what cannot be carried, rebases timestamps,
//! paces the tracks and fills their gaps.

mod audio;
mod conversion;
mod cues;
mod feed;
mod flv;
mod paced;
mod publishing;
mod push;
mod readmission;

pub(crate) use flv::FlvInput;
pub(crate) use paced::{MediaInput, PacedEncoder};
pub(crate) use publishing::{Encoder, Publishing};

use crate::{
    clients::sessions::Session,
    metrics::{DropReason, MediaMetrics},
    pipeline::{
        pace::{BATCH_INTERVAL, Pace, Pacing, Urgency},
        stream::Stream,
        transcode::{Policy, Transcoder},
    },
};
use audio::AudioTrack;
use conversion::Conversion;
use cues::Cues;
use media::{
    Cataloger, Demuxed, EncoderLadder, Fault, Frame, MediaTime, OpusPassthrough, Pacer, PerTrack, SkewDetector,
    StillFiller, Throttle, Timeline, Track, TrackId, TrackKind, Transport, codec::Codec, format::normalize::Normalizer,
};
use proto::api::AudioChoice;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};

/// How long the last frames of a publisher that has left are awaited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// A conversion that is further behind is slow, so its missing video is no pause of the encoder.
const CONVERSION_LAG_MAX: MediaTime = MediaTime::from_millis(300);
const REPORT_INTERVAL: Duration = Duration::from_millis(200);
/// How long, and up to how many bytes, frames wait for the setting that decides whether they are converted.
const POLICY_TIMEOUT: Duration = Duration::from_secs(3);
const UNDECIDED_BYTES_MAX: usize = 16 * 1024 * 1024;

/// The processing stages of one publisher. Demuxed items enter by [`Self::push`], and frames leave by [`Self::take`].
pub(crate) struct Ingest {
    pub(crate) session: Arc<Session>,
    metrics: MediaMetrics,
    normalizer: Box<Normalizer>,
    stills: Box<StillFiller>,
    audio: BTreeMap<TrackId, AudioTrack>,
    opus: OpusPassthrough,
    cataloger: Cataloger,
    cues: Box<Cues>,
    ladder: EncoderLadder,
    timeline: Timeline,
    throttle: Throttle,
    skew: SkewDetector,
    conversion: Box<Conversion>,
    /// Present if tracks arrive unevenly, as with MPEG-TS, conversion or a late track. Otherwise frames go straight to `ready`.
    pacer: Option<Box<Pacer>>,
    ready: Vec<Frame>,
    /// These pass items from one stage to the next. They are empty between calls.
    normalized: Vec<Demuxed>,
    due: Vec<Frame>,
    pacing: Pacing,
    /// Held while ffmpeg runs, whose output must be taken as it comes.
    urgency: Option<Urgency>,
    /// What is read until then may have waited for its batch.
    batched_until: Duration,
    /// The frames that wait for the setting that decides whether they are converted, and their size.
    undecided: Vec<Frame>,
    undecided_bytes: usize,
    /// The tracks that the publisher has announced.
    announced: PerTrack<bool>,
    started: Instant,
    reported_at: Duration,
    finished_at: Option<Instant>,
}

impl Ingest {
    pub(crate) fn new(
        stream: Stream,
        session: Arc<Session>,
        metrics: MediaMetrics,
        transcoder: Arc<Transcoder>,
        policy: Policy,
    ) -> Self {
        let pacing = stream.pacing().clone();
        let mut conversion = Box::new(Conversion::new(transcoder, stream, session.clone(), policy));
        conversion.decide();
        Self {
            conversion,
            pacer: None,
            ready: Vec::new(),
            normalized: Vec::new(),
            due: Vec::new(),
            pacing,
            urgency: None,
            batched_until: Duration::ZERO,
            undecided: Vec::new(),
            undecided_bytes: 0,
            announced: PerTrack::default(),
            finished_at: None,
            session,
            metrics,
            normalizer: Box::default(),
            stills: Box::default(),
            audio: BTreeMap::new(),
            opus: OpusPassthrough::default(),
            cataloger: Cataloger::default(),
            cues: Box::default(),
            ladder: EncoderLadder::default(),
            timeline: Timeline::new(Transport::Rtmp),
            throttle: Throttle::default(),
            skew: SkewDetector::default(),
            started: Instant::now(),
            reported_at: Duration::ZERO,
        }
    }

    /// Reports to another session from now on.
    pub(crate) fn set_session(&mut self, session: Arc<Session>) {
        self.conversion.set_session(session.clone());
        self.session = session;
    }

    /// Turns pacing on, and lets the first frames wait for these tracks.
    pub(crate) fn expect(&mut self, tracks: PerTrack<bool>) {
        let converted = self.conversion.running();
        self.announced = tracks;
        self.pacer.get_or_insert_default().expect(PerTrack::from_fn(|track| tracks[track] || converted[track]));
    }

    /// Whether frames become due without new input, so that [`Self::take`] must be called periodically.
    pub(crate) fn is_paced(&self) -> bool {
        !self.undecided.is_empty()
            || self.conversion.running() != PerTrack::default()
            || self.pacer.as_ref().is_some_and(|pacer| !pacer.is_empty())
    }

    /// How long to wait before more is read, from a publisher that can be slowed down.
    pub(crate) fn delay(&mut self) -> Duration {
        let Some(position) = self.timeline.newest() else { return Duration::ZERO };
        let now = self.started.elapsed();
        self.throttle.delay(now, position).max(self.throttle.conversion_delay(now, position, self.conversion.lag()))
    }

    /// Appends the frames that are due.
    pub(crate) fn take(&mut self, frames: &mut Vec<Frame>) {
        if !self.undecided.is_empty() && !self.awaits_policy() {
            std::mem::take(&mut self.undecided).into_iter().for_each(|frame| self.route(frame));
        }
        while let Some(frame) = self.conversion.try_next() {
            self.forward(frame);
        }
        self.cataloger.set_converted(self.conversion.tracks());
        let now = self.started.elapsed();
        self.update_pace(now);
        let is_delayed = self.conversion.lag() > CONVERSION_LAG_MAX;
        let paced = std::iter::from_fn(|| self.pacer.as_mut()?.pop(now));
        for frame in self.ready.drain(..).chain(paced) {
            self.stills.push(now, frame, is_delayed, &mut self.due);
        }
        for frame in self.due.drain(..) {
            if frame.track == TrackId::OPUS {
                frames.push(frame);
            } else {
                self.cues.interleave(self.cataloger.attach(frame), &self.session, frames);
            }
        }
        if now >= self.reported_at + REPORT_INTERVAL && !frames.is_empty() {
            self.reported_at = now;
            self.report_tracks();
        }
    }

    pub(crate) const fn pacing(&self) -> &Pacing {
        &self.pacing
    }

    fn update_pace(&mut self, now: Duration) {
        let is_converting = self.conversion.running() != PerTrack::default();
        if is_converting != self.urgency.is_some() {
            self.urgency = is_converting.then(|| self.pacing.require(Pace::Buffer));
        }
        if self.pacing.current() == Pace::Batches {
            self.batched_until = now + BATCH_INTERVAL + BATCH_INTERVAL / 2;
        }
    }

    /// No more input follows.
    pub(crate) fn finish(&mut self) {
        self.conversion.finish();
        self.finished_at = Some(Instant::now());
    }

    /// Whether everything has been taken. The last frames keep their pace too, because WebRTC places the next publisher's tracks by their arrival.
    pub(crate) fn is_drained(&self) -> bool {
        !self.is_paced() || self.finished_at.is_some_and(|at| at.elapsed() >= DRAIN_TIMEOUT)
    }

    /// Takes what a demuxer yields.
    pub(crate) fn push(&mut self, item: Demuxed) {
        let mut normalized = std::mem::take(&mut self.normalized);
        self.normalizer.push(item, &mut normalized);
        for item in normalized.drain(..) {
            match item {
                Demuxed::Track(track) => self.announce(&track),
                Demuxed::Frame(frame) => {
                    self.session.activity.media_received();
                    self.session.probe.with(|inspector, now| inspector.push(now, &frame));
                    let sent_pts = frame.pts;
                    let frame = self.timeline.place(self.started.elapsed(), frame);
                    self.cues.scheduler.place(&frame, sent_pts);
                    if !self.undecided.is_empty() || (is_optional(&frame) && self.awaits_policy()) {
                        self.undecided_bytes += size_of::<Frame>() + frame.data().len();
                        self.undecided.push(frame);
                    } else {
                        self.route(frame);
                    }
                }
                Demuxed::Cue(cue, pts) => self.metrics.cue(cue.kind, self.cues.push(self.started.elapsed(), cue, pts)),
                Demuxed::Metadata(_) => drop(self.cataloger.push(item)),
                Demuxed::Unusable(frame) => {
                    self.session.activity.media_received();
                    self.metrics.dropped(DropReason::Malformed, 1);
                    self.session.probe.with(|inspector, now| inspector.unusable(now, &frame));
                }
                Demuxed::Loss => self.fault(Fault::PacketLoss),
                Demuxed::OtherTrack => self.fault(Fault::OtherTracks),
            }
        }
        self.normalized = normalized;
    }

    pub(crate) fn fault(&self, fault: Fault) {
        self.session.probe.with(|inspector, now| inspector.fault(now, fault));
    }

    fn announce(&mut self, track: &Track) {
        self.ladder.announce(track);
        if (track.id.is_main() || track.id.kind == TrackKind::Audio) && self.is_carried(track) {
            self.cataloger.announce(track);
        }
    }

    /// Players ignore a track that the headers lacked when they joined, and ffmpeg can take seconds to start.
    fn announce_converted_audio(&mut self, frame: &Frame) {
        if self.cataloger.catalog().get(frame.track).is_none()
            && let Some((audio, source)) = self.audio.get_mut(&frame.track).zip(frame.format())
            && let Some(track) = audio.expect_converted(source)
        {
            self.cataloger.announce(&track);
        }
    }

    /// Tells the stream's health which tracks viewers can choose.
    fn report_tracks(&self) {
        let tracks = || self.cataloger.catalog().tracks();
        let choice = |track: &Track| AudioChoice {
            index: track.id.index,
            language: track.language.map(|language| language.as_str().into()),
        };
        let audio = tracks().filter(|track| track.id.kind == TrackKind::Audio).map(choice).collect();
        let mut layers: Vec<_> = tracks().filter_map(|track| self.ladder.for_webrtc(track.id)).collect();
        layers.sort_by_key(|layer| layer.name);
        if layers.len() < tracks().filter(|track| track.rendition.is_some()).count() {
            self.fault(Fault::HlsOnlyRendition);
        }
        self.session.probe.with(|inspector, _| {
            inspector.audio_tracks = audio;
            inspector.conversions.layers = layers;
        });
    }

    fn awaits_policy(&self) -> bool {
        self.started.elapsed() < POLICY_TIMEOUT
            && self.undecided_bytes < UNDECIDED_BYTES_MAX
            && !self.conversion.has_policy()
    }

    /// Whether a track needs no conversion.
    fn is_carried(&mut self, track: &Track) -> bool {
        match track.id.kind {
            TrackKind::Audio => self.audio.entry(track.id).or_default().is_carried(track),
            TrackKind::Data => true,
            TrackKind::Video => {
                track.codec.is_universal() || (track.codec.is_carried() && self.conversion.keeps_original)
            }
        }
    }

    /// Forwards or converts a frame from the timeline.
    fn route(&mut self, frame: Frame) {
        if frame.keyframe && is_optional(&frame) {
            self.conversion.decide();
        }
        let is_carried = frame.format().is_some_and(|track| self.is_carried(track));
        if frame.kind() == TrackKind::Video && !frame.track.is_main() {
            // Converted video has other keyframes than the encoder's renditions.
            return match self.ladder.label(frame).filter(|_| is_carried && !self.conversion.running().video) {
                Some(frame) => self.queue(frame),
                None => self.fault(Fault::OtherTracks),
            };
        }
        self.ladder.measure(&frame);
        if is_carried {
            self.conversion.stop(frame.track);
            return self.forward(frame);
        }
        let channels = self.audio.get(&frame.track).map(AudioTrack::conversion_channels);
        if self.conversion.push(&frame, channels) {
            self.expect(self.announced);
            self.announce_converted_audio(&frame);
            if frame.track == TrackId::AUDIO {
                self.pass_opus(&frame);
            }
        } else if is_optional(&frame) && self.conversion.is_unavailable(frame.track) {
            // HLS with the original is better than no video.
            self.forward(frame);
        } else if !frame.track.is_main() {
            self.fault(Fault::OtherTracks);
        } else if frame.codec() == Codec::Aac {
            self.fault(Fault::InvalidAudio);
            self.metrics.dropped(DropReason::Malformed, 1);
        } else {
            self.metrics.dropped(DropReason::UnsupportedCodec, 1);
        }
    }

    /// WebRTC viewers get Opus as it came, so video that arrives evenly need not wait for its conversion.
    fn pass_opus(&mut self, frame: &Frame) {
        let Some(pacer) = &mut self.pacer else { return };
        let original = self.opus.original(frame);
        let is_even = self.announced == PerTrack::default() && self.conversion.tracks().eq([TrackId::AUDIO]);
        pacer.tolerate(if original.is_some() && is_even { CONVERSION_LAG_MAX } else { MediaTime::ZERO });
        if let Some(original) = original {
            pacer.push(self.started.elapsed(), original);
        }
    }

    /// Checks a frame in a codec that is carried, and queues it.
    fn forward(&mut self, frame: Frame) {
        let Some(audio) = self.audio.get_mut(&frame.track) else { return self.queue(frame) };
        let is_main = frame.track.is_main();
        let repaired = audio.repair(frame);
        if is_main {
            self.conversion.check_webrtc_audio(audio.is_unusual_aac);
        }
        if repaired.frame.is_none() {
            self.metrics.dropped(DropReason::Malformed, 1);
        }
        if let Some(fault) = repaired.fault {
            self.fault(fault);
        }
        repaired.silence.into_iter().chain(repaired.frame).for_each(|frame| self.queue(frame));
    }

    fn queue(&mut self, mut frame: Frame) {
        // Both access and pacing need the earliest time at which the frame can have arrived.
        let now = self.started.elapsed();
        let waited = if now < self.batched_until { BATCH_INTERVAL } else { Duration::ZERO };
        if frame.is_independent() {
            let is_converted = self.conversion.running()[frame.kind()];
            let age = MediaTime::from(waited) + if is_converted { self.conversion.lag() } else { MediaTime::ZERO };
            frame.payload.received_ms = Some(kit::clock::unix_ms().saturating_sub_signed(age.millis()));
        }
        if frame.track == TrackId::VIDEO && frame.keyframe {
            self.session.probe.with(|inspector, _| inspector.conversions.keeps_original = is_optional(&frame));
        }
        if self.pacer.is_none() && self.skew.push(&frame) {
            self.expect(self.announced);
        }
        if let Some(track) = frame.format() {
            self.cataloger.announce(track);
        }
        match &mut self.pacer {
            Some(pacer) => pacer.push(now.saturating_sub(waited), frame),
            None => self.ready.push(frame),
        }
    }
}

/// Whether the stream's setting decides if this frame is converted.
fn is_optional(frame: &Frame) -> bool {
    frame.track == TrackId::VIDEO && frame.codec().is_carried() && !frame.codec().is_universal()
}
