//! What Redis keeps of single sessions, beside the table: who a ticket's session belongs to, and its end, for edges.
//!
//! The first hook of a session binds it to its client. Two hooks may reach two control nodes at once, so Redis decides: the session's key is written if
//! it is free. The same key tells edges that a session ended. Lists and counts never read it.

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

/// How long an open session's key is kept. Its end shortens that; the loss of one only costs the check of a replayed ticket, which lives 30 s.
const OPEN_TTL: Duration = Duration::from_secs(24 * 3600);
const BATCH: usize = 256;

/// Writes the session if its key is free, is this client's, or is closed and was this client's; answers what was there. A publisher that moved has another
/// client at another node, and a higher epoch.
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

/// Writes a session's end unless it is written already, so that of all that hear of it one tells it.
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
    /// It was this client's already.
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
    let Some(edge) = session.edge.as_ref().filter(|_| session.role == Role::Play) else { return Audience::AllEdges };
    match session.reason {
        // Any edge may be serving its requests.
        Some(reason) if reason.is_final() && session.protocol == Protocol::Hls => Audience::AllEdges,
        _ if is_reported => Audience::NoEdge,
        Some(EndReason::NodeLost | EndReason::Reconciled) => Audience::LostEdge(edge),
        _ => Audience::Edge(edge),
    }
}

/// `is_reopened`: edges may remember its end.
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

/// Writes the ends of sessions and tells of those that nobody told of before. `carried`: by the edge of the only one.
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
                let (id, stream, owner, reason) = (session.id, session.stream.clone(), known.owner, session.reason?);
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

/// Tells of ends that were heard of by gossip or came all at once, so that neither hooks nor gossip wait for it.
pub(super) async fn tell(table: &SessionTable, ids: Vec<SessionId>) {
    for batch in ids.chunks(BATCH) {
        // One that is open has moved: only its connection to the node before is over.
        let over = batch.iter().filter_map(|id| table.find(*id)).filter(|known| known.session.closed_at.is_some());
        let known: Vec<Known> = over.collect();
        let kv = if batch.len() < BATCH { &table.batched } else { table.kv() };
        if ended(kv, &known, None).await.is_err() {
            table.skipped();
        }
    }
}
