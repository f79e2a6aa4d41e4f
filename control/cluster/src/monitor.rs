//! Monitors media nodes: probes those assigned to this process, cleans up after failed ones, and maintains the
//! membership.
//!
//! [`Monitor::run`] does this periodically. The other methods receive hooks, heartbeats, and reports from edges and
//! other control-apis.

pub mod fleet;
pub mod ports;

pub use crate::nodes::health_table::LastSeen;

use crate::{
    claims::{
        Claims,
        ports::{ClaimStore as _, StoreResult},
        records::LiveClaim,
    },
    connection::ConnectionId,
    hooks::journal::Journal,
    nodes::{
        health::{Cause, Input, Output, Witness},
        health_table::{END_AFTER_MS, HealthTable, Work},
    },
};
use fleet::Fleet;
use futures_util::{StreamExt as _, stream};
use ports::{ControlUnavailable, MonitorPorts, Observation};
use proto::{
    ClientId, EdgeId, NodeId, ServiceId,
    event::Event,
    node::{NodeReport, NodeState, ProbeOutcome},
    session::EndReason,
    srs::api::Client,
};
use std::{collections::HashSet, sync::Arc, time::Duration};
use tokio::{
    sync::Semaphore,
    time::{sleep, timeout},
};

/// How often the monitor runs without a wake-up.
const TICK: Duration = Duration::from_millis(100);
/// How long a new process waits for Redis before it decides node states. Redis may hold other probers' decisions.
const WAIT_FOR_REDIS_MS: u64 = 2_000;
/// How often the progress of moving a restarted node's publishers is checked.
const FAILOVER_CHECK_INTERVAL: Duration = Duration::from_millis(END_AFTER_MS);
/// Maximum concurrent probes for, and reports to, other control-apis.
const REQUESTS_MAX: usize = 32;

#[derive(Debug)]
pub struct Monitor<P> {
    ports: P,
    claims: Arc<Claims<P>>,
    health: Arc<HealthTable>,
    fleet: Arc<Fleet>,
    journal: Arc<Journal>,
    requests: Semaphore,
}

impl<P: MonitorPorts> Monitor<P> {
    pub fn new(
        ports: P,
        claims: Arc<Claims<P>>,
        health: Arc<HealthTable>,
        fleet: Arc<Fleet>,
        journal: Arc<Journal>,
    ) -> Self {
        Self { ports, claims, health, fleet, journal, requests: Semaphore::new(REQUESTS_MAX) }
    }

    /// Runs until it is dropped.
    pub async fn run(self: &Arc<Self>) {
        let began_ms = self.ports.unix_ms();
        loop {
            // Runs after a wake-up and after a timeout alike.
            timeout(TICK, self.health.wake.notified()).await.ok();
            self.turn(began_ms);
        }
    }

    fn turn(self: &Arc<Self>, began_ms: u64) {
        let now_ms = self.ports.unix_ms();
        let controls = &self.health.controls;
        let informed = controls.is_informed(now_ms);
        let may_probe = informed || now_ms.saturating_sub(began_ms) >= WAIT_FOR_REDIS_MS;
        let enrolled = self.ports.enrolled();
        if self.health.retain(&enrolled) {
            self.health.mark_dirty();
        }
        for node in &enrolled {
            let ours = may_probe && controls.is_ours(node, now_ms);
            if self.health.is_new_to(node, ours)
                && let Some(member) = self.fleet.member(node)
            {
                // A new prober starts from the previous prober's state.
                self.health.step(node, Input::ProberVerdict(member.state, member.service), now_ms);
            }
            if self.health.set_prober(node, ours, now_ms) {
                self.health.mark_dirty();
            }
            let checked = self.health.instance_of(node).is_some_and(|run| self.ports.is_checked(node, &run));
            self.feed(node, Input::Checked(checked), now_ms);
            if !informed {
                self.feed(node, Input::Disconnected, now_ms);
            }
            if ours {
                self.probe_if_due(node, now_ms, if informed { 1 } else { controls.known() });
                self.end_if_due(node, now_ms);
            }
        }
        if self.health.take_dirty() {
            let this = Arc::clone(self);
            // Bounded by the lock inside: one task writes and one waits.
            self.ports.spawn(async move { this.write_membership().await });
        }
    }

