//! What this edge tells the rest of the cluster, again and again: that it is here, what its sessions carry, and which viewers only it knows.

pub(crate) mod health;
mod viewers;

pub(crate) use viewers::viewers;

use crate::{
    cluster::{Cluster, peers::Peer},
    config::Config,
    transcode::Transcoder,
    webrtc::gateway::Gateway,
};
use kit::kv::{Cmd, Kv, KvError};
use proto::{
    SessionId,
    fleet::{EdgeInfo, EdgeLoad, EdgeState, FLEET_ALIVE_MS},
    keys,
    session::Role,
    traffic::Sample,
};
use std::{collections::HashMap, net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::{Instant, Interval, MissedTickBehavior, interval};
use tokio_util::sync::CancellationToken;

/// Between two signs of life; an entry counts as alive for 10 s.
const SIGN_EVERY: Duration = Duration::from_secs(3);
/// Entries this old are of edges that ended without signing off, and are removed.
const FORGOTTEN_AFTER_MS: u64 = 3_600_000;

/// Between two counts of what sessions carry.
const COUNT_EVERY: Duration = Duration::from_secs(5);
/// Samples written in one command, and commands in one round trip.
const FIELDS_MAX: usize = 250;
const COMMANDS_MAX: usize = 20;

fn ticks(every: Duration) -> Interval {
    let mut ticks = interval(every);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

/// Signs this edge, which listens there, into `ks:edges` until `stop`, then signs it off.
pub(crate) async fn registration(
    transcoder: Arc<Transcoder>,
    config: Arc<Config>,
    listen: SocketAddr,
    stop: CancellationToken,
) {
    let cluster = &transcoder.cluster;
    if let Err(error) = forget_the_dead(&cluster.kv).await {
        tracing::debug!(%error, "entries of edges that are long gone stay in Redis");
    }
    let (mut ticks, mut leaving_reported) = (ticks(SIGN_EVERY), false);
    let mut counted = (Instant::now(), cluster.metrics.answered());
    loop {
        tokio::select! {
            () = stop.cancelled() => break,
            () = cluster.drain.started.cancelled(), if !leaving_reported => leaving_reported = true,
            _ = ticks.tick() => {}
        }
        let (before, now) = (counted, (Instant::now(), cluster.metrics.answered()));
        counted = now;
        sign(
            &transcoder,
            &config,
            listen,
            rate(now.1.saturating_sub(before.1), now.0.saturating_duration_since(before.0)),
        )
        .await;
    }
    if let Err(error) = cluster.kv.one(Cmd::hdel(keys::EDGES, cluster.edge.as_str())).await {
        tracing::debug!(%error, "this edge's entry stays in Redis until it is stale");
    }
}

/// Tells Redis what each session that passes here carries and how that arrives, as far as it changed, until `stop`; then nothing of this edge is left.
pub(crate) async fn traffic(cluster: Arc<Cluster>, gateway: Arc<Gateway>, stop: CancellationToken) {
    let forever = async {
        let (mut ticks, mut last) = (ticks(COUNT_EVERY), HashMap::new());
        loop {
            ticks.tick().await;
            let (mut now, now_ms) = (Vec::new(), kit::clock::unix_ms());
            for session in cluster.replica.sessions.filter(|_| true) {
                let sample = session.traffic.sample(now_ms);
                if session.role == Role::Play {
                    gateway.metrics().viewer(sample.quality);
                }
                now.push((session.id(), sample));
            }
            let mut next = last.clone();
            // What could not be written is a change the next time too.
            if write(&cluster, &changes(&mut next, &now)).await {
                last = next;
            }
        }
    };
    stop.run_until_cancelled(forever).await;
    if let Err(error) = cluster.kv.one(Cmd::del(&keys::traffic(&cluster.edge))).await {
        tracing::debug!(%error, "what sessions carried here stays in Redis until it runs out");
    }
}

async fn sign(transcoder: &Transcoder, config: &Config, listen: SocketAddr, requests_per_second: u64) {
    let cluster = &transcoder.cluster;
    let (table, is_draining) = (&cluster.replica.sessions, cluster.drain.started.is_cancelled());
    // A drain does not wait for HLS viewers, because their next request goes to another edge.
    let ((connections, publishers), hls) = (table.counts(), if is_draining { 0 } else { table.owned_hls_count() });
    let (sessions, publishers, egress) = ((connections + hls) as u64, publishers as u64, cluster.load.egress_kbps());
    let load = EdgeLoad {
        requests_per_second,
        publishers,
        viewers: sessions.saturating_sub(publishers),
        kbps_out: Some(egress.values().sum()),
        utilization_percent: cluster.load.utilization_percent(),
    };
    let info = EdgeInfo {
        id: cluster.edge.clone(),
        listen: listen.to_string(),
        url: config.advertised(listen),
        version: kit::VERSION.to_owned(),
        sessions,
        load,
        state: if is_draining { EdgeState::Draining } else { EdgeState::Ready },
        drain_deadline_ms: cluster.drain.deadline_ms(),
        segments_waiting: cluster.drain.segments_waiting.load(std::sync::atomic::Ordering::Relaxed),
        packages_hls: true,
        has_srt_passphrase: config.srt.passphrase.is_some(),
        transcoding: transcoder.capacity(),
        transcoding_jobs: transcoder.jobs(),
        encoder_test: transcoder.encoder_test(),
        unreachable_edges: cluster.peers.filter(Peer::is_unreachable).into_iter().map(|peer| peer.id).collect(),
        unreachable_nodes: cluster.nodes.look(crate::cluster::nodes::NodeTable::unreachable),
        control_unreachable: cluster.peers.is_control_lost(),
        lossy_links: cluster.lossy.names(),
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

async fn write(cluster: &Cluster, changes: &Changes) -> bool {
    let key = keys::traffic(&cluster.edge);
    let mut commands: Vec<Cmd> = Vec::new();
    for part in changes.written.chunks(FIELDS_MAX) {
        let add = |command: Cmd, (id, sample): &(SessionId, Sample)| command.arg(id.to_string()).arg(sample.encode());
        commands.push(part.iter().fold(Cmd::on("HSET", &key), add));
    }
    for part in changes.gone.chunks(FIELDS_MAX) {
        commands.push(part.iter().fold(Cmd::on("HDEL", &key), |command, id| command.arg(id.to_string())));
    }
    if commands.is_empty() {
        return true;
    }
    commands.push(Cmd::expire(&key, Duration::from_secs(keys::TRAFFIC_TTL_SECONDS)));
    for part in commands.chunks(COMMANDS_MAX) {
        if let Err(error) = cluster.kv.run(part.to_vec()).await {
            tracing::debug!(%error, "traffic of sessions could not be reported");
            return false;
        }
    }
    true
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

/// What changed since the last count.
#[derive(Debug, Default, PartialEq, Eq)]
struct Changes {
    written: Vec<(SessionId, Sample)>,
    gone: Vec<SessionId>,
}

/// Compares counts with the last ones. A session whose bytes stand still is written once more, with a bitrate of 0.
fn changes(last: &mut HashMap<SessionId, Sample>, now: &[(SessionId, Sample)]) -> Changes {
    let mut changes = Changes::default();
    for (id, counted) in now.iter().copied() {
        let before = last.get(&id).copied();
        let was = before.unwrap_or(Sample { received: 0, sent: 0, ..counted });
        let bytes = counted.received.saturating_sub(was.received) + counted.sent.saturating_sub(was.sent);
        // The first count has no time before it.
        let sample = Sample { kbps: kbps(bytes, counted.at_ms.saturating_sub(was.at_ms)), ..counted };
        if before.is_none() || sample != (Sample { at_ms: sample.at_ms, ..was }) {
            changes.written.push((id, sample));
        }
        last.insert(id, sample);
    }
    let here: std::collections::HashSet<SessionId> = now.iter().map(|(id, ..)| *id).collect();
    changes.gone = last.keys().filter(|id| !here.contains(id)).copied().collect();
    last.retain(|id, _| here.contains(id));
    changes
}

/// Bits a millisecond are kilobits a second.
fn kbps(bytes: u64, over_ms: u64) -> u64 {
    bytes.saturating_mul(8).checked_div(over_ms).unwrap_or(0)
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::traffic::Quality;

    #[test]
    fn requests_a_second_are_rounded_and_a_moment_says_nothing() {
        assert_eq!(rate(10, Duration::from_secs(3)), 3);
        assert_eq!(rate(11, Duration::from_secs(3)), 4);
        assert_eq!(rate(1000, Duration::from_millis(10)), 0);
    }

    #[test]
    fn only_what_changed_is_written_and_a_standstill_once() {
        let id = |n| SessionId::from_bytes([n; 16]);
        let of = |n, sent, at_ms| (id(n), Sample { sent, at_ms, ..Sample::default() });
        let mut last = HashMap::new();
        let first = changes(&mut last, &[of(1, 1_000, 10_000), of(2, 0, 10_000)]);
        assert_eq!(first.written, [of(1, 1_000, 10_000), of(2, 0, 10_000)], "each is told once it is there");
        let second = changes(&mut last, &[of(1, 626_000, 15_000), of(2, 0, 15_000)]);
        let (one, sample) = of(1, 626_000, 15_000);
        assert_eq!(second.written, [(one, Sample { kbps: 1_000, ..sample })]);
        let third = changes(&mut last, &[of(1, 626_000, 20_000), of(2, 0, 20_000)]);
        assert_eq!(third.written, [of(1, 626_000, 20_000)]);
        let fourth = changes(&mut last, &[of(1, 626_000, 25_000)]);
        assert_eq!(fourth, Changes { written: vec![], gone: vec![id(2)] });
        let back = changes(&mut last, &[of(1, 632_250, 30_000)]);
        assert_eq!(back.written[0].1.kbps, 10, "over the last count, not since the last change");
        let still = of(1, 632_250, 35_000);
        assert_eq!(changes(&mut last, &[still]).written, [still]);
        let quality = Quality { loss_permille: Some(0), ..Quality::default() };
        let measured = (id(1), Sample { quality, at_ms: 40_000, ..still.1 });
        assert_eq!(changes(&mut last, &[measured]).written, [measured], "numbers are news too");
        let later = (id(1), Sample { at_ms: 45_000, ..measured.1 });
        assert_eq!(changes(&mut last, &[later]).written, []);
    }
}
