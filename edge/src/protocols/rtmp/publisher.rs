//! Reads an RTMP publisher, as the source of a [`Publishing`](crate::pipeline::ingest::Publishing).

use super::conn::{broken, command};
use crate::{
    metrics::Ended,
    pipeline::ingest::{FlvInput, Ingest, MediaInput},
    protocols::rtmp::{Event, Peer, socket::Socket},
};
use media::format::flv::Tag;
use proto::{
    session::Role,
    wire::rtmp::{chunk::Message, message::kind, session::After},
};
use std::time::Duration;

pub(super) struct Publisher<'a> {
    pub(super) client: &'a mut Peer<Socket>,
    pub(super) input: Box<FlvInput>,
}

impl Publisher<'_> {
    fn handle(&mut self, event: Event, ingest: &mut Ingest) -> Result<(), Ended> {
        let result = match event {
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
            Event::Message(Message { header, payload }) => {
                self.input.push(Tag::new(header.kind, header.timestamp, payload), ingest)
            }
        };
        result.map_err(|error| broken(&ingest.session, &error))
    }
}

impl MediaInput for Publisher<'_> {
    async fn read(&mut self, ingest: &mut Ingest) -> Result<(), Ended> {
        let first = self.client.next().await;
        self.handle(first, ingest)?;
        while ingest.delay().is_zero()
            && let Some(event) = self.client.next_buffered()
        {
            self.handle(event, ingest)?;
        }
        Ok(())
    }

    fn idle(&self) -> Duration {
        self.client.received_at.elapsed()
    }
}
