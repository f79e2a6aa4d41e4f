//! API keys, which authenticate other services.

use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

crate::labels! {
    /// What an API key may do. `write` includes `read`.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Hash, Serialize, Deserialize, utoipa::ToSchema)]
    pub enum Scope {
        /// Streams with their stream keys, covers, broadcasts and history.
        #[serde(rename = "streams:read")]
        StreamsRead = "streams:read",
        #[serde(rename = "streams:write")]
        StreamsWrite = "streams:write",
        /// Publish and play tokens.
        #[serde(rename = "tokens:read")]
        TokensRead = "tokens:read",
        #[serde(rename = "tokens:write")]
        TokensWrite = "tokens:write",
        /// Connected publishers and viewers.
        #[serde(rename = "sessions:read")]
        SessionsRead = "sessions:read",
        #[serde(rename = "sessions:write")]
        SessionsWrite = "sessions:write",
        /// The event stream.
        #[serde(rename = "events:read")]
        EventsRead = "events:read",
        /// Webhooks.
        #[serde(rename = "webhooks:read")]
        WebhooksRead = "webhooks:read",
        #[serde(rename = "webhooks:write")]
        WebhooksWrite = "webhooks:write",
        /// Media nodes, edges and control-apis; for administrators.
        #[serde(rename = "nodes:read")]
        NodesRead = "nodes:read",
        #[serde(rename = "nodes:write")]
        NodesWrite = "nodes:write",
    }
}

/// An API key as listed, `GET /v1/auth/api-keys`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct ApiKey {
    /// Its id.
    pub id: Uuid,
    /// A name that identifies its use.
    pub name: String,
    /// What it may do.
    pub scopes: Vec<Scope>,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// When it was last used, to the minute.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub last_used_at: Option<OffsetDateTime>,
}

/// `POST /v1/auth/api-keys`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateApiKey {
    /// A name such as `Booking system`, 1 to 60 characters.
    #[schema(min_length = 1, max_length = 60)]
    pub name: String,
    /// At least one scope.
    pub scopes: Vec<Scope>,
}

/// The response to `POST /v1/auth/api-keys`: the only time the key is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewApiKey {
    /// The key, sent as `Authorization: Bearer`. It is stored only as a hash.
    pub key: String,
    #[serde(flatten)]
    pub info: ApiKey,
}

hide!(NewApiKey);
