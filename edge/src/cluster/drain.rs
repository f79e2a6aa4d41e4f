//! A draining edge takes no new sessions, passes its work to other edges, and stops once it has no sessions and its
//! spool is uploaded, or at a deadline.
//!
//! If no other edge is ready, it does not wait for its sessions to end.

use crate::{
    cluster::{Cluster, peers::Peer},
    config::DrainSettings,
};
use kit::{
    clock::unix_ms,
    kv::{Cmd, Reply},
};
use proto::{SessionId, keys, session::Protocol};
use std::{future::pending, sync::atomic::Ordering::Relaxed, time::Duration};
use tokio::time::sleep;
use tokio_util::sync::CancellationToken;

const REQUEST_POLL_INTERVAL: Duration = Duration::from_secs(1);
const EMPTY_POLL_INTERVAL: Duration = Duration::from_millis(250);
const MARK_INTERVAL: Duration = Duration::from_secs(3);
const MARK_TTL: Duration = Duration::from_secs(10);
const MARKS_PER_REQUEST: usize = 256;

/// Waits for `shutdown` or a request through the API, then drains. Returns when the edge should stop, which is at once if a task has failed.
pub(crate) async fn run(cluster: &Cluster, settings: DrainSettings, shutdown: &CancellationToken) {
    let signal = async {
        shutdown.cancelled().await;
        cluster.drain.deadlines.lock().signalled = Some(unix_ms() + settings.deadline.as_secs() * 1_000);
        cluster.drain.started.cancel();
        pending().await
    };
    tokio::select! {
        () = signal => {}
        () = cluster.supervisor.failed() => {
            cluster.drain.deadlines.lock().signalled = Some(unix_ms());
            cluster.drain.started.cancel();
        }
        () = follow_requests(cluster) => {}
        () = mark_sessions(cluster) => {}
        () = wait_until_drained(cluster, settings.notice) => {}
    }
    cluster.drain.over.cancel();
}

async fn wait_until_drained(cluster: &Cluster, notice: Duration) {
    cluster.drain.started.cancelled().await;
    let deadline_seconds = cluster.drain.deadline_ms().map(|at| at.saturating_sub(unix_ms()).div_ceil(1_000));
    tracing::info!(seconds = notice.as_secs(), deadline_seconds, "draining: this edge takes no new sessions");
    sleep(notice).await;
    cluster.drain.noticed.cancel();
    let reason = loop {
        let is_uploaded = cluster.drain.segments_waiting.load(Relaxed) == 0;
        if is_uploaded && cluster.replica.sessions.counts().0 == 0 {
            break "it is empty";
        }
        if cluster.drain.is_overdue() {
            break "the deadline has passed";
        }
        if has_successor(cluster) {
            cluster.drain.handover.cancel();
        } else if is_uploaded || cluster.drain.handover.is_cancelled() {
            // After a handover nobody would record its sessions. Uploads continue without them.
            break "no other edge is ready";
        }
        sleep(EMPTY_POLL_INTERVAL).await;
    };
    tracing::info!(sessions = cluster.replica.sessions.counts().0, "shutting down: {reason}");
}

fn has_successor(cluster: &Cluster) -> bool {
    !cluster.peers.filter(Peer::is_ready).is_empty()
}

/// Applies the deadlines that are set through the API. Never returns.
pub(crate) async fn follow_requests(cluster: &Cluster) {
    loop {
        sleep(REQUEST_POLL_INTERVAL).await;
        match cluster.kv.json::<u64>(&keys::edge_drain(&cluster.edge)).await {
            Ok(Some(deadline_ms)) => {
                cluster.drain.deadlines.lock().requested = Some(deadline_ms);
                cluster.drain.started.cancel();
            }
            Ok(None) => {}
            Err(error) => tracing::debug!(%error, "cannot check for a drain request"),
        }
    }
}

/// Load balancers send a draining edge no requests, so its WebRTC clients learn of the drain from other edges, through Redis.
async fn mark_sessions(cluster: &Cluster) {
    cluster.drain.started.cancelled().await;
    loop {
        let has_successor = has_successor(cluster);
        let sessions =
            cluster.replica.sessions.filter(|session| has_successor && session.record.protocol == Protocol::Webrtc);
        for batch in sessions.chunks(MARKS_PER_REQUEST) {
            let marks =
                batch.iter().map(|session| Cmd::set(&keys::session_draining(&session.id()), "1", Some(MARK_TTL)));
            if let Err(error) = cluster.kv.run(marks.collect()).await {
                tracing::warn!(%error, "cannot ask WebRTC clients to move to another edge");
                break;
            }
        }
        sleep(MARK_INTERVAL).await;
    }
}

/// Whether the client of a WebRTC session, at any edge, should replace it with one at another edge.
pub(crate) async fn should_move(cluster: &Cluster, session: &SessionId) -> bool {
    let any_draining = cluster.drain.started.is_cancelled() || !cluster.peers.filter(|peer| peer.draining).is_empty();
    any_draining
        && cluster.kv.one(Cmd::get(&keys::session_draining(session))).await.is_ok_and(|reply| reply != Reply::Nil)
}
