//! Continues another segmenter's window in the middle of a GOP, from a second copy of the same frames.
//!
//! The replayed frames are matched with the window's samples by content, which gives the offset between their timestamps. Frames that the window
//! already has are then skipped.

use super::{Segmenter, audio, clock::WallClock, video};
use crate::{
    Frame, MediaTime, TrackId, TrackKind,
    codec::Codec,
    format::cmaf::{self, Format, Sample},
    hls::Window,
    time::ms,
};
use std::{collections::BTreeMap, sync::Arc};

/// How far the window may be ahead of the replay.
const LEAD_MAX: MediaTime = ms(5_000);
/// Audio is timed by its sample count, so it can be this far from its timestamp.
const AUDIO_SKEW_MAX: MediaTime = ms(250);

type Samples = BTreeMap<TrackId, Vec<Sample>>;

/// A track that another segmenter has begun.
#[derive(Debug)]
pub(super) struct Resumed {
    /// The source's timestamp of the last sample that the window has.
    packaged_until: Option<MediaTime>,
    /// One format as the window and as this source describe it. That differs between RTMP and SRT.
    stored: Arc<Format>,
    own: Option<Arc<Format>>,
}

/// A run of samples that the window and the replay have in common. The best is the greatest, so the order of the fields matters.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Alignment {
    reaches_window_end: bool,
    samples: usize,
    offset: MediaTime,
}

impl Segmenter {
    /// Prepares a new segmenter for frames that begin within `window`. It then skips those that the window has.
    ///
    /// `replay` is what has arrived of them, and must still be pushed. Returns false, and changes nothing, if they do not overlap.
    pub fn resume<'a>(&mut self, unix_ms: u64, window: &Window, replay: impl Iterator<Item = &'a Frame>) -> bool {
        self.try_resume(unix_ms, window, &read_frames(replay)).is_some()
    }

    fn try_resume(&mut self, unix_ms: u64, window: &Window, new: &Samples) -> Option<()> {
        if window.is_ended() {
            return None;
        }
        let newest = window.newest()?;
        let leading = if newest.header.init.tracks.video.is_some() { TrackId::VIDEO } else { TrackId::AUDIO };
        let position = newest.segment.end();
        let replay = new.get(&leading)?;
        let start = replay.first()?.dts;
        let end = replay.last()?.dts;
        let stored = read_window(window, position - (end - start) - LEAD_MAX).ok()?;
        let offset = find_offset(stored.get(&leading)?, replay)?;
        self.probe = None;
        self.tracks.offset = offset;
        self.clock = WallClock::after_replay(unix_ms, end);
        for (&track, samples) in &stored {
            let Some(last) = samples.last() else { continue };
            let replayed = new.get(&track).map(Vec::as_slice).unwrap_or_default();
            let packaged_until = Some(source_dts(last, replayed, offset));
            self.resumed.insert(track, Resumed { packaged_until, stored: last.format.clone(), own: None });
            self.tracks.resume(track, last, position);
        }
        self.output.resume(newest);
        Some(())
    }

    /// `None` if the resumed window has the sample. Otherwise it gets that window's description of its format.
    pub(super) fn adopt(&mut self, track: TrackId, mut sample: Sample) -> Option<Sample> {
        let Some(resumed) = self.resumed.get_mut(&track) else { return Some(sample) };
        if let Some(until) = resumed.packaged_until {
            if sample.dts <= until || resumed.own.is_none() {
                let is_same = is_equivalent(&sample.format, &resumed.stored);
                resumed.own = if is_same { Some(sample.format.clone()) } else { None };
            }
            if sample.dts <= until {
                return None;
            }
            resumed.packaged_until = None;
        }
        if resumed.own.as_ref() == Some(&sample.format) {
            sample.format = resumed.stored.clone();
        }
        Some(sample)
    }
}

/// The source's timestamp of a stored sample: that of its nearest copy in `replay`, or else its middle, moved to the source's clock.
fn source_dts(stored: &Sample, replay: &[Sample], offset: MediaTime) -> MediaTime {
    let distance = |sample: &&Sample| (sample.dts + offset - stored.dts).abs();
    let near = replay.iter().filter(|sample| distance(sample) <= AUDIO_SKEW_MAX);
    match near.filter(|sample| is_copy(stored, sample)).min_by_key(distance) {
        Some(copy) => copy.dts,
        None => stored.middle() - offset,
    }
}

/// MPEG-TS carries only the first two bytes of AAC's configuration.
fn is_equivalent(a: &Format, b: &Format) -> bool {
    (a.codec, a.dimensions) == (b.codec, b.dimensions)
        && (a.codec != Codec::Aac || a.config.get(..2) == b.config.get(..2))
}

/// A stored sample may start with parameter sets.
fn is_copy(stored: &Sample, new: &Sample) -> bool {
    stored.data.ends_with(&new.data)
}

/// The window's timestamps minus the replay's, at their last common sample. Content that repeats is aligned so that it reaches the window's end.
fn find_offset(stored: &[Sample], replay: &[Sample]) -> Option<MediaTime> {
    let alignments = (0..stored.len()).filter_map(|start| {
        let common = stored.iter().skip(start).zip(replay).take_while(|(stored, new)| is_copy(stored, new));
        let (index, (known, new)) = common.enumerate().last()?;
        let samples = index + 1;
        let reaches_window_end = start + samples == stored.len();
        Some(Alignment { reaches_window_end, samples, offset: known.dts - new.dts })
    });
    let best = alignments.max()?;
    Some(super::whole_ms(best.offset))
}

fn read_frames<'a>(frames: impl Iterator<Item = &'a Frame>) -> Samples {
    let mut samples = Samples::new();
    let mut video = video::VideoSampler::default();
    for frame in frames {
        let track = samples.entry(frame.track).or_default();
        if frame.kind() == TrackKind::Audio {
            track.extend(audio::AudioSampler::default().read(frame));
        } else if frame.track.is_main() {
            match video.read(frame) {
                Some(video::Read::Frame(sample)) => track.push(sample),
                Some(video::Read::Slices(slices)) => {
                    if let Some(last) = track.last_mut() {
                        last.extend(&slices);
                    }
                }
                None => {}
            }
        }
    }
    samples
}

fn read_window(window: &Window, from: MediaTime) -> Result<Samples, cmaf::Error> {
    let mut samples = Samples::new();
    for entry in window.entries().filter(|entry| entry.segment.end() > from) {
        for part in &entry.parts {
            let main = cmaf::read(&entry.header.init, &part.data)?;
            samples.entry(TrackId::VIDEO).or_default().extend(main.video);
            samples.entry(TrackId::AUDIO).or_default().extend(main.audio);
            for embedded in cmaf::embedded_audio(&entry.header.init, &part.data) {
                let cmaf::EmbeddedAudio { index, init, data, .. } = embedded?;
                let track = TrackId { kind: TrackKind::Audio, index };
                let further = cmaf::read(&init, &data)?;
                samples.entry(track).or_default().extend(further.audio);
            }
        }
    }
    Ok(samples)
}
