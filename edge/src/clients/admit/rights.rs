//! Decides what a credential entitles a publisher or a viewer to.
//!
//! Its signature and scope are checked first, without a store. One request to Redis then shows whether it was revoked or
//! used, and who may play the stream.

use super::{Admission, Admitted, Ask, Bounds, Gate, Issuers, Media, gate::is_public, take};
use crate::{
    cluster::replica::Secrets,
    config::AuthMode,
    error::{ApiError, Fault, ScopeFault},
    metrics::Degraded,
};
use kit::{
    kv::{Cmd, Reply},
    token::TokenError,
};
use proto::{
    SessionId, StreamId, TokenId,
    fleet::{KeyCache, Placement},
    internal::Credential,
    keys,
    limits::SeatClaim,
    session::{EndReason, Known, Role},
    stream_key::StreamKey,
    token::MediaClaims,
    viewer::Viewer,
};
use std::sync::Arc;

/// A credential whose signature or check is right and whose scope fits.
#[derive(Debug, Clone, PartialEq)]
pub(super) enum Claimed {
    /// A stream key, by its SHA-256 in hexadecimal.
    Key {
        hash: String,
    },
    Token(MediaClaims),
}

/// Reads and checks a credential at `now`, in Unix seconds.
fn read(
    text: &str,
    secrets: &Secrets,
    issuers: &Issuers,
    role: Role,
    ask: Ask<'_>,
    now: u64,
) -> Result<Claimed, ApiError> {
    if StreamKey::looks_like(text) {
        let key = key(text, secrets)?;
        return match role {
            Role::Play => Err(ApiError::TokenScope(ScopeFault::Action)),
            Role::Publish if key.stream() != ask.stream => Err(ApiError::TokenScope(ScopeFault::Stream)),
            Role::Publish => Ok(Claimed::Key { hash: key.hash() }),
        };
    }
    let claims = match secrets.tokens.verify(text, now) {
        Ok(claims) => claims,
        Err(error) => issuers.verify(text, ask.stream, now).unwrap_or_else(|| Err(fault(error)))?,
    };
    if claims.stream != *ask.stream {
        return Err(ApiError::TokenScope(ScopeFault::Stream));
    }
    if claims.action != role {
        return Err(ApiError::TokenScope(ScopeFault::Action));
    }
    if claims.ip.is_some_and(|ip| ip.to_canonical() != ask.client.to_canonical()) {
        return Err(ApiError::TokenScope(ScopeFault::Address));
    }
    Ok(Claimed::Token(claims))
}

/// Checks a credential sent along with a session's own request: who made it and for which stream, no more.
pub(super) fn bystander(text: &str, secrets: &Secrets, issuers: &Issuers, stream: &StreamId) -> Result<(), ApiError> {
    let of = if StreamKey::looks_like(text) {
        key(text, secrets)?.stream().clone()
    } else {
        let own = secrets.tokens.verify_signature(text);
        own.or_else(|error| issuers.verify(text, stream, 0).unwrap_or_else(|| Err(fault(error))))?.stream
    };
    if of == *stream { Ok(()) } else { Err(ApiError::TokenScope(ScopeFault::Stream)) }
}

fn key(text: &str, secrets: &Secrets) -> Result<StreamKey, ApiError> {
    let check = secrets.stream_key.as_deref().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
    StreamKey::parse(text, check).map_err(|_| ApiError::TokenInvalid(Fault::Unknown))
}

pub(super) const fn fault(error: TokenError) -> ApiError {
    ApiError::TokenInvalid(match error {
        TokenError::Expired => Fault::Expired,
        TokenError::Malformed | TokenError::UnknownKey | TokenError::Signature => Fault::Unknown,
    })
}

fn good_key(cache: &KeyCache, stream: &StreamId) -> Result<(), ApiError> {
    if cache.stream != *stream {
        return Err(ApiError::TokenScope(ScopeFault::Stream));
    }
    if cache.expires_at.is_some_and(|end| kit::clock::unix() >= end) {
        return Err(ApiError::TokenInvalid(Fault::Expired));
    }
    Ok(())
}

