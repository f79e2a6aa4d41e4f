//! Chooses the layout and variants of a new player. No I/O.

use crate::error::ApiError;
use media::{
    format::cmaf::Init,
    hls::{AudioRequest, CaptionRequest, Choice, Container, Layout, Presentation, Variant, Window},
};
use proto::{api::VideoMode, stream::Latency};

pub(super) const NO_COPY: ApiError =
    ApiError::ConversionUnavailable { reason: "no transcoder is available for this stream" };

/// What a request says about the layout and tracks.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Format {
    pub(crate) requested: Option<Container>,
    /// The one that suits its User-Agent.
    pub(crate) preferred: Option<Container>,
    /// Replaces the stream's setting.
    pub(crate) latency: Option<Latency>,
    /// The player can start within a GOP of several segments.
    pub(crate) short_segments: bool,
    /// The request is from Chromium's built-in player.
    pub(crate) is_chromium: bool,
    /// The player does not survive a segment without media.
    pub(crate) stops_at_gaps: bool,
    pub(crate) video: Option<VideoMode>,
    pub(crate) audio: Option<AudioRequest>,
    pub(crate) captions: Option<CaptionRequest>,
}

impl Format {
    /// `None` while the request has to wait.
    pub(super) fn choose(self, window: &Window) -> Option<Result<(Layout, Choice), ApiError>> {
        let init = window.init()?;
        let (container, video) = self.container_and_video(window, init);
        let mut layout = window.layout(container, self.latency);
        // The copy has no past, so its first whole GOP would take too long.
        layout.whole_gops &=
            !self.short_segments && window.offered(layout, video).first() != Some(&Variant::COPY.rendition);
        // video.js starts within a GOP, and gives up after ten parts without a keyframe. Ten long parts span x264's default GOP.
        if layout.whole_gops && layout.latency == Latency::Low && self.latency.is_none() {
            layout.latency = Latency::Mobile;
        }
        let awaits_offer = self.video != Some(VideoMode::Original) && window.awaits_copy_offer();
        if !window.is_playable(layout) || window.is_ended() || window.awaits_renditions(layout) || awaits_offer {
            return None;
        }
        let tracks = Presentation::new([init]).select(self.audio);
        let captions = self.caption_request();
        Some(match (window.offered(layout, video).is_empty(), self.video) {
            (false, _) => Ok((layout, Choice { video, tracks, captions })),
            (true, Some(VideoMode::Original)) => Err(Self::unfit_for_mpegts()),
            (true, Some(VideoMode::H264) | None) => Err(NO_COPY),
        })
    }

    /// FFmpeg gets subtitles only on request, so that the streams of a command's input do not change with the first caption.
    pub(crate) fn caption_request(self) -> CaptionRequest {
        self.captions.or(self.preferred.is_none().then_some(CaptionRequest::ALL)).unwrap_or_default()
    }

    fn container_and_video(self, window: &Window, init: &Init) -> (Container, Option<VideoMode>) {
        let container = self.requested.or(self.preferred).unwrap_or_else(|| window.container());
        let has_h264 = || !window.offered(Layout::short(Container::Fmp4), Some(VideoMode::H264)).is_empty();
        let video = match self.video {
            None if container == Container::Ts && has_h264() => Some(VideoMode::H264),
            // FFmpeg opens every variant, and would start a copy that it does not need.
            None if self.preferred.is_some() => Some(VideoMode::Original),
            requested => requested,
        };
        // Without a transcoder, HEVC is served as MPEG-TS too.
        let needs_mp4 =
            video != Some(VideoMode::H264) && init.needs_copy() && (self.video.is_some() || !init.fits_mpegts());
        (self.requested.unwrap_or(if needs_mp4 { Container::Fmp4 } else { container }), video)
    }

    pub(crate) fn unfit_for_mpegts() -> ApiError {
        ApiError::BadRequest("MPEG-TS cannot carry the original video; use format=fmp4 or video=h264".into())
    }
}