    /// Passes an input to a node's state machine, and executes its outputs.
    pub fn feed(self: &Arc<Self>, node: &NodeId, input: Input, now_ms: u64) {
        if let Input::Heartbeat(_) | Input::RelayedHeartbeat(_) = input {
            self.health.ensure(node);
        }
        let (outputs, silent_ms) = self.health.step(node, input, now_ms);
        for output in outputs {
            match output {
                Output::Changed { from, to, cause } => {
                    self.ports.observe(Observation::Changed(to, cause, silent_ms));
                    self.changed(node, from, to, cause);
                    if to == NodeState::Down {
                        let claims = Arc::clone(&self.claims);
                        let node = node.clone();
                        // One task per state change, so bounded by the rate of changes.
                        self.ports.spawn(async move { claims.begin_failover(&node, now_ms).await });
                    }
                }
                Output::NewInstance(service) => self.restarted(node, service, now_ms),
                Output::AskAnother => self.ask_another(node, now_ms),
                Output::EndOrphans => self.end_orphans(node),
                Output::Probe => {}
            }
        }
    }

    fn changed(&self, node: &NodeId, from: NodeState, to: NodeState, cause: Cause) {
        let before = from.as_str();
        let now = to.as_str();
        let why = cause.as_str();
        if matches!(to, NodeState::Suspect | NodeState::Down) {
            tracing::warn!(%node, from = before, to = now, why, "a media node's state changed");
        } else {
            tracing::info!(%node, from = before, to = now, why, "a media node's state changed");
        }
        self.health.mark_dirty();
        let event = match to {
            NodeState::Up if from == NodeState::Joining => Event::NodeUp { node: node.clone() },
            NodeState::Down => Event::NodeDown { node: node.clone() },
            NodeState::Joining if cause == Cause::Restarted => Event::NodeDown { node: node.clone() },
            NodeState::Up | NodeState::Joining | NodeState::Suspect => return,
        };
        let ports = self.ports.clone();
        // One task per state change, so bounded by the rate of changes.
        self.ports.spawn(async move { ports.publish_node_event(event).await });
    }

    /// Handles a new instance: the sessions of all other instances are lost.
    fn restarted(self: &Arc<Self>, node: &NodeId, service: ServiceId, now_ms: u64) {
        self.health.mark_dirty();
        self.report_restart(node, now_ms);
        let this = Arc::clone(self);
        let node = node.clone();
        // One task per instance, so bounded by the rate of restarts.
        self.ports.spawn(async move {
            this.claims.begin_failover(&node, now_ms).await;
            if let Err(error) = this.end_previous_instances(&node, &service).await {
                tracing::warn!(%error, %node, "cannot release a restarted node's claims; leaving them to reconciliation");
            }
        });
    }

    /// Ends what edges have not moved off the instances before `service`.
    async fn end_previous_instances(&self, node: &NodeId, service: &ServiceId) -> StoreResult<()> {
        loop {
            sleep(FAILOVER_CHECK_INTERVAL).await;
            if !self.claims.is_failing_over(node, |other| other != service, self.ports.unix_ms()).await? {
                break;
            }
        }
        // After another restart, the other instances would include the running one.
        let running = self.ports.probe(node).await.and_then(Result::ok).or_else(|| self.health.instance_of(node));
        if running.is_some_and(|running| running != *service) || self.journal.is_pending(&self.ports).await {
            return Ok(());
        }
        self.claims.end_other_instances(node, service).await
    }

