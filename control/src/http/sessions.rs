//! `GET /v1/sessions`, `GET /v1/streams/{stream}/sessions`, `GET|DELETE /v1/sessions/{session}`.

use super::{
    caller::{Owner, User},
    nodes::node_in_path,
    page::{PageQuery, page},
    query::Query,
};
use crate::{
    error::ApiError,
    ports::Ports,
    sessions::{Filter, Known, SessionTable, traffic},
    store::pg::{Pg, access, audit, broadcasts, claims::standby_stream, streams},
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use cluster::claims::{Claims, SessionSelector};
use kit::kv::Kv;
use proto::{
    SessionId, StreamId,
    access::{Account, Action, Periods, What, Who, decide},
    api::{Page, SessionRead},
    session::{EndReason, Role},
};
use serde::Deserialize;
use serde_json::json;

/// How many of an account's streams are searched for sessions. This exceeds the number that it can own.
const STREAMS_MAX: i64 = 2_000;

/// `?stream=&node=&role=&cursor=&limit=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// Only sessions of this stream.
    pub stream: Option<String>,
    /// Only sessions on this media node.
    pub node: Option<String>,
    /// Only `publish` or only `play`.
    pub role: Option<Role>,
    /// The `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    pub limit: Option<u32>,
}

/// `?role=&cursor=&limit=`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct OfStreamQuery {
    /// Only `publish` or only `play`.
    pub role: Option<Role>,
    /// The `next_cursor` of the previous page.
    pub cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    pub limit: Option<u32>,
}

async fn listed(
    sessions: &SessionTable,
    (pg, kv): (&Pg, &Kv),
    filter: Filter,
    query: PageQuery,
) -> Result<web::Json<Page<SessionRead>>, ApiError> {
    let limit = query.limit()?;
    let after: Option<SessionId> = query.after()?;
    let wanted = usize::try_from(limit).unwrap_or(usize::MAX).saturating_add(1);
    let found = sessions.list(&filter, after, wanted);
    let Page { items, next_cursor } = page(found, limit, |known: &Known| known.session.id);
    Ok(web::Json(Page { items: traffic::shown(pg, kv, items).await, next_cursor }))
}

/// List open sessions
///
/// Those of your streams or, for administrators, of all streams.
#[utoipa::path(get, path = "/v1/sessions", tag = "sessions", security(("bearer" = [])), params(ListQuery),
    responses((status = 200, body = Page<SessionRead>), (status = 503, description = "dependency-unavailable")))]
pub async fn list(
    user: User,
    query: Query<ListQuery>,
    pg: Data<Pg>,
    sessions: Data<SessionTable>,
    kv: Data<Kv>,
) -> Result<web::Json<Page<SessionRead>>, ApiError> {
    let query = query.into_inner();
    let named = query.stream.as_deref().map(StreamId::parse).transpose().map_err(|_| ApiError::StreamNotFound)?;
    let streams = if user.identity.is_admin() {
        named.map(|stream| vec![stream])
    } else if let Some(stream) = named {
        Some(Vec::from_iter(manages(&user, &pg, &stream).await?.then_some(stream)))
    } else {
        let own = streams::list(&**pg, streams::Whose::Own(user.identity.user), None, None, STREAMS_MAX).await?;
        if i64::try_from(own.len()) == Ok(STREAMS_MAX) {
            kit::truncation::Limit::OwnStreams.exceeded();
        }
        Some(own.into_iter().map(|stream| stream.details.id).collect())
    };
    let node = query.node.as_deref().map(node_in_path).transpose()?;
    let filter = Filter { streams, role: query.role, node };
    listed(&sessions, (&pg, &kv), filter, PageQuery { cursor: query.cursor, limit: query.limit }).await
}

/// List a stream's open sessions
#[utoipa::path(get, path = "/v1/streams/{stream}/sessions", tag = "sessions", security(("bearer" = [])),
    params(OfStreamQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Page<SessionRead>), (status = 404, description = "stream-not-found")))]
