//! Gets all of this edge's work from control-api in one exchange.
//!
//! Sources, restreams, recordings and policies each have their own loop, so that one that stalls does not cost the others their leases. The loops
//! tick together, and their requests share one [`WorkRequest`].

use super::{Control, ControlError, RECORDINGS_TIMEOUT};
use parking_lot::Mutex;
use proto::internal::{WorkRequest, WorkResponse};
use std::{sync::Arc, time::Duration};
use tokio::{
    sync::{OnceCell, watch},
    time::{Instant, sleep, sleep_until},
};

/// How long a part waits for the others.
const BATCH_DELAY: Duration = Duration::from_millis(5);
/// Events cause at most one tick in this time.
const WAKE_INTERVAL: Duration = Duration::from_millis(250);

#[derive(Debug, Default)]
pub(super) struct Batch {
    request: Mutex<WorkRequest>,
    response: OnceCell<Result<Option<WorkResponse>, ControlError>>,
}

/// Ticks at once, at each multiple of an interval, and soon after a stream has started, ended or changed.
pub(crate) struct Ticks {
    origin: Instant,
    interval: Duration,
    due: Instant,
    changes: watch::Receiver<()>,
}

impl Ticks {
    /// Cancel safe.
    pub(crate) async fn tick(&mut self) {
        loop {
            tokio::select! {
                () = sleep_until(self.due) => return self.due = self.next(self.interval),
                Ok(()) = self.changes.changed() => self.due = self.due.min(self.next(WAKE_INTERVAL)),
            }
        }
    }

    fn next(&self, interval: Duration) -> Instant {
        let elapsed = (self.origin.elapsed().as_millis() + 1).next_multiple_of(interval.as_millis());
        self.origin + Duration::from_millis(elapsed.try_into().unwrap_or_default())
    }
}

impl Control {
    pub(crate) fn ticks(&self, interval: Duration) -> Ticks {
        Ticks { origin: self.started, interval, due: Instant::now(), changes: self.replica.stream_events.subscribe() }
    }

    /// Sends one part of the next exchange.
    pub(super) async fn exchange<Q: Clone + Sync, R: Clone>(
        &self,
        request: &Q,
        slot: fn(&mut WorkRequest) -> &mut Option<Q>,
        part: fn(&WorkResponse) -> &Option<R>,
    ) -> Result<R, ControlError> {
        let batch = {
            let mut open = self.batch.lock();
            if slot(&mut open.request.lock()).is_some() {
                *open = Arc::default();
            }
            *slot(&mut open.request.lock()) = Some(request.clone());
            open.clone()
        };
        match batch.response.get_or_init(|| Box::pin(self.send(&batch))).await {
            Ok(response) => {
                response.as_ref().and_then(|response| part(response).clone()).ok_or(ControlError::Unavailable)
            }
            Err(error) => Err(*error),
        }
    }

    async fn send(&self, batch: &Arc<Batch>) -> Result<Option<WorkResponse>, ControlError> {
        sleep(BATCH_DELAY).await;
        *self.batch.lock() = Arc::default();
        let request = batch.request.lock().clone();
        self.post("/internal/v1/work", &request, RECORDINGS_TIMEOUT).await
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test(start_paused = true)]
    async fn events_advance_a_tick_and_do_not_shift_the_later_ones() {
        let origin = Instant::now();
        let (events, changes) = watch::channel(());
        let mut ticks = Ticks { origin, interval: Duration::from_secs(2), due: origin, changes };
        for (count, expected_ms) in [(0, 0), (0, 2_000), (100, 2_250), (1, 2_500), (0, 4_000)] {
            (0..count).for_each(|_| events.send_replace(()));
            ticks.tick().await;
            assert_eq!(origin.elapsed().as_millis(), expected_ms);
        }
    }
}
