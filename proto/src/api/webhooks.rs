//! Webhooks: events sent to a company's own services.

use crate::ids::UserId;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// What a webhook can be sent.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize, utoipa::ToSchema)]
pub enum EventType {
    /// A stream went live.
    #[serde(rename = "stream.live")]
    StreamLive,
    /// A stream ended.
    #[serde(rename = "stream.ended")]
    StreamEnded,
    /// A live stream was inspected, or its warnings changed.
    #[serde(rename = "stream.health")]
    StreamHealth,
    /// A broadcast switched between its primary and backup encoder.
    #[serde(rename = "stream.encoder_changed")]
    StreamEncoderChanged,
    /// Several media nodes failed in succession while they carried this stream.
    #[serde(rename = "stream.crash_suspected")]
    StreamCrashSuspected,
    /// A viewer came.
    #[serde(rename = "session.started")]
    SessionStarted,
    /// A viewer left.
    #[serde(rename = "session.ended")]
    SessionEnded,
    /// A recording is complete.
    #[serde(rename = "recording.ready")]
    RecordingReady,
    /// A recording ended without any media.
    #[serde(rename = "recording.failed")]
    RecordingFailed,
    /// A media node joined, or came back.
    #[serde(rename = "node.up")]
    NodeUp,
    /// A media node failed.
    #[serde(rename = "node.down")]
    NodeDown,
    /// What `:test` sends.
    #[serde(rename = "webhook.test")]
    WebhookTest,
}

impl EventType {
    /// Those that a webhook can ask for.
    pub const ALL: [Self; 11] = [
        Self::StreamLive,
        Self::StreamEnded,
        Self::StreamHealth,
        Self::StreamEncoderChanged,
        Self::StreamCrashSuspected,
        Self::SessionStarted,
        Self::SessionEnded,
        Self::RecordingReady,
        Self::RecordingFailed,
        Self::NodeUp,
        Self::NodeDown,
    ];

    /// Whether a webhook gets it only by naming it.
    pub const fn is_opt_in(self) -> bool {
        matches!(
            self,
            Self::SessionStarted
                | Self::SessionEnded
                | Self::StreamHealth
                | Self::StreamEncoderChanged
                | Self::StreamCrashSuspected
        )
    }

    /// Whether only the installation's webhooks can get it.
    pub const fn is_admin_only(self) -> bool {
        matches!(self, Self::NodeUp | Self::NodeDown)
    }

    pub const fn as_str(self) -> &'static str {
        match self {
            Self::StreamLive => "stream.live",
            Self::StreamEnded => "stream.ended",
            Self::StreamHealth => "stream.health",
            Self::StreamEncoderChanged => "stream.encoder_changed",
            Self::StreamCrashSuspected => "stream.crash_suspected",
            Self::SessionStarted => "session.started",
            Self::SessionEnded => "session.ended",
            Self::RecordingReady => "recording.ready",
            Self::RecordingFailed => "recording.failed",
            Self::NodeUp => "node.up",
            Self::NodeDown => "node.down",
            Self::WebhookTest => "webhook.test",
        }
    }
}

/// A webhook, `GET /v1/webhooks`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Webhook {
    /// Its id.
    pub id: Uuid,
    /// The account whose streams it reports on. Absent for a webhook of the installation, which gets every event.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub owner: Option<UserId>,
    /// Where events are sent.
    pub url: String,
    /// The types of events that it gets.
    pub events: Vec<EventType>,
    /// Events are sent. While it is off, none are kept for it.
    pub enabled: bool,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// How long requests are signed with the secret before the present one, too.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub previous_secret_valid_until: Option<OffsetDateTime>,
    /// Events that wait to be delivered.
    pub pending: u64,
    /// Events that were given up in the last 30 days.
    pub failed: u64,
}

/// `POST /v1/webhooks`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateWebhook {
    /// Where to send events: `https://` or `http://`, at most 2000 characters.
    #[schema(max_length = 2000)]
    pub url: String,
    /// The types of events to send. Default: `stream.live`, `stream.ended`, those of recordings and, for administrators, those of nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<EventType>>,
}

/// `PATCH /v1/webhooks/{webhook}`. What is absent stays.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateWebhook {
    /// As in `POST`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(max_length = 2000)]
    pub url: Option<String>,
    /// All types of events to send.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub events: Option<Vec<EventType>>,
    /// Whether events are sent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub enabled: Option<bool>,
}

/// Answer of `POST /v1/webhooks` and of `:rotate-secret`: the only time its secret is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewWebhook {
    /// The webhook.
    pub webhook: Webhook,
    /// Signs its requests, `whsec_` and base64.
    pub secret: String,
}

hide!(NewWebhook);

/// `POST /v1/webhooks/{webhook}:replay`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ReplayEvents {
    /// Events at or after this time.
    #[serde(with = "super::timestamp")]
    pub from: OffsetDateTime,
    /// Events before this time; until now when absent.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "super::timestamp::option")]
    pub to: Option<OffsetDateTime>,
}

/// Answer of `:replay`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Replayed {
    /// Events that are sent again.
    pub events: u64,
}

/// What became of an event, `GET /v1/webhooks/{webhook}/deliveries`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Delivery {
    /// The event's id, which its receiver finds in the header `webhook-id`.
    pub id: Uuid,
    /// The event's type.
    pub r#type: EventType,
    /// What it is about, e.g. `stream/cam1`.
    pub subject: String,
    /// When it happened.
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    /// What is sent, as `data`.
    #[schema(value_type = Object)]
    pub data: serde_json::Value,
    /// Whether it arrived.
    pub state: DeliveryState,
    /// How often it was sent.
    pub tries: u32,
    /// When it is sent again, while it is pending.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub next_at: Option<OffsetDateTime>,
    /// When it was last sent.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub tried_at: Option<OffsetDateTime>,
    /// HTTP status of the last answer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u32>,
    /// Why the last try failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// Whether an event arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryState {
    /// It is sent, or sent again.
    Pending,
    /// It was answered with a 2xx status.
    Delivered,
    /// It was given up after a day.
    Failed,
}
