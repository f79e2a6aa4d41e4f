//! Asks nodes: each of `SRS_UPSTREAM` now and then, and those in trouble as [`Witness`] says. Holds no rules.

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

/// Between two rounds of asking the nodes of `SRS_UPSTREAM` for their version: that tells their id, their run and that they answer. Members are not
/// polled.
const POLL_EVERY: Duration = Duration::from_secs(2);
/// How long a node may take.
const WITHIN: Duration = Duration::from_secs(1);
/// When nothing is to be looked at.
const IDLE: Duration = Duration::from_secs(3600);

/// One call that ended.
enum Done {
    Probed(NodeId, ProbeOutcome),
    Reported(NodeId),
}

/// Looks at nodes in trouble and tells of them. Bounds: one look and one report a node under way, one report waiting.
pub struct Watch {
    keeper: Keeper,
    srs: SrsClient,
    control: Control,
    inbox: mpsc::Receiver<Input>,
    witness: Witness,
    started: Instant,
    calls: FuturesUnordered<BoxFuture<'static, Done>>,
    /// Nodes that are being told of, with what is to be told next.
    telling: BTreeMap<NodeId, Option<NodeReport>>,
}

proto::debug_fields!(Watch { witness });

impl Watch {
    /// Hears what is met from `inbox`.
    pub fn new(keeper: Keeper, srs: SrsClient, control: Control, inbox: mpsc::Receiver<Input>) -> Self {
        let (witness, calls) = (Witness::default(), FuturesUnordered::new());
        Self { keeper, srs, control, inbox, witness, started: Instant::now(), calls, telling: BTreeMap::new() }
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
                    Done::Probed(node, outcome) => Input::Probed { node, outcome },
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
        self.calls.push(async move { Done::Probed(node.clone(), look(&keeper, &srs, &node).await) }.boxed());
    }

    fn report(&mut self, node: NodeId, report: NodeReport) {
        if !self.keeper.nodes.look(|table| table.is_member(&node)) {
            return;
        }
        if let Some(next) = self.telling.get_mut(&node) {
            *next = Some(report);
            return;
        }
        self.telling.insert(node.clone(), None);
        self.keeper.metrics.nodes.reports.with_label_values(&[report.met.as_str()]).inc();
        tracing::info!(node = %node, service = %report.service, outcome = ?report.met, "telling control-api of a media node");
        let control = self.control.clone();
        let tell = async move {
            if let Err(error) = control.report(&node, &report).await {
                tracing::debug!(node = %node, %error, "no control-api took a report");
            }
            Done::Reported(node)
        };
        self.calls.push(tell.boxed());
    }

    fn reported(&mut self, node: NodeId) {
        if let Some(Some(next)) = self.telling.remove(&node) {
            self.report(node, next);
        }
    }
}

/// Asks a node who it is, and lets streams and table know.
async fn look(keeper: &Keeper, srs: &SrsClient, node: &NodeId) -> ProbeOutcome {
    // Gone from the table: nobody waits for the answer.
    let Some(at) = keeper.nodes.get(node) else { return ProbeOutcome::Answered };
    let outcome = match srs.versions(&at.api, WITHIN).await {
        Ok(versions) => match names(&versions).filter(|(id, _)| id == node) {
            Some((_, service)) => {
                if let Some(answer) = keeper.nodes.change(|table| table.answers(node, &service)) {
                    keeper.record_answer(&answer);
                }
                let same = at.service.is_none_or(|expected| expected == service);
                return if same { ProbeOutcome::Answered } else { ProbeOutcome::OtherRun };
            }
            None => {
                tracing::error!(node = %node, "another server answers at a media node's address");
                ProbeOutcome::Silent
            }
        },
        Err(error) => outcome(error),
    };
    if keeper.nodes.change(|table| table.fails(node, outcome)) {
        keeper.streams.node_doubted(node);
        keeper.count();
        tracing::warn!(node = %node, ?outcome, "media node does not answer; it is not used until it does");
    }
    outcome
}

/// What a failed call tells of its node.
fn outcome(error: SrsError) -> ProbeOutcome {
    if error == SrsError::NotListening { ProbeOutcome::Refused } else { ProbeOutcome::Silent }
}

/// Asks all nodes of the setting once, side by side; takes at most a second.
pub async fn round(keeper: &Keeper, srs: &SrsClient) {
    let nodes = &keeper.nodes;
    let asked = nodes.look(super::NodeTable::to_poll);
    let answers = join_all(asked.iter().map(|(_, api)| srs.versions(api, WITHIN))).await;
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
                    && keeper.failed(&id, &service, outcome(error))
                {
                    tracing::warn!(api = %api, %error, "media node does not answer: {error}");
                }
            }
        }
    }
    keeper.count();
}

