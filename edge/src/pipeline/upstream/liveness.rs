//! Probes a node whose connections have fallen silent, and marks it as failed if [`Liveness`] says so. Its streams then fail over.

use crate::cluster::{
    nodes::{Keeper, NodeAddress, NodeTable},
    srs::{SrsClient, SrsError},
};
use futures_util::{FutureExt as _, StreamExt as _, stream::FuturesUnordered};
use media::source::{Instance, Liveness, Verdict};
use moka::future::Cache;
use parking_lot::Mutex;
use std::{pin::pin, sync::Arc, time::Duration};
use tokio::{
    sync::mpsc,
    task::JoinSet,
    time::{Instant, Interval, MissedTickBehavior, interval},
};
use tokio_util::sync::CancellationToken;

/// An [`Instance`] as a key.
type Run = (proto::NodeId, proto::ServiceId);

const WITNESSES_MAX: usize = 3;
/// All streams of a node share one probe in this time.
const PROBE_INTERVAL: Duration = Duration::from_millis(250);
/// How soon sampling starts for a stream whose event was missed.
const RESTING_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Prober {
    keeper: Keeper,
    srs: SrsClient,
    started: Instant,
    liveness: Mutex<Liveness>,
    recent: Cache<Run, ()>,
}

fn sample_ticks() -> Interval {
    let mut ticks = interval(Liveness::SAMPLE_INTERVAL);
    ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
    ticks
}

impl Prober {
    pub(super) fn new(keeper: Keeper, srs: SrsClient) -> Self {
        let recent = Cache::builder().time_to_live(PROBE_INTERVAL).build();
        Self { keeper, srs, started: Instant::now(), liveness: Mutex::default(), recent }
    }

    /// Measures the edge's own delays, and probes the nodes that WebRTC threads find `silent`.
    pub(crate) async fn run(self: Arc<Self>, mut silent: mpsc::Receiver<Run>, stop: CancellationToken) {
        let mut ticks = sample_ticks();
        let mut probes = JoinSet::new();
        let mut stream_events = self.keeper.replica.stream_events.subscribe();
        let mut is_resting = false;
        let mut changed = self.keeper.nodes.changed.subscribe();
        let mut carriers = self.carriers();
        loop {
            tokio::select! {
                () = stop.cancelled() => return,
                due = ticks.tick() => {
                    self.record_delay(due);
                    // A verdict needs a stream, and a second node as the witness.
                    is_resting = !self.has_streams() || (carriers.len() < 2 && self.keeper.nodes.look(NodeTable::in_use).len() < 2);
                    if is_resting {
                        ticks.reset_after(RESTING_INTERVAL);
                    }
                }
                Ok(()) = stream_events.changed(), if is_resting => ticks.reset_immediately(),
                Some((node, service)) = silent.recv() => {
                    let prober = self.clone();
                    probes.spawn(async move { prober.probe(&Instance { node, service }).await });
                }
                Some(_) = probes.join_next() => {}
                Ok(()) = changed.changed() => {
                    let previous = std::mem::replace(&mut carriers, self.carriers());
                    if previous.iter().any(|instance| !carriers.contains(instance)) {
                        self.liveness.lock().record_failover(self.started.elapsed());
                    }
                }
            }
        }
    }

    fn has_streams(&self) -> bool {
        let replica = &self.keeper.replica;
        replica.placements(|placements| !placements.is_empty()) || replica.sessions.counts().0 > 0
    }

    /// The instances on which streams stay.
    fn carriers(&self) -> Vec<Run> {
        self.keeper.nodes.look(|table| {
            let instances = table.in_use().into_iter().filter_map(|node| Some((node.id, node.service?)));
            instances.filter(|(node, service)| table.keeps(node, service)).collect()
        })
    }

    /// Returns when the node table has the result.
    pub(crate) async fn probe(self: &Arc<Self>, instance: &Instance) {
        let Instance { node, service } = instance;
        let probe = async {
            let Some(address) = self.keeper.nodes.get(node) else { return };
            let sent = Instant::now();
            if let Some(error) = self.find_failure(&address, instance, sent).await {
                tracing::warn!(%node, %error, "a media node has failed; its streams fail over");
                // The media port and the API are two observations, which is what the node table requires.
                (0..2).for_each(|_| self.keeper.erred(node, service, error));
                tokio::spawn(self.clone().check_false_alarm(address, instance.clone(), sent));
            }
        };
        self.recent.get_with((node.clone(), service.clone()), Box::pin(probe)).await;
    }

    async fn find_failure(&self, address: &NodeAddress, instance: &Instance, sent: Instant) -> Option<SrsError> {
        let nodes = self.keeper.nodes.look(NodeTable::in_use);
        let mut response = pin!(self.srs.versions(&address.api, Liveness::PROBE_TIMEOUT).fuse());
        let mut witnesses = FuturesUnordered::new();
        for witness in nodes.iter().filter(|node| node.id != address.id).take(WITNESSES_MAX) {
            witnesses.push(self.srs.versions(&witness.api, Liveness::PROBE_TIMEOUT));
        }
        let is_kept = || self.keeper.nodes.look(|table| table.keeps(&instance.node, &instance.service));
        let mut ticks = sample_ticks();
        let mut witnessed = false;
        let was_kept = is_kept();
        loop {
            tokio::select! {
                biased;
                response = &mut response => match response {
                    Ok(versions) => {
                        self.record_delay(sent);
                        return (versions.head.service != instance.service.as_str()).then_some(SrsError::HungUp);
                    }
                    // An overloaded edge sees these too.
                    Err(SrsError::TimedOut | SrsError::Unreachable) => {}
                    // A process that is exiting accepts the connection and resets it.
                    Err(SrsError::HungUp) => return Some(SrsError::Unreachable),
                    Err(error) => return Some(error),
                },
                Some(response) = witnesses.next(), if !witnessed => {
                    witnessed = response.is_ok();
                    if witnessed {
                        self.record_delay(sent);
                    }
                }
                due = ticks.tick() => {
                    self.record_delay(due);
                    // Pushes wait for this probe, so it ends as soon as another observer has found the failure.
                    if sent.elapsed() >= Liveness::PROBE_TIMEOUT || (was_kept && !is_kept()) {
                        return None;
                    }
                    let waited = self.keeper.nodes.activity.silence(&address.id).min(sent.elapsed());
                    match self.liveness.lock().verdict(waited, witnessed) {
                        Verdict::Pending => {}
                        Verdict::Failed => return Some(SrsError::Unreachable),
                        Verdict::Inconclusive => return None,
                    }
                }
            }
        }
    }

    /// A node that responds after all was only slow. Its remaining streams stay, and later probes wait longer, so that
    /// streams do not bounce.
    async fn check_false_alarm(self: Arc<Self>, address: NodeAddress, instance: Instance, sent: Instant) {
        let response = self.srs.versions(&address.api, Liveness::PROBE_TIMEOUT).await;
        if response.is_ok_and(|versions| versions.head.service == instance.service.as_str()) {
            self.record_delay(sent);
            self.keeper.nodes.fine(&instance.node, &instance.service);
        }
    }

    fn record_delay(&self, since: Instant) {
        self.liveness.lock().record_delay(self.started.elapsed(), since.elapsed());
    }
}
