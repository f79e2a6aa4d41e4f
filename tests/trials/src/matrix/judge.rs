//! Decides whether what a viewer saw and heard is good playback. Pure.

use super::{
    clip::Clip,
    signal::{self, BEEP_CYCLE, BLOCK_MS, Block, Chunk, Layout, Tones},
};
use std::ops::Range;

const FRAMES_SHARE_MIN: f64 = 0.98;
/// Lower than for frames, because a WebRTC jitter buffer splices audio whenever it adapts.
const TONES_SHARE_MIN: f64 = 0.95;
pub(crate) const FREEZE_MAX_MS: f64 = 500.0;
const SYNC_MAX_MS: f64 = 50.0;
/// Chromium aligns its jitter buffers slowly: even between two of its own peer connections, audio lags by 60 to 190 ms at first.
/// Up to this much of the lag that it reports is not held against the sender. Wrong sender reports are not part of that lag.
const RECEIVER_SKEW_MAX_MS: f64 = 200.0;
/// How much faster or slower than real time the window may play. Live players catch up by up to a tenth.
const SPEED_ERROR_MAX: f64 = 0.15;
/// Consecutive blocks that make a beep rather than a click.
const BEEP_BLOCKS_MIN: usize = 4;

/// One presented video frame.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Frame {
    pub(crate) at_ms: f64,
    /// `None` if the frame is damaged.
    pub(crate) number: Option<u32>,
    /// Frames that a browser presented just before this one without calling the probe.
    pub(crate) uninspected: u32,
}

/// Everything that one viewer was shown.
#[derive(Debug, Clone, Default)]
pub(crate) struct Playback {
    pub(crate) frames: Vec<Frame>,
    /// The pixels of each frame.
    pub(crate) images: Vec<Vec<u8>>,
    pub(crate) audio: Vec<Chunk>,
    /// Times, and how many milliseconds a WebRTC receiver then reported its audio playout to lag behind its video playout.
    pub(crate) skews: Vec<(f64, f64)>,
}

/// What the viewer should have been shown.
#[derive(Debug, Clone)]
pub(crate) struct Expected {
    /// The seconds of the clip that are judged.
    pub(crate) window: Range<u32>,
    /// `None` without video.
    pub(crate) frame_rate: Option<u32>,
    /// `None` without audio.
    pub(crate) layout: Option<Layout>,
    /// Whether the viewer puts audio and video on one clock.
    pub(crate) synchronized: bool,
}

#[derive(Debug, Clone, PartialEq, thiserror::Error)]
pub(crate) enum Fault {
    #[error("no video")]
    NoVideo,
    #[error("{shown} of {expected} frames")]
    MissingFrames { shown: u32, expected: u32 },
    #[error("{0} damaged frames")]
    Damaged(usize),
    #[error("{0} frames out of order")]
    Reordered(usize),
    #[error("video freezes for {0:.0} ms")]
    Freeze(f64),
    #[error("video skips {0:.0} ms")]
    Skip(f64),
    #[error("latency stays {0:.0} ms higher")]
    Latency(f64),
    #[error("video plays at {0:.2} times its speed")]
    Speed(f64),
    #[error("no audio")]
    NoAudio,
    #[error("the right tones {0:.0}% of the time")]
    WrongTones(f64),
    #[error("audio drops out for {0:.0} ms")]
    Dropout(f64),
    #[error("audio is {0:+.0} ms from video")]
    OutOfSync(f64),
    #[error("no data arrives for {0:.0} ms")]
    Stall(f64),
    /// Something else missed its target for speed.
    #[error("{0}")]
    Slow(String),
    /// The product did something else wrong.
    #[error("{0}")]
    Other(String),
    /// The test could not be carried out.
    #[error("not tested: {0}")]
    Untested(String),
}

#[derive(Debug, Clone, Default, PartialEq)]
pub(crate) struct Verdict {
    pub(crate) faults: Vec<Fault>,
    pub(crate) frames_percent: Option<u32>,
    /// Positive when audio is late.
    pub(crate) sync_ms: Option<f64>,
    /// The offset as played, if a WebRTC receiver's own lag was subtracted from `sync_ms`.
    pub(crate) raw_sync_ms: Option<f64>,
}

