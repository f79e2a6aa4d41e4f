//! Polls the nodes of `SRS_UPSTREAM`, and probes failing nodes as [`Witness`] decides.

use super::{Keeper, table::names};
use crate::cluster::{
    control::Control,
    srs::{SrsClient, SrsError},
};
use futures_util::{
    FutureExt as _, StreamExt as _,
    future::{BoxFuture, join_all},
    stream::FuturesUnordered,
};
use proto::{
    NodeId, ServiceId,
    node::{NodeReport, ProbeOutcome},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::mpsc, time::Instant};
use tokio_util::sync::CancellationToken;

/// How often `SRS_UPSTREAM` nodes are asked for their version, which shows their id, instance and reachability. Other
/// members are not polled.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// Also the timeout of a poll.
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The sleep while no probe is scheduled.
const IDLE: Duration = Duration::from_secs(3600);

/// A completed call.
enum Done {
    Probed(Input),
    Reported(NodeId),
}

/// Probes and reports failing nodes. Per node, at most one probe and one report are in flight, and one report is
/// queued.
pub struct Watch {
    keeper: Keeper,
    srs: SrsClient,
    control: Control,
    inbox: mpsc::Receiver<Input>,
    witness: Witness,
    started: Instant,
    calls: FuturesUnordered<BoxFuture<'static, Done>>,
    /// Nodes with a report in flight, and the report queued behind it.
    reports_in_flight: BTreeMap<NodeId, Option<NodeReport>>,
}

proto::debug_fields!(Watch { witness });

impl Watch {
    /// Receives observations from `inbox`.
    pub fn new(keeper: Keeper, srs: SrsClient, control: Control, inbox: mpsc::Receiver<Input>) -> Self {
        let (witness, calls) = (Witness::default(), FuturesUnordered::new());
        Self {
            keeper,
            srs,
            control,
            inbox,
            witness,
            started: Instant::now(),
            calls,
            reports_in_flight: BTreeMap::new(),
        }
    }

    /// Runs until `stop`.
    pub async fn run(mut self, stop: CancellationToken) {
        stop.run_until_cancelled(self.forever()).await;
    }

    async fn forever(&mut self) {
        loop {
            let due = self.started + self.witness.next_at().unwrap_or_else(|| self.started.elapsed() + IDLE);
            let input = tokio::select! {
                sign = self.inbox.recv() => match sign {
                    Some(sign) => sign,
                    None => return,
                },
                Some(done) = self.calls.next(), if !self.calls.is_empty() => match done {
                    Done::Probed(result) => result,
                    Done::Reported(node) => {
                        self.reported(node);
                        continue;
                    }
                },
                () = tokio::time::sleep_until(due) => Input::Timeout,
            };
            for output in self.witness.handle(self.started.elapsed(), input) {
                match output {
                    Output::Probe(node) => self.probe(node),
                    Output::Report(node, report) => self.report(node, report),
                }
            }
        }
    }

    fn probe(&self, node: NodeId) {
        let (keeper, srs) = (self.keeper.clone(), self.srs.clone());
        self.calls.push(async move { Done::Probed(look(&keeper, &srs, &node).await) }.boxed());
    }

    fn report(&mut self, node: NodeId, report: NodeReport) {
        if !self.keeper.nodes.look(|table| table.is_member(&node)) {
            return;
        }
        if let Some(next) = self.reports_in_flight.get_mut(&node) {
            *next = Some(report);
            return;
        }
        self.reports_in_flight.insert(node.clone(), None);
        self.keeper.metrics.nodes.reports.with_label_values(&[report.met.as_str()]).inc();
        tracing::info!(node = %node, service = %report.service, outcome = ?report.met, "reporting a media node to control-api");
        let control = self.control.clone();
        let tell = async move {
            if let Err(error) = control.report(&node, &report).await {
                tracing::debug!(node = %node, %error, "cannot deliver a node report");
            }
            Done::Reported(node)
        };
        self.calls.push(tell.boxed());
    }

    fn reported(&mut self, node: NodeId) {
        if let Some(Some(next)) = self.reports_in_flight.remove(&node) {
            self.report(node, next);
        }
    }
}

