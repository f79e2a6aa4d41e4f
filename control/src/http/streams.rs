//! `/v1/streams`: the directory, the caller's streams, and their placement.

use super::{
    body::{Json, MaybeJson},
    caller::{Anyone, Owner, User},
    once::{Idempotency, StoredResponse},
    page::{ByTime, ByViewers, PageQuery, page},
    public,
    query::Query,
    visible::{TokenQuery, visible},
};
use crate::{
    config::Config,
    domain::{
        listing::{Search, Sort, place},
        metadata,
    },
    error::ApiError,
    limits::Limits,
    nodes::Nodes,
    ports::Ports,
    store::pg::{
        Pg, srt_passphrases,
        streams::{self as store, Whose},
    },
    streams::Streams,
    tokens::Tokens,
};
use actix_web::{
    HttpRequest, HttpResponse,
    web::{self, Data},
};
use cluster::{
    Invalid,
    claims::{
        Claims,
        explain::{Known, explained, placed, without},
        ports::ClaimStore as _,
    },
    monitor::fleet::Fleet,
};
use kit::clock;
use proto::{
    StreamId,
    access::Relation,
    api::{
        CreateStream, CreateToken, Ingest, NewStream, Page, Playback, RotateKey, RotatedKey, Route, Stream,
        UpdateStream,
    },
    session::Role,
    stream::Visibility,
};
use serde::Deserialize;

/// `?owner=&q=&sort=&cursor=&limit=`.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct ListQuery {
    /// Default: all live public streams. `me`: those that you own or manage. `offered`: those that you have been asked to manage. `all`: every stream (admins).
    #[param(inline)]
    owner: Option<OwnerFilter>,
    /// `KEY:VALUE`: only streams with this entry in their `metadata`. Without `owner`, it searches your own streams.
    metadata: Option<String>,
    /// Only live public streams whose title or streamer contains all these words. Case-insensitive, at most 80 characters.
    q: Option<String>,
    /// The order of live public streams. Default: newest first.
    #[param(inline)]
    sort: Option<Sort>,
    /// The `next_cursor` of the previous page.
    cursor: Option<String>,
    /// The page size, 1 to 200. Default: 50.
    limit: Option<u32>,
}

/// Whose streams to list.
#[derive(Debug, Clone, Copy, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum OwnerFilter {
    /// The caller's.
    Me,
    /// Those that the caller has been asked to manage.
    Offered,
    /// Everybody's.
    All,
}

/// List streams
///
/// Without `owner`, this is the public directory of live streams, also with an API key. Use `?owner=me` for your own streams.
#[utoipa::path(get, path = "/v1/streams", tag = "streams", params(ListQuery),
    responses((status = 200, body = Page<Stream>), (status = 401, description = "unauthenticated"), (status = 403, description = "forbidden")))]
pub async fn list(
    anyone: Anyone,
    query: Query<ListQuery>,
    streams: Data<Streams>,
    limits: Data<Limits>,
) -> Result<web::Json<Page<Stream>>, ApiError> {
    let query = query.into_inner();
    let pages = PageQuery { cursor: query.cursor, limit: query.limit };
    let limit = pages.limit()?;
    let entry = query.metadata.as_deref().map(metadata::filter).transpose()?;
    let Some(filter) = query.owner.or_else(|| entry.is_some().then_some(OwnerFilter::Me)) else {
        let after = pages.after::<ByViewers>()?.map(|ByViewers { viewers, at, id }| (viewers, at, id.to_string()));
        let search = Search::parse(query.q.as_deref().unwrap_or_default())?;
        let count = usize::try_from(limit + 1).unwrap_or_default();
        let found = streams.directory().await?.page(query.sort.unwrap_or_default(), &search, after.as_ref(), count);
        if query.q.is_none() && matches!(anyone.identity, Ok(None)) {
            limits.refund_read(anyone.ip);
        }
        return Ok(web::Json(page(found, limit, |last| {
            let (viewers, at, _) = place(last);
            ByViewers { viewers, at, id: last.id.clone() }
        })));
    };
    if query.q.is_some() || query.sort.is_some() {
        return Err(Invalid { field: "owner", rule: "cannot be combined with q and sort" }.into());
    }
    let after = pages.after::<ByTime<StreamId>>()?.map(|place| (place.at, place.id));
    let identity = anyone.identity?.ok_or(ApiError::Unauthenticated)?;
    let owner = match filter {
        OwnerFilter::Me => Whose::Own(identity.user),
        OwnerFilter::Offered => Whose::Offered(identity.user),
        OwnerFilter::All if identity.is_admin() => Whose::All,
        OwnerFilter::All => return Err(ApiError::Forbidden),
    };
    let found = streams.with_viewers(store::list(&streams.pg, owner, entry.as_ref(), after, limit + 1).await?);
    Ok(web::Json(page(found, limit, |last| ByTime { at: last.created_at, id: last.id.clone() })))
}

