//! Models media nodes with the behaviour of SRS. It takes a stream's name before it sends the hook, keeps a refused
//! WHIP session until it times out, never retries a hook, and loses all state when its process ends.

use crate::{edge::At, exec::Sim, forward, net::Proc, world::World};
use cluster::connection::ConnectionId;
use proto::{
    ClientId, NodeId, ServiceId, StreamId,
    session::Role,
    srs::{
        hook::{APP, Action, Hook},
        param::Param,
    },
    ticket,
};
use std::{collections::BTreeMap, sync::OnceLock};

/// How long SRS keeps a session that sends nothing (`stun_timeout`).
pub(crate) const SILENT_MS: u64 = 30_000;
/// How long SRS takes to close a WebRTC session.
const TEARDOWN_MS: u64 = 30;

#[derive(Debug)]
pub(crate) struct Node {
    pub(crate) id: NodeId,
    pub(crate) service: ServiceId,
    /// When its process began.
    pub(crate) began: u64,
    pub(crate) clients: BTreeMap<u32, Client>,
    pub(crate) names: BTreeMap<StreamId, u32>,
}

/// One client of a node.
#[derive(Debug, Clone)]
pub(crate) struct Client {
    pub(crate) stream: StreamId,
    pub(crate) role: Role,
    /// Its credential: an edge's ticket, or its own stream key or token.
    pub(crate) param: String,
    pub(crate) accepted: bool,
    pub(crate) has_lost_hook: bool,
    pub(crate) since: u64,
    /// It no longer sends, because the process that carried its media is gone.
    pub(crate) silent_since: Option<u64>,
    /// When its encoder was last seen stalled.
    pub(crate) stalled_at: Option<u64>,
    closing: Option<Closer>,
}

/// Who closes a session through the node's API.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Closer {
    /// control-api, or an edge that has had its response.
    Arbitrated,
    /// An edge that could not reach the kick queue.
    DuringOutage,
}

/// A hook as SRS posts it.
fn hook_of(action: Action, from: &ConnectionId, stream: &StreamId, param: &str) -> Hook {
    Hook {
        action,
        client_id: from.client.to_string(),
        server_id: from.node.to_string(),
        service_id: from.service.to_string(),
        ip: String::new(),
        vhost: String::new(),
        app: APP.to_owned(),
        stream: stream.to_string(),
        param: param.to_owned(),
        // Edges push by WebRTC, whose refused sessions remain. Clients that connect directly use SRT.
        tc_url: if is_direct(param) { "srt://node/live".to_owned() } else { String::new() },
        stream_url: String::new(),
        page_url: String::new(),
    }
}

fn is_direct(param: &str) -> bool {
    Param::new(param).get(ticket::PARAM).is_none()
}

/// Why a client was not admitted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum No {
    /// SRS refused it, because the stream's name is taken.
    Name,
    Refused,
    /// It was kicked, or the node died, before it was admitted.
    Gone,
}

pub(crate) fn client_id(client: u32) -> Option<ClientId> {
    ClientId::parse(&format!("c{client}")).ok()
}

pub(crate) fn client_number(client: &ClientId) -> Option<u32> {
    client.as_str().get(1..)?.parse().ok()
}

impl Node {
    pub(crate) fn owner(&self, client: u32) -> Option<ConnectionId> {
        Some(ConnectionId { node: self.id.clone(), service: self.service.clone(), client: client_id(client)? })
    }
}

fn enter(w: &mut World, n: usize, stream: &StreamId, role: Role, param: &str, now: u64) -> Result<u32, No> {
    if role == Role::Publish && w.nodes[n].names.contains_key(stream) {
        return Err(No::Name);
    }
    w.clients += 1;
    let id = w.clients;
    let node = &mut w.nodes[n];
    if role == Role::Publish {
        node.names.insert(stream.clone(), id);
    }
    let stream = stream.clone();
    let param = param.to_owned();
    node.clients.insert(
        id,
        Client {
            stream,
            role,
            param,
            accepted: false,
            has_lost_hook: false,
            since: now,
            silent_since: None,
            stalled_at: None,
            closing: None,
        },
    );
    w.dirty = true;
    Ok(id)
}

/// Connects a client. This runs at the node.
///
/// `entered` gets the client's number as soon as it has one, for a caller that receives no response.
pub(crate) async fn come(
    sim: Sim,
    n: usize,
    stream: StreamId,
    role: Role,
    param: String,
    entered: &OnceLock<u32>,
) -> Result<u32, No> {
    let came = enter(&mut sim.w(), n, &stream, role, &param, sim.now());
    let id = match came {
        Ok(id) => id,
        Err(no) => {
            // An SRT client that finds the name taken is rejected, and SRS reports the end of a stream that this client
            // never published.
            stray(&sim, n, &stream, &param);
            return Err(no);
        }
    };
    entered.get_or_init(|| id);
    let Some(hook) = hook(&sim, n, id, if role == Role::Publish { Action::OnPublish } else { Action::OnPlay }) else {
        return Err(No::Gone);
    };
    if role == Role::Publish && loses_hook(&mut sim.w(), n, id) {
        return std::future::pending().await;
    }
    let yes = Box::pin(forward::ask(&sim, n, hook)).await;
    let mut w = sim.w();
    let Some(client) = w.nodes[n].clients.get_mut(&id) else { return Err(No::Gone) };
    if yes {
        client.accepted = true;
        w.dirty = true;
        return Ok(id);
    }
    let direct = is_direct(&client.param);
    client.silent_since = Some(sim.now());
    drop(w);
    if direct || role == Role::Play {
        leave(&sim, n, id);
    }
    Err(No::Refused)
}

