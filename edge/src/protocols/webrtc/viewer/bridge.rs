//! Feeds WHEP viewers from a stream's buffer: H.264 is packetized, and audio is converted unless it is Opus.

use super::{opus::Opus, renditions::RenditionFeed};
use crate::{
    pipeline::{buffer::BufferReader, cues::Horizon, stream::Stream},
    protocols::webrtc::Webrtc,
};
use media::{Frame, MediaTime, TrackId, TrackKind, codec::Codec, cue::Embedder, rtp::Bridge};
use proto::api::Rendition;
use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};

/// Audio that is this far behind the newest in the buffer would be dropped to catch up, so it is not converted.
const AUDIO_BACKLOG_MAX: MediaTime = MediaTime::from_millis(1_000);

/// The encoder's own renditions.
#[derive(Default)]
struct Ladder {
    started: HashSet<Rendition>,
    /// The configuration with which a track has turned out to have B-frames.
    reordered: HashMap<TrackId, Vec<u8>>,
}

impl Ladder {
    fn push(&mut self, feed: &RenditionFeed<'_>, frame: &Frame) {
        if frame.codec() != Codec::H264
            || self.reordered.get(&frame.track).is_some_and(|config| config == frame.config())
        {
            return;
        }
        if Bridge::is_b_frame(frame) {
            self.reordered.insert(frame.track, frame.config().to_vec());
        } else {
            feed.push(frame, Duration::ZERO, &mut self.started);
        }
    }
}

/// Runs until it is dropped.
pub(super) async fn run(feed: &RenditionFeed<'_>, stream: &Stream, reader: &mut BufferReader) {
    feed.until_status().await;
    let Webrtc { upstream, gateway } = feed.webrtc;
    let mut bridge = Bridge::default();
    let mut ladder = None::<Ladder>;
    let started_ms = kit::clock::unix_ms();
    let mut opus = Opus::new(upstream, stream.clone());
    let mut packets = Vec::new();
    let mut cues = Embedder::default();
    let horizon = Horizon::new(&upstream.cluster, stream.id());
    loop {
        tokio::select! {
            () = reader.ready() => {}
            () = opus.receive_converted(&mut packets) => {}
        }
        let now = gateway.now();
        let unix_ms = kit::clock::unix_ms();
        let newest_audio = reader.newest(TrackKind::Audio);
        let on_gateway_clock = |received_ms: u64| {
            MediaTime::from(now) - MediaTime::from_millis(unix_ms.saturating_sub(received_ms).cast_signed())
        };
        let is_stale = |frame: &Frame| newest_audio.is_some_and(|newest| newest - frame.dts > AUDIO_BACKLOG_MAX);
        let mut frames = Vec::new();
        let mut input = reader.dated_frames().into_iter();
        loop {
            frames.extend(packets.drain(..).filter_map(|packet| bridge.audio(now, packet.time, &packet.data)));
            let Some((mut frame, received_ms)) = input.next() else { break };
            // Renditions are dated by their arrival, so they start after the cached GOP.
            if received_ms > Some(started_ms) {
                ladder.get_or_insert_default();
            }
            // B-frames are left out, so the next frame takes their cues.
            if !cues.is_empty() && frame.codec() == Codec::H264 && !Bridge::is_b_frame(&frame) {
                frame = cues.embed(frame, || horizon.not_before_ms());
            }
            match frame.kind() {
                TrackKind::Video if !frame.track.is_main() => {
                    ladder.iter_mut().for_each(|ladder| ladder.push(feed, &frame))
                }
                TrackKind::Video => frames.extend(bridge.video(now, &frame, received_ms.map(on_gateway_clock))),
                TrackKind::Data => cues.push(&frame),
                TrackKind::Audio if is_stale(&frame) => {}
                TrackKind::Audio if frame.track == TrackId::OPUS => frames.extend(bridge.original_audio(now, &frame)),
                TrackKind::Audio if bridge.has_original_at(frame.dts) => {}
                TrackKind::Audio => opus.push(&frame, &mut packets),
            }
        }
        if !frames.is_empty() {
            gateway.append(feed.id, frames);
        }
        // A reader that is behind is always ready, and other streams share this thread.
        tokio::task::yield_now().await;
    }
}