/// Create a stream
///
/// Returns the URLs to publish, play and embed it, and a play token if it is private. The stream key is returned only once.
#[utoipa::path(post, path = "/v1/streams", tag = "streams", request_body = CreateStream, security(("bearer" = [])),
    params(("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 201, body = NewStream), (status = 409, description = "too-many-streams"), (status = 422, description = "invalid-value")))]
pub async fn create(
    user: User,
    req: HttpRequest,
    body: Json<CreateStream>,
    streams: Data<Streams>,
    tokens: Data<Tokens>,
    config: Data<Config>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let work = async {
        let (stream, key) = streams.create(&body.value, &user.by).await?;
        let play_token = match stream.visibility {
            Visibility::Private => Some(tokens.issue(&stream, &CreateToken::new(Role::Play), &user.by).await?),
            Visibility::Public | Visibility::Unlisted => None,
        };
        let bases = public::bases(&req, &config);
        let stream_key = key.expose().to_owned();
        let ingest = bases.ingest(&stream.id, &stream_key);
        let playback = bases.playback(&stream.id);
        let location = format!("{}/v1/streams/{}", config.public_path, stream.id);
        StoredResponse::created(&NewStream { stream, stream_key, ingest, playback, play_token }, Some(location))
    };
    idempotency.once(&req, user.by.user, &body.hash, work).await
}

/// Get a stream
///
/// A private stream that you may not watch gets 404, or 403 if it has an audience.
#[utoipa::path(get, path = "/v1/streams/{stream}", tag = "streams", params(("stream" = String, Path, description = "Stream id"), TokenQuery),
    responses((status = 200, body = Stream), (status = 403, description = "sign-in-needed, not-in-audience"),
        (status = 404, description = "stream-not-found")))]
pub async fn get(anyone: Anyone, req: HttpRequest, streams: Data<Streams>) -> Result<web::Json<Stream>, ApiError> {
    let (snapshot, relation) = visible(anyone, &req).await?;
    let row = snapshot.status.stream.clone();
    let snapshots = &streams.cache.snapshots;
    let row = if relation >= Relation::Manager { row } else { row.seen_by(relation) };
    let mut stream = streams.with_viewers(vec![row]).pop().ok_or(ApiError::StreamNotFound)?;
    stream.recordings_version = Some(snapshot.status.recordings_version(relation).to_owned());
    if let Some(live) = &mut stream.live {
        // The load balancer spreads the polls over all control-apis.
        let controls = streams.sessions.size().peers as u64 + 1;
        live.audience = live.viewers.max(snapshots.waiting(&stream.id) * controls);
    } else if relation < Relation::Manager && stream.reconnecting.is_none() {
        snapshots.count_waiting(&stream.id);
    }
    Ok(web::Json(stream))
}

/// Update a stream
///
/// Omitted fields are unchanged.
#[utoipa::path(patch, path = "/v1/streams/{stream}", tag = "streams", request_body = UpdateStream, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Stream), (status = 404, description = "stream-not-found"), (status = 409, description = "access-changed"),
        (status = 422, description = "invalid-value")))]
pub async fn update(
    owner: Owner,
    body: Json<UpdateStream>,
    streams: Data<Streams>,
) -> Result<web::Json<Stream>, ApiError> {
    streams.update(&owner.stream.details.id, &body.value, &owner.by).await.map(web::Json)
}

/// Delete a stream
///
/// Also revokes its keys and tokens, and disconnects its sessions. Managers cannot do this.
#[utoipa::path(delete, path = "/v1/streams/{stream}", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 204), (status = 404, description = "stream-not-found")))]
pub async fn delete(owner: Owner, streams: Data<Streams>) -> Result<HttpResponse, ApiError> {
    owner.check_owner()?;
    streams.delete(&owner.stream.facts(), &owner.by).await?;
    Ok(HttpResponse::NoContent().finish())
}

/// Rotate the main stream key
///
/// The old key stays valid for the overlap. Named keys are unchanged.
#[utoipa::path(post, path = "/v1/streams/{stream}:rotate-key", tag = "streams", request_body = Option<RotateKey>, security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id"),
        ("Idempotency-Key" = Option<String>, Header, description = "A retry with the same key gets the original response.")),
    responses((status = 200, body = RotatedKey), (status = 404, description = "stream-not-found"), (status = 422, description = "invalid-value")))]
