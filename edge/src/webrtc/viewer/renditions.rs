//! Brings a stream's renditions into the feed of this edge's WHEP viewers.

use crate::{
    renditions::Renditions,
    stream::Stream,
    subscription::{Subscriber, Subscription, Track},
    webrtc::{
        Webrtc,
        gateway::{FeedId, RenditionUpdate},
    },
};
use bytes::BytesMut;
use media::{format::flv::Tag, rtp::Packetizer, transcode::Message};
use proto::api::Rendition;
use std::collections::HashMap;

/// Never returns.
pub(super) async fn follow(Webrtc { upstream, gateway }: &Webrtc, stream: &Stream, feed: FeedId) {
    // They last as long as the feed, so that no sequence number is given twice.
    let (mut packetizers, mut subscriber) = (HashMap::<Rendition, Packetizer>::new(), Subscriber::new(stream));
    loop {
        let at = subscriber.next_attempt().await;
        let subscription = match Renditions::serve(stream) {
            Some(own) => Ok(own.into()),
            None => Subscription::find(&upstream.cluster, &at, Track::Renditions).await,
        };
        let Ok(mut subscription) = subscription else { continue };
        subscriber.connected(&at);
        let (mut input, mut started) = (BytesMut::new(), Vec::new());
        while let Ok(Some(chunk)) = subscription.next().await {
            input.extend_from_slice(&chunk);
            for message in std::iter::from_fn(|| Tag::split_from(&mut input)).filter_map(|tag| Message::decode(&tag)) {
                let update = match message {
                    Message::Status { converting } => Some(RenditionUpdate::Converting(converting)),
                    Message::Frame { rendition, frame, .. } if !frame.keyframe && !started.contains(&rendition) => None,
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
    }
}