/// What is known of the session that a viewer value names.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Standing {
    Open,
    Ended(EndReason),
    /// Redis does not know it, because it was never reported or has expired there.
    Unknown,
    /// Redis is unavailable.
    Unasked,
}

/// The error for a viewer who needs a public stream, while its visibility is unknown.
const VISIBILITY_UNKNOWN: ApiError = ApiError::Unavailable { dependency: "control-api" };

impl Admission {
    /// Decides whether a publisher may try.
    /// A single-use token is not held after a refusal.
    pub async fn publish(&self, ask: Ask<'_>) -> Result<Admitted, ApiError> {
        let open = self.mode == AuthMode::Open;
        let claimed = if open { Ok(None) } else { self.claimed(Role::Publish, ask).await.map(Some) };
        let mut question = None;
        let mut taken = None;
        match &claimed {
            Ok(Some(Claimed::Key { hash })) => question = Some(Cmd::get(&keys::stream_key(hash))),
            Ok(Some(Claimed::Token(claims))) if claims.single_use => {
                question = Some(take(&claims.jti, &ask.session));
                taken = Some(claims.jti);
            }
            Ok(Some(Claimed::Token(claims))) => question = Some(Cmd::get(&keys::token(&claims.jti))),
            Ok(None) | Err(_) => {}
        }
        let asked = self.ask(Role::Publish.as_str(), ask.client, question.into_iter().collect()).await;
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
        let claimed = if self.is_open() { Ok(None) } else { self.claimed(Role::Publish, ask).await.map(Some) };
        let lookup = claimed.iter().flatten().map(|claimed| match claimed {
            Claimed::Key { hash } => Cmd::get(&keys::stream_key(hash)),
            Claimed::Token(claims) => Cmd::get(&keys::token(&claims.jti)),
        });
        // One address may caption many streams, each of which has its own limit.
        let replies = self.ask_for_viewer("cue", ask.client, claimed.is_ok(), lookup.collect()).await?;
        let reply = replies.as_ref().and_then(|replies| replies.first());
        match claimed? {
            None => Ok(None),
            Some(Claimed::Key { hash }) => self.check_key(&hash, ask.stream, reply).await.map(|()| None),
            Some(Claimed::Token(claims)) => {
                self.check_token(&claims, reply).await?;
                Ok(reply.and_then(Reply::text).and_then(|holder| holder.parse().ok()))
            }
        }
    }

    /// What the credential says by itself.
    async fn claimed(&self, role: Role, ask: Ask<'_>) -> Result<Claimed, ApiError> {
        let text = ask.credential.ok_or(ApiError::TokenMissing)?;
        let secrets = self.replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
        let claimed = || read(text, &secrets, &self.issuers, role, ask, kit::clock::unix());
        match claimed() {
            Err(ApiError::Unavailable { .. }) => {
                self.issuers.wait_for_keys(text).await;
                claimed()
            }
            decided => decided,
        }
    }

    /// Reads the answer to taking a single-use token for a session. Redis may have lost recent writes, so this edge also
    /// remembers the uses of its own sessions.
    async fn taken(&self, claims: &MediaClaims, reply: &Reply, session: SessionId) -> Result<(), ApiError> {
        match reply.int() {
            Ok(1) if self.replica.revoked(&claims.jti) => Err(ApiError::TokenInvalid(Fault::Revoked)),
            Ok(1) if self.used.get(&claims.jti).is_some_and(|by| by != session) => {
                Err(ApiError::TokenInvalid(Fault::Used))
            }
            Ok(1) if self.filled().await => {
                self.used.insert(claims.jti, session);
                Ok(())
            }
            Ok(1) => {
                self.give_back(claims.jti, session).await;
                Err(ApiError::Unavailable { dependency: "Redis" })
            }
            Ok(0) => Err(ApiError::TokenInvalid(Fault::Used)),
            _ => self.check_token(claims, Some(&Reply::Nil)).await,
        }
    }

