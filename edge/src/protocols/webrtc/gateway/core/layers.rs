//! Chooses the simulcast layer of a publisher that is forwarded.
//!
//! Each layer is a source with its own SSRC. The one with the most pixels wins, or else the one with the highest bitrate.

use super::Mono;
use std::time::Duration;

/// The limit on SSRCs per track.
const SOURCES_MAX: usize = 16;
/// The window over which bitrates are measured.
const COUNT_OVER: Duration = Duration::from_secs(1);
/// A source that has been silent for this long can be replaced by any other.
const SILENT: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy)]
struct Source {
    ssrc: u32,
    received_at: Mono,
    bytes: u64,
    /// The bytes received in the previous window.
    rate: u64,
    /// The pixel count of its last keyframe, for H.264 only.
    pixels: Option<u32>,
}

/// The simulcast layers of one track.
#[derive(Debug, Default)]
pub(in crate::protocols::webrtc::gateway) struct Layers {
    all: Vec<Source>,
    /// The SSRC that is forwarded.
    pub(in crate::protocols::webrtc::gateway) current: Option<u32>,
    counted_at: Mono,
    pub(in crate::protocols::webrtc::gateway) is_h264: bool,
}

impl Layers {
    /// Whether to forward a packet. Another source takes over only at a keyframe, if the current one is silent or smaller.
    pub(in crate::protocols::webrtc::gateway) fn take(
        &mut self,
        now: Mono,
        ssrc: u32,
        key: bool,
        payload: &[u8],
    ) -> bool {
        let bytes = payload.len();
        if now.saturating_sub(self.counted_at) >= COUNT_OVER {
            self.counted_at = now;
            self.all.iter_mut().for_each(|one| one.rate = std::mem::take(&mut one.bytes));
        }
        let room = self.all.len() < SOURCES_MAX;
        match self.all.iter_mut().find(|one| one.ssrc == ssrc) {
            Some(one) => {
                one.received_at = now;
                one.bytes += bytes as u64;
            }
            None if room => {
                self.all.push(Source { ssrc, received_at: now, bytes: bytes as u64, rate: 0, pixels: None });
            }
            None => return false,
        }
        if key
            && self.is_h264
            && let Some(source) = self.all.iter_mut().find(|one| one.ssrc == ssrc)
        {
            source.pixels = media::format::rtp::h264_pixels(payload).or(source.pixels);
        }
        if self.current.is_none() || (key && self.better(now) == Some(ssrc)) {
            self.current = Some(ssrc);
        }
        self.current == Some(ssrc)
    }

    /// The source to switch to at its next keyframe.
    pub(in crate::protocols::webrtc::gateway) fn better(&self, now: Mono) -> Option<u32> {
        let present = self.all.iter().find(|one| Some(one.ssrc) == self.current)?;
        let silent = now.saturating_sub(present.received_at) >= SILENT;
        let others =
            self.all.iter().filter(|one| one.ssrc != present.ssrc && now.saturating_sub(one.received_at) < SILENT);
        let best = others.max_by_key(|one| (one.pixels, one.rate))?;
        // Bitrates are known only after a second, and OBS does not send a keyframe on request.
        let is_larger = match (best.pixels, present.pixels) {
            (Some(best), Some(present)) if best != present => best > present,
            _ => best.rate > present.rate + present.rate / 4,
        };
        (silent || is_larger).then_some(best.ssrc)
    }
}