impl From<anyhow::Error> for Fault {
    fn from(error: anyhow::Error) -> Self {
        Self::Other(format!("{error:#}"))
    }
}

impl From<Fault> for Verdict {
    fn from(fault: Fault) -> Self {
        Self { faults: vec![fault], ..Self::default() }
    }
}

pub(crate) fn judge(playback: &Playback, expected: &Expected) -> Verdict {
    let mut verdict = Verdict::default();
    let shown = expected.frame_rate.map(|rate| video(&playback.frames, &expected.window, rate, &mut verdict));
    let shown = shown.unwrap_or_default();
    let Some(layout) = expected.layout else { return verdict };

    let length_ms = expected.window.len() as f64 * 1_000.0;
    let complete = verdict.faults.is_empty() && expected.synchronized;
    let span = match (shown.first(), shown.last(), playback.audio.last()) {
        (Some(first), Some(last), _) if complete => first.at_ms..last.at_ms,
        // Without intact video to locate the window, the end of the audio stands in for it.
        (_, _, Some(last)) => last.at_ms - length_ms..last.at_ms,
        (_, _, None) => 0.0..length_ms,
    };
    // The margin keeps the start of a beep that is already audible outside the span.
    let near = |chunk: &&Chunk| (span.start - FREEZE_MAX_MS..span.end + FREEZE_MAX_MS).contains(&chunk.at_ms);
    let blocks = signal::analyse(playback.audio.iter().filter(near), layout);
    verdict.faults.extend(audio(&blocks, &span));
    if complete && !shown.is_empty() && !verdict.faults.contains(&Fault::NoAudio) {
        let beeps = beeps(&blocks);
        verdict.sync_ms = sync(&shown, &beeps, &playback.skews, &span);
        verdict.raw_sync_ms = sync(&shown, &beeps, &[], &span).filter(|_| !playback.skews.is_empty());
        match verdict.sync_ms {
            Some(offset) if offset.abs() > SYNC_MAX_MS => verdict.faults.push(Fault::OutOfSync(offset)),
            None if verdict.faults.is_empty() => verdict.faults.push(Fault::Other("no beeps in the audio".into())),
            Some(_) | None => {}
        }
    }
    verdict
}

/// Judges the seconds in which a clip has no video: its last frame stays, and its audio continues.
pub(crate) fn still(playback: &Playback, pause: &Range<u32>, clip: &Clip) -> Vec<Fault> {
    let last = Some(pause.start * clip.frame_rate - 1);
    let frames: Vec<_> = playback.frames.iter().skip_while(|frame| frame.number < last).collect();
    let Some((first, next)) =
        frames.first().filter(|first| first.number == last).zip(frames.iter().find(|frame| frame.number != last))
    else {
        return vec![Fault::Other("the frame before the pause is not shown".into())];
    };
    let mut faults = Vec::from_iter((next.number < last).then_some(Fault::Damaged(1)));
    if clip.audio.is_some() {
        faults.extend(audio(&signal::analyse(&playback.audio, clip.layout), &(first.at_ms..next.at_ms)));
    }
    faults
}

/// The first presentation of an intact frame.
struct Shown {
    at_ms: f64,
    clip_ms: f64,
}

