//! `keystone health STREAM`: what the encoder sends, and what to change.

use super::{
    client::{ApiClient, ClientError},
    read::{rfc3339, text},
};
use proto::api::{
    AudioTrack, EncoderRole, HealthStatus, HealthWarning, Reconnecting, SrtConnection, Stream, StreamHealth,
    Transcoding, VideoTrack,
};
use serde_json::{Value, json};

/// The response of `GET /v1/streams/{id}/health`, plus the stream's `reconnecting` field while its broadcast waits for an encoder.
#[derive(Debug)]
pub(crate) struct Report {
    pub(super) health: StreamHealth,
    pub(super) reconnecting: Option<Reconnecting>,
    /// Both in one object, for `--json`.
    pub(super) json: Value,
}

pub(crate) async fn fetch(client: &mut ApiClient, stream: &str) -> Result<Report, ClientError> {
    let mut json = client.get(&format!("/v1/streams/{stream}/health")).await?;
    let health: StreamHealth = client.parse(&json).await?;
    let reconnecting = if health.status == HealthStatus::Offline {
        client.read::<Stream>(&format!("/v1/streams/{stream}")).await?.reconnecting
    } else {
        None
    };
    if let Some(window) = reconnecting {
        json["reconnecting"] = json!(window);
    }
    Ok(Report { health, reconnecting, json })
}

impl Report {
    pub(crate) fn lines(&self, stream: &str) -> Vec<String> {
        let health = &self.health;
        let mut lines = match (self.reconnecting, health.status) {
            (Some(window), _) => {
                let until = rfc3339(window.until);
                vec![format!("{stream}: reconnecting (the broadcast waits for an encoder until {until})")]
            }
            (None, HealthStatus::Offline) => vec![format!("{stream}: offline")],
            (None, HealthStatus::Pending) => vec![format!("{stream}: pending (live, but not analyzed yet)")],
            (None, status) => vec![
                format!("{stream}: {}", text(&status)),
                String::new(),
                format!("video   {}", health.video.as_ref().map_or_else(|| "none".to_owned(), video)),
                format!("audio   {}", health.audio.as_ref().map_or_else(|| "none".to_owned(), audio)),
                format!("stalls  {}", health.stalls),
            ],
        };
        lines.extend(health.transcoding.iter().flat_map(transcoding));
        lines.extend(health.srt.iter().flat_map(srt));
        lines.extend(health.active_encoder.map(|encoder| format!("encoder {}", text(&encoder))));
        if let Some(standby) = health.standby {
            let encoder = text(&standby.encoder);
            let state = text(&standby.state);
            let protocol = text(&standby.protocol);
            let twin = if standby.twin { ", twin" } else { "" };
            lines.push(format!("standby {encoder}, {state}, {protocol}, session {}{twin}", standby.session));
        }
        for HealthWarning { code, severity, message, remedy } in &health.warnings {
            lines.extend([String::new(), format!("{} {code}: {message}", text(severity)), format!("  -> {remedy}")]);
        }
        lines
    }

    /// The status, warning codes and backup state, for a table cell.
    pub(crate) fn summary(&self) -> String {
        let health = &self.health;
        let status = if self.reconnecting.is_some() { "reconnecting".to_owned() } else { text(&health.status) };
        let mut notes: Vec<_> = health.warnings.iter().map(|warning| warning.code.clone()).collect();
        if health.active_encoder == Some(EncoderRole::Backup) {
            notes.push("on backup".to_owned());
        }
        notes.extend(health.standby.map(|standby| format!("standby {}", text(&standby.state))));
        if notes.is_empty() { status } else { format!("{status} ({})", notes.join(", ")) }
    }

    pub(crate) fn needs_attention(&self) -> bool {
        matches!(self.health.status, HealthStatus::Warning | HealthStatus::Error)
    }
}

/// What is converted, and the renditions that are being made.
fn transcoding(state: &Transcoding) -> Vec<String> {
    let copy =
        if state.active { "video for WebRTC viewers" } else { "video for WebRTC viewers (on demand, not running)" };
    let conversions = [(state.video, "video to H.264"), (state.audio, "audio to AAC"), (state.webrtc, copy)];
    let converted = conversions.into_iter().filter(|(is_on, _)| *is_on).map(|(_, what)| what.to_owned());
    let renditions = state.ladder.iter().map(|rendition| {
        let name = text(&rendition.name);
        let width = rendition.width;
        let height = rendition.height;
        format!("{name} ({width}x{height})")
    });
    let problem = state.problem.map(|problem| format!("transcoding is unavailable: {}", text(&problem)));
    let rows: [(&str, Vec<String>); 3] = [
        ("convert", converted.collect()),
        ("ladder", renditions.collect()),
        ("problem", problem.into_iter().collect()),
    ];
    let filled = rows.into_iter().filter(|(_, items)| !items.is_empty());
    filled.map(|(label, items)| format!("{label:7} {}", items.join(", "))).collect()
}

/// The link of an SRT publisher, and its packet counts since it connected.
fn srt(link: &SrtConnection) -> [String; 2] {
    let latency = link.latency_ms;
    let received = link.packets_received;
    let lost = link.packets_lost;
    let retransmitted = link.packets_retransmitted;
    let dropped = link.packets_dropped;
    let rtt = link.rtt_ms;
    let encryption = if link.encrypted { "encrypted" } else { "not encrypted" };
    [
        format!("srt     round trip {rtt:.1} ms, latency {latency} ms, {encryption}"),
        format!("packets {received} received, {lost} lost, {retransmitted} retransmitted, {dropped} dropped"),
    ]
}

