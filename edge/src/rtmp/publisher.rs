//! An RTMP client as the source of a [`Publishing`](crate::rtmp::Publishing).

use super::conn::{broken, command};
use crate::{
    metrics::Ended,
    rtmp::{Encoder, Event, Ingest, Peer, socket::Socket},
};
use media::format::flv::Tag;
use proto::{
    session::Role,
    wire::rtmp::{message::kind, session::After},
};
use std::time::Duration;
use tokio::time::{sleep, timeout};

/// How often converted and paced tags are taken while the client sends nothing.
const PACING_INTERVAL: Duration = Duration::from_millis(5);

pub(super) struct RtmpEncoder<'a> {
    client: &'a mut Peer<Socket>,
    ingest: Ingest,
    /// Set once nothing more is read.
    ended: Option<Ended>,
}

impl<'a> RtmpEncoder<'a> {
    pub(super) const fn new(client: &'a mut Peer<Socket>, ingest: Ingest) -> Self {
        Self { client, ingest, ended: None }
    }

    /// Cancel safe.
    async fn read(&mut self) -> Result<(), Ended> {
        let delay = self.ingest.delay();
        if !delay.is_zero() {
            sleep(delay).await;
        }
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
            Event::Message(message) => self.ingest.message(message),
        };
        result.map_err(|error| broken(&self.ingest.session, &error))
    }
}

impl Encoder for RtmpEncoder<'_> {
    async fn receive(&mut self, tags: &mut Vec<Tag>) -> Result<(), Ended> {
        if self.ended.is_some() {
            sleep(PACING_INTERVAL).await;
        } else {
            let result = if self.ingest.is_paced() {
                timeout(PACING_INTERVAL, self.read()).await.unwrap_or(Ok(()))
            } else {
                self.read().await
            };
            self.ended = result.err().inspect(|_| self.ingest.finish());
        }
        self.ingest.take(tags);
        self.ended.filter(|_| self.ingest.is_drained()).map_or(Ok(()), Err)
    }

    fn idle(&self) -> Duration {
        self.client.received_at.elapsed()
    }
}
