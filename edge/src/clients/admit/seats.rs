//! Enforces viewer limits (docs/limits.md). Under a limit, each session holds a seat in Redis, which its edge renews.
//!
//! The session table cannot decide this: it learns of a viewer a report later, and by then a crowd has passed.

mod local;

pub(super) use local::LocalSeats;

use super::Admission;
use crate::{
    clients::sessions::{Session, derived_session_id},
    error::{ApiError, LimitScope},
    metrics::Degraded,
};
use kit::kv::Cmd;
use proto::{
    SessionId, StreamId, TokenId, UserId,
    access::StreamAccess,
    keys::{self, SeatGroup},
    limits::SeatClaim,
    secret::sha256,
};
use std::{net::IpAddr, sync::Arc};

/// How long a seat outlasts its last renewal, and so its edge.
const HOLD_MS: u64 = 30_000;
/// After this time without a renewal, a client with the same address and token may take a seat over.
const STALE_MS: u64 = 5_000;
/// How long a seat waits for a client that has left.
const RETURN_MS: u64 = 10_000;
/// How long a player's old session may run beside its new one without a seat of its own.
const OVERLAP_MS: u64 = 10_000;
const RENEWALS_PER_REQUEST: usize = 250;

const TAKE: &str = include_str!("seats.lua");

/// Has the keys and first arguments of [`TAKE`]. It also seats those who came before the limit, or while Redis was unavailable.
/// Returns 1 for a session that was displaced, once its overlap is over.
const RENEW: &str = "local displaced = redis.call('ZSCORE', KEYS[1], ARGV[1])
if displaced then return tonumber(displaced) <= tonumber(ARGV[4]) and 1 or 0 end
for i = 2, #KEYS do
  redis.call('ZADD', KEYS[i], ARGV[2] + ARGV[3], ARGV[1])
  redis.call('PEXPIRE', KEYS[i], ARGV[3])
end
return 0";

const VACATE: &str = "for i = 2, #KEYS do redis.call('ZADD', KEYS[i], 'XX', ARGV[4], ARGV[1]) end
return 0";

fn hash(text: &str) -> u64 {
    let [a, b, c, d, e, f, g, h, ..] = sha256(text.as_bytes());
    u64::from_be_bytes([a, b, c, d, e, f, g, h]).max(1)
}

/// [`SeatClaim::player`] of a request with this query.
pub(crate) fn player_of(query: &str) -> Option<u64> {
    let mut ids = query.split('&').filter_map(|pair| pair.strip_prefix(proto::limits::PLAYER_PARAM)?.strip_prefix('='));
    ids.find(|id| !id.is_empty()).map(hash)
}

/// A viewer who may need a seat.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Occupant<'a> {
    pub(crate) session: SessionId,
    pub(crate) stream: &'a StreamId,
    pub(crate) token: Option<TokenId>,
    pub(crate) client: IpAddr,
    pub(crate) claim: SeatClaim,
}

impl<'a> Occupant<'a> {
    /// A viewer of a running recording. All requests of one client have the same seat.
    pub(crate) fn without_session(
        stream: &'a StreamId,
        token: Option<TokenId>,
        client: IpAddr,
        claim: SeatClaim,
    ) -> Self {
        let session = derived_session_id(&client_name(stream, token, client, claim));
        Self { session, stream, token, client, claim }
    }
}

/// What a client is recognized by when it returns.
fn client_name(stream: &StreamId, token: Option<TokenId>, client: IpAddr, claim: SeatClaim) -> String {
    match (claim.player, token) {
        (Some(player), _) => format!("{stream} {player}"),
        (None, Some(token)) => format!("{stream} {} {token}", client.to_canonical()),
        (None, None) => format!("{stream} {}", client.to_canonical()),
    }
}

impl<'a> From<&'a Session> for Occupant<'a> {
    fn from(Session { record, bounds, .. }: &'a Session) -> Self {
        Self {
            session: record.id,
            stream: &record.stream,
            token: record.credential.token(),
            client: record.client,
            claim: bounds.seat,
        }
    }
}

