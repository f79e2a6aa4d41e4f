//! Turns an [`Inspector`]'s measurements into warnings for the streamer and hints for players (docs/encoders.md).

mod transcoding;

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

proto::labels! {
    /// The stable codes of warnings.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Code {
        BFrames = "b_frames",
        LongKeyframeInterval = "long_keyframe_interval",
        NoKeyframes = "no_keyframes",
        UnsupportedVideoCodec = "unsupported_video_codec",
        UnsupportedVideoFormat = "unsupported_video_format",
        UnsupportedAudioCodec = "unsupported_audio_codec",
        NoPlayableVideo = "no_playable_video",
        NoPlayableAudio = "no_playable_audio",
        NoVideo = "no_video",
        NoAudio = "no_audio",
        TrackStopped = "track_stopped",
        Stalls = "stalls",
        PacketLoss = "packet_loss",
        InvalidAudio = "invalid_audio",
        DamagedAudio = "damaged_audio",
        TrackNotFound = "track_not_found",
        TranscodingUnavailable = "transcoding_unavailable",
        DamagedVideo = "damaged_video",
        IgnoredTracks = "ignored_tracks",
        NoOutput = "no_output",
        Reconnected = "reconnected",
        HlsOnlyRenditions = "hls_only_renditions",
        SharedEdge = "shared_edge",
        OriginalCodec = "original_codec",
    }
}

impl Code {
    const fn remedy(self) -> &'static str {
        match self {
            Self::BFrames => {
                "For lower latency, turn off B-frames in OBS: Settings > Output, Output Mode Advanced, Tune zerolatency (x264) or B-frames 0. In ffmpeg: -bf 0."
            }
            Self::LongKeyframeInterval => {
                "Set Keyframe Interval to 2 s in OBS: Settings > Output, Output Mode Advanced. In ffmpeg: -g 60 at 30 fps."
            }
            Self::NoKeyframes => {
                "Turn off intra refresh and open GOP in the encoder, and set its keyframe interval to 2 s."
            }
            Self::UnsupportedVideoCodec | Self::NoPlayableVideo => {
                "Set the encoder or camera to H.264. In OBS: Settings > Output. In ffmpeg: -c:v libx264."
            }
            Self::UnsupportedVideoFormat => {
                "Send progressive 8-bit 4:2:0 video with square pixels. In OBS: Settings > Advanced, Color Format NV12. In ffmpeg: -pix_fmt yuv420p, and -vf yadif,scale=iw*sar:ih,setsar=1."
            }
            Self::UnsupportedAudioCodec | Self::NoPlayableAudio => {
                "Set the encoder or camera to AAC. In OBS: Settings > Output. In ffmpeg: -c:a aac."
            }
            Self::NoVideo => "If this is not intended, add a video source to the encoder.",
            Self::NoAudio => "If this is not intended, add an audio source to the encoder.",
            Self::TrackStopped => "If this is not intended, check the encoder's audio and video sources.",
            Self::Stalls => "Lower the bitrate, use a wired connection, and check the encoder's CPU load.",
            Self::PacketLoss => {
                "Raise the encoder's SRT latency to at least four times the round trip, or lower the bitrate. \
                 If SRT dropped no packets, the encoder's output is damaged: in GStreamer, set mpegtsmux alignment=7."
            }
            Self::InvalidAudio => "Send AAC-LC or HE-AAC, and restart the encoder after changing its channels.",
            Self::DamagedAudio => {
                "Check the encoder's audio source, and any link that carries the stream to the encoder."
            }
            Self::DamagedVideo => {
                "Check the encoder's video source, and any link that carries the stream to the encoder."
            }
            Self::IgnoredTracks => {
                "If this is not intended, send at most 8 audio tracks and 6 video tracks, the largest first. With SRT, program= and audio= in the stream ID select others."
            }
            Self::Reconnected => {
                "Check the network between this server and the camera, and how many connections the camera allows."
            }
            Self::OriginalCodec => "If most viewers need the copy, set the encoder or camera to H.264.",
            Self::SharedEdge => "Send the backup to the address of another edge, not through the load balancer.",
            Self::HlsOnlyRenditions => "Encode every rendition as H.264 without B-frames.",
            Self::NoOutput => "Restart the encoder, and set it to H.264 and AAC with a keyframe interval of 2 s.",
            Self::TrackNotFound => "Correct or remove program= and audio= in the SRT stream ID.",
            Self::TranscodingUnavailable => {
                "Follow the other remedies, or choose fewer renditions. An administrator can add transcoding capacity (EDGE_TRANSCODE_CORES) or raise the quota."
            }
        }
    }

    fn warning(self, severity: Severity, message: impl Into<String>) -> HealthWarning {
        HealthWarning { code: self.as_str().into(), severity, message: message.into(), remedy: self.remedy().into() }
    }
}

