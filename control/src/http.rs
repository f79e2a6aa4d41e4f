//! Handlers, a file for each resource, and what they share: who calls ([`caller`]), bodies ([`body`]), pages ([`page`]).

pub mod account;
pub mod api_keys;
pub mod auth;
pub mod body;
pub mod caller;
pub mod cluster;
pub mod diagnostics;
pub mod edges;
pub mod events;
pub mod health;
pub mod history;
pub mod hooks;
pub mod internal;
pub mod keys;
pub mod nodes;
pub mod observe;
pub mod oidc;
pub mod once;
pub mod openapi;
pub mod outputs;
pub mod page;
pub mod pictures;
pub mod preview;
pub mod public;
pub mod publishers;
pub mod query;
pub mod quotas;
pub mod recordings;
pub mod recordings_internal;
pub mod sessions;
pub mod site;
pub mod srt;
pub mod stream_health;
pub mod streamers;
pub mod streams;
pub mod tokens;
pub mod transcoding;
pub mod users;
pub mod views;
pub mod webhooks;

use actix_cors::Cors;
use actix_web::http::{Method, header};

/// Seconds for which a browser may keep the answer to a preflight.
const PREFLIGHT_SECONDS: usize = 3600;

/// Lets pages of these origins call the API, with credentials (the refresh cookie).
pub fn cors(origins: &[String]) -> Cors {
    let cors = Cors::default()
        .allowed_methods([Method::GET, Method::POST, Method::PUT, Method::PATCH, Method::DELETE])
        .allowed_headers([header::AUTHORIZATION, header::CONTENT_TYPE])
        .allowed_headers(["idempotency-key", "x-keystone", "x-request-id", "last-event-id"])
        .expose_headers([
            "retry-after",
            "x-request-id",
            "location",
            "idempotency-replayed",
            "link",
            "x-keystone-truncated",
        ])
        .supports_credentials()
        .max_age(PREFLIGHT_SECONDS);
    origins.iter().fold(cors, |cors, origin| cors.allowed_origin(origin))
}

proto::labels! {
    /// Who may use a route.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Right {
        Anyone = "anyone",
        User = "user",
        /// The owner of the stream or session in the path, and admins.
        Owner = "owner",
        Admin = "admin",
        /// The media node in the path, by its secret.
        Node = "node",
        /// An edge of this cluster, by a bearer made from the cluster secret.
        Internal = "internal",
    }
}