fn video(track: &VideoTrack) -> String {
    let properties = [
        track.width.zip(track.height).map(|(width, height)| format!("{width}x{height}")),
        track.frame_rate.map(|rate| format!("{} fps", (rate * 100.0).round() / 100.0)),
        track.keyframe_interval_ms.map(|ms| format!("keyframe every {:.1} s", ms as f64 / 1_000.0)),
        track.b_frames.then(|| "B-frames".to_owned()),
        Some(format!("{} kbit/s", track.kbps)),
    ];
    describe_track(&track.codec, track.profile.as_deref(), &properties)
}

fn audio(track: &AudioTrack) -> String {
    let properties = [
        track.sample_rate.map(|rate| format!("{rate} Hz")),
        track.channels.map(|channels| match channels {
            1 => "mono".to_owned(),
            2 => "stereo".to_owned(),
            _ => format!("{channels} channels"),
        }),
        Some(format!("{} kbit/s", track.kbps)),
    ];
    describe_track(&track.codec, track.profile.as_deref(), &properties)
}

/// Lists the codec and the properties that were measured.
fn describe_track(codec: &str, profile: Option<&str>, properties: &[Option<String>]) -> String {
    let mut parts = vec![profile.map_or_else(|| codec.to_owned(), |profile| format!("{codec} {profile}"))];
    parts.extend(properties.iter().flatten().cloned());
    parts.join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    fn report(changes: Value) -> Report {
        Report { health: samples::health(changes), reconnecting: None, json: Value::Null }
    }

    fn lines(changes: Value) -> Vec<String> {
        report(changes).lines("cam1")
    }

    #[test]
    fn shows_tracks_warnings_and_remedies() {
        let health = json!({ "status": "warning", "stalls": 0,
            "video": { "codec": "h264", "profile": "High", "width": 1280, "height": 720, "frame_rate": 29.970_03,
                "keyframe_interval_ms": 8_342, "b_frames": true, "kbps": 2_500 },
            "audio": { "codec": "aac", "sample_rate": 48_000, "channels": 2, "kbps": 160 },
            "warnings": [{ "code": "b_frames", "severity": "warning", "message": "The video has B-frames.", "remedy": "Set bf=0." }] });
        let expected = "cam1: warning

video   h264 High, 1280x720, 29.97 fps, keyframe every 8.3 s, B-frames, 2500 kbit/s
audio   aac, 48000 Hz, stereo, 160 kbit/s
stalls  0

warning b_frames: The video has B-frames.
  -> Set bf=0.";
        assert_eq!(lines(health.clone()).join("\n"), expected);
        assert_eq!(report(health).summary(), "warning (b_frames)");
    }

    #[test]
    fn shows_the_active_and_the_standby_encoder() {
        let health = json!({ "status": "good", "active_encoder": "backup",
            "standby": { "encoder": "primary", "state": "silent", "protocol": "rtmp", "session": samples::id(1),
                "since": "1970-01-01T00:00:00Z" } });
        let standby = format!("standby primary, silent, rtmp, session {}", samples::id(1));
        assert_eq!(lines(health.clone())[5..], ["encoder backup", standby.as_str()]);
        assert_eq!(report(health).summary(), "good (on backup, standby silent)");
    }

    #[test]
    fn shows_what_is_transcoded() {
        let health = json!({ "status": "warning", "transcoding": { "video": false, "audio": true, "webrtc": true, "active": true,
            "ladder": [{ "name": "480p", "width": 854, "height": 480 }], "problem": "too_slow" } });
        let expected = [
            "convert audio to AAC, video for WebRTC viewers",
            "ladder  480p (854x480)",
            "problem transcoding is unavailable: too_slow",
        ];
        assert_eq!(lines(health)[5..], expected);
        let unwatched =
            json!({ "status": "good", "transcoding": Transcoding { webrtc: true, ..Transcoding::default() } });
        assert_eq!(lines(unwatched)[5..], ["convert video for WebRTC viewers (on demand, not running)"]);
        assert_eq!(lines(json!({ "status": "good", "transcoding": Transcoding::default() })).len(), 5);
    }

    #[test]
    fn shows_the_srt_link() {
        let health = json!({ "status": "good", "srt": { "rtt_ms": 40.26, "latency_ms": 120, "encrypted": true,
            "packets_received": 9_000, "packets_lost": 12, "packets_retransmitted": 11, "packets_dropped": 1 } });
        let expected = [
            "srt     round trip 40.3 ms, latency 120 ms, encrypted",
            "packets 9000 received, 12 lost, 11 retransmitted, 1 dropped",
        ];
        assert_eq!(lines(health)[5..], expected);
    }

    #[test]
    fn reports_a_missing_track_only_after_analysis() {
        assert_eq!(lines(json!({ "status": "offline" })), ["cam1: offline"]);
        assert_eq!(lines(json!({ "status": "pending" })).len(), 1);
        let audio_only = lines(json!({ "status": "good", "audio": { "codec": "opus", "kbps": 96 } }));
        assert_eq!(audio_only[2..4], ["video   none", "audio   opus, 96 kbit/s"]);
    }
}
