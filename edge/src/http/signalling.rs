//! Serves WHIP (RFC 9725), WHEP (draft-ietf-wish-whep-04), their session URLs, and both of SRS's own forms of them.
//!
//! `/rtc/v1/whip/{stream}` and `/rtc/v1/whep/{stream}`: `?token=` stands for a Bearer,
//! `?takeover=1` replaces a current publisher with the same credential or owner, `?backup=1` marks a backup encoder,
//! `?defer=1` makes a publisher go live with its first media, `?rendition=` pins a viewer to one rendition, and
//! `?audio=` chooses its audio track.
//!
//! `/rtc/v1/whip/?app=live&stream=…`, `/rtc/v1/whep/?…`, `/rtc/v1/whip-play/?…`: the same as clients written for SRS speak it. Of the query only `app`,
//! `stream` and `token` mean something; what SRS would let a client set beside them (ICE credentials, candidates, encryption, vhost, codec, JSONP) is
//! dropped.
//!
//! `/rtc/v1/publish/` and `/rtc/v1/play/`: SRS's JSON form. As with SRS the status is always 200 and `code` tells success (0) from failure; here `code`
//! is the status that WHIP or WHEP would have had, and `error` says why. `sessionid` is the session's handle, so `DELETE /rtc/v1/sessions/{sessionid}`
//! ends it. Of the request only `sdp` and `streamurl` are read: `clientip` would let a client choose its address.

use super::{
    HttpResult, Services,
    health::srs_head,
    request::{
        FRAGMENT, SDP, SrsQuery, StreamUrl, {self},
    },
    sites,
};
use crate::{
    clients::{admit::Allowance, broker::SessionRequest},
    cluster::drain,
    error::ApiError,
    protocols::webrtc::{Opened, etag},
};
use actix_web::{HttpRequest, HttpResponse, ResponseError as _, http::header, web};
use proto::{
    StreamId,
    api::Rendition,
    session::{Protocol, Role},
    srs::{api::Head, hook::APP},
    ticket::ufrag_hash,
    wire::sdp::{BODY_BYTES_MAX, FRAGMENT_BYTES_MAX, TrickleFragment},
};
use serde::{Deserialize, Serialize};

/// The session's id as control-api lists it, so that a publisher knows its own broadcasts among a stream's.
const SESSION: header::HeaderName = header::HeaderName::from_static("x-keystone-session");

/// The URL of the client's previous session, of which only the last segment is read. A publisher evicts that session, and a viewer may start at an
/// older keyframe.
const REPLACES: header::HeaderName = header::HeaderName::from_static("x-keystone-replaces");

/// The session's edge is draining, so its client should open a new session and then end this one.
const DRAINING: header::HeaderName = header::HeaderName::from_static("x-keystone-draining");

/// After this many milliseconds without a packet, a viewer should try another edge.
const SILENCE_TIMEOUT: header::HeaderName = header::HeaderName::from_static("x-keystone-silence-timeout");
/// The minimum exceeds the longest time between keepalives.
const SILENCE_TIMEOUT_MIN_MS: usize = 170;
const SILENCE_TIMEOUT_MAX_MS: usize = 750;
/// Each viewer gets a longer timeout than the previous one, so that they reach the other edges at this rate.
const FAILOVERS_PER_MS: usize = 2;

/// `None` if there is no other edge.
fn silence_timeout_ms(peers: usize, connections: usize) -> Option<usize> {
    let spread = connections.checked_div(peers * FAILOVERS_PER_MS)?;
    Some(SILENCE_TIMEOUT_MIN_MS + spread % (SILENCE_TIMEOUT_MAX_MS - SILENCE_TIMEOUT_MIN_MS))
}

/// WHIP or WHEP. 201 with answer, `Location` and `ETag`; 409 with `Retry-After` while nobody publishes what is to be played; problems: docs/errors.md.
pub(super) async fn post(
    role: Role,
    req: HttpRequest,
    body: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let stream = request::stream(&req)?;
    let token = request::value(req.query_string(), "token");
    let wanted = wanted(&req, &services, role, stream, token)?;
    let takeover = request::flag(&req, "takeover");
    let backup = request::flag(&req, "backup");
    let defer = request::flag(&req, "defer");
    let wanted = wanted.with_tracks(|name| match role {
        Role::Play => request::value(req.query_string(), name),
        Role::Publish => None,
    });
    let rendition = if role == Role::Play { rendition(&req)? } else { None };
    let wanted = SessionRequest { takeover, backup, defer, rendition, ..wanted };
    open(&req, body, &services, wanted).await
}