/// Requests a node's identity, and updates the table and the streams.
async fn look(keeper: &Keeper, srs: &SrsClient, node: &NodeId) -> Input {
    let probed = |outcome| Input::Probed { node: node.clone(), outcome };
    // The node has left the table, so the result does not matter.
    let Some(at) = keeper.nodes.get(node) else { return probed(ProbeOutcome::Answered) };
    let outcome = match srs.versions(&at.api, PROBE_TIMEOUT).await {
        Ok(versions) => match names(&versions).filter(|(id, _)| id == node) {
            Some((_, service)) => {
                if let Some(answer) = keeper.nodes.change(|table| table.answers(node, &service)) {
                    keeper.record_answer(&answer);
                }
                let same = at.service.is_none_or(|expected| expected == service);
                return probed(if same { ProbeOutcome::Answered } else { ProbeOutcome::OtherRun });
            }
            None => {
                tracing::error!(node = %node, "another server answers at a media node's address");
                ProbeOutcome::Silent
            }
        },
        Err(error) if keeper.nodes.is_busy(node, error) => {
            tracing::warn!(node = %node, "media node is overloaded: it sends media, but its API does not respond");
            return Input::Busy(node.clone());
        }
        Err(error) => outcome(error),
    };
    if keeper.nodes.change(|table| table.fails(node, outcome)) {
        keeper.streams.node_doubted(node);
        keeper.count();
        tracing::warn!(node = %node, ?outcome, "media node does not answer; it is not used until it does");
    }
    probed(outcome)
}

/// The probe outcome for a failed call.
fn outcome(error: SrsError) -> ProbeOutcome {
    if error == SrsError::NotListening { ProbeOutcome::Refused } else { ProbeOutcome::Silent }
}

/// Polls the nodes of `SRS_UPSTREAM` once, concurrently. Takes at most a second.
pub async fn round(keeper: &Keeper, srs: &SrsClient) {
    let nodes = &keeper.nodes;
    let asked = nodes.look(super::NodeTable::to_poll);
    let answers = join_all(asked.iter().map(|(_, api)| srs.versions(api, PROBE_TIMEOUT))).await;
    for ((index, api), answer) in asked.iter().zip(answers) {
        match answer {
            Ok(versions) => match nodes.change(|table| table.record_versions(*index, &versions)) {
                Ok(answer) => {
                    keeper.record_answer(&answer);
                    let (node, before) = (answer.id, answer.before);
                    let outcome = if before.is_some() { ProbeOutcome::OtherRun } else { ProbeOutcome::Answered };
                    nodes.sign(Input::Observation { node, service: before.unwrap_or(answer.service), outcome });
                }
                Err(why) => tracing::error!(api = %api, %why, "media node is not used: it {why}"),
            },
            Err(error) => {
                let id = nodes.look(|table| table.fixed_id(*index));
                let service = id.as_ref().and_then(|id| nodes.service(id));
                if let (Some(id), Some(service)) = (id, service)
                    && !nodes.is_busy(&id, error)
                    && keeper.failed(&id, &service, outcome(error))
                {
                    tracing::warn!(api = %api, %error, "media node does not answer: {error}");
                }
            }
        }
    }
    keeper.count();
}

/// Polls until `stop`.
pub async fn poll(keeper: Keeper, srs: SrsClient, stop: CancellationToken) {
    let mut ticks = tokio::time::interval(POLL_INTERVAL);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let forever = async {
        loop {
            ticks.tick().await;
            round(&keeper, &srs).await;
        }
    };
    stop.run_until_cancelled(forever).await;
}

/// Time since the edge started. Not an `Instant`, so that tests can construct it.
pub type Mono = Duration;

/// The interval between probes of a node, and between reports about it.
pub const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Maximum number of watched nodes: the capacity of a ring.
pub const NODES_MAX: usize = placement::MEMBERS_MAX;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// The outcome of a request to a node whose expected instance was `service`.
    Observation { node: NodeId, service: ServiceId, outcome: ProbeOutcome },
    /// Probe the node, because a witness or a failed request suggests that it is down. With `tell`, success is reported
    /// too.
    Look { node: NodeId, service: ServiceId, tell: bool },
    /// The answer to [`Output::Probe`].
    Probed { node: NodeId, outcome: ProbeOutcome },
    /// The probe has timed out, but the node still sends media.
    Busy(NodeId),
    /// The cluster has declared the node down or restarted, so probing can stop.
    Over(NodeId),
    /// The deadline of [`Witness::next_at`] passed.
    Timeout,
}

