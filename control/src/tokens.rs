//! Publish and play tokens: signed here, stored in PostgreSQL, and valid while Redis lists them.

mod viewers;

use crate::{
    access::authorize,
    domain::{
        metadata::viewer_id,
        stream::key_name,
        token::{
            CODE_LEN, OPENED_SECONDS, TOKENS_PER_STREAM_MAX, code_hash, has_code, lifetime, max_viewers, token_id,
        },
    },
    error::ApiError,
    metrics::Metrics,
    ports::Ports,
    secrets::SharedSecrets,
    store::{
        cache::{self, Cache},
        pg::{
            Pg, StoreResult,
            audit::{self, Actor},
            clips, downloads, resets, streams, tokens as store,
        },
    },
};
use cluster::claims::{Claims, SessionSelector};
use kit::clock;
use proto::{
    StreamId, TokenId,
    access::Action,
    api::{CreateToken, IssuedToken, Stream, Token},
    internal::Credential,
    session::EndReason,
    token::{ISSUER, MEDIA_AUDIENCE, MediaClaims},
};
use serde_json::json;
use std::sync::Arc;
use time::OffsetDateTime;

#[derive(Debug)]
pub struct Tokens {
    pub(crate) pg: Pg,
    pub(crate) cache: Arc<Cache>,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) secrets: Arc<SharedSecrets>,
    pub(crate) metrics: Metrics,
}

impl Tokens {
    /// Issues a token. If Redis is unavailable, it is still stored, and hooks check it in PostgreSQL. A single-use
    /// token works only once Redis is refilled.
    pub async fn issue(&self, of: &Stream, body: &CreateToken, by: &Actor) -> Result<IssuedToken, ApiError> {
        let stream = &of.id;
        let now = clock::unix();
        let ttl = lifetime(body, of.starts_at.map_or(0, cache::unix).saturating_sub(now))?;
        let code = has_code(body)?.then(|| kit::random::letters(CODE_LEN));
        let info = Token {
            id: token_id(body, kit::random::bytes())?,
            action: body.action,
            single_use: body.single_use,
            link: code.is_some(),
            name: body.name.as_deref().map(key_name).transpose()?,
            viewer_id: viewer_id(body)?,
            max_viewers: max_viewers(body)?,
            ip: body.ip.map(|ip| ip.to_canonical()),
            created_at: at(now)?,
            expires_at: at(now + ttl)?,
            revoked_at: None,
        };
        // Only an invitation's code is long-lived, not its token.
        let token =
            if body.invitation { self.for_viewer(stream, info.clone())?.token } else { self.sign(stream, &info)? };
        let transaction = self.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        if store::count_valid(&transaction, stream).await? >= TOKENS_PER_STREAM_MAX {
            return Err(ApiError::TooManyTokens { limit: TOKENS_PER_STREAM_MAX });
        }
        store::insert(&transaction, stream, by.user, &info, code.as_deref().map(code_hash).as_deref()).await?;
        // The owner's page requests a token whenever its player starts, so those are not audited. They still appear in the token list.
        if info.link || by.user != of.owner {
            let action = if info.link { "link.create" } else { "token.issue" };
            let detail =
                json!({ "token": info.id, "action": info.action, "single_use": info.single_use, "ttl_seconds": ttl });
            audit::log(&transaction, by, action, ("stream", stream), detail).await?;
        }
        transaction.commit().await?;
        self.cache.token_issued(&info).await;
        self.metrics.api.tokens.with_label_values(&[info.action.as_str(), "issued"]).inc();
        Ok(IssuedToken { token, code, identified: info.viewer_id.is_some(), info })
    }

    /// Exchanges a share link's code for a short-lived copy of its token. The id stays the same, so revoking the link disconnects everyone
    /// who used it.
    pub async fn open(&self, stream: &StreamId, code: &str) -> Result<IssuedToken, ApiError> {
        let found = store::by_code(&self.pg, stream, &code_hash(code)).await?.ok_or(ApiError::LinkInvalid)?;
        self.for_viewer(stream, found)
    }

