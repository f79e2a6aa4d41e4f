//! The OpenAPI document, generated from the handlers. A test compares its paths with the route table.

mod events;

use crate::http;
use actix_web::http::StatusCode;
use proto::api::EventType;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};
use utoipa::{
    Modify, OpenApi,
    openapi::{
        ContentBuilder, Ref, RefOr, ResponseBuilder, Server,
        path::Operation,
        security::{HttpAuthScheme, HttpBuilder, SecurityScheme},
    },
};

/// An example for each schema name.
const EXAMPLES: &str = include_str!("openapi/examples.json");

/// RFC 9457, `application/problem+json`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[schema(as = Problem)]
pub struct ProblemBody {
    /// `urn:keystone:` and the code.
    pub r#type: String,
    /// A summary that is the same for all errors with this code.
    pub title: String,
    /// HTTP status.
    pub status: u16,
    /// The stable error code.
    pub code: String,
    /// What to do about it.
    pub detail: String,
    /// The invalid input, as a path into the body.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub field: Option<String>,
    /// The error's entry in the installation's manual, as a path on the web UI's origin.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub docs: Option<String>,
}

/// Errors are identified by `code`; `docs/errors.md` lists them.
#[derive(OpenApi)]
#[openapi(
    info(title = "Keystone", description = "Manage live streams, access, recordings and the cluster."),
    modifiers(&Bearer, &Common),
    components(schemas(ProblemBody)),
    paths(
        http::site::site, http::site::logo, http::auth::register, http::auth::registration, http::auth::login, http::auth::refresh, http::auth::logout, http::auth::me,
        http::recovery::forgot, http::recovery::check_code, http::attendance::list, http::attendance::csv, http::attendance::report,
        http::oidc::begin, http::oidc::callback,
        http::account::update, http::account::delete, http::account::change, http::account::reset,
        http::account::new_totp, http::account::enable_totp, http::account::disable_totp,
        http::account::sign_ins, http::account::end_sign_in, http::account::end_other_sign_ins,
        http::streams::list, http::streams::create, http::streams::get, http::streams::update, http::streams::delete,
        http::streams::rotate_key, http::streams::ingest, http::streams::playback, http::publishers::end_broadcast,
        http::api_keys::list, http::api_keys::create, http::api_keys::revoke,
        http::recordings::list, http::recordings::start, http::recordings::stop, http::recordings::get, http::recordings::update,
        http::recordings::list_own, http::recordings::download, http::recordings::delete, http::recordings::storage, http::recordings::adopt_store,
        http::recordings::timeline::get_timeline, http::recordings::timeline::download_range,
        http::recordings::retention::get_retention, http::recordings::retention::set_retention,
        http::recordings::retention::restore_recording, http::recordings::retention::resume_expiry,
        http::recordings::clips::create_clip, http::recordings::clips::open_clip, http::recordings::clips::list_clips,
        http::recordings::clips::revoke_clip,
        http::recordings::captions::download_captions, http::recordings::captions::upload_captions,
        http::recordings::captions::delete_captions,
        http::sources::get, http::sources::put, http::sources::delete, http::sources::list, http::sources::test, http::sources::import,
        http::outputs::list, http::outputs::create, http::outputs::update, http::outputs::delete,
        http::pictures::get, http::pictures::put, http::pictures::delete, http::pictures::put_own, http::pictures::delete_own,
        http::srt::set_passphrase, http::srt::remove_passphrase,
        http::keys::create, http::keys::list, http::keys::revoke,
        http::sites::check, http::preview::page, http::preview::oembed,
        http::streamers::get, http::streamers::own, http::streamers::change,
        http::tokens::issue, http::tokens::open, http::tokens::list, http::tokens::revoke,
        http::people::transfer, http::people::managers, http::people::add_manager, http::people::accept_manager, http::people::remove_manager,
        http::people::blocked, http::people::unblock, http::tokens::join, http::tokens::revoke_viewer, http::tokens::revoke_all,
        http::schedule::calendar_file, http::schedule::publish_replay, http::schedule::withdraw_replay, http::schedule::schedule,
        http::sessions::list, http::sessions::of_stream, http::sessions::get, http::sessions::kick,
        http::streams::route, http::stream_health::stream_health, http::history::broadcasts, http::history::history,
        http::history::all_broadcasts, http::history::day, http::views::list, http::views::summary, http::views::csv, http::events::events,
        http::nodes::create, http::nodes::update, http::nodes::rotate_secret, http::nodes::delete,
        http::nodes::cordon, http::nodes::drain, http::nodes::undrain,
        http::nodes::list, http::nodes::get, http::cluster::totals, http::edges::edges, http::edges::drain, http::drills::create, http::drills::move_stream, http::nodes::controls,
        http::users::list, http::users::create, http::users::update, http::users::reset_password, http::users::audit_log,
        http::users::unlink_sso, http::users::import, http::users::invite,
        http::announcements::announcements, http::announcements::announce, http::recordings::parts::parts, http::cluster::list_problems,
        http::quotas::own,
        http::quotas::get,
        http::quotas::set,
        http::usage::list, http::usage::csv, http::capacity::capacity,
        http::diagnostics::get,
        http::integrations::check_integrations, http::integrations::test_mail, http::integrations::claims, http::integrations::connection,
        http::webhooks::list, http::webhooks::create, http::webhooks::update, http::webhooks::delete,
        http::webhooks::rotate_secret, http::webhooks::test, http::webhooks::replay, http::webhooks::deliveries,
    )
)]
#[derive(Debug)]
struct Api;

