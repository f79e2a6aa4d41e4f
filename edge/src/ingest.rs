//! Prepares a publisher's messages for the media node: normalizes and inspects them, converts or drops what the node cannot read, rebases timestamps,
//! paces the tracks and fills their gaps.

mod conversion;
mod paced;
mod publishing;

pub(crate) use paced::{MediaInput, PacedEncoder};
pub(crate) use publishing::{Encoder, Publishing};

use crate::{
    metrics::{DropReason, MediaMetrics},
    sessions::Session,
    stream::Stream,
    transcode::Transcoder,
};
use conversion::Conversion;
use media::{
    Fault, MediaTime, Pacer, PerTrack, SkewDetector, StillFiller, Throttle, Timeline, TrackKind, Transport,
    codec::{
        Codec,
        aac::{ChannelGuard, Core, Verdict},
    },
    format::flv::{Content, GapFiller, Packet, Tag},
    format::mpegts::Demuxed,
    format::normalize::{Normalized, Normalizer},
    transcode::Encoded,
};
use proto::wire::rtmp::{
    chunk::{ChunkError, Message},
    media::node_accepts,
    message::{
        DATA_LEN_MAX, kind, {self},
    },
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long the last frames of a publisher that has left are awaited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);
/// A conversion that is further behind is slow, so its missing video is no pause of the encoder.
const CONVERSION_LAG_MAX: MediaTime = MediaTime::from_millis(300);

pub(crate) struct Ingest {
    pub(crate) session: Arc<Session>,
    metrics: MediaMetrics,
    normalizer: Box<Normalizer>,
    stills: Box<StillFiller>,
    channels: ChannelGuard,
    /// The AAC of the current sequence header is converted.
    converts_aac: bool,
    /// The AAC that the node gets is not AAC-LC or HE-AAC.
    is_unusual_aac: bool,
    timeline: Timeline,
    throttle: Throttle,
    skew: SkewDetector,
    gaps: GapFiller,
    conversion: Box<Conversion>,
    /// Present if tracks arrive unevenly, as with MPEG-TS, conversion or a late track. Otherwise tags go straight to `ready`.
    pacer: Option<Box<Pacer>>,
    ready: Vec<Tag>,
    /// The tracks that the publisher has announced.
    announced: PerTrack<bool>,
    started: Instant,
    finished_at: Option<Instant>,
}

impl Ingest {
    pub(crate) fn new(
        stream: Stream,
        session: Arc<Session>,
        metrics: MediaMetrics,
        transcoder: Arc<Transcoder>,
    ) -> Self {
        Self {
            conversion: Box::new(Conversion::new(transcoder, stream, session.clone())),
            pacer: None,
            ready: Vec::new(),
            announced: PerTrack::default(),
            finished_at: None,
            session,
            metrics,
            normalizer: Box::default(),
            stills: Box::default(),
            channels: ChannelGuard::default(),
            converts_aac: false,
            is_unusual_aac: false,
            timeline: Timeline::new(Transport::Rtmp),
            throttle: Throttle::default(),
            skew: SkewDetector::default(),
            gaps: GapFiller::default(),
            started: Instant::now(),
        }
    }

    /// Turns pacing on, and lets the first frames wait for these tracks.
    pub(crate) fn expect(&mut self, tracks: PerTrack<bool>) {
        let converted = self.conversion.running();
        self.announced = tracks;
        self.pacer.get_or_insert_default().expect(PerTrack::from_fn(|track| tracks[track] || converted[track]));
    }

    /// Whether tags become due without new input, so that [`Self::take`] must be called periodically.
    pub(crate) const fn is_paced(&self) -> bool {
        self.pacer.is_some()
    }

    /// How long to wait before more is read, from a publisher that can be slowed down.
    pub(crate) fn delay(&mut self) -> Duration {
        let (Some(position), now) = (self.timeline.newest(), self.started.elapsed()) else { return Duration::ZERO };
        self.throttle.delay(now, position).max(self.throttle.conversion_delay(now, position, self.conversion.lag()))
    }

