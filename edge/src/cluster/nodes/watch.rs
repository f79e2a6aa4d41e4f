//! Polls the nodes of `SRS_UPSTREAM`, and probes failing nodes as [`Witness`] decides.

use super::{
    Keeper,
    table::names,
    witness::{Input, Output, Witness},
};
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
    NodeId,
    node::{NodeReport, ProbeOutcome},
};
use std::{collections::BTreeMap, time::Duration};
use tokio::{sync::mpsc, time::Instant};
use tokio_util::sync::CancellationToken;

/// How often `SRS_UPSTREAM` nodes are asked for their version, which shows their id, instance and reachability. Other
/// members are not polled.
const POLL_INTERVAL: Duration = Duration::from_secs(2);
/// The timeout of a probe and of a poll.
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
        let witness = Witness::default();
        let calls = FuturesUnordered::new();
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
        let keeper = self.keeper.clone();
        let srs = self.srs.clone();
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
    if keeper.take_out_of_use(node, outcome) {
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
                    let node = answer.id;
                    let before = answer.before;
                    let outcome = if before.is_some() { ProbeOutcome::OtherRun } else { ProbeOutcome::Answered };
                    nodes.tell_watch(Input::Observation { node, service: before.unwrap_or(answer.service), outcome });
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
