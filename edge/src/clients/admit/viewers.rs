//! Admits viewers, and checks again the sessions of those who return with each request, as HLS players do.
//!
//! One round trip to Redis shows who may play the stream, and whether the viewer's token was revoked.

use super::{
    Admission, Admitted, Allowance, Ask, Bounds, Gate, Media, UNDECIDED, credentials::Claimed, gate::is_public,
    listing, look_up_token,
};
use crate::{
    error::{ApiError, Fault},
    metrics::Degraded,
};
use kit::kv::{Cmd, Reply};
use proto::{
    StreamId, TokenId,
    fleet::Placement,
    internal::Credential,
    keys,
    limits::SeatClaim,
    session::{EndReason, Known, Role},
    token::MediaClaims,
    viewer::Viewer,
};

/// What is known of the session that a viewer value names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Open,
    Ended(EndReason),
    /// Redis does not know it, because it was never reported or has expired there.
    Unknown,
    /// Redis is unavailable.
    RedisUnavailable,
}

/// What a viewer's admission reads from Redis.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lookup {
    Rights,
    /// Also the stream's placement, which saves a round trip if this edge does not have the stream yet.
    RightsAndPlacement,
}

/// What Redis has for one viewer. A field is `None` if it was not asked for, or if Redis cannot tell.
#[derive(Default)]
struct Stored {
    access: Option<Reply>,
    token: Option<Reply>,
    placement: Option<Placement>,
}

/// A viewer's token that has passed every check.
struct ValidToken {
    claims: MediaClaims,
    /// Its id, if it is for a single use and was therefore taken.
    taken: Option<TokenId>,
}

impl Admission {
    /// Decides whether a viewer may try to play live media. A single-use token is not held after a refusal.
    ///
    /// A valid token admits its viewer even where none is needed, so that the viewer stays when the stream becomes private.
    pub async fn play(&self, ask: Ask<'_>, lookup: Lookup) -> Result<Admitted, ApiError> {
        self.admit_viewer(ask, Media::Live, lookup).await
    }

    /// Like [`Self::play`], for live media or for recordings, and without the placement.
    pub(crate) async fn viewer(&self, ask: Ask<'_>, media: Media) -> Result<Admitted, ApiError> {
        self.admit_viewer(ask, media, Lookup::Rights).await
    }

    async fn admit_viewer(&self, ask: Ask<'_>, media: Media, lookup: Lookup) -> Result<Admitted, ApiError> {
        let asked_at = self.replica.changes(ask.stream);
        let claimed = if self.is_open() { Err(ApiError::TokenMissing) } else { self.claimed(Role::Play, ask).await };
        let jti = match &claimed {
            Ok(Claimed::Token(claims)) => Some(claims.jti),
            Ok(Claimed::Key { .. }) | Err(_) => None,
        };
        let Stored { access, token, placement } = self.read_stored(ask, jti, lookup).await?;
        if self.is_open() {
            return Ok(Admitted { credential: Credential::Open, taken: None, placement, bounds: Bounds::default() });
        }
        let access = self.visible(ask.stream, access.as_ref(), asked_at).await?;
        let gate = Gate::Known(access.ok_or(UNDECIDED)?.periods());
        match self.by_token(claimed, token.as_ref(), ask).await {
            Ok(ValidToken { claims, taken }) => {
                let not_before_ms = gate.not_before_ms(Some(claims.jti), media);
                if taken.is_some() && not_before_ms.is_err() {
                    self.give_back(claims.jti, ask.session).await;
                }
                let bounds = Bounds {
                    expires_at: Some(claims.exp),
                    client: claims.ip,
                    not_before_ms: not_before_ms?,
                    seat: SeatClaim { player: None, token_limit: claims.max_viewers },
                };
                Ok(Admitted { credential: Credential::Token { jti: claims.jti }, taken, placement, bounds })
            }
            // A public stream needs no token, so a bad one does no harm. Otherwise, the token's fault explains the refusal.
            Err(refusal) => {
                let not_before_ms = match gate.not_before_ms(None, media) {
                    Err(ApiError::TokenMissing) => return Err(refusal),
                    decided => decided?,
                };
                let bounds = Bounds { not_before_ms, ..Bounds::default() };
                Ok(Admitted { credential: Credential::Open, taken: None, placement, bounds })
            }
        }
    }

