//! Handles the video of a WHIP publisher that is not forwarded as it arrives.
//!
//! The data thread passes those packets here. VP8 is converted and sent back to it, and the smaller simulcast layers become
//! renditions.

use super::Webrtc;
use crate::{
    clients::sessions::Session,
    pipeline::{
        renditions::Renditions,
        stream::Stream,
        transcode::{Converter, Transcoder},
    },
    protocols::webrtc::gateway::{Gateway, PublisherUpdate, SidePacket},
};
use media::{
    Frame, MediaTime, TrackId, TrackKind,
    cue::Embedder,
    rtp::{Depacketizer, VideoCodec},
};
use proto::api::RenditionInfo;
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{sync::mpsc, time::interval};

const CLOCK_RATE: u32 = TrackKind::Video.clock_rate();
const TICK_INTERVAL: Duration = Duration::from_millis(500);
/// Viewers switch at keyframes, and browsers send them only on request.
const KEYFRAME_INTERVAL: Duration = Duration::from_secs(2);
/// A layer without packets for this long has been paused by its sender.
const LAYER_TIMEOUT: Duration = Duration::from_secs(3);

struct Source {
    depacketizer: Depacketizer,
    received_at: Duration,
    keyframe_at: Duration,
    /// Known from its first keyframe on, if it is a simulcast layer.
    info: Option<RenditionInfo>,
    cues: Embedder,
    last_cue_id: u64,
}

impl Source {
    /// Adds the cues that the top layer has taken.
    fn embed_cues(&mut self, frame: Frame, session: &Session) -> Frame {
        let Some(inbox) = session.cues.get() else { return frame };
        for cue in inbox.taken_after(self.last_cue_id) {
            let age = MediaTime::from_millis(kit::clock::unix_ms().saturating_sub(cue.unix_ms()).cast_signed());
            self.last_cue_id = cue.id;
            self.cues.add(cue, frame.pts - age);
        }
        self.cues.embed(frame, &inbox.not_before_ms)
    }
}

struct Video {
    transcoder: Arc<Transcoder>,
    gateway: Arc<Gateway>,
    stream: Stream,
    session: Arc<Session>,
    /// By SSRC. The data thread limits their number.
    sources: HashMap<u32, Source>,
    /// The converter of VP8, and the source that it is for. Another source has other timestamps.
    converter: Option<(u32, Converter)>,
    vp8_size: bytes::Bytes,
}

/// Runs until the publisher's connection has closed.
pub(super) async fn run(
    Webrtc { upstream, gateway }: Webrtc,
    stream: Stream,
    session: Arc<Session>,
    codec: VideoCodec,
    packets: mpsc::Receiver<SidePacket>,
) {
    let request_keyframes = async {
        loop {
            session.pull_opened.notified().await;
            gateway.update_publisher(&session, PublisherUpdate::RtmpPullOpened);
        }
    };
    tokio::select! {
        () = receive_video(upstream.transcoder.clone(), gateway.clone(), stream, session.clone(), codec, packets) => {}
        () = request_keyframes => {}
    }
}

async fn receive_video(
    transcoder: Arc<Transcoder>,
    gateway: Arc<Gateway>,
    stream: Stream,
    session: Arc<Session>,
    codec: VideoCodec,
    mut packets: mpsc::Receiver<SidePacket>,
) {
    // Most publishers send one layer of H.264, and never a packet here.
    let Some(first) = packets.recv().await else { return };
    let mut video = Video {
        transcoder,
        gateway,
        stream,
        session,
        sources: HashMap::new(),
        converter: None,
        vp8_size: bytes::Bytes::default(),
    };
    let mut ticks = interval(TICK_INTERVAL);
    video.receive(codec, &first);
    loop {
        let converted = async {
            match &mut video.converter {
                Some((_, converter)) => converter.next().await,
                None => std::future::pending().await,
            }
        };
        tokio::select! {
            frame = converted => video.forward(frame),
            packet = packets.recv() => match packet {
                Some(packet) => video.receive(codec, &packet),
                None => return,
            },
            _ = ticks.tick() => video.tick(),
        }
    }
}

