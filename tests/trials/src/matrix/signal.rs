//! The test signal, and how to read it back from decoded media. Pure.
//!
//! Video: the top rows of a frame hold its number, and the rest is a pattern that scrolls with that number, so every pixel is predictable.
//! Audio: each channel has its own tone, and each second starts with a beep whose pitch identifies that second.

use std::f64::consts::TAU;

/// Size of the greyscale pattern. Clips scale it up, and viewers scale their frames back down.
pub(crate) const WIDTH: usize = 32;
pub(crate) const HEIGHT: usize = 18;
pub(crate) const FRAME_BYTES: usize = WIDTH * HEIGHT;
const NUMBER_ROWS: usize = 2;
const DARK: u8 = 56;
const LIGHT: u8 = 200;
/// Allows for compression and for full versus limited range.
const PIXEL_TOLERANCE: u8 = 48;

/// The rate at which audio is generated and analysed.
pub(crate) const SAMPLE_RATE: u32 = 8_000;
/// Audio is analysed in blocks of 10 ms, in which multiples of 100 Hz are orthogonal.
pub(crate) const BLOCK_MS: f64 = 10.0;
const BLOCK_SAMPLES: usize = 80;
/// In WAVE channel order: left, right, centre, LFE, rear left, rear right.
const TONES_HZ: [f64; 6] = [700.0, 1_100.0, 1_500.0, 100.0, 400.0, 1_800.0];
/// The beeps' pitches repeat after this many seconds.
pub(crate) const BEEP_CYCLE: u32 = 6;
const AMPLITUDE: f64 = 6_000.0;
/// Mean square below which a block counts as silent: 20 dB under one tone.
const SILENCE: f64 = AMPLITUDE * AMPLITUDE / 200.0;
/// Share of a channel's power that its tones must have together, and each. A mono downmix of stereo reaches 0.5.
const TONES_SHARE_MIN: f64 = 0.7;
const TONE_SHARE_MIN: f64 = 0.1;

/// The audio channels of a clip.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum Layout {
    Mono,
    Stereo,
    Surround,
}

impl Layout {
    pub(crate) const fn channels(self) -> usize {
        match self {
            Self::Mono => 1,
            Self::Stereo => 2,
            Self::Surround => 6,
        }
    }

    /// The channels that reach the left and the right loudspeaker.
    const fn downmix(self) -> [&'static [usize]; 2] {
        match self {
            Self::Mono => [&[0], &[0]],
            Self::Stereo => [&[0], &[1]],
            Self::Surround => [&[0, 2, 4], &[1, 2, 5]],
        }
    }
}

/// The pixels of a frame. Neighbouring frames are similar, so that encoders predict them instead of detecting scene cuts.
pub(crate) fn draw(number: u32) -> Vec<u8> {
    let gray_code = number ^ (number >> 1);
    let pixel = |index: usize| {
        let x = index % WIDTH;
        let y = index / WIDTH;
        let light = if y < NUMBER_ROWS {
            gray_code >> (x / 2) & 1 == 1
        } else {
            let tile = (x as u64 + u64::from(number)) / 4 * 8 + y as u64 / 4;
            tile.wrapping_mul(tile + 7).wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 63 == 1
        };
        if light { LIGHT } else { DARK }
    };
    (0..FRAME_BYTES).map(pixel).collect()
}

/// The number of a frame, or `None` if any pixel is not what that frame should show.
pub(crate) fn frame_number(pixels: &[u8]) -> Option<u32> {
    if pixels.len() != FRAME_BYTES {
        return None;
    }
    let bits = (0..WIDTH / 2).rev().map(|bit| u32::from(pixels[bit * 2] > DARK.midpoint(LIGHT)));
    let number = bits.fold(0, |number, bit| number << 1 | ((number & 1) ^ bit));
    draw(number).iter().zip(pixels).all(|(drawn, seen)| drawn.abs_diff(*seen) <= PIXEL_TOLERANCE).then_some(number)
}

fn beep_hz(second: u32) -> f64 {
    2_100.0 + 200.0 * f64::from(second % BEEP_CYCLE)
}

/// Interleaved samples at [`SAMPLE_RATE`].
#[expect(clippy::cast_possible_truncation, reason = "two tones stay far below full scale")]
pub(crate) fn synthesize(layout: Layout, seconds: u32) -> Vec<i16> {
    let channels = |index: u32| {
        let wave = move |hz: f64| AMPLITUDE * (TAU * hz * f64::from(index) / f64::from(SAMPLE_RATE)).sin();
        let beep = if index % SAMPLE_RATE < SAMPLE_RATE / 10 { wave(beep_hz(index / SAMPLE_RATE)) } else { 0.0 };
        (0..layout.channels())
            .map(move |channel| (wave(TONES_HZ[channel]) + if channel < 2 { beep } else { 0.0 }) as i16)
    };
    (0..seconds * SAMPLE_RATE).flat_map(channels).collect()
}

