//! Where a stream is published, played and embedded.

use serde::{Deserialize, Serialize};

/// Where to publish. `{key}` stands for the stream key or a publish token, except in the response that creates the stream.
#[derive(Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Ingest {
    /// WHIP; the key or token goes into `Authorization: Bearer`.
    pub whip: String,
    /// RTMP as one URL, as FFmpeg takes it.
    #[serde(default)]
    #[schema(required)]
    pub rtmp: String,
    /// RTMP server, the first of an encoder's two fields.
    pub rtmp_server: String,
    /// RTMP stream key field: `{id}?token={key}`.
    pub rtmp_stream_key: String,
    /// SRT with its stream id.
    pub srt: String,
    /// WHIP for a backup encoder.
    #[serde(default)]
    #[schema(required)]
    pub whip_backup: String,
    /// RTMP server for a backup encoder; the stream key field is the same.
    #[serde(default)]
    #[schema(required)]
    pub rtmp_server_backup: String,
    /// SRT for a backup encoder.
    #[serde(default)]
    #[schema(required)]
    pub srt_backup: String,
    /// The stream has its own SRT passphrase.
    #[serde(default)]
    #[schema(required)]
    pub srt_passphrase_set: bool,
}

/// Where to watch. A private stream also needs a play token: `?token=` or a Bearer for media, `#token=` for `embed` and `watch`.
#[derive(Debug, Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Playback {
    /// WHEP.
    pub whep: String,
    /// HLS playlist.
    pub hls: String,
    /// HTTP-FLV.
    pub http_flv: String,
    /// The player alone, for the `src` of an `iframe`.
    #[serde(default)]
    #[schema(required)]
    pub embed: String,
    /// The stream's page in the web UI.
    #[serde(default)]
    #[schema(required)]
    pub watch: String,
}

/// `GET /v1/oembed`: a stream's player as an iframe, in the [oEmbed](https://oembed.com) format.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct Embed {
    /// Always `video`.
    #[serde(rename = "type")]
    pub kind: String,
    /// The oEmbed version, `1.0`.
    pub version: String,
    pub provider_name: String,
    pub provider_url: String,
    pub title: String,
    /// The streamer's display name.
    pub author_name: String,
    /// The `iframe`.
    pub html: String,
    /// Pixels.
    pub width: u32,
    /// Pixels.
    pub height: u32,
}

hide!(Ingest);
