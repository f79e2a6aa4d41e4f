//! Plays a stream to an SRT viewer: an SRT publisher's own transport stream, and otherwise the stream's frames.

use super::{
    feeds::{self, Feeds},
    libsrt::{Error, Socket},
    sender::Sender,
};
use crate::{broker::Broker, sessions::Session};
use proto::{SessionId, fleet::Placement, session::Protocol};
use std::{convert::Infallible, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep, timeout};

/// How often the placement is checked while no media flows.
const PLACEMENT_INTERVAL: Duration = Duration::from_millis(100);
/// When a feed ends, its publisher has probably left. If it is still on air after this long, only the connection to its edge was lost.
const REOPEN_DELAY: Duration = Duration::from_secs(2);
/// A silent publisher is disconnected sooner than this, so a feed that pauses this long has lost its connection.
const FEED_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) struct Viewer<'a> {
    pub(super) broker: &'a Broker,
    pub(super) feeds: &'a Feeds,
    pub(super) session: &'a Session,
}

impl Viewer<'_> {
    /// Follows the stream from one publisher to the next, until the connection fails.
    pub(super) async fn play(&self, socket: Socket) -> Result<Infallible, Error> {
        let mut sender = Sender::new(socket, |len| self.session.traffic.sent(len));
        let mut ended: Option<(SessionId, Instant)> = None;
        loop {
            let has_ended =
                |at: &Placement| ended.is_some_and(|(id, since)| id == at.session && since.elapsed() < REOPEN_DELAY);
            if let Some(at) = self.placement().await.filter(|at| !has_ended(at)) {
                let is_srt = at.protocol == Protocol::Srt;
                match if is_srt { self.feeds.open(&at).await } else { None } {
                    Some(feed) => self.forward(feed, at.session, &mut sender).await?,
                    None => return self.remux(&mut sender).await,
                }
                ended = Some((at.session, Instant::now()));
            }
            sleep(PLACEMENT_INTERVAL).await;
        }
    }

    async fn placement(&self) -> Option<Arc<Placement>> {
        self.broker.streams.locate(&self.session.record.stream, None).await.ok().flatten()
    }

    /// Returns when the feed ends or times out, or has paused while another publisher is on air.
    async fn forward(
        &self,
        mut feed: feeds::Reader,
        publisher: SessionId,
        sender: &mut Sender<impl Fn(u64)>,
    ) -> Result<(), Error> {
        feed.set_not_before(self.session.bounds.not_before_ms);
        let mut received_at = Instant::now();
        while received_at.elapsed() < FEED_TIMEOUT {
            match timeout(PLACEMENT_INTERVAL, feed.next()).await {
                Ok(Some(packets)) => {
                    sender.send(&packets).await?;
                    received_at = Instant::now();
                }
                Ok(None) => return Ok(()),
                Err(_) if self.placement().await.is_some_and(|at| at.session != publisher) => return Ok(()),
                Err(_) => {}
            }
        }
        Ok(())
    }

    async fn remux(&self, sender: &mut Sender<impl Fn(u64)>) -> Result<Infallible, Error> {
        let watched = self.broker.streams.watch(&self.session.record.stream).await;
        let mut watched = watched.map_err(|error| Error::Call(error.to_string()))?;
        watched.media.set_not_before(self.session.bounds.not_before_ms);
        sender.remux(&mut watched.media).await
    }
}