/// Where a stream was inspected.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Vantage {
    /// As the encoder sent it.
    Ingest,
    /// As the media node returned it, without the tracks whose codecs it does not support.
    Node,
}

/// The stream's health and what players can expect. `None` until enough media has arrived.
pub fn assess(inspector: &Inspector, now: Duration, vantage: Vantage) -> Option<(StreamHealth, LiveMedia)> {
    if !inspector.is_ready(now) || transcoding::is_undecided(inspector, now) {
        return None;
    }
    let mut warnings = video_warnings(inspector, vantage);
    let audio = audio_warning(inspector, vantage);
    let is_error = |warning: &HealthWarning| warning.severity == Severity::Error;
    let explained = PerTrack { video: warnings.iter().any(is_error), audio: audio.iter().any(is_error) };
    warnings.extend(TrackKind::ALL.into_iter().filter(|track| !explained[*track]).filter_map(|track| {
        let name = PerTrack { audio: "Audio", video: "Video" }[track];
        let message = format!("{name} arrives from the encoder, but none of it can be packaged for viewers.");
        inspector.loss.has_no_output(now, track).then(|| Code::NoOutput.warning(Severity::Error, message))
    }));
    warnings.extend(audio);
    warnings.extend(inspector.stopped_track().map(|track| {
        let message = match track {
            TrackKind::Audio => "The encoder has stopped sending audio, while its video continues.",
            TrackKind::Video | TrackKind::Data => "The encoder has stopped sending video, while its audio continues.",
        };
        Code::TrackStopped.warning(Severity::Warning, message)
    }));
    let transcoding = transcoding::describe(&inspector.conversions);
    warnings.extend(transcoding.as_ref().and_then(|found| found.problem).map(transcoding::warning));
    let stalls = &inspector.stalls;
    if stalls.is_recent(now) || (inspector.audio.is_some() && stalls.is_ongoing(now)) {
        let message = "Media stopped arriving from the encoder in the last minute, so playback froze.";
        warnings.push(Code::Stalls.warning(Severity::Warning, message));
    }
    let recent = inspector.faults.iter().filter(|(_, (at, _))| now.saturating_sub(*at) < FAULT_WINDOW);
    warnings.extend(recent.map(|(fault, (_, count))| fault_warning(*fault, *count)));
    if inspector.shares_edge {
        let message =
            "The active and the standby encoder are connected to the same edge, so its failure would stop both.";
        warnings.push(Code::SharedEdge.warning(Severity::Warning, message));
    }
    warnings.sort_by_key(|warning| Reverse(warning.severity));
    let status = match warnings.first().map(|warning| warning.severity) {
        Some(Severity::Error) => HealthStatus::Error,
        Some(Severity::Warning) => HealthStatus::Warning,
        Some(Severity::Info) | None => HealthStatus::Good,
    };
    let video = video_track(inspector);
    let audio = audio_track(inspector);
    Some((
        StreamHealth {
            status,
            video,
            audio,
            stalls: stalls.count,
            warnings,
            srt: inspector.srt,
            transcoding,
            ..StreamHealth::default()
        },
        live_media(inspector),
    ))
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
    let starts = access != RandomAccess::Missing || has_copy;
    let converted = is_converted(inspector, TrackKind::Video);
    let video = inspector.video.as_ref().map(|track| converted || (inspector.is_playable(track) && starts));
    let is_dropped = matches!(inspector.conversions.ingest.audio, Conversion::Impossible(_));
    let plays = |track: &InspectedTrack| {
        (inspector.is_playable(track) && !is_dropped) || is_converted(inspector, TrackKind::Audio)
    };
    let audio = inspector.audio.as_ref().map(plays);
    let is_unsafe = inspector.gop.b_frames || access == RandomAccess::OpenGop || unusual_format(inspector).is_some();
    let original_codec =
        inspector.original.clone().filter(|_| inspector.conversions.keeps_original).map(|(_, name)| name);
    let needs_hls = (is_unsafe || original_codec.is_some()) && !has_copy && !converted;
    let lacks_opus = matches!(inspector.conversions.webrtc_audio, Conversion::Impossible(_));
    LiveMedia {
        video: video == Some(true),
        audio: audio == Some(true),
        webrtc: !(lacks_opus || (video == Some(true) && needs_hls)),
        webrtc_from_viewers: transcoding::webrtc_from_viewers(inspector).filter(|_| has_copy && !converted),
        unplayable_video: video == Some(false),
        unplayable_audio: audio == Some(false),
        captions: inspector.captions,
        renditions: transcoding::renditions(inspector),
        audio_tracks: if inspector.audio_tracks.len() > 1 { inspector.audio_tracks.clone() } else { Vec::new() },
        original_codec,
        hls_needs_copy: has_copy && !converted && transcoding::webrtc_from_viewers(inspector).is_none(),
    }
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

fn video_warnings(inspector: &Inspector, vantage: Vantage) -> Vec<HealthWarning> {
    let Some(track) = &inspector.video else {
        let severity = |with_audio| if inspector.audio.is_some() { with_audio } else { Severity::Error };
        return vec![match vantage {
            Vantage::Ingest => Code::NoVideo.warning(severity(Severity::Info), "The encoder sends no video."),
            Vantage::Node => Code::NoPlayableVideo.warning(
                severity(Severity::Warning),
                "The stream has no playable video: the encoder sends none, or a codec other than H.264.",
            ),
        }];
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
        return keyframe_warning(inspector)
            .into_iter()
            .chain([Code::OriginalCodec.warning(Severity::Info, message)])
            .collect();
    }
    let mut warnings = Vec::new();
    if let Some(format) = unusual_format(inspector) {
        let message = format!("The video is {format}, which many phones and browsers do not play correctly.");
        warnings.push(Code::UnsupportedVideoFormat.warning(Severity::Warning, message));
    }
    if inspector.gop.b_frames {
        let message = format!("The video has B-frames, which WebRTC cannot play.{}", if_hls(inspector));
        warnings.push(Code::BFrames.warning(Severity::Warning, message));
    }
    warnings.extend(keyframe_warning(inspector));
    if has_webrtc_copy(inspector) {
        warnings.iter_mut().for_each(|warning| warning.message += " WebRTC viewers get a converted copy.");
    }
    warnings
}

fn if_hls(inspector: &Inspector) -> &'static str {
    if has_webrtc_copy(inspector) { "" } else { " Viewers get HLS, with 1 to 2 s of latency." }
}

