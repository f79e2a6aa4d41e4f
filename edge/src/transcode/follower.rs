//! Brings a stream's renditions into the feed of this edge's WebRTC viewers.

use super::{FEED_PATH, Transcoder};
use crate::webrtc::{FeedId, Gateway, RenditionUpdate};
use bytes::{Bytes, BytesMut};
use futures_util::{StreamExt as _, stream::BoxStream};
use media::{format::flv::Tag, rtp::Packetizer, source::Instance, transcode::Message};
use proto::{StreamId, api::Rendition};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};

const RESPONSE_TIMEOUT: Duration = Duration::from_secs(1);
const READ_TIMEOUT: Duration = Duration::from_secs(2);
/// A stream is live a moment before it is packaged. One that an older edge packages has no feed at all.
const RETRY_INTERVAL_MIN: Duration = Duration::from_millis(100);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(5);

/// Runs until it is dropped or the stream's actor stops. `origin` has a value while the stream is live.
pub(crate) async fn follow(
    transcoder: Arc<Transcoder>,
    gateway: Arc<Gateway>,
    stream: StreamId,
    feed: FeedId,
    mut origin: watch::Receiver<Option<Instance>>,
) {
    // They last as long as the feed, so that no sequence number is given twice.
    let (mut packetizers, mut wait) = (HashMap::<Rendition, Packetizer>::new(), RETRY_INTERVAL_MIN);
    while origin.wait_for(Option::is_some).await.is_ok() {
        if let Some(mut chunks) = open(&transcoder, &stream).await {
            let (mut input, mut started) = (BytesMut::new(), Vec::new());
            while let Ok(Some(chunk)) = timeout(READ_TIMEOUT, chunks.next()).await {
                input.extend_from_slice(&chunk);
                for message in
                    std::iter::from_fn(|| Tag::split_from(&mut input)).filter_map(|tag| Message::decode(&tag))
                {
                    let update = match message {
                        Message::Status { converting } => Some(RenditionUpdate::Converting(converting)),
                        Message::Frame { rendition, frame, .. } if !frame.keyframe && !started.contains(&rendition) => {
                            None
                        }
                        Message::Frame { rendition, delay, frame } => {
                            started.extend((!started.contains(&rendition)).then_some(rendition));
                            let arrival = gateway.now().saturating_sub(delay);
                            let frame = packetizers.entry(rendition).or_default().push(arrival, &frame);
                            frame.map(|frame| RenditionUpdate::Frame(rendition, frame))
                        }
                    };
                    update.into_iter().for_each(|update| gateway.update_renditions(feed, update));
                }
            }
            wait = RETRY_INTERVAL_MIN;
        }
        tokio::select! {
            () = sleep(wait) => wait = (2 * wait).min(RETRY_INTERVAL_MAX),
            Ok(()) = origin.changed() => wait = RETRY_INTERVAL_MIN,
        }
    }
}

/// Only the edge that packages the stream responds.
async fn open(transcoder: &Transcoder, stream: &StreamId) -> Option<BoxStream<'static, Bytes>> {
    if let Some(own) = transcoder.hubs.follow(stream) {
        return Some(own.boxed());
    }
    let response = transcoder.cluster.peers.get_from_any(&format!("{FEED_PATH}/{stream}"), RESPONSE_TIMEOUT).await?;
    Some(
        futures_util::stream::unfold(response, async |mut response| Some((response.chunk().await.ok()??, response)))
            .boxed(),
    )
}
