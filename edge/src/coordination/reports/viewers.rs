//! Reports this edge's viewers to control-api, renews their seats, and ends HLS sessions that no edge serves any more.

use super::ticks;
use crate::{
    clients::{
        admit::{Admission, Occupant},
        sessions::{Departures, Session},
    },
    cluster::{Cluster, control::ControlError},
    pipeline::pace::next_tick,
};
use kit::kv::Cmd;
use proto::{
    SessionId,
    internal::{SESSIONS_ALIVE_SECONDS, SESSIONS_BATCH_MAX, SessionsRequest},
    keys,
};
use std::{
    collections::HashMap,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::time::sleep_until;
use tokio_util::sync::CancellationToken;

const REPORT_INTERVAL: Duration = Duration::from_millis(250);
const RETRY_INTERVAL: Duration = Duration::from_secs(1);
const SWEEP_INTERVAL: Duration = Duration::from_secs(1);
const SWEEPS_PER_RENEWAL: u64 = 2;
const CONFIRM_INTERVAL: Duration = Duration::from_secs(SESSIONS_ALIVE_SECONDS);
/// How long Redis remembers that an edge has served another edge's HLS session. It outlasts the longest session timeout.
const ANNOUNCEMENT_TTL: Duration = Duration::from_secs(65);
/// The shortest timeout of a session that another edge serves. It allows for the delay of announcements.
const REMOTE_TIMEOUT_MS: u64 = 15_000;
const KEYS_PER_REQUEST: usize = 500;
const BATCHES_PER_REPORT: usize = 64;

/// Runs until `stop`. HLS sessions do not end with this edge, because another one adopts them.
pub(crate) async fn viewers(cluster: Arc<Cluster>, admission: Admission, stop: CancellationToken) {
    // Seats must be renewed even while control-api does not respond.
    let forever = async { tokio::join!(report(&cluster), maintain(&cluster, &admission)) };
    stop.run_until_cancelled(Box::pin(forever)).await;
    report_changes(&cluster).await;
}

/// Never returns. It sleeps while there is nothing to report.
async fn report(cluster: &Cluster) {
    let mut confirmations = ticks(CONFIRM_INTERVAL);
    loop {
        let is_confirmation_due = tokio::select! {
            biased;
            _ = confirmations.tick() => true,
            () = cluster.replica.sessions.report_queued() => false,
        };
        if !is_confirmation_due {
            sleep_until(next_tick(REPORT_INTERVAL)).await;
        }
        if !report_changes(cluster).await {
            tokio::time::sleep(RETRY_INTERVAL).await;
        }
        if is_confirmation_due {
            confirm_all(cluster).await;
        }
    }
}

/// Never returns.
async fn maintain(cluster: &Cluster, admission: &Admission) {
    let mut sweeps = ticks(SWEEP_INTERVAL);
    for round in 0_u64.. {
        sweeps.tick().await;
        if cluster.replica.sessions.hls_count() > 0 {
            sweep_hls(cluster, admission).await;
        }
        if round.is_multiple_of(SWEEPS_PER_RENEWAL) {
            admission.renew_seats().await;
        }
    }
}

/// Returns false if control-api is unavailable.
async fn report_changes(cluster: &Cluster) -> bool {
    for _ in 0..BATCHES_PER_REPORT {
        let batch = cluster.replica.sessions.take_batch();
        if batch.opened.is_empty() && batch.closed.is_empty() {
            break;
        }
        let edge = cluster.edge.clone();
        let opened = batch.opened.clone();
        let closed = batch.closed.clone();
        if send(cluster, &SessionsRequest { edge, opened, closed, alive: Vec::new() }).await.is_err() {
            cluster.replica.sessions.return_batch(batch);
            return false;
        }
    }
    true
}

/// Lists every reported session, so that both sides detect lost reports and events.
async fn confirm_all(cluster: &Cluster) {
    for sessions in cluster.replica.sessions.filter(Session::is_reported).chunks(SESSIONS_BATCH_MAX) {
        let edge = cluster.edge.clone();
        let alive = sessions.iter().map(|session| session.id()).collect();
        if send(cluster, &SessionsRequest { edge, opened: Vec::new(), closed: Vec::new(), alive }).await.is_err() {
            return;
        }
    }
}

async fn send(Cluster { control, replica, .. }: &Cluster, request: &SessionsRequest) -> Result<(), ControlError> {
    let response =
        control.sessions(request).await.inspect_err(|error| tracing::debug!(%error, "cannot report viewers"))?;
    replica.sessions.acknowledge(&request.opened, &response);
    response.ended.iter().for_each(|ended| replica.learn_ended(ended.id, ended.reason));
    Ok(())
}

async fn sweep_hls(cluster: &Cluster, admission: &Admission) {
    let sessions = &cluster.replica.sessions;
    let now_ms = sessions.now_ms();
    let unix_ms = kit::clock::unix_ms();
    let announcement = |id: &SessionId| {
        let seen_at = unix_ms.saturating_sub(sessions.get(id)?.polling.idle_ms(now_ms));
        Some(Cmd::set(&keys::hls_seen(id), seen_at.to_string(), Some(ANNOUNCEMENT_TTL)))
    };
    for ids in sessions.take_announcements(now_ms).chunks(KEYS_PER_REQUEST) {
        let writes = ids.iter().filter_map(announcement).collect();
        if let Err(error) = cluster.kv.run(writes).await {
            tracing::debug!(%error, "cannot announce the HLS sessions served for other edges");
        }
    }
    let expired = sessions.expired_hls(now_ms);
    let elsewhere = served_elsewhere(cluster, &expired).await;
    let mut vacated = Vec::new();
    let mut departures = Departures::default();
    for session in expired {
        let is_active = elsewhere.get(&session.id()).is_some_and(|seen_at| {
            let idle_ms = unix_ms.saturating_sub(*seen_at);
            session.polling.seen_ms.fetch_max(now_ms.saturating_sub(idle_ms), Ordering::Relaxed);
            idle_ms < REMOTE_TIMEOUT_MS || !session.polling.is_expired(now_ms)
        });
        if !is_active || session.ended.is_cancelled() {
            vacated.extend(admission.seat_of(Occupant::from(&*session)).filter(|_| session.is_owned()));
            departures.add(&session);
            sessions.report_departure(&session);
            sessions.remove(&session);
        }
    }
    admission.vacate(vacated).await;
    departures.forget(&cluster.kv).await;
}

/// The owned sessions that another edge has announced, with the Unix milliseconds of their last request there; none while Redis is unavailable.
async fn served_elsewhere(cluster: &Cluster, sessions: &[Arc<Session>]) -> HashMap<SessionId, u64> {
    let owned: Vec<_> = sessions.iter().filter(|session| session.is_owned()).map(|session| session.id()).collect();
    let mut found = HashMap::new();
    for ids in owned.chunks(KEYS_PER_REQUEST) {
        let reads = ids.iter().map(|id| Cmd::get(&keys::hls_seen(id))).collect();
        let Ok(replies) = cluster.kv.run(reads).await else { break };
        found.extend(ids.iter().zip(replies).filter_map(|(id, reply)| Some((*id, reply.text()?.parse().ok()?))));
    }
    found
}
