//! Runs one source, from when control-api gives it to this edge until it takes it away.

use super::{
    Sources,
    error::Error,
    keyframe::{self, EARLY_MAX},
    schedule::{self, Playback},
    sink::{Item, MEDIA_TIMEOUT, Sink, SourceMedia},
};
use crate::{
    clients::broker::SessionRequest,
    metrics::Ended,
    pipeline::{
        ingest::{PacedEncoder, Publishing},
        pace::{Pace, Pacing, when_woken},
    },
};
use futures_util::future::join;
use proto::{
    StreamId,
    api::SourceState,
    internal::{SOURCES_INTERVAL, Schedule, SourceInput, SourceReport, SourceWork},
    session::{Protocol, Role},
    wire::rtmp::session::Connect,
};
use std::{
    cell::Cell,
    net::{IpAddr, Ipv4Addr},
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, sleep, timeout},
};

/// A camera that restarts is back on air within seconds, so attempts stay frequent for [`QUICK_DURATION`]. Then their interval grows.
const RETRY_INTERVAL_MIN: Duration = Duration::from_secs(1);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(30);
const QUICK_DURATION: Duration = Duration::from_secs(180);
/// Cameras lock an account after a few wrong passwords.
const LOGIN_RETRY_INTERVAL: Duration = Duration::from_secs(300);
/// Connecting, and waiting for the first frame.
const START_TIMEOUT: Duration = MEDIA_TIMEOUT.saturating_mul(2);
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(90);
/// How long the previous edge stays on air after the keyframe, so that all earlier frames have left it.
const OVERLAP: Duration = Duration::from_millis(300);
/// The same for protocols other than RTSP. The previous edge's pacer holds MPEG-TS for up to a second.
const PACED_OVERLAP: Duration = Duration::from_millis(1_200);

pub(super) async fn run(sources: Arc<Sources>, work: watch::Receiver<SourceWork>) {
    let id = work.borrow().stream.clone();
    let Ok(stream) = sources.broker.streams.get(&id) else { return };
    // A publisher's connection to its node needs a local task.
    let (done, finished) = oneshot::channel::<()>();
    let login = Cell::new(0);
    stream.clone().spawn(async move || {
        Worker { sources, id, pacing: stream.pacing().clone(), work, login, was_live: Cell::new(false) }.run().await;
        drop((done, stream));
    });
    finished.await.ok();
}

struct Worker {
    sources: Arc<Sources>,
    id: StreamId,
    pacing: Pacing,
    work: watch::Receiver<SourceWork>,
    /// Which of the address's logins is used.
    login: Cell<usize>,
    /// An earlier attempt was on air, and did not end regularly.
    was_live: Cell<bool>,
}

impl Worker {
    async fn run(self) {
        let mut worked_at = Instant::now();
        let mut logged = None;
        while self.work.has_changed().is_ok() && !self.sources.stop.is_cancelled() {
            let item = self.work.borrow().clone();
            let started = Instant::now();
            if item.leaving {
                let mut work = self.work.clone();
                self.sources
                    .stop
                    .run_until_cancelled(async { work.wait_for(|item| !item.leaving).await.is_ok() })
                    .await;
                continue;
            }
            let playback = Playback::default();
            let Err(error) = Box::pin(self.attempt(&item, &playback)).await else {
                self.login.set(0);
                worked_at = Instant::now();
                continue;
            };
            // The next edge has taken over.
            if self.work.borrow().leaving {
                continue;
            }
            // A schedule that skipped files ends ahead of the clock, so another attempt would repeat its end.
            if matches!((&error, &item.input), (Error::Ended, SourceInput::Recordings(Schedule { repeats: false, .. })))
            {
                tokio::select! {
                    _ = self.until_changed(&item, None) => continue,
                    () = self.keep_reporting(&playback, || (SourceState::Idle, None)) => {}
                }
            }
            if logged.replace(error.to_string()) != logged || started.elapsed() > START_TIMEOUT + MEDIA_TIMEOUT {
                tracing::info!(stream.id = %self.id, "a source has failed: {error}");
            }
            self.sources.broker.cluster.metrics.outputs.source_failures.inc();
            if started.elapsed() > START_TIMEOUT + MEDIA_TIMEOUT {
                worked_at = Instant::now();
            }
            let logins = if let SourceInput::Address(address) = &item.input { address.logins.len().max(1) } else { 1 };
            let interval = if matches!(error, Error::Password(_)) {
                self.login.set((self.login.get() + 1) % logins);
                if self.login.get() > 0 {
                    continue;
                }
                LOGIN_RETRY_INTERVAL
            } else {
                (worked_at.elapsed().saturating_sub(QUICK_DURATION) / 10).clamp(RETRY_INTERVAL_MIN, RETRY_INTERVAL_MAX)
            };
            tokio::select! {
                () = sleep(interval) => {}
                _ = self.until_changed(&item, None) => worked_at = Instant::now(),
                () = self.keep_reporting(&playback, || (SourceState::Failed, Some(error.to_string()))) => {}
            }
        }
    }