/// The I/O that the caller must perform.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Request the node's identity. The result must always be passed back as [`Input::Probed`] or [`Input::Busy`].
    Probe(NodeId),
    Report(NodeId, NodeReport),
}

#[derive(Debug)]
struct Watched {
    service: ServiceId,
    /// When to probe again; `None` while a probe is in flight.
    probe_at: Option<Mono>,
    reported_at: Option<Mono>,
    /// Whether to report a successful response.
    report_success: bool,
}

/// Decides when to probe and report nodes.
#[derive(Debug, Default)]
pub struct Witness {
    watched: BTreeMap<NodeId, Watched>,
}

impl Witness {
    /// Applies one input and returns the resulting actions.
    pub fn handle(&mut self, now: Mono, input: Input) -> Vec<Output> {
        let mut out = Vec::new();
        match input {
            Input::Observation {
                node,
                service,
                outcome: outcome @ (ProbeOutcome::Answered | ProbeOutcome::OtherRun),
            } => {
                self.settled(&node, Some(service), outcome, &mut out);
            }
            Input::Observation { node, service, outcome } => {
                if let Some(watched) = self.watch(&node, service, Some(now + PROBE_INTERVAL)) {
                    bad(now, &node, watched, outcome, &mut out);
                }
            }
            Input::Look { node, service, tell } => {
                let known = self.watched.contains_key(&node);
                if let Some(watched) = self.watch(&node, service, None) {
                    watched.report_success |= tell;
                    if !known {
                        out.push(Output::Probe(node));
                    }
                }
            }
            Input::Probed { node, outcome: outcome @ (ProbeOutcome::Answered | ProbeOutcome::OtherRun) } => {
                self.settled(&node, None, outcome, &mut out);
            }
            Input::Probed { node, outcome } => {
                if let Some(watched) = self.watched.get_mut(&node) {
                    watched.probe_at = Some(now + PROBE_INTERVAL);
                    bad(now, &node, watched, outcome, &mut out);
                }
            }
            // Each report keeps control-api from declaring the node down for a few seconds.
            Input::Busy(node) => {
                if let Some(watched) = self.watched.get(&node) {
                    let report = NodeReport { service: watched.service.clone(), met: ProbeOutcome::Answered };
                    out.extend([Output::Report(node.clone(), report), Output::Probe(node)]);
                }
            }
            Input::Over(node) => drop(self.watched.remove(&node)),
            Input::Timeout => {
                for (node, watched) in &mut self.watched {
                    if watched.probe_at.is_some_and(|at| now >= at) {
                        watched.probe_at = None;
                        out.push(Output::Probe(node.clone()));
                    }
                }
            }
        }
        out
    }

    /// When the next probe is due.
    pub fn next_at(&self) -> Option<Mono> {
        self.watched.values().filter_map(|watched| watched.probe_at).min()
    }

    fn watch(&mut self, node: &NodeId, service: ServiceId, probe_at: Option<Mono>) -> Option<&mut Watched> {
        if self.watched.len() >= NODES_MAX && !self.watched.contains_key(node) {
            return None;
        }
        let fresh = || Watched { service, probe_at, reported_at: None, report_success: false };
        Some(self.watched.entry(node.clone()).or_insert_with(fresh))
    }

    /// Handles a response from the expected instance or a new one.
    fn settled(&mut self, node: &NodeId, service: Option<ServiceId>, outcome: ProbeOutcome, out: &mut Vec<Output>) {
        let watched = self.watched.remove(node);
        let should_report =
            watched.as_ref().is_some_and(|watched| watched.report_success) || outcome == ProbeOutcome::OtherRun;
        if let Some(service) = watched.map(|watched| watched.service).or(service)
            && should_report
        {
            out.push(Output::Report(node.clone(), NodeReport { service, met: outcome }));
        }
    }
}

