//! Prepares a publisher's messages for the media node: inspects them, converts or drops what the node cannot read, rebases timestamps, fills audio
//! gaps and paces the tracks.

mod conversion;

use crate::{
    metrics::{DropReason, MediaMetrics},
    sessions::Session,
    transcode::Transcoder,
};
use conversion::Conversion;
use media::{
    Fault, MediaTime, Pacer, PerTrack, Timeline, Transport,
    codec::{Codec, aac::ChannelGuard},
    format::flv::{Content, GapFiller, Packet, Tag},
    transcode::Encoded,
};
use proto::wire::rtmp::{
    chunk::{ChunkError, Message},
    media::Publisher,
    message::{self, DATA_LEN_MAX, kind},
};
use std::{
    sync::Arc,
    time::{Duration, Instant},
};

/// How long the last frames of a publisher that has left are awaited.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(2);

pub(crate) struct Ingest {
    pub(crate) session: Arc<Session>,
    metrics: MediaMetrics,
    filter: Publisher,
    channels: ChannelGuard,
    timeline: Timeline,
    gaps: GapFiller,
    conversion: Box<Conversion>,
    /// Present if tracks arrive unevenly, as with MPEG-TS or conversion. Otherwise tags go straight to `ready`.
    pacer: Option<Box<Pacer>>,
    ready: Vec<Tag>,
    /// The tracks that the publisher has announced.
    announced: PerTrack<bool>,
    started: Instant,
    finished_at: Option<Instant>,
}

impl Ingest {
    pub(crate) fn new(session: Arc<Session>, metrics: MediaMetrics, transcoder: Arc<Transcoder>) -> Self {
        Self {
            conversion: Box::new(Conversion::new(transcoder, session.clone())),
            pacer: None,
            ready: Vec::new(),
            announced: PerTrack::default(),
            finished_at: None,
            session,
            metrics,
            filter: Publisher::default(),
            channels: ChannelGuard::default(),
            timeline: Timeline::new(Transport::Rtmp),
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

    /// Appends the tags that the node should get now.
    pub(crate) fn take(&mut self, tags: &mut Vec<Tag>) {
        while self.is_paced()
            && let Some(tag) = self.conversion.try_next()
        {
            if self.check_audio(&tag) {
                self.forward(tag);
            }
        }
        tags.append(&mut self.ready);
        if let Some(pacer) = &mut self.pacer {
            let now = self.started.elapsed();
            tags.extend(std::iter::from_fn(|| pacer.pop(now)));
        }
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
        let Message { header, payload } = message;
        self.session.traffic.received(header.len.into());
        let whole = Tag::new(header.kind, header.timestamp, payload);
        if header.kind != kind::AGGREGATE {
            return self.tag(whole);
        }
        // The first part has the timestamp of the aggregate message (RTMP specification, 7.1.6).
        let (mut rest, mut offset) = (&*whole.body, None);
        while !rest.is_empty() {
            let part = Tag::take(&mut rest).ok_or(ChunkError::Aggregate)?;
            let offset = *offset.get_or_insert(whole.timestamp.wrapping_sub(part.timestamp));
            // Copying keeps a small buffered tag from holding the whole message in memory.
            self.tag(Tag::new(part.tag_type, part.timestamp.wrapping_add(offset), part.body.to_vec()))?;
        }
        Ok(())
    }

    /// Takes a frame that has no FLV form.
    pub(crate) fn unsupported(&mut self, mut frame: Encoded) {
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

    /// False for audio that could crash the node. SRS decodes an AAC tag of any packet type but the sequence header.
    fn check_audio(&mut self, tag: &Tag) -> bool {
        let is_safe = match (tag.tag_type, tag.packet(), &*tag.body) {
            (_, Some(Packet { codec: Codec::Aac, content: Content::SequenceHeader, data, .. }), _) => {
                self.channels.configure(data);
                true
            }
            (kind::AUDIO, _, [0xA0..=0xAF, _, frame @ ..]) => self.channels.accepts(frame),
            (_, Some(Packet { codec: Codec::Mp3, data, .. }), _) => self.channels.accepts_mp3(data),
            _ => true,
        };
        if !is_safe {
            self.fault(Fault::InvalidAudio);
        }
        is_safe
    }

    pub(crate) fn tag(&mut self, tag: Tag) -> Result<(), ChunkError> {
        let tag = tag.into_legacy();
        let accepted = match tag.tag_type {
            kind::AUDIO | kind::VIDEO => {
                if let Some(packet) = tag.packet() {
                    self.session.activity.media_received();
                    self.session.probe.flv(tag.timestamp, packet);
                    if !packet.codec.is_supported() {
                        return self.convert(tag);
                    }
                    self.conversion.stop(packet.track);
                }
                (self.filter.accepts(tag.tag_type, &tag.body)? && self.check_audio(&tag))
                    .then_some(tag)
                    .ok_or(DropReason::Malformed)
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

    fn convert(&mut self, tag: Tag) -> Result<(), ChunkError> {
        for tag in self.conversion.push_tag(tag.rebase(self.started.elapsed(), &mut self.timeline)) {
            if self.filter.accepts(tag.tag_type, &tag.body)? {
                self.forward(tag);
            } else {
                self.metrics.dropped(DropReason::UnsupportedCodec, 1);
            }
        }
        if self.conversion.running() != PerTrack::default() {
            self.expect(self.announced);
        }
        Ok(())
    }

    /// Queues a rebased tag, after any silence that precedes it.
    fn forward(&mut self, tag: Tag) {
        for tag in self.gaps.fill(&tag).into_iter().chain([tag]) {
            match &mut self.pacer {
                Some(pacer) => pacer.push(self.started.elapsed(), tag),
                None => self.ready.push(tag),
            }
        }
    }
}