    async fn check_key(&self, hash: &str, stream: &StreamId, reply: Option<&Reply>) -> Result<(), ApiError> {
        if let Some(cache) = reply.and_then(|reply| reply.json::<KeyCache>().ok().flatten()) {
            return good_key(&cache, stream);
        }
        let hash: Arc<str> = hash.into();
        if self.no_such_key.contains_key(&hash) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if reply.is_none() {
            self.metrics.degraded(Degraded::Key);
        }
        match self.control.key(&hash).await {
            Ok(Some(cache)) => good_key(&cache, stream),
            Ok(None) => {
                self.no_such_key.insert(hash, ());
                Err(ApiError::TokenInvalid(Fault::Revoked))
            }
            Err(_) => Err(ApiError::Unavailable { dependency: "control-api" }),
        }
    }

    /// Decides whether a viewer may try, and brings the stream's placement along if `want_placement`. Whoever shows a good token is let in by it where
    /// none is needed too, and so stays when the stream becomes private.
    /// A single-use token is not held after a refusal.
    pub async fn play(&self, ask: Ask<'_>, want_placement: bool) -> Result<Admitted, ApiError> {
        self.admit_viewer(ask, Media::Live, want_placement).await
    }

    /// Like [`Self::play`], for live media or for recordings, and without the placement.
    pub(crate) async fn viewer(&self, ask: Ask<'_>, media: Media) -> Result<Admitted, ApiError> {
        let want_placement = false;
        self.admit_viewer(ask, media, want_placement).await
    }

    async fn admit_viewer(&self, ask: Ask<'_>, media: Media, want_placement: bool) -> Result<Admitted, ApiError> {
        let open = self.mode == AuthMode::Open;
        let asked_at = self.replica.changes(ask.stream);
        let claimed = if open { Err(ApiError::TokenMissing) } else { self.claimed(Role::Play, ask).await };
        let mut commands = Vec::with_capacity(3);
        if !open {
            commands.push(Cmd::get(&keys::stream(ask.stream)));
        }
        if let Ok(Claimed::Token(claims)) = &claimed {
            commands.push(Cmd::get(&keys::token(&claims.jti)));
        }
        if want_placement {
            commands.push(Cmd::get(&keys::placement(ask.stream)));
        }
        let has_token = matches!(&claimed, Ok(Claimed::Token(claims)) if !self.replica.revoked(&claims.jti));
        let is_entitled = has_token || self.was_public(ask.stream);
        let mut replies =
            self.ask_for_viewer(Role::Play.as_str(), ask.client, is_entitled, commands).await?.map(Vec::into_iter);
        let mut next = |wanted: bool| if wanted { replies.as_mut().and_then(Iterator::next) } else { None };
        let stream = next(!open);
        let token = next(claimed.is_ok());
        let placement = next(want_placement).and_then(|reply| reply.json::<Placement>().ok().flatten());
        let by = |credential, taken, bounds| Ok(Admitted { credential, taken, placement, bounds });
        if open {
            return by(Credential::Open, None, Bounds::default());
        }
        let gate = Gate::of(self.visible(ask.stream, stream.as_ref(), asked_at).await?.as_ref());
        match self.by_token(claimed, token.as_ref(), ask).await {
            Ok((MediaClaims { jti, exp, ip, max_viewers, .. }, taken)) => {
                let seat = SeatClaim { player: None, token_limit: max_viewers };
                let from_ms = gate.not_before_ms(Some(jti), media);
                if taken.is_some() && from_ms.is_err() {
                    self.give_back(jti, ask.session).await;
                }
                by(
                    Credential::Token { jti },
                    taken,
                    Bounds { expires_at: Some(exp), client: ip, not_before_ms: from_ms?, seat },
                )
            }
            Err(refusal) => match gate.not_before_ms(None, media) {
                Err(ApiError::TokenMissing) => Err(refusal),
                from_ms => by(Credential::Open, None, Bounds { not_before_ms: from_ms?, ..Bounds::default() }),
            },
        }
    }