    /// Appends the tags that the node should get now.
    pub(crate) fn take(&mut self, tags: &mut Vec<Tag>) {
        while self.is_paced()
            && let Some(tag) = self.conversion.try_next()
        {
            if let Some(tag) = self.check_audio(tag) {
                self.forward(tag);
            }
        }
        let (now, is_delayed) = (self.started.elapsed(), self.conversion.lag() > CONVERSION_LAG_MAX);
        let paced = std::iter::from_fn(|| self.pacer.as_mut()?.pop(now));
        self.ready.drain(..).chain(paced).for_each(|tag| self.stills.push(now, tag, is_delayed, tags));
    }

    /// No more input follows.
    pub(crate) fn finish(&mut self) {
        self.conversion.finish();
        self.finished_at = Some(Instant::now());
    }

    /// Whether everything has been taken. The last frames keep their pace too, because WebRTC places the next publisher's tracks by their arrival.
    pub(crate) fn is_drained(&self) -> bool {
        let is_empty = self.conversion.running() == PerTrack::default()
            && self.pacer.as_ref().is_none_or(|pacer| pacer.is_empty());
        is_empty || self.finished_at.is_some_and(|at| at.elapsed() >= DRAIN_TIMEOUT)
    }

    pub(crate) fn message(&mut self, message: Message) -> Result<(), ChunkError> {
        self.raw(Tag::new(message.header.kind, message.header.timestamp, message.payload))
    }

    /// Takes a tag as an encoder has sent it.
    pub(crate) fn raw(&mut self, whole: Tag) -> Result<(), ChunkError> {
        self.session.traffic.received(whole.body.len() as u64);
        if whole.tag_type != kind::AGGREGATE {
            return self.normalize(whole);
        }
        // The first part has the timestamp of the aggregate message (RTMP specification, 7.1.6).
        let (mut rest, mut offset) = (&*whole.body, None);
        while !rest.is_empty() {
            let part = Tag::take(&mut rest).ok_or(ChunkError::Aggregate)?;
            let offset = *offset.get_or_insert(whole.timestamp.wrapping_sub(part.timestamp));
            // Copying keeps a small buffered tag from holding the whole message in memory.
            self.normalize(Tag::new(part.tag_type, part.timestamp.wrapping_add(offset), part.body.to_vec()))?;
        }
        Ok(())
    }

    fn normalize(&mut self, tag: Tag) -> Result<(), ChunkError> {
        let mut normalized = Vec::new();
        self.normalizer.push(tag, &mut normalized);
        for item in normalized {
            match item {
                Normalized::Tag(tag) => self.tag(tag)?,
                Normalized::Unusable(tag) => self.unusable(&tag),
                Normalized::OtherTrack => self.fault(Fault::OtherTracks),
            }
        }
        Ok(())
    }

    /// Takes what a transport stream has.
    pub(crate) fn demuxed(&mut self, item: Demuxed) -> Result<(), ChunkError> {
        match item {
            Demuxed::Tag(tag) => return self.tag(tag),
            Demuxed::Unsupported(frame) => self.unsupported(frame),
            Demuxed::Unusable(tag) => self.unusable(&tag),
            Demuxed::Loss => self.fault(Fault::PacketLoss),
        }
        Ok(())
    }

    fn unusable(&self, tag: &Tag) {
        self.session.activity.media_received();
        self.metrics.dropped(DropReason::Malformed, 1);
        if let Some(packet) = tag.packet() {
            self.session.probe.with(|inspector, now| inspector.unusable(now, tag.timestamp, packet));
        }
    }

    /// Takes a frame that has no FLV form.
    fn unsupported(&mut self, mut frame: Encoded) {
        let Encoded { track, codec, dts, pts, .. } = frame;
        self.session.activity.media_received();
        self.session.probe.with(|inspector, now| inspector.unsupported(now, track, codec, dts, frame.data.len()));
        frame.dts =
            self.timeline.map(self.started.elapsed(), track, MediaTime::from_millis(dts.wrapping_ticks(1_000).into()));
        frame.pts = frame.dts + (pts - dts);
        if !self.conversion.push(&frame) {
            self.metrics.dropped(DropReason::UnsupportedCodec, 1);
        }
        self.expect(self.announced);
    }

    pub(crate) fn fault(&self, fault: Fault) {
        self.session.probe.with(|inspector, now| inspector.fault(now, fault));
    }