    /// Signs a stored token for a few hours, without its name and viewer id.
    fn for_viewer(&self, stream: &StreamId, found: Token) -> Result<IssuedToken, ApiError> {
        let identified = found.viewer_id.is_some();
        let now = clock::unix();
        let expires_at = found.expires_at.min(at(now + OPENED_SECONDS)?);
        let info = Token { created_at: at(now)?, expires_at, name: None, viewer_id: None, ..found };
        Ok(IssuedToken { token: self.sign(stream, &info)?, code: None, identified, info })
    }

    fn sign(&self, stream: &StreamId, token: &Token) -> Result<String, ApiError> {
        self.secrets.get()?.signer.sign(&claims(stream, token)).map_err(ApiError::internal)
    }

    /// Revokes a token, and ends its sessions. Idempotent.
    pub async fn revoke(&self, stream: &StreamId, id: TokenId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        let token = store::revoke(&transaction, stream, id).await?.ok_or(ApiError::TokenNotFound)?;
        audit::commit(transaction, by, "token.revoke", ("stream", stream), json!({ "token": id, "link": token.link }))
            .await?;
        self.metrics.api.tokens.with_label_values(&[token.action.as_str(), "revoked"]).inc();
        Ok(announce_revoked(&self.cache, &self.claims, vec![(stream.clone(), token)]).await?)
    }

    /// Revokes every token and link, and ends their sessions. Returns their number, without download URLs.
    pub async fn revoke_everywhere(&self, by: &Actor) -> Result<u64, ApiError> {
        let transaction = self.pg.begin().await?;
        let tokens = store::revoke_everywhere(&transaction).await?;
        let mut shared = clips::revoke_everywhere(&transaction).await?;
        let count = (tokens.len() + shared.len()) as u64 + resets::forget_all(&transaction).await?;
        shared.extend(downloads::revoke_everywhere(&transaction).await?);
        let shared = streams::facts_of(&transaction, &shared).await?;
        audit::commit(transaction, by, "cluster.revoke_tokens", ("cluster", "tokens"), json!({ "tokens": count }))
            .await?;
        for (_, token) in &tokens {
            self.metrics.api.tokens.with_label_values(&[token.action.as_str(), "revoked"]).inc();
        }
        for stream in &shared {
            self.cache.recording_changed(stream).await;
        }
        announce_revoked(&self.cache, &self.claims, tokens).await?;
        Ok(count)
    }
}

/// Makes edges refuse these tokens, and ends their sessions. Call it once their revocation is committed.
pub async fn announce_revoked(cache: &Cache, claims: &Claims<Ports>, revoked: store::Revoked) -> StoreResult<()> {
    for (stream, token) in &revoked {
        claims.degraded.revoke(token.id, cache::unix(token.expires_at), clock::unix());
        cache.snapshots.discard(stream);
        cache.token_revoked(token).await;
    }
    for (stream, token) in revoked {
        let admitted = SessionSelector::Credential(stream, Credential::Token { jti: token.id });
        claims.end_sessions(&admitted, EndReason::Revoked).await?;
    }
    Ok(())
}

fn at(unix: u64) -> Result<OffsetDateTime, ApiError> {
    OffsetDateTime::from_unix_timestamp(i64::try_from(unix).unwrap_or(i64::MAX)).map_err(ApiError::internal)
}

fn claims(stream: &StreamId, token: &Token) -> MediaClaims {
    MediaClaims {
        iss: ISSUER.to_owned(),
        aud: MEDIA_AUDIENCE.to_owned(),
        jti: token.id,
        stream: stream.clone(),
        action: token.action,
        iat: cache::unix(token.created_at),
        exp: cache::unix(token.expires_at),
        single_use: token.single_use,
        ip: token.ip,
        max_viewers: token.max_viewers,
        viewer_id: None,
    }
}
