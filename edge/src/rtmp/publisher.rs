//! An RTMP client as the source of a [`Publishing`](crate::ingest::Publishing).

use super::conn::{broken, command};
use crate::{
    ingest::{Ingest, MediaInput},
    metrics::Ended,
    rtmp::{Event, Peer, socket::Socket},
};
use proto::{
    session::Role,
    wire::rtmp::{message::kind, session::After},
};
use std::time::Duration;

impl MediaInput for &mut Peer<Socket> {
    async fn read(&mut self, ingest: &mut Ingest) -> Result<(), Ended> {
        let result = match self.next().await {
            Event::Progress => Ok(()),
            Event::Closed => return Err(Ended::Client),
            Event::Stalled => return Err(Ended::Slow),
            Event::Broken(error) => Err(error),
            Event::Message(message) if matches!(message.header.kind, kind::COMMAND | kind::COMMAND_AMF3) => {
                match command(self, &message, Role::Publish) {
                    Ok(After::Ended) => return Err(Ended::Unpublished),
                    result => result.map(drop),
                }
            }
            Event::Message(message) => ingest.message(message),
        };
        result.map_err(|error| broken(&ingest.session, &error))
    }

    fn idle(&self) -> Duration {
        self.received_at.elapsed()
    }
}
