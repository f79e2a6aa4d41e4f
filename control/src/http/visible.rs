//! What a caller may see of the stream in the path.

use super::caller::{Anyone, part};
use crate::{
    domain::stream::Access,
    error::ApiError,
    limits::Limits,
    ports::Ports,
    store::{
        pg::{people, recordings::Audience},
        snapshots::Snapshot,
    },
};
use actix_web::{HttpRequest, web};
use cluster::hooks::Hooks;
use proto::StreamId;
use serde::Deserialize;
use std::sync::Arc;

/// `?token=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct TokenQuery {
    /// A play token, such as one from a share link. It grants access to a private stream.
    token: Option<String>,
}

/// Fails unless the caller may watch the stream: with 403 if it has an audience, and otherwise with 404.
/// Managers never get a shared snapshot, so they see their own changes.
pub(super) async fn visible(anyone: Anyone, req: &HttpRequest) -> Result<(Arc<Snapshot>, Audience), ApiError> {
    let (identity, ports) = (anyone.identity?, part::<Ports>(req));
    let (pg, snapshots) = (&ports.pg, &ports.cache.snapshots);
    let id = StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::StreamNotFound)?;
    let (mut snapshot, is_shared) = snapshots.get(pg, &id).await?.ok_or(ApiError::StreamNotFound)?;
    let who = identity.map(|identity| identity.who());
    if is_shared && snapshot.status.stream.access(who) == Access::Full {
        snapshot = Snapshot::read(pg, &id).await?.ok_or(ApiError::StreamNotFound)?;
    }
    let stream = &snapshot.status.stream;
    if stream.0.owner_disabled && !identity.is_some_and(|identity| identity.is_admin()) {
        return Err(ApiError::StreamNotFound);
    }
    let is_public = match stream.access(who) {
        Access::Full => return Ok((snapshot, Audience::Owner)),
        Access::See => true,
        Access::Nothing => false,
    };
    let query = web::Query::<TokenQuery>::from_query(req.query_string());
    let token = query.map_err(|error| ApiError::bad_request(error.to_string()))?.into_inner().token;
    let audience = match token.and_then(|text| part::<Hooks<Ports>>(req).play_token(&text, &id, anyone.ip)) {
        Some(token) if snapshots.is_valid(pg, &snapshot, token).await? => Audience::TokenHolder,
        _ if is_public => Audience::Public,
        _ if !stream.has_audience() => return Err(ApiError::StreamNotFound),
        _ => {
            let (user, _) = who.ok_or(ApiError::SignInNeeded)?;
            let limits = part::<Limits>(req);
            let _turn = limits.queue().await?;
            people::may_watch(pg, &id, user).await?.then_some(Audience::TokenHolder).ok_or(ApiError::NotInAudience)?
        }
    };
    if is_shared && identity.is_none() {
        part::<Limits>(req).refund_read(anyone.ip);
    }
    Ok((snapshot, audience))
}
