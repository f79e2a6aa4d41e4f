//! Fills short gaps in a publisher's AAC with silence.
//!
//! A player that derives time from the sample count would shift audio against video by each gap. So would SRS with `rtmp_to_rtc`, which corrects
//! its Opus timestamps only when they are off by a second.

use super::{Content, Tag};
use crate::{
    MediaTime, TrackKind,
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
    /// The body of a silent tag and its duration, if the audio format has one.
    silence: Option<(Bytes, MediaTime)>,
    previous: Option<u32>,
    /// How far timestamps are ahead of the sample count.
    missing: MediaTime,
}

impl GapFiller {
    /// The silent frames to send before a [rebased](Tag::rebase) tag.
    pub fn fill(&mut self, tag: &Tag) -> Vec<Tag> {
        let Some(packet) = tag.packet().filter(|packet| packet.track == TrackKind::Audio) else { return Vec::new() };
        if packet.codec != Codec::Aac {
            *self = Self::default();
        } else if packet.content == Content::SequenceHeader {
            self.silence = AudioConfig::from_aac(packet.data).and_then(|config| {
                let body = Tag::aac_frame(MediaTime::ZERO, &config.silent_aac_frame()?).body;
                Some((body, MediaTime::from_ticks(SAMPLES_PER_FRAME, config.sample_rate)))
            });
            return Vec::new();
        }
        let (Some(previous), Some((body, duration))) = (self.previous.replace(tag.timestamp), &self.silence) else {
            return Vec::new();
        };
        let (step, duration) = (ms(tag.timestamp.wrapping_sub(previous).into()), *duration);
        self.missing =
            Some(self.missing + step - duration).filter(|missing| missing.abs() <= GAP_MAX).unwrap_or_default();
        let (mut tags, mut offset, is_gap) = (Vec::new(), duration, self.missing >= GAP_MIN);
        // Timestamps are rounded to milliseconds.
        while is_gap && self.missing.min(step - offset) + ms(1) >= duration {
            tags.push(Tag::new(tag.tag_type, previous.wrapping_add(offset.wrapping_ticks(1_000)), body.clone()));
            (offset, self.missing) = (offset + duration, self.missing - duration);
        }
        tags
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const LC_STEREO: &[u8] = &[0x11, 0x90];

    fn filled(config: &[u8], timestamps: impl IntoIterator<Item = i64>) -> Vec<u32> {
        let mut filler = GapFiller::default();
        filler.fill(&Tag::aac_config(ms(0), config));
        timestamps
            .into_iter()
            .flat_map(|at| filler.fill(&Tag::aac_frame(ms(at), &[1])))
            .map(|tag| tag.timestamp)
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
