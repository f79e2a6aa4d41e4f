//! Serves `POST /rtc/v1/cues/{stream}`. Any edge accepts a cue, and passes it to the publisher's edge (docs/captions.md).

use super::{HttpResult, Services, request};
use crate::{
    clients::{admit::Ask, sessions::Session},
    cluster::{Cluster, peers::Peer},
    error::{ApiError, Fault},
    pipeline::cues::{FRAME_TIMEOUT, submit},
};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{Method, StatusCode},
    web,
};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use media::{
    Language,
    cue::{CAPTION_DURATION_MAX_MS, Cue, CueKind},
};
use proto::{SessionId, fleet::Placement, secret::Purpose, session::Protocol};
use serde::Deserialize;
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};

/// Where other edges post a cue; the publisher's session id is appended.
///
/// The body is the cue, sealed because it may cross regions.
pub(super) const PEER_PATH: &str = "/internal/v1/cues";
const DATA_LEN_MAX: usize = 1_024;
/// JSON's escapes take up to six bytes for one.
const BODY_LEN_MAX: usize = 8 * DATA_LEN_MAX;
const FORWARD_TIMEOUT: Duration = FRAME_TIMEOUT.saturating_add(Duration::from_secs(2));
const TOO_LARGE: ApiError = ApiError::CueTooLarge { limit: DATA_LEN_MAX };
const UNREACHABLE: ApiError = ApiError::Unavailable { dependency: "the publisher's edge" };

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object with `kind` and `data`")]
struct Body {
    kind: String,
    data: Value,
    language: Option<String>,
    duration_ms: Option<Value>,
}

fn invalid(detail: &str) -> ApiError {
    ApiError::BadRequest(detail.to_owned())
}

fn parse(body: &[u8]) -> Result<Cue, ApiError> {
    let body: Body =
        serde_json::from_slice(body).map_err(|error| invalid(&format!("the body is not a cue in JSON: {error}")))?;
    let mut cue = match (body.kind.as_str(), body.data) {
        ("caption", Value::String(text)) => Cue::new(CueKind::Caption, text),
        ("caption", _) => return Err(invalid("a caption's `data` must be a string")),
        ("metadata", Value::String(text)) => Cue::new(CueKind::Metadata, text),
        ("metadata", value) => Cue::new(CueKind::Metadata, value.to_string()),
        _ => return Err(invalid("`kind` must be `caption` or `metadata`")),
    };
    if let Some(tag) = body.language
        && tag != "und"
    {
        let language = Language::parse(&tag).ok_or_else(|| invalid("`language` must be a tag like `en` or `pt-BR`"))?;
        cue.language = Some(language);
    }
    if let Some(value) = body.duration_ms {
        cue.duration_ms = parse_duration_ms(cue.kind, value)?;
    }
    if cue.data.len() > DATA_LEN_MAX { Err(TOO_LARGE) } else { Ok(cue) }
}

fn parse_duration_ms(kind: CueKind, value: Value) -> Result<u32, ApiError> {
    let allowed = if kind == CueKind::Caption { 1..=CAPTION_DURATION_MAX_MS } else { 0..=u32::MAX };
    match u32::deserialize(value) {
        Ok(millis) if allowed.contains(&millis) => Ok(millis),
        _ => Err(invalid(&format!("`duration_ms` must be an integer from {} to {}", allowed.start(), allowed.end()))),
    }
}

pub(super) async fn post(req: HttpRequest, body: web::Payload, services: web::Data<Services>) -> HttpResult {
    let id = request::stream(&req)?;
    let credential = request::credential(&req)?;
    let client = request::client(&req, &services)?;
    let body = request::body(&req, body, BODY_LEN_MAX).await;
    // No session is opened.
    let ask = Ask { stream: &id, credential: credential.as_deref(), client, session: SessionId::from_bytes([0; 16]) };
    let token_holder = services.broker.admission.cue(ask).await?;
    let cue = match body {
        Ok(body) => parse(&body)?,
        Err(ApiError::BodyTooLarge { .. }) => return Err(TOO_LARGE),
        Err(error) => return Err(error),
    };

    let stream = services.broker.streams.get(&id)?;
    let state = stream.state().borrow().clone();
    let at = match state.live() {
        Some(at) if state.stand_in.is_some() => at.clone(),
        _ => stream.locate(None).await?.ok_or(ApiError::Unavailable { dependency: "control-api" })?,
    };
    if token_holder.is_some_and(|session| session != at.session) {
        return Err(ApiError::TokenInvalid(Fault::Used));
    }
    match publisher(&services.cluster, at.session) {
        Some(publisher) => accept(&services.cluster, &publisher, cue).await,
        None => Box::pin(forward(&services.cluster, &at, &cue)).await,
    }
}

