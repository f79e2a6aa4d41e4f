//! Brings a stream's renditions into the feed of this edge's WHEP viewers.

use crate::{
    pipeline::{
        renditions::Renditions,
        stream::Stream,
        subscription::{PeerTrack, Subscriber},
    },
    protocols::webrtc::{
        Webrtc,
        gateway::{FeedId, RenditionUpdate},
    },
};
use media::{Frame, format::wire::Message, rtp::Packetizer};
use parking_lot::Mutex;
use proto::api::Rendition;
use std::{
    collections::{HashMap, HashSet},
    time::Duration,
};
use tokio::time::{Instant, timeout_at};
use tokio_util::sync::CancellationToken;

/// How long a new feed waits to learn whether its viewers get the H.264 copy.
const STATUS_TIMEOUT: Duration = Duration::from_millis(300);

pub(super) struct RenditionFeed<'a> {
    pub(super) webrtc: &'a Webrtc,
    pub(super) id: FeedId,
    /// They last as long as the feed, so that no sequence number is given twice.
    packetizers: Mutex<HashMap<Rendition, Packetizer>>,
    opened_at: Instant,
    /// Cancelled by the first status, or by the first failure to get one.
    awaits_status: CancellationToken,
}

impl<'a> RenditionFeed<'a> {
    pub(super) fn new(webrtc: &'a Webrtc, id: FeedId) -> Self {
        Self {
            webrtc,
            id,
            packetizers: Mutex::default(),
            opened_at: Instant::now(),
            awaits_status: CancellationToken::new(),
        }
    }

    /// Waits until it is known whether viewers get the H.264 copy, for at most [`STATUS_TIMEOUT`].
    ///
    /// The subscription starts the copy. A viewer who got the original meanwhile would step back to its first frame.
    pub(super) async fn until_status(&self) {
        timeout_at(self.opened_at + STATUS_TIMEOUT, self.awaits_status.cancelled()).await.ok();
    }

    /// Takes the derived tracks and simulcast layers from the publisher's edge. Never returns.
    pub(super) async fn follow(&self, stream: &Stream) {
        let Webrtc { upstream, gateway } = self.webrtc;
        let mut subscriber = Subscriber::new(stream);
        loop {
            let at = subscriber.next_attempt().await;
            let mut messages = match Renditions::subscribe(upstream, stream, &at, PeerTrack::Renditions).await {
                Ok(messages) => messages,
                Err(error) if error.kind() == std::io::ErrorKind::Interrupted => continue,
                Err(_) => {
                    self.awaits_status.cancel();
                    continue;
                }
            };
            subscriber.connected(&at);
            let mut started = HashSet::new();
            let mut state = stream.state();
            while let Some(message) = tokio::select! {
                biased;
                message = messages.next() => message,
                // A frozen edge does not end its subscriptions.
                _ = state.wait_for(|state| state.lost_edge().is_some_and(|lost| Some(lost) == at.edge.as_ref())) => None,
            } {
                match message {
                    Message::Status { converting } => {
                        gateway.update_renditions(self.id, RenditionUpdate::Converting(converting));
                        self.awaits_status.cancel();
                    }
                    Message::Frame { frame, delay } => self.push(&frame, delay, &mut started),
                }
            }
        }
    }

    /// `started` has the renditions of which the caller has passed a keyframe.
    pub(super) fn push(&self, frame: &Frame, delay: Duration, started: &mut HashSet<Rendition>) {
        let gateway = &self.webrtc.gateway;
        let Some(name) = frame.format().and_then(|track| track.rendition) else {
            return;
        };
        started.extend(frame.keyframe.then_some(name));
        if started.contains(&name)
            && let Some(packets) =
                self.packetizers.lock().entry(name).or_default().push(gateway.now().saturating_sub(delay), frame)
        {
            gateway.update_renditions(self.id, RenditionUpdate::Frame(name, packets));
        }
    }
}
