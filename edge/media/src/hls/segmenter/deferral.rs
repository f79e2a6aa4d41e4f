//! Fits a part's audio to the initialization section.
//!
//! Audio that starts or changes within a GOP is deferred: until the next keyframe it is embedded for MPEG-TS and downloads, and players of fragmented
//! MP4 get silence in the declared format.

use super::audio::silence;
use crate::{
    MediaTime,
    format::cmaf::{self, Init, Sample},
    time::ms,
};
use std::{collections::BTreeMap, ops::Range};

/// After this long without a keyframe, the audio matters more than the rest of the GOP.
const DEFERRAL_TIMEOUT: MediaTime = ms(10_000);

#[derive(Debug, Default)]
pub(super) struct Deferral {
    /// A sample of each track in its declared format.
    templates: BTreeMap<u8, Sample>,
    since: Option<MediaTime>,
}

impl Deferral {
    pub(super) fn is_overdue(&self, position: MediaTime) -> bool {
        self.since.is_some_and(|since| position - since >= DEFERRAL_TIMEOUT)
    }

    /// Takes the audio of the part that covers `span`. Returns the samples of the main track, and the boxes to embed.
    pub(super) fn arrange(
        &mut self,
        init: &Init,
        span: Range<MediaTime>,
        mut audio: BTreeMap<u8, Vec<Sample>>,
    ) -> Result<(Vec<Sample>, Vec<u8>), cmaf::Error> {
        let mut main = Vec::new();
        let mut embedded = Vec::new();
        for (index, format) in init.audio() {
            let is_declared = |sample: &Sample| sample.format.entry == format.entry;
            let samples = audio.get_mut(&index);
            let example = samples.iter().flat_map(|samples| samples.iter()).find(|sample| is_declared(sample));
            self.templates.extend(example.map(|sample| (index, sample.clone())));
            let template = self.templates.get(&index).filter(|sample| is_declared(sample));
            let declared = match samples {
                Some(samples) if samples.iter().all(is_declared) && samples.is_sorted_by_key(|sample| sample.dts) => {
                    std::mem::take(samples)
                }
                Some(samples) => {
                    let cover = |sample: &Sample| silent_frames(template, sample.dts..sample.end());
                    let mut declared: Vec<_> = samples.extract_if(.., |sample| is_declared(sample)).collect();
                    declared.extend(samples.iter().flat_map(cover));
                    declared.sort_by_key(|sample| sample.dts);
                    declared
                }
                // The track has ended.
                None => silent_frames(template, span.clone()),
            };
            match init.further_audio.get(&index) {
                Some(own) => cmaf::embed(&mut embedded, index, Some(own), declared)?,
                None => main = declared,
            }
        }
        self.since = audio.values().any(|deferred| !deferred.is_empty()).then(|| self.since.unwrap_or(span.start));
        for (index, deferred) in audio {
            for run in deferred.chunk_by(|a, b| a.format == b.format && a.end() == b.dts) {
                cmaf::embed(&mut embedded, index, None, run.to_vec())?;
            }
        }
        Ok((main, embedded))
    }
}

/// Silence at whole frames from `template`, wherever the middle of a frame lies in `span`. Adjacent spans thus join without a gap.
pub(crate) fn silent_frames(template: Option<&Sample>, span: Range<MediaTime>) -> Vec<Sample> {
    let first = template.and_then(|template| {
        let dts = template.dts.unwrap_near(span.start, template.duration) - template.duration;
        Some(Sample { dts, data: silence(template)?, ..template.clone() })
    });
    let frames = std::iter::successors(first, |sample| Some(Sample { dts: sample.end(), ..sample.clone() }));
    let is_early = |sample: &Sample| sample.middle() < span.start || sample.dts < MediaTime::ZERO;
    frames.skip_while(is_early).take_while(|sample| sample.middle() < span.end).collect()
}
