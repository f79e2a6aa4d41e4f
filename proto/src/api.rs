//! Bodies of the REST API under `/v1`. Requests reject unknown fields; responses may gain fields.

/// Implements `Debug` with only the type's name, for bodies that contain a secret.
macro_rules! hide {
    ($($name:ident),*) => {$(
        impl std::fmt::Debug for $name {
            fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
                f.write_str(concat!(stringify!($name), "(..)"))
            }
        }
    )*};
}

mod access;
mod account;
mod announcements;
mod api_keys;
mod attendance;
mod capacity;
mod clips;
mod cluster;
mod diagnostics;
mod encoders;
mod health;
mod integrations;
mod invitations;
mod keys;
mod outputs;
mod patch;
mod problems;
mod quotas;
mod recordings;
mod recovery;
mod route;
mod sources;
mod srt;
mod streams;
pub mod timestamp;
mod tokens;
mod transcoding;
mod urls;
mod usage;
mod views;
mod webhooks;

pub use crate::fleet::{EncoderTest, TranscodingCapacity, TranscodingJob};
pub use crate::stream::VideoMode;
pub use access::{Audience, Colleague, Person, PublishReplay, PublishedFor, RevokeViewer, RevokedTokens, Trim};
pub use account::{
    AccessToken, ChangePassword, CreateUser, DeleteMe, EnableTotp, Login, NewTotp, NewUser, PasswordReset, Refresh,
    Register, Registration, ResetPassword, SignIn, UpdateMe, UpdateUser, User, UserRole,
};
pub use announcements::{Announce, Announcement, AnnouncementKind, Announcements};
pub use api_keys::{ApiKey, CreateApiKey, NewApiKey, Scope};
pub use attendance::{Attendee, PlayedSpan, ReportAttendance};
pub use capacity::{Capacity, CapacityVerdict};
pub use clips::{Clip, CreateClip, NewClip, OpenedClip};
pub use cluster::{
    AuditEntry, ClusterTotals, Drain, DrainNode, EnrolNode, NewNode, Node, NodeCheck, Remaining, RotateNodeSecret,
    RotatedNodeSecret, UpdateNode,
};
pub use diagnostics::{Diagnostics, RestreamCounts, SealCounts, WebhookCounts};
pub use encoders::{EncoderRole, Reconnecting, Standby, StandbyStatus};
pub use health::{
    AudioChoice, AudioTrack, BroadcastEnd, HealthReport, HealthStatus, HealthWarning, LiveMedia, Severity,
    StreamHealth, VideoTrack,
};
pub use integrations::{ClientConnection, Integrations, MailCheck, MailTest, SsoCheck, SsoClaims, TestMail};
pub use invitations::{Invitation, InviteOutcome, InvitedRow, UserImport};
pub use keys::{CreateKey, KeyInfo, NewKey, RotateKey, RotatedKey};
pub use outputs::{CreateOutput, Output, OutputState, UpdateOutput};
pub use problems::{ClusterProblem, StorageAdvice};
pub use quotas::{AccountQuota, Quota, QuotaExceeded, QuotaOverrides, QuotaUsage, Quotas};
pub use recordings::*;
pub use recovery::{CheckResetCode, ForgotPassword, ResetAccount};
pub use route::{Route, RouteNode, RoutePlacement, RouteRelay, RouteVerdict};
pub use sources::{
    ImportOutcome, ImportedRow, PutSource, SkipReason, SkippedRecording, Source, SourceFailure, SourceImport,
    SourceMode, SourceState, SourceStep, SourceSummary, SourceTest, TestSource,
};
pub use srt::{SetSrtPassphrase, SrtConnection, SrtPassphrase};
pub use streams::{Broadcast, CreateStream, Live, NewStream, Sample, Stream, UpdateStream};
pub use tokens::{CreateToken, IssuedToken, OpenLink, Token};
pub use transcoding::{Rendition, RenditionInfo, Transcoding, TranscodingProblem};
pub use urls::{Embed, Ingest, Playback};
pub use usage::{Usage, UsageKind};
pub use views::{Percentiles, View, ViewSummary};
pub use webhooks::{
    CreateWebhook, Delivery, DeliveryState, EventType, NewWebhook, ReplayEvents, Replayed, UpdateWebhook, Webhook,
};