/// Which seats of the same client a session may take over.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// With a player's id, any. Otherwise those that are no longer renewed.
    New,
    /// It counts as [`Self::New`], but only asks whether there is a seat.
    Asking,
    /// It may also take the seat of this session, whose URL the client has shown.
    Replacing(SessionId),
    /// Only those that are no longer renewed, so that two sessions do not displace each other in turn.
    Continuing,
}

struct Limit {
    scope: LimitScope,
    key: String,
    viewers: u64,
}

/// The sets in which one session has its seat.
pub(crate) struct Seat {
    session: SessionId,
    owner: UserId,
    client: u64,
    limits: Vec<Limit>,
}

impl Seat {
    /// `None` if no limit applies.
    fn of(Occupant { session, stream, token, client, claim }: Occupant<'_>, access: &StreamAccess) -> Option<Self> {
        let is_limited = access.limits.viewers().is_some() || token.and(claim.token_limit).is_some();
        if !is_limited || token.is_some_and(|token| token.is_preview()) {
            return None;
        }
        let owner = access.stream.owner;
        let limit = |scope, group, viewers| Limit { scope, key: keys::seats(&owner, group), viewers };
        let limits = [
            token
                .zip(claim.token_limit)
                .map(|(id, most)| limit(LimitScope::Token, SeatGroup::Token(id), u64::from(most))),
            access.limits.stream.map(|most| limit(LimitScope::Stream, SeatGroup::Stream(stream), u64::from(most))),
            access.limits.account.map(|most| limit(LimitScope::Account, SeatGroup::Account, most)),
        ];
        let limits: Vec<_> = limits.into_iter().flatten().collect();
        let name = client_name(stream, token, client, claim);
        Some(Self { session, owner, client: hash(&name), limits })
    }

    /// The script's fourth argument is the Unix time, in milliseconds, that lies `ahead_ms` from now.
    fn command(&self, script: &'static str, ahead_ms: u64) -> Cmd {
        let now_ms = kit::clock::unix_ms();
        let command = Cmd::new("EVAL")
            .arg(script)
            .num(self.limits.len() + 2)
            .arg(keys::seats(&self.owner, SeatGroup::Displaced))
            .arg(keys::seats(&self.owner, SeatGroup::Client(self.client)));
        let command = self.limits.iter().fold(command, |command, limit| command.arg(&limit.key));
        let command = command.num(self.session).num(now_ms).num(HOLD_MS).num(now_ms + ahead_ms);
        self.limits.iter().fold(command, |command, limit| command.num(limit.viewers))
    }
}

impl Admission {
    /// Asks no store: admission has just looked the stream up.
    pub(crate) fn seat_of(&self, occupant: Occupant<'_>) -> Option<Seat> {
        Seat::of(occupant, &self.replica.last_visibility(occupant.stream)?)
    }

    /// Whether all viewers of the stream need a seat or the callback's approval, and so a session.
    pub(crate) fn needs_sessions(&self, stream: &StreamId) -> bool {
        self.callback.decides_play()
            || self.replica.last_visibility(stream).is_some_and(|access| access.limits.viewers().is_some())
    }

    /// Refuses all but previews once the monthly traffic of the stream's owner is used up.
    pub(crate) fn check_traffic(&self, stream: &StreamId, token: Option<TokenId>) -> Result<(), ApiError> {
        let is_exhausted = self.replica.last_visibility(stream).is_some_and(|access| access.limits.is_exhausted);
        if is_exhausted && !token.is_some_and(|token| token.is_preview()) {
            return Err(ApiError::QuotaExceeded { limit: "monthly traffic" });
        }
        Ok(())
    }

