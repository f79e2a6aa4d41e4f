//! Rolling upgrades from and to 0.2, whose edges have a path for each track, no framing, and no track of frames.

use super::{Feed, READ_TIMEOUT, Subscription, Track};
use crate::{
    cluster::peers::{Peer, Peers},
    sessions::Sessions,
};
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::BoxStream};
use media::hls::Event;
use proto::StreamId;
use std::{io, time::Duration};

/// The routes, with their names in metrics.
pub(crate) const ROUTES: [(&str, &str); 3] = [
    ("/internal/v1/{track:hls}/{key}/events", "hls-events-peer"),
    ("/internal/v1/{track:renditions}/{key}", "renditions-peer"),
    ("/internal/v1/{track:srt}/{key}", "srt-peer"),
];
/// A transport stream has no keepalive, but a silent publisher is disconnected sooner than this.
const MPEGTS_READ_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) fn is_run_by(peer: &Peer) -> bool {
    peer.version.starts_with("0.2.")
}

pub(super) async fn open(peers: &Peers, peer: &Peer, stream: &StreamId, track: Track) -> io::Result<Subscription> {
    let (path, read_timeout) = match track {
        Track::Frames | Track::Keyframe { .. } => {
            return Err(io::Error::new(io::ErrorKind::NotFound, "an edge of 0.2 has no such track"));
        }
        Track::Hls { .. } => (format!("/internal/v1/hls/{stream}/events"), READ_TIMEOUT),
        Track::Renditions => (format!("/internal/v1/renditions/{stream}"), READ_TIMEOUT),
        Track::Mpegts(publisher) => (format!("/internal/v1/srt/{publisher}"), MPEGTS_READ_TIMEOUT),
    };
    Subscription::request(peers.get(peer, &path).query(&track.query()), [READ_TIMEOUT, read_timeout]).await
}

/// What a request for one of the [`ROUTES`] subscribes to.
pub(crate) fn parse(track: &str, key: &str, query: super::Query, sessions: &Sessions) -> Option<(StreamId, Track)> {
    if track == "srt" {
        let publisher = sessions.get(&key.parse().ok()?)?;
        return Some((publisher.record.stream.clone(), Track::Mpegts(publisher.id())));
    }
    Some((StreamId::parse(key).ok()?, Track::parse(track, super::Query { version: super::VERSION, ..query })?))
}

pub(crate) fn body(feed: Feed, track: Track) -> BoxStream<'static, Bytes> {
    match track {
        Track::Hls { .. } => feed.with_keepalive(Bytes::from_static(Event::KEEPALIVE)).boxed(),
        Track::Frames | Track::Renditions | Track::Mpegts(_) | Track::Keyframe { .. } => feed.chunks,
    }
}
