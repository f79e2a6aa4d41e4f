//! `/v1/streams/{stream}/tokens`: issue, list and revoke tokens, and obtain one by a share link's code or as a
//! signed-in member of the audience.

use super::{
    body::Json,
    caller::{Admin, Anyone, Owner, User},
    once::{Idempotency, StoredResponse},
    page::{ByTime, PageQuery, page},
    query::Query,
};
use crate::{
    accounts::not_in_audience,
    error::ApiError,
    limits::Limits,
    ports::Ports,
    store::pg::{Pg, tokens as store},
    tokens::Tokens,
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::header,
    web::{self, Data},
};
use proto::{
    StreamId, TokenId,
    api::{CreateToken, IssuedToken, OpenLink, Page, RevokeViewer, RevokedTokens, Token},
};

/// Issue a token
///
/// It is returned only once.
#[utoipa::path(post, path = "/v1/streams/{stream}/tokens", tag = "tokens", request_body = CreateToken, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = IssuedToken), (status = 404, description = "stream-not-found"),
        (status = 409, description = "too-many-tokens"), (status = 422, description = "invalid-value")))]
pub async fn issue(
    owner: Owner,
    req: HttpRequest,
    body: Json<CreateToken>,
    tokens: Data<Tokens>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        let issued = tokens.issue(&owner.stream.details, &body.value, &owner.by).await?;
        StoredResponse::created(&issued, None)
    };
    idempotency.once(&req, owner.by.user, &body.hash, work).await
}

/// Open a share link
///
/// Exchanges its code for a play token that is valid for at most 4 hours. An unknown stream also gets 403.
#[utoipa::path(post, path = "/v1/streams/{stream}/tokens:open", tag = "tokens", request_body = OpenLink,
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = IssuedToken), (status = 403, description = "link-invalid"), (status = 429, description = "rate-limited")))]
pub async fn open(
    anyone: Anyone,
    limits: Data<Limits>,
    path: web::Path<String>,
    body: Json<OpenLink>,
    tokens: Data<Tokens>,
) -> Result<HttpResponse, ApiError> {
    let stream = StreamId::parse(&path).map_err(|_| ApiError::LinkInvalid)?;
    let code = &body.value.code;
    let opened = limits.attempt_link(&stream, code, anyone.ip, tokens.open(&stream, code)).await?;
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(opened))
}

/// List a stream's tokens
#[utoipa::path(get, path = "/v1/streams/{stream}/tokens", tag = "tokens", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), PageQuery),
    responses((status = 200, body = Page<Token>), (status = 404, description = "stream-not-found")))]
pub async fn list(owner: Owner, query: Query<PageQuery>, pg: Data<Pg>) -> Result<web::Json<Page<Token>>, ApiError> {
    let limit = query.limit()?;
    let after = query.after::<ByTime<TokenId>>()?.map(|place| (place.at, place.id));
    let found = store::list(&**pg, &owner.stream.details.id, after, limit + 1).await?;
    Ok(web::Json(page(found, limit, |last| ByTime { at: last.created_at, id: last.id })))
}

/// Revoke a token
///
/// It is refused from now on, and its sessions are disconnected.
#[utoipa::path(delete, path = "/v1/streams/{stream}/tokens/{token}", tag = "tokens", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"), ("token" = String, Path, description = "Token id")),
    responses((status = 204), (status = 404, description = "stream-not-found, token-not-found")))]
pub async fn revoke(owner: Owner, req: HttpRequest, tokens: Data<Tokens>) -> Result<HttpResponse, ApiError> {
    let id = TokenId::parse(req.match_info().query("token")).map_err(|_| ApiError::TokenNotFound)?;
    tokens.revoke(&owner.stream.details.id, id, &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Join a stream's audience
///
/// Returns a play token for your own account, valid for 4 hours. The stream's managers see your name.
#[utoipa::path(post, path = "/v1/streams/{stream}/tokens:join", tag = "tokens", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = IssuedToken),
        (status = 403, description = "not-in-audience"),
        (status = 404, description = "stream-not-found")))]
pub async fn join(
    user: User,
    path: web::Path<String>,
    limits: Data<Limits>,
    tokens: Data<Tokens>,
) -> Result<HttpResponse, ApiError> {
    let id = StreamId::parse(&path).map_err(|_| ApiError::StreamNotFound)?;
    let found = tokens.cache.snapshots.get(&tokens.pg, &id).await?;
    let (snapshot, _) =
        found.filter(|(it, _)| !it.status.stream.details.owner_disabled).ok_or(ApiError::StreamNotFound)?;
    let _turn = limits.queue().await?;
    let token = match tokens.join(&id, user.by.user).await? {
        Some(token) => token,
        None if snapshot.status.stream.has_audience() => {
            return Err(not_in_audience(&tokens.pg, &id, user.by.user).await);
        }
        None => return Err(ApiError::StreamNotFound),
    };
    Ok(HttpResponse::Ok().insert_header((header::CACHE_CONTROL, "no-store")).json(token))
}

/// Revoke all tokens and links
///
/// Revokes the tokens, share links, clip links and download URLs of every stream, and disconnects their sessions. Also revokes the
/// links that set a password. Stream keys, API keys, sign-ins and the tokens of other issuers stay valid.
#[utoipa::path(post, path = "/v1/tokens:revoke-all", tag = "tokens", security(("bearer" = [])),
    responses((status = 200, body = RevokedTokens)))]
pub async fn revoke_all(admin: Admin, tokens: Data<Tokens>) -> Result<web::Json<RevokedTokens>, ApiError> {
    Ok(web::Json(RevokedTokens { revoked: tokens.revoke_everywhere(&admin.by).await? }))
}

/// Revoke a viewer's access
///
/// Revokes the tokens and share links with this `viewer_id`, and disconnects their sessions. A signed-in viewer is also blocked.
#[utoipa::path(post, path = "/v1/streams/{stream}/tokens:revoke", tag = "tokens", request_body = RevokeViewer, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = RevokedTokens),
        (status = 404, description = "stream-not-found"),
        (status = 422, description = "invalid-value")))]
pub async fn revoke_viewer(
    owner: Owner,
    body: Json<RevokeViewer>,
    ports: Data<Ports>,
    tokens: Data<Tokens>,
) -> Result<web::Json<RevokedTokens>, ApiError> {
    let revoked = tokens.revoke_viewer(&ports, &owner.stream.details.id, &body.value.viewer_id, &owner.by).await?;
    Ok(web::Json(RevokedTokens { revoked }))
}
