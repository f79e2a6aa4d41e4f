//! Per-session keys in Redis, which record the client of a ticket's session, and its end.
//!
//! A session's first hook binds it to its client. Two hooks may reach two control-apis at once, so Redis arbitrates: the key is written
//! only if it is free. The same key tells edges that the session has ended. Lists and counts never read it.

use super::{table::SessionTable, traffic};
use crate::store::{
    cache::{Audience, event_for},
    pg::views::Viewing,
    queue,
};
use kit::kv::{Cmd, Kv, KvError};
use proto::{
    SessionId,
    event::Event,
    keys,
    session::{EndReason, Known, Protocol, Role, Session},
    traffic::Sample,
};
use std::time::Duration;

/// The TTL of an open session's key; closing the session shortens it. Losing a key only disables the replay check for its ticket, which is
/// valid for 30 s.
const OPEN_TTL: Duration = Duration::from_secs(24 * 3600);
const BATCH: usize = 256;

/// Writes the session if its key is free, or is closed and belonged to this client. Returns the key's previous state. A publisher that has
/// moved is accepted too: it has a new client on another node, and a higher epoch.
const BIND: &str = "
local was = redis.call('GET', KEYS[1])
if was then
  local ok, it = pcall(cjson.decode, was)
  local moves = ok and it.role == 'publish' and not it.closed_at and it.epoch < tonumber(ARGV[4])
  if ok and it.client_id ~= ARGV[2] and not moves then return 'other' end
  if ok and not it.closed_at and it.client_id == ARGV[2] then return 'again' end
  if moves then
    redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[3])
    return 'again'
  end
end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[3])
return was and 'reopen' or 'open'";

/// Records a session's end only once, so that only one control-api announces it.
const END: &str = "
local was = redis.call('GET', KEYS[1])
if was then
  local ok, it = pcall(cjson.decode, was)
  if ok and it.closed_at then return 0 end
end
redis.call('SET', KEYS[1], ARGV[1], 'PX', ARGV[2])
return 1";

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Bound {
    New,
    /// Its key was closed.
    Reopened,
    /// It was already bound to this client.
    Again,
    Other,
}

pub(super) async fn bind(kv: &Kv, known: &Known) -> Result<Bound, KvError> {
    let json = serde_json::to_vec(known).map_err(|_| KvError::Shape)?;
    let session = &known.session;
    let command = Cmd::eval(BIND, &keys::session(&session.id)).arg(json).arg(session.client_id.as_str());
    let reply = kv.one(command.num(OPEN_TTL.as_millis()).num(session.epoch)).await?;
    Ok(match reply.text() {
        Some("open") => Bound::New,
        Some("reopen") => Bound::Reopened,
        Some("again") => Bound::Again,
        Some(_) | None => Bound::Other,
    })
}

/// The edges to notify of a session's end. `is_reported` means that its own edge reported the end.
fn audience(session: &Session, is_reported: bool) -> Audience<'_> {
    if session.role != Role::Play {
        return Audience::AllEdges;
    }
    let Some(edge) = &session.edge else { return Audience::AllEdges };
    match session.reason {
        // Any edge may be serving its requests.
        Some(reason) if reason.is_final() && session.protocol == Protocol::Hls => Audience::AllEdges,
        _ if is_reported => Audience::NoEdge,
        Some(EndReason::NodeLost | EndReason::Reconciled) => Audience::LostEdge(edge),
        _ => Audience::Edge(edge),
    }
}

/// Announces a new session, and queues the start of a viewer's view. All edges are notified if it `is_reopened`, because
/// they may remember its end.
pub(super) async fn opened(kv: &Kv, known: &Known, is_reopened: bool) -> Result<(), KvError> {
    let session = &known.session;
    let audience = if session.role == Role::Play && !is_reopened { Audience::NoEdge } else { Audience::AllEdges };
    let mut commands =
        vec![event_for(audience, &Event::SessionOpened { session: session.clone(), owner: known.owner })];
    if session.role == Role::Play {
        let token = traffic::token_of(known);
        let viewer_id = traffic::issuers_viewer_ids(kv, token.as_slice()).await.into_values().next();
        let started = Viewing::Started {
            id: session.id,
            stream: session.stream.clone(),
            protocol: session.protocol,
            at: session.opened_at,
            token,
            viewer_id,
        };
        commands.push(queue::add(keys::VIEWS_QUEUE, &started).map_err(|_| KvError::Shape)?);
    }
    kv.run(commands).await.map(drop)
}

/// Records the ends of sessions, and announces those not yet announced. `carried` is the traffic that the edge
/// reported, if there is only one session.
pub(super) async fn ended(kv: &Kv, all: &[Known], carried: Option<Sample>) -> Result<(), KvError> {
    for batch in all.chunks(BATCH) {
        let mut ends = Vec::with_capacity(batch.len());
        for known in batch {
            let json = serde_json::to_vec(known).map_err(|_| KvError::Shape)?;
            let end = Cmd::eval(END, &keys::session(&known.session.id)).arg(json);
            ends.push(end.num(Duration::from_secs(keys::CLOSED_SESSION_TTL_SECONDS).as_millis()));
        }
        let replies = kv.run(ends).await?;
        let first = batch.iter().zip(replies).filter(|(_, reply)| reply.int() == Ok(1)).map(|(known, _)| known);
        let first: Vec<&Known> = first.collect();
        let mut commands: Vec<Cmd> = first
            .iter()
            .filter_map(|known| {
                let session = &known.session;
                let id = session.id;
                let stream = session.stream.clone();
                let owner = known.owner;
                let reason = session.reason?;
                Some(event_for(
                    audience(session, carried.is_some()),
                    &Event::SessionClosed { id, stream, owner, reason },
                ))
            })
            .collect();
        for view in traffic::views(kv, &first, carried).await {
            commands.push(queue::add(keys::VIEWS_QUEUE, &Viewing::Ended(view)).map_err(|_| KvError::Shape)?);
        }
        if !commands.is_empty() {
            kv.run(commands).await?;
        }
    }
    Ok(())
}

/// Announces ends that arrived by gossip or in bulk. This runs separately, so that neither hooks nor gossip wait for it.
pub(super) async fn announce_ended(table: &SessionTable, ids: Vec<SessionId>) {
    for batch in ids.chunks(BATCH) {
        // A session that is still open has moved; only its connection to the previous node has ended.
        let over = batch.iter().filter_map(|id| table.find(*id)).filter(|known| known.session.closed_at.is_some());
        let known: Vec<Known> = over.collect();
        let kv = if batch.len() < BATCH { &table.batched } else { table.kv() };
        if ended(kv, &known, None).await.is_err() {
            table.skipped();
        }
    }
}
