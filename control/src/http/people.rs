//! A stream's managers, owner and blocked viewers.

use super::{
    body::Json,
    caller::Owner,
    page::{ByTime, PageQuery, page},
    query::Query,
    users::user_in_path,
};
use crate::{
    error::ApiError,
    quotas::AccountQuotas,
    store::pg::{
        Pg,
        people::{BLOCKED, List, MANAGERS},
    },
    streams::Streams,
    tokens::Tokens,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use proto::{
    UserId,
    api::{Colleague, Page, Person, Stream},
};

async fn listed(list: List, owner: &Owner, query: &PageQuery, pg: &Pg) -> Result<Page<Person>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<UserId>>()?.map(|place| (place.at, place.id));
    let found = list.page(pg, &owner.stream.details.id, after, limit + 1).await?;
    Ok(page(found, limit, |last| ByTime { at: last.added_at, id: last.id }))
}

/// List a stream's managers
#[utoipa::path(get, path = "/v1/streams/{stream}/managers", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), PageQuery),
    responses((status = 200, body = Page<Person>),
        (status = 404, description = "stream-not-found")))]
pub async fn managers(
    owner: Owner,
    query: Query<PageQuery>,
    pg: Data<Pg>,
) -> Result<web::Json<Page<Person>>, ApiError> {
    listed(MANAGERS, &owner, &query, &pg).await.map(web::Json)
}

/// Add a manager
///
/// A manager can do everything except delete or transfer the stream, and choose its managers. They have access at once, and are `pending` until
/// they accept, unless an administrator adds them.
#[utoipa::path(post, path = "/v1/streams/{stream}/managers", tag = "streams", request_body = Colleague, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 201, body = Person),
        (status = 403, description = "forbidden"),
        (status = 404, description = "stream-not-found, user-not-found"),
        (status = 409, description = "too-many-managers"),
        (status = 422, description = "invalid-value")))]
pub async fn add_manager(
    owner: Owner,
    body: Json<Colleague>,
    streams: Data<Streams>,
) -> Result<HttpResponse, ApiError> {
    owner.check_owner()?;
    Ok(HttpResponse::Created().json(streams.add_manager(&owner.stream.details.id, &body.value.email, &owner.by).await?))
}

/// Agree to manage a stream
///
/// The stream then appears in your lists, and its owner can transfer it to you. To decline, remove yourself. Idempotent.
#[utoipa::path(post, path = "/v1/streams/{stream}/managers:accept", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Person),
        (status = 403, description = "forbidden"),
        (status = 404, description = "stream-not-found, user-not-found")))]
pub async fn accept_manager(owner: Owner, streams: Data<Streams>) -> Result<web::Json<Person>, ApiError> {
    streams.accept_manager(&owner.stream.details.id, &owner.by).await.map(web::Json)
}

/// Remove a manager
///
/// Revokes the stream keys, tokens, share links and clip links that they made, and disables their restreams. Managers can remove only themselves.
#[utoipa::path(delete, path = "/v1/streams/{stream}/managers/{user}", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("user" = String, Path, description = "User id")),
    responses((status = 204),
        (status = 403, description = "forbidden"),
        (status = 404, description = "stream-not-found, user-not-found")))]
pub async fn remove_manager(owner: Owner, req: HttpRequest, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    let user = user_in_path(req.match_info().query("user"))?;
    streams.remove_manager(&owner.stream.details.id, user, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Transfer a stream
///
/// Hands it and its recordings to a manager who has accepted; an administrator can choose any account. The previous owner becomes a manager.
#[utoipa::path(post, path = "/v1/streams/{stream}:transfer", tag = "streams", request_body = Colleague, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Stream),
        (status = 403, description = "forbidden"),
        (status = 404, description = "stream-not-found, user-not-found"),
        (status = 409, description = "manager-not-accepted, too-many-streams, quota-exceeded"),
        (status = 422, description = "invalid-value")))]
pub async fn transfer(
    owner: Owner,
    body: Json<Colleague>,
    streams: Data<Streams>,
    quotas: Data<AccountQuotas>,
) -> Result<web::Json<Stream>, ApiError> {
    owner.check_owner()?;
    streams.transfer(&owner.stream.details.id, &body.value.email, &quotas, &owner.by).await.map(web::Json)
}

/// List a stream's blocked viewers
#[utoipa::path(get, path = "/v1/streams/{stream}/blocked", tag = "tokens", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), PageQuery),
    responses((status = 200, body = Page<Person>),
        (status = 404, description = "stream-not-found")))]
pub async fn blocked(owner: Owner, query: Query<PageQuery>, pg: Data<Pg>) -> Result<web::Json<Page<Person>>, ApiError> {
    let mut page = listed(BLOCKED, &owner, &query, &pg).await?;
    // Emails are withheld, because any account can be blocked by its id, which is public.
    page.items.iter_mut().for_each(|person| person.email = None);
    Ok(web::Json(page))
}

/// Unblock a viewer
#[utoipa::path(delete, path = "/v1/streams/{stream}/blocked/{user}", tag = "tokens", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("user" = String, Path, description = "User id")),
    responses((status = 204),
        (status = 404, description = "stream-not-found, user-not-found")))]
pub async fn unblock(owner: Owner, req: HttpRequest, tokens: Data<Tokens>) -> Result<HttpResponse, ApiError> {
    tokens.unblock(&owner.stream.details.id, user_in_path(req.match_info().query("user"))?, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}