impl Video {
    fn receive(&mut self, codec: VideoCodec, packet: &SidePacket) {
        let now = self.gateway.now();
        let new = || Source {
            depacketizer: Depacketizer::new(codec),
            received_at: now,
            keyframe_at: now,
            info: None,
            cues: Embedder::default(),
            last_cue_id: 0,
        };
        let source = self.sources.entry(packet.ssrc).or_insert_with(new);
        source.received_at = now;
        source.depacketizer.push(now, &packet.packet());
        for frame in std::iter::from_fn(|| source.depacketizer.pop(now)).collect::<Vec<_>>() {
            match codec {
                VideoCodec::H264 => self.offer_layer(now, packet.ssrc, frame),
                VideoCodec::Vp8 => self.convert(packet.ssrc, frame),
            }
        }
    }

    fn offer_layer(&mut self, now: Duration, ssrc: u32, frame: Frame) {
        let taken: Vec<_> = self
            .sources
            .iter()
            .filter(|(other, _)| **other != ssrc)
            .filter_map(|(_, other)| Some(other.info?.name))
            .collect();
        let Some(source) = self.sources.get_mut(&ssrc) else { return };
        if frame.keyframe {
            source.keyframe_at = now;
            let name_layer =
                |(width, height)| RenditionInfo { name: media::nearest_rendition((width, height)), width, height };
            source.info = frame.dimensions().map(name_layer).filter(|info| !taken.contains(&info.name));
        }
        if let Some(add) = Renditions::for_layers(&self.stream)
            && self.session.is_on_air()
            && let Some(RenditionInfo { name, .. }) = source.info
        {
            let frame = source.embed_cues(frame, &self.session);
            add(frame.with_format(|track| {
                track.id = TrackId::layer(name);
                track.rendition = Some(name);
            }));
        }
    }

    fn convert(&mut self, ssrc: u32, frame: Frame) {
        self.session.activity.media_received();
        // Browsers change the size with their bandwidth, and each needs a new process. A keyframe has it at this offset (RFC 6386, section 9.1).
        if frame.keyframe
            && let Some(size) = frame.data().get(6..10)
        {
            self.vp8_size = size.to_vec().into();
        }
        let frame = frame.with_format(|track| track.config = self.vp8_size.clone());
        self.session.probe.with(|inspector, now| inspector.push(now, &frame));
        self.converter.take_if(|(source, _)| *source != ssrc);
        let new =
            || (ssrc, Converter::new(self.transcoder.clone(), &self.stream, self.session.clone(), TrackId::VIDEO));
        let (_, converter) = self.converter.get_or_insert_with(new);
        converter.push(&frame);
    }

    fn forward(&self, frame: Frame) {
        self.gateway
            .update_publisher(&self.session, PublisherUpdate::Converted(frame.pts.wrapping_ticks(CLOCK_RATE), frame));
    }

    fn tick(&mut self) {
        let now = self.gateway.now();
        self.sources.retain(|_, source| now.saturating_sub(source.received_at) < LAYER_TIMEOUT);
        self.converter.take_if(|(source, _)| !self.sources.contains_key(source));
        let is_watched = Renditions::for_layers(&self.stream).is_some();
        for (ssrc, source) in &self.sources {
            let is_due = match &self.converter {
                Some((source, converter)) => source == ssrc && !converter.is_running(),
                None => is_watched && now.saturating_sub(source.keyframe_at) >= KEYFRAME_INTERVAL,
            };
            if is_due || source.depacketizer.needs_keyframe() {
                self.gateway.update_publisher(&self.session, PublisherUpdate::Keyframe(*ssrc));
            }
        }
        let mut layers: Vec<_> = self.sources.values().filter_map(|source| source.info).collect();
        layers.sort_by_key(|layer| layer.name);
        self.session.probe.with(|inspector, _| inspector.conversions.layers = layers);
    }
}
