//! `/internal/v1`: requests from edges and other control-apis.

use super::{body::Json, caller::Edge, nodes::node_in_path, upload::Upload};
use crate::{
    domain::stream::Facts,
    edge_sessions::EdgeSessions,
    error::ApiError,
    metrics::Metrics,
    ports::Ports,
    quotas::AccountQuotas,
    store::{
        cache::{self, Cache},
        pg::{Pg, StoreError, claims},
    },
    streams::Streams,
};
use actix_web::{
    HttpResponse,
    web::{self, Data},
};
use cluster::{
    claims::{Claims, ports::ClaimStore as _, service::ReserveError},
    hooks::Hooks,
    monitor::Monitor,
    nodes::health_table::HealthTable,
};
use proto::{
    NodeId, SessionId, StreamId,
    access::StreamAccess,
    internal::{
        Credential, PROPOSED_NODES_MAX, RESERVE_MAX, ReleaseRequest, Reservation, ReserveRequest, RouteAnswer,
        SESSIONS_BATCH_MAX, SessionAnswer, SessionsAnswer, SessionsRequest, VerifyKeyRequest, VerifyRequest,
        VerifyTokenRequest,
    },
    journal::{BATCH_MAX, JournalRequest},
    node::{LookRequest, NodeReport},
};
use serde::Deserialize;
use std::time::Instant;

/// `POST /internal/v1/claims`: reserves a stream on the first eligible proposed node or, if there is none, on one that control-api chooses.
pub async fn reserve(
    edge: Edge,
    body: Json<ReserveRequest>,
    streams: Data<Streams>,
    quotas: Data<AccountQuotas>,
    claims: Data<Claims<Ports>>,
) -> Result<web::Json<Reservation>, ApiError> {
    let asked = body.value;
    kit::telemetry::record_session(&asked.stream, &asked.session);
    if asked.edge != edge.edge {
        return Err(ApiError::bad_request("`edge` does not match the bearer token"));
    }
    if asked.nodes.is_empty() || asked.nodes.len() > PROPOSED_NODES_MAX {
        return Err(ApiError::bad_request("`nodes` must name 1 to 64 nodes"));
    }
    let started = Instant::now();
    quotas.check_publish(&asked.stream).await?;
    // The edge has given up, and a reservation would only block the encoder's next attempt.
    if started.elapsed() >= RESERVE_MAX {
        return Err(StoreError::Unavailable("the check of quotas outlasted the edge's request".into()).into());
    }
    let mut reserved = claims.reserve(&asked).await;
    // An open edge admits everyone, even to streams that do not exist yet.
    if matches!(reserved, Err(ReserveError::NoStream))
        && asked.credential == Credential::Open
        && streams.create_open(&asked.stream).await?
    {
        quotas.check_publish(&asked.stream).await?;
        reserved = claims.reserve(&asked).await;
    }
    let taken = reserved?;
    Ok(web::Json(Reservation { node: taken.node, service: taken.service, epoch: taken.epoch }))
}

/// `POST /internal/v1/claims:release`: 204, even if nothing was reserved. If PostgreSQL is unavailable, the reservation expires instead.
pub async fn release(
    _: Edge,
    body: Json<ReleaseRequest>,
    pg: Data<Pg>,
    claims: Data<Claims<Ports>>,
    metrics: Data<Metrics>,
) -> Result<HttpResponse, ApiError> {
    let ReleaseRequest { stream, session, epoch, refused_by } = body.value;
    // Look it up while the reservation still excludes other publishers.
    let left = match &refused_by {
        Some((node, service)) => claims.kicks.find_leftover(&stream, node, service).await,
        None => None,
    };
    if claims::give_up(&pg, &stream, session, epoch).await? {
        metrics.media.claims.with_label_values(&["released"]).inc();
        if let Some(client) = left {
            claims.kicks.kick_leftover(&client).await?;
        }
    } else {
        claims::mark_lost(&pg, &stream, session, epoch).await?;
    }
    Ok(HttpResponse::NoContent().finish())
}

pub async fn verify_key(
    _: Edge,
    body: Json<VerifyRequest>,
    hooks: Data<Hooks<Ports>>,
) -> Result<HttpResponse, ApiError> {
    match body.value {
        VerifyRequest::Key(VerifyKeyRequest { hash }) => {
            if hash.len() != 64 || !hash.bytes().all(|b| b.is_ascii_hexdigit() && !b.is_ascii_uppercase()) {
                return Err(ApiError::KeyNotFound);
            }
            Ok(HttpResponse::Ok().json(hooks.find_key(&hash).await?.ok_or(ApiError::KeyNotFound)?))
        }
        VerifyRequest::Token(VerifyTokenRequest { stream, jti }) => {
            let is_valid = hooks.is_token_valid(&stream, &jti).await?;
            if is_valid { Ok(HttpResponse::NoContent().finish()) } else { Err(ApiError::TokenNotFound) }
        }
    }
}

fn stream_id(text: &str) -> Result<StreamId, ApiError> {
    StreamId::parse(text).map_err(|_| ApiError::StreamNotFound)
}

