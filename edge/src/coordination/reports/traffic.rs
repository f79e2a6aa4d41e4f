//! Writes each session's byte counts, bitrate and connection quality to Redis, if they have changed.

use super::{ticks, usage::Reporter};
use crate::{cluster::Cluster, protocols::webrtc::gateway::WebrtcMetrics};
use kit::kv::Cmd;
use proto::{
    SessionId, keys,
    session::Role,
    traffic::{Sample, VIEWER_INTERVAL_MAX_MS},
};
use std::{collections::HashMap, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// An edge that is killed loses at most this much of its usage.
const COUNT_INTERVAL: Duration = Duration::from_secs(5);
/// For every this many sessions at the edge, the time between two writes of a viewer grows by one interval.
const VIEWERS_PER_INTERVAL: usize = 1_000;
const INTERVALS_MAX: u64 = VIEWER_INTERVAL_MAX_MS / 1_000 / COUNT_INTERVAL.as_secs();
/// A viewer is written at every interval up to this age, so that it has a bitrate soon.
const NEW_VIEWER_MS: u64 = 10_000;
const TTL: Duration = Duration::from_secs(keys::TRAFFIC_TTL_SECONDS);
/// Samples written in one command, and commands in one round trip.
const FIELDS_MAX: usize = 250;
const COMMANDS_MAX: usize = 200;

type Samples = HashMap<SessionId, Sample>;

/// Samples all sessions every [`COUNT_INTERVAL`], and reports their usage to the ledger.
///
/// Runs until `stop`, and then reports the remaining usage and removes this edge's samples.
pub(crate) async fn traffic(cluster: Arc<Cluster>, metrics: WebrtcMetrics, stop: CancellationToken) {
    let mut usage = Reporter::new(&cluster);
    let forever = async {
        let mut ticks = ticks(COUNT_INTERVAL);
        let mut last_own = Samples::new();
        let mut last_others = Samples::new();
        for round in 0_u64.. {
            ticks.tick().await;
            let mut own = Vec::new();
            let mut others = Vec::new();
            let now_ms = kit::clock::unix_ms();
            let sessions = cluster.replica.sessions.filter(|_| true);
            let is_due = round.is_multiple_of((1 + (sessions.len() / VIEWERS_PER_INTERVAL) as u64).min(INTERVALS_MAX));
            for session in sessions {
                let sample = session.traffic.sample(now_ms);
                if session.role == Role::Play {
                    metrics.viewer(sample.quality);
                }
                if !session.is_owned() {
                    others.push((session.id(), sample));
                } else if is_due || now_ms.saturating_sub(session.record.opened_ms) <= NEW_VIEWER_MS {
                    own.push((session.id(), sample));
                } else {
                    own.push((session.id(), last_own.get(&session.id()).copied().unwrap_or(sample)));
                }
            }
            let samples = async {
                write(&cluster, &mut last_others, &others, by_session).await;
                write(&cluster, &mut last_own, &own, by_edge).await;
            };
            tokio::join!(samples, usage.report());
        }
    };
    stop.run_until_cancelled(forever).await;
    usage.finish().await;
    if let Err(error) = cluster.kv.one(Cmd::del(&keys::traffic(&cluster.edge))).await {
        tracing::debug!(%error, "cannot delete this edge's samples from Redis; they will expire");
    }
}

/// Writes the samples that differ from `last`. A failure leaves `last` unchanged, so the next round retries them.
async fn write(
    cluster: &Cluster,
    last: &mut Samples,
    now: &[(SessionId, Sample)],
    commands: fn(&Cluster, &Changes) -> Vec<Cmd>,
) {
    let mut next = last.clone();
    for part in commands(cluster, &changes(&mut next, now)).chunks(COMMANDS_MAX) {
        if let Err(error) = cluster.kv.run(part.to_vec()).await {
            return tracing::debug!(%error, "cannot report the traffic of sessions");
        }
    }
    *last = next;
}

fn by_edge(cluster: &Cluster, Changes { written, gone }: &Changes) -> Vec<Cmd> {
    let key = keys::traffic(&cluster.edge);
    let add = |command: Cmd, (id, sample): &(SessionId, Sample)| command.arg(id.to_string()).arg(sample.encode());
    let remove = |command: Cmd, id: &SessionId| command.arg(id.to_string());
    let writes = written.chunks(FIELDS_MAX).map(|part| part.iter().fold(Cmd::on("HSET", &key), add));
    let removals = gone.chunks(FIELDS_MAX).map(|part| part.iter().fold(Cmd::on("HDEL", &key), remove));
    writes.chain(removals).chain((!written.is_empty()).then(|| Cmd::expire(&key, TTL))).collect()
}

fn by_session(cluster: &Cluster, changes: &Changes) -> Vec<Cmd> {
    let commands = |(id, sample): &(SessionId, Sample)| {
        let key = keys::session_traffic(id);
        [Cmd::hset(&key, cluster.edge.as_str(), sample.encode()), Cmd::expire(&key, TTL)]
    };
    changes.written.iter().flat_map(commands).collect()
}

/// What changed since the last count.
#[derive(Debug, Default, PartialEq, Eq)]
struct Changes {
    written: Vec<(SessionId, Sample)>,
    gone: Vec<SessionId>,
}

/// Compares counts with the last ones. A session whose bytes stand still is written once more, with a bitrate of 0. Repeating the last
/// sample skips a session.
fn changes(last: &mut HashMap<SessionId, Sample>, now: &[(SessionId, Sample)]) -> Changes {
    let mut changes = Changes::default();
    for (id, counted) in now.iter().copied() {
        let before = last.get(&id).copied();
        if before == Some(counted) {
            continue;
        }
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
    fn only_what_changed_is_written_and_a_standstill_once() {
        let id = |n| SessionId::from_bytes([n; 16]);
        let of = |n, sent, at_ms| (id(n), Sample { sent, at_ms, ..Sample::default() });
        let mut last = HashMap::new();
        let first = changes(&mut last, &[of(1, 1_000, 10_000), of(2, 0, 10_000)]);
        assert_eq!(first.written, [of(1, 1_000, 10_000), of(2, 0, 10_000)], "each is told once it is there");
        let second = changes(&mut last, &[of(1, 626_000, 15_000), of(2, 0, 15_000)]);
        let (one, sample) = of(1, 626_000, 15_000);
        assert_eq!(second.written, [(one, Sample { kbps: 1_000, ..sample })]);
        assert_eq!(changes(&mut last, &[second.written[0], of(2, 0, 15_000)]), Changes::default(), "skipped");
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
