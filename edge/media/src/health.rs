//! Turns an [`Inspector`]'s measurements into warnings for the streamer and hints for players (docs/encoders.md).
//!
//! Each warning has a stable [`Code`], which determines its remedy. The most severe warning determines the stream's status.

mod code;
mod transcoding;

pub use code::Code;

use crate::{
    Conversion, Fault, Inspector, PerTrack, TrackKind,
    inspect::{
        InspectedTrack,
        gop::{KEYFRAME_INTERVAL_MAX_MS, RandomAccess},
    },
};
use proto::api::{AudioTrack, HealthStatus, HealthWarning, LiveMedia, Severity, StreamHealth, VideoTrack};
use std::{cmp::Reverse, time::Duration};

/// How long a warning outlasts its fault.
const FAULT_WINDOW: Duration = Duration::from_secs(60);

/// The stream's health and what players can expect. `None` until enough media has arrived.
pub fn assess(inspector: &Inspector, now: Duration) -> Option<(StreamHealth, LiveMedia)> {
    if !inspector.is_ready(now) || transcoding::is_undecided(inspector, now) {
        return None;
    }
    let mut warnings = track_warnings(inspector, now);
    let transcoding = transcoding::describe(&inspector.conversions);
    if let Some(found) = &transcoding
        && let Some(problem) = found.problem
    {
        warnings.push(transcoding::warning(problem));
    }
    add_delivery_warnings(inspector, now, &mut warnings);
    warnings.sort_by_key(|warning| Reverse(warning.severity));

    let status = match warnings.first().map(|warning| warning.severity) {
        Some(Severity::Error) => HealthStatus::Error,
        Some(Severity::Warning) => HealthStatus::Warning,
        Some(Severity::Info) | None => HealthStatus::Good,
    };
    let health = StreamHealth {
        status,
        video: video_track(inspector),
        audio: audio_track(inspector),
        stalls: inspector.stalls.count,
        warnings,
        srt: inspector.srt,
        transcoding,
        ..StreamHealth::default()
    };
    Some((health, live_media(inspector)))
}

/// The warnings about tracks that are missing, unsuitable or stopped.
fn track_warnings(inspector: &Inspector, now: Duration) -> Vec<HealthWarning> {
    let mut warnings = video_warnings(inspector);
    let audio = audio_warning(inspector);
    let is_error = |warning: &HealthWarning| warning.severity == Severity::Error;
    let explained = PerTrack { video: warnings.iter().any(is_error), audio: audio.iter().any(is_error) };
    for track in TrackKind::ALL {
        if !explained[track] && inspector.loss.has_no_output(now, track) {
            let name = PerTrack { audio: "Audio", video: "Video" }[track];
            let message = format!("{name} arrives from the encoder, but none of it can be packaged for viewers.");
            warnings.push(Code::NoOutput.warning(Severity::Error, message));
        }
    }
    warnings.extend(audio);
    if let Some(track) = inspector.stopped_track() {
        let message = match track {
            TrackKind::Audio => "The encoder has stopped sending audio, while its video continues.",
            TrackKind::Video | TrackKind::Data => "The encoder has stopped sending video, while its audio continues.",
        };
        warnings.push(Code::TrackStopped.warning(Severity::Warning, message));
    }
    warnings
}

/// Adds the warnings about stalls, recent faults, and encoders that share an edge.
fn add_delivery_warnings(inspector: &Inspector, now: Duration, warnings: &mut Vec<HealthWarning>) {
    let stalls = &inspector.stalls;
    if stalls.is_recent(now) || (inspector.audio.is_some() && stalls.is_ongoing(now)) {
        let message = "Media stopped arriving from the encoder in the last minute, so playback froze.";
        warnings.push(Code::Stalls.warning(Severity::Warning, message));
    }
    for (fault, (at, count)) in &inspector.faults {
        if now.saturating_sub(*at) < FAULT_WINDOW {
            warnings.push(fault_warning(*fault, *count));
        }
    }
    if inspector.shares_edge {
        let message =
            "The active and the standby encoder are connected to the same edge, so its failure would stop both.";
        warnings.push(Code::SharedEdge.warning(Severity::Warning, message));
    }
}

