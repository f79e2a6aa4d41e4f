//! Admits publishers and the senders of cues, who both need the right to publish.
//!
//! The rate limit and the question whether the credential was revoked go to Redis in one round trip. A bad credential
//! counts against the limit too, so its refusal is returned only after that round trip.

use super::{
    Admission, Admitted, Allowance, Ask, Bounds, UNDECIDED, credentials::Claimed, listing, look_up_token, single_use,
};
use crate::{
    error::{ApiError, Fault, ScopeFault},
    metrics::Degraded,
};
use kit::kv::{
    Cmd, Reply,
    copies::{self, Copied},
};
use proto::{SessionId, StreamId, fleet::KeyCache, internal::Credential, session::Role};
use std::sync::Arc;

impl Admission {
    /// Decides whether a publisher may try. A single-use token is not held after a refusal.
    pub async fn publish(&self, ask: Ask<'_>) -> Result<Admitted, ApiError> {
        let claimed = self.claimed_by_publisher(ask).await;
        let mut commands = Vec::new();
        let mut taken = None;
        match &claimed {
            Ok(Some(Claimed::Token(claims))) if claims.single_use => {
                commands = vec![copies::read(ask.stream), single_use::take(&claims.jti, &ask.session)];
                taken = Some(claims.jti);
            }
            Ok(Some(claimed)) => commands = look_up(claimed, ask.stream),
            Ok(None) | Err(_) => {}
        }
        let asked = self.ask(Role::Publish.as_str(), ask.client, commands).await;
        if let Some(jti) = taken
            && !matches!(asked, Ok(Some(_)))
        {
            // The limit refused it, or the round trip was carried out and its answer lost.
            self.give_back(jti, ask.session).await;
        }
        let replies = asked?.unwrap_or_default();
        let copied = replies.first().map_or(Copied::Untrusted, Copied::of);
        let of_token = replies.get(1..).unwrap_or_default();
        let mut bounds = Bounds::default();
        let credential = match claimed? {
            None => Credential::Open,
            Some(Claimed::Key { hash }) => {
                self.check_key(&hash, ask.stream, copied).await?;
                Credential::StreamKey { hash }
            }
            Some(Claimed::Token(claims)) => {
                match of_token {
                    [reply] if claims.single_use => self.taken(&claims, reply, ask.session).await?,
                    replies => self.check_token(&claims, listing(replies)).await?,
                }
                // A disabled owner's tokens stay valid, and a reservation without PostgreSQL would not notice the suspension.
                if copied == Copied::Absent
                    && let Err(refusal) = self.stream_of_control(ask.stream).await.and_then(|it| it.ok_or(UNDECIDED))
                {
                    if let Some(jti) = taken {
                        self.give_back(jti, ask.session).await;
                    }
                    return Err(refusal);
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
            Ok(Some(claimed)) => look_up(claimed, ask.stream),
            Ok(None) | Err(_) => Vec::new(),
        };
        // One address may caption many streams, each of which has its own limit.
        let allowance = Allowance::generous_if(claimed.is_ok());
        let replies = self.ask_for_viewer("cue", ask.client, allowance, commands).await?.unwrap_or_default();
        match claimed? {
            None => Ok(None),
            Some(Claimed::Key { hash }) => {
                self.check_key(&hash, ask.stream, replies.first().map_or(Copied::Untrusted, Copied::of)).await?;
                Ok(None)
            }
            Some(Claimed::Token(claims)) => {
                let listing = replies.get(1..).and_then(listing);
                self.check_token(&claims, listing).await?;
                let holder = listing.and_then(Reply::text);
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

    /// Checks a stream key against the stream's copy. If that does not have the key, control-api is asked.
    async fn check_key(&self, hash: &str, stream: &StreamId, copied: Copied) -> Result<(), ApiError> {
        let is_untrusted = copied == Copied::Untrusted;
        if let Some(key) = copied.stream().and_then(|copy| copy.key(stream, hash)) {
            return check_key_scope(&key, stream);
        }
        let hash: Arc<str> = hash.into();
        if self.no_such_key.contains_key(&hash) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if is_untrusted {
            self.metrics.degraded(Degraded::Key);
        }
        match self.control.key(&hash).await {
            Ok(Some(cache)) => check_key_scope(&cache, stream),
            Ok(None) => {
                self.no_such_key.insert(hash, ());
                Err(ApiError::TokenInvalid(Fault::Revoked))
            }
            Err(_) => Err(UNDECIDED),
        }
    }
}

/// The commands that read the stream's copy, and then a token's listing.
fn look_up(claimed: &Claimed, stream: &StreamId) -> Vec<Cmd> {
    let mut commands = vec![copies::read(stream)];
    if let Claimed::Token(claims) = claimed {
        commands.extend(look_up_token(&claims.jti));
    }
    commands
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
