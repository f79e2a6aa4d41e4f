//! `/v1/drills`: the server's part of `keystone drill`.

use super::{
    caller::{Admin, stream_in_path},
    edges, public,
};
use crate::{
    config::Config,
    error::ApiError,
    ports::Ports,
    store::pg::{audit::Actor, drills, streams as store},
    streams::Streams,
    tokens::Tokens,
};
use actix_web::{HttpRequest, HttpResponse, web::Data};
use cluster::claims::ports::ClaimStore as _;
use kit::kv::Kv;
use proto::{
    api::{CreateStream, CreateToken, NewStream},
    internal::{MOVE_PATH, bearer},
    session::Role,
    stream::Visibility,
};
use std::time::Duration;

/// `keystone drill --watch` replaces its stream after a day.
const TOKEN_TTL: Duration = Duration::from_hours(25);
const EDGE_TIMEOUT: Duration = Duration::from_secs(3);

/// Create a stream for a drill
///
/// It is private, sends no webhooks, and has a play token for 25 hours. Delete it afterwards like any stream. This request also deletes the streams of
/// earlier drills that no longer publish.
#[utoipa::path(post, path = "/v1/drills", tag = "cluster", operation_id = "create_drill", security(("bearer" = [])),
    responses((status = 201, body = NewStream), (status = 409, description = "too-many-streams")))]
pub async fn create(
    admin: Admin,
    req: HttpRequest,
    streams: Data<Streams>,
    tokens: Data<Tokens>,
    config: Data<Config>,
) -> Result<HttpResponse, ApiError> {
    delete_abandoned(&streams, &admin.by).await?;
    let body = CreateStream {
        title: drills::DRILL_TITLE.to_owned(),
        visibility: Visibility::Private,
        ladder: Some(Vec::new()),
        ..CreateStream::default()
    };
    let transaction = streams.pg.begin().await?;
    let (row, key) = streams.create_in(&transaction, &body, &admin.by).await?;
    drills::insert(&transaction, &row.details.id).await?;
    transaction.commit().await?;
    streams.cache.stream_changed(&row.facts()).await;

    let stream = row.into_stream();
    let stream_key = key.expose().to_owned();
    let bases = public::bases(&req, &config);
    let token = CreateToken { ttl_seconds: Some(TOKEN_TTL.as_secs()), ..CreateToken::new(Role::Play) };
    let play_token = Some(tokens.issue(&stream, &token, &admin.by).await?);
    let ingest = bases.ingest(&stream.id, &stream_key);
    let playback = bases.playback(&stream.id);
    Ok(HttpResponse::Created().json(NewStream { stream, stream_key, ingest, playback, play_token }))
}

async fn delete_abandoned(streams: &Streams, by: &Actor) -> Result<(), ApiError> {
    for id in drills::abandoned(&streams.pg).await? {
        let Some(row) = store::get(&streams.pg, &id).await? else { continue };
        match streams.delete(&row.facts(), by).await {
            // Another new drill may have deleted it.
            Ok(()) | Err(ApiError::StreamNotFound) => {}
            Err(error) => return Err(error),
        }
    }
    Ok(())
}

/// Move a drill's stream to another node
///
/// Its publisher's edge fails over as in a drain, if another node takes streams. Other streams cannot be moved.
#[utoipa::path(post, path = "/v1/drills/{stream}:move", tag = "cluster", operation_id = "move_drill", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 202, description = "the edge has the request"), (status = 404, description = "stream-not-found"),
        (status = 409, description = "stream-not-live"), (status = 503, description = "node-unavailable")))]
pub async fn move_stream(
    _: Admin,
    req: HttpRequest,
    ports: Data<Ports>,
    kv: Data<Kv>,
) -> Result<HttpResponse, ApiError> {
    let stream = stream_in_path(&req).await?.details.id;
    if !drills::exists(&ports.pg, &stream).await? {
        return Err(ApiError::StreamNotFound);
    }
    let live = ports.pg.of_stream(&stream).await?.and_then(|claim| claim.live).ok_or(ApiError::StreamNotLive)?;
    let edge = edges::running(&kv).await?.into_iter().find(|edge| live.edge.as_ref() == Some(&edge.id));
    let edge = edge.ok_or(ApiError::StreamNotLive)?;
    let bearer = bearer(&ports.secrets.get()?.keyring.current, &edge.id, kit::clock::unix());
    let request = ports.srs.http().post(format!("{}{MOVE_PATH}/{}", edge.url, live.session));
    let response = request.bearer_auth(bearer).timeout(EDGE_TIMEOUT).send().await;
    response.and_then(reqwest::Response::error_for_status).map_err(|error| {
        tracing::warn!(edge = %edge.id, cause = %kit::telemetry::chain(&error), "an edge did not move a drill's stream");
        ApiError::NoNode { why: format!("its edge is unreachable at {}, or older than 0.4", edge.url) }
    })?;
    Ok(HttpResponse::Accepted().finish())
}
