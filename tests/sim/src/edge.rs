//! Simulates an edge-gateway, with its publishers, its viewers and its replica of all live placements.

mod heartbeat;
mod liveness;
mod packager;
pub(crate) mod publisher;
mod pull;

use crate::{
    control::routes,
    exec::Sim,
    forward,
    net::{Fail, Proc},
    placements::Placements,
    srs::{self, No},
    world::{EPOCH_MS, KEYRING},
};
use cluster::claims::placement::Nodes;
use media::source::Liveness;
use placement::{Load, Policy, decide};
use proto::{
    EdgeId, NodeId, ServiceId, SessionId, StreamId,
    event::{Event, EventEnvelope},
    internal::{Credential, ProposedNode},
    node::{Membership, NodeReport, NodeState, ProbeOutcome},
    session::{Protocol, Role},
    ticket::{self, Scope, Ticket},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, OnceLock},
};

const REFRESH_MS: u64 = 3_000;
/// All placements are reloaded once in this many refreshes.
const WHOLE_EVERY: u64 = 20;
const CONTROL_MS: u64 = 3_000;
const NODE_MS: u64 = 6_000;
const UFRAG: &str = "0123456789abcdef";
const TICKET_MS: u64 = 30_000;

/// What one edge keeps in memory.
#[derive(Default)]
pub(crate) struct Edge {
    pub(crate) placements: Placements,
    pub(crate) membership: Membership,
    pub(crate) ring: Option<Nodes>,
    /// The number of the last event. The placements match it, unless events were missed.
    pub(crate) last_number: u64,
    pub(crate) missed: bool,
    /// Clients whose media goes through it: node, run, client.
    pub(crate) relays: Vec<(usize, ServiceId, u32)>,
    pub(crate) ingests: BTreeMap<SessionId, publisher::Ingest>,
    pub(crate) pulls: BTreeMap<StreamId, pull::Input>,
    /// The streams that it packages.
    pub(crate) packaged: BTreeMap<StreamId, media::hls::election::Term>,
    /// Instances that have failed this edge's probe.
    failed: BTreeSet<ServiceId>,
    liveness: Liveness,
}

fn id(e: usize) -> EdgeId {
    EdgeId::parse(&format!("e{e}")).expect("a letter and digits are an id")
}

/// Measures the edge's timers while it is overloaded. At other times they are punctual, and one sample per refresh is enough.
pub(crate) fn sample_overload(sim: &Sim, e: usize) {
    let task = sim.clone();
    sim.spawn(Proc::E(e), async move {
        while task.w().overloaded.contains(&Proc::E(e)) {
            liveness::sample_timer(&task, e).await;
        }
    });
}

pub(crate) fn start(sim: &Sim, e: usize) {
    {
        let mut w = sim.w();
        w.begin(Proc::E(e));
        let fresh = Edge { missed: true, ..Edge::default() };
        if e < w.edges.len() {
            w.edges[e] = fresh;
        } else {
            w.edges.push(fresh);
        }
    }
    sample_overload(sim, e);
    sim.spawn(Proc::E(e), pull::run(sim.clone(), e));
    sim.spawn(Proc::E(e), packager::start(sim.clone(), e));
    let task = sim.clone();
    sim.spawn(Proc::E(e), async move {
        let mut count = 0;
        let raw = task.w().broken == crate::Broken::EventsUnnumbered;
        loop {
            let whole = task.w().edges[e].missed || (count % WHOLE_EVERY == 0 && !(raw && count > 0));
            count = if refresh(&task, e, whole).await { count + 1 } else { 0 };
            liveness::record_delay(&task, e, task.now());
            let until = task.now() + REFRESH_MS;
            while task.now() < until && !(task.w().edges[e].missed && count > 0) {
                task.sleep(100).await;
            }
        }
    });
}

async fn refresh(sim: &Sim, e: usize, whole: bool) -> bool {
    let read = sim.redis(Proc::E(e), |redis, _| {
        let placements = whole.then(|| redis.placements.values().cloned().collect::<Vec<_>>());
        (redis.members.clone(), placements, redis.events)
    });
    let Ok((members, placements, events)) = read.await else {
        sim.w().edges[e].missed = true;
        return false;
    };
    if let Some(members) = members {
        learn(sim, e, members);
    }
    let mut w = sim.w();
    let raw = w.broken == crate::Broken::EventsUnnumbered;
    let edge = &mut w.edges[e];
    if let Some(placements) = placements {
        edge.placements.replace(placements.into_iter());
        edge.missed = false;
        edge.last_number = events;
    } else if events > edge.last_number && !raw {
        // An event was published but has not arrived. One that is still in flight shows up as a gap at the next
        // refresh.
        edge.missed = true;
    }
    true
}

