//! Reads media into an [`Ingest`] at the pace that it allows, and drains it after the end.

use super::{Encoder, Ingest};
use crate::{
    clients::sessions::Session,
    metrics::Ended,
    pipeline::pace::{BATCH_INTERVAL, Pace, next_tick},
};
use media::Frame;
use std::{sync::Arc, time::Duration};
use tokio::time::{sleep, timeout_at};

/// How often converted and paced frames are taken while the input sends nothing.
const PACING_INTERVAL: Duration = Duration::from_millis(5);

pub(crate) trait MediaInput {
    /// Waits for input, and passes all that has arrived to `ingest`. Cancel safe.
    async fn read(&mut self, ingest: &mut Ingest) -> Result<(), Ended>;

    /// The time since anything arrived.
    fn idle(&self) -> Duration;
}

pub(crate) struct PacedEncoder<I> {
    input: I,
    ingest: Ingest,
    /// Set once nothing more is read.
    ended: Option<Ended>,
}

impl<I: MediaInput> PacedEncoder<I> {
    pub(crate) const fn new(input: I, ingest: Ingest) -> Self {
        Self { input, ingest, ended: None }
    }

    /// Cancel safe.
    async fn read(&mut self) -> Result<(), Ended> {
        let delay = self.ingest.delay();
        if !delay.is_zero() {
            sleep(delay).await;
        }
        self.input.read(&mut self.ingest).await
    }
}

impl<I: MediaInput> Encoder for PacedEncoder<I> {
    async fn receive(&mut self, frames: &mut Vec<Frame>) -> Result<(), Ended> {
        if self.ended.is_some() {
            sleep(PACING_INTERVAL).await;
        } else {
            let result = if self.ingest.is_paced() {
                let is_batched = self.ingest.pacing().current() == Pace::Batches;
                let interval = if is_batched { BATCH_INTERVAL } else { PACING_INTERVAL };
                timeout_at(next_tick(interval), self.read()).await.unwrap_or(Ok(()))
            } else {
                self.read().await
            };
            self.ended = result.err().inspect(|_| self.ingest.finish());
        }
        self.ingest.take(frames);
        self.ended.filter(|_| self.ingest.is_drained()).map_or(Ok(()), Err)
    }

    fn idle(&self) -> Duration {
        self.input.idle()
    }

    fn set_session(&mut self, session: Arc<Session>) {
        self.ingest.set_session(session);
    }
}
