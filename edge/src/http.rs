//! The HTTP server: every route in one table, and what every answer carries (CORS, edge and request ids, a count).
//!
//! Handlers read a request, make one call to [`Services`], and answer. Signalling paths exist twice, with and without
//! `/rtc`, for proxies that strip it.

mod control;
mod cues;
mod file;
mod files;
mod hangup;
mod health;
mod hls;
mod hooks;
mod media;
mod peers;
mod recordings;
mod request;
mod servers;
mod signalling;
mod sites;
mod tls;

pub(crate) use peers::feed;
pub(crate) use servers::Servers;

use crate::{
    clients::broker::Broker,
    cluster::Cluster,
    config::{Config, CorsOrigins},
    coordination::hooks::Hooks,
    error::ApiError,
    pipeline::{subscription, transcode::JOB_PATH},
    protocols::{
        hls::{Hls, PEER_PATH},
        sources::SourceTester,
        webrtc::{Gateway, Signaling},
    },
    recordings::Recordings,
};
use actix_web::{
    Error, FromRequest, Handler, HttpRequest, HttpResponse, Resource, Responder, Route,
    body::MessageBody,
    dev::{ServiceRequest, ServiceResponse},
    guard,
    http::{
        ConnectionType, Method,
        header::{
            HeaderMap, HeaderName, HeaderValue, {self},
        },
    },
    middleware::{Next, from_fn},
    web::{
        ServiceConfig, method, resource, to, {self},
    },
};
use proto::session::Role;
use std::{
    future::{Ready, ready},
    sync::Arc,
    time::Instant,
};
use tracing::Instrument as _;

type HttpResult = Result<HttpResponse, ApiError>;

/// The folders under which media is fetched over HTTP.
const FOLDERS: [&str; 2] = ["/live", "/hls"];
/// The prefixes under which signalling is reached.
const PREFIXES: [&str; 2] = ["/rtc/v1", "/v1"];

/// What the handlers call.
pub(crate) struct Services {
    pub(crate) config: Arc<Config>,
    pub(crate) cluster: Arc<Cluster>,
    pub(crate) broker: Arc<Broker>,
    pub(crate) signaling: Signaling,
    pub(crate) hls: Arc<Hls>,
    pub(crate) recordings: Option<Arc<Recordings>>,
    pub(crate) tester: SourceTester,
    pub(crate) hooks: Arc<Hooks>,
    pub(crate) gateway: Arc<Gateway>,
}

/// The names of the routes that clients and media nodes depend on, by their usual method. Their metrics start at 0.
pub(crate) const MONITORED_ROUTES: [(&str, &str); 4] = [
    ("POST", "whip whep srs-whip srs-whep srs-whip-play srs-publish srs-play hook heartbeat register"),
    ("PATCH", "session"),
    ("DELETE", "session"),
    (
        "GET",
        "hls-playlist hls-segment hls-push http-flv thumbnail recording-playlist recording-segment recording-picture recording-mp4 recording-captions recording-cut",
    ),
];

/// Where requests arrive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Listener {
    /// For HTTP proxies and the cluster.
    Plain,
    /// For clients. The cluster's routes do not exist here, and no header can name another client.
    Tls,
}

/// Adds a listener's routes and their app data.
fn configure(services: web::Data<Services>, listener: Listener) -> impl FnOnce(&mut ServiceConfig) {
    move |config| {
        let routes = web::scope("").wrap(from_fn(dress)).configure(|config| table(config, listener));
        config.app_data(services).app_data(listener).service(routes.default_service(to(nothing_here)));
    }
}