/// `GET /internal/v1/streams/{stream}`: reads the admission data from PostgreSQL, and caches it in Redis again.
pub async fn stream(
    _: Edge,
    path: web::Path<String>,
    pg: Data<Pg>,
    cache: Data<Cache>,
) -> Result<web::Json<StreamAccess>, ApiError> {
    let id = stream_id(&path)?;
    let present = pg.of_stream(&id).await?.ok_or(ApiError::StreamNotFound)?;
    let facts = Facts::present(id, &present);
    cache.write("stream", vec![cache::stream_read(&facts)]).await;
    Ok(web::Json(facts.for_edges()))
}

/// `GET /internal/v1/route/{stream}`: the placement of a live stream.
pub async fn route(_: Edge, path: web::Path<String>, pg: Data<Pg>) -> Result<web::Json<RouteAnswer>, ApiError> {
    let present = pg.of_stream(&stream_id(&path)?).await?.ok_or(ApiError::StreamNotFound)?;
    Ok(web::Json(RouteAnswer { placement: present.live.map(|held| held.placement()) }))
}

pub async fn session(
    _: Edge,
    path: web::Path<String>,
    claims: Data<Claims<Ports>>,
) -> Result<web::Json<SessionAnswer>, ApiError> {
    let id = SessionId::parse(&path).map_err(|_| ApiError::SessionNotFound)?;
    claims.current_session(id).await.map(web::Json).ok_or(ApiError::SessionNotFound)
}

/// The maximum request size: three lists of [`SESSIONS_BATCH_MAX`]. An opened session takes under 600 bytes, and a closed one under 300.
const SESSIONS_BYTES_MAX: usize = 256 * 1024;

/// Takes an edge's report of its opened, closed and live sessions. Responds with 200 and their outcomes. Idempotent.
pub async fn tell(
    edge: Edge,
    upload: Upload,
    edge_sessions: Data<EdgeSessions>,
) -> Result<web::Json<SessionsAnswer>, ApiError> {
    let report = upload.report::<SessionsRequest>(&edge, SESSIONS_BYTES_MAX).await?;
    let asked = report.value;
    if asked.edge != edge.edge {
        return Err(ApiError::bad_request("`edge` does not match the bearer token"));
    }
    if [asked.opened.len(), asked.closed.len(), asked.alive.len()].into_iter().any(|count| count > SESSIONS_BATCH_MAX) {
        return Err(ApiError::bad_request(format!("a list may have at most {SESSIONS_BATCH_MAX} sessions")));
    }
    Ok(web::Json(edge_sessions.report(asked).await))
}

/// The maximum request size: [`BATCH_MAX`] hooks of under 4 KiB each.
const JOURNAL_BYTES_MAX: usize = 4 * 1024 * 1024;

/// Replays entries of an edge's journal. Responds with 204 once every entry is stored or discarded as obsolete.
///
/// Idempotent. The edge must retry if PostgreSQL is unavailable.
pub async fn hand_in(edge: Edge, upload: Upload, hooks: Data<Hooks<Ports>>) -> Result<HttpResponse, ApiError> {
    let report = upload.report::<JournalRequest>(&edge, JOURNAL_BYTES_MAX).await?;
    let asked = report.value;
    if asked.entries.len() > BATCH_MAX {
        return Err(ApiError::bad_request(format!("`entries` may have at most {BATCH_MAX} entries")));
    }
    hooks.replay(&asked.entries).await?;
    Ok(HttpResponse::NoContent().finish())
}

#[derive(Debug, Deserialize)]
pub struct ReportQuery {
    #[serde(default)]
    forwarded: bool,
}

fn enrolled(health: &HealthTable, text: &str) -> Result<NodeId, ApiError> {
    let node = node_in_path(text)?;
    let known = health.state(&node).is_some();
    known.then_some(node).ok_or(ApiError::NodeNotFound)
}

/// `POST /internal/v1/nodes/{node}:report`: an edge reports what it observed at a node, or another control-api
/// forwards a report to the node's prober. 204.
pub async fn report(
    edge: Edge,
    path: web::Path<String>,
    query: web::Query<ReportQuery>,
    body: Json<NodeReport>,
    monitor: Data<Monitor<Ports>>,
    health: Data<HealthTable>,
) -> Result<HttpResponse, ApiError> {
    let node = enrolled(&health, &path)?;
    monitor.reported(&node, &edge.edge, body.value, query.forwarded);
    Ok(HttpResponse::NoContent().finish())
}

/// `POST /internal/v1/nodes/{node}:look`: probes a node once for another control-api that cannot reach it. Fails with `busy` if too many
/// probes are running, or the node's address is not known here yet.
pub async fn look(
    _: Edge,
    path: web::Path<String>,
    body: Json<LookRequest>,
    monitor: Data<Monitor<Ports>>,
    health: Data<HealthTable>,
) -> Result<web::Json<NodeReport>, ApiError> {
    let node = enrolled(&health, &path)?;
    let report = monitor.probe_for_another(&node, body.value.service).await;
    report.map(web::Json).ok_or(ApiError::Busy)
}
