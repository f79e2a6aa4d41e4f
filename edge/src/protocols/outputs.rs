//! Restreams to other platforms. control-api leases each to one edge, which forwards the media without transcoding.

mod progress;
mod rtmp;
mod srt;

use crate::{
    clients::{broker::Broker, sessions::Amount},
    cluster::Cluster,
    config::Config,
    coordination::workers::Workers,
    metrics::gauge,
    net::outbound::{self, Outbound},
    pipeline::playback::Playback,
};
use media::AudioChoice;
use progress::Progress;
use proto::{
    api::{OutputState, UsageKind},
    internal::{OutputReport, OutputWork, OutputsRequest, WORK_EVERY_SECONDS},
};
use std::{
    collections::HashMap,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{sync::watch, time::Instant};
use tokio_util::sync::CancellationToken;
use uuid::Uuid;

const OUTPUTS_MAX: u64 = 200;
/// The pause before a retry starts from this value. Each failure doubles it, unless the stream awaits its publisher.
const RETRY_PAUSE_MIN: Duration = Duration::from_secs(1);
const RETRY_PAUSE_MAX: Duration = Duration::from_secs(30);
/// An attempt that lasted longer than this resets the pause.
const STABLE_AFTER: Duration = Duration::from_secs(60);
/// How often a connected output checks its progress.
const PROGRESS_INTERVAL: Duration = Duration::from_secs(1);
/// How long an output that ends waits for the RTMP server to hang up, or for SRT to deliver its last packets.
const END_WITHIN: Duration = Duration::from_secs(1);

/// An outage of control-api or PostgreSQL lets every edge's leases expire. Afterwards, an edge takes no outputs for this long, so
/// that the others can renew theirs and stay connected.
const RECOVERY_DURATION: Duration = Duration::from_secs(4 * WORK_EVERY_SECONDS);

const RELEASE_TIMEOUT: Duration = Duration::from_secs(2);

/// Why nothing is sent. Its text is for the stream's owner; it never has the key.
#[derive(Debug, thiserror::Error)]
enum OutputError {
    #[error("the address is not valid")]
    Address,
    #[error(transparent)]
    Outbound(#[from] outbound::Error),
    #[error("the server refused the stream ({code}); check the stream key")]
    Refused { code: String },
    #[error("the server did not accept the connection; check the address, the stream ID and the passphrase")]
    NotAccepted,
    #[error("this edge cannot send SRT: {0}")]
    Srt(crate::protocols::srt::LibsrtError),
    #[error("the server does not speak RTMP as expected")]
    Protocol,
    #[error("the server did not answer in time")]
    Late,
    #[error("the server closed the connection")]
    Closed,
    #[error("the server stopped the stream ({code})")]
    Stopped { code: String },
    #[error("no media was sent for {} s; check that the stream plays", progress::STALL_TIMEOUT.as_secs())]
    Stalled,
    #[error("the edge is overloaded")]
    Overloaded,
}

/// What all outputs share.
struct Shared {
    cluster: Arc<Cluster>,
    broker: Arc<Broker>,
    outbound: Outbound,
    reports: Mutex<HashMap<Uuid, OutputReport>>,
}

impl Shared {
    fn watch(&self, item: &OutputWork) -> Result<Playback, OutputError> {
        let stream = self.broker.streams.get(&item.stream).map_err(|_| OutputError::Overloaded)?;
        let mut watched = Playback::new(&self.broker.upstream, &stream, AudioChoice::MAIN);
        watched.set_not_before(item.not_before_ms);
        Ok(watched)
    }

    fn report(&self, id: Uuid, state: OutputState, kbps: u64, error: Option<String>) {
        let report = OutputReport { id, state, kbps, error };
        self.reports.lock().unwrap_or_else(PoisonError::into_inner).insert(id, report);
    }

    fn awaits_publisher(&self, item: &OutputWork) -> bool {
        self.cluster.replica.placements(|all| all.awaiting_publisher(&item.stream, kit::clock::unix_ms()).is_some())
    }

    /// Reports the state of an output from the bytes that its sender adds to `sent`. Returns when it has stalled.
    async fn monitor(&self, item: &OutputWork, sent: &AtomicU64) -> OutputError {
        let started = Instant::now();
        let mut progress = Progress::default();
        let meter = Meter { cluster: &self.cluster, item, sent };
        loop {
            tokio::time::sleep(PROGRESS_INTERVAL).await;
            let bytes = meter.take();
            let now = started.elapsed();
            let status =
                if self.awaits_publisher(item) { Some(progress.pause(now)) } else { progress.update(now, bytes) };
            match status {
                Some((state, kbps)) => self.report(item.id, state, kbps, None),
                None => return OutputError::Stalled,
            }
        }
    }
}

/// Counts what an output has sent. Dropping it counts the rest.
struct Meter<'a> {
    cluster: &'a Cluster,
    item: &'a OutputWork,
    sent: &'a AtomicU64,
}

impl Meter<'_> {
    fn take(&self) -> u64 {
        let bytes = self.sent.swap(0, Ordering::Relaxed);
        self.cluster.metrics.outputs.bytes.inc_by(bytes);
        self.cluster.replica.sessions.meter(&self.item.stream, UsageKind::Restream, Amount::bytes(bytes));
        bytes
    }
}

