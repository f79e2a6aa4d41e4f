//! Judges the playback of a file that has no test signal against FFmpeg's decode of that file. Pure.

use super::{
    judge::{FREEZE_MAX_MS, Fault, Frame, Playback, Verdict},
    signal::{SAMPLE_RATE, WIDTH},
};

/// The end of the playback that is judged.
const JUDGED_SECONDS: usize = 6;
const JUDGED_MS: f64 = JUDGED_SECONDS as f64 * 1_000.0;
/// Of the frame rate, and of the frames that must be found in the reference.
const FRAMES_SHARE_MIN: f64 = 0.9;
/// Conversion may reduce a higher frame rate to this.
const FRAME_RATE_MAX: f64 = 30.0;
/// The mean difference in brightness, of 255, that conversion may cause.
const DIFFERENCE_MAX: f64 = 4.0;
/// A browser's probe samples single pixels of the green channel, so only large areas can be compared.
const BROWSER_DIFFERENCE_MAX: f64 = 24.0;
const BROWSER_AREA: (usize, usize) = (8, 6);
/// Loudness is measured every 20 ms, and compared a second at a time.
const BLOCKS_PER_SECOND: usize = 50;
/// The loop's seam may spoil the other seconds.
const SECONDS_SHARE_MIN: f64 = 0.6;
const SIMILARITY_MIN: f64 = 0.9;
/// A downmix changes the amplitude by up to this factor.
const GAIN_MAX: f64 = 4.0;
/// An amplitude, of 32,768, that is added to all blocks so that silence equals silence.
const NOISE_FLOOR: f64 = 16.0;

pub(crate) fn compare(playback: &Playback, reference: &Playback, in_browser: bool) -> Verdict {
    let mut verdict = Verdict::default();
    if !reference.frames.is_empty() {
        video(playback, reference, in_browser, &mut verdict);
    }
    if !reference.audio.is_empty() {
        verdict.faults.extend(audio(&loudness(playback), &loudness(reference)));
    }
    verdict
}

fn video(playback: &Playback, reference: &Playback, in_browser: bool, verdict: &mut Verdict) {
    let Some(last) = playback.frames.last() else { return verdict.faults.push(Fault::NoVideo) };
    let first = playback.frames.iter().rposition(|frame| frame.at_ms <= last.at_ms - JUDGED_MS).map_or(0, |at| at + 1);
    let frames = &playback.frames[first..];
    let images = &playback.images[first..];

    let steps =
        |frames: &[Frame]| -> Vec<f64> { frames.windows(2).map(|pair| pair[1].at_ms - pair[0].at_ms).collect() };
    let source_steps = steps(&reference.frames);
    let rate = (1_000.0 * source_steps.len() as f64 / source_steps.iter().sum::<f64>()).min(FRAME_RATE_MAX);
    let shown = frames.iter().map(|frame| 1 + frame.uninspected).sum::<u32>();
    let expected = rate * JUDGED_MS / 1_000.0;
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "it is small and not negative")]
    let expected = (expected as u32).max(1);
    verdict.frames_percent = Some((100 * shown / expected).min(100));
    if f64::from(shown) < f64::from(expected) * FRAMES_SHARE_MIN {
        verdict.faults.push(Fault::MissingFrames { shown, expected });
    }
    let longest = |steps: Vec<f64>| steps.into_iter().fold(0.0, f64::max);
    let freeze = longest(steps(frames));
    verdict.faults.extend((freeze > longest(source_steps) + FREEZE_MAX_MS).then_some(Fault::Freeze(freeze)));

    let (area, tolerance) = if in_browser { (BROWSER_AREA, BROWSER_DIFFERENCE_MAX) } else { ((1, 1), DIFFERENCE_MAX) };
    let known: Vec<_> = reference.images.iter().map(|image| means(image, area)).collect();
    let is_known = |image: &Vec<f64>| known.iter().any(|other| difference(image, other) <= tolerance);
    let unknown = images.iter().map(|image| means(image, area)).filter(|image| !is_known(image)).count();
    if unknown as f64 > images.len() as f64 * (1.0 - FRAMES_SHARE_MIN) {
        verdict.faults.push(Fault::Damaged(unknown));
    }
    let moving =
        |images: &[Vec<u8>]| images.windows(2).filter(|pair| pair[0] != pair[1]).count() as f64 / images.len() as f64;
    if moving(images) < moving(&reference.images) / 4.0 {
        verdict.faults.push(Fault::Other("the video stands still".into()));
    }
}