pub async fn rotate_key(
    owner: Owner,
    req: HttpRequest,
    body: MaybeJson<RotateKey>,
    streams: Data<Streams>,
    idempotency: Data<Idempotency>,
) -> Result<HttpResponse, ApiError> {
    let overlap = body.value.unwrap_or_default().overlap_seconds;
    let work = async { StoredResponse::ok(&streams.rotate_key(&owner.stream.details.id, overlap, &owner.by).await?) };
    idempotency.once(&req, owner.by.user, &body.hash, work).await
}

/// Get a stream's ingest URLs
#[utoipa::path(get, path = "/v1/streams/{stream}/ingest", tag = "streams", security(("bearer" = [])),
    params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Ingest), (status = 404, description = "stream-not-found")))]
pub async fn ingest(
    owner: Owner,
    req: HttpRequest,
    config: Data<Config>,
    pg: Data<Pg>,
) -> Result<web::Json<Ingest>, ApiError> {
    let id = &owner.stream.details.id;
    let srt_passphrase_set = srt_passphrases::get(&**pg, id).await?.is_some();
    Ok(web::Json(Ingest { srt_passphrase_set, ..public::bases(&req, &config).ingest(id, "{key}") }))
}

/// Get a stream's playback URLs
///
/// Whoever may not see a private stream gets 404, or 403 if it has an audience.
#[utoipa::path(get, path = "/v1/streams/{stream}/playback", tag = "streams", params(("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Playback), (status = 404, description = "stream-not-found")))]
pub async fn playback(anyone: Anyone, req: HttpRequest, config: Data<Config>) -> Result<web::Json<Playback>, ApiError> {
    let (snapshot, _) = visible(anyone, &req).await?;
    Ok(web::Json(public::bases(&req, &config).playback(snapshot.id())))
}

/// `?explain=1`.
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
#[into_params(parameter_in = Query)]
pub struct RouteQuery {
    /// `1` adds each node's eligibility for the stream. The default, `0`, returns only its placement.
    #[serde(default)]
    explain: Option<u8>,
}

/// Get a stream's placement
///
/// With `explain=1`, also simulates the placement of a new publisher. Nothing is reserved or moved.
#[utoipa::path(get, path = "/v1/streams/{stream}/route", tag = "streams", security(("bearer" = [])),
    params(RouteQuery, ("stream" = String, Path, description = "Stream id")),
    responses((status = 200, body = Route), (status = 404, description = "stream-not-found")))]
pub async fn route(
    owner: Owner,
    query: Query<RouteQuery>,
    pg: Data<Pg>,
    claims: Data<Claims<Ports>>,
    nodes: Data<Nodes>,
    fleet: Data<Fleet>,
    kv: Data<kit::kv::Kv>,
) -> Result<web::Json<Route>, ApiError> {
    let stream = owner.stream.details.id;
    let explain = match query.explain {
        None | Some(0) => false,
        Some(1) => true,
        Some(_) => return Err(ApiError::bad_request("explain must be 0 or 1")),
    };
    let present = pg.of_stream(&stream).await?.ok_or(ApiError::StreamNotFound)?;
    let placement = present.live.map(|held| held.placement());
    let home = placement.as_ref().map(|placement| placement.node.clone());
    let publisher_edge = placement.as_ref().and_then(|placement| placement.edge.clone());
    let mut answer = placed(stream, placement, clock::unix_ms());
    if !explain {
        return Ok(web::Json(answer));
    }
    let mut decided = claims.decide(&answer.stream, None).await?;
    if let Some(home) = &home {
        without(&mut decided.loads, home);
    }
    // Edges matter only among regions or zones, so that other clusters can explain without Redis.
    let has_locations = decided.nodes.ring.members().iter().any(|node| node.region.is_some() || node.zone.is_some());
    let edges = if has_locations && home.is_some() { super::edges::running(&kv).await? } else { Vec::new() };
    let received = nodes.all().into_iter();
    let known = Known {
        nodes: &decided.nodes,
        membership: &fleet.membership(),
        loads: &decided.loads,
        received_ms: &received.filter_map(|(node, info)| Some((node, info?.seen_at_ms))).collect(),
        edge: edges.iter().find(|edge| Some(&edge.id) == publisher_edge.as_ref()),
        now_ms: clock::unix_ms(),
    };
    explained(&mut answer, &known);
    if let Some(region) = home.and_then(|home| decided.nodes.ring.member(&home)?.region.clone()) {
        answer.relays = cluster::claims::explain::relays(&answer.stream, &region, &edges);
    }
    Ok(web::Json(answer))
}
