//! Fills the feed of the WHEP viewers who hear one audio track of a stream. It outlasts a change of publisher, and takes its input by the current one's protocol.

mod bridge;
mod opus;
mod renditions;

use super::{Webrtc, gateway::FeedId, node::WebrtcPull};
use crate::pipeline::{
    buffer::BufferReader,
    pace::Pace,
    stream::{Child, LINGER, Stream, StreamState},
    upstream::{Pull, node::current_buffer},
};
use media::{AudioChoice, Selection};
use proto::{fleet::Placement, session::Protocol};
use renditions::RenditionFeed;
use std::time::Duration;
use tokio_util::sync::CancellationToken;

/// How long before its placement a publisher's first keyframe may have arrived here.
const PLACEMENT_DELAY_MAX_MS: u64 = 500;

#[derive(Debug)]
pub(super) struct WhepFeed {
    pub(super) id: FeedId,
}

/// The packets of a WHIP publisher are forwarded within its region. Other streams are bridged from their buffer, whose timestamps are the
/// encoder's.
fn is_forwarded(webrtc: &Webrtc, at: &Placement) -> bool {
    at.protocol == Protocol::Webrtc && !webrtc.upstream.cluster.is_relayed(at)
}

impl Child for WhepFeed {
    /// With the index of the audio track.
    type Context = (Webrtc, u8);
    const LINGER: Duration = LINGER;

    fn key((_, audio): &Self::Context) -> u8 {
        *audio
    }

    fn new((webrtc, _): &Self::Context, stream: &Stream) -> Self {
        Self { id: webrtc.gateway.open_feed(stream.id()) }
    }

    async fn run(&self, (webrtc, audio): Self::Context, stream: Stream, stop: CancellationToken) {
        let _urgency = stream.pacing().require(Pace::Buffer);
        let feed = RenditionFeed::new(&webrtc, self.id);
        tokio::join!(self.fill(&feed, audio, &stream, &stop), stop.run_until_cancelled(feed.follow(&stream)));
        // A later write would open it again.
        webrtc.gateway.close_feed(self.id);
    }
}

impl WhepFeed {
    /// The index of the track that a viewer has chosen. Only tracks that exist get a feed.
    pub(super) async fn resolve(Webrtc { upstream, .. }: &Webrtc, stream: &Stream, audio: AudioChoice) -> u8 {
        if audio == AudioChoice::MAIN {
            return 0;
        }
        let (buffer, _demand) = current_buffer(upstream, stream);
        let reader = BufferReader::new(buffer, Selection::Published, &upstream.cluster.metrics);
        audio.resolve(&*reader.catalog(|catalog| audio.resolve(catalog).is_some()).await).map_or(0, |track| track.index)
    }

    async fn fill(&self, feed: &RenditionFeed<'_>, audio: u8, stream: &Stream, stop: &CancellationToken) {
        let webrtc = feed.webrtc;
        let mut state = stream.state();
        let mut is_successor = false;
        loop {
            let live = stop.run_until_cancelled(state.wait_for(|state| state.live().is_some())).await;
            let Some(at) = live.and_then(|state| state.ok()?.live().cloned()) else { return };
            let forwards = is_forwarded(webrtc, &at);
            let differs = |state: &StreamState| state.live().is_some_and(|now| is_forwarded(webrtc, now) != forwards);
            let switch = stop.child_token();
            let input = async {
                if forwards {
                    return Pull::run(
                        &webrtc.upstream,
                        stream,
                        WebrtcPull::new(webrtc.clone(), self.id),
                        switch.clone(),
                    )
                    .await;
                }
                let (buffer, _demand) = current_buffer(&webrtc.upstream, stream);
                let selection = Selection::Program { audio: AudioChoice::Index(audio), renditions: true };
                let mut reader = BufferReader::new(buffer, selection, &webrtc.upstream.cluster.metrics).with_cues();
                if is_successor {
                    // Viewers have had the buffered frames of the earlier publisher. The placement's time comes from another host's clock.
                    let latest_ms = kit::clock::unix_ms().saturating_sub(PLACEMENT_DELAY_MAX_MS);
                    reader.set_not_before(at.since_ms.min(latest_ms));
                    reader.accept_publisher(at.session);
                }
                switch.run_until_cancelled(bridge::run(feed, stream, &mut reader)).await;
            };
            let changed = async {
                switch.run_until_cancelled(state.wait_for(differs)).await;
                switch.cancel();
            };
            tokio::join!(Box::pin(input), changed);
            is_successor = true;
        }
    }
}
