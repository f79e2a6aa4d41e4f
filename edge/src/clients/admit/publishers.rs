//! Admits publishers and the senders of cues, who both need the right to publish.
//!
//! The rate limit and the question whether the credential was revoked go to Redis in one round trip. A bad credential
//! counts against the limit too, so its refusal is returned only after that round trip.

use super::{Admission, Admitted, Allowance, Ask, Bounds, credentials::Claimed, single_use};
use crate::{
    error::{ApiError, Fault, ScopeFault},
    metrics::Degraded,
};
use kit::kv::{Cmd, Reply};
use proto::{SessionId, StreamId, fleet::KeyCache, internal::Credential, keys, session::Role};
use std::sync::Arc;

impl Admission {
    /// Decides whether a publisher may try. A single-use token is not held after a refusal.
    pub async fn publish(&self, ask: Ask<'_>) -> Result<Admitted, ApiError> {
        let claimed = self.claimed_by_publisher(ask).await;
        let mut commands = Vec::new();
        let mut taken = None;
        match &claimed {
            Ok(Some(Claimed::Token(claims))) if claims.single_use => {
                commands.push(single_use::take(&claims.jti, &ask.session));
                taken = Some(claims.jti);
            }
            Ok(Some(claimed)) => commands.push(lookup(claimed)),
            Ok(None) | Err(_) => {}
        }
        let asked = self.ask(Role::Publish.as_str(), ask.client, commands).await;
        if let Some(jti) = taken
            && !matches!(asked, Ok(Some(_)))
        {
            // The limit refused it, or the round trip was carried out and its answer lost.
            self.give_back(jti, ask.session).await;
        }
        let replies = asked?;
        let reply = replies.as_ref().and_then(|replies| replies.first());
        let mut bounds = Bounds::default();
        let credential = match claimed? {
            None => Credential::Open,
            Some(Claimed::Key { hash }) => {
                self.check_key(&hash, ask.stream, reply).await?;
                Credential::StreamKey { hash }
            }
            Some(Claimed::Token(claims)) => {
                match reply {
                    Some(reply) if claims.single_use => self.taken(&claims, reply, ask.session).await?,
                    Some(_) | None => self.check_token(&claims, reply).await?,
                }
                bounds.expires_at = Some(claims.exp);
                Credential::Token { jti: claims.jti }
            }
        };
        Ok(Admitted { credential, taken, placement: None, bounds })
    }

    /// Decides whether a client may post a cue. A single-use token is not taken. If a session has taken it, that is returned.
    pub(crate) async fn cue(&self, ask: Ask<'_>) -> Result<Option<SessionId>, ApiError> {
        let claimed = self.claimed_by_publisher(ask).await;
        let commands = match &claimed {
            Ok(Some(claimed)) => vec![lookup(claimed)],
            Ok(None) | Err(_) => Vec::new(),
        };
        // One address may caption many streams, each of which has its own limit.
        let allowance = Allowance::generous_if(claimed.is_ok());
        let replies = self.ask_for_viewer("cue", ask.client, allowance, commands).await?;
        let reply = replies.as_ref().and_then(|replies| replies.first());
        match claimed? {
            None => Ok(None),
            Some(Claimed::Key { hash }) => {
                self.check_key(&hash, ask.stream, reply).await?;
                Ok(None)
            }
            Some(Claimed::Token(claims)) => {
                self.check_token(&claims, reply).await?;
                let holder = reply.and_then(Reply::text);
                Ok(holder.and_then(|holder| holder.parse().ok()))
            }
        }
    }

    /// Returns `None` if this edge requires no credential.
    async fn claimed_by_publisher(&self, ask: Ask<'_>) -> Result<Option<Claimed>, ApiError> {
        if self.is_open() {
            return Ok(None);
        }
        self.claimed(Role::Publish, ask).await.map(Some)
    }

    /// Checks a stream key against the `reply` of Redis. If Redis does not have the key, control-api is asked.
    async fn check_key(&self, hash: &str, stream: &StreamId, reply: Option<&Reply>) -> Result<(), ApiError> {
        if let Some(cache) = reply.and_then(|reply| reply.json::<KeyCache>().ok().flatten()) {
            return check_key_scope(&cache, stream);
        }
        let hash: Arc<str> = hash.into();
        if self.no_such_key.contains_key(&hash) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if reply.is_none() {
            self.metrics.degraded(Degraded::Key);
        }
        match self.control.key(&hash).await {
            Ok(Some(cache)) => check_key_scope(&cache, stream),
            Ok(None) => {
                self.no_such_key.insert(hash, ());
                Err(ApiError::TokenInvalid(Fault::Revoked))
            }
            Err(_) => Err(ApiError::Unavailable { dependency: "control-api" }),
        }
    }
}

/// The command that shows whether a credential still exists.
fn lookup(claimed: &Claimed) -> Cmd {
    match claimed {
        Claimed::Key { hash } => Cmd::get(&keys::stream_key(hash)),
        Claimed::Token(claims) => Cmd::get(&keys::token(&claims.jti)),
    }
}

fn check_key_scope(cache: &KeyCache, stream: &StreamId) -> Result<(), ApiError> {
    if cache.stream != *stream {
        return Err(ApiError::TokenScope(ScopeFault::Stream));
    }
    if cache.expires_at.is_some_and(|end| kit::clock::unix() >= end) {
        return Err(ApiError::TokenInvalid(Fault::Expired));
    }
    Ok(())
}