/// Registers a listener's routes. A route's name is its label in metrics and logs.
fn table(config: &mut ServiceConfig, listener: Listener) {
    // Scopes, because a prefix is compared as text: only what is below it is matched pattern by pattern.
    for folder in FOLDERS {
        let recordings = web::scope("").guard(guard::fn_guard(|request| is_nested(request.head().uri.path())));
        let recordings = recordings
            .configure(recording_routes)
            .default_service(to(nothing_here))
            .wrap(from_fn(recordings::metering::count));
        config.service(
            web::scope(folder).wrap(from_fn(sites::guard)).service(recordings).default_service(to(files::serve)),
        );
    }
    config.service(probe("/healthz", "healthz").route(web::get().to(health::live)));
    let versions = resource([proto::srs::VERSIONS_PATH.to_owned(), format!("{}/", proto::srs::VERSIONS_PATH)]);
    let versions = versions.name("versions").route(web::get().to(health::versions));
    let versions = versions.route(web::post().to(health::versions));
    config.service(versions.default_service(to(|| refuse("GET, POST"))));
    match listener {
        Listener::Plain => cluster_routes(config),
        Listener::Tls => {
            config.service(probe("/readyz", "readyz").route(web::get().to(ready_status)));
        }
    }
    for prefix in PREFIXES {
        config.service(web::scope(prefix).configure(signalling_routes).default_service(to(nothing_here)));
    }
}

fn probe(path: &str, name: &str) -> Resource {
    resource(path).name(name).default_service(to(|| refuse("GET")))
}

/// A balancer needs only the status, and the body describes the cluster.
async fn ready_status(req: HttpRequest, services: web::Data<Services>) -> HttpResult {
    let status = health::ready(req, services).await?.status();
    Ok(HttpResponse::build(status).insert_header((header::CACHE_CONTROL, "no-store")).finish())
}

/// What monitoring, media nodes, control-api and other edges call.
fn cluster_routes(config: &mut ServiceConfig) {
    config.service(probe("/readyz", "readyz").route(web::get().to(health::ready)));
    config.service(probe("/metrics", "metrics").route(web::get().to(health::metrics)));
    // What media nodes call; it answers 404 to everybody else.
    let node = |path: &str, name| resource(path).name(name).default_service(to(hooks::refuse));
    config.service(node("/v1/hooks/srs/{node}/{secret}", "hook").route(web::post().to(hooks::srs)));
    config.service(node("/v1/hooks/heartbeat/{node}/{secret}", "heartbeat").route(web::post().to(hooks::heartbeat)));
    config.service(node(proto::srs::REGISTER_PATH, "register").route(web::post().to(hooks::register)));
    let track = format!("{}/{{stream}}/{{track}}", subscription::PATH);
    config.service(resource(track).name("subscription").to(peers::subscribe));
    config.service(resource(format!("{PEER_PATH}/{{stream}}/{{resource}}")).name("hls-peer").to(peers::hls));
    config.service(resource(proto::internal::SOURCE_TEST_PATH).name("source-test").to(control::test_source));
    config.service(resource(proto::internal::STORE_PROBE_PATH).name("store-probe").to(control::probe_store));
    config
        .service(resource(format!("{}/{{session}}", proto::internal::MOVE_PATH)).name("move").to(control::move_stream));
    config.service(resource(crate::pipeline::upstream::STAND_IN_PATH).name("stand-in").to(peers::stand_in));
    config.service(resource(format!("{}/{{session}}", cues::PEER_PATH)).name("cues-peer").to(cues::forwarded));
    config.service(resource(JOB_PATH).name("transcode-peer").to(peers::job));
}

fn signalling_routes(config: &mut ServiceConfig) {
    const PATCH: (&str, &str) = ("accept-patch", request::FRAGMENT);
    const ACCEPTS: &[(&str, &str)] = &[("accept-post", request::SDP), PATCH];
    let endpoint = |path: &str, name| takes(resource(path).name(name), "POST, GET, HEAD, OPTIONS", ACCEPTS);
    config.service(
        read(endpoint("/whip/{stream}", "whip"), signalling::is_whip).route(post(Role::Publish, signalling::post)),
    );
    config.service(
        read(endpoint("/whep/{stream}", "whep"), signalling::is_whep).route(post(Role::Play, signalling::post)),
    );
    config.service(
        takes(resource("/cues/{stream}").name("cues"), "POST, OPTIONS", &[]).route(web::post().to(cues::post)),
    );
    let session = takes(resource("/sessions/{handle}").name("session"), "GET, HEAD, PATCH, DELETE, OPTIONS", &[PATCH]);
    let session = session.route(web::patch().to(signalling::patch)).route(web::delete().to(signalling::delete));
    config.service(read(session, signalling::session));
    // SRS's own paths work with and without a trailing slash. SRS itself redirects the latter with a 302, which turns a
    // POST into a GET.
    let srs =
        |path: &str, name| takes(resource([path.to_owned(), format!("{path}/")]).name(name), "POST, OPTIONS", ACCEPTS);
    config.service(srs("/whip", "srs-whip").route(post(Role::Publish, signalling::srs_post)));
    config.service(srs("/whep", "srs-whep").route(post(Role::Play, signalling::srs_post)));
    config.service(srs("/whip-play", "srs-whip-play").route(post(Role::Play, signalling::srs_post)));
    config.service(srs("/publish", "srs-publish").route(post(Role::Publish, signalling::srs_call)));
    config.service(srs("/play", "srs-play").route(post(Role::Play, signalling::srs_call)));
}

