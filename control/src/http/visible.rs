//! What a caller may see of the stream in the path.

use super::caller::{Anyone, part};
use crate::{
    accounts::not_in_audience,
    error::ApiError,
    limits::Limits,
    ports::Ports,
    store::{pg, snapshots::Snapshot},
};
use actix_web::{HttpRequest, web};
use cluster::hooks::Hooks;
use proto::{
    StreamId,
    access::{Action, Deny, Relation, Who},
};
use serde::Deserialize;
use std::sync::Arc;

/// `?token=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[into_params(parameter_in = Query)]
pub(super) struct TokenQuery {
    /// A play token, such as one from a share link. It grants access to a private stream.
    token: Option<String>,
}

/// Fails unless the caller may see the stream: with 403 if it has an audience, and otherwise with 404.
/// Managers never get a shared snapshot, so they see their own changes.
pub(super) async fn visible(anyone: Anyone, req: &HttpRequest) -> Result<(Arc<Snapshot>, Relation), ApiError> {
    pg::for_everyone(check(anyone, req)).await
}

async fn check(anyone: Anyone, req: &HttpRequest) -> Result<(Arc<Snapshot>, Relation), ApiError> {
    let identity = anyone.identity?;
    let ports = part::<Ports>(req);
    let pg = &ports.pg;
    let snapshots = &ports.cache.snapshots;
    let id = StreamId::parse(req.match_info().query("stream")).map_err(|_| ApiError::StreamNotFound)?;
    let (mut snapshot, is_shared) = snapshots.get(pg, &id).await?.ok_or(ApiError::StreamNotFound)?;
    let caller = identity.map(|identity| identity.who());
    if is_shared && snapshot.status.stream.relation(caller) >= Relation::Manager {
        snapshot = Snapshot::read(pg, &id).await?.ok_or(ApiError::StreamNotFound)?;
    }
    let stream = &snapshot.status.stream;
    let mut relation = stream.relation(caller);
    if relation == Relation::Public {
        let query = web::Query::<TokenQuery>::from_query(req.query_string());
        let token = query.map_err(|error| ApiError::bad_request(error.to_string()))?.into_inner().token;
        if let Some(token) = token.and_then(|text| part::<Hooks<Ports>>(req).play_token(&text, &id, anyone.ip)) {
            // A token opens media, and not what managers see of the stream.
            relation = snapshots.holder(pg, &snapshot, token).await?.unwrap_or(relation).min(Relation::Token);
        }
    }
    if let Some(identity) = identity
        && relation == Relation::Public
        && stream.has_audience()
    {
        // A cached relation may be stale, so it is used only if the caller may see the stream either way.
        let may_be_recent = is_shared && stream.decide(Who::PUBLIC, Action::See).is_ok();
        relation = match snapshots.recent_member(&snapshot, identity.user).filter(|_| may_be_recent) {
            Some(relation) => relation,
            None => {
                let limits = part::<Limits>(req);
                let _turn = limits.queue().await?;
                snapshots.member(pg, &snapshot, identity.user).await?
            }
        };
    }
    match stream.decide(Who::with(relation), Action::See) {
        Ok(_) => {}
        Err(Deny::Private) if stream.has_audience() => {
            let user = identity.ok_or(ApiError::SignInNeeded)?.user;
            let limits = part::<Limits>(req);
            let _turn = limits.queue().await?;
            return Err(not_in_audience(pg, snapshot.id(), user).await);
        }
        Err(_) => return Err(ApiError::StreamNotFound),
    }
    if is_shared && identity.is_none() {
        part::<Limits>(req).refund_read(anyone.ip);
    }
    Ok((snapshot, relation))
}