struct Bearer;

impl Modify for Bearer {
    fn modify(&self, openapi: &mut utoipa::openapi::OpenApi) {
        let bearer = HttpBuilder::new().scheme(HttpAuthScheme::Bearer).bearer_format("JWT").build();
        let components = openapi.components.get_or_insert_with(Default::default);
        components.add_security_scheme("bearer", SecurityScheme::Http(bearer));
    }
}

/// Makes operation ids unique, describes every response, and declares failures as problem documents.
struct Common;

impl Modify for Common {
    fn modify(&self, openapi: &mut utoipa::openapi::OpenApi) {
        for item in openapi.paths.paths.values_mut() {
            let operations = [&mut item.get, &mut item.post, &mut item.put, &mut item.patch, &mut item.delete];
            operations.into_iter().flatten().for_each(common);
        }
    }
}

fn common(operation: &mut Operation) {
    let tag = operation.tags.iter().flatten().next().cloned().unwrap_or_default();
    operation.operation_id = operation.operation_id.take().map(|name| format!("{}_{name}", tag.replace(' ', "_")));
    let problem = || ContentBuilder::new().schema(Some(Ref::from_schema_name("Problem"))).build();
    let rest = ResponseBuilder::new().description("Any other failure; `code` says which.").build();
    operation.responses.responses.insert("default".to_owned(), RefOr::T(rest));
    for (status, response) in &mut operation.responses.responses {
        let RefOr::T(response) = response else { continue };
        // OpenAPI requires a description.
        if response.description.is_empty() {
            let reason = status.parse().ok().and_then(|status: StatusCode| status.canonical_reason());
            reason.unwrap_or(status).clone_into(&mut response.description);
        }
        if !status.starts_with('2') {
            response.content.insert("application/problem+json".to_owned(), RefOr::T(problem()));
        }
    }
}

/// The document, for clients that reach the API under `public_path`.
#[expect(clippy::missing_panics_doc, reason = "its input is compiled in")]
pub fn describe(public_path: &str) -> Value {
    let mut api = Api::openapi();
    env!("CARGO_PKG_VERSION").clone_into(&mut api.info.version);
    api.servers = Some(vec![Server::new(if public_path.is_empty() { "/" } else { public_path })]);
    let mut document = json!(api);
    for event in EventType::ALL.into_iter().chain([EventType::WebhookTest]) {
        let (item, (name, payload)) = events::describe(event);
        document["webhooks"][event.as_str()] = item;
        document["components"]["schemas"][name] = payload;
    }
    let examples: Map<_, _> = serde_json::from_str(EXAMPLES).expect("a test parses the examples");
    for (name, example) in examples {
        document["components"]["schemas"][name]["examples"] = json!([example]);
    }
    for path in ["/v1/auth/me/picture", "/v1/streams/{stream}/picture"] {
        // The server ignores the media type, and some generators know only this one for binary bodies.
        document["paths"][path]["put"]["requestBody"]["content"]["application/octet-stream"] =
            json!({ "schema": { "type": "string", "format": "binary" } });
    }
    document
}
