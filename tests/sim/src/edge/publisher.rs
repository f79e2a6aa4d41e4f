//! A WHIP publisher at its edge: standby, push, silence reports and the final DELETE. The real [`Source`] and [`Silence`] decide.

use super::{At, ask_control, cut, heartbeat, liveness::probe, new_ticket, open, order};
use crate::{
    Broken, check,
    control::{ports::claims, routes},
    exec::{Sim, millis},
    net::Proc,
    srs::{self, Closer},
};
use cluster::claims::{records::GrantedClaim, service::ReserveError};
use media::source::{Action, Instance, Monitor, Route, Silence, SilenceChange, Source};
use proto::{
    SessionId, StreamId,
    internal::{
        ReleaseRequest, ReserveRequest, STANDBY_INTERVAL, SilenceReport, StandbyAnswer, StandbyRequest, StandbyState,
    },
    node::NodeState,
    session::{EndReason, Role},
};
use std::net::Ipv4Addr;

const POLL_INTERVAL_MS: u64 = 100;
/// A node is probed when the edge has read nothing from it for this long.
const NODE_SILENCE_MS: u64 = 200;
/// The edge disconnects an encoder that has sent nothing for this long.
const ENCODER_TIMEOUT_MS: u64 = 10_000;
const DELETE_TIMEOUT_MS: u64 = 2_000;

/// An encoder's connection to its edge.
pub(crate) struct Ingest {
    pub(crate) stream: StreamId,
    /// The encoder has stopped sending, but is still connected.
    pub(crate) paused_since: Option<u64>,
    /// For the checks: when the encoder last failed to send to a node.
    stalled_at: Option<u64>,
    /// Why the encoder has disconnected.
    pub(crate) disconnected: Option<EndReason>,
    /// The cluster has ended the session.
    pub(crate) closed: bool,
    /// The connection to the node; `None` on standby.
    pub(super) push: Option<At>,
    silence: Silence,
    /// On standby: the publisher that it watches.
    pub(super) monitor: Option<(SessionId, Monitor)>,
}

impl Ingest {
    pub(super) const fn is_sending(&self) -> bool {
        self.paused_since.is_none() && !self.closed && self.disconnected.is_none()
    }
}

struct Publisher {
    sim: Sim,
    e: usize,
    request: ReserveRequest,
}

#[derive(PartialEq, Eq)]
enum Rejected {
    Busy,
    Failed,
}

/// Accepts an encoder's connection. It stays in the edge's `ingests` until it is rejected or ends.
pub(crate) fn accept(sim: &Sim, e: usize, request: ReserveRequest) {
    let stream = request.stream.clone();
    let silence = Silence::default();
    let ingest = Ingest {
        stream,
        paused_since: None,
        stalled_at: None,
        disconnected: None,
        closed: false,
        push: None,
        silence,
        monitor: None,
    };
    sim.w().edges[e].ingests.insert(request.session, ingest);
    let publisher = Publisher { sim: sim.clone(), e, request };
    sim.spawn(Proc::E(e), async move {
        tokio::select! {
            biased;
            () = Box::pin(publisher.run()) => {}
            () = publisher.report_silence() => {}
        }
        publisher.sim.w().edges[e].ingests.remove(&publisher.request.session);
    });
}

impl Route for Publisher {
    fn keeps(&self, Instance { node, service }: &Instance) -> bool {
        let w = self.sim.w();
        let edge = &w.edges[self.e];
        let member = edge.membership.members.iter().find(|member| member.id == *node);
        let is_usable = member.is_none_or(|member| {
            member.state != NodeState::Down
                && !member.evicts
                && member.service.as_ref().is_none_or(|run| run == service)
        });
        is_usable && !edge.failed.contains(service)
    }

    fn candidates(&self) -> Vec<Instance> {
        order(&self.sim, self.e, &self.request.stream).into_iter().filter(|node| self.keeps(node)).collect()
    }
}

impl Publisher {
    fn ingest<T>(&self, access: impl FnOnce(&mut Ingest) -> T) -> T {
        access(self.sim.w().edges[self.e].ingests.get_mut(&self.request.session).expect("it outlives its task"))
    }

    fn is_open(&self) -> bool {
        self.ingest(|ingest| !ingest.closed && ingest.disconnected.is_none())
    }

    fn note(&self, what: &'static str) {
        let push = self.ingest(|ingest| ingest.push.clone());
        let mut w = self.sim.w();
        w.seen(what);
        w.note(|| {
            format!("edge {}: {} session {}: {what}, {push:?}", self.e, self.request.stream, self.request.session)
        });
    }

    async fn run(&self) {
        let started = match self.go_live(None).await {
            Err(Rejected::Busy) => tokio::select! {
                biased;
                started = self.stand_by() => started,
                () = heartbeat::watch(&self.sim, self.e, self.request.session) => None,
            },
            result => result.ok(),
        };
        if let Some((instance, epoch)) = started {
            self.note("published");
            self.push(instance, epoch).await;
            self.unpublish().await;
        }
    }