    fn probe_if_due(self: &Arc<Self>, node: &NodeId, now_ms: u64, stretch: u64) {
        if !self.health.begin_probe(node, now_ms) {
            return;
        }
        let this = Arc::clone(self);
        let node = node.clone();
        // One task per node at a time, lasting at most a second.
        self.ports.spawn(async move {
            if let Some(answer) = this.ports.probe(&node).await {
                let outcome = answer.as_ref().map_or_else(|outcome| *outcome, |_| ProbeOutcome::Answered);
                if let Some(service) = answer.ok().or_else(|| this.health.instance_of(&node)) {
                    this.feed(&node, Input::Report(Witness::Prober, service, outcome), this.ports.unix_ms());
                }
            }
            this.health.end_probe(&node, this.ports.unix_ms(), stretch);
        });
    }
}

const CONCURRENCY: usize = 32;
/// A newer client may still be waiting for its hook.
const SETTLED_SECONDS: f64 = 3.0;

impl<P: MonitorPorts> Monitor<P> {
    /// Ends a failed node's claims and sessions in the background, with one task per node at a time.
    fn end_if_due(self: &Arc<Self>, node: &NodeId, now_ms: u64) {
        let Some(service) = self.health.begin_end(node, now_ms) else { return };
        let this = Arc::clone(self);
        let node = node.clone();
        self.ports.spawn(async move {
            if let Err(error) = this.end_after_failover(&node, &service, now_ms).await {
                tracing::warn!(%error, %node, "cannot end a lost node's sessions; will retry");
            }
            this.health.finish(&node, Work::End);
        });
    }

    async fn end_after_failover(&self, node: &NodeId, service: &ServiceId, now_ms: u64) -> StoreResult<()> {
        if self.claims.is_failing_over(node, |lost| lost == service, now_ms).await?
            || self.journal.is_pending(&self.ports).await
        {
            return Ok(());
        }
        self.claims.end_instance(node, service).await
    }

    /// Disconnects a recovered node's orphaned clients in the background.
    fn end_orphans(self: &Arc<Self>, node: &NodeId) {
        let Some(service) = self.health.begin(node, Work::EndOrphans) else { return };
        let this = Arc::clone(self);
        let node = node.clone();
        self.ports.spawn(async move {
            match this.end_orphans_of(&node, &service).await {
                Ok(count) => this.feed(&node, Input::Stale(count > 0), this.ports.unix_ms()),
                Err(error) => {
                    tracing::debug!(%node, %error, "cannot check a recovered node for orphaned clients yet")
                }
            }
            this.health.finish(&node, Work::EndOrphans);
        });
    }

    /// Disconnects the orphans, and returns their number.
    async fn end_orphans_of(
        &self,
        node: &NodeId,
        service: &ServiceId,
    ) -> Result<usize, Box<dyn std::error::Error + Send + Sync>> {
        let live = self.ports.store().live(Some(node)).await?;
        let clients = self.ports.clients(node, service).await?;
        let client = |client| ConnectionId { node: node.clone(), service: service.clone(), client };
        let orphans: Vec<ConnectionId> = orphaned(&clients, &live, service).into_iter().map(client).collect();
        if orphans.is_empty() {
            return Ok(0);
        }
        tracing::warn!(%node, clients = orphans.len(), "disconnecting orphaned clients of a recovered node");
        let reason = EndReason::NodeLost;
        // Through the queue, which already has some of them: SRS crashes if a client is ended twice.
        self.claims.kicks.enqueue(&orphans, reason.as_str()).await?;
        let gone = |client| async move {
            self.claims.kicks.wait_gone(client).await;
            self.ports.close_client(client, reason).await;
        };
        stream::iter(&orphans).for_each_concurrent(CONCURRENCY, gone).await;
        Ok(orphans.len())
    }