    /// Replaces damaged audio by silence, and drops what could crash the node. SRS decodes an AAC tag of any packet type but the sequence header.
    fn check_audio(&mut self, tag: Tag) -> Option<Tag> {
        let verdict = match (tag.tag_type, tag.packet(), &*tag.body) {
            (_, Some(Packet { codec: Codec::Aac, content: Content::SequenceHeader, data, .. }), _) => {
                self.channels.configure(data);
                self.is_unusual_aac = !Core::is_expected(data);
                Verdict::Pass
            }
            (kind::AUDIO, _, [0xA0..=0xAF, _, frame @ ..]) => self.channels.check(frame),
            (_, Some(Packet { codec: Codec::Mp3, data, .. }), _) if !self.channels.accepts_mp3(data) => Verdict::Refuse,
            _ => Verdict::Pass,
        };
        self.conversion.channels = self.channels.conversion_channels();
        if let Some(packet) = tag.packet().filter(|packet| packet.track == TrackKind::Audio) {
            self.conversion.check_webrtc_audio(packet.codec == Codec::Aac && self.is_unusual_aac);
        }
        match verdict {
            Verdict::Pass => Some(tag),
            Verdict::Damaged(silence) => {
                self.fault(Fault::DamagedAudio);
                silence.map(|silence| Tag { timestamp: tag.timestamp, ..Tag::aac_frame(MediaTime::ZERO, &silence) })
            }
            Verdict::Refuse => {
                self.fault(Fault::InvalidAudio);
                None
            }
        }
    }

    /// Takes a normalized tag.
    fn tag(&mut self, tag: Tag) -> Result<(), ChunkError> {
        let accepted = match tag.tag_type {
            kind::AUDIO | kind::VIDEO => {
                if let Some(packet) = tag.packet() {
                    self.session.activity.media_received();
                    self.session.probe.flv(tag.timestamp, packet);
                    let Packet { codec, content, data, .. } = packet;
                    if (codec, content) == (Codec::Aac, Content::SequenceHeader) {
                        self.converts_aac = self.channels.needs_conversion(data);
                    }
                    if !codec.is_supported() || (codec == Codec::Aac && self.converts_aac) {
                        self.convert(tag, codec);
                        return Ok(());
                    }
                    self.conversion.stop(packet.track);
                }
                let readable = node_accepts(tag.tag_type, &tag.body).then_some(tag);
                readable.and_then(|tag| self.check_audio(tag)).ok_or(DropReason::Malformed)
            }
            kind::DATA | kind::DATA_AMF3 => {
                let got = u32::try_from(tag.body.len()).unwrap_or(u32::MAX);
                if got > DATA_LEN_MAX {
                    return Err(ChunkError::MessageLen { got, limit: DATA_LEN_MAX });
                }
                let metadata = message::metadata(tag.tag_type, &tag.body).ok_or(DropReason::UnsupportedMessage);
                metadata.map(|metadata| Tag::new(kind::DATA, tag.timestamp, metadata))
            }
            _ => Err(DropReason::UnsupportedMessage),
        };
        match accepted {
            Ok(tag) => {
                let tag = tag.rebase(self.started.elapsed(), &mut self.timeline);
                self.forward(tag);
            }
            Err(reason) => self.metrics.dropped(reason, 1),
        }
        Ok(())
    }

    fn convert(&mut self, tag: Tag, codec: Codec) {
        let tag = tag.rebase(self.started.elapsed(), &mut self.timeline);
        if codec != Codec::Aac {
            for tag in self.conversion.push_tag(tag) {
                if node_accepts(tag.tag_type, &tag.body) {
                    self.forward(tag);
                } else {
                    self.metrics.dropped(DropReason::UnsupportedCodec, 1);
                }
            }
        } else if !self.conversion.push_aac(tag) {
            self.fault(Fault::InvalidAudio);
            self.metrics.dropped(DropReason::Malformed, 1);
        }
        if self.conversion.running() != PerTrack::default() {
            self.expect(self.announced);
        }
    }

    /// Queues a rebased tag, after any silence that precedes it.
    fn forward(&mut self, tag: Tag) {
        if !self.is_paced() && self.skew.push(&tag) {
            self.expect(self.announced);
        }
        for tag in self.gaps.fill(&tag).into_iter().chain([tag]) {
            match &mut self.pacer {
                Some(pacer) => pacer.push(self.started.elapsed(), tag),
                None => self.ready.push(tag),
            }
        }
    }
}
