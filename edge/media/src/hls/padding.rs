//! Gives a segment a track that starts only later, for players that take their tracks from the first segment.

use super::segmenter::silent_frames;
use crate::{
    MediaTime, PerTrack,
    format::cmaf::{self, Error, Init, Sample, Selection},
};
use bytes::Bytes;
use std::ops::Range;

/// The `tracks` of a segment that covers `span`. Missing video becomes the first keyframe of the `later` segment, and missing audio silence.
pub fn pad(
    (init, data): (&Init, &Bytes),
    span: Range<MediaTime>,
    (later_init, later_data): (&Init, &Bytes),
    tracks: Selection,
) -> Result<(Init, Bytes), Error> {
    let own = tracks.formats(init);
    let others = tracks.formats(later_init);
    let formats = PerTrack::from_fn(|kind| own[kind].or(others[kind]));
    let mut samples = tracks.received(init, data)?;
    let templates = tracks.received(later_init, later_data)?;
    samples.audio.retain(|sample| formats.audio.is_some_and(|format| format.entry == sample.format.entry));
    if own.audio.is_none() {
        let end = samples.audio.first().map_or(span.end, |deferred| deferred.dts);
        samples.audio.splice(..0, silent_frames(templates.audio.first(), span.start..end));
    }
    if let Some(keyframe) = templates.video.into_iter().find(|sample| sample.keyframe && own.video.is_none()) {
        samples.video.push(Sample { dts: span.start, duration: span.end - span.start, ..keyframe });
    }
    let padded = Init::new(formats, [])?;
    let fragment = cmaf::fragment(&padded, span.start.millis().unsigned_abs(), &samples, &[])?;
    Ok((padded, cmaf::with_cues(&cmaf::cues(data), fragment)?))
}
