//! A stream's frames and its HLS each enter a region once. The region's other edges subscribe at that relay.

use super::{PeerTrack, Subscription, Via};
use crate::cluster::Cluster;
use futures_util::{StreamExt as _, TryStreamExt as _};
use proto::{EdgeId, StreamId};
use std::{io, time::Duration};
use tokio::time::{Instant, sleep};

const CHECK_INTERVAL: Duration = Duration::from_secs(1);
/// A subscription that has gone around its relay ends after this time, to try that again.
const DETOUR_DURATION: Duration = Duration::from_secs(60);

impl Subscription {
    /// Subscribes at `origin`, as [`Self::open`] does. If that is in another region, it tries the relay and its deputy first.
    pub(crate) async fn through_relay(
        cluster: &Cluster,
        origin: Via<'_>,
        stream: &StreamId,
        track: PeerTrack,
    ) -> io::Result<Self> {
        let is_relayed =
            matches!(track, PeerTrack::Frames { .. } | PeerTrack::Hls { .. }) && cluster.peers.is_far(origin.peer());
        let Some(region) = cluster.nodes.region.clone().filter(|_| is_relayed) else {
            return Self::open(cluster, origin, stream, track).await;
        };
        let mut hops = cluster.peers.relays(&region, stream).into_iter();
        let mut relay = None;
        let Self { backlog_len, chunks } = loop {
            let Some(peer) = hops.next() else { break Self::open(cluster, origin, stream, track).await? };
            match Self::open(cluster, Via::Relay(&peer), stream, track).await {
                Ok(subscription) => {
                    relay = Some(peer.id);
                    break subscription;
                }
                Err(error) => {
                    tracing::info!(stream.id = %stream, peer = %peer.id, %error, "cannot subscribe at a relay")
                }
            }
        };
        let edge = relay.clone().unwrap_or_else(|| origin.peer().id.clone());
        tracing::info!(stream.id = %stream, peer = %edge, track = track.name(), "subscribed to a stream of another region");

        let peers = cluster.peers.clone();
        let stream = stream.clone();
        let started = Instant::now();
        let best = move || peers.relays(&region, &stream).into_iter().next().map(|relay| relay.id);
        let skipped = best();
        // Edges that join or leave change the relay. The subscriber then comes back, so that only one copy crosses.
        let outdated = async move {
            let stays =
                |best: Option<EdgeId>| best == relay || (best == skipped && started.elapsed() < DETOUR_DURATION);
            while stays(best()) {
                sleep(CHECK_INTERVAL).await;
            }
        };
        let peers = cluster.peers.clone();
        Ok(Self { backlog_len, chunks: chunks.inspect_err(move |_| peers.suspect(&edge)).take_until(outdated).boxed() })
    }
}