fn bad(now: Mono, node: &NodeId, watched: &mut Watched, outcome: ProbeOutcome, out: &mut Vec<Output>) {
    if watched.reported_at.is_none_or(|at| now >= at + PROBE_INTERVAL) {
        watched.reported_at = Some(now);
        watched.report_success = true;
        out.push(Output::Report(node.clone(), NodeReport { service: watched.service.clone(), met: outcome }));
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn node() -> NodeId {
        NodeId::parse("n1").unwrap()
    }

    fn run() -> ServiceId {
        ServiceId::parse("run1").unwrap()
    }

    fn observation(outcome: ProbeOutcome) -> Input {
        Input::Observation { node: node(), service: run(), outcome }
    }

    fn probed(outcome: ProbeOutcome) -> Input {
        Input::Probed { node: node(), outcome }
    }

    fn report(outcome: ProbeOutcome) -> Output {
        Output::Report(node(), NodeReport { service: run(), met: outcome })
    }

    const fn at(ms: u64) -> Mono {
        Mono::from_millis(ms)
    }

    #[test]
    fn the_first_failure_is_reported_at_once_and_then_once_a_second_while_it_lasts() {
        let mut witness = Witness::default();
        assert_eq!(witness.handle(at(5), observation(ProbeOutcome::Refused)), [report(ProbeOutcome::Refused)]);
        assert_eq!(witness.handle(at(6), observation(ProbeOutcome::Refused)), [], "a hundred viewers tell it once");
        assert_eq!(witness.next_at(), Some(at(1005)));
        assert_eq!(witness.handle(at(1005), Input::Timeout), [Output::Probe(node())]);
        assert_eq!((witness.handle(at(1006), Input::Timeout), witness.next_at()), (vec![], None), "one at a time");
        assert_eq!(witness.handle(at(1010), probed(ProbeOutcome::Silent)), [report(ProbeOutcome::Silent)]);
        assert_eq!(witness.handle(at(2010), Input::Timeout), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(2011), probed(ProbeOutcome::Answered)), [report(ProbeOutcome::Answered)]);
        assert_eq!(witness.handle(at(2012), observation(ProbeOutcome::Answered)), [], "and told once");
        assert_eq!(witness.next_at(), None);
    }

    #[test]
    fn a_suspect_node_is_probed_at_once_and_the_result_is_reported() {
        let mut witness = Witness::default();
        let look = |tell| Input::Look { node: node(), service: run(), tell };
        assert_eq!(witness.handle(at(0), look(true)), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(1), look(true)), []);
        assert_eq!(witness.handle(at(2), probed(ProbeOutcome::Answered)), [report(ProbeOutcome::Answered)]);
        assert_eq!(witness.handle(at(3), look(true)), [Output::Probe(node())]);
        assert_eq!(witness.handle(at(4), probed(ProbeOutcome::Refused)), [report(ProbeOutcome::Refused)]);
        assert_eq!(witness.handle(at(5), Input::Over(node())), []);
        assert_eq!((witness.next_at(), witness.handle(at(6), probed(ProbeOutcome::Refused))), (None, vec![]));
        witness.handle(at(7), look(false));
        assert_eq!(
            witness.handle(at(8), probed(ProbeOutcome::Answered)),
            [],
            "a doubt of our own that came to nothing"
        );
    }

    #[test]
    fn a_busy_node_is_reported_as_alive_until_it_falls_silent() {
        let mut witness = Witness::default();
        witness.handle(at(0), Input::Look { node: node(), service: run(), tell: false });
        for ms in [1_000, 2_000] {
            assert_eq!(
                witness.handle(at(ms), Input::Busy(node())),
                [report(ProbeOutcome::Answered), Output::Probe(node())]
            );
        }
        assert_eq!(witness.handle(at(3_000), probed(ProbeOutcome::Silent)), [report(ProbeOutcome::Silent)]);
        witness.handle(at(3_001), Input::Over(node()));
        assert_eq!(witness.handle(at(4_000), Input::Busy(node())), []);
    }

    #[test]
    fn a_restart_is_reported_under_the_previous_instance() {
        let mut witness = Witness::default();
        assert_eq!(witness.handle(at(0), observation(ProbeOutcome::OtherRun)), [report(ProbeOutcome::OtherRun)]);
        witness.handle(at(1), observation(ProbeOutcome::Refused));
        witness.handle(at(1001), Input::Timeout);
        assert_eq!(witness.handle(at(1002), probed(ProbeOutcome::OtherRun)), [report(ProbeOutcome::OtherRun)]);
        assert_eq!(witness.next_at(), None);
    }

    #[test]
    fn no_more_nodes_are_watched_than_a_ring_has() {
        let mut witness = Witness::default();
        for n in 0..=NODES_MAX {
            let input = Input::Observation {
                node: NodeId::parse(&format!("n{n}")).unwrap(),
                service: run(),
                outcome: ProbeOutcome::Silent,
            };
            assert_eq!(witness.handle(at(0), input).len(), usize::from(n < NODES_MAX));
        }
    }
}