/// Asks for ever, until `stop`.
pub async fn poll(keeper: Keeper, srs: SrsClient, stop: CancellationToken) {
    let mut ticks = tokio::time::interval(POLL_EVERY);
    ticks.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let forever = async {
        loop {
            ticks.tick().await;
            round(&keeper, &srs).await;
        }
    };
    stop.run_until_cancelled(forever).await;
}

/// Time since the edge started. A plain number, so that tests can write it down.
pub type Mono = Duration;

/// Between two looks at a node, and between two reports of it.
pub const EVERY: Duration = Duration::from_secs(1);
/// Nodes looked at at once at most: as many as a ring has.
pub const NODES_MAX: usize = placement::MEMBERS_MAX;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Input {
    /// How a request to a node ended, whose run was thought to be `service`.
    Observation { node: NodeId, service: ServiceId, outcome: ProbeOutcome },
    /// Somebody misses the node, or a request ended in a way that may mean this: have a look, and with `tell` say so also when it answers.
    Look { node: NodeId, service: ServiceId, tell: bool },
    /// The answer to [`Output::Probe`].
    Probed { node: NodeId, outcome: ProbeOutcome },
    /// The cluster says that it is gone, or has another run: nothing is left to be found out.
    Over(NodeId),
    /// The deadline of [`Witness::next_at`] passed.
    Timeout,
}

/// What the shell must do.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Output {
    /// Ask the node who it is, and give the answer back as [`Input::Probed`], in any case.
    Probe(NodeId),
    Report(NodeId, NodeReport),
}

#[derive(Debug)]
struct Watched {
    service: ServiceId,
    /// When to look again; `None` while a look is under way.
    look_at: Option<Mono>,
    reported_at: Option<Mono>,
    /// Say so when it answers.
    tell_good: bool,
}

/// The nodes that are looked at.
#[derive(Debug, Default)]
pub struct Witness {
    watched: BTreeMap<NodeId, Watched>,
}

impl Witness {
    /// Applies one input and returns everything to do about it.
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
                if let Some(watched) = self.watch(&node, service, Some(now + EVERY)) {
                    bad(now, &node, watched, outcome, &mut out);
                }
            }
            Input::Look { node, service, tell } => {
                let known = self.watched.contains_key(&node);
                if let Some(watched) = self.watch(&node, service, None) {
                    watched.tell_good |= tell;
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
                    watched.look_at = Some(now + EVERY);
                    bad(now, &node, watched, outcome, &mut out);
                }
            }
            Input::Over(node) => drop(self.watched.remove(&node)),
            Input::Timeout => {
                for (node, watched) in &mut self.watched {
                    if watched.look_at.is_some_and(|at| now >= at) {
                        watched.look_at = None;
                        out.push(Output::Probe(node.clone()));
                    }
                }
            }
        }
        out
    }

    /// When the next look is due.
    pub fn next_at(&self) -> Option<Mono> {
        self.watched.values().filter_map(|watched| watched.look_at).min()
    }

    fn watch(&mut self, node: &NodeId, service: ServiceId, look_at: Option<Mono>) -> Option<&mut Watched> {
        if self.watched.len() >= NODES_MAX && !self.watched.contains_key(node) {
            return None;
        }
        let fresh = || Watched { service, look_at, reported_at: None, tell_good: false };
        Some(self.watched.entry(node.clone()).or_insert_with(fresh))
    }

    /// The node answered, under the run that was expected or another one.
    fn settled(&mut self, node: &NodeId, service: Option<ServiceId>, outcome: ProbeOutcome, out: &mut Vec<Output>) {
        let watched = self.watched.remove(node);
        let owed = watched.as_ref().is_some_and(|watched| watched.tell_good) || outcome == ProbeOutcome::OtherRun;
        if let Some(service) = watched.map(|watched| watched.service).or(service)
            && owed
        {
            out.push(Output::Report(node.clone(), NodeReport { service, met: outcome }));
        }
    }
}

fn bad(now: Mono, node: &NodeId, watched: &mut Watched, outcome: ProbeOutcome, out: &mut Vec<Output>) {
    if watched.reported_at.is_none_or(|at| now >= at + EVERY) {
        watched.reported_at = Some(now);
        watched.tell_good = true;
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
    fn a_node_that_somebody_misses_is_probed_at_once_and_the_result_is_reported() {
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