fn rendition(req: &HttpRequest) -> Result<Option<Rendition>, ApiError> {
    let Some(name) = request::value(req.query_string(), "rendition") else { return Ok(None) };
    let Some(rendition) = Rendition::parse(&name) else {
        let names = Rendition::ALL.map(Rendition::as_str).join(", ");
        return Err(ApiError::BadRequest(format!("`rendition` must be one of {names}")));
    };
    Ok(Some(rendition))
}

/// 204 for every valid stream name, without a check that the stream exists.
pub(super) async fn is_whip(req: HttpRequest) -> HttpResult {
    request::stream(&req).map(|_| HttpResponse::NoContent().finish())
}

/// 200, empty, of type `application/sdp`: by this a client tells WHEP from WHIP (draft section 4.2).
pub(super) async fn is_whep(req: HttpRequest) -> HttpResult {
    request::stream(&req).map(|_| HttpResponse::Ok().content_type(SDP).finish())
}

/// What a POST asks for, at any of the URLs. `token` is the one in the URL; a Bearer takes precedence over it.
fn wanted(
    req: &HttpRequest,
    services: &Services,
    role: Role,
    stream: StreamId,
    token: Option<String>,
) -> Result<SessionRequest, ApiError> {
    let credential = request::bearer(req)?.or(token);
    let client = request::client(req, services)?;
    let wanted = SessionRequest::new(role, Protocol::Webrtc, stream, credential, client);
    Ok(SessionRequest { query: req.query_string().to_owned(), page: request::page(req), ..wanted })
}

/// A stream's allowed sites apply to viewers only.
async fn check_site(req: &HttpRequest, services: &Services, wanted: &SessionRequest) -> Result<(), ApiError> {
    if wanted.role == Role::Play { sites::check(req, services, &wanted.stream).await } else { Ok(()) }
}

/// Opens a session for the offer in the body and answers 201.
async fn open(req: &HttpRequest, body: web::Payload, services: &Services, wanted: SessionRequest) -> HttpResult {
    request::require_type(req, SDP)?;
    let offer = request::body(req, body, BODY_BYTES_MAX).await?;
    check_site(req, services, &wanted).await?;
    let replaces = previous_handle(req).and_then(|handle| services.signaling.replaced(&wanted, handle));
    let peers = services.cluster.peers.count();
    let connections = services.cluster.replica.sessions.connections();
    let silence_timeout = if wanted.role == Role::Play { silence_timeout_ms(peers, connections) } else { None };
    let wanted = SessionRequest { replaces, ..wanted };
    let Opened { handle, answer, session, .. } = services.signaling.open(wanted, offer).await?;
    let mut created = HttpResponse::Created();
    created.insert_header((header::CONTENT_TYPE, SDP));
    created.insert_header((header::LOCATION, session_url(req, services, &handle)));
    created.insert_header((header::ETAG, etag(&session)));
    created.insert_header((header::CACHE_CONTROL, "no-store"));
    created.insert_header((SESSION, session.to_string()));
    created.insert_header(("accept-patch", FRAGMENT));
    if let Some(millis) = silence_timeout {
        created.insert_header((SILENCE_TIMEOUT, millis));
    }
    if let Some(turn) = &services.config.turn {
        for link in turn.links(session, kit::clock::unix()) {
            created.append_header((header::LINK, link));
        }
    }
    Ok(created.body(answer))
}

/// The last segment of the URL in [`REPLACES`].
fn previous_handle(req: &HttpRequest) -> Option<&str> {
    request::header_text(req, REPLACES)?.rsplit('/').next()
}