/// The mean brightness of each area of this width and height.
fn means(image: &[u8], (width, height): (usize, usize)) -> Vec<f64> {
    let mut means = vec![0.0; image.len() / (width * height)];
    for (at, pixel) in image.iter().enumerate() {
        means[at / WIDTH / height * (WIDTH / width) + at % WIDTH / width] +=
            f64::from(*pixel) / (width * height) as f64;
    }
    means
}

fn difference(a: &[f64], b: &[f64]) -> f64 {
    a.iter().zip(b).map(|(a, b)| (a - b).abs()).sum::<f64>() / a.len() as f64
}

fn loudness(playback: &Playback) -> Vec<f64> {
    let samples: Vec<_> = playback.audio.iter().flat_map(|chunk| chunk.samples.as_flattened()).collect();
    let block = |samples: &[&i16]| {
        (samples.iter().map(|sample| f64::from(**sample).powi(2)).sum::<f64>() / samples.len() as f64).sqrt()
    };
    samples.chunks_exact(2 * SAMPLE_RATE as usize / BLOCKS_PER_SECOND).map(|it| block(it) + NOISE_FLOOR).collect()
}

fn audio(heard: &[f64], reference: &[f64]) -> Option<Fault> {
    let seconds = JUDGED_SECONDS;
    if heard.len() < seconds * BLOCKS_PER_SECOND {
        return Some(Fault::NoAudio);
    }
    let looped: Vec<_> = reference.iter().cycle().take(reference.len() + BLOCKS_PER_SECOND).copied().collect();
    let dot = |a: &[f64], b: &[f64]| a.iter().zip(b).map(|(a, b)| a * b).sum::<f64>();
    let is_alike = |a: &[f64], b: &[f64]| {
        let own = dot(a, a).sqrt();
        let other = dot(b, b).sqrt();
        dot(a, b) >= SIMILARITY_MIN * own * other && (1.0 / GAIN_MAX..=GAIN_MAX).contains(&(own / other))
    };
    let is_known = |second: &&[f64]| looped.windows(BLOCKS_PER_SECOND).any(|other| is_alike(second, other));
    let known = heard.rchunks_exact(BLOCKS_PER_SECOND).take(seconds).filter(is_known).count();
    let is_wrong = (known as f64) < seconds as f64 * SECONDS_SHARE_MIN;
    is_wrong.then(|| Fault::Other(format!("{known} of {seconds} seconds of audio are in the file")))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::matrix::signal::{Chunk, draw};

    /// Eight seconds at 25 fps, with bursts of audio.
    fn clip() -> Playback {
        let frame = |n: u32| Frame { at_ms: f64::from(n) * 40.0, number: None, uninspected: 0 };
        let samples = (0..8 * SAMPLE_RATE).map(|n| [if n % 3_000 < 700 { 8_000 } else { 0 }; 2]).collect();
        Playback {
            frames: (0..200).map(frame).collect(),
            images: (0..200).map(draw).collect(),
            audio: vec![Chunk { at_ms: 0.0, samples }],
            ..Playback::default()
        }
    }

    fn faults(change: impl FnOnce(&mut Playback)) -> Vec<String> {
        let mut playback = clip();
        change(&mut playback);
        compare(&playback, &clip(), false).faults.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn only_the_files_own_frames_and_audio_pass() {
        assert_eq!(faults(|_| ()), [""; 0]);
        assert_eq!(faults(|it| *it = Playback::default()), ["no video", "no audio"]);
        assert_eq!(
            faults(|it| it.images[100..150].iter_mut().for_each(|image| image[..64].fill(0))),
            ["50 damaged frames"]
        );
        assert_eq!(faults(|it| it.images.fill(draw(3))), ["the video stands still"]);
        let cut = |it: &mut Playback| drop((it.frames.drain(100..130), it.images.drain(100..130)));
        assert_eq!(faults(cut), ["120 of 150 frames", "video freezes for 1240 ms"]);
        for level in [0, 4_000] {
            assert_eq!(faults(|it| it.audio[0].samples.fill([level; 2])), ["0 of 6 seconds of audio are in the file"]);
        }
    }
}
