//! Streams and their history.

use super::{
    Audience, BroadcastEnd, HealthStatus, Ingest, IssuedToken, LiveMedia, Playback, PutRetention, Reconnecting,
    Rendition, VideoMode,
};
use crate::{
    ids::{BroadcastId, NodeId, RecordingId, SessionId, StreamId, UserId},
    session::{EndReason, Protocol},
    stream::{Latency, Visibility},
};
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use time::OffsetDateTime;
use uuid::Uuid;

/// `POST /v1/streams`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct CreateStream {
    /// 1 to 120 characters.
    #[schema(min_length = 1, max_length = 120)]
    pub title: String,
    /// Up to 1,000 characters, for its managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Your own data, for its managers only: up to 20 keys and 4,096 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<BTreeMap<String, String>>,
    /// Up to 20 origins, such as `https://example.com`, whose pages may play it. Empty for any. Only its managers see them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_sites: Option<Vec<String>>,
    /// Who may play it. Default: `private`.
    #[serde(default)]
    pub visibility: Visibility,
    /// Its scheduled start, within a year.
    #[serde(default, with = "super::timestamp::option", skip_serializing_if = "Option::is_none")]
    pub starts_at: Option<OffsetDateTime>,
    /// Records its broadcasts.
    #[serde(default)]
    pub record: bool,
    /// Smaller renditions to transcode, without `source`. Empty for none; absent or null for the installation's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ladder: Option<Vec<Rendition>>,
    /// The latency of HLS. Absent or null for the installation's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<Latency>,
    /// Viewers and restreams get its cover and silence during the reconnect window.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub slate: bool,
    /// The player uses WebRTC even if that needs a transcoder for a small audience.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub real_time: bool,
    /// The video codec of its recordings. Absent or null for the installation's default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub video: Option<VideoMode>,
    /// Up to 2,000 characters for viewers, on the watch page and in the calendar file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The planned length for the calendar file, 1 to 10,080.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_minutes: Option<u32>,
    /// The accounts that may watch it while it is private.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Audience>,
    /// Only preview tokens play it, and it is neither recorded nor restreamed.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rehearsal: bool,
    /// New recordings are drafts until a manager publishes them. Default: true with `audience` or `rehearsal`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub review_recordings: Option<bool>,
    /// The limits of its recordings, as in `PUT /v1/streams/{stream}/retention`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub retention: Option<PutRetention>,
    /// How many may watch it live at once.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 10_000_000)]
    pub max_viewers: Option<u32>,
    /// The audience for which edges are wanted before `starts_at`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(minimum = 1, maximum = 10_000_000)]
    pub expected_viewers: Option<u32>,
}

/// `PATCH /v1/streams/{id}`. Omitted fields are unchanged.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct UpdateStream {
    /// 1 to 120 characters.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 1, max_length = 120)]
    pub title: Option<String>,
    /// Up to 1,000 characters, for its managers only. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Your own data, for its managers only: up to 20 keys and 4,096 bytes. Replaces all keys.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<BTreeMap<String, String>>,
    /// Up to 20 origins, such as `https://example.com`, whose pages may play it. Empty for any. Only its managers see them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_sites: Option<Vec<String>>,
    /// Who may play it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub visibility: Option<Visibility>,
    /// Its scheduled start, within a year. Null removes it.
    #[serde(default, with = "super::patch::settable_time", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<String>, format = DateTime)]
    pub starts_at: Option<Option<OffsetDateTime>>,
    /// Whether its next broadcasts are recorded.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub record: Option<bool>,
    /// Smaller renditions to transcode, without `source`. Empty for none; null for the installation's default. Applies to a live stream too.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Vec<Rendition>>)]
    pub ladder: Option<Option<Vec<Rendition>>>,
    /// The latency of HLS; null for the installation's default. Applies to new viewers of a live stream too.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Latency>)]
    pub latency: Option<Option<Latency>>,
    /// Whether viewers and restreams get its cover and silence during the reconnect window.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub slate: Option<bool>,
    /// Whether the player uses WebRTC even if that needs a transcoder for a small audience.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub real_time: Option<bool>,
    /// The video codec of its recordings; null for the installation's default.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<VideoMode>)]
    pub video: Option<Option<VideoMode>>,
    /// Up to 2,000 characters for viewers, on the watch page and in the calendar file. An empty text removes it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The planned length for the calendar file, 1 to 10,080. Null removes it.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>)]
    pub duration_minutes: Option<Option<u32>>,
    /// The accounts that may watch it while it is private. Null for none. Those who no longer belong are disconnected.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<Audience>)]
    pub audience: Option<Option<Audience>>,
    /// Only preview tokens play it, and it is neither recorded nor restreamed. `false` goes live.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rehearsal: Option<bool>,
    /// New recordings are drafts until a manager publishes them. Adding an audience or starting a rehearsal turns it on by default.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub review_recordings: Option<bool>,
    /// How many may watch it live at once. Null removes it.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>, minimum = 1, maximum = 10_000_000)]
    pub max_viewers: Option<Option<u32>>,
    /// The audience for which edges are wanted before `starts_at`. Null removes it.
    #[serde(default, deserialize_with = "super::patch::nullable", skip_serializing_if = "Option::is_none")]
    #[schema(value_type = Option<u32>, minimum = 1, maximum = 10_000_000)]
    pub expected_viewers: Option<Option<u32>>,
    /// The `access_version` that this change is based on. If the stream has another one, nothing changes and the response is 409.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub if_access_version: Option<String>,
}