fn learn(sim: &Sim, e: usize, members: Membership) {
    let gone: Vec<(usize, ServiceId, u32)> = {
        let mut w = sim.w();
        if members.version < w.edges[e].membership.version {
            return;
        }
        let fits = |id: &NodeId, service: &ServiceId| {
            members.members.iter().any(|member| {
                member.id == *id
                    && member.state != NodeState::Down
                    && member.service.as_ref().is_none_or(|run| run == service)
            })
        };
        let ids: Vec<NodeId> = w.nodes.iter().map(|node| node.id.clone()).collect();
        let edge = &mut w.edges[e];
        if edge.ring.is_none() || members.version > edge.membership.version {
            edge.ring = Nodes::of(&members).ok();
        }
        edge.membership = members.clone();
        // Publishers fail over instead.
        let is_push = |at: &At| edge.ingests.values().any(|ingest| ingest.push.as_ref() == Some(at));
        let (stay, gone) = edge.relays.drain(..).partition(|at| fits(&ids[at.0], &at.1) || is_push(at));
        edge.relays = stay;
        gone
    };
    cut(sim, &gone);
}

/// Stops the media of the clients that go through an edge.
pub(crate) fn cut(sim: &Sim, relays: &[(usize, ServiceId, u32)]) {
    let mut w = sim.w();
    let now = w.now;
    for (n, service, client) in relays {
        let node = &mut w.nodes[*n];
        if node.service == *service
            && let Some(client) = node.clients.get_mut(client)
        {
            client.silent_since.get_or_insert(now);
        }
    }
    w.dirty = true;
}

/// Handles an event from a control-api.
pub(crate) fn receive_event(sim: &Sim, e: usize, envelope: &EventEnvelope) {
    {
        let mut w = sim.w();
        let raw = w.broken == crate::Broken::EventsUnnumbered;
        let edge = &mut w.edges[e];
        if envelope.n > edge.last_number + 1 && !raw {
            edge.missed = true;
        }
        // As in the edge, a late event lowers the number, so that the next refresh notices if its successors are missing.
        edge.last_number = envelope.n;
        match &envelope.event {
            Event::StreamLive { placement, .. } => edge.placements.live(placement.clone()),
            Event::StreamEnded { stream, epoch, .. } => edge.placements.ended(stream, *epoch),
            Event::SessionClosed { id, .. } => {
                edge.ingests.entry(*id).and_modify(|ingest| ingest.closed = true);
            }
            Event::SessionOpened { .. }
            | Event::TokenRevoked { .. }
            | Event::StreamChanged { .. }
            | Event::KeyRevoked { .. }
            | Event::SecretsChanged
            | Event::MembersChanged { .. }
            | Event::NodeUp { .. }
            | Event::NodeDown { .. } => {}
        }
    }
    if matches!(envelope.event, Event::MembersChanged { .. } | Event::NodeDown { .. }) {
        let task = sim.clone();
        sim.spawn(Proc::E(e), async move {
            if !refresh(&task, e, false).await {
                task.w().seen("members not read");
            }
        });
    }
}

/// The ring's order for a stream, as this edge sees nodes and loads.
fn order(sim: &Sim, e: usize, stream: &StreamId) -> Vec<ProposedNode> {
    let w = sim.w();
    let edge = &w.edges[e];
    let Some(nodes) = &edge.ring else { return Vec::new() };
    let loads: BTreeMap<NodeId, Load> = nodes
        .ring
        .members()
        .iter()
        .map(|member| {
            let streams = u32::try_from(edge.placements.on_node(&member.id)).unwrap_or(u32::MAX);
            (member.id.clone(), Load { streams, ..Load::default() })
        })
        .collect();
    let decision = decide(&nodes.ring, &loads, stream.as_str().as_bytes(), &Policy::default());
    let run = |node: &NodeId| nodes.runs.get(node).cloned();
    decision
        .candidates
        .iter()
        .filter_map(|node| Some(ProposedNode { node: node.clone(), service: run(node)? }))
        .collect()
}

/// Identifies a client at its node.
pub(crate) type At = (usize, ServiceId, u32);