/// The session's URL. It is absolute and without a query, because clients resolve anything else in different ways.
/// A request that names no host (HTTP/1.0) gets the address at which it was accepted.
fn session_url(req: &HttpRequest, services: &Services, handle: &str) -> String {
    let origin = match &services.config.base_url {
        Some(base) => base.origin().ascii_serialization(),
        None => request::origin(req, services).unwrap_or_else(|| format!("http://{}", req.app_config().local_addr())),
    };
    format!("{origin}/rtc/v1/sessions/{handle}")
}

/// SRS's own form of both. 201 like [`post`]; problem `bad-request` for a query that SRS could read otherwise.
pub(super) async fn srs_post(
    role: Role,
    req: HttpRequest,
    body: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    let query = SrsQuery::parse(req.query_string())?;
    // SRS turns a publish URL into a player's by `action=play`; here the path alone decides.
    if query.action.is_some_and(|action| action != role.as_str()) {
        return Err(ApiError::BadRequest(format!("`action` must be `{}` or absent at this URL", role.as_str())));
    }
    let name = query.stream.unwrap_or_default();
    if name.is_empty() {
        return Err(ApiError::BadRequest("`stream` is missing".to_owned()));
    }
    let app = query.app.unwrap_or(APP);
    let wanted = srs_wanted(&req, &services, role, app, name, &query)?;
    open(&req, body, &services, wanted).await
}

/// Reads a request that names its stream as SRS does, by an application and a raw name. A stream that cannot exist is not found.
fn srs_wanted(
    req: &HttpRequest,
    services: &Services,
    role: Role,
    app: &str,
    name: &str,
    query: &SrsQuery<'_>,
) -> Result<SessionRequest, ApiError> {
    if app != APP {
        return Err(ApiError::StreamNotFound);
    }
    let stream = StreamId::parse(name).map_err(|_| ApiError::StreamNotFound)?;
    let token = query.token.filter(|token| !token.is_empty()).map(str::to_owned);
    wanted(req, services, role, stream, token)
}

#[derive(Deserialize)]
struct SrsBody {
    sdp: String,
    streamurl: String,
}

#[derive(Serialize)]
struct SrsAnswer {
    #[serde(flatten)]
    head: Head,
    #[serde(skip_serializing_if = "Option::is_none")]
    sdp: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    sessionid: Option<String>,
    #[serde(skip_serializing_if = "Option::is_none")]
    error: Option<String>,
}

/// SRS's JSON form: 200 with `code` 0, `sdp` and `sessionid`, or with another `code` and `error`.
pub(super) async fn srs_call(
    role: Role,
    req: HttpRequest,
    body: web::Payload,
    services: web::Data<Services>,
) -> HttpResponse {
    let opened = srs_json(&req, body, &services, role).await;
    srs_answer(&services, opened)
}

async fn srs_json(req: &HttpRequest, body: web::Payload, services: &Services, role: Role) -> Result<Opened, ApiError> {
    let body = request::body(req, body, BODY_BYTES_MAX).await?;
    // The parser's error message is dropped, because it would echo what the client sent.
    let Ok(SrsBody { sdp, streamurl }) = serde_json::from_slice(&body) else {
        return Err(ApiError::BadRequest("an object with the texts `sdp` and `streamurl` is expected".to_owned()));
    };
    let Some(url) = StreamUrl::parse(&streamurl) else {
        return Err(ApiError::BadRequest("`streamurl` must be like webrtc://host/live/stream?token=..".to_owned()));
    };
    let query = SrsQuery::parse(url.query)?;
    let wanted = srs_wanted(req, services, role, url.app, url.stream, &query)?;
    let wanted = SessionRequest { query: url.query.to_owned(), ..wanted };
    check_site(req, services, &wanted).await?;
    services.signaling.open(wanted, sdp.into_bytes()).await
}

fn srs_answer(services: &Services, opened: Result<Opened, ApiError>) -> HttpResponse {
    let mut response = HttpResponse::Ok();
    response.insert_header((header::CACHE_CONTROL, "no-store"));
    let head = srs_head(services);
    let answer = match opened {
        Ok(Opened { handle, answer, .. }) => {
            SrsAnswer { head, sdp: Some(answer), sessionid: Some(handle), error: None }
        }
        Err(error) => {
            if let Some(seconds) = error.retry_after() {
                response.insert_header((header::RETRY_AFTER, seconds.to_string()));
            }
            let head = Head { code: error.status_code().as_u16().into(), ..head };
            SrsAnswer { head, sdp: None, sessionid: None, error: Some(error.to_string()) }
        }
    };
    response.json(answer)
}