fn video(frames: &[Frame], window: &Range<u32>, rate: u32, verdict: &mut Verdict) -> Vec<Shown> {
    let numbers = window.start * rate..window.end * rate;
    let inside = |frame: &Frame| frame.number.is_some_and(|number| numbers.contains(&number));
    let (Some(first), Some(last)) = (frames.iter().position(inside), frames.iter().rposition(inside)) else {
        verdict.faults.push(Fault::NoVideo);
        return Vec::new();
    };
    let mut shown = Vec::new();
    let mut newest = None::<u32>;
    let mut count = 0;
    let mut damaged = 0;
    let mut reordered = 0;
    let mut previous_gap = 0;
    for frame in &frames[first..=last] {
        match frame.number {
            None => damaged += 1,
            number if number == newest => {}
            number if number < newest => reordered += 1,
            Some(number) => {
                let skipped = number - newest.map_or(numbers.start, |newest| newest + 1);
                // A late probe reads a newer frame than it was called for, and learns of that with the next one.
                count += 1 + (skipped + previous_gap).min(frame.uninspected);
                previous_gap = skipped.saturating_sub(frame.uninspected);
                newest = Some(number);
                shown.push(Shown { at_ms: frame.at_ms, clip_ms: f64::from(number) * 1_000.0 / f64::from(rate) });
            }
        }
    }
    let expected = numbers.end - numbers.start;
    let freeze = shown.windows(2).map(|pair| pair[1].at_ms - pair[0].at_ms).fold(0.0, f64::max);
    let speed = match shown.as_slice() {
        [first, .., last] => (last.clip_ms - first.clip_ms) / (last.at_ms - first.at_ms),
        _ => 1.0,
    };
    let faults = [
        (!enough_frames(count.into(), expected.into())).then_some(Fault::MissingFrames { shown: count, expected }),
        (damaged > 0).then_some(Fault::Damaged(damaged)),
        (reordered > 0).then_some(Fault::Reordered(reordered)),
        (freeze > FREEZE_MAX_MS).then_some(Fault::Freeze(freeze)),
        ((speed - 1.0).abs() > SPEED_ERROR_MAX).then_some(Fault::Speed(speed)),
    ];
    verdict.faults.extend(faults.into_iter().flatten());
    verdict.frames_percent = Some(count * 100 / expected);
    shown
}

pub(crate) fn enough_frames(shown: u64, expected: u64) -> bool {
    shown as f64 >= expected as f64 * FRAMES_SHARE_MIN
}

fn audio(blocks: &[Block], span: &Range<f64>) -> Vec<Fault> {
    let audible = |block: &&Block| span.contains(&block.at_ms) && block.tones != Tones::Silent;
    let audible: Vec<&Block> = blocks.iter().filter(audible).collect();
    if audible.is_empty() {
        return vec![Fault::NoAudio];
    }
    let correct = audible.iter().filter(|block| block.tones == Tones::Correct).count();
    let share = correct as f64 / ((span.end - span.start) / BLOCK_MS).max(audible.len() as f64);
    let times: Vec<f64> =
        [span.start].into_iter().chain(audible.iter().map(|block| block.at_ms)).chain([span.end]).collect();
    let dropout = times.windows(2).map(|pair| pair[1] - pair[0]).fold(0.0, f64::max);
    let faults = [
        (share < TONES_SHARE_MIN).then_some(Fault::WrongTones(share * 100.0)),
        (dropout > FREEZE_MAX_MS).then_some(Fault::Dropout(dropout)),
    ];
    faults.into_iter().flatten().collect()
}

/// When each beep starts, and its second modulo [`BEEP_CYCLE`].
fn beeps(blocks: &[Block]) -> Vec<(f64, u32)> {
    let runs = blocks.chunk_by(|a, b| a.beep == b.beep).filter(|run| run.len() >= BEEP_BLOCKS_MIN);
    let mut beeps: Vec<_> = runs.filter_map(|run| Some((run[0].at_ms, run[0].beep?))).collect();
    beeps.dedup_by_key(|(_, second)| *second);
    beeps
}

/// The worst offset that lasts for two beeps. A single one is jitter, which nobody perceives as lip sync.
fn sync(shown: &[Shown], beeps: &[(f64, u32)], skews: &[(f64, f64)], span: &Range<f64>) -> Option<f64> {
    let cycle_ms = f64::from(BEEP_CYCLE) * 1_000.0;
    let offset = |&(at_ms, second): &(f64, u32)| {
        let position =
            mean_around(at_ms, shown.iter().map(|frame| (frame.at_ms, frame.clip_ms - frame.at_ms + at_ms)))?;
        let skew = mean_around(at_ms, skews.iter().copied()).unwrap_or(0.0);
        let offset = position - f64::from(second) * 1_000.0 - skew.clamp(-RECEIVER_SKEW_MAX_MS, RECEIVER_SKEW_MAX_MS);
        Some((offset + cycle_ms / 2.0).rem_euclid(cycle_ms) - cycle_ms / 2.0)
    };
    // Chromium reports its own audio lag only 3 s after joining. Before that, it cannot be told from the server's.
    let known = skews.first().map_or(span.start, |(at_ms, _)| span.start.max(*at_ms))..span.end;
    let offsets: Vec<f64> = beeps.iter().filter(|(at_ms, _)| known.contains(at_ms)).filter_map(offset).collect();
    let lasting = offsets.windows(2).map(|pair| if pair[0].abs() < pair[1].abs() { pair[0] } else { pair[1] });
    lasting.max_by(|a, b| a.abs().total_cmp(&b.abs()))
}