    /// Checks a viewer's token, and takes it if it is for a single use.
    async fn by_token(
        &self,
        claimed: Result<Claimed, ApiError>,
        reply: Option<&Reply>,
        ask: Ask<'_>,
    ) -> Result<(MediaClaims, Option<TokenId>), ApiError> {
        let Claimed::Token(claims) = claimed? else { return Err(ApiError::Internal) };
        self.check_token(&claims, reply).await?;
        self.share_viewer_id(&claims).await;
        let taken = if claims.single_use { Some(self.take(&claims, ask).await?) } else { None };
        Ok((claims, taken))
    }

    async fn take(&self, claims: &MediaClaims, ask: Ask<'_>) -> Result<TokenId, ApiError> {
        match self.kv.one(take(&claims.jti, &ask.session)).await {
            Ok(reply) => self.taken(claims, &reply, ask.session).await.map(|()| claims.jti),
            Err(_) => Err(ApiError::Unavailable { dependency: "Redis" }),
        }
    }

    /// Asks Redis, in one round trip, for the session of a viewer value, and for its token or the stream's visibility.
    /// [`ApiError::TokenInvalid`]: its token was revoked. [`ApiError::TokenMissing`]: the stream has become private, and no token let the viewer in.
    pub async fn standing(&self, stream: &StreamId, value: &Viewer) -> Result<Standing, ApiError> {
        // A token that has expired is gone from Redis, revoked or not; then the session alone counts, as for one of another issuer.
        let token = value.token.filter(|jti| !jti.is_foreign() && kit::clock::unix() < value.expires_at);
        let open = self.mode == AuthMode::Open;
        let mut commands = vec![Cmd::get(&keys::session(&value.session))];
        commands.extend(token.map(|jti| Cmd::get(&keys::token(&jti))));
        let public = value.token.is_none() && !open;
        if public {
            commands.push(Cmd::get(&keys::stream(stream)));
        }
        let asked_at = self.replica.changes(stream);
        let replies = self.kv.run(commands).await.ok();
        let (session, right) = replies.as_ref().map_or((None, None), |all| (all.first(), all.get(1)));
        if public && !is_public(&self.still_visible(stream, right, asked_at).await?.ok_or(VISIBILITY_UNKNOWN)?) {
            return Err(ApiError::TokenMissing);
        }
        if token.is_some() && right.is_some_and(Reply::is_nil) && self.filled().await {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        let Some(reply) = session else {
            self.metrics.degraded(Degraded::Session);
            return Ok(Standing::Unasked);
        };
        let known: Option<Known> = reply.json().ok().flatten();
        let Some(known) = known else { return Ok(Standing::Unknown) };
        Ok(match known.session.closed_at {
            None => Standing::Open,
            Some(_) => Standing::Ended(known.session.reason.unwrap_or(EndReason::ClientLeft)),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use aws_lc_rs::signature::{Ed25519KeyPair, KeyPair as _};
    use kit::token::{MediaKeys, MediaSigner};
    use proto::{
        TokenId,
        secret::{ClusterSecret, Keyring},
        token::{ISSUER, MEDIA_AUDIENCE, PublicKey},
    };

    const NOW: u64 = 1_000;

    fn stream(name: &str) -> StreamId {
        StreamId::parse(name).unwrap()
    }

    fn world() -> (MediaSigner, Secrets) {
        let pair = Ed25519KeyPair::generate().unwrap();
        let public =
            PublicKey { kid: "k".into(), x: data_encoding::BASE64URL_NOPAD.encode(pair.public_key().as_ref()) };
        let secrets = Secrets {
            keyring: Keyring { current: ClusterSecret::from_setting("s"), previous: None },
            stream_key: Some(std::sync::Arc::from([7; 32])),
            tokens: MediaKeys::new(&[public]),
        };
        (MediaSigner::new("k".into(), pair.to_pkcs8v1().unwrap().as_ref()), secrets)
    }

    fn claims(name: &str, action: Role) -> MediaClaims {
        MediaClaims {
            iss: ISSUER.into(),
            aud: MEDIA_AUDIENCE.into(),
            jti: TokenId::from_bytes([1; 16]),
            stream: stream(name),
            action,
            iat: NOW,
            exp: NOW + 60,
            single_use: false,
            ip: None,
            viewer_id: None,
            max_viewers: None,
        }
    }

    fn check(text: &str, secrets: &Secrets, role: Role, now_unix: u64) -> Result<Claimed, ApiError> {
        let cam = stream("cam");
        let client = [192, 0, 2, 1].into();
        let session = SessionId::from_bytes([0; 16]);
        read(text, secrets, &Issuers::new(&[]), role, Ask { stream: &cam, credential: None, client, session }, now_unix)
    }

    #[test]
    fn tokens_are_good_for_their_stream_action_time_and_address() {
        let (signer, secrets) = world();
        let sign = |claims: &MediaClaims| signer.sign(claims).unwrap();
        let good = claims("cam", Role::Play);
        assert_eq!(check(&sign(&good), &secrets, Role::Play, NOW), Ok(Claimed::Token(good.clone())));
        let scope = |fault| Err(ApiError::TokenScope(fault));
        assert_eq!(check(&sign(&good), &secrets, Role::Publish, NOW), scope(ScopeFault::Action));
        assert_eq!(check(&sign(&claims("cat", Role::Play)), &secrets, Role::Play, NOW), scope(ScopeFault::Stream));
        let bound = |ip: &str| sign(&MediaClaims { ip: Some(ip.parse().unwrap()), ..good.clone() });
        assert_eq!(check(&bound("192.0.2.2"), &secrets, Role::Play, NOW), scope(ScopeFault::Address));
        assert!(check(&bound("::ffff:192.0.2.1"), &secrets, Role::Play, NOW).is_ok());
        assert_eq!(check(&sign(&good), &secrets, Role::Play, NOW + 100), Err(ApiError::TokenInvalid(Fault::Expired)));
        let (stranger, _) = world();
        assert_eq!(
            check(&stranger.sign(&good).unwrap(), &secrets, Role::Play, NOW),
            Err(ApiError::TokenInvalid(Fault::Unknown))
        );
        assert!(bystander(&sign(&good), &secrets, &Issuers::new(&[]), &stream("cam")).is_ok());
        assert_eq!(
            bystander(&sign(&good), &secrets, &Issuers::new(&[]), &stream("cat")),
            Err(ApiError::TokenScope(ScopeFault::Stream))
        );
    }

    #[test]
    fn stream_keys_publish_their_stream_and_play_nothing() {
        let (_, secrets) = world();
        let key = StreamKey::make(&stream("cam"), [1; 16], &[7; 32]);
        assert_eq!(check(key.expose(), &secrets, Role::Publish, NOW), Ok(Claimed::Key { hash: key.hash() }));
        assert_eq!(check(key.expose(), &secrets, Role::Play, NOW), Err(ApiError::TokenScope(ScopeFault::Action)));
        let made_up = StreamKey::make(&stream("cam"), [1; 16], b"other");
        assert_eq!(check(made_up.expose(), &secrets, Role::Publish, NOW), Err(ApiError::TokenInvalid(Fault::Unknown)));
        let other = StreamKey::make(&stream("cat"), [1; 16], &[7; 32]);
        assert_eq!(check(other.expose(), &secrets, Role::Publish, NOW), Err(ApiError::TokenScope(ScopeFault::Stream)));
    }
}
