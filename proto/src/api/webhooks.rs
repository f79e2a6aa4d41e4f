//! Webhooks: events sent to a company's own services.

use crate::ids::UserId;
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// The type of a webhook event.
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
    /// A viewer connected.
    #[serde(rename = "session.started")]
    SessionStarted,
    /// A viewer disconnected.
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
    /// Something needs an administrator.
    #[serde(rename = "problem.started")]
    ProblemStarted,
    /// A reported problem is over.
    #[serde(rename = "problem.ended")]
    ProblemEnded,
    /// The event that `:test` sends.
    #[serde(rename = "webhook.test")]
    WebhookTest,
}

impl EventType {
    /// The types that a webhook can subscribe to.
    pub const ALL: [Self; 13] = [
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
        Self::ProblemStarted,
        Self::ProblemEnded,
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
                | Self::ProblemStarted
                | Self::ProblemEnded
        )
    }

    /// Whether only the installation's webhooks can get it.
    pub const fn is_admin_only(self) -> bool {
        matches!(self, Self::NodeUp | Self::NodeDown | Self::ProblemStarted | Self::ProblemEnded)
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
            Self::ProblemStarted => "problem.started",
            Self::ProblemEnded => "problem.ended",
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
    /// Whether events are sent. None are queued while it is disabled.
    pub enabled: bool,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// Until this time, requests are also signed with the previous secret.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub previous_secret_valid_until: Option<OffsetDateTime>,
    /// Events awaiting delivery.
    pub pending: u64,
    /// Events whose delivery failed permanently in the last 30 days.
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

/// `PATCH /v1/webhooks/{webhook}`. Omitted fields are unchanged.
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

/// The response to `POST /v1/webhooks` and `:rotate-secret`: the only time the secret is shown.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewWebhook {
    /// The webhook.
    pub webhook: Webhook,
    /// The signing secret: `whsec_` followed by base64.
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
    /// Events before this time. Default: now.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "super::timestamp::option")]
    pub to: Option<OffsetDateTime>,
}

/// The response to `:replay`.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Replayed {
    /// The number of events queued for redelivery.
    pub events: u64,
}

/// An event's delivery status, `GET /v1/webhooks/{webhook}/deliveries`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Delivery {
    /// The event's id, sent in the `webhook-id` header.
    pub id: Uuid,
    /// The event's type.
    pub r#type: EventType,
    /// The affected resource, such as `stream/cam1`.
    pub subject: String,
    /// When it happened.
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    /// The payload's `data`.
    #[schema(value_type = Object)]
    pub data: serde_json::Value,
    /// The state of the delivery.
    pub state: DeliveryState,
    /// The number of attempts.
    pub tries: u32,
    /// The time of the next attempt, while it is pending.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub next_at: Option<OffsetDateTime>,
    /// The time of the last attempt.
    #[serde(default, skip_serializing_if = "Option::is_none", with = "time::serde::rfc3339::option")]
    pub tried_at: Option<OffsetDateTime>,
    /// The HTTP status of the last response.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<u32>,
    /// Why the last attempt failed.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub error: Option<String>,
}

/// The state of the delivery.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "snake_case")]
pub enum DeliveryState {
    /// It awaits its first attempt or a retry.
    Pending,
    /// The receiver responded with a 2xx status.
    Delivered,
    /// Retries stopped after a day.
    Failed,
}
