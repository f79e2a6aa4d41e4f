//! Viewers and restreams that read the RTMP pull, and the RTMP player among them.

use super::{
    Event, Peer,
    conn::{broken, command},
    socket::Socket,
    source,
};
use crate::{
    broker::Grant,
    buffer::Reader,
    metrics::Ended,
    sessions::Lease,
    stream::{Demand, Origin, Stream},
    upstream::Upstream,
};
use proto::{
    session::Role,
    wire::rtmp::{message::kind, session::After},
};
use std::{pin::pin, sync::Arc};
use tokio_util::sync::CancellationToken;

/// A reader that keeps its source running.
#[derive(Debug)]
pub(crate) struct Watched {
    pub(crate) media: Reader,
    _demand: Demand,
}

impl Watched {
    pub(crate) fn new(upstream: &Arc<Upstream>, stream: &Stream, origin: Origin) -> Self {
        let (buffer, demand) = source(upstream, stream, origin);
        Self { media: Reader::new(buffer, &upstream.cluster.metrics), _demand: demand }
    }
}

/// Opens the session of an RTMP or HTTP-FLV viewer.
pub(crate) fn open_viewer(grant: Grant) -> (Lease, Watched) {
    let mut watched = Watched::new(&grant.broker.upstream, &grant.stream, Origin::Node);
    watched.media.set_not_before(grant.bounds.not_before_ms);
    (grant.open_viewer(), watched)
}

/// Sends a player its stream until the session or the connection ends.
pub(super) async fn play(
    client: &mut Peer<Socket>,
    lease: &Lease,
    watched: &mut Watched,
    stop: &CancellationToken,
) -> Ended {
    let (mut ended, mut stopping, mut paused) = (pin!(lease.session.ended.cancelled()), pin!(stop.cancelled()), false);
    let media = &mut watched.media;
    loop {
        while !paused
            && client.has_room()
            && let Some(tag) = media.next()
        {
            lease.session.traffic.sent(tag.body.len().try_into().unwrap_or(0));
            client.send_tag(&tag);
        }
        let event = tokio::select! {
            biased;
            () = &mut ended => return Ended::Cluster,
            () = &mut stopping => return Ended::Stopping,
            event = client.next() => event,
            () = media.ready(), if !paused && client.has_room() => continue,
        };
        match event {
            Event::Progress => {}
            Event::Closed => return Ended::Client,
            Event::Stalled => return Ended::Slow,
            Event::Broken(error) => return broken(&lease.session, &error),
            Event::Message(message) if matches!(message.header.kind, kind::COMMAND | kind::COMMAND_AMF3) => {
                match command(client, &message, Role::Play) {
                    Ok(After::Ended) => return Ended::Unpublished,
                    Ok(After::Pause(pauses)) => {
                        paused = pauses;
                        media.restart();
                    }
                    Ok(After::Answered) => {}
                    Err(error) => return broken(&lease.session, &error),
                }
            }
            Event::Message(_) => {}
        }
    }
}
