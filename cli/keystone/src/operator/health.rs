//! `keystone health STREAM`: what the encoder sends, and what to change.

use super::{
    client::{ApiClient, ClientError},
    read::{number, text},
};
use serde_json::Value;

/// The response of `GET /v1/streams/{id}/health`, plus the stream's `reconnecting` field while its broadcast waits for an encoder.
pub(crate) async fn fetch(client: &mut ApiClient, stream: &str) -> Result<Value, ClientError> {
    let mut health = client.get(&format!("/v1/streams/{stream}/health")).await?;
    if health["status"] == "offline"
        && let Some(window) = client.get(&format!("/v1/streams/{stream}")).await?.get("reconnecting")
    {
        health["reconnecting"] = window.clone();
    }
    Ok(health)
}

/// Formats the result of [`fetch`].
pub(crate) fn lines(stream: &str, health: &Value) -> Vec<String> {
    let mut lines = match status(health).as_str() {
        "offline" => vec![format!("{stream}: offline")],
        "pending" => vec![format!("{stream}: pending (live, but not analyzed yet)")],
        "reconnecting" => {
            let until = text(health, &["/reconnecting/until"]);
            vec![format!("{stream}: reconnecting (the broadcast waits for an encoder until {until})")]
        }
        status => vec![
            format!("{stream}: {status}"),
            String::new(),
            format!("video   {}", track(&health["video"])),
            format!("audio   {}", track(&health["audio"])),
            format!("stalls  {}", text(health, &["/stalls"])),
        ],
    };
    lines.extend(health.get("transcoding").into_iter().flat_map(transcoding));
    lines.extend(health.get("srt").into_iter().flat_map(srt));
    lines.extend(health["active_encoder"].as_str().map(|encoder| format!("encoder {encoder}")));
    if let Some(standby) = health.get("standby") {
        let [encoder, state, protocol, session] =
            ["/encoder", "/state", "/protocol", "/session"].map(|field| text(standby, &[field]));
        let twin = if standby["twin"] == true { ", twin" } else { "" };
        lines.push(format!("standby {encoder}, {state}, {protocol}, session {session}{twin}"));
    }
    for warning in warnings(health) {
        let [severity, code, message, remedy] =
            ["/severity", "/code", "/message", "/remedy"].map(|field| text(warning, &[field]));
        lines.extend([String::new(), format!("{severity} {code}: {message}"), format!("  -> {remedy}")]);
    }
    lines
}

/// The status, warning codes and backup state, for a table cell.
pub(crate) fn summary(health: &Value) -> String {
    let status = status(health);
    let mut notes: Vec<_> = warnings(health).map(|warning| text(warning, &["/code"])).collect();
    if health["active_encoder"] == "backup" {
        notes.push("on backup".to_owned());
    }
    notes.extend(health["standby"]["state"].as_str().map(|state| format!("standby {state}")));
    if notes.is_empty() { status } else { format!("{status} ({})", notes.join(", ")) }
}

fn status(health: &Value) -> String {
    if health["reconnecting"].is_object() { "reconnecting".to_owned() } else { text(health, &["/status"]) }
}

pub(crate) fn needs_attention(health: &Value) -> bool {
    health["status"] == "warning" || health["status"] == "error"
}

fn warnings(health: &Value) -> impl Iterator<Item = &Value> {
    health["warnings"].as_array().into_iter().flatten()
}

/// What is converted, and the renditions that are being made.
fn transcoding(state: &Value) -> Vec<String> {
    let copy = if state["active"] == false {
        "video for WebRTC viewers (on demand, not running)"
    } else {
        "video for WebRTC viewers"
    };
    let conversions = [("video", "video to H.264"), ("audio", "audio to AAC"), ("webrtc", copy)];
    let converted = conversions.into_iter().filter(|(field, _)| state[field] == true).map(|(_, what)| what.to_owned());
    let renditions = state["ladder"].as_array().into_iter().flatten().map(|rendition| {
        let [name, width, height] = ["/name", "/width", "/height"].map(|field| text(rendition, &[field]));
        format!("{name} ({width}x{height})")
    });
    let problem = state["problem"].as_str().map(|problem| format!("transcoding is unavailable: {problem}"));
    let rows: [(&str, Vec<String>); 3] = [
        ("convert", converted.collect()),
        ("ladder", renditions.collect()),
        ("problem", problem.into_iter().collect()),
    ];
    let filled = rows.into_iter().filter(|(_, items)| !items.is_empty());
    filled.map(|(label, items)| format!("{label:7} {}", items.join(", "))).collect()
}