    async fn go_live(&self, replaces: Option<SessionId>) -> Result<(Instance, u64), Rejected> {
        let request = ReserveRequest { nodes: self.candidates(), replaces, ..self.request.clone() };
        let reserved =
            ask_control(&self.sim, self.e, request.clone(), async |sim, c, request| {
                match routes::reserve(sim, c, request).await {
                    Ok(taken) => Some(Ok(taken)),
                    Err(ReserveError::Busy { .. }) => Some(Err(Rejected::Busy)),
                    Err(ReserveError::Store(_) | ReserveError::Ring(_)) => None,
                    Err(_) => Some(Err(Rejected::Failed)),
                }
            });
        let GrantedClaim { node, service, epoch } = reserved.await.ok_or(Rejected::Failed)??;
        let instance = Instance { node, service };
        let hangs_up = srs::has_leftover(&self.sim.w(), &instance.node, &request.stream);
        if self.connect(&instance, epoch).await {
            return Ok((instance, epoch));
        }
        let refused_by = hangs_up.then_some((instance.node, instance.service));
        let release = ReleaseRequest { stream: request.stream, session: request.session, epoch, refused_by };
        ask_control(&self.sim, self.e, release, routes::release).await;
        Err(Rejected::Failed)
    }

    /// Publishes at a node. Media then flows there instead of to the previous node.
    async fn connect(&self, Instance { node, service }: &Instance, epoch: u64) -> bool {
        let sim = &self.sim;
        let ReserveRequest { stream, session, credential, .. } = &self.request;
        let Some(ticket) = new_ticket(sim, self.e, Role::Publish, *session, epoch, credential.clone()) else {
            return false;
        };
        let Some(at) = open(sim, self.e, node, service, stream, ticket).await else { return false };
        // A takeover that began during a stall can complete after a failover.
        let stalled_at = self.ingest(|ingest| ingest.stalled_at);
        let (n, _, client) = &at;
        if let Some(client) = sim.w().nodes[*n].clients.get_mut(client) {
            client.stalled_at = stalled_at;
        }
        let previous = self.ingest(|ingest| ingest.push.replace(at));
        cut(sim, previous.as_slice());
        self.forward_media();
        true
    }

    /// Returns whether the encoder is sending.
    fn forward_media(&self) -> bool {
        let (sending, push) = self.ingest(|ingest| (ingest.is_sending(), ingest.push.clone()));
        if let Some(at) = push {
            srs::set_receiving(&mut self.sim.w(), &at, sending);
            if !sending {
                let now = self.sim.now();
                self.ingest(|ingest| ingest.stalled_at = Some(now));
            }
        }
        sending
    }

    async fn stand_by(&self) -> Option<(Instance, u64)> {
        self.renew(StandbyState::Connecting).await.filter(|answer| *answer != StandbyAnswer::End)?;
        self.note(if self.request.backup { "backup on standby" } else { "primary on standby" });
        let mut dead_air = check::failover::DeadAir::default();
        while self.is_open() {
            let ready = self.ingest(|ingest| ingest.silence.is_receiving());
            dead_air.observe(&mut self.sim.w(), &self.request.stream, ready);
            match self.renew(if ready { StandbyState::Ready } else { StandbyState::Silent }).await {
                Some(StandbyAnswer::End) => return None,
                Some(StandbyAnswer::TakeOver { replaces }) => {
                    if self.monitor(|monitor| monitor.accepts_takeover(replaces.is_none())) != Some(false)
                        && let Ok(started) = self.go_live(replaces).await
                    {
                        self.note(if self.monitor(Monitor::is_twin) == Some(true) {
                            "twin took over"
                        } else {
                            "standby took over"
                        });
                        return Some(started);
                    }
                }
                Some(StandbyAnswer::Wait) | None => {}
            }
            let due = self.sim.now() + millis(STANDBY_INTERVAL);
            let stalled = self.stalled();
            while self.sim.now() < due && self.stalled() == stalled {
                self.sim.timer(Proc::E(self.e), POLL_INTERVAL_MS).await;
            }
        }
        self.renew(StandbyState::Closed).await;
        None
    }

    fn monitor<T>(&self, read: impl FnOnce(&Monitor) -> T) -> Option<T> {
        self.ingest(|ingest| ingest.monitor.as_ref().map(|(_, monitor)| read(monitor)))
    }

    fn stalled(&self) -> Option<SessionId> {
        self.ingest(|ingest| {
            ingest.monitor.as_ref().and_then(|(publisher, monitor)| monitor.failure().map(|_| *publisher))
        })
    }

    async fn renew(&self, state: StandbyState) -> Option<StandbyAnswer> {
        let ReserveRequest { stream, session, edge, protocol, credential, backup, .. } = self.request.clone();
        let twin = self.monitor(Monitor::is_twin) == Some(true);
        let stalled = self.stalled();
        let client = Ipv4Addr::LOCALHOST.into();
        let request =
            StandbyRequest { stream, session, edge, protocol, credential, client, backup, state, twin, stalled };
        ask_control(&self.sim, self.e, request, async |sim, c, request| claims(&sim, c).standby(&request).await.ok())
            .await
    }