use crate::{ids::StreamId, session::Session};
use serde::{Deserialize, Serialize};
use time::OffsetDateTime;
use uuid::Uuid;

/// The default page size.
pub const LIMIT_DEFAULT: u32 = 50;
/// The maximum page size.
pub const LIMIT_MAX: u32 = 200;

/// One page of a list, newest first.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Page<T> {
    /// The items.
    pub items: Vec<T>,
    /// Pass it as `?cursor=` for the next page; absent on the last. Opaque: its content may change.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub next_cursor: Option<String>,
}

/// The response to a picture upload.
#[derive(Debug, Clone, Copy, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Picture {
    /// Its id, for `/v1/pictures/{picture}`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub picture: Option<Uuid>,
}

/// `GET /v1/site`: the installation's branding, features and defaults.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Site {
    /// Its name.
    pub name: String,
    /// Color of buttons and links, like `#0c6f66`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub color: Option<String>,
    /// The logo's URL.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub logo: Option<String>,
    /// Whether SSO is available, at `/v1/auth/oidc`.
    #[serde(default)]
    pub company_login: bool,
    /// Whether invitations and password reset links are sent by email.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub mail: bool,
    /// Neither views nor attendance are stored (`VIEW_DAYS=0`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub views_disabled: bool,
    /// Whether streams can be recorded.
    #[serde(default)]
    pub recordings: bool,
    /// The ladder of streams that have none of their own, largest first.
    #[serde(default)]
    pub default_ladder: Vec<Rendition>,
    /// The HLS latency of streams that have none of their own.
    #[serde(default)]
    pub default_latency: crate::stream::Latency,
    /// The URL of a page that is shown beside the player, such as a chat.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub panel: Option<String>,
    /// The `video` of streams that have none of their own. It can be absent while the database is unavailable.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub default_video: Option<VideoMode>,
    /// Accounts other than administrators may set sources (`SOURCES_FOR_USERS`).
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub sources_for_users: bool,
}

/// A session and its traffic statistics, `GET /v1/sessions`.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SessionRead {
    /// The session.
    #[serde(flatten)]
    pub session: Session,
    /// Bytes received from the client, if its media passes through an edge.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_received: Option<u64>,
    /// Bytes sent to the client. Segment requests for a public stream are anonymous, so viewers at one IP address share their bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub bytes_sent: Option<u64>,
    /// The recent bitrate of both directions combined, in kbit/s.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kbps: Option<u64>,
    /// A WebRTC client's packet loss in the latest report, in percent. Absent until the first report, like the other WebRTC statistics.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loss_percent: Option<f64>,
    /// A WebRTC client's packet jitter, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub jitter_ms: Option<u32>,
    /// The round-trip time between the edge and a WebRTC viewer, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub round_trip_ms: Option<u32>,
    /// The time from a WebRTC viewer's POST to its first complete frame, in ms.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub first_picture_ms: Option<u32>,
    /// The rendition that a viewer gets, if the stream has several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rendition: Option<Rendition>,
    /// The name of the share link that admitted the viewer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub link: Option<String>,
    /// The `viewer_id` of the token that admitted the viewer.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub viewer_id: Option<String>,
}

/// `GET` and `POST /v1/auth/handle`: the name in the URL of your profile page, `/@{handle}`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct Handle {
    /// 3 to 30 of `a-z`, `0-9`, `-` and `_`, with a letter or digit at both ends.
    #[schema(min_length = 3, max_length = 30)]
    pub handle: String,
}

/// `GET /v1/streamers/{handle}`: an account's public profile.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Streamer {
    /// The current handle, even if the request used the previous one.
    pub handle: String,
    pub display_name: String,
    /// Their picture, at `/v1/pictures/{picture}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<Uuid>,
    /// Public streams that are live.
    pub live: Vec<Stream>,
    /// Scheduled public streams, soonest first.
    pub scheduled: Vec<Stream>,
    /// Recent public broadcasts, newest first.
    pub recent: Vec<PastBroadcast>,
}

/// A public broadcast that ended.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct PastBroadcast {
    pub stream: StreamId,
    /// The stream's current title.
    pub title: String,
    #[serde(with = "time::serde::rfc3339")]
    pub started_at: OffsetDateTime,
    #[serde(with = "time::serde::rfc3339")]
    pub ended_at: OffsetDateTime,
}