/// The link of an SRT publisher, and its packet counts since it connected.
fn srt(link: &Value) -> [String; 2] {
    let [latency, received, lost, retransmitted, dropped] =
        ["/latency_ms", "/packets_received", "/packets_lost", "/packets_retransmitted", "/packets_dropped"]
            .map(|field| text(link, &[field]));
    let rtt = link["rtt_ms"].as_f64().unwrap_or_default();
    let encryption = if link["encrypted"] == true { "encrypted" } else { "not encrypted" };
    [
        format!("srt     round trip {rtt:.1} ms, latency {latency} ms, {encryption}"),
        format!("packets {received} received, {lost} lost, {retransmitted} retransmitted, {dropped} dropped"),
    ]
}

/// Lists the properties that were measured.
fn track(track: &Value) -> String {
    let Some(codec) = track["codec"].as_str() else { return "none".to_owned() };
    let properties = [
        Some(track["profile"].as_str().map_or_else(|| codec.to_owned(), |profile| format!("{codec} {profile}"))),
        number(track, &["/width"]).zip(number(track, &["/height"])).map(|(width, height)| format!("{width}x{height}")),
        track["frame_rate"].as_f64().map(|rate| format!("{} fps", (rate * 100.0).round() / 100.0)),
        track["keyframe_interval_ms"].as_f64().map(|ms| format!("keyframe every {:.1} s", ms / 1_000.0)),
        (track["b_frames"] == true).then(|| "B-frames".to_owned()),
        number(track, &["/sample_rate"]).map(|rate| format!("{rate} Hz")),
        number(track, &["/channels"]).map(|channels| match channels {
            1 => "mono".to_owned(),
            2 => "stereo".to_owned(),
            _ => format!("{channels} channels"),
        }),
        number(track, &["/kbps"]).map(|kbps| format!("{kbps} kbit/s")),
    ];
    properties.into_iter().flatten().collect::<Vec<_>>().join(", ")
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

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
        assert_eq!(lines("cam1", &health).join("\n"), expected);
        assert_eq!(summary(&health), "warning (b_frames)");
    }

    #[test]
    fn shows_the_active_and_the_standby_encoder() {
        let health = json!({ "status": "good", "active_encoder": "backup",
            "standby": { "encoder": "primary", "state": "silent", "protocol": "rtmp", "session": "s1" } });
        assert_eq!(lines("cam1", &health)[5..], ["encoder backup", "standby primary, silent, rtmp, session s1"]);
        assert_eq!(summary(&health), "good (on backup, standby silent)");
    }

    #[test]
    fn shows_what_is_transcoded() {
        let health = json!({ "status": "warning", "transcoding": { "video": false, "audio": true, "webrtc": true,
            "ladder": [{ "name": "480p", "width": 854, "height": 480 }], "problem": "too_slow" } });
        let expected = [
            "convert audio to AAC, video for WebRTC viewers",
            "ladder  480p (854x480)",
            "problem transcoding is unavailable: too_slow",
        ];
        assert_eq!(lines("cam1", &health)[5..], expected);
        let unwatched = json!({ "status": "good", "transcoding": { "webrtc": true, "active": false } });
        assert_eq!(lines("cam1", &unwatched)[5..], ["convert video for WebRTC viewers (on demand, not running)"]);
        assert_eq!(lines("cam1", &json!({ "status": "good", "transcoding": { "ladder": [] } })).len(), 5);
    }

    #[test]
    fn shows_the_srt_link() {
        let health = json!({ "status": "good", "srt": { "rtt_ms": 40.26, "latency_ms": 120, "encrypted": true,
            "packets_received": 9_000, "packets_lost": 12, "packets_retransmitted": 11, "packets_dropped": 1 } });
        let expected = [
            "srt     round trip 40.3 ms, latency 120 ms, encrypted",
            "packets 9000 received, 12 lost, 11 retransmitted, 1 dropped",
        ];
        assert_eq!(lines("cam1", &health)[5..], expected);
    }

    #[test]
    fn reports_a_missing_track_only_after_analysis() {
        assert_eq!(lines("cam1", &json!({ "status": "offline" })), ["cam1: offline"]);
        assert_eq!(lines("cam1", &json!({ "status": "pending" })).len(), 1);
        let audio_only = lines("cam1", &json!({ "status": "good", "audio": { "codec": "opus" } }));
        assert_eq!(audio_only[2..4], ["video   none", "audio   opus"]);
    }
}
