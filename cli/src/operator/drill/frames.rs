//! Numbered H.264 frames and silent AAC as FLV tag bodies, without an encoder.
//!
//! The picture is 64×48 and grey. Its first macroblock is uncompressed (`I_PCM`), and its samples spell the frame's number, so that the number can be
//! read from any container without decoding. Syntax: ITU-T H.264, section 7.3.

use std::time::Duration;

pub(super) const FRAME_MS: u32 = 40;
pub(super) const GOP_FRAMES: u32 = 25;
/// AAC-LC, 48 kHz, stereo.
pub(super) const AUDIO_CONFIG: [u8; 4] = [0xAF, 0, 0x11, 0x90];
pub(super) const SILENCE: [u8; 9] = [0xAF, 1, 0x20, 0, 0, 0, 0, 0, 0x0E];
const AAC_FRAME_SAMPLES: u64 = 1_024;
const SAMPLES_PER_MS: u64 = 48;
/// Constrained Baseline, with 8 bits of `frame_num` and no reordering.
#[rustfmt::skip]
pub(super) const VIDEO_CONFIG: [u8; 28] = [
    0x17, 0, 0, 0, 0,
    1, 0x42, 0xC0, 0x1E, 0xFF,
    0xE1, 0, 8, 0x67, 0x42, 0xC0, 0x1E, 0x95, 0xA1, 0x1E, 0x40, // SPS
    1, 0, 4, 0x68, 0xCE, 0x38, 0x80, // PPS
];
/// A keyframe takes several full-size packets, so it does not pass a path with too small an MTU.
const MACROBLOCKS: usize = 12;
const MACROBLOCK_BYTES: usize = 384;
const MARKER: &str = "drill:";
const DIGITS: usize = 10;

/// When a frame is sent, from the stream's start.
pub(super) fn due(number: u32) -> Duration {
    Duration::from_millis(FRAME_MS.into()) * number
}

/// The first frame that is sent after `elapsed`.
pub(super) fn next(elapsed: Duration) -> u32 {
    u32::try_from(elapsed.as_millis() / u128::from(FRAME_MS) + 1).unwrap_or(u32::MAX)
}

pub(super) fn video(number: u32) -> Vec<u8> {
    let samples = format!("{MARKER}{number:0DIGITS$}").repeat(MACROBLOCK_BYTES / (MARKER.len() + DIGITS));
    // The NAL header, the slice header and `mb_type`; then the other macroblocks and the stop bit.
    let (frame_type, head, tail) = match number % GOP_FRAMES {
        0 => {
            let grey = [&[0x0D, 0x00][..], &[0x80; MACROBLOCK_BYTES]].concat();
            (0x17, [0x65, 0x88, 0x80, 0x48, 0x68], [grey.repeat(MACROBLOCKS - 1), vec![0x80]].concat())
        }
        frame_num => {
            let [a, b, c, d] = (0x9A00_30F8 | frame_num << 17).to_be_bytes();
            (0x27, [0x41, a, b, c, d], vec![0x19])
        }
    };
    let unit = [&head[..], samples.as_bytes(), &tail].concat();
    let len = u32::try_from(unit.len()).unwrap_or_default();
    [&[frame_type, 1, 0, 0, 0][..], &len.to_be_bytes(), &unit].concat()
}

/// The audio frames that start during a video frame, in milliseconds after its start.
pub(super) fn audio_offsets(number: u32) -> impl Iterator<Item = u32> {
    let samples = u64::from(FRAME_MS) * SAMPLES_PER_MS;
    let start = u64::from(number) * samples;
    (start.div_ceil(AAC_FRAME_SAMPLES)..(start + samples).div_ceil(AAC_FRAME_SAMPLES))
        .filter_map(move |index| u32::try_from((index * AAC_FRAME_SAMPLES - start) / SAMPLES_PER_MS).ok())
}

/// The numbers of the frames in an access unit, a part or a segment.
pub(super) fn numbers(data: &[u8]) -> Vec<u32> {
    let number = |window: &[u8]| str::from_utf8(window.strip_prefix(MARKER.as_bytes())?).ok()?.parse().ok();
    let mut numbers: Vec<u32> = data.windows(MARKER.len() + DIGITS).filter_map(number).collect();
    numbers.dedup();
    numbers
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::process::Command;

    #[test]
    fn ffmpeg_decodes_every_frame_with_its_number() {
        let frames: Vec<_> = (0..60).map(video).collect();
        let units = [&[][..], &VIDEO_CONFIG[13..21], &VIDEO_CONFIG[24..]]
            .into_iter()
            .chain(frames.iter().map(|frame| &frame[9..]));
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(&file, Vec::from_iter(units).join(&[0, 0, 0, 1][..])).unwrap();
        let mut ffmpeg = Command::new("ffmpeg");
        let output = ffmpeg
            .args(["-v", "error", "-f", "h264", "-i"])
            .arg(file.path())
            .args(["-f", "rawvideo", "-"])
            .output()
            .unwrap();
        assert_eq!(String::from_utf8_lossy(&output.stderr), "");
        assert_eq!(numbers(&output.stdout), Vec::from_iter(0..60));
    }

    #[test]
    fn audio_keeps_its_rate() {
        let times: Vec<_> = (0..200).flat_map(|n| audio_offsets(n).map(move |offset| n * FRAME_MS + offset)).collect();
        assert_eq!(times, Vec::from_iter((0..375).map(|index| index * 1_024 / 48)));
    }
}