/// Whether a path in one of the [`FOLDERS`] has a further folder.
fn is_nested(path: &str) -> bool {
    path.matches('/').count() > 2
}

fn recording_routes(config: &mut ServiceConfig) {
    let fetched = |path: &str, name| takes(resource(path).name(name), files::ALLOW, &[]);
    config.service(read(fetched("/{stream}/timeline.m3u8", "recording-playlist"), recordings::timeline::playlist));
    config.service(read(fetched("/{stream}/timeline.jpg", "recording-picture"), recordings::timeline::picture));
    config.service(read(fetched("/{stream}/timeline.mp4", "recording-mp4"), recordings::timeline::mp4));
    config.service(read(fetched("/{stream}/{recording}.m3u8", "recording-playlist"), recordings::playlist));
    let captions = |path| fetched(path, "recording-captions");
    config.service(read(captions("/{stream}/timeline/captions.json"), recordings::timeline::captions));
    config.service(read(captions("/{stream}/{recording}/captions.json"), recordings::captions::json));
    config.service(read(captions("/{stream}/{recording}/captions.vtt"), recordings::captions::download));
    config.service(read(fetched("/{stream}/timeline/cut.json", "recording-cut"), recordings::timeline::preview));
    config.service(read(fetched("/{stream}/{recording}/cut.json", "recording-cut"), recordings::cut::json));
    config.service(read(fetched("/{stream}/{recording}/{segment}", "recording-segment"), recordings::segment));
    config.service(read(fetched("/{stream}/{recording}.jpg", "recording-picture"), recordings::picture));
    config.service(read(fetched("/{stream}/{recording}.mp4", "recording-mp4"), recordings::mp4));
}

/// `POST` by a handler that is told which role its path has.
fn post<F>(role: Role, handler: fn(Role, HttpRequest, web::Payload, web::Data<Services>) -> F) -> Route
where
    F: Future<Output: Responder + 'static> + 'static,
{
    web::post().to(move |req, body, services| handler(role, req, body, services))
}

/// `GET` and `HEAD` by one handler.
fn read<H, Args>(resource: Resource, handler: H) -> Resource
where
    H: Handler<Args>,
    Args: FromRequest + 'static,
    H::Output: Responder + 'static,
{
    resource.route(web::get().to(handler.clone())).route(web::head().to(handler))
}

/// Answers `OPTIONS` with the methods and body types that a path takes, and any unrouted method with a 405.
fn takes(resource: Resource, allow: &'static str, bodies: &'static [(&'static str, &'static str)]) -> Resource {
    let options = move || async move {
        let mut answer = HttpResponse::Ok();
        answer.insert_header((header::ALLOW, allow));
        for accepted in bodies {
            answer.insert_header(*accepted);
        }
        answer.finish()
    };
    resource.route(method(Method::OPTIONS).to(options)).default_service(to(move || refuse(allow)))
}

/// Any other method: 405 with what is allowed.
fn refuse(allow: &'static str) -> Ready<HttpResult> {
    ready(Err(ApiError::MethodNotAllowed { allow }))
}

async fn nothing_here() -> HttpResult {
    Err(ApiError::RouteNotFound)
}

const EDGE: HeaderName = HeaderName::from_static(crate::cluster::peers::EDGE_HEADER);
/// The number of other edges, if there are any. Without them, a player gains nothing by repeating a late request.
const PEERS: HeaderName = HeaderName::from_static("x-keystone-peers");
const REQUEST_ID: HeaderName = HeaderName::from_static("x-request-id");