/// Consecutive stereo samples at [`SAMPLE_RATE`], and when the first of them plays.
#[derive(Debug, Clone)]
pub(crate) struct Chunk {
    pub(crate) at_ms: f64,
    pub(crate) samples: Vec<[i16; 2]>,
}

impl Chunk {
    pub(crate) fn from_s16le(at_ms: f64, bytes: &[u8]) -> Self {
        let pair = |&[a, b, c, d]: &[u8; 4]| [i16::from_le_bytes([a, b]), i16::from_le_bytes([c, d])];
        Self { at_ms, samples: bytes.as_chunks().0.iter().map(pair).collect() }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Tones {
    Correct,
    Wrong,
    Silent,
}

/// What [`BLOCK_MS`] of audio contain.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Block {
    pub(crate) at_ms: f64,
    pub(crate) tones: Tones,
    /// The second, modulo [`BEEP_CYCLE`], whose beep is audible.
    pub(crate) beep: Option<u32>,
}

pub(crate) fn analyse<'a>(chunks: impl IntoIterator<Item = &'a Chunk>, layout: Layout) -> Vec<Block> {
    let mut blocks = Vec::new();
    let mut sides = [[0.0; BLOCK_SAMPLES]; 2];
    let mut filled = 0;
    let mut at_ms = 0.0;
    for chunk in chunks {
        for (index, [left, right]) in chunk.samples.iter().enumerate() {
            if filled == 0 {
                at_ms = chunk.at_ms + index as f64 * 1_000.0 / f64::from(SAMPLE_RATE);
            }
            sides[0][filled] = f64::from(*left);
            sides[1][filled] = f64::from(*right);
            filled = (filled + 1) % BLOCK_SAMPLES;
            if filled == 0 {
                blocks.push(block(at_ms, &sides, layout));
            }
        }
    }
    blocks
}

fn block(at_ms: f64, sides: &[[f64; BLOCK_SAMPLES]; 2], layout: Layout) -> Block {
    let totals = sides.map(|side| side.iter().map(|sample| sample * sample).sum::<f64>() / BLOCK_SAMPLES as f64);
    if totals.iter().all(|total| *total < SILENCE) {
        return Block { at_ms, tones: Tones::Silent, beep: None };
    }
    let beep = (0..BEEP_CYCLE).find(|second| power(&sides[0], beep_hz(*second)) > totals[0] * TONE_SHARE_MIN);
    let correct = |side: usize| {
        let total = totals[side] - beep.map_or(0.0, |second| power(&sides[side], beep_hz(second)));
        let share = |channel: &usize| power(&sides[side], TONES_HZ[*channel]) / total;
        let shares: Vec<f64> = layout.downmix()[side].iter().map(share).collect();
        total >= SILENCE
            && shares.iter().sum::<f64>() >= TONES_SHARE_MIN
            && shares.iter().all(|share| *share >= TONE_SHARE_MIN)
    };
    Block { at_ms, tones: if correct(0) && correct(1) { Tones::Correct } else { Tones::Wrong }, beep }
}

/// Mean square of one frequency's component, by the Goertzel algorithm.
fn power(samples: &[f64; BLOCK_SAMPLES], hz: f64) -> f64 {
    let coefficient = 2.0 * (TAU * hz / f64::from(SAMPLE_RATE)).cos();
    let mut last = 0.0;
    let mut before = 0.0;
    for sample in samples {
        let next = sample + coefficient * last - before;
        before = last;
        last = next;
    }
    2.0 * (last * last + before * before - coefficient * last * before) / (BLOCK_SAMPLES * BLOCK_SAMPLES) as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn frame_numbers_survive_a_change_of_brightness() {
        for number in 0..2_400 {
            let pixels: Vec<u8> = draw(number).iter().map(|pixel| pixel + 20).collect();
            assert_eq!(frame_number(&pixels), Some(number));
        }
    }

    #[test]
    fn one_wrong_pixel_is_damage() {
        for index in 0..FRAME_BYTES {
            let mut pixels = draw(321);
            pixels[index] = !pixels[index];
            assert_eq!(frame_number(&pixels), None, "pixel {index}");
        }
    }

    #[test]
    fn blank_truncated_and_torn_frames_have_no_number() {
        let torn = [&draw(100)[..FRAME_BYTES / 2], &draw(99)[FRAME_BYTES / 2..]].concat();
        for pixels in [vec![16; FRAME_BYTES], vec![128; FRAME_BYTES], draw(1)[1..].to_vec(), torn] {
            assert_eq!(frame_number(&pixels), None);
        }
    }
}
