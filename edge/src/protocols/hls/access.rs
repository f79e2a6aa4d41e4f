//! Who may fetch a playlist, segment, thumbnail or download. [`Hls::authorize`] runs before any media cache is read. Only a request that opens a
//! live session goes straight to admission.
//!
//! | The request has | It passes if the stream exists and |
//! |---|---|
//! | a token | [`crate::clients::admit::Admission::play`] admits it, as for every other protocol |
//! | a viewer value made from a token | the token was not revoked |
//! | a playback value, which a recording's playlist gives out | the token was not revoked, and the request is for that recording |
//! | a clip's playback value | the request is for recordings, of which it gets the clip's interval |
//! | nothing, or a viewer value made without a token | neither the stream nor the recording is private |
//!
//! [`proto::access::decide`] then says which part of the media it gets: here for live media, and at control-api for a recording.

mod playback;
mod rewind;

pub(crate) use playback::Playback;
pub(crate) use rewind::Rewind;

use super::{Ask, Hls, RECHECK_INTERVAL, REFRESH_AGE, sharing::Fetches};
use crate::{
    clients::{
        admit::{Admitted, Allowance, Gate, Media},
        sessions::new_session_id,
    },
    error::{ApiError, Fault, ScopeFault},
};
use moka::sync::Cache;
use proto::{
    SessionId, StreamId, TokenId,
    internal::{RecordingAccess, RecordingAccessRequest},
    session::EndReason,
    viewer::{PLAYBACK_MARK, Viewer},
};
use std::{
    net::IpAddr,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};

/// The rate limit that anonymous lookups count against.
const RATE_LIMIT: &str = "hls";
const LOOKUPS_MAX: u64 = 50_000;
/// How long an unused answer about a recording is kept for an outage of control-api.
const STALE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// Only copies of a recorded segment within this time count as further clients, because one viewer may return to it.
const COPIES_WINDOW: Duration = Duration::from_secs(10);

/// What a request passed with.
pub(super) enum Pass {
    Anonymous,
    /// If this took a single-use token, the session holds it.
    Admitted(SessionId, Box<Admitted>),
    Value(Viewer),
}

impl Pass {
    fn token(&self) -> Option<TokenId> {
        match self {
            Self::Anonymous => None,
            Self::Admitted(_, admitted) => admitted.credential.token(),
            Self::Value(value) => value.token,
        }
    }
}

/// What an authorized request may have of the live media.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Right {
    pub(super) client: IpAddr,
    pub(super) token: Option<TokenId>,
    /// See [`crate::clients::sessions::Bounds::not_before_ms`].
    pub(super) from_ms: u64,
}

impl Right {
    pub(super) fn admitted(admitted: &Admitted, client: IpAddr) -> Self {
        Self { client, token: admitted.credential.token(), from_ms: admitted.bounds.not_before_ms }
    }
}

#[derive(Debug)]
struct CachedGate {
    gate: Gate,
    checked_at: Instant,
    is_refreshing: AtomicBool,
}

impl CachedGate {
    fn new(gate: Gate) -> Arc<Self> {
        Arc::new(Self { gate, checked_at: Instant::now(), is_refreshing: AtomicBool::new(false) })
    }
}

/// Recent answers, each with the [`crate::cluster::replica::Replica::changes`] under which it is valid.
#[derive(Debug)]
pub(super) struct Lookups {
    streams: moka::future::Cache<(StreamId, u64), Arc<CachedGate>>,
    recordings: Cache<RecordingAccessRequest, (RecordingAccess, u64, Instant)>,
    /// What each seat has fetched of running recordings.
    rewinds: Cache<SessionId, Arc<Fetches>>,
}

impl Default for Lookups {
    fn default() -> Self {
        Self {
            streams: moka::future::Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(RECHECK_INTERVAL).build(),
            recordings: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(STALE_TIMEOUT).build(),
            rewinds: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(COPIES_WINDOW).build(),
        }
    }
}

fn is_playback(value: &Viewer) -> bool {
    value.session.as_bytes().ends_with(PLAYBACK_MARK)
}

/// Checks what a viewer value needs for live media besides its session.
fn check_live(value: &Viewer) -> Result<(), ApiError> {
    if is_playback(value) {
        return Err(ApiError::TokenInvalid(Fault::Unknown));
    }
    let has_expired = value.token.is_some_and(|token| token.is_preview()) && value.expires_at <= kit::clock::unix();
    if has_expired { Err(ApiError::TokenInvalid(Fault::Expired)) } else { Ok(()) }
}

