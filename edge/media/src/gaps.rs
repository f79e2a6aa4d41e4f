//! Fills short gaps in a publisher's AAC with silence.
//!
//! A player that derives time from the sample count would shift audio against video by each gap. So would SRS with `rtmp_to_rtc`, which corrects
//! its Opus timestamps only when they are off by a second.

use crate::{
    Frame, MediaTime,
    codec::{Codec, audio::AudioConfig},
    time::ms,
};
use bytes::Bytes;

const SAMPLES_PER_FRAME: i64 = 1_024;
/// Less missing audio cannot be told from timestamp jitter. Smaller gaps add up.
const GAP_MIN: MediaTime = ms(60);
const GAP_MAX: MediaTime = ms(1_000);

#[derive(Debug, Default)]
pub struct GapFiller {
    config: Vec<u8>,
    /// A silent frame and its duration, if that configuration has one.
    silence: Option<(Bytes, MediaTime)>,
    previous: Option<MediaTime>,
    /// How far timestamps are ahead of the sample count.
    missing: MediaTime,
}

impl GapFiller {
    /// The silent frames to send before the next frame of one audio track.
    pub fn fill(&mut self, frame: &Frame) -> Vec<Frame> {
        if frame.codec() != Codec::Aac {
            *self = Self::default();
        } else if frame.config() != self.config {
            self.config = frame.config().to_vec();
            self.silence = AudioConfig::from_aac(&self.config).and_then(|config| {
                Some((config.silent_aac_frame()?.into(), MediaTime::from_ticks(SAMPLES_PER_FRAME, config.sample_rate)))
            });
        }
        let Some(previous) = self.previous.replace(frame.dts) else { return Vec::new() };
        let Some((silence, duration)) = &self.silence else {
            return Vec::new();
        };
        let step = frame.dts - previous;
        let duration = *duration;
        let missing = self.missing + step - duration;
        self.missing = if missing.abs() <= GAP_MAX { missing } else { MediaTime::ZERO };
        let mut frames = Vec::new();
        let mut offset = duration;
        let is_gap = self.missing >= GAP_MIN;
        // Timestamps may be rounded to milliseconds.
        while is_gap && self.missing.min(step - offset) + ms(1) >= duration {
            frames.push(frame.with_data(silence.clone()).at(previous + offset));
            offset = offset + duration;
            self.missing = self.missing - duration;
        }
        frames
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LC_STEREO: &[u8] = &[0x11, 0x90];

    fn filled(config: &[u8], timestamps: impl IntoIterator<Item = i64>) -> Vec<i64> {
        let mut filler = GapFiller::default();
        let track = crate::Track::new(crate::TrackId::AUDIO, Codec::Aac, config.to_vec());
        timestamps
            .into_iter()
            .flat_map(|at| filler.fill(&Frame::new(&track, (ms(at), ms(at)), false, vec![1])))
            .map(|frame| frame.dts.millis())
            .collect()
    }

    #[test]
    fn missing_frames_are_replaced() {
        assert_eq!(filled(LC_STEREO, [0, 21, 42, 64, 170, 192]), [85, 106, 128, 149]);
        let every_tenth_lost = (0..1_000).filter(|n| n % 10 != 5).map(|n| n * 64 / 3);
        assert_eq!(filled(LC_STEREO, every_tenth_lost).len(), 98);
    }

    #[test]
    fn jitter_long_gaps_and_other_profiles_are_left_alone() {
        assert!(filled(LC_STEREO, (0..1_000).map(|n| n / 6 * 128 + n % 6)).is_empty());
        assert!(filled(LC_STEREO, [0, 21, 1_500, 1_521]).is_empty());
        assert!(filled(&[0x2B, 0x92, 0x08, 0x00], [0, 46, 500]).is_empty());
    }
}
