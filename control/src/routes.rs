//! The route table: method, path and required right. `docs/rights.md` is generated from it, and a test covers every row.
//!
//! A handler's first argument is its guard ([`crate::http::caller`]). Startup fails if a row's right differs from its guard's.

use crate::{
    error::ApiError,
    http::{self, Right, caller::Guarded},
    store::pg,
};
use actix_web::{Handler, HttpRequest, HttpResponse, Resource, Responder, Route, dev::Payload, http::Method, web};
use futures_util::future::LocalBoxFuture;
use std::{collections::BTreeMap, fmt, rc::Rc, time::Duration};
use tracing::Instrument as _;

/// The request timeout. Stores and hooks have their own, shorter timeouts.
pub const ANSWER_MAX: Duration = Duration::from_secs(10);
/// These wait for a camera, a mail server or an SSO provider, or import up to 1,000 rows.
const SLOW_PATHS: [&str; 4] = ["/v1/sources:", "/v1/users:import", "/v1/mail:test", "/v1/auth/oidc"];
const SLOW_TIMEOUT: Duration = Duration::from_secs(55);
/// The lists that anyone may ask for.
const OPEN_LISTS: [&str; 6] = [
    "/v1/streams",
    "/v1/schedule",
    "/v1/streamers/{handle}",
    "/v1/streams/{stream}/recordings",
    "/v1/streams/{stream}/recordings/{recording}/parts",
    "/v1/streams/{stream}/timeline",
];

/// Whether a route reads within [its caller's share](pg::for_reader) of the database connections. Those that a viewer needs to sign in
/// and start playing do not.
fn is_report(method: &Method, path: &str, right: Right) -> bool {
    method == Method::GET && if right == Right::Anyone { OPEN_LISTS.contains(&path) } else { path != "/v1/auth/me" }
}

pub struct Row {
    pub method: Method,
    pub path: &'static str,
    pub right: Right,
    route: Route,
}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {} ({})", self.method, self.path, self.right.as_str())
    }
}

