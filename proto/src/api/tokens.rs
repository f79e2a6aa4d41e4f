//! Publish and play tokens.

use crate::{ids::TokenId, session::Role};
use serde::{Deserialize, Serialize};
use std::net::IpAddr;
use time::OffsetDateTime;

/// `POST /v1/streams/{id}/tokens`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateToken {
    /// What it allows.
    pub action: Role,
    /// Lifetime in seconds, 1 to 2592000. Default: 3600.
    #[serde(default)]
    #[schema(minimum = 1, maximum = 2_592_000)]
    pub ttl_seconds: Option<u64>,
    /// Valid for one session only.
    #[serde(default)]
    pub single_use: bool,
    /// Valid from this IP address only.
    #[serde(default)]
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    /// Also creates a short code for a share link. Only for play tokens that are not single-use.
    #[serde(default)]
    pub link: bool,
    /// For monitoring: sessions with this play token are not listed, and count neither as viewers nor as views.
    /// It also plays a rehearsal, and draft and untrimmed recordings.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub preview: bool,
    /// A name for the list of tokens, 1 to 60 characters.
    #[serde(default)]
    pub name: Option<String>,
    /// Your own id of the viewer, 1 to 128 characters, for play tokens. It is repeated in sessions, views and webhooks, and is not in the token.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_id: Option<String>,
    /// Creates a share link that lasts through the event and its replay: until a year after the stream's `starts_at`. Excludes `ttl_seconds`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub invitation: bool,
    /// How many may watch live with this play token or link at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 10_000_000)]
    pub max_viewers: Option<u32>,
}

impl CreateToken {
    /// A token with the default lifetime and no restrictions.
    pub const fn new(action: Role) -> Self {
        Self {
            action,
            ttl_seconds: None,
            single_use: false,
            ip: None,
            link: false,
            invitation: false,
            preview: false,
            name: None,
            viewer_id: None,
            max_viewers: None,
        }
    }
}

/// `POST /v1/streams/{id}/tokens:open`.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct OpenLink {
    /// From the link.
    pub code: String,
}

/// A token as listed.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Token {
    /// Its id.
    pub id: TokenId,
    /// What it allows.
    pub action: Role,
    /// Valid for one session only.
    pub single_use: bool,
    /// Whether it belongs to a share link.
    #[serde(default)]
    pub link: bool,
    /// Its name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// Your own id of the viewer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_id: Option<String>,
    /// Valid from this IP address only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>)]
    pub ip: Option<IpAddr>,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// When it expires.
    #[serde(with = "time::serde::rfc3339")]
    pub expires_at: OffsetDateTime,
    /// When it was revoked.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub revoked_at: Option<OffsetDateTime>,
    /// How many may watch live with it at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_viewers: Option<u32>,
}

/// A new token. The token itself is returned only once.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct IssuedToken {
    /// Send it as `Authorization: Bearer`, or append it to a URL as `?token=`.
    pub token: String,
    /// The code of the share link `/watch/{stream}?k=CODE`. It is returned only once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    #[serde(flatten)]
    pub info: Token,
    /// The token has a `viewer_id`, so the stream's managers see who watches with it.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub identified: bool,
}

hide!(IssuedToken, OpenLink);