/// Gives the request an id and a span, and its answer CORS headers, `X-Keystone-Edge` and `X-Request-Id`. Neither path nor query is logged:
/// they hold handles and tokens.
async fn dress(req: ServiceRequest, next: Next<impl MessageBody>) -> Result<ServiceResponse<impl MessageBody>, Error> {
    let started = Instant::now();
    let services = req.app_data::<web::Data<Services>>().cloned();
    let services = services.ok_or_else(|| actix_web::error::ErrorInternalServerError("no services in the app data"))?;
    let id = uuid::Uuid::now_v7().to_string();
    let method = req.method().clone();
    let origin = req.headers().get(header::ORIGIN).cloned();
    let file = files::File::at(req.path());
    // Handlers add the stream and session, for logs and traces. Segments are too many to be traced.
    let span = if file == Some(files::File::Segment) {
        tracing::Span::none()
    } else {
        tracing::info_span!(
            "request",
            request.id = id.as_str(),
            http.method = method_label(&method),
            stream.id = tracing::field::Empty,
            session.id = tracing::field::Empty
        )
    };
    let mut answer = next.call(req).instrument(span.clone()).await?;
    let headers = answer.headers_mut();
    cors(headers, &services.config.cors, origin.as_ref(), method == Method::OPTIONS);
    headers.insert(EDGE, text(services.cluster.edge.as_str()));
    headers.insert(REQUEST_ID, text(&id));
    if file == Some(files::File::Playlist)
        && let peers @ 1.. = services.cluster.peers.count()
    {
        headers.insert(PEERS, peers.into());
    }
    if services.cluster.drain.started.is_cancelled() {
        // A client that keeps its connection would come back here.
        answer.response_mut().head_mut().set_connection_type(ConnectionType::Close);
    }
    let route = file.map(files::File::route).or_else(|| answer.request().match_name()).unwrap_or("other");
    let status = answer.status().as_u16();
    services.cluster.metrics.http_answered(route, method_label(&method), status, started.elapsed().as_secs_f64());
    span.in_scope(|| tracing::debug!(http.route = route, http.status = status, "answered {status}"));
    Ok(answer)
}

/// A header value of our own making: ids in ASCII.
fn text(value: &str) -> HeaderValue {
    HeaderValue::from_str(value).unwrap_or_else(|_| HeaderValue::from_static("unknown"))
}

fn method_label(method: &Method) -> &'static str {
    const KNOWN: [&str; 7] = ["GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS"];
    KNOWN.into_iter().find(|known| *known == method.as_str()).unwrap_or("other")
}

/// Methods of all resources together. `PATCH` is there on endpoints too, because clients decide on trickling by what `OPTIONS` on the endpoint says.
const METHODS: HeaderValue = HeaderValue::from_static("GET, HEAD, POST, PATCH, DELETE, OPTIONS");
/// Request headers that clients send; `ETag` is one client's mistake for `If-Match`, and its preflight must pass all the same.
const REQUEST_HEADERS: HeaderValue = HeaderValue::from_static(
    "Authorization, Content-Type, If-Match, ETag, Range, If-Range, If-None-Match, X-Keystone-Replaces, \
     CMCD-Object, CMCD-Request, CMCD-Session, CMCD-Status",
);
/// Answer headers that pages may read. Players take `Age` and `Date` to tell how old a cached playlist is.
const EXPOSED: HeaderValue = HeaderValue::from_static(
    "Location, ETag, Link, Retry-After, WWW-Authenticate, Accept-Post, Accept-Patch, Allow, Access-Control-Allow-Methods, Content-Range, Accept-Ranges, \
     Age, Date, X-Keystone-Draining, X-Keystone-Edge, X-Keystone-Peers, X-Keystone-Push, X-Keystone-Session, X-Keystone-Silence-Timeout, X-Request-Id",
);
/// How long a preflight's answer may be kept, in seconds: two hours is the most that Chromium takes.
const PREFLIGHT_MAX_AGE: HeaderValue = HeaderValue::from_static("7200");