/// The mean of the timed values in the second around `at_ms`. Single frames are off by up to one refresh of the display.
fn mean_around(at_ms: f64, values: impl Iterator<Item = (f64, f64)>) -> Option<f64> {
    let near: Vec<f64> = values.filter(|(time, _)| (time - at_ms).abs() <= 500.0).map(|(_, value)| value).collect();
    (!near.is_empty()).then(|| near.iter().sum::<f64>() / near.len() as f64)
}

#[cfg(test)]
mod tests {
    use super::*;

    const EXPECTED: Expected =
        Expected { window: 2..8, frame_rate: Some(30), layout: Some(Layout::Stereo), synchronized: true };

    /// Ten flawless seconds, with audio in chunks of 100 ms.
    fn clean() -> Playback {
        let frame = |number| Frame { at_ms: f64::from(number) * 1_000.0 / 30.0, number: Some(number), uninspected: 0 };
        let samples = signal::synthesize(Layout::Stereo, 10);
        let chunks = samples.as_chunks().0.chunks(800).zip(0..);
        let audio = chunks.map(|(samples, index)| Chunk { at_ms: f64::from(index * 100), samples: samples.to_vec() });
        Playback { frames: (0..300).map(frame).collect(), audio: audio.collect(), ..Playback::default() }
    }

    fn faults(change: impl FnOnce(&mut Playback)) -> Vec<String> {
        let mut playback = clean();
        change(&mut playback);
        judge(&playback, &EXPECTED).faults.iter().map(ToString::to_string).collect()
    }

    fn remixed(mix: fn([i16; 2]) -> [i16; 2]) -> Vec<String> {
        faults(|p| p.audio.iter_mut().flat_map(|chunk| &mut chunk.samples).for_each(|pair| *pair = mix(*pair)))
    }

    #[test]
    fn clean_playback_passes() {
        let verdict = judge(&clean(), &EXPECTED);
        assert_eq!(
            verdict,
            Verdict { faults: vec![], frames_percent: Some(100), sync_ms: Some(0.0), raw_sync_ms: None }
        );
    }

    #[test]
    fn two_percent_of_the_frames_may_be_missing() {
        assert!(faults(|p| drop(p.frames.drain(100..103))).is_empty());
        assert_eq!(faults(|p| drop(p.frames.drain(100..104))), ["176 of 180 frames"]);
    }

    #[test]
    fn a_late_start_and_an_early_end_are_missing_frames() {
        assert_eq!(faults(|p| drop(p.frames.drain(..90))), ["150 of 180 frames"]);
        assert_eq!(faults(|p| p.frames.truncate(150)), ["90 of 180 frames"]);
    }

    #[test]
    fn repeated_frames_count_once() {
        let halved = |frame: &mut Frame| frame.number = frame.number.map(|number| number / 2 * 2);
        assert_eq!(faults(|p| p.frames.iter_mut().for_each(halved)), ["90 of 180 frames"]);
    }

    #[test]
    fn uninspected_frames_fill_only_their_own_gap() {
        let with_uninspected_before = |index: usize| {
            faults(|p| {
                p.frames.drain(100..105);
                p.frames[index].uninspected = 5;
            })
        };
        assert!(with_uninspected_before(100).is_empty() && with_uninspected_before(101).is_empty());
        assert_eq!(with_uninspected_before(102), ["175 of 180 frames"]);
    }

    #[test]
    fn one_damaged_frame_in_the_window_fails() {
        assert_eq!(faults(|p| p.frames[100].number = None), ["1 damaged frames"]);
        assert!(faults(|p| p.frames[10].number = None).is_empty());
    }

    #[test]
    fn reordered_and_replayed_frames_fail() {
        let swapped = faults(|p| {
            p.frames[100].number = Some(101);
            p.frames[101].number = Some(100);
        });
        assert_eq!(swapped, ["1 frames out of order"]);
        let replayed = faults(|p| p.frames = [&p.frames[..120], &p.frames[90..]].concat());
        assert_eq!(replayed, ["29 frames out of order"]);
    }

