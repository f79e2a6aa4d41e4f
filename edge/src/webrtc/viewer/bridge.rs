//! Feeds WHEP viewers from a stream's RTMP pull: H.264 is packetized, and audio is converted to Opus.

use super::opus::Opus;
use crate::{
    buffer::Reader,
    stream::Stream,
    webrtc::{Webrtc, gateway::FeedId},
};
use media::{Frame, MediaTime, TrackKind, rtp::Bridge};

/// Audio that is this far behind the newest in the buffer would be dropped to catch up, so it is not converted.
const AUDIO_BACKLOG_MAX: MediaTime = MediaTime::from_millis(1_000);

/// Runs until it is dropped.
pub(super) async fn run(Webrtc { upstream, gateway }: &Webrtc, stream: &Stream, reader: &mut Reader, feed: FeedId) {
    let mut bridge = Bridge::default();
    let (mut opus, mut packets) = (Opus::new(upstream, stream.clone()), Vec::new());
    loop {
        tokio::select! {
            () = reader.ready() => {}
            () = opus.receive_converted(&mut packets) => {}
        }
        let (now, unix_ms, newest_audio) = (gateway.now(), kit::clock::unix_ms(), reader.newest(TrackKind::Audio));
        let on_gateway_clock = |received_ms: u64| {
            MediaTime::from(now) - MediaTime::from_millis(unix_ms.saturating_sub(received_ms).cast_signed())
        };
        let is_stale = |frame: &Frame| newest_audio.is_some_and(|newest| newest - frame.dts > AUDIO_BACKLOG_MAX);
        let (mut frames, mut input) = (Vec::new(), reader.dated_frames().into_iter());
        loop {
            frames.extend(packets.drain(..).filter_map(|packet| bridge.audio(now, packet.time, &packet.data)));
            let Some((frame, received_ms)) = input.next() else { break };
            match frame.kind() {
                TrackKind::Video => frames.extend(bridge.video(now, &frame, received_ms.map(on_gateway_clock))),
                TrackKind::Audio if is_stale(&frame) => {}
                TrackKind::Audio => opus.push(&frame, &mut packets),
            }
        }
        if !frames.is_empty() {
            gateway.append(feed, frames);
        }
        // A reader that is behind is always ready, and other streams share this thread.
        tokio::task::yield_now().await;
    }
}
