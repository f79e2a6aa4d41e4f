//! `keystone health STREAM`: what the encoder sends, and what to change.

use super::{
    client::{ApiClient, ClientError},
    view::{View, field},
};
use proto::api::{
    AudioTrack, EncoderRole, HealthStatus, Reconnecting, SrtConnection, Stream, StreamHealth, Transcoding, VideoTrack,
};
use serde_json::Value;

/// The member that [`fetch`] adds to the response.
const RECONNECTING: &str = "reconnecting";

/// The response of `GET /v1/streams/{id}/health`, plus the stream's `reconnecting` field while its broadcast waits for an encoder.
pub(crate) async fn fetch(client: &mut ApiClient, stream: &str) -> Result<Value, ClientError> {
    let mut report = client.get(&format!("/v1/streams/{stream}/health")).await?;
    let health = View::<StreamHealth>::new(&report);
    if field!(health.status).is(HealthStatus::Offline) {
        let settings = client.get(&format!("/v1/streams/{stream}")).await?;
        let settings = View::<Stream>::new(&settings);
        if let Some(window) = field!(settings.reconnecting).present() {
            report[RECONNECTING] = window.json().clone();
        }
    }
    Ok(report)
}

/// Formats the result of [`fetch`].
pub(crate) fn lines(stream: &str, report: &Value) -> Vec<String> {
    let health = View::<StreamHealth>::new(report);
    let mut lines = match status(report).as_str() {
        "offline" => vec![format!("{stream}: offline")],
        "pending" => vec![format!("{stream}: pending (live, but not analyzed yet)")],
        "reconnecting" => {
            let window = View::<Reconnecting>::new(&report[RECONNECTING]);
            let until = field!(window.until).text();
            vec![format!("{stream}: reconnecting (the broadcast waits for an encoder until {until})")]
        }
        status => vec![
            format!("{stream}: {status}"),
            String::new(),
            format!("video   {}", video(field!(health.video?))),
            format!("audio   {}", audio(field!(health.audio?))),
            format!("stalls  {}", field!(health.stalls).text()),
        ],
    };
    lines.extend(field!(health.transcoding?).present().into_iter().flat_map(transcoding));
    lines.extend(field!(health.srt?).present().into_iter().flat_map(srt));
    lines.extend(field!(health.active_encoder).as_str().map(|encoder| format!("encoder {encoder}")));
    if let Some(standby) = field!(health.standby?).present() {
        let encoder = field!(standby.encoder).text();
        let state = field!(standby.state).text();
        let protocol = field!(standby.protocol).text();
        let session = field!(standby.session).text();
        let twin = if field!(standby.twin).is(true) { ", twin" } else { "" };
        lines.push(format!("standby {encoder}, {state}, {protocol}, session {session}{twin}"));
    }
    for warning in field!(health.warnings).items() {
        let severity = field!(warning.severity).text();
        let code = field!(warning.code).text();
        let message = field!(warning.message).text();
        let remedy = field!(warning.remedy).text();
        lines.extend([String::new(), format!("{severity} {code}: {message}"), format!("  -> {remedy}")]);
    }
    lines
}

/// The status, warning codes and backup state, for a table cell.
pub(crate) fn summary(report: &Value) -> String {
    let health = View::<StreamHealth>::new(report);
    let status = status(report);
    let mut notes: Vec<_> = field!(health.warnings).items().map(|warning| field!(warning.code).text()).collect();
    if field!(health.active_encoder?).is(EncoderRole::Backup) {
        notes.push("on backup".to_owned());
    }
    notes.extend(field!(health.standby?.state).as_str().map(|state| format!("standby {state}")));
    if notes.is_empty() { status } else { format!("{status} ({})", notes.join(", ")) }
}

fn status(report: &Value) -> String {
    let health = View::<StreamHealth>::new(report);
    if report[RECONNECTING].is_object() { "reconnecting".to_owned() } else { field!(health.status).text() }
}