/// A stream.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Stream {
    /// Its id, which is used in all its URLs.
    pub id: StreamId,
    /// Title.
    pub title: String,
    /// Up to 1,000 characters, for its managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub description: Option<String>,
    /// Your own data, for its managers only: up to 20 keys and 4,096 bytes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub metadata: Option<BTreeMap<String, String>>,
    /// Up to 20 origins, such as `https://example.com`, whose pages may play it. Empty for any. Only its managers see them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub allowed_sites: Option<Vec<String>>,
    /// Who may play it.
    pub visibility: Visibility,
    /// Its owner.
    pub owner: UserId,
    /// The owner's display name.
    pub owner_name: String,
    /// The owner's handle. Their profile page is `/@{owner_handle}`.
    pub owner_handle: String,
    /// The owner's account is disabled: only admins see the stream, and its media is not served.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub owner_disabled: bool,
    /// When it was created.
    #[serde(with = "time::serde::rfc3339")]
    pub created_at: OffsetDateTime,
    /// When it was last changed.
    #[serde(with = "time::serde::rfc3339")]
    pub updated_at: OffsetDateTime,
    /// Its scheduled start.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub starts_at: Option<OffsetDateTime>,
    /// Its cover, at `/v1/pictures/{picture}`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub picture: Option<Uuid>,
    /// Its broadcasts are recorded.
    #[serde(default)]
    pub record: bool,
    /// Its own ladder, largest first. Absent if it uses `default_ladder` of `GET /v1/site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ladder: Option<Vec<Rendition>>,
    /// Its own HLS latency. Absent if it uses `default_latency` of `GET /v1/site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub latency: Option<Latency>,
    /// Viewers and restreams get its cover and silence during the reconnect window.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub slate: bool,
    /// The player uses WebRTC even if that needs a transcoder for a small audience.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub real_time: bool,
    /// It has a source that starts when a viewer asks to play it, so it can be played while it is not live.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub on_demand: bool,
    /// An opaque value that changes when one of the newest recordings is added, deleted or renamed, or changes its state. Only
    /// `GET /v1/streams/{stream}` returns it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub recordings_version: Option<String>,
    /// An opaque value that changes with `visibility`, `audience`, `allowed_sites`, `max_viewers` and `review_recordings`. For its
    /// managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub access_version: Option<String>,
    /// Present while it has a publisher.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub live: Option<Live>,
    /// Present instead of `live` while the broadcast waits for a lost encoder.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reconnecting: Option<Reconnecting>,
    /// How the last broadcast ended; present for 5 minutes after it, while the stream is offline.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub ended: Option<BroadcastEnd>,
    /// When its event ended: the last broadcast, if that lasted past `starts_at`, or if the stream has none and reviews its recordings.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub event_ended_at: Option<OffsetDateTime>,
    /// The video codec of its recordings. Absent if it uses `default_video` of `GET /v1/site`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub video: Option<VideoMode>,
    /// Up to 2,000 characters for viewers, on the watch page and in the calendar file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub summary: Option<String>,
    /// The planned length.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub duration_minutes: Option<u32>,
    /// The accounts that may watch it while it is private. For its managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub audience: Option<Audience>,
    /// Only preview tokens play it, and it is neither recorded nor restreamed. It appears offline to everyone but its managers.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rehearsal: bool,
    /// New recordings are drafts until a manager publishes them. For its managers only.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub review_recordings: bool,
    /// The recording that is published as its replay, or the first of several.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub replay: Option<RecordingId>,
    /// The caller is its owner, one of its managers, or an administrator.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub can_manage: bool,
    /// How many may watch it live at once. For its managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub max_viewers: Option<u32>,
    /// The audience for which edges are wanted before `starts_at`. For its managers only.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub expected_viewers: Option<u32>,
}