fn fault_warning(fault: Fault, count: u64) -> HealthWarning {
    match fault {
        Fault::PacketLoss => Code::PacketLoss.warning(
            Severity::Warning,
            "Packets from the encoder were lost in the last minute, so playback was damaged.",
        ),
        Fault::InvalidAudio => Code::InvalidAudio.warning(
            Severity::Error,
            "Audio frames were dropped because their channels or profile cannot be decoded safely.",
        ),
        Fault::DamagedAudio => Code::DamagedAudio.warning(
            Severity::Warning,
            format!("Damaged audio frames were replaced by silence: {count} since the encoder connected."),
        ),
        Fault::DamagedVideo => Code::DamagedVideo
            .warning(Severity::Warning, format!("Damaged video frames were dropped: {count} since the encoder connected.")),
        Fault::OtherTracks => Code::IgnoredTracks.warning(
            Severity::Info,
            "The encoder sends tracks or programs that are left out: too many, or in a size or codec that cannot be carried.",
        ),
        Fault::Reconnected => Code::Reconnected
            .warning(Severity::Warning, "The connection to the source was lost recently, and had to be opened again."),
        Fault::HlsOnlyRendition => Code::HlsOnlyRenditions
            .warning(Severity::Info, "Some of the encoder's renditions have B-frames or are not H.264, so only HLS has them."),
        Fault::TrackNotFound => Code::TrackNotFound
            .warning(Severity::Error, "The transport stream does not have the selected program or audio track."),
    }
}

fn live_media(inspector: &Inspector) -> LiveMedia {
    let access = inspector.gop.random_access();
    let has_copy = has_webrtc_copy(inspector);
    let can_start = access != RandomAccess::Missing || has_copy;
    let converted = is_converted(inspector, TrackKind::Video);
    let plays_video =
        inspector.video.as_ref().is_some_and(|track| converted || (inspector.is_playable(track) && can_start));
    let plays_audio = inspector.audio.as_ref().is_some_and(|track| is_audio_playable(inspector, track));
    let original_codec = match &inspector.original {
        Some((_, name)) if inspector.conversions.keeps_original => Some(name.clone()),
        Some(_) | None => None,
    };

    let is_unsafe = inspector.gop.b_frames || access == RandomAccess::OpenGop || unusual_format(inspector).is_some();
    let needs_hls = (is_unsafe || original_codec.is_some()) && !has_copy && !converted;
    let lacks_opus = matches!(inspector.conversions.webrtc_audio, Conversion::Impossible(_));
    let offers_copy = has_copy && !converted;
    let webrtc_from_viewers = if offers_copy { transcoding::webrtc_from_viewers(inspector) } else { None };
    LiveMedia {
        video: plays_video,
        audio: plays_audio,
        webrtc: !(lacks_opus || (plays_video && needs_hls)),
        webrtc_from_viewers,
        unplayable_video: inspector.video.is_some() && !plays_video,
        unplayable_audio: inspector.audio.is_some() && !plays_audio,
        captions: inspector.captions,
        renditions: transcoding::renditions(inspector),
        audio_tracks: if inspector.audio_tracks.len() > 1 { inspector.audio_tracks.clone() } else { Vec::new() },
        original_codec,
        hls_needs_copy: offers_copy && webrtc_from_viewers.is_none(),
    }
}

fn is_audio_playable(inspector: &Inspector, track: &InspectedTrack) -> bool {
    let is_dropped = matches!(inspector.conversions.ingest.audio, Conversion::Impossible(_));
    (inspector.is_playable(track) && !is_dropped) || is_converted(inspector, TrackKind::Audio)
}

fn is_converted(inspector: &Inspector, track: TrackKind) -> bool {
    inspector.conversions.ingest[track] == Conversion::Running
}

fn has_webrtc_copy(inspector: &Inspector) -> bool {
    inspector.conversions.webrtc.is_some_and(Conversion::is_offered)
}

fn unusual_format(inspector: &Inspector) -> Option<&'static str> {
    inspector.video_config?.unusual_format()
}

fn video_warnings(inspector: &Inspector) -> Vec<HealthWarning> {
    let Some(track) = &inspector.video else {
        return vec![missing_video_warning(inspector)];
    };
    if is_converted(inspector, TrackKind::Video) {
        let message =
            format!("The video is {}. It is converted to H.264, which costs quality and latency.", track.codec.name());
        return vec![Code::UnsupportedVideoCodec.warning(Severity::Warning, message)];
    }
    if !inspector.is_playable(track) {
        let message = format!("The video is {}, which the player does not support.", track.codec.name());
        return vec![Code::UnsupportedVideoCodec.warning(Severity::Error, message)];
    }
    if inspector.conversions.keeps_original {
        let others = if has_webrtc_copy(inspector) { "get a converted copy" } else { "get no video" };
        let message = format!(
            "The video is {}. HLS and recordings have it unchanged. Viewers and restreams that need H.264 {others}.",
            track.codec.name()
        );
        let original = Code::OriginalCodec.warning(Severity::Info, message);
        return keyframe_warning(inspector).into_iter().chain([original]).collect();
    }
    let mut warnings = Vec::new();
    if let Some(format) = unusual_format(inspector) {
        let message = format!("The video is {format}, which many phones and browsers do not play correctly.");
        warnings.push(Code::UnsupportedVideoFormat.warning(Severity::Warning, message));
    }
    if inspector.gop.b_frames {
        let message = format!("The video has B-frames, which WebRTC cannot play.{}", hls_fallback_note(inspector));
        warnings.push(Code::BFrames.warning(Severity::Warning, message));
    }
    warnings.extend(keyframe_warning(inspector));
    if has_webrtc_copy(inspector) {
        for warning in &mut warnings {
            warning.message += " WebRTC viewers get a converted copy.";
        }
    }
    warnings
}

