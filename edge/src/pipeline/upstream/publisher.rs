//! Runs the task of one publisher: it waits on standby if another encoder is on air, then keeps the push alive and reports silence.

use super::{Standby, Transport, Upstream, push::Push};
use crate::{
    clients::sessions::Session,
    error::ApiError,
    pipeline::{
        pace::{next_tick, when_woken},
        stream::{Demand, Stream},
    },
};
use media::source::{Silence, SilenceChange};
use proto::internal::SilenceReport;
use std::{
    cell::RefCell,
    sync::{Arc, atomic::Ordering},
};
use tokio::time::sleep_until;

/// Starts what runs for a stream while its publisher is on air at this edge.
pub(crate) type OnAir = Arc<dyn Fn(&Stream) -> Vec<Demand> + Send + Sync>;

pub(crate) struct Publisher {
    pub(crate) upstream: Arc<Upstream>,
    pub(crate) stream: Stream,
    pub(crate) session: Arc<Session>,
    pub(crate) standby: Option<Standby>,
    pub(crate) on_air: OnAir,
}

impl Publisher {
    /// Hands the publisher to its stream's actor. `transport` takes its media to its node.
    pub(crate) async fn start<T: Transport + Send + 'static>(self, transport: T) -> Result<(), ApiError> {
        let Self { upstream, stream, session, standby, on_air } = self;
        session.standby.store(standby.is_some(), Ordering::Relaxed);
        stream.sync().await?;
        stream.clone().spawn(async move || {
            let task = Task { upstream, stream, session, standby, on_air, silence: RefCell::default() };
            tokio::select! {
                () = when_woken(task.publish(transport)) => {}
                () = task.report_silence() => {}
            }
            task.stream.refresh();
        });
        Ok(())
    }
}

pub(super) struct Task {
    pub(super) upstream: Arc<Upstream>,
    pub(super) stream: Stream,
    pub(super) session: Arc<Session>,
    standby: Option<Standby>,
    pub(super) on_air: OnAir,
    pub(super) silence: RefCell<Silence>,
}

impl Task {
    /// Runs until the session ends.
    async fn publish(&self, transport: impl Transport) {
        let mut push = Push::new(&self.upstream, &self.session, transport);
        if let Some(standby) = self.standby {
            Box::pin(self.stand_by(standby, &mut push)).await;
        }
        tokio::select! {
            biased;
            () = self.stay_on_air() => {}
            () = push.run() => {}
        }
        push.transport.close().await;
    }

    /// Holds the stream's packager and renditions once media can arrive. Never returns.
    async fn stay_on_air(&self) {
        self.session.connected().await;
        self.stream.refresh();
        let _demands = self.session.is_on_air().then(|| (self.on_air)(&self.stream));
        std::future::pending().await
    }

    /// Never returns.
    async fn report_silence(&self) {
        let Session { record, activity, standby, .. } = &*self.session;
        loop {
            sleep_until(next_tick(Silence::SAMPLE_INTERVAL)).await;
            self.silence.borrow_mut().sample(activity.take());
            if standby.load(Ordering::Relaxed) {
                continue;
            }
            let silent_ms = match self.silence.borrow_mut().report() {
                Some(SilenceChange::Silent(duration)) => Some(u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)),
                Some(SilenceChange::Resumed) => None,
                None => continue,
            };
            let report = SilenceReport { stream: record.stream.clone(), session: record.id, silent_ms };
            match self.upstream.cluster.control.silence(&report).await {
                Ok(()) => self.silence.borrow_mut().delivered(),
                Err(error) => tracing::debug!(session.id = %record.id, %error, "cannot report a publisher's silence"),
            }
        }
    }
}