/// Sends a request to each control-api in turn until one has a result.
async fn ask_control<R: Clone, T: Send + 'static, F: Future<Output = Option<T>> + Send + 'static>(
    sim: &Sim,
    e: usize,
    request: R,
    handler: impl Fn(Sim, usize, R) -> F,
) -> Option<T> {
    for c in forward::order(sim) {
        let work = Box::pin(handler(sim.clone(), c, request.clone()));
        if let Ok(Some(response)) = sim.call(Proc::E(e), Proc::C(c), CONTROL_MS, work).await {
            return Some(response);
        }
    }
    None
}

/// Connects a WHEP viewer. The placement comes from the replica, or else from Redis, or else from a control-api.
pub(crate) async fn play(sim: Sim, e: usize, stream: StreamId) -> Option<At> {
    let known =
        sim.w().edges[e].placements.get(&stream).map(|placement| (placement.node.clone(), placement.service.clone()));
    let mut home = known;
    if home.is_none() {
        let read = sim.redis(Proc::E(e), |redis, _| redis.placements.get(&stream).cloned()).await;
        home = read.ok().flatten().map(|placement| (placement.node, placement.service));
    }
    if home.is_none() {
        for c in forward::order(&sim) {
            let asked =
                sim.call(Proc::E(e), Proc::C(c), CONTROL_MS, routes::route(sim.clone(), c, stream.clone())).await;
            if let Ok(Ok(found)) = asked {
                home = found;
                break;
            }
        }
    }
    let (node, service) = home?;
    let session = sim.w().session_id();
    let ticket = new_ticket(&sim, e, Role::Play, session, 0, Credential::Open)?;
    open(&sim, e, &node, &service, &stream, ticket).await
}

fn new_ticket(
    sim: &Sim,
    e: usize,
    role: Role,
    session: SessionId,
    epoch: u64,
    credential: Credential,
) -> Option<Ticket> {
    Some(Ticket {
        session,
        role,
        pull: false,
        protocol: if role == Role::Publish { Protocol::Webrtc } else { Protocol::Srt },
        expires_at: (EPOCH_MS + sim.now() + TICKET_MS) / 1_000,
        epoch,
        client: None,
        ufrag_hash: ticket::ufrag_hash(UFRAG),
        edge: id(e),
        credential: Some(credential),
    })
}

async fn open(
    sim: &Sim,
    e: usize,
    node: &NodeId,
    service: &ServiceId,
    stream: &StreamId,
    ticket: Ticket,
) -> Option<At> {
    let n = sim.w().node_index(node)?;
    let sealed = ticket.seal(&KEYRING.current, Scope { node, service, stream });
    let role = ticket.role;
    let param = format!("{}={sealed}&ice-ufrag={UFRAG}", ticket::PARAM);
    let entered = Arc::new(OnceLock::new());
    let task = sim.clone();
    let name = stream.clone();
    let there = Arc::clone(&entered);
    let run = service.clone();
    let life = sim.w().life(Proc::E(e));
    let opened = sim.call(Proc::E(e), Proc::N(n), NODE_MS, async move {
        // A ticket is good for one run only.
        if task.w().nodes[n].service != run {
            return Err(No::Refused);
        }
        let client = srs::come(task.clone(), n, name, role, param, &there).await?;
        // An edge that died meanwhile carries nothing, and a push has no media before the edge has the response.
        if role == Role::Publish || task.w().life(Proc::E(e)) != life {
            cut(&task, &[(n, run, client)]);
        }
        Ok(client)
    });
    match opened.await {
        Ok(Ok(client)) => {
            let at = (n, service.clone(), client);
            sim.w().edges[e].relays.push(at.clone());
            Some(at)
        }
        Ok(Err(_)) => None,
        Err(fail) => {
            if let Some(client) = entered.get().copied() {
                cut(sim, &[(n, service.clone(), client)]);
            }
            report(
                sim,
                e,
                node,
                service,
                if fail == Fail::Refused { ProbeOutcome::Refused } else { ProbeOutcome::Silent },
            );
            None
        }
    }
}

fn report(sim: &Sim, e: usize, node: &NodeId, service: &ServiceId, met: ProbeOutcome) {
    let task = sim.clone();
    let node = node.clone();
    let report = NodeReport { service: service.clone(), met };
    let edge = id(e);
    sim.spawn(Proc::E(e), async move {
        for c in forward::order(&task) {
            let there = task.clone();
            let edge = edge.clone();
            let node = node.clone();
            let report = report.clone();
            let work = async move { routes::report(&there, c, &edge, &node, report) };
            if task.call(Proc::E(e), Proc::C(c), CONTROL_MS, work).await.is_ok() {
                return;
            }
        }
    });
}
