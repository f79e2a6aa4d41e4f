//! The codes of health warnings, and the remedy that each suggests to the streamer.

use proto::api::{HealthWarning, Severity};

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
            Self::UnsupportedVideoCodec => {
                "Set the encoder or camera to H.264. In OBS: Settings > Output. In ffmpeg: -c:v libx264."
            }
            Self::UnsupportedVideoFormat => {
                "Send progressive 8-bit 4:2:0 video with square pixels. In OBS: Settings > Advanced, Color Format NV12. In ffmpeg: -pix_fmt yuv420p, and -vf yadif,scale=iw*sar:ih,setsar=1."
            }
            Self::UnsupportedAudioCodec => {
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

    pub(super) fn warning(self, severity: Severity, message: impl Into<String>) -> HealthWarning {
        HealthWarning { code: self.as_str().into(), severity, message: message.into(), remedy: self.remedy().into() }
    }
}