fn loses_hook(w: &mut World, n: usize, id: u32) -> bool {
    let is_lost = std::mem::take(&mut w.loses_next_hook);
    if is_lost && let Some(client) = w.nodes[n].clients.get_mut(&id) {
        client.has_lost_hook = true;
        client.silent_since = Some(client.since);
    }
    is_lost
}

/// Whether a session whose hook was lost holds the stream's name, so that the node hangs up on the next publisher.
pub(crate) fn has_leftover(w: &World, node: &NodeId, stream: &StreamId) -> bool {
    let Some(n) = w.node_index(node) else { return false };
    w.nodes[n].clients.values().any(|client| client.has_lost_hook && client.stream == *stream)
}

fn stray(sim: &Sim, n: usize, stream: &StreamId, param: &str) {
    let (hook, direct) = {
        let mut w = sim.w();
        w.clients += 1;
        let id = w.clients;
        let direct = is_direct(param);
        let Some(from) = w.nodes[n].owner(id) else { return };
        let hook = hook_of(Action::OnUnpublish, &from, stream, param);
        (hook, direct)
    };
    if direct {
        sim.w().seen("end of a stranger");
        let task = sim.clone();
        sim.spawn(Proc::N(n), async move { forward::tell(&task, n, hook).await });
    }
}

fn hook(sim: &Sim, n: usize, id: u32, action: Action) -> Option<Hook> {
    let w = sim.w();
    let node = &w.nodes[n];
    let client = node.clients.get(&id)?;
    let from = node.owner(id)?;
    Some(hook_of(action, &from, &client.stream, &client.param))
}

/// Starts or stops the media of a push.
pub(crate) fn set_receiving(w: &mut World, (n, _, id): &At, receiving: bool) {
    let Some(client) = w.nodes[*n].clients.get_mut(id).filter(|client| client.closing.is_none()) else { return };
    w.dirty |= receiving == client.silent_since.is_some();
    if receiving {
        client.silent_since = None;
    } else {
        client.silent_since.get_or_insert(w.now);
        client.stalled_at = Some(w.now);
    }
}

/// A kick or a DELETE. SRS crashes on a second one while it tears down a WebRTC publisher.
pub(crate) fn close(sim: &Sim, n: usize, id: u32, closer: Closer) {
    let mut w = sim.w();
    let is_whip = |client: &&mut Client| client.accepted && client.role == Role::Publish && !is_direct(&client.param);
    let Some(client) = w.nodes[n].clients.get_mut(&id).filter(is_whip) else {
        drop(w);
        leave(sim, n, id);
        return;
    };
    client.silent_since.get_or_insert(sim.now());
    match (client.closing.replace(closer), closer) {
        (Some(Closer::Arbitrated), Closer::Arbitrated) => w.fail(format!("two parties close c{id} at n{n} at once")),
        (Some(_), _) => w.seen("closed twice during an outage"),
        (None, _) => {}
    }
    drop(w);
    let task = sim.clone();
    sim.spawn(Proc::N(n), async move {
        task.sleep(TEARDOWN_MS).await;
        leave(&task, n, id);
    });
}

/// Removes a client that has left or was kicked. Its end is reported once.
pub(crate) fn leave(sim: &Sim, n: usize, id: u32) -> bool {
    let role = sim.w().nodes[n].clients.get(&id).map(|client| client.role);
    let action = match role {
        Some(Role::Publish) => Action::OnUnpublish,
        Some(Role::Play) => Action::OnStop,
        None => return false,
    };
    let last_hook = hook(sim, n, id, action);
    {
        let mut w = sim.w();
        let node = &mut w.nodes[n];
        if let Some(client) = node.clients.remove(&id)
            && node.names.get(&client.stream) == Some(&id)
        {
            node.names.remove(&client.stream);
        }
        w.dirty = true;
    }
    if let Some(last_hook) = last_hook {
        let task = sim.clone();
        sim.spawn(Proc::N(n), async move { forward::tell(&task, n, last_hook).await });
    }
    true
}

/// A client's byte count in the node's API, which grows while it sends.
pub(crate) fn bytes(client: &Client, now: u64) -> u64 {
    client.silent_since.unwrap_or(now).saturating_sub(client.since)
}

/// The node's periodic work: it sends heartbeats, and ends sessions that have timed out.
pub(crate) fn start(sim: &Sim, n: usize) {
    let task = sim.clone();
    sim.spawn(Proc::N(n), async move {
        let first = task.w().dice.below(300);
        task.sleep(first).await;
        loop {
            forward::beat(&task, n).await;
            task.sleep(5_000).await;
        }
    });
    let task = sim.clone();
    sim.spawn(Proc::N(n), async move {
        loop {
            task.sleep(1_000).await;
            let now = task.now();
            let over = |client: &Client| client.silent_since.is_some_and(|at| now.saturating_sub(at) >= SILENT_MS);
            let gone: Vec<u32> =
                task.w().nodes[n].clients.iter().filter(|(_, client)| over(client)).map(|(id, _)| *id).collect();
            for id in gone {
                leave(&task, n, id);
            }
        }
    });
}