    /// Counts the request against its rate limit, and reads from Redis in the same round trip.
    async fn read_stored(&self, ask: Ask<'_>, jti: Option<TokenId>, lookup: Lookup) -> Result<Stored, ApiError> {
        let mut commands = Vec::with_capacity(4);
        if !self.is_open() {
            commands.push(Cmd::get(&keys::stream(ask.stream)));
        }
        if let Some(jti) = &jti {
            commands.extend(look_up_token(jti));
        }
        if lookup == Lookup::RightsAndPlacement {
            commands.push(Cmd::get(&keys::placement(ask.stream)));
        }
        let has_token = jti.is_some_and(|jti| !self.replica.revoked(&jti));
        let allowance = Allowance::generous_if(has_token || self.was_public(ask.stream));
        let Some(replies) = self.ask_for_viewer(Role::Play.as_str(), ask.client, allowance, commands).await? else {
            return Ok(Stored::default());
        };
        let mut replies = replies.into_iter();
        let mut stored = Stored::default();
        if !self.is_open() {
            stored.access = replies.next();
        }
        if jti.is_some() {
            stored.token = listing(&replies.by_ref().take(2).collect::<Vec<_>>()).cloned();
        }
        if let Some(placement) = replies.next() {
            stored.placement = placement.json::<Placement>().ok().flatten();
        }
        Ok(stored)
    }

    /// Checks a viewer's token, and takes it if it is for a single use.
    async fn by_token(
        &self,
        claimed: Result<Claimed, ApiError>,
        reply: Option<&Reply>,
        ask: Ask<'_>,
    ) -> Result<ValidToken, ApiError> {
        let Claimed::Token(claims) = claimed? else { return Err(ApiError::Internal) };
        self.check_token(&claims, reply).await?;
        self.share_viewer_id(&claims).await;
        let taken = if claims.single_use { Some(self.take(&claims, ask).await?) } else { None };
        Ok(ValidToken { claims, taken })
    }

    /// Asks Redis, in one round trip, for the session of a viewer value, and for its token or the stream's visibility.
    /// [`ApiError::TokenInvalid`]: its token was revoked. [`ApiError::TokenMissing`]: the stream has become private, and no token let the viewer in.
    pub async fn standing(&self, stream: &StreamId, value: &Viewer) -> Result<Standing, ApiError> {
        // A token that has expired is gone from Redis, revoked or not; then the session alone counts, as for one of another issuer.
        let token = value.token.filter(|jti| !jti.is_foreign() && kit::clock::unix() < value.expires_at);
        let must_be_public = value.token.is_none() && !self.is_open();
        let mut commands = vec![Cmd::get(&keys::session(&value.session))];
        if let Some(jti) = &token {
            commands.push(Cmd::get(&keys::token(jti)));
        }
        if must_be_public {
            commands.push(Cmd::get(&keys::stream(stream)));
        }
        let asked_at = self.replica.changes(stream);
        let replies = self.kv.run(commands).await.unwrap_or_default();
        let session = replies.first();
        let right = replies.get(1);
        if must_be_public {
            let access = self.still_visible(stream, right, asked_at).await?.ok_or(UNDECIDED)?;
            if !is_public(&access) {
                return Err(ApiError::TokenMissing);
            }
        }
        if token.is_some() && right.is_some_and(Reply::is_nil) && self.filled().await {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        let Some(reply) = session else {
            self.metrics.degraded(Degraded::Session);
            // control-api ends the sessions that this edge has. One that arrives here may have been ended elsewhere.
            if let Some(jti) = token
                && self.replica.sessions.get(&value.session).is_none()
                && Box::pin(self.control.is_token_valid(stream, jti)).await == Ok(false)
            {
                return Err(ApiError::TokenInvalid(Fault::Revoked));
            }
            return Ok(Standing::RedisUnavailable);
        };
        let known: Option<Known> = reply.json().ok().flatten();
        let Some(known) = known else { return Ok(Standing::Unknown) };
        Ok(match known.session.closed_at {
            None => Standing::Open,
            Some(_) => Standing::Ended(known.session.reason.unwrap_or(EndReason::ClientLeft)),
        })
    }
}
