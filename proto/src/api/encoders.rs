//! Reconnecting and backup encoders (docs/reconnect.md).

use crate::{SessionId, session::Protocol};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;

/// A broadcast that waits for its lost encoder.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Reconnecting {
    /// When the encoder was lost.
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
    /// When the broadcast ends unless an encoder has connected.
    #[serde(with = "time::serde::rfc3339")]
    pub until: OffsetDateTime,
}

crate::labels! {
    /// Which of a stream's ingest URLs an encoder uses.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum EncoderRole {
        /// A regular URL.
        Primary = "primary",
        /// A URL with `backup=1`.
        Backup = "backup",
    }
}

crate::labels! {
    /// Whether a standby encoder can take over.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
    #[serde(rename_all = "snake_case")]
    pub enum StandbyStatus {
        /// It sends media.
        Ready = "ready",
        /// It is connected, but sends no media.
        Silent = "silent",
    }
}

/// A second encoder that takes over when the active one fails.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Standby {
    pub encoder: EncoderRole,
    pub state: StandbyStatus,
    pub protocol: Protocol,
    /// It sends the same frames as the active encoder, so a takeover loses none.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub twin: bool,
    /// `DELETE /v1/sessions/{session}` disconnects it.
    pub session: SessionId,
    /// When it connected.
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
}
