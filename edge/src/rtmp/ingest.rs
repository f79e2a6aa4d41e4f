//! Prepares a publisher's messages for the media node: inspects them, drops what the node cannot read, rebases timestamps and fills audio gaps.

use crate::{
    metrics::{DropReason, MediaMetrics},
    sessions::Session,
};
use media::{
    Fault, MediaTime, Timeline, TrackKind, Transport,
    codec::{Codec, aac::ChannelGuard},
    format::flv::{Content, GapFiller, Packet, Tag},
};
use proto::wire::rtmp::{
    chunk::{ChunkError, Message},
    media::Publisher,
    message::{self, DATA_LEN_MAX, kind},
};
use std::{sync::Arc, time::Instant};

pub(crate) struct Ingest {
    pub(crate) session: Arc<Session>,
    metrics: MediaMetrics,
    filter: Publisher,
    channels: ChannelGuard,
    timeline: Timeline,
    gaps: GapFiller,
    started: Instant,
}

impl Ingest {
    pub(crate) fn new(session: Arc<Session>, metrics: MediaMetrics) -> Self {
        Self {
            session,
            metrics,
            filter: Publisher::default(),
            channels: ChannelGuard::default(),
            timeline: Timeline::new(Transport::Rtmp),
            gaps: GapFiller::default(),
            started: Instant::now(),
        }
    }

    /// Calls `forward` with each tag of the message that the node should get.
    pub(crate) fn message(&mut self, message: Message, mut forward: impl FnMut(Tag)) -> Result<(), ChunkError> {
        let Message { header, payload } = message;
        self.session.traffic.received(header.len.into());
        let whole = Tag::new(header.kind, header.timestamp, payload);
        if header.kind != kind::AGGREGATE {
            return self.tag(whole, &mut forward);
        }
        // The first part has the timestamp of the aggregate message (RTMP specification, 7.1.6).
        let (mut rest, mut offset) = (&*whole.body, None);
        while !rest.is_empty() {
            let part = Tag::take(&mut rest).ok_or(ChunkError::Aggregate)?;
            let offset = *offset.get_or_insert(whole.timestamp.wrapping_sub(part.timestamp));
            // Copying keeps a small buffered tag from holding the whole message in memory.
            self.tag(Tag::new(part.tag_type, part.timestamp.wrapping_add(offset), part.body.to_vec()), &mut forward)?;
        }
        Ok(())
    }

    /// Counts a frame that has no FLV form.
    pub(crate) fn unsupported(&self, track: TrackKind, codec: &'static str, dts: MediaTime, len: usize) {
        self.session.activity.media_received();
        self.session.probe.with(|inspector, now| inspector.unsupported(now, track, codec, dts, len));
        self.metrics.dropped(DropReason::UnsupportedCodec, 1);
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

    /// Calls `forward` with the tag if the node should get it, and with any silence that precedes it.
    pub(crate) fn tag(&mut self, tag: Tag, forward: &mut impl FnMut(Tag)) -> Result<(), ChunkError> {
        let accepted = match tag.tag_type {
            kind::AUDIO | kind::VIDEO => {
                let packet = tag.packet();
                if let Some(packet) = packet {
                    self.session.activity.media_received();
                    self.session.probe.flv(tag.timestamp, packet);
                }
                let unsupported = packet.is_some_and(|packet| !packet.codec.is_supported());
                let reason = if unsupported { DropReason::UnsupportedCodec } else { DropReason::Malformed };
                (self.filter.accepts(tag.tag_type, &tag.body)? && self.check_audio(&tag)).then_some(tag).ok_or(reason)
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
                self.gaps.fill(&tag).into_iter().chain([tag]).for_each(forward);
            }
            Err(reason) => self.metrics.dropped(reason, 1),
        }
        Ok(())
    }
}