    async fn push(&self, mut instance: Instance, mut epoch: u64) {
        let sim = &self.sim;
        let mut source = Source::push(sim.elapsed(), instance.clone());
        while self.is_open() {
            match source.poll(sim.elapsed(), self) {
                Action::Connect(next) => {
                    if source.is_connected() {
                        check::failover::leaves(&mut sim.w(), &self.request.stream, &instance);
                    }
                    epoch += 1;
                    if self.connect(&next, epoch).await {
                        self.note("failover");
                        source.connected(sim.elapsed(), next.clone());
                        instance = next;
                    } else {
                        self.check_session().await;
                    }
                }
                Action::Wait(_) if !source.is_connected() => sim.timer(Proc::E(self.e), POLL_INTERVAL_MS).await,
                Action::Wait(_) => {
                    if self.loses_connection(&instance).await {
                        source.disconnected(sim.elapsed());
                    }
                }
                Action::End => return self.note("failover found no node"),
            }
        }
    }

    /// Watches the node for one interval. An overloaded edge reads late, which looks like silence.
    async fn loses_connection(&self, instance: &Instance) -> bool {
        let sim = &self.sim;
        let edge = Proc::E(self.e);
        let last_read = self.sim.now();
        sim.timer(edge, POLL_INTERVAL_MS).await;
        let Some((n, service, client)) = self.ingest(|ingest| ingest.push.clone()) else { return true };
        let reachable = sim.w().linked(edge, Proc::N(n));
        let lost = reachable && !sim.w().is_connected(n, &service, client);
        if (lost || !reachable || sim.now() - last_read >= NODE_SILENCE_MS) && self.keeps(instance) {
            probe(sim, self.e, instance).await;
        }
        if lost && self.keeps(instance) {
            self.check_session().await;
        }
        lost
    }

    /// A node also closes the connection of a publisher that was kicked, which must not fail over.
    async fn check_session(&self) {
        let closed = ask_control(&self.sim, self.e, self.request.session, async |sim, c, session| {
            Some(claims(&sim, c).current_session(session).await.is_none_or(|session| session.closed_at.is_some()))
        });
        if closed.await == Some(true) {
            self.ingest(|ingest| ingest.closed = true);
        }
    }

    async fn unpublish(&self) {
        self.note("unpublished");
        let (push, reason) = self.ingest(|ingest| (ingest.push.take(), ingest.disconnected));
        cut(&self.sim, push.as_slice());
        let Some(((n, _, client), reason)) = push.zip(reason) else { return };
        let granted =
            ask_control(&self.sim, self.e, (self.request.session, reason), async |sim, c, (session, reason)| {
                claims(&sim, c).begin_ending(session, reason).await.ok()
            });
        let closer = match granted.await {
            Some(false) if self.sim.w().broken != Broken::DeleteUnarbitrated => return self.note("DELETE refused"),
            Some(_) => Closer::Arbitrated,
            None => Closer::DuringOutage,
        };
        let node = self.sim.clone();
        let delete = async move { srs::close(&node, n, client, closer) };
        if self.sim.call(Proc::E(self.e), Proc::N(n), DELETE_TIMEOUT_MS, delete).await.is_err() {
            self.note("DELETE failed");
        }
    }

    /// Never returns.
    async fn report_silence(&self) {
        let sim = &self.sim;
        let muted = self.sim.w().broken == Broken::SilenceUnreported;
        loop {
            sim.timer(Proc::E(self.e), millis(Silence::SAMPLE_INTERVAL)).await;
            let sending = self.forward_media();
            let change = self.ingest(|ingest| {
                if ingest.paused_since.is_some_and(|since| sim.now() - since >= ENCODER_TIMEOUT_MS) {
                    ingest.disconnected.get_or_insert(EndReason::ConnectionLost);
                }
                // Every encoder sends at least one frame.
                ingest.silence.sample(sending || !ingest.silence.has_started());
                if ingest.push.is_some() && !muted { ingest.silence.report() } else { None }
            });
            let silent_ms = match change {
                Some(SilenceChange::Silent(duration)) => u32::try_from(duration.as_millis()).ok(),
                Some(SilenceChange::Resumed) => None,
                None => continue,
            };
            let report =
                SilenceReport { stream: self.request.stream.clone(), session: self.request.session, silent_ms };
            let sent = ask_control(sim, self.e, report, async |sim, c, report| {
                claims(&sim, c).report_silence(&report).await.ok()
            });
            if sent.await.is_some() {
                self.ingest(|ingest| ingest.silence.delivered());
                self.note(if silent_ms.is_some() { "silence reported" } else { "media resumed" });
            }
        }
    }
}
