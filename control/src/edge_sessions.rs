//! Handles edges' session reports. They open, confirm and close the sessions of viewers that only an edge knows, and
//! also end those of publishers.

use crate::{
    ports::Ports,
    sessions::{Known, Opened, SessionTable},
    store::pg::Pg,
};
use cluster::{
    claims::{
        Claims, SessionSelector,
        ports::{ClaimStore as _, StoreResult},
        records::Target,
    },
    connection::ConnectionId,
    sessions::viewer,
};
use futures_util::{StreamExt as _, stream};
use kit::kv::{Cmd, Kv};
use proto::{
    ClientId, EdgeId, SessionId, StreamId, UserId,
    fleet::StreamCache,
    internal::{EdgeSession, EndedSession, SESSIONS_BATCH_MAX, SessionsAnswer, SessionsRequest},
    keys,
    session::{EndReason, Protocol, Role, Session},
};
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

/// How many sessions are closed concurrently. Each takes up to three round trips to Redis.
const CONCURRENCY: usize = 128;

enum Outcome {
    Open,
    Ended(EndedSession),
    Elsewhere,
}

#[derive(Debug)]
pub struct EdgeSessions {
    pub(crate) pg: Pg,
    pub(crate) kv: Kv,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) sessions: Arc<SessionTable>,
}

impl EdgeSessions {
    pub async fn report(&self, asked: SessionsRequest) -> SessionsAnswer {
        let SessionsRequest { edge, opened, closed, alive } = asked;
        let mut answer = SessionsAnswer::default();
        let owners = self.owners(&opened).await;
        let deletable: Vec<_> =
            opened.iter().filter(|session| session.protocol == Protocol::Webrtc).map(|session| session.id).collect();
        let openings = opened.into_iter().map(|session| {
            let id = session.id;
            let owner = owners.get(&session.stream).copied();
            let edge = &edge;
            async move { (id, self.open(edge, session, owner).await) }
        });
        let outcomes: Vec<_> = stream::iter(openings).buffer_unordered(SESSIONS_BATCH_MAX).collect().await;
        for (id, outcome) in outcomes {
            match outcome {
                Outcome::Open => {}
                Outcome::Ended(ended) => answer.ended.push(ended),
                Outcome::Elsewhere => answer.elsewhere.push(id),
            }
        }
        let deleted = self.deleted(deletable).await;
        answer.ended.extend(&deleted);
        stream::iter(closed.into_iter().chain(deleted))
            .for_each_concurrent(CONCURRENCY, |ended| self.close(ended))
            .await;
        for id in alive {
            match self.sessions.find(id).map(|known| known.session) {
                Some(Session { closed_at: None, .. }) => self.sessions.confirm(id),
                Some(Session { reason: Some(reason), .. }) if reason.is_final() => {
                    answer.ended.push(EndedSession { id, reason, traffic: None });
                }
                Some(_) | None => answer.unknown.push(id),
            }
        }
        answer
    }

    /// A WHEP `DELETE` at another edge can overtake the report of its session. That edge marks the session before it reports the end,
    /// so reading the marks after the sessions are open misses none. Without Redis, the session times out instead.
    async fn deleted(&self, ids: Vec<SessionId>) -> Vec<EndedSession> {
        if ids.is_empty() {
            return Vec::new();
        }
        let marks =
            self.sessions.batched.run(ids.iter().map(|id| Cmd::get(&keys::session_deleted(id))).collect()).await;
        let deleted = ids.into_iter().zip(marks.unwrap_or_default()).filter(|(_, mark)| !mark.is_nil());
        deleted.map(|(id, _)| EndedSession { id, reason: EndReason::ClientLeft, traffic: None }).collect()
    }

    async fn close(&self, ended: EndedSession) {
        let result = match self.sessions.get(ended.id).await.map(|known| known.session.role) {
            Some(Role::Publish) => self.end_publisher(ended).await,
            Some(Role::Play) => {
                self.sessions.close(ended.id, ended.reason, ended.traffic).await;
                return;
            }
            // A standby encoder is not in the session table.
            None => self.claims.end_standby(Target::Session(ended.id)).await,
        };
        if let Err(error) = result {
            tracing::warn!(%error, session = %ended.id, "failed to end a session; leaving it to reconciliation");
        }
    }

    /// The reason is recorded only on the broadcast, because ending the stream as "moved" would disconnect its viewers.
    async fn end_publisher(&self, ended: EndedSession) -> StoreResult<()> {
        self.claims.record_end_reason(ended.id, ended.reason).await?;
        self.claims.end_sessions(&SessionSelector::Session(ended.id), EndReason::ClientLeft).await.map(drop)
    }

    async fn open(&self, edge: &EdgeId, reported: EdgeSession, owner: Option<Option<UserId>>) -> Outcome {
        let id = reported.id;
        let ended = |reason| Outcome::Ended(EndedSession { id, reason, traffic: None });
        // The stream was deleted, so nobody could list or end this session.
        let Some(owner) = owner else { return ended(EndReason::Revoked) };
        let before = self.sessions.find(id).and_then(|known| known.session.reason);
        if let Some(reason) = before.filter(|reason| reason.is_final()) {
            return ended(reason);
        }
        // No node knows this session, so its id also serves as the client id.
        let Ok(client) = ClientId::parse(&id.to_string()) else { return ended(EndReason::ClientLeft) };
        let from = ConnectionId { node: reported.node, service: reported.service, client };
        let session = viewer(id, from, reported.stream, reported.protocol, reported.epoch, reported.opened_ms);
        let session = Session { edge: Some(edge.clone()), ip: Some(reported.client), ..session };
        let known = Known { session, owner, credential: Some(reported.credential) };
        match self.sessions.open(known).await {
            Opened::Open | Opened::Again => Outcome::Open,
            Opened::OtherClient => Outcome::Elsewhere,
        }
    }

    /// Looks up the streams' owners in Redis, then in PostgreSQL. Nonexistent streams are omitted. The owner is `None` if the lookup
    /// failed.
    async fn owners(&self, opened: &[EdgeSession]) -> BTreeMap<StreamId, Option<UserId>> {
        let streams: BTreeSet<&StreamId> = opened.iter().map(|session| &session.stream).collect();
        let asked = streams.iter().map(|stream| Cmd::get(&keys::stream(stream))).collect();
        let mut replies = self.kv.run(asked).await.unwrap_or_default().into_iter();
        let mut owners = BTreeMap::new();
        for stream in streams {
            let cached: Option<StreamCache> = replies.next().and_then(|reply| reply.json().ok().flatten());
            let owner = match cached {
                Some(cache) => Some(cache.owner),
                None => match self.pg.of_stream(stream).await {
                    Ok(Some(present)) => Some(present.owner),
                    Ok(None) => continue,
                    Err(error) => {
                        tracing::debug!(%error, %stream, "cannot look up the owner of a watched stream");
                        None
                    }
                },
            };
            owners.insert(stream.clone(), owner);
        }
        owners
    }
}