impl Drop for Meter<'_> {
    fn drop(&mut self) {
        self.take();
    }
}

/// Sends this edge's outputs until a drain hands them over, or `stop`.
pub(crate) async fn run(config: Arc<Config>, cluster: Arc<Cluster>, broker: Arc<Broker>, stop: CancellationToken) {
    let tls = match kit::tls::client_config(None) {
        Ok(tls) => Arc::new(tls),
        Err(error) => {
            tracing::error!(error, "restreaming is unavailable at this edge");
            return;
        }
    };
    let outbound = Outbound { allowed: config.output_networks.clone(), setting: "OUTPUT_NETWORKS", tls, pacing: None };
    let shared = Arc::new(Shared { cluster, broker, outbound, reports: Mutex::default() });
    let mut workers = Workers::default();
    let forever = async {
        let mut ticks = shared.cluster.control.ticks(Duration::from_secs(WORK_EVERY_SECONDS));
        // `None` until the first response.
        let mut recovered_at: Option<Instant> = None;
        loop {
            tokio::select! {
                () = ticks.tick() => if turn(&shared, &mut workers, recovered_at.is_none_or(|at| at <= Instant::now())).await {
                    recovered_at.get_or_insert_with(Instant::now);
                } else {
                    recovered_at = recovered_at.and(Some(Instant::now() + RECOVERY_DURATION));
                },
                ended = workers.next() => if let Err(error) = ended {
                    tracing::error!(%error, "an output failed");
                },
            }
        }
    };
    shared.cluster.drain.handover.run_until_cancelled(stop.run_until_cancelled(forever)).await;
    if tokio::time::timeout(RELEASE_TIMEOUT, release(&shared.cluster, workers)).await.is_err() {
        tracing::debug!("outputs were not released in time; their leases will expire");
    }
    stop.cancelled().await;
}

/// Disconnects first, because platforms refuse a second connection with the same key. An unpublish would end the broadcast there.
async fn release(cluster: &Cluster, workers: Workers<Uuid, OutputWork, ()>) {
    if workers.len() == 0 {
        return;
    }
    workers.abort().await;
    cluster.metrics.outputs.running.set(0);
    let request = OutputsRequest { edge: cluster.edge.clone(), room: 0, reports: Vec::new(), leaving: true };
    if let Err(error) = cluster.control.outputs(&request).await {
        tracing::debug!(%error, "cannot release outputs; their leases will expire");
    }
}

/// Reports to control-api, and runs the outputs that it assigns. Returns whether the leases were renewed.
async fn turn(shared: &Arc<Shared>, workers: &mut Workers<Uuid, OutputWork, ()>, takes_more: bool) -> bool {
    let held = u64::try_from(workers.len()).unwrap_or(u64::MAX);
    let reports = std::mem::take(&mut *shared.reports.lock().unwrap_or_else(PoisonError::into_inner));
    let cluster = &shared.cluster;
    let request = OutputsRequest {
        edge: cluster.edge.clone(),
        room: if takes_more { OUTPUTS_MAX.saturating_sub(held) } else { 0 },
        reports: reports.into_values().collect(),
        leaving: false,
    };
    let response = cluster.control.outputs(&request).await;
    let renewed = response.is_ok();
    match response {
        Ok(work) => {
            let start = |_: &_, work| send_on(shared.clone(), work);
            workers.adopt(work.into_iter().map(|item| (item.id, item)), start);
        }
        Err(error) => tracing::debug!(%error, "cannot get restream assignments from control-api; continuing"),
    }
    cluster.metrics.outputs.running.set(gauge(workers.len()));
    renewed
}

/// Sends one output and reconnects after failures, until it is no longer assigned to this edge.
async fn send_on(shared: Arc<Shared>, mut work: watch::Receiver<OutputWork>) {
    let mut pause = RETRY_PAUSE_MIN;
    loop {
        let item = work.borrow_and_update().clone();
        let began = Instant::now();
        let error = match send(&shared, &item, &mut work).await {
            Ok(true) => {
                pause = RETRY_PAUSE_MIN;
                continue;
            }
            Ok(false) => return,
            Err(error) => error,
        };
        shared.cluster.metrics.outputs.failures.inc();
        tracing::info!(stream.id = %item.stream, output = %item.id, %error, "restream failed: {error}");
        shared.report(item.id, OutputState::Failed, 0, Some(error.to_string()));
        // Platforms close idle connections, which must not delay the output when the encoder returns.
        let factor = if shared.awaits_publisher(&item) { 1 } else { 2 };
        pause = if began.elapsed() > STABLE_AFTER { RETRY_PAUSE_MIN } else { (pause * factor).min(RETRY_PAUSE_MAX) };
        tokio::select! {
            () = tokio::time::sleep(pause) => {}
            changed = work.changed() => if changed.is_ok() { pause = RETRY_PAUSE_MIN } else { return },
        }
    }
}

/// Sends a stream until its output changes (`true`) or is no longer assigned to this edge (`false`).
async fn send(shared: &Shared, item: &OutputWork, work: &mut watch::Receiver<OutputWork>) -> Result<bool, OutputError> {
    shared.report(item.id, OutputState::Connecting, 0, None);
    if item.url.starts_with("srt:") {
        srt::send(shared, item, work).await
    } else {
        rtmp::send(shared, item, work).await
    }
}
