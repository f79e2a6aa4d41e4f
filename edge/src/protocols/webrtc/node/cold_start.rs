//! Fetches a node's cached GOP by RTMP, so that the first WHEP viewer at this edge does not wait for a keyframe.

use crate::{
    cluster::srs::SrsError,
    pipeline::upstream::Target,
    protocols::webrtc::{Webrtc, gateway::FeedId},
};
use media::{
    rtp::{CachedGop, Unusable},
    source::Instance,
};
use proto::{StreamId, session::Protocol};
use std::time::Duration;
use tokio::time::timeout;
use tokio_util::sync::CancellationToken;

/// By then the WebRTC pull has had a keyframe of its own, or the GOP is too long to start with.
const COLD_START_TIMEOUT: Duration = Duration::from_secs(2);
/// After this long without a message, the node has sent all that it had.
const DRAINED_TIMEOUT: Duration = Duration::from_millis(10);

#[derive(Debug, thiserror::Error)]
enum Error {
    #[error(transparent)]
    Node(#[from] SrsError),
    #[error("the cached GOP is unusable: {0:?}")]
    Gop(Unusable),
    #[error("no video overlapped the WebRTC pull")]
    Timeout,
}

/// Runs until the feed's video has started, with or without the cached GOP, or until an error or the timeout.
pub(super) async fn run(webrtc: Webrtc, stream: StreamId, node: Instance, feed: FeedId) {
    let started = CancellationToken::new();
    let result = tokio::select! {
        () = started.cancelled() => Ok(()),
        result = timeout(COLD_START_TIMEOUT, offer(&webrtc, &stream, &node, feed, &started)) => {
            result.unwrap_or(Err(Error::Timeout))
        }
    };
    if let Err(error) = result {
        tracing::debug!(stream.id = %stream, %error, "WebRTC viewers start at the next keyframe");
        // An empty offer frees the previous one.
        webrtc.gateway.offer_cached_gop(feed, Vec::new(), started);
    }
}

async fn offer(
    webrtc: &Webrtc,
    stream: &StreamId,
    node: &Instance,
    feed: FeedId,
    started: &CancellationToken,
) -> Result<(), Error> {
    let mut connection = Target::for_pull(&webrtc.upstream.cluster, stream, node, Protocol::Rtmp)?.play_rtmp().await?;
    let mut gop = CachedGop::default();
    let mut changed = false;
    loop {
        if let Ok(frame) = timeout(DRAINED_TIMEOUT, connection.next_frame()).await {
            changed |= gop.push(&frame.ok_or(SrsError::HungUp)?).map_err(Error::Gop)?;
        } else {
            if std::mem::take(&mut changed) {
                webrtc.gateway.offer_cached_gop(feed, gop.frames().to_vec(), started.clone());
            }
            connection.request_flush();
        }
    }
}
