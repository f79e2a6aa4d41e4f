//! Sends a stream to an RTMP player.

use super::{
    Event, Peer,
    conn::{broken, command},
    socket::Socket,
};
use crate::{clients::sessions::Lease, metrics::Ended, pipeline::playback::FlvPlayback};
use bytes::Buf as _;
use proto::{
    session::Role,
    wire::rtmp::{message::kind, session::After},
};
use std::pin::pin;
use tokio_util::sync::CancellationToken;

/// Sends a player its stream until the session or the connection ends.
pub(super) async fn play(
    client: &mut Peer<Socket>,
    lease: &Lease,
    media: &mut FlvPlayback,
    stop: &CancellationToken,
) -> Ended {
    let mut ended = pin!(lease.session.ended.cancelled());
    let mut stopping = pin!(stop.cancelled());
    let mut paused = false;
    loop {
        while !paused
            && client.has_room()
            && let Some(tag) = media.next()
        {
            lease.session.traffic.sent(tag.body.remaining().try_into().unwrap_or(0));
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