fn keyframe_warning(inspector: &Inspector) -> Option<HealthWarning> {
    let gop = &inspector.gop;
    let (code, severity, message) = match gop.random_access() {
        RandomAccess::Missing if has_webrtc_copy(inspector) => (
            Code::NoKeyframes,
            Severity::Warning,
            "The video has no keyframes, so some players cannot start it.".into(),
        ),
        RandomAccess::Missing => {
            (Code::NoKeyframes, Severity::Error, "The video has no keyframes, so new viewers cannot start it.".into())
        }
        RandomAccess::OpenGop => {
            let message = format!("The video has no IDR keyframes, which WebRTC needs.{}", if_hls(inspector));
            (Code::NoKeyframes, Severity::Warning, message)
        }
        RandomAccess::Keyframes => {
            let interval = match gop.interval_ms() {
                Some(ms) if ms > KEYFRAME_INTERVAL_MAX_MS => format!("{:.1}", Duration::from_millis(ms).as_secs_f64()),
                _ if gop.current_ms() > KEYFRAME_INTERVAL_MAX_MS => format!("more than {}", gop.current_ms() / 1_000),
                _ => return None,
            };
            let message = format!("Keyframes are {interval} s apart, so playback starts slowly and latency is higher.");
            (Code::LongKeyframeInterval, Severity::Warning, message)
        }
    };
    Some(code.warning(severity, message))
}

fn audio_warning(inspector: &Inspector, vantage: Vantage) -> Option<HealthWarning> {
    Some(match (&inspector.audio, vantage) {
        (Some(track), _) if inspector.is_playable(track) => return None,
        (Some(track), _) if is_converted(inspector, TrackKind::Audio) => {
            let message = format!("The audio is {}. It is converted to stereo AAC.", track.codec.name());
            Code::UnsupportedAudioCodec.warning(Severity::Warning, message)
        }
        (Some(track), _) => {
            let message = format!("The audio is {}, which the player does not support.", track.codec.name());
            Code::UnsupportedAudioCodec.warning(Severity::Error, message)
        }
        (None, Vantage::Ingest) => Code::NoAudio.warning(Severity::Info, "The encoder sends no audio."),
        (None, Vantage::Node) => Code::NoPlayableAudio.warning(
            Severity::Warning,
            "The stream has no playable audio: the encoder sends none, or a codec other than AAC.",
        ),
    })
}

fn video_track(inspector: &Inspector) -> Option<VideoTrack> {
    let track = inspector.video.as_ref()?;
    let config = inspector.video_config;
    let rate = Some(&track.rate).filter(|_| inspector.stopped_track() != Some(TrackKind::Video));
    Some(VideoTrack {
        codec: track.codec.name().into(),
        profile: config.and_then(|config| config.profile()).map(Into::into),
        width: inspector.video_size().map(|(width, _)| width),
        height: inspector.video_size().map(|(_, height)| height),
        frame_rate: rate.and_then(|rate| rate.frame_rate()),
        keyframe_interval_ms: inspector.gop.interval_ms(),
        b_frames: inspector.gop.b_frames,
        kbps: rate.map_or(0, |rate| rate.kbps()),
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
