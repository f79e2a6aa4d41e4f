//! An RTMP client as the source of a [`Publishing`](crate::publishing::Publishing).

use super::{broken, command};
use crate::{
    metrics::Ended,
    publishing::Encoder,
    rtmp::{Event, Ingest, Peer},
    rtmp_server::socket::Socket,
};
use media::format::flv::Tag;
use proto::{
    session::Role,
    wire::rtmp::{message::kind, session::After},
};
use std::time::Duration;

pub(super) struct RtmpEncoder<'a> {
    pub(super) client: &'a mut Peer<Socket>,
    pub(super) ingest: Ingest,
}

impl Encoder for RtmpEncoder<'_> {
    async fn receive(&mut self, tags: &mut Vec<Tag>) -> Result<(), Ended> {
        let result = match self.client.next().await {
            Event::Progress => Ok(()),
            Event::Closed => return Err(Ended::Client),
            Event::Stalled => return Err(Ended::Slow),
            Event::Broken(error) => Err(error),
            Event::Message(message) if matches!(message.header.kind, kind::COMMAND | kind::COMMAND_AMF3) => {
                match command(self.client, &message, Role::Publish) {
                    Ok(After::Ended) => return Err(Ended::Unpublished),
                    result => result.map(drop),
                }
            }
            Event::Message(message) => self.ingest.message(message, |tag| tags.push(tag)),
        };
        result.map_err(|error| broken(&self.ingest.session, &error))
    }

    fn idle(&self) -> Duration {
        self.client.received_at.elapsed()
    }
}
