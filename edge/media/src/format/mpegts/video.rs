//! Converts Annex B frames of H.264 and H.265 to FLV tags.

use super::demuxer::{Demuxed, Timestamps};
use crate::{
    codec::{
        h264::{annex_b_units, write_length_prefixed},
        nal::Syntax,
    },
    format::flv::Tag,
    time::ms,
};

/// The limit on parameter sets that wait for a frame.
const PENDING_SETS_MAX: usize = 16;

#[derive(Debug)]
pub(super) struct VideoFramer {
    syntax: Syntax,
    /// Some encoders send parameter sets in a PES packet of their own.
    pending_sets: Vec<Vec<u8>>,
    /// The decoder configuration record that was announced last.
    record: Option<Vec<u8>>,
}

impl VideoFramer {
    pub(super) const fn new(syntax: Syntax) -> Self {
        Self { syntax, pending_sets: Vec::new(), record: None }
    }

    /// Frames before the first parameter sets are dropped. The sets also stay in the frame, because a PPS may change between keyframes.
    pub(super) fn push(&mut self, Timestamps { dts, pts }: Timestamps, frame: &[u8], out: &mut Vec<Demuxed>) {
        let (syntax, pending) = (self.syntax, std::mem::take(&mut self.pending_sets));
        let units = annex_b_units(frame).filter(|unit| !syntax.is_delimiter(unit) && !syntax.is_filler(unit));
        let units: Vec<_> = pending.iter().map(Vec::as_slice).chain(units).collect();
        let sets: Vec<_> = units.iter().copied().filter(|unit| syntax.is_parameter_set(unit)).collect();
        if units.iter().all(|unit| syntax.starts_frame(unit).is_none()) {
            let fitting = sets.into_iter().filter(|set| u16::try_from(set.len()).is_ok());
            self.pending_sets = fitting.take(PENDING_SETS_MAX).map(<[u8]>::to_vec).collect();
            return;
        }
        if let Some(record) = syntax.write_record(&sets).filter(|record| self.record.as_ref() != Some(record)) {
            out.push(Demuxed::Tag(Tag::video_config(syntax, dts, self.record.insert(record))));
        }
        if self.record.is_none() {
            return;
        }
        let mut sample = Vec::with_capacity(frame.len());
        write_length_prefixed(&mut sample, units.iter().copied());
        let keyframe = units.iter().any(|unit| syntax.is_random_access(unit));
        // FLV has 24 bits for the composition time, and no encoder reorders this far.
        let pts = pts.clamp(dts, dts + ms(60_000));
        out.push(Demuxed::Tag(Tag::video_frame(syntax, dts, pts, keyframe, &sample)));
    }
}
