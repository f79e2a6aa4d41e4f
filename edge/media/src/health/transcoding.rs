//! Writes the part of stream health that describes conversions and renditions.

use super::Code;
use crate::{
    Conversion, Conversions, Inspector,
    transcode::{FRAME_RATE_DEFAULT, Job, VideoProfile, break_even_viewers},
};
use proto::api::{HealthWarning, Rendition, RenditionInfo, Severity, Transcoding, TranscodingProblem};
use std::time::Duration;

/// How long after the first frame the first report waits to learn whether there will be a copy for WebRTC. Players choose their protocol by it.
const DECISION_TIMEOUT: Duration = Duration::from_secs(2);

pub(super) fn is_undecided(inspector: &Inspector, now: Duration) -> bool {
    inspector.conversions.webrtc.is_none()
        && inspector.first_frame.is_some_and(|at| now < at + DECISION_TIMEOUT)
        && inspector.video_profile().is_some_and(|profile| !profile.webrtc_safe)
}

/// The number of viewers from which the copy for WebRTC is worth its cost.
/// `None` if some browsers cannot play the original by HLS.
pub(super) fn webrtc_from_viewers(inspector: &Inspector) -> Option<u32> {
    let suits_hls = inspector.gop.has_regular_keyframes() && super::unusual_format(inspector).is_none();
    if !suits_hls {
        return None;
    }
    let measured = inspector.video_profile()?;
    // Rounded, so that the stream's status does not change with every measurement.
    let frame_rate = FRAME_RATE_DEFAULT * if measured.frame_rate > FRAME_RATE_DEFAULT * 4 / 3 { 2 } else { 1 };
    let source = VideoProfile { frame_rate, ..measured };
    let outputs = source.webrtc_copies().into_iter().take(1).collect();
    Some(break_even_viewers(Job::Renditions { source, outputs, start_ms: 0 }.cost()))
}

pub(super) fn describe(conversions: &Conversions) -> Option<Transcoding> {
    let Conversions { ingest, webrtc_audio, ladder, renditions, .. } = conversions;
    let webrtc = conversions.webrtc.unwrap_or_default();
    let problem = |conversion| if let Conversion::Impossible(problem) = conversion { Some(problem) } else { None };
    let transcoding = Transcoding {
        video: ingest.video == Conversion::Running,
        audio: ingest.audio == Conversion::Running,
        webrtc: webrtc.is_offered(),
        ladder: renditions.iter().skip(1).copied().collect(),
        active: [ingest.video, webrtc, *ladder].contains(&Conversion::Running),
        problem: [ingest.video, ingest.audio, webrtc, *webrtc_audio, *ladder].into_iter().find_map(problem),
    };
    (transcoding != Transcoding::default()).then_some(transcoding)
}

pub(super) fn warning(problem: TranscodingProblem) -> HealthWarning {
    let reason = match problem {
        TranscodingProblem::Off => "transcoding is turned off",
        TranscodingProblem::FfmpegMissing => "ffmpeg is not installed on the server",
        TranscodingProblem::NoCapacity => "no server has capacity for it",
        TranscodingProblem::Quota => "the account's quota of transcoded streams is used up",
        TranscodingProblem::Failed => "the transcoder failed",
        TranscodingProblem::TooSlow => "the transcoder cannot keep up",
    };
    Code::TranscodingUnavailable.warning(Severity::Warning, format!("The stream needs transcoding, but {reason}."))
}

/// The ladder, or else the simulcast layers.
pub(super) fn renditions(inspector: &Inspector) -> Vec<RenditionInfo> {
    let conversions = &inspector.conversions;
    match inspector.video_size().filter(|_| conversions.renditions.is_empty() && !conversions.layers.is_empty()) {
        Some((width, height)) => {
            let source = RenditionInfo { name: Rendition::Source, width, height };
            std::iter::once(source).chain(conversions.layers.iter().copied()).collect()
        }
        None => conversions.renditions.clone(),
    }
}