    /// Asks the next control-api to probe a node, in the background, with one request per node at a time.
    fn ask_another(self: &Arc<Self>, node: &NodeId, now_ms: u64) {
        let order = self.health.controls.order(node, now_ms);
        let Some((control, url)) = order.into_iter().find_map(|(id, url)| Some((id, url?))) else { return };
        let Some(service) = self.health.begin(node, Work::AskAnother) else { return };
        let this = Arc::clone(self);
        let node = node.clone();
        self.ports.spawn(async move {
            match this.ports.request_probe(&control, &url, &node, service).await {
                Ok(Some(NodeReport { service, met })) => {
                    this.ports.observe(Observation::Reported("control", met));
                    let report = Input::Report(Witness::Control(control), service, met);
                    this.feed(&node, report, this.ports.unix_ms());
                }
                Ok(None) => {}
                Err(ControlUnavailable) => this.health.controls.missed(&control),
            }
            this.health.finish(&node, Work::AskAnother);
        });
    }

    /// Probes a node for another control-api. `None` if its address is unknown or too many probes are in flight.
    pub async fn probe_for_another(&self, node: &NodeId, service: proto::ServiceId) -> Option<NodeReport> {
        let _permit = self.requests.try_acquire().ok()?;
        let met = match self.ports.probe(node).await? {
            Ok(answered) if answered == service => ProbeOutcome::Answered,
            Ok(_) => ProbeOutcome::OtherRun,
            Err(outcome) => outcome,
        };
        Some(NodeReport { service, met })
    }

    /// Handles an edge's report, and forwards it to the node's prober unless it was already forwarded.
    pub fn reported(self: &Arc<Self>, node: &NodeId, edge: &EdgeId, report: NodeReport, forwarded: bool) {
        let now_ms = self.ports.unix_ms();
        self.ports.observe(Observation::Reported("edge", report.met));
        let input = Input::Report(Witness::Edge(edge.clone()), report.service.clone(), report.met);
        self.feed(node, input, now_ms);
        if !forwarded {
            self.forward(node, edge.clone(), report, now_ms);
        }
    }

    /// Tells the node's prober that this process saw a new instance.
    fn report_restart(self: &Arc<Self>, node: &NodeId, now_ms: u64) {
        if let Some((service, by)) = self.health.instance_of(node).zip(self.health.controls.caller()) {
            self.forward(node, by, NodeReport { service, met: ProbeOutcome::OtherRun }, now_ms);
        }
    }

    fn forward(self: &Arc<Self>, node: &NodeId, by: EdgeId, report: NodeReport, now_ms: u64) {
        let prober = self.health.controls.order(node, now_ms).into_iter().next();
        let Some((control, Some(url))) = prober else { return };
        let this = Arc::clone(self);
        let node = node.clone();
        self.ports.spawn(async move {
            // Shares the limit on probes. A dropped report is repeated a second later.
            let Ok(_permit) = this.requests.try_acquire() else { return };
            if this.ports.forward_report(&control, &url, &node, &by, report).await.is_err() {
                this.health.controls.missed(&control);
            }
        });
    }
}

/// Publishers that own no claim, and players of streams whose publisher is not here. Clients newer than
/// [`SETTLED_SECONDS`] are skipped.
fn orphaned(clients: &[Client], held: &[LiveClaim], service: &ServiceId) -> Vec<ClientId> {
    let here = || held.iter().filter(|held| held.from.service == *service);
    let owners: HashSet<&str> = here().map(|held| held.from.client.as_str()).collect();
    let streams: HashSet<&str> = here().map(|held| held.stream.as_str()).collect();
    let stream = |client: &Client| {
        let name = client.url.strip_prefix("/live/")?;
        Some(streams.contains(name.split('.').next()?))
    };
    let fits = |client: &Client| match client.publish {
        true => owners.contains(client.id.as_str()),
        false => stream(client).unwrap_or(false),
    };
    let stale = clients.iter().filter(|client| client.alive >= SETTLED_SECONDS && !fits(client));
    stale.filter_map(|client| ClientId::parse(&client.id).ok()).collect()
}