impl Hls {
    /// Decides whether the client may have this media.
    pub(super) async fn authorize(
        &self,
        stream: &StreamId,
        media: Media,
        ask: &Ask,
    ) -> Result<(Pass, Right), ApiError> {
        let (pass, from_ms) = match (&ask.viewer, &ask.credential) {
            (Some(text), _) => {
                let value = self.check_value(stream, text, ask.client)?;
                let gate = self.gate(stream, value.token, None).await?;
                let from_ms = gate.continuing(value.token, media, value.minted_at.saturating_mul(1_000))?;
                if media == Media::Live {
                    check_live(&value)?;
                }
                (Pass::Value(value), from_ms)
            }
            (None, Some(_)) => {
                let session = new_session_id();
                let admitted = Box::pin(self.admission.viewer(ask.right_to(stream, session), media)).await?;
                let from_ms = admitted.bounds.not_before_ms;
                (Pass::Admitted(session, Box::new(admitted)), from_ms)
            }
            (None, None) => {
                (Pass::Anonymous, self.gate(stream, None, Some(ask.client)).await?.not_before_ms(None, media)?)
            }
        };
        let right = Right { client: ask.client, token: pass.token(), from_ms };
        Ok((pass, right))
    }

    /// Checks that a request still has its right after it has waited for media.
    pub(super) async fn confirm(&self, stream: &StreamId, right: Right) -> Result<(), ApiError> {
        match right.token {
            Some(token) if self.cluster.replica.revoked(&token) => Err(ApiError::TokenInvalid(Fault::Revoked)),
            token if self.gate(stream, token, None).await?.continuing(token, Media::Live, 0)? <= right.from_ms => {
                Ok(())
            }
            Some(_) => Err(ApiError::StreamNotLive),
            None => Err(ApiError::TokenMissing),
        }
    }

    /// Gives back the single-use token that a request took, if any, so that it can be used again.
    pub(super) async fn release(&self, pass: &Pass) {
        if let Pass::Admitted(session, admitted) = pass
            && let Some(token) = admitted.taken
        {
            self.admission.give_back(token, *session).await;
        }
    }

    fn check_value(&self, stream: &StreamId, text: &str, client: IpAddr) -> Result<Viewer, ApiError> {
        let replica = &self.cluster.replica;
        let secrets = replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
        let value = Viewer::open(text, &secrets.keyring, stream).map_err(|_| ApiError::TokenInvalid(Fault::Unknown))?;
        if value.client.is_some_and(|ip| ip.to_canonical() != client.to_canonical()) {
            return Err(ApiError::TokenScope(ScopeFault::Address));
        }
        if value.token.is_some_and(|token| replica.revoked(&token)) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if replica.end_of(&value.session).is_some_and(EndReason::is_final) {
            return Err(ApiError::SessionNotFound);
        }
        Ok(value)
    }

    /// Checks that the stream exists, and returns its rules. A lookup counts against the rate limit of `limited`.
    async fn gate(&self, stream: &StreamId, token: Option<TokenId>, limited: Option<IpAddr>) -> Result<Gate, ApiError> {
        let key = (stream.clone(), self.cluster.replica.changes(stream));
        if let Some(cached) = self.lookups.streams.get(&key).await {
            if token.is_some() || cached.gate != Gate::Unknown {
                if cached.checked_at.elapsed() >= REFRESH_AGE && !cached.is_refreshing.swap(true, Ordering::Relaxed) {
                    self.refresh_gate(key);
                }
                return Ok(cached.gate);
            }
            self.lookups.streams.invalidate(&key).await;
        }
        if let Some(client) = limited {
            let allowance = Allowance::generous_if(self.admission.was_public(stream));
            self.admission.limit_viewer(RATE_LIMIT, client, allowance).await?;
        }
        // After a change, all waiting players get here at once, and share one lookup.
        let look_up = async { self.admission.gate(stream).await.map(CachedGate::new) };
        let cached = Box::pin(self.lookups.streams.try_get_with(key, look_up)).await.map_err(Arc::unwrap_or_clone)?;
        Ok(cached.gate)
    }

    fn refresh_gate(&self, key: (StreamId, u64)) {
        let admission = self.admission.clone();
        let streams = self.lookups.streams.clone();
        tokio::spawn(async move {
            match admission.gate(&key.0).await {
                Ok(gate) => streams.insert(key, CachedGate::new(gate)).await,
                Err(_) => streams.invalidate(&key).await,
            }
        });
    }
}