pub(super) async fn forwarded(req: HttpRequest, body: web::Payload, services: web::Data<Services>) -> HttpResult {
    let cluster = &services.cluster;
    let session = request::last(&req).parse().map_err(|_| ApiError::RouteNotFound)?;
    if !request::is_from_peer_by(&Method::POST, &req, &cluster.peers) {
        return Err(ApiError::RouteNotFound);
    }
    let sealed = request::body(&req, body, BODY_LEN_MAX).await?;
    let record = cluster.secrets()?.keyring.open(Purpose::Peer, &sealed);
    let cue = record.and_then(|record| Cue::read(&mut record.into()));
    let publisher = publisher(cluster, session).ok_or(ApiError::SessionNotFound)?;
    let cue = cue.ok_or(UNREACHABLE)?;
    accept(cluster, &publisher, cue).await
}

/// The session, if its media arrives at this edge.
fn publisher(cluster: &Cluster, id: SessionId) -> Option<Arc<Session>> {
    cluster.replica.sessions.get(&id).filter(|session| session.is_publisher() && session.is_connected())
}

async fn accept(cluster: &Arc<Cluster>, publisher: &Session, cue: Cue) -> HttpResult {
    let kind = cue.kind;
    let result = submit(cluster, publisher, cue).await;
    cluster.metrics.media.cue(kind, result.is_ok());
    let id = result?;
    Ok(HttpResponse::Ok().json(json!({ "id": id.to_string() })))
}

/// Sends the cue to the placement's edge, and then to all others for a WHIP publisher, which may have connected to any.
async fn forward(cluster: &Cluster, at: &Placement, cue: &Cue) -> HttpResult {
    let is_named = |peer: &Peer| Some(&peer.id) == at.edge.as_ref();
    let is_other = |peer: &Peer| !is_named(peer) && peer.has_route() && at.protocol == Protocol::Webrtc;
    let mut refusal = ApiError::StreamNotLive;
    for peers in [cluster.peers.filter(is_named), cluster.peers.filter(is_other)] {
        let mut requests: FuturesUnordered<_> = peers.iter().map(|peer| send(cluster, peer, at.session, cue)).collect();
        while let Some(result) = requests.next().await {
            match result {
                Ok(Some(response)) => return Ok(response),
                // An edge that has not responded may have sent the cue, which a 4xx would deny.
                Err(error) if refusal != UNREACHABLE => refusal = error,
                Ok(None) | Err(_) => {}
            }
        }
    }
    Err(refusal)
}

/// The peer's response, or `None` if it does not have the publisher.
async fn send(
    cluster: &Cluster,
    peer: &Peer,
    publisher: SessionId,
    cue: &Cue,
) -> Result<Option<HttpResponse>, ApiError> {
    let mut record = Vec::new();
    cue.write(&mut record);
    let sealed = cluster.secrets()?.keyring.current.seal(Purpose::Peer, kit::random::bytes(), record);
    let sealed = sealed.ok_or(ApiError::Internal)?;
    let path = format!("{PEER_PATH}/{publisher}");
    let request = async {
        let response = cluster.peers.post_once(peer, &path, sealed).await?;
        copy_response(response).await
    };
    let result = match tokio::time::timeout(FORWARD_TIMEOUT, request).await {
        Ok(result) => result,
        Err(elapsed) => Err(elapsed.into()),
    };
    result.map_err(|error| {
        tracing::warn!(peer = %peer.id, %error, "cannot forward a cue");
        UNREACHABLE
    })
}

async fn copy_response(response: reqwest::Response) -> anyhow::Result<Option<HttpResponse>> {
    let status = StatusCode::from_u16(response.status().as_u16())?;
    if status == StatusCode::NOT_FOUND {
        return Ok(None);
    }
    let mut copy = HttpResponse::build(status);
    for name in ["content-type", "retry-after"] {
        if let Some(value) = response.headers().get(name) {
            copy.insert_header((name, value.as_bytes()));
        }
    }
    Ok(Some(copy.body(response.bytes().await?)))
}
