//! What streaming platforms require of a restream, modelled on the configuration issues of YouTube's Live
//! Streaming API.

use proto::api::{HealthWarning, Output, OutputState, Severity, StreamHealth};

/// The rules that an RTMP output breaks, unless it is off. SRT receivers have no common rules.
pub fn warnings(output: &Output, health: &StreamHealth) -> Vec<HealthWarning> {
    if output.state == OutputState::Off || !output.url.starts_with("rtmp") {
        return Vec::new();
    }
    let reports = |code: &str| health.warnings.iter().any(|warning| warning.code == code);
    // Stream health describes the encoder's tracks, which a conversion replaces.
    let (converts_video, converts_audio) =
        health.transcoding.as_ref().map_or((false, false), |it| (it.video, it.audio));
    let audio = health.audio.as_ref().filter(|audio| !converts_audio && audio.codec != "Opus");
    let rules = [
        (
            reports("no_video"),
            "no_video",
            Severity::Warning,
            "The stream has no video, which platforms such as YouTube require.",
            "Send H.264 video, even if it is a still image.",
        ),
        (
            !converts_video && (reports("long_keyframe_interval") || reports("no_keyframes")),
            "long_keyframe_interval",
            Severity::Warning,
            "Keyframes are more than 4 s apart, so platforms such as YouTube may buffer.",
            "Set the encoder's keyframe interval to 2 s.",
        ),
        (
            audio.and_then(|audio| audio.channels).is_some_and(|channels| channels > 2),
            "surround_audio",
            Severity::Warning,
            "The audio has more than two channels, which platforms may reject.",
            "Set the encoder to stereo.",
        ),
        (
            audio.and_then(|audio| audio.sample_rate).is_some_and(|rate| ![44_100, 48_000].contains(&rate)),
            "audio_sample_rate",
            Severity::Warning,
            "The audio has a sample rate that platforms may reject.",
            "Set the encoder to 44.1 or 48 kHz.",
        ),
        (
            reports("no_audio"),
            "silent_audio",
            Severity::Info,
            "The stream has no audio, so the platform gets silence.",
            "For sound, turn on audio in the encoder or camera.",
        ),
    ];
    let broken = rules.into_iter().filter(|(applies, ..)| *applies);
    broken
        .map(|(_, code, severity, message, remedy)| HealthWarning {
            code: code.into(),
            severity,
            message: message.into(),
            remedy: remedy.into(),
        })
        .collect()
}