pub(crate) fn needs_attention(report: &Value) -> bool {
    let health = View::<StreamHealth>::new(report);
    field!(health.status).is(HealthStatus::Warning) || field!(health.status).is(HealthStatus::Error)
}

/// What is converted, and the renditions that are being made.
fn transcoding(state: View<'_, Transcoding>) -> Vec<String> {
    let copy = if field!(state.active).is(false) {
        "video for WebRTC viewers (on demand, not running)"
    } else {
        "video for WebRTC viewers"
    };
    let conversions =
        [(field!(state.video), "video to H.264"), (field!(state.audio), "audio to AAC"), (field!(state.webrtc), copy)];
    let converted = conversions.into_iter().filter(|(flag, _)| flag.is(true)).map(|(_, what)| what.to_owned());
    let renditions = field!(state.ladder).items().map(|rendition| {
        let name = field!(rendition.name).text();
        let width = field!(rendition.width).text();
        let height = field!(rendition.height).text();
        format!("{name} ({width}x{height})")
    });
    let problem = field!(state.problem).as_str().map(|problem| format!("transcoding is unavailable: {problem}"));
    let rows: [(&str, Vec<String>); 3] = [
        ("convert", converted.collect()),
        ("ladder", renditions.collect()),
        ("problem", problem.into_iter().collect()),
    ];
    let filled = rows.into_iter().filter(|(_, items)| !items.is_empty());
    filled.map(|(label, items)| format!("{label:7} {}", items.join(", "))).collect()
}

/// The link of an SRT publisher, and its packet counts since it connected.
fn srt(link: View<'_, SrtConnection>) -> [String; 2] {
    let latency = field!(link.latency_ms).text();
    let received = field!(link.packets_received).text();
    let lost = field!(link.packets_lost).text();
    let retransmitted = field!(link.packets_retransmitted).text();
    let dropped = field!(link.packets_dropped).text();
    let rtt = field!(link.rtt_ms).get().unwrap_or_default();
    let encryption = if field!(link.encrypted).is(true) { "encrypted" } else { "not encrypted" };
    [
        format!("srt     round trip {rtt:.1} ms, latency {latency} ms, {encryption}"),
        format!("packets {received} received, {lost} lost, {retransmitted} retransmitted, {dropped} dropped"),
    ]
}

fn video(track: View<'_, VideoTrack>) -> String {
    let properties = [
        field!(track.width?).get().zip(field!(track.height?).get()).map(|(width, height)| format!("{width}x{height}")),
        field!(track.frame_rate?).get().map(|rate| format!("{} fps", (rate * 100.0).round() / 100.0)),
        field!(track.keyframe_interval_ms?).get().map(|ms| format!("keyframe every {:.1} s", ms as f64 / 1_000.0)),
        field!(track.b_frames).is(true).then(|| "B-frames".to_owned()),
        field!(track.kbps).get().map(|kbps| format!("{kbps} kbit/s")),
    ];
    describe_track(field!(track.codec).as_str(), field!(track.profile).as_str(), &properties)
}

fn audio(track: View<'_, AudioTrack>) -> String {
    let properties = [
        field!(track.sample_rate?).get().map(|rate| format!("{rate} Hz")),
        field!(track.channels?).get().map(|channels| match channels {
            1 => "mono".to_owned(),
            2 => "stereo".to_owned(),
            _ => format!("{channels} channels"),
        }),
        field!(track.kbps).get().map(|kbps| format!("{kbps} kbit/s")),
    ];
    describe_track(field!(track.codec).as_str(), field!(track.profile).as_str(), &properties)
}

/// Lists the codec and the properties that were measured.
fn describe_track(codec: Option<&str>, profile: Option<&str>, properties: &[Option<String>]) -> String {
    let Some(codec) = codec else { return "none".to_owned() };
    let mut parts = vec![profile.map_or_else(|| codec.to_owned(), |profile| format!("{codec} {profile}"))];
    parts.extend(properties.iter().flatten().cloned());
    parts.join(", ")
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
