//! The tokens of signed-in viewers, and revocation by `viewer_id`.

use super::{Tokens, announce_revoked, at};
use crate::{
    access::authorize,
    domain::{
        metadata::valid_viewer_id,
        token::{OPENED_SECONDS, account_of},
    },
    error::ApiError,
    ports::Ports,
    sessions::Filter,
    store::pg::{
        audit::{self, Actor},
        people::BLOCKED,
        tokens::{self as store, Joined},
    },
};
use cluster::Invalid;
use kit::{clock, kv::Cmd};
use proto::{
    StreamId, TokenId, UserId,
    access::Action,
    api::{IssuedToken, Token},
    keys,
    session::Role,
    token::TTL_MAX_SECONDS,
};
use serde_json::json;
use std::collections::BTreeSet;

impl Tokens {
    /// An account's own play token; `None` if it may not watch. Its tabs and reloads share one row.
    pub async fn join(&self, stream: &StreamId, user: UserId) -> Result<Option<IssuedToken>, ApiError> {
        let transaction = self.pg.begin().await?;
        let Some(Joined { token, is_new }) = store::join(&transaction, stream, user, OPENED_SECONDS).await? else {
            return Ok(None);
        };
        if is_new {
            // Before the commit, so that neither a second tab nor a revocation can overtake it.
            self.cache.token_issued(&token).await;
            self.metrics.api.tokens.with_label_values(&[Role::Play.as_str(), "issued"]).inc();
        }
        transaction.commit().await?;
        self.for_viewer(stream, token).map(Some)
    }

    /// Revokes a viewer's tokens, and blocks the account if the viewer is one. Returns the number of tokens.
    pub async fn revoke_viewer(
        &self,
        ports: &Ports,
        stream: &StreamId,
        viewer_id: &str,
        by: &Actor,
    ) -> Result<u64, ApiError> {
        let rule = "must have 1 to 128 visible characters without control or text direction characters";
        let viewer_id = valid_viewer_id(viewer_id).ok_or(Invalid { field: "viewer_id", rule })?;
        let mut revoked = foreign_tokens(ports, stream, &viewer_id).await?;
        let account = account_of(&viewer_id);
        let transaction = self.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        if let Some(user) = account {
            BLOCKED.add(&transaction, stream, user).await?;
        }
        revoked.extend(store::revoke_viewer(&transaction, stream, &viewer_id).await?);
        let count = revoked.len() as u64;
        let detail = json!({ "tokens": count, "user": account });
        audit::commit(transaction, by, "stream.revoke_viewer", ("stream", stream), detail).await?;
        self.metrics.api.tokens.with_label_values(&[Role::Play.as_str(), "revoked"]).inc_by(count);
        announce_revoked(&self.cache, &self.claims, revoked).await?;
        Ok(count)
    }

    pub async fn unblock(&self, stream: &StreamId, user: UserId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        if !BLOCKED.remove(&transaction, stream, user).await? {
            return Err(ApiError::UserNotFound);
        }
        Ok(audit::commit(transaction, by, "stream.unblock_viewer", ("stream", stream), json!({ "user": user })).await?)
    }
}

/// Tokens of other issuers are not stored, so only those of open sessions are known, and not when they expire.
async fn foreign_tokens(ports: &Ports, stream: &StreamId, viewer_id: &str) -> Result<store::Revoked, ApiError> {
    let viewers = Filter { streams: Some(vec![stream.clone()]), role: Some(Role::Play), node: None };
    let sessions = ports.sessions.list(&viewers, None, usize::MAX).into_iter();
    let ids: BTreeSet<_> = sessions.filter_map(|known| known.credential?.token()).filter(TokenId::is_foreign).collect();
    if ids.is_empty() {
        return Ok(Vec::new());
    }
    let holders = ports.kv.run(ids.iter().map(|id| Cmd::get(&keys::viewer_id(id))).collect()).await?;
    let created_at = at(clock::unix())?;
    let expires_at = at(clock::unix() + TTL_MAX_SECONDS)?;
    let token = |id| Token {
        id,
        action: Role::Play,
        single_use: false,
        link: false,
        name: None,
        viewer_id: None,
        max_viewers: None,
        ip: None,
        created_at,
        expires_at,
        revoked_at: None,
    };
    let held = ids.into_iter().zip(holders).filter(|(_, holder)| holder.text().map(str::trim) == Some(viewer_id));
    Ok(held.map(|(id, _)| (stream.clone(), token(id))).collect())
}