fn row<H, Args>(method: Method, path: &'static str, right: Right, handler: H) -> Row
where
    H: Handler<Args>,
    Args: Guarded + 'static,
    H::Output: Responder + 'static,
{
    // This runs at startup, and so in every test, but never during a request.
    assert_eq!(Args::RIGHT, right, "{method} {path}: the table and the handler's guard disagree");
    let is_report = is_report(&method, path, right);
    let prepare: Prepare = Rc::new(move |request, payload| {
        let handler = handler.clone();
        Box::pin(async move {
            let args = Args::in_order(&request, payload).await?;
            let reader = args.reader().filter(|_| is_report);
            let work: Work =
                Box::pin(async move { handler.call(args).await.respond_to(&request).map_into_boxed_body() });
            Ok((work, reader))
        })
    });
    Row { route: route(method.clone(), path, prepare), method, path, right }
}

/// A call of a handler that has not started.
type Work = LocalBoxFuture<'static, HttpResponse>;
/// Extracts a handler's arguments. It hides their types, so that the code of routes and tasks is compiled once, and not for every row.
type Prepare = Rc<dyn Fn(HttpRequest, Payload) -> LocalBoxFuture<'static, Prepared>>;
type Prepared = actix_web::Result<(Work, Option<pg::Reader>)>;

fn route(method: Method, path: &str, prepare: Prepare) -> Route {
    let timeout = if SLOW_PATHS.iter().any(|slow| path.starts_with(slow)) { SLOW_TIMEOUT } else { ANSWER_MAX };
    web::method(method).to(move |request: HttpRequest, payload: web::Payload| {
        let prepared = prepare(request, payload.into_inner());
        async move {
            let (work, reader) = prepared.await?;
            answer(work, reader, timeout).await
        }
    })
}

/// Runs a handler in its own task. Otherwise a client that disconnects could leave a change in PostgreSQL that never reaches Redis or live
/// sessions.
async fn answer(work: Work, reader: Option<pg::Reader>, timeout: Duration) -> actix_web::Result<HttpResponse> {
    let task = actix_web::rt::spawn(pg::for_reader(reader, work).in_current_span());
    let joined = tokio::time::timeout(timeout, task).await.map_err(|_| ApiError::TimedOut)?;
    Ok(joined.map_err(ApiError::internal)?)
}

/// If two patterns match the same path, the longer one comes first.
#[rustfmt::skip]
#[expect(clippy::too_many_lines, reason = "a table, with a line for each route")]
pub fn table() -> Vec<Row> {
    use Right::*;
    vec![
        row(Method::GET, "/healthz", Anyone, http::health::healthz),
        row(Method::GET, "/readyz", Anyone, http::health::readyz),
        row(Method::GET, "/metrics", Anyone, http::health::metrics),
        row(Method::GET, "/openapi.json", Anyone, http::site::describe),
        row(Method::GET, "/docs", Anyone, http::site::index),
        row(Method::GET, "/docs/{file:.*}", Anyone, http::site::page),
        row(Method::GET, "/v1/site", Anyone, http::site::site),
        row(Method::GET, "/v1/site/logo", Anyone, http::site::logo),
        row(Method::GET, "/v1/site/connection", Anyone, http::integrations::connection),
        row(Method::POST, "/v1/auth/register", Anyone, http::auth::register),
        row(Method::GET, "/v1/auth/register", Anyone, http::auth::registration),
        row(Method::POST, "/v1/auth/login", Anyone, http::auth::login),
        row(Method::POST, "/v1/auth/refresh", Anyone, http::auth::refresh),
        row(Method::POST, "/v1/auth/logout", Anyone, http::auth::logout),
        row(Method::GET, "/v1/auth/oidc", Anyone, http::oidc::begin),
        row(Method::GET, "/v1/auth/oidc/callback", Anyone, http::oidc::callback),
        row(Method::GET, "/v1/auth/me", User, http::auth::me),
        row(Method::PATCH, "/v1/auth/me", User, http::account::update),
        row(Method::DELETE, "/v1/auth/me", User, http::account::delete),
        row(Method::GET, "/v1/auth/me/claims", Admin, http::integrations::claims),
        row(Method::GET, "/v1/auth/sign-ins", User, http::account::sign_ins),
        row(Method::DELETE, "/v1/auth/sign-ins", User, http::account::end_other_sign_ins),
        row(Method::DELETE, "/v1/auth/sign-ins/{id}", User, http::account::end_sign_in),
        row(Method::GET, "/v1/auth/handle", User, http::streamers::own),
        row(Method::POST, "/v1/auth/handle", User, http::streamers::change),
        row(Method::GET, "/v1/auth/api-keys", User, http::api_keys::list),
        row(Method::POST, "/v1/auth/api-keys", User, http::api_keys::create),
        row(Method::DELETE, "/v1/auth/api-keys/{key}", User, http::api_keys::revoke),
        row(Method::PUT, "/v1/auth/me/picture", User, http::pictures::put_own),
        row(Method::DELETE, "/v1/auth/me/picture", User, http::pictures::delete_own),
        row(Method::POST, "/v1/auth/totp", User, http::account::new_totp),
        row(Method::PUT, "/v1/auth/totp", User, http::account::enable_totp),
        row(Method::DELETE, "/v1/auth/totp", User, http::account::disable_totp),
        row(Method::POST, "/v1/auth/password", User, http::account::change),
        row(Method::POST, "/v1/auth/password:reset", Anyone, http::account::reset),
        row(Method::POST, "/v1/auth/password:forgot", Anyone, http::recovery::forgot),
        row(Method::POST, "/v1/auth/password:check", Anyone, http::recovery::check_code),
        row(Method::GET, "/v1/streams", Anyone, http::streams::list),
        row(Method::POST, "/v1/streams", User, http::streams::create),
        row(Method::POST, "/v1/streams/{stream}:rotate-key", Owner, http::streams::rotate_key),
        row(Method::POST, "/v1/streams/{stream}:end", Owner, http::publishers::end_broadcast),
        row(Method::POST, "/v1/streams/{stream}:transfer", Owner, http::people::transfer),
        row(Method::GET, "/v1/streams/{stream}", Anyone, http::streams::get),
        row(Method::PATCH, "/v1/streams/{stream}", Owner, http::streams::update),
        row(Method::DELETE, "/v1/streams/{stream}", Owner, http::streams::delete),
        row(Method::GET, "/v1/streams/{stream}/ingest", Owner, http::streams::ingest),
        row(Method::GET, "/v1/streams/{stream}/playback", Anyone, http::streams::playback),
        row(Method::PUT, "/v1/streams/{stream}/srt-passphrase", Owner, http::srt::set_passphrase),
        row(Method::DELETE, "/v1/streams/{stream}/srt-passphrase", Owner, http::srt::remove_passphrase),
        row(Method::PUT, "/v1/streams/{stream}/picture", Owner, http::pictures::put),
        row(Method::DELETE, "/v1/streams/{stream}/picture", Owner, http::pictures::delete),
        row(Method::GET, "/v1/pictures/{picture}", Anyone, http::pictures::get),
        row(Method::POST, "/v1/streams/{stream}/keys", Owner, http::keys::create),
        row(Method::GET, "/v1/streams/{stream}/keys", Owner, http::keys::list),
        row(Method::DELETE, "/v1/streams/{stream}/keys/{key}", Owner, http::keys::revoke),
        row(Method::GET, "/v1/streams/{stream}/preview", Anyone, http::preview::page),
        row(Method::GET, "/v1/streams/{stream}/site-check", Anyone, http::sites::check),
        row(Method::GET, "/v1/oembed", Anyone, http::preview::oembed),
        row(Method::POST, "/v1/streams/{stream}/tokens", Owner, http::tokens::issue),
        row(Method::GET, "/v1/streams/{stream}/tokens", Owner, http::tokens::list),
        row(Method::POST, "/v1/streams/{stream}/tokens:open", Anyone, http::tokens::open),
        row(Method::DELETE, "/v1/streams/{stream}/tokens/{token}", Owner, http::tokens::revoke),
        row(Method::GET, "/v1/streams/{stream}/managers", Owner, http::people::managers),
        row(Method::POST, "/v1/streams/{stream}/managers", Owner, http::people::add_manager),
        row(Method::POST, "/v1/streams/{stream}/managers:accept", Owner, http::people::accept_manager),
        row(Method::DELETE, "/v1/streams/{stream}/managers/{user}", Owner, http::people::remove_manager),
        row(Method::GET, "/v1/streams/{stream}/blocked", Owner, http::people::blocked),
        row(Method::DELETE, "/v1/streams/{stream}/blocked/{user}", Owner, http::people::unblock),
        row(Method::POST, "/v1/streams/{stream}/tokens:join", User, http::tokens::join),
        row(Method::POST, "/v1/streams/{stream}/tokens:revoke", Owner, http::tokens::revoke_viewer),
        row(Method::POST, "/v1/tokens:revoke-all", Admin, http::tokens::revoke_all),
        row(Method::GET, "/v1/streams/{stream}/calendar.ics", Anyone, http::schedule::calendar_file),
        row(Method::PUT, "/v1/streams/{stream}/replay", Owner, http::schedule::publish_replay),
        row(Method::DELETE, "/v1/streams/{stream}/replay", Owner, http::schedule::withdraw_replay),
        row(Method::GET, "/v1/streams/{stream}/announcements", Owner, http::announcements::announcements),
        row(Method::POST, "/v1/streams/{stream}/announcements", Owner, http::announcements::announce),
        row(Method::GET, "/v1/schedule", Anyone, http::schedule::schedule),
        row(Method::GET, "/v1/streams/{stream}/recordings", Anyone, http::recordings::list),
        row(Method::POST, "/v1/streams/{stream}/recordings", Owner, http::recordings::start),
        row(Method::POST, "/v1/streams/{stream}/recordings/{recording}:stop", Owner, http::recordings::stop),
        row(Method::POST, "/v1/streams/{stream}/recordings/{recording}:restore", Owner, http::recordings::retention::restore_recording),
        row(Method::GET, "/v1/streams/{stream}/recordings/{recording}", Anyone, http::recordings::get),
        row(Method::GET, "/v1/streams/{stream}/recordings/{recording}/parts", Anyone, http::recordings::parts::parts),
        row(Method::PATCH, "/v1/streams/{stream}/recordings/{recording}", Owner, http::recordings::update),
        row(Method::DELETE, "/v1/streams/{stream}/recordings/{recording}", Owner, http::recordings::delete),
        row(Method::GET, "/v1/streams/{stream}/recordings/{recording}/download", Owner, http::recordings::download),
        row(Method::GET, "/v1/streams/{stream}/recordings/{recording}/captions/{language}", Owner, http::recordings::captions::download_captions),
        row(Method::PUT, "/v1/streams/{stream}/recordings/{recording}/captions/{language}", Owner, http::recordings::captions::upload_captions),
        row(Method::DELETE, "/v1/streams/{stream}/recordings/{recording}/captions/{language}", Owner, http::recordings::captions::delete_captions),
        row(Method::GET, "/v1/streams/{stream}/timeline", Anyone, http::recordings::timeline::get_timeline),
        row(Method::GET, "/v1/streams/{stream}/timeline/download", Owner, http::recordings::timeline::download_range),
        row(Method::POST, "/v1/streams/{stream}/clips", Owner, http::recordings::clips::create_clip),
        row(Method::GET, "/v1/streams/{stream}/clips", Owner, http::recordings::clips::list_clips),
        row(Method::POST, "/v1/streams/{stream}/clips:open", Anyone, http::recordings::clips::open_clip),
        row(Method::DELETE, "/v1/streams/{stream}/clips/{clip}", Owner, http::recordings::clips::revoke_clip),
        row(Method::GET, "/v1/streams/{stream}/retention", Owner, http::recordings::retention::get_retention),
        row(Method::PUT, "/v1/streams/{stream}/retention", Owner, http::recordings::retention::set_retention),
        row(Method::GET, "/v1/recordings", User, http::recordings::list_own),
        row(Method::GET, "/v1/recordings/storage", Admin, http::recordings::storage),
        row(Method::POST, "/v1/recordings/storage:adopt", Admin, http::recordings::adopt_store),
        row(Method::POST, "/v1/recordings/expiry:resume", Admin, http::recordings::retention::resume_expiry),
        row(Method::GET, "/v1/sources", User, http::sources::list),
        row(Method::POST, "/v1/sources:test", User, http::sources::test),
        row(Method::POST, "/v1/sources:import", User, http::sources::import),
        row(Method::GET, "/v1/streams/{stream}/source", Owner, http::sources::get),
        row(Method::PUT, "/v1/streams/{stream}/source", Owner, http::sources::put),
        row(Method::DELETE, "/v1/streams/{stream}/source", Owner, http::sources::delete),
        row(Method::GET, "/v1/streams/{stream}/outputs", Owner, http::outputs::list),
        row(Method::POST, "/v1/streams/{stream}/outputs", Owner, http::outputs::create),
        row(Method::PATCH, "/v1/streams/{stream}/outputs/{output}", Owner, http::outputs::update),
        row(Method::DELETE, "/v1/streams/{stream}/outputs/{output}", Owner, http::outputs::delete),
        row(Method::GET, "/v1/streamers/{handle}", Anyone, http::streamers::get),
        row(Method::GET, "/v1/users", Admin, http::users::list),
        row(Method::POST, "/v1/users", Admin, http::users::create),
        row(Method::POST, "/v1/users:import", Admin, http::users::import),
        row(Method::POST, "/v1/users/{user}:invite", Admin, http::users::invite),
        row(Method::POST, "/v1/users/{user}:reset-password", Admin, http::users::reset_password),
        row(Method::PATCH, "/v1/users/{user}", Admin, http::users::update),
        row(Method::DELETE, "/v1/users/{user}/sso", Admin, http::users::unlink_sso),
        row(Method::GET, "/v1/auth/quota", User, http::quotas::own),
        row(Method::GET, "/v1/users/{user}/quota", Admin, http::quotas::get),
        row(Method::PUT, "/v1/users/{user}/quota", Admin, http::quotas::set),
        row(Method::GET, "/v1/usage", User, http::usage::list),
        row(Method::GET, "/v1/usage.csv", User, http::usage::csv),
        row(Method::GET, "/v1/streams/{stream}/capacity", Owner, http::capacity::capacity),
        row(Method::GET, "/v1/diagnostics", Admin, http::diagnostics::get),
        row(Method::GET, "/v1/diagnostics/integrations", Admin, http::integrations::check_integrations),
        row(Method::POST, "/v1/mail:test", Admin, http::integrations::test_mail),
        row(Method::GET, "/v1/audit", Admin, http::users::audit_log),
        row(Method::GET, "/v1/sessions", User, http::sessions::list),
        row(Method::GET, "/v1/sessions/{session}", User, http::sessions::get),
        row(Method::DELETE, "/v1/sessions/{session}", User, http::sessions::kick),
        row(Method::GET, "/v1/streams/{stream}/route", Owner, http::streams::route),
        row(Method::GET, "/v1/streams/{stream}/health", Owner, http::stream_health::stream_health),
        row(Method::GET, "/v1/streams/{stream}/sessions", Owner, http::sessions::of_stream),
        row(Method::GET, "/v1/streams/{stream}/broadcasts", Owner, http::history::broadcasts),
        row(Method::GET, "/v1/streams/{stream}/history", Owner, http::history::history),
        row(Method::GET, "/v1/streams/{stream}/views", Owner, http::views::list),
        row(Method::GET, "/v1/streams/{stream}/views.csv", Owner, http::views::csv),
        row(Method::GET, "/v1/streams/{stream}/views/summary", Owner, http::views::summary),
        row(Method::GET, "/v1/streams/{stream}/attendance", Owner, http::attendance::list),
        row(Method::GET, "/v1/streams/{stream}/attendance.csv", Owner, http::attendance::csv),
        row(Method::POST, "/v1/streams/{stream}/attendance", Anyone, http::attendance::report),
        row(Method::GET, "/v1/broadcasts", Admin, http::history::all_broadcasts),
        row(Method::GET, "/v1/history", Admin, http::history::day),
        row(Method::GET, "/v1/events", User, http::events::events),
        row(Method::GET, "/v1/webhooks", User, http::webhooks::list),
        row(Method::POST, "/v1/webhooks", User, http::webhooks::create),
        row(Method::POST, "/v1/webhooks/{webhook}:rotate-secret", User, http::webhooks::rotate_secret),
        row(Method::POST, "/v1/webhooks/{webhook}:test", User, http::webhooks::test),
        row(Method::POST, "/v1/webhooks/{webhook}:replay", User, http::webhooks::replay),
        row(Method::GET, "/v1/webhooks/{webhook}/deliveries", User, http::webhooks::deliveries),
        row(Method::PATCH, "/v1/webhooks/{webhook}", User, http::webhooks::update),
        row(Method::DELETE, "/v1/webhooks/{webhook}", User, http::webhooks::delete),
        row(Method::GET, "/v1/nodes", Admin, http::nodes::list),
        row(Method::POST, "/v1/nodes", Admin, http::nodes::create),
        row(Method::POST, "/v1/nodes/{node}:rotate-secret", Admin, http::nodes::rotate_secret),
        row(Method::POST, "/v1/nodes/{node}:cordon", Admin, http::nodes::cordon),
        row(Method::POST, "/v1/nodes/{node}:drain", Admin, http::nodes::drain),
        row(Method::POST, "/v1/nodes/{node}:undrain", Admin, http::nodes::undrain),
        row(Method::GET, "/v1/nodes/{node}", Admin, http::nodes::get),
        row(Method::PATCH, "/v1/nodes/{node}", Admin, http::nodes::update),
        row(Method::DELETE, "/v1/nodes/{node}", Admin, http::nodes::delete),
        row(Method::GET, "/v1/cluster", Admin, http::cluster::totals),
        row(Method::GET, "/v1/problems", Admin, http::cluster::list_problems),
        row(Method::GET, "/v1/edges", Admin, http::edges::edges),
        row(Method::POST, "/v1/edges/{edge}:drain", Admin, http::edges::drain),
        row(Method::POST, "/v1/drills", Admin, http::drills::create),
        row(Method::POST, "/v1/drills/{stream}:move", Admin, http::drills::move_stream),
        row(Method::GET, "/v1/controls", Admin, http::nodes::controls),
        row(Method::POST, "/internal/v1/claims", Internal, http::internal::reserve),
        row(Method::POST, "/internal/v1/claims:release", Internal, http::internal::release),
        row(Method::POST, "/internal/v1/journal", Internal, http::internal::hand_in),
        row(Method::POST, "/internal/v1/health", Internal, http::stream_health::report),
        row(Method::POST, "/internal/v1/keys:verify", Internal, http::internal::verify_key),
        row(Method::GET, "/internal/v1/streams/{stream}", Internal, http::internal::stream),
        row(Method::GET, "/internal/v1/streams/{stream}/srt-passphrase", Internal, http::srt::passphrase),
        row(Method::GET, "/internal/v1/route/{stream}", Internal, http::internal::route),
        row(Method::POST, "/internal/v1/nodes/{node}:report", Internal, http::internal::report),
        row(Method::POST, "/internal/v1/nodes/{node}:look", Internal, http::internal::look),
        row(Method::POST, "/internal/v1/sessions", Internal, http::internal::tell),
        row(Method::POST, "/internal/v1/sessions:ending", Internal, http::publishers::ending),
        row(Method::POST, "/internal/v1/publishers:silence", Internal, http::publishers::silence),
        row(Method::POST, "/internal/v1/publishers:standby", Internal, http::publishers::standby),
        row(Method::POST, "/internal/v1/publishers:node-failed", Internal, http::publishers::node_failed),
        row(Method::POST, "/internal/v1/work", Internal, http::work::exchange),
        row(Method::POST, "/internal/v1/usage", Internal, http::work::add_usage),
        row(Method::POST, "/internal/v1/sources:demand", Internal, http::sources::demand),
        row(Method::POST, "/internal/v1/edges:forward", Internal, http::forward::forward),
        row(Method::POST, "/internal/v1/slate", Internal, http::sources::slate),
        row(Method::POST, "/internal/v1/recordings:access", Internal, http::recordings_internal::access),
        row(Method::POST, "/internal/v1/recordings:captions", Internal, http::recordings::captions::read_captions),
        row(Method::POST, "/internal/v1/recordings:list", Internal, http::recordings_internal::inventory),
        row(Method::POST, "/internal/v1/recordings:timeline", Internal, http::recordings_internal::timeline),
        row(Method::GET, "/internal/v1/sessions/{session}", Internal, http::internal::session),
        row(Method::POST, "/v1/hooks/srs/{node}/{secret}", Node, http::hooks::srs),
        row(Method::POST, "/v1/hooks/heartbeat/{node}/{secret}", Node, http::hooks::beat),
        row(Method::POST, "/api/v1/srs/register", Node, http::hooks::register),
    ]
}

/// Mounts every row, and problem documents for unmatched requests.
pub fn configure(app: &mut web::ServiceConfig) {
    app.app_data(web::QueryConfig::default().error_handler(|error, _| ApiError::bad_request(error.to_string()).into()));
    app.app_data(web::PathConfig::default().error_handler(|_, _| ApiError::RouteNotFound.into()));
    let mut order = Vec::new();
    let mut by_path: BTreeMap<&'static str, Vec<Row>> = BTreeMap::new();
    for row in table() {
        if !order.contains(&row.path) {
            order.push(row.path);
        }
        by_path.entry(row.path).or_default().push(row);
    }
    // Paths are tried in order, and each one with a parameter runs a regular expression. A media node waits for its hooks.
    order.sort_by_key(|path| (path.contains('{'), !path.starts_with("/v1/hooks/")));
    for path in order {
        app.service(resource(path, by_path.remove(path).unwrap_or_default()));
    }
    app.default_service(web::to(async || Err::<String, _>(ApiError::RouteNotFound)));
}

fn resource(path: &'static str, rows: Vec<Row>) -> Resource {
    let allow = rows.iter().map(|row| row.method.as_str()).collect::<Vec<_>>().join(", ");
    let refuse = move |_: HttpRequest| {
        let allow = allow.clone();
        async move { Err::<String, _>(ApiError::MethodNotAllowed { allow }) }
    };
    let resource = rows.into_iter().fold(web::resource(path), |resource, row| resource.route(row.route));
    resource.default_service(web::to(refuse))
}