    /// Repeats the state, because a change of the settings resets it and a report can be lost. Never returns.
    async fn keep_reporting(&self, playback: &Playback, state: impl Fn() -> (SourceState, Option<String>)) {
        loop {
            let (state, error) = state();
            let report = SourceReport { stream: self.id.clone(), state, error, unreadable: playback.unreadable() };
            self.sources.reports.lock().insert(self.id.clone(), report);
            sleep(3 * SOURCES_INTERVAL).await;
        }
    }

    /// Waits until the source's settings change or it is no longer this edge's, and returns how the session should end.
    ///
    /// Setting the same source again ends a wait, but does not interrupt a `running` attempt.
    async fn until_changed(&self, item: &SourceWork, running: Option<&Playback>) -> Ended {
        let mut work = self.work.clone();
        let mut known = item.clone();
        let has_changed = move |now: &SourceWork| {
            let was_set = known.revision != now.revision;
            let continues = match (running, &known.input, &now.input) {
                (None, ..) if was_set => false,
                (Some(playback), SourceInput::Recordings(old), SourceInput::Recordings(new))
                    if !was_set && old != new =>
                {
                    playback.follow(old, new)
                }
                (_, old, new) => old == new,
            };
            known = now.clone();
            !continues || now.backup != item.backup
        };
        let changed = async { work.wait_for(has_changed).await.is_ok() };
        match self.sources.stop.run_until_cancelled(changed).await {
            Some(false) if !self.work.borrow().leaving => Ended::Unpublished,
            // The broadcast continues with the new settings, or at the next edge.
            _ => Ended::Stopping,
        }
    }

    /// `Ok` if the work has changed.
    async fn attempt(&self, item: &SourceWork, playback: &Playback) -> Result<(), Error> {
        let (sink, items) = Sink::new(Some(self.pacing.clone()));
        let outcome = Cell::new(Ended::Client);
        let mut result = None;
        let read = async {
            tokio::select! {
                error = self.read(&item.input, playback, sink) => {
                    outcome.set(if matches!(error, Error::Ended) { Ended::Unpublished } else { Ended::Client });
                    result = Some(Err(error));
                }
                how = when_woken(self.until_changed(item, Some(playback))) => {
                    outcome.set(how);
                    result = Some(Ok(()));
                }
            }
            std::future::pending().await
        };
        let error = tokio::select! {
            biased;
            never = read => never,
            error = when_woken(self.publish(item, playback, items, &outcome)) => error,
        };
        let result = result.unwrap_or(Err(error));
        if matches!(result, Ok(()) | Err(Error::Ended | Error::Interrupted)) {
            self.was_live.set(false);
        }
        result
    }

    /// Ends only with an error.
    async fn read(&self, input: &SourceInput, playback: &Playback, mut sink: Sink) -> Error {
        let sources = &*self.sources;
        let sink = &mut sink;
        let result = match input {
            SourceInput::Recordings(schedule) => {
                Box::pin(schedule::play(sources.recordings.as_deref(), schedule, playback, sink)).await
            }
            SourceInput::Address(address) => {
                let login = address.logins.get(self.login.get()).or(address.logins.first());
                Box::pin(sources.puller.pull(address, login, sink)).await
            }
        };
        result.err().unwrap_or(Error::Ended)
    }

