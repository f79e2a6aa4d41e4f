//! Handlers, one file per resource, and their shared parts: authentication ([`caller`]), bodies ([`body`]) and pagination ([`page`]).

pub mod account;
pub mod announcements;
pub mod api_keys;
pub mod attendance;
pub mod auth;
pub mod body;
pub mod caller;
pub mod capacity;
pub mod cluster;
pub mod cors;
pub mod diagnostics;
pub mod drills;
pub mod edges;
pub mod events;
pub mod forward;
pub mod health;
pub mod history;
pub mod hooks;
pub mod integrations;
pub mod internal;
pub mod keys;
pub mod nodes;
pub mod observe;
pub mod oidc;
pub mod once;
pub mod openapi;
pub mod outputs;
pub mod page;
pub mod people;
pub mod pictures;
pub mod preview;
pub mod public;
pub mod publishers;
pub mod query;
pub mod quotas;
pub mod recordings;
pub mod recordings_internal;
pub mod recovery;
pub mod schedule;
pub mod sessions;
pub mod site;
pub mod sites;
pub mod sources;
pub mod srt;
pub mod stream_health;
pub mod streamers;
pub mod streams;
pub mod tokens;
pub mod upload;
pub mod usage;
pub mod users;
pub mod views;
mod visible;
pub mod webhooks;
pub mod work;

proto::labels! {
    /// Who may use a route.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
    pub enum Right {
        Anyone = "anyone",
        User = "user",
        /// The owner and managers of the stream in the path, and admins.
        Owner = "owner",
        Admin = "admin",
        /// A media node, authenticated by its secret in the path or as a bearer token.
        Node = "node",
        /// An edge of this cluster, with a bearer token derived from the cluster secret.
        Internal = "internal",
    }
}