fn missing_video_warning(inspector: &Inspector) -> HealthWarning {
    let severity = if inspector.audio.is_none() { Severity::Error } else { Severity::Info };
    Code::NoVideo.warning(severity, "The encoder sends no video.")
}

/// The sentence to append if the video does not suit WebRTC. It is empty if WebRTC viewers get a copy.
fn hls_fallback_note(inspector: &Inspector) -> &'static str {
    if has_webrtc_copy(inspector) { "" } else { " Viewers get HLS, with 1 to 2 s of latency." }
}

fn keyframe_warning(inspector: &Inspector) -> Option<HealthWarning> {
    let gop = &inspector.gop;
    let warning = match gop.random_access() {
        RandomAccess::Missing if has_webrtc_copy(inspector) => {
            let message = "The video has no keyframes, so some players cannot start it.";
            Code::NoKeyframes.warning(Severity::Warning, message)
        }
        RandomAccess::Missing => {
            let message = "The video has no keyframes, so new viewers cannot start it.";
            Code::NoKeyframes.warning(Severity::Error, message)
        }
        RandomAccess::OpenGop => {
            let message =
                format!("The video has no IDR keyframes, which WebRTC needs.{}", hls_fallback_note(inspector));
            Code::NoKeyframes.warning(Severity::Warning, message)
        }
        RandomAccess::Keyframes => {
            let interval = match gop.interval_ms() {
                Some(ms) if ms > KEYFRAME_INTERVAL_MAX_MS => format!("{:.1}", Duration::from_millis(ms).as_secs_f64()),
                _ if gop.current_ms() > KEYFRAME_INTERVAL_MAX_MS => format!("more than {}", gop.current_ms() / 1_000),
                _ => return None,
            };
            let message = format!("Keyframes are {interval} s apart, so playback starts slowly and latency is higher.");
            Code::LongKeyframeInterval.warning(Severity::Warning, message)
        }
    };
    Some(warning)
}

fn audio_warning(inspector: &Inspector) -> Option<HealthWarning> {
    Some(match &inspector.audio {
        Some(track) if inspector.is_playable(track) => return None,
        Some(track) if is_converted(inspector, TrackKind::Audio) => {
            let message = format!("The audio is {}. It is converted to stereo AAC.", track.codec.name());
            Code::UnsupportedAudioCodec.warning(Severity::Warning, message)
        }
        Some(track) => {
            let message = format!("The audio is {}, which the player does not support.", track.codec.name());
            Code::UnsupportedAudioCodec.warning(Severity::Error, message)
        }
        None => Code::NoAudio.warning(Severity::Info, "The encoder sends no audio."),
    })
}

fn video_track(inspector: &Inspector) -> Option<VideoTrack> {
    let track = inspector.video.as_ref()?;
    let config = inspector.video_config;
    let has_stopped = inspector.stopped_track() == Some(TrackKind::Video);
    let size = inspector.video_size();
    Some(VideoTrack {
        codec: track.codec.name().into(),
        profile: config.and_then(|config| config.profile()).map(Into::into),
        width: size.map(|(width, _)| width),
        height: size.map(|(_, height)| height),
        frame_rate: if has_stopped { None } else { track.rate.frame_rate() },
        keyframe_interval_ms: inspector.gop.interval_ms(),
        b_frames: inspector.gop.b_frames,
        kbps: if has_stopped { 0 } else { track.rate.kbps() },
    })
}

fn audio_track(inspector: &Inspector) -> Option<AudioTrack> {
    let track = inspector.audio.as_ref()?;
    let config = inspector.audio_config;
    Some(AudioTrack {
        codec: track.codec.name().into(),
        profile: config.and_then(|config| config.profile).map(Into::into),
        sample_rate: config.map(|config| config.sample_rate),
        channels: config.and_then(|config| config.channels),
        kbps: if inspector.stopped_track() == Some(TrackKind::Audio) { 0 } else { track.rate.kbps() },
    })
}