    /// While another edge has the source on air, waits for a keyframe at which this one can continue.
    async fn await_handover(
        &self,
        input: &SourceInput,
        items: &mut mpsc::Receiver<Item>,
        early: &mut Vec<Item>,
    ) -> Result<(), Error> {
        let SourceInput::Address(address) = input else { return Ok(()) };
        let mut work = self.work.clone();
        tokio::select! {
            biased;
            _ = work.wait_for(|work| work.replaces.is_none()) => return Ok(()),
            result = timeout(HANDOVER_TIMEOUT, keyframe::first(items, early)) => result.map_err(|_| Error::Silent)??,
        };
        sleep(if address.url.starts_with("rtsp") { OVERLAP } else { PACED_OVERLAP }).await;
        Ok(())
    }

    /// The next edge starts at a keyframe that this one must have packaged and pushed. Never returns.
    async fn hurry_while_leaving(&self) {
        let mut work = self.work.clone();
        let follow = async {
            while work.wait_for(|work| work.leaving).await.is_ok() {
                let _urgency = self.pacing.require(Pace::Node);
                if work.wait_for(|work| !work.leaving).await.is_err() {
                    break;
                }
            }
        };
        // The next edge can learn of a drain's handover before this one does.
        self.sources.broker.cluster.drain.started.run_until_cancelled(follow).await;
        let _urgency = self.pacing.require(Pace::Node);
        std::future::pending().await
    }

    /// Claims the stream with the first frame, so that a source that sends nothing is never listed as live.
    async fn publish(
        &self,
        item: &SourceWork,
        playback: &Playback,
        mut items: mpsc::Receiver<Item>,
        outcome: &Cell<Ended>,
    ) -> Error {
        let starting = self.pacing.require(Pace::Buffer);
        let mut early = Vec::<Item>::new();
        if let Err(error) = self.await_handover(&item.input, &mut items, &mut early).await {
            return error;
        }
        let start = async {
            while !early.last().is_some_and(Item::is_frame) && early.len() < EARLY_MAX {
                early.push(items.recv().await?);
            }
            Some(())
        };
        if timeout(START_TIMEOUT, start).await.ok().flatten().is_none() {
            return Error::Silent;
        }
        let broker = &self.sources.broker;
        let unknown = IpAddr::from(Ipv4Addr::UNSPECIFIED);
        let request = SessionRequest::new(Role::Publish, Protocol::Rtmp, self.id.clone(), None, unknown);
        let request = SessionRequest { backup: item.backup, replaces: self.work.borrow().replaces, ..request };
        let open = async {
            // A handover does not queue, because its overlap would grow.
            let _slot = if request.replaces.is_none() { self.sources.opening.acquire().await.ok() } else { None };
            Publishing::open(&broker.upstream, broker.grant_source(request).await?, Connect::default()).await
        };
        let publishing = match Box::pin(open).await {
            Ok(publishing) => publishing,
            Err(error) => return error.into(),
        };
        drop(starting);
        let ingest = publishing.ingest(&broker.upstream);
        if self.was_live.replace(true) {
            ingest.fault(media::Fault::Reconnected);
        }
        let session = ingest.session.clone();
        let mut encoder = PacedEncoder::new(SourceMedia::new(early, items, outcome), ingest);
        let state =
            || (if session.standby.load(Ordering::Relaxed) { SourceState::Standby } else { SourceState::Live }, None);
        let how = tokio::select! {
            how = publishing.run(&broker.upstream, &mut encoder, &self.sources.stop) => how,
            _ = when_woken(join(self.keep_reporting(playback, state), self.hurry_while_leaving())) => Ended::Stopping,
        };
        match how {
            Ended::Slow => Error::Silent,
            Ended::Protocol | Ended::InvalidMedia => Error::Unsupported("its media is not valid"),
            Ended::Client | Ended::Unpublished | Ended::Node | Ended::Cluster | Ended::Refused | Ended::Stopping => {
                Error::Interrupted
            }
        }
    }
}