pub async fn of_stream(
    owner: Owner,
    query: Query<OfStreamQuery>,
    pg: Data<Pg>,
    sessions: Data<SessionTable>,
    kv: Data<Kv>,
) -> Result<web::Json<Page<SessionRead>>, ApiError> {
    let query = query.into_inner();
    let filter = Filter { streams: Some(vec![owner.stream.details.id]), role: query.role, node: None };
    listed(&sessions, (&pg, &kv), filter, PageQuery { cursor: query.cursor, limit: query.limit }).await
}

/// Whether the caller may manage the stream.
///
/// This asks PostgreSQL, because a session's own `owner` is out of date after a transfer. An administrator also sees
/// the sessions of a stream that is gone.
pub(super) async fn manages(user: &User, pg: &Pg, stream: &StreamId) -> Result<bool, ApiError> {
    let mut account = Account { is_administrator: user.identity.is_admin(), ..Account::default() };
    if !account.is_administrator {
        account = access::account_of(pg, stream, user.by.user).await?;
    }
    Ok(decide(Who::signed_in(&account), What::Stream(&Periods::default()), Action::Manage, kit::clock::unix_ms())
        .is_ok())
}

/// Sessions are hidden from all but their stream's managers.
async fn check_manager(user: &User, pg: &Pg, stream: &StreamId) -> Result<(), ApiError> {
    if manages(user, pg, stream).await? { Ok(()) } else { Err(ApiError::SessionNotFound) }
}

/// Get a session
///
/// It remains available for 10 minutes after its end.
#[utoipa::path(get, path = "/v1/sessions/{session}", tag = "sessions", security(("bearer" = [])), params(("session" = String, Path, description = "Session id")),
    responses((status = 200, body = SessionRead), (status = 404, description = "session-not-found")))]
pub async fn get(
    user: User,
    path: web::Path<String>,
    pg: Data<Pg>,
    kv: Data<Kv>,
    sessions: Data<SessionTable>,
) -> Result<web::Json<SessionRead>, ApiError> {
    let id = SessionId::parse(&path).map_err(|_| ApiError::SessionNotFound)?;
    let known = sessions.get(id).await.ok_or(ApiError::SessionNotFound)?;
    check_manager(&user, &pg, &known.session.stream).await?;
    let shown = traffic::shown(&pg, &kv, vec![known]).await.pop();
    shown.map(web::Json).ok_or(ApiError::SessionNotFound)
}

/// Disconnect a session
///
/// Idempotent.
#[utoipa::path(delete, path = "/v1/sessions/{session}", tag = "sessions", security(("bearer" = [])), params(("session" = String, Path, description = "Session id")),
    responses((status = 204, description = "Disconnect queued"), (status = 404, description = "session-not-found")))]
pub async fn kick(
    user: User,
    path: web::Path<String>,
    pg: Data<Pg>,
    claims: Data<Claims<Ports>>,
    sessions: Data<SessionTable>,
) -> Result<HttpResponse, ApiError> {
    let id = SessionId::parse(&path).map_err(|_| ApiError::SessionNotFound)?;
    let (detail, stream) = if let Some(Known { session, .. }) = sessions.get(id).await {
        (json!({ "stream": session.stream, "role": session.role, "node": session.node }), session.stream)
    } else {
        let (stream, _) = standby_stream(&pg, id).await?.ok_or(ApiError::SessionNotFound)?;
        (json!({ "stream": stream, "role": Role::Publish }), stream)
    };
    check_manager(&user, &pg, &stream).await?;
    claims.end_sessions(&SessionSelector::Session(id), EndReason::Kicked).await?;
    broadcasts::kicked(&pg, id).await?;
    audit::log(&**pg, &user.by, "session.kick", ("session", id), detail).await?;
    Ok(HttpResponse::NoContent().finish())
}