/// Adds to an answer what `origins` allows a page of `origin` to see; `options` says that the request's method was `OPTIONS`.
fn cors(headers: &mut HeaderMap, origins: &CorsOrigins, origin: Option<&HeaderValue>, options: bool) {
    match origins {
        CorsOrigins::Any => headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, HeaderValue::from_static("*")),
        CorsOrigins::List(list) => {
            headers.append(header::VARY, HeaderValue::from_static("Origin"));
            let known = origin.filter(|origin| list.iter().any(|known| known.as_bytes() == origin.as_bytes()));
            let Some(origin) = known else { return };
            // The edge reads no cookies, but a CDN or proxy in front may require them.
            headers.insert(header::ACCESS_CONTROL_ALLOW_CREDENTIALS, HeaderValue::from_static("true"));
            headers.insert(header::ACCESS_CONTROL_ALLOW_ORIGIN, origin.clone())
        }
    };
    headers.insert(header::ACCESS_CONTROL_EXPOSE_HEADERS, EXPOSED);
    if options {
        headers.insert(header::ACCESS_CONTROL_ALLOW_METHODS, METHODS);
        headers.insert(header::ACCESS_CONTROL_ALLOW_HEADERS, REQUEST_HEADERS);
        headers.insert(header::ACCESS_CONTROL_MAX_AGE, PREFLIGHT_MAX_AGE);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use actix_web::{
        App,
        test::{TestRequest, call_service, init_service},
    };

    #[actix_web::test]
    async fn every_route_has_its_name_and_strangers_have_none() {
        let app = init_service(App::new().configure(|config| table(config, Listener::Plain))).await;
        for (path, name) in [
            ("/rtc/v1/whip/cam", Some("whip")),
            ("/v1/whip/", Some("srs-whip")),
            ("/v1/sessions/secret", Some("session")),
            ("/v1/hooks/srs/n1/secret", Some("hook")),
            ("/api/v1/srs/register", Some("register")),
            ("/hls/cam/1.m3u8", Some("recording-playlist")),
            ("/healthz", Some("healthz")),
            ("/rtc/v1/whip/cam/secret", None),
            ("/secret", None),
        ] {
            let answer = call_service(&app, TestRequest::with_uri(path).to_request()).await;
            assert_eq!(answer.request().match_name(), name, "{path}");
        }
    }

    #[actix_web::test]
    async fn no_spelling_reaches_a_route_of_the_cluster_at_the_tls_listener() {
        let app = |listener| init_service(App::new().configure(move |config| table(config, listener)));
        let plain = app(Listener::Plain).await;
        let tls = app(Listener::Tls).await;
        for path in [
            "/metrics",
            "/v1/hooks/srs/n1/secret",
            "/v1/hooks/heartbeat/n1/secret",
            proto::srs::REGISTER_PATH,
            proto::internal::SOURCE_TEST_PATH,
            proto::internal::STORE_PROBE_PATH,
            crate::pipeline::upstream::STAND_IN_PATH,
            JOB_PATH,
            &format!("{}/cam/frames", subscription::PATH),
            &format!("{PEER_PATH}/cam/window"),
            &format!("{}/session", proto::internal::MOVE_PATH),
            &format!("{}/session", cues::PEER_PATH),
        ] {
            let answer = call_service(&plain, TestRequest::with_uri(path).to_request()).await;
            assert!(answer.request().match_name().is_some(), "{path}");
            let prefixed = ["", "/", "/.", "/rtc", "/v1/..", "/v1/%2e%2e"].map(|prefix| format!("{prefix}{path}"));
            for spelling in prefixed.into_iter().chain([path.replace('s', "%73"), path.to_uppercase()]) {
                let answer = call_service(&tls, TestRequest::with_uri(&spelling).to_request()).await;
                assert_eq!(answer.request().match_name(), None, "{spelling}");
                assert_eq!(answer.status(), 404, "{spelling}");
            }
        }
    }

    #[test]
    fn a_list_names_the_asking_origin_or_none() {
        let origins: CorsOrigins = "https://a.example".parse().unwrap();
        let dressed = |origin: &'static str| {
            let mut headers = HeaderMap::new();
            cors(&mut headers, &origins, Some(&HeaderValue::from_static(origin)), true);
            headers
        };
        let known = dressed("https://a.example");
        assert_eq!(known.get("access-control-allow-origin").unwrap(), "https://a.example");
        assert_eq!(known.get("vary").unwrap(), "Origin");
        let stranger = dressed("https://b.example");
        assert!(stranger.get("access-control-allow-origin").is_none() && stranger.get("vary").is_some());
    }
}