/// A stream being published.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Live {
    /// The node it is on; for its owner and admins only, and not in the directory.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node: Option<NodeId>,
    /// Increases with every publisher and move.
    pub epoch: u64,
    /// The ingest protocol.
    pub protocol: Protocol,
    /// The publisher's session. Visible to the same callers as `node`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub session: Option<SessionId>,
    /// The current number of viewers.
    pub viewers: u64,
    /// `viewers` or, in a broadcast's first seconds, an estimate of the players that were waiting for it, whichever is more.
    #[serde(default)]
    pub audience: u64,
    /// When it went live.
    #[serde(with = "time::serde::rfc3339")]
    pub since: OffsetDateTime,
    /// What players can expect; absent until the stream has been inspected.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub media: Option<LiveMedia>,
    /// The `status` of the stream's health once it has been inspected. Visible to the same callers as `node`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub health: Option<HealthStatus>,
    /// The encoder is connected, but has sent no media for a second or more.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub stalled: bool,
}

/// A new stream, with everything needed to publish, play and embed it.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct NewStream {
    pub stream: Stream,
    /// The stream key. It is returned only once, and stored as a hash.
    pub stream_key: String,
    /// Where to publish, with the stream key filled in.
    #[serde(default)]
    #[schema(required)]
    pub ingest: Ingest,
    /// Where to watch.
    #[serde(default)]
    #[schema(required)]
    pub playback: Playback,
    /// For a private stream: a play token that is valid for an hour.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub play_token: Option<IssuedToken>,
}

/// A stream from going live to its end, including reconnects and changes of encoder.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Broadcast {
    /// Id.
    pub id: BroadcastId,
    /// Its stream.
    pub stream: StreamId,
    /// The stream's current title.
    pub title: String,
    /// The node it was on.
    pub node: NodeId,
    /// Its epoch.
    pub epoch: u64,
    /// The ingest protocol.
    pub protocol: Protocol,
    /// Its latest publisher session. A WHIP publisher receives this id as `X-Keystone-Session`.
    pub session: SessionId,
    /// When it began.
    #[serde(with = "time::serde::rfc3339")]
    pub started_at: OffsetDateTime,
    /// It is a rehearsal now, or ended without ever going live.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub rehearsal: bool,
    /// When it ended; absent while it runs.
    #[serde(default, with = "time::serde::rfc3339::option", skip_serializing_if = "Option::is_none")]
    pub ended_at: Option<OffsetDateTime>,
    /// Why it ended.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<EndReason>,
    /// The highest sampled number of concurrent viewers.
    pub peak_viewers: u64,
}

/// One point of a stream's history, `GET /v1/streams/{id}/history`.
#[derive(Debug, Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Sample {
    /// When it was taken.
    #[serde(with = "time::serde::rfc3339")]
    pub at: OffsetDateTime,
    /// Viewers.
    pub viewers: u64,
    /// The publisher's bitrate over the last 30 s, in kbit/s.
    pub kbps_in: i64,
    /// The total bitrate to viewers over the last 30 s, in kbit/s.
    pub kbps_out: i64,
}

hide!(NewStream);