    #[test]
    fn a_freeze_fails_although_no_frame_is_missing() {
        let frozen = faults(|p| p.frames[100..].iter_mut().for_each(|frame| frame.at_ms += 480.0));
        assert_eq!(frozen, ["video freezes for 513 ms"]);
    }

    #[test]
    fn half_speed_fails() {
        let slow = faults(|p| p.frames.iter_mut().for_each(|frame| frame.at_ms *= 2.0));
        assert_eq!(slow, ["video plays at 0.50 times its speed"]);
    }

    #[test]
    fn swapped_mixed_and_missing_channels_fail() {
        let wrong = ["the right tones 0% of the time"];
        assert_eq!(remixed(|[left, right]| [right, left]), wrong);
        assert_eq!(remixed(|[left, right]| [left.midpoint(right); 2]), wrong);
        assert_eq!(remixed(|[left, _]| [left, 0]), wrong);
        assert_eq!(remixed(|_| [0, 0]), ["no audio"]);
        assert!(remixed(|[left, right]| [left / 2, right / 2]).is_empty());
    }

    #[test]
    fn audio_at_the_wrong_sample_rate_fails() {
        let fast = faults(|p| {
            let all: Vec<_> = p.audio.iter().flat_map(|chunk| chunk.samples.clone()).collect();
            let samples = p.audio.iter_mut().flat_map(|chunk| &mut chunk.samples);
            samples.zip(0..72_000).for_each(|(sample, index)| *sample = all[index * 480 / 441]);
        });
        assert_eq!(fast[0], "the right tones 0% of the time");
    }

    #[test]
    fn an_audio_dropout_fails() {
        let gap = faults(|p| drop(p.audio.drain(42..48)));
        assert_eq!(gap, ["the right tones 90% of the time", "audio drops out for 610 ms"]);
    }

    #[test]
    fn audio_must_stay_within_50_ms_of_video() {
        let shifted = |from: usize, ms: f64| faults(|p| p.audio[from..].iter_mut().for_each(|chunk| chunk.at_ms += ms));
        assert!(shifted(0, 45.0).is_empty() && shifted(0, -45.0).is_empty());
        assert_eq!(shifted(0, 60.0), ["audio is +60 ms from video"]);
        assert_eq!(shifted(0, -60.0), ["audio is -60 ms from video"]);
        assert_eq!(shifted(0, 1_000.0), ["audio is +1000 ms from video"]);
        assert_eq!(shifted(55, 100.0), ["audio is +100 ms from video"]);
    }

    #[test]
    fn only_a_bounded_lag_that_the_receiver_reports_is_discounted() {
        let late = |ms: f64, reported: f64| {
            faults(|p| {
                p.audio.iter_mut().for_each(|chunk| chunk.at_ms += ms);
                p.skews = (0..30).map(|index| (f64::from(index * 330), reported)).collect();
            })
        };
        assert!(late(120.0, 100.0).is_empty());
        assert_eq!(late(120.0, 30.0), ["audio is +90 ms from video"]);
        assert_eq!(late(400.0, 400.0), ["audio is +200 ms from video"]);
    }

    #[test]
    fn the_raw_offset_includes_the_lag_of_the_receiver() {
        let mut playback = clean();
        playback.audio.iter_mut().for_each(|chunk| chunk.at_ms += 120.0);
        playback.skews = (0..30).map(|index| (f64::from(index * 330), 100.0)).collect();
        let verdict = judge(&playback, &EXPECTED);
        assert_eq!([verdict.sync_ms, verdict.raw_sync_ms].map(|offset| offset.unwrap().round()), [20.0, 120.0]);
    }

    #[test]
    fn only_the_tracks_of_the_clip_are_required() {
        assert_eq!(faults(|p| *p = Playback::default()), ["no video", "no audio"]);
        let audio_only = Expected { frame_rate: None, ..EXPECTED };
        assert_eq!(judge(&Playback { frames: vec![], ..clean() }, &audio_only).faults, []);
        assert_eq!(judge(&Playback { audio: vec![], ..clean() }, &Expected { layout: None, ..EXPECTED }).faults, []);
        let brief = Playback { audio: clean().audio[..20].to_vec(), ..Playback::default() };
        assert!(matches!(judge(&brief, &audio_only).faults[..], [Fault::WrongTones(_), Fault::Dropout(_)]));
    }
}
