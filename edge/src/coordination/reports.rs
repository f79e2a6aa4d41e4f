//! Tells the rest of the cluster at intervals that this edge is running, what its sessions carry, and which viewers only it knows.

pub(crate) mod health;
mod traffic;
mod usage;
mod viewers;

pub(crate) use traffic::traffic;
pub(crate) use viewers::viewers;

use crate::{
    clients::sessions::Amount,
    cluster::peers::Peer,
    config::Config,
    pipeline::{pace::next_tick, transcode::Transcoder},
};
use kit::kv::{Cmd, Kv, KvError};
use proto::{
    api::UsageKind,
    fleet::{EdgeInfo, EdgeLoad, EdgeState, FLEET_ALIVE_MS},
    internal::RefusalsReport,
    keys,
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval_at};
use tokio_util::sync::CancellationToken;

/// How often this edge rewrites its entry in Redis. An entry counts as alive for 10 s.
const SIGN_EVERY: Duration = Duration::from_secs(3);
/// Entries this old are of edges that ended without signing off, and are removed.
const FORGOTTEN_AFTER_MS: u64 = 3_600_000;

/// The first tick is at once. The others are on the clock that all streams and reports share, so that one wake-up serves them all.
fn ticks(every: Duration) -> Interval {
    let mut ticks = interval_at(next_tick(every).checked_sub(every).unwrap_or_else(Instant::now), every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Skip);
    ticks
}

/// Keeps this edge and its address registered in `ks:edges` until `stop`, and then removes it.
pub(crate) async fn registration(
    transcoder: Arc<Transcoder>,
    config: Arc<Config>,
    listen: SocketAddr,
    stop: CancellationToken,
) {
    let cluster = &transcoder.cluster;
    if let Err(error) = forget_the_dead(&cluster.kv).await {
        tracing::debug!(%error, "cannot remove stale edges from Redis");
    }
    let mut ticks = ticks(SIGN_EVERY);
    let mut leaving_reported = false;
    let mut counted = (Instant::now(), cluster.metrics.answered());
    loop {
        tokio::select! {
            () = stop.cancelled() => break,
            () = cluster.drain.started.cancelled(), if !leaving_reported => leaving_reported = true,
            _ = ticks.tick() => {}
        }
        let before = counted;
        let now = (Instant::now(), cluster.metrics.answered());
        counted = now;
        for job in transcoder.jobs() {
            let Some(stream) = &job.stream else { continue };
            cluster.replica.sessions.meter(stream, UsageKind::Transcoding, Amount::time(now.0 - before.0));
        }
        sign(
            &transcoder,
            &config,
            listen,
            rate(now.1.saturating_sub(before.1), now.0.saturating_duration_since(before.0)),
        )
        .await;
        let refusals = kit::refusals::recent();
        if !refusals.is_empty() {
            let service = format!("the edge at {}", config.advertised(listen));
            cluster.control.report_refusals(&RefusalsReport { service, refusals }).await;
        }
    }
    if let Err(error) = cluster.kv.one(Cmd::hdel(keys::EDGES, cluster.edge.as_str())).await {
        tracing::debug!(%error, "cannot deregister this edge from Redis; its entry will expire");
    }
}

async fn sign(transcoder: &Transcoder, config: &Config, listen: SocketAddr, requests_per_second: u64) {
    let cluster = &transcoder.cluster;
    let table = &cluster.replica.sessions;
    let is_draining = cluster.drain.started.is_cancelled();
    // A drain does not wait for HLS viewers, because their next request goes to another edge.
    let (connections, publishers) = table.counts();
    let hls = if is_draining { 0 } else { table.owned_hls_count() };
    let sessions = (connections + hls) as u64;
    let publishers = publishers as u64;
    let egress = cluster.load.egress_kbps();
    let load = EdgeLoad {
        requests_per_second,
        publishers,
        viewers: sessions.saturating_sub(publishers),
        hls_viewers: Some(hls as u64),
        kbps_out: Some(egress.values().sum()),
        utilization_percent: cluster.load.utilization_percent(),
        link_full: cluster.load.is_link_full(),
        receive_buffer_bytes: Some(cluster.load.receive_buffer_bytes as u64),
    };
    let info = EdgeInfo {
        id: cluster.edge.clone(),
        listen: listen.to_string(),
        url: config.advertised(listen),
        version: kit::VERSION.to_owned(),
        region: config.region.as_ref().map(|region| region.name.clone()),
        region_port: cluster.peers.region.as_ref().map(|region| region.listen.port()),
        sessions,
        load,
        state: if is_draining { EdgeState::Draining } else { EdgeState::Ready },
        drain_deadline_ms: cluster.drain.deadline_ms(),
        segments_waiting: cluster.drain.segments_waiting.load(std::sync::atomic::Ordering::Relaxed),
        zone: config.zone.clone(),
        has_srt_passphrase: config.srt.passphrase.is_some(),
        transcoding: transcoder.capacity(),
        transcoding_jobs: transcoder.jobs(),
        encoder_test: transcoder.encoder_test(),
        unreachable_edges: cluster.peers.filter(Peer::is_unreachable).into_iter().map(|peer| peer.id).collect(),
        unreachable_nodes: cluster.nodes.look(crate::cluster::nodes::NodeTable::unreachable),
        control_unreachable: cluster.peers.is_control_lost(),
        lossy_links: cluster.peers.lossy.names(),
        clock_correction_ms: Some(kit::clock::correction_ms()).filter(|ms| *ms != 0),
        seen_at_ms: kit::clock::unix_ms(),
    };
    let (info, egress) = match serde_json::to_vec(&info).and_then(|info| Ok((info, serde_json::to_vec(&egress)?))) {
        Ok(json) => json,
        Err(error) => {
            tracing::error!(%error, "an edge's entry cannot be written as JSON");
            return;
        }
    };
    let writes = vec![
        Cmd::hset(keys::EDGES, cluster.edge.as_str(), info),
        Cmd::set(&keys::egress(&cluster.edge), egress, Some(Duration::from_millis(FLEET_ALIVE_MS))),
    ];
    if let Err(error) = cluster.kv.run(writes).await {
        tracing::debug!(%error, "this edge could not be registered in Redis");
    }
}

/// Requests a second, rounded; 0 when too little time has passed to say.
fn rate(requests: u64, over: Duration) -> u64 {
    let ms = u64::try_from(over.as_millis()).unwrap_or(u64::MAX);
    if ms < 500 { 0 } else { (requests.saturating_mul(1000) + ms / 2) / ms }
}

async fn forget_the_dead(kv: &Kv) -> Result<(), KvError> {
    let oldest = kit::clock::unix_ms().saturating_sub(FORGOTTEN_AFTER_MS);
    let entries = kv.one(Cmd::hgetall(keys::EDGES)).await?.map()?;
    let dead = entries
        .into_iter()
        .filter(|(_, json)| serde_json::from_slice::<EdgeInfo>(json).is_ok_and(|info| info.seen_at_ms < oldest));
    let removals: Vec<Cmd> = dead.map(|(id, _)| Cmd::hdel(keys::EDGES, &id)).collect();
    if !removals.is_empty() {
        kv.run(removals).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn requests_a_second_are_rounded_and_a_moment_says_nothing() {
        assert_eq!(rate(10, Duration::from_secs(3)), 3);
        assert_eq!(rate(11, Duration::from_secs(3)), 4);
        assert_eq!(rate(1000, Duration::from_millis(10)), 0);
    }
}