/// A session's URL, whose last part is the capability; a Bearer sent along is checked all the same. 204 while the session is there.
///
/// `?check=drain` is the clients' poll. It skips the lookup of the session, so it needs no store unless an edge is draining.
pub(super) async fn session(req: HttpRequest, path: web::Path<String>, services: web::Data<Services>) -> HttpResult {
    let is_poll = request::value(req.query_string(), "check").as_deref() == Some("drain");
    let handle = if is_poll {
        services.signaling.open_handle(&path)?
    } else {
        services.signaling.session(&path, request::bearer(&req)?.as_deref()).await?
    };
    let mut response = HttpResponse::NoContent();
    response.insert_header((header::CACHE_CONTROL, "no-store"));
    if drain::should_move(&services.cluster, &handle.session).await {
        response.insert_header((DRAINING, "1"));
    }
    Ok(response.finish())
}

/// Counts a request to a session URL. A viewer's authentic URL has the generous limit.
async fn limit(name: &'static str, req: &HttpRequest, handle: &str, services: &Services) -> Result<(), ApiError> {
    let is_viewer = services.signaling.open_handle(handle).is_ok_and(|handle| handle.role == Role::Play);
    let client = request::client(req, services)?;
    services.broker.admission.limit_viewer(name, client, Allowance::generous_if(is_viewer)).await
}

/// Validates trickled candidates and discards them, since nodes are ICE-lite: 204 without an `ETag`.
///
/// Preconditions are checked last (RFC 9110 section 13.2.1).
pub(super) async fn patch(
    req: HttpRequest,
    path: web::Path<String>,
    body: web::Payload,
    services: web::Data<Services>,
) -> HttpResult {
    limit("patch", &req, &path, &services).await?;
    let handle = services.signaling.session(&path, request::bearer(&req)?.as_deref()).await?;
    request::require_type(&req, FRAGMENT)?;
    let body = request::body(&req, body, FRAGMENT_BYTES_MAX).await?;
    let fragment = TrickleFragment::parse(&body).map_err(|why| ApiError::Fragment(why.to_string()))?;
    if fragment.ufrag().is_some_and(|ufrag| ufrag_hash(ufrag) != handle.client_ufrag_hash) {
        return Err(ApiError::IceRestart);
    }
    let tags = req.headers().get_all(header::IF_MATCH).filter_map(|value| value.to_str().ok());
    request::if_match(tags, &etag(&handle.session))?;
    Ok(HttpResponse::NoContent().finish())
}

/// Ends the session: 200, whatever `If-Match` says (RFC 9725 section 4.3.1). 404 when it is gone.
pub(super) async fn delete(req: HttpRequest, path: web::Path<String>, services: web::Data<Services>) -> HttpResult {
    limit("delete", &req, &path, &services).await?;
    let stalled_ms = stalled_ms(&req)?;
    let handle = services.signaling.session(&path, request::bearer(&req)?.as_deref()).await?;
    services.signaling.delete(&handle, stalled_ms).await?;
    Ok(HttpResponse::Ok().finish())
}

fn stalled_ms(req: &HttpRequest) -> Result<Option<u32>, ApiError> {
    let Some(text) = request::value(req.query_string(), "stalled_ms") else { return Ok(None) };
    match text.parse() {
        Ok(millis) => Ok(Some(millis)),
        Err(_) => Err(ApiError::BadRequest("`stalled_ms` must be whole milliseconds".to_owned())),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silence_timeouts_spread_an_audience_and_need_another_edge() {
        assert_eq!([0, 500, 1_000].map(|viewers| silence_timeout_ms(1, viewers)), [170, 420, 670].map(Some));
        assert_eq!(silence_timeout_ms(5, 1_000), Some(270));
        assert!((0..10_000).all(|viewers| silence_timeout_ms(1, viewers) < Some(750)));
        assert_eq!(silence_timeout_ms(0, 1_000), None);
    }
}
