//! Estimates the CPU that a job needs, in thousandths of a core.

use crate::{
    codec::h264::DecoderConfig,
    format::flv::{Content, Tag},
};
use serde::{Deserialize, Serialize};

/// Assumed at ingest, where conversion starts before anything can be measured.
pub const FRAME_RATE_DEFAULT: u32 = 30;
pub(super) const FRAME_RATE_MAX: u32 = 120;
/// The cost of a process, and of any audio.
pub(super) const COST_MIN: u32 = 30;
/// The cost of 720p30.
const DECODE_COST: u64 = 160;
const PIXEL_RATE_720P30: u64 = 1_280 * 720 * 30;
/// The frame rate is measured over this much video.
const RATE_INTERVAL_MS: u32 = 2_000;
/// What a watch page costs more by Low-Latency HLS than by WHEP, with the proxy (`bench/run.sh installed --only link,hls-cost`).
const HLS_EXTRA_MICROCORES: u32 = 1_400;

pub(super) type Size = (u32, u32);

/// A preset of x264. Other encoders ignore it.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Preset {
    #[default]
    Veryfast,
    Superfast,
    Ultrafast,
}

impl Preset {
    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Veryfast => "veryfast",
            Self::Superfast => "superfast",
            Self::Ultrafast => "ultrafast",
        }
    }

    /// The cost of encoding 720p30 camera footage.
    const fn cost(self) -> u64 {
        match self {
            Self::Veryfast => 440,
            Self::Superfast => 250,
            Self::Ultrafast => 110,
        }
    }
}

/// The audience from which a copy for WebRTC costs less than serving everybody by Low-Latency HLS.
pub fn break_even_viewers(copy_cost: u32) -> u32 {
    copy_cost.saturating_mul(1_000) / HLS_EXTRA_MICROCORES
}

pub(super) fn cost(input: Size, outputs: impl IntoIterator<Item = (Size, Preset)>, frame_rate: u32) -> u32 {
    let pixels = |(width, height): Size| u64::from(width.saturating_mul(height));
    let per_frame = pixels(input) * DECODE_COST
        + outputs.into_iter().map(|(size, preset)| pixels(size) * preset.cost()).sum::<u64>();
    let cost = per_frame * u64::from(frame_rate.min(FRAME_RATE_MAX)) / PIXEL_RATE_720P30;
    u32::try_from(cost).unwrap_or(u32::MAX).max(COST_MIN)
}

/// A better estimate for a running conversion.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Revision {
    /// The frame size is known, before the first frame.
    Size(u32),
    /// The frame rate is known, or has risen.
    FrameRate(u32),
}

/// Learns the cost of a video conversion from its output.
#[derive(Debug)]
pub struct CostMeter {
    input: Option<Size>,
    output: Option<Size>,
    /// The highest so far, so that a still screen does not give up the capacity that it needs when it moves again.
    frame_rate: Option<u32>,
    rate: RateMeter,
}

#[derive(Debug, Default)]
pub struct RateMeter {
    interval: Option<Interval>,
}

/// The timestamp at which the current measurement began, and the frames since.
#[derive(Debug)]
struct Interval {
    start: u32,
    frames: u32,
}

impl RateMeter {
    /// Takes a timestamp in milliseconds. Returns the frame rate at the end of each measurement.
    pub fn measure(&mut self, timestamp: u32) -> Option<u32> {
        let Interval { start, frames } = self.interval.get_or_insert(Interval { start: timestamp, frames: 0 });
        let elapsed = timestamp.wrapping_sub(*start);
        if elapsed < RATE_INTERVAL_MS {
            *frames = frames.saturating_add(1);
            return None;
        }
        let rate = frames.saturating_mul(1_000).saturating_add(elapsed / 2) / elapsed;
        self.interval = Some(Interval { start: timestamp, frames: 1 });
        Some(rate.clamp(1, FRAME_RATE_MAX))
    }
}

impl CostMeter {
    pub(super) const fn new(input: Option<Size>, frame_rate: Option<u32>) -> Self {
        Self { input, output: None, frame_rate, rate: RateMeter { interval: None } }
    }

    pub fn push(&mut self, tag: &Tag) -> Option<Revision> {
        let packet = tag.packet()?;
        match packet.content {
            Content::SequenceHeader => {
                self.output = DecoderConfig::parse(packet.data)?.dimensions();
                self.cost().map(Revision::Size)
            }
            Content::Frame { .. } => {
                let measured = self.rate.measure(tag.timestamp)?;
                // Measurements of a constant rate differ by a frame or two.
                if self.frame_rate.is_some_and(|known| measured <= known + known / 5) {
                    return None;
                }
                self.frame_rate = Some(measured);
                self.cost().map(Revision::FrameRate)
            }
            Content::EndOfSequence => None,
        }
    }

    fn cost(&self) -> Option<u32> {
        let output = self.output?;
        Some(cost(
            self.input.unwrap_or(output),
            [(output, Preset::default())],
            self.frame_rate.unwrap_or(FRAME_RATE_DEFAULT),
        ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The revisions while 720p video runs for 5 s at each frame rate.
    fn revisions(rates: &[u32]) -> Vec<Revision> {
        let mut meter = CostMeter { output: Some((1_280, 720)), ..CostMeter::new(None, None) };
        let times =
            (0..).zip(rates).flat_map(|(step, rate)| (0..5 * rate).map(move |n| step * 5_000 + n * 1_000 / rate));
        times.filter_map(|time| meter.push(&Tag::new(9, time, vec![0x27, 1, 0, 0, 0, 0, 0, 0, 1, 1]))).collect()
    }

    #[test]
    fn cost_follows_the_highest_frame_rate() {
        assert_eq!(revisions(&[10]), [Revision::FrameRate(200)]);
        assert_eq!(revisions(&[120]), [Revision::FrameRate(2_400)]);
        assert_eq!(revisions(&[30, 1, 31]), [Revision::FrameRate(600)]);
        assert_eq!(revisions(&[5, 60]).last(), Some(&Revision::FrameRate(1_200)));
    }
}