    /// Returns the seat, if one is needed. While Redis is unavailable, only this edge's seats are counted.
    pub(crate) async fn take_seat(&self, occupant: Occupant<'_>, arrival: Arrival) -> Result<Option<Seat>, ApiError> {
        let Some(seat) = self.seat_of(occupant) else { return Ok(None) };
        let takes_any = arrival != Arrival::Continuing && occupant.claim.player.is_some();
        let takeable_ms = if takes_any { 2 * HOLD_MS } else { HOLD_MS - STALE_MS };
        let command = seat.command(TAKE, takeable_ms);
        let command = match arrival {
            Arrival::New | Arrival::Continuing => command.arg(""),
            Arrival::Asking => command.arg("ask"),
            Arrival::Replacing(session) => command.num(session),
        };
        let reply = Box::pin(self.kv.one(command)).await.and_then(|reply| reply.int());
        let now_ms = kit::clock::unix_ms();
        let mut local = self.seats.lock();
        let previous = local.previous(&seat, arrival, now_ms + takeable_ms);
        let reached = match reply {
            Ok(number) => usize::try_from(number - 1).ok().and_then(|index| seat.limits.get(index)),
            Err(error) => {
                tracing::debug!(%error, "a viewer limit is checked for this edge alone");
                self.metrics.degraded(Degraded::Seat);
                local.reached(&seat, previous)
            }
        };
        if let Some(limit) = reached {
            return Err(ApiError::StreamFull(limit.scope));
        }
        if arrival != Arrival::Asking {
            local.take(&seat, previous, now_ms);
        }
        Ok(Some(seat))
    }

    /// Frees a seat for its own client now, and soon for anybody.
    pub(crate) async fn vacate(&self, seats: impl IntoIterator<Item = Seat>) {
        let now_ms = kit::clock::unix_ms();
        let seats = seats.into_iter().inspect(|seat| self.seats.lock().vacate(seat, now_ms));
        let commands: Vec<_> = seats.map(|seat| seat.command(VACATE, RETURN_MS)).collect();
        for commands in commands.chunks(RENEWALS_PER_REQUEST) {
            if let Err(error) = self.kv.run(commands.to_vec()).await {
                return tracing::debug!(%error, "cannot free seats; they will expire");
            }
        }
    }

    /// Must be called at least twice within [`STALE_MS`].
    pub(crate) async fn renew_seats(&self) {
        self.seats.lock().remove_lapsed(kit::clock::unix_ms());
        let mut has_redis = true;
        for viewers in self.seated_viewers().await.chunks(RENEWALS_PER_REQUEST) {
            let now_ms = kit::clock::unix_ms();
            let mut displaced: Vec<_> =
                viewers.iter().map(|viewer| self.seats.lock().renew(&viewer.seat, now_ms)).collect();
            if has_redis {
                let commands = viewers.iter().map(|viewer| viewer.seat.command(RENEW, HOLD_MS - OVERLAP_MS));
                match self.kv.run(commands.collect()).await {
                    Ok(replies) => displaced = replies.iter().map(|reply| reply.int() == Ok(1)).collect(),
                    Err(error) => {
                        tracing::debug!(%error, "cannot renew seats in Redis");
                        has_redis = false;
                    }
                }
            }
            for (viewer, _) in viewers.iter().zip(displaced).filter(|(_, is_displaced)| *is_displaced) {
                self.reseat(&viewer.session).await;
            }
        }
    }

    async fn seated_viewers(&self) -> Vec<Seated> {
        let mut streams = foldhash::HashMap::default();
        let mut seated = Vec::new();
        for session in self.replica.sessions.filter(|session| !self.is_open() && session.is_watching()) {
            let stream = &session.record.stream;
            if !streams.contains_key(stream) {
                // The stream has changed, and may have got a limit.
                if self.replica.visibility(stream).is_none() && self.kv.connected() {
                    self.gate(stream).await.ok();
                }
                self.replica.mark_served(stream);
                streams.insert(stream.clone(), self.replica.last_visibility(stream));
            }
            let seat = streams.get(stream).and_then(|access| Seat::of(Occupant::from(&*session), access.as_ref()?));
            seated.extend(seat.map(|seat| Seated { session, seat }));
        }
        seated
    }

    /// Finds another seat for a displaced session, or ends it.
    async fn reseat(&self, session: &Arc<Session>) {
        let sessions = &self.replica.sessions;
        // An HLS session outlasts its player's last request.
        let is_idle = session.is_hls() && session.polling.idle_ms(sessions.now_ms()) > STALE_MS;
        if !is_idle && self.take_seat(Occupant::from(&**session), Arrival::Continuing).await.is_err() {
            tracing::info!(session.id = %session.id(), "ending a session whose seat another one has taken over");
            sessions.report_departure(session);
            session.ended.cancel();
        }
    }
}

struct Seated {
    session: Arc<Session>,
    seat: Seat,
}
