//! Makes samples of H.264 and H.265 frames, and tracks their parameter sets.

use super::whole_ms;
use crate::{
    Frame, MediaTime,
    codec::{
        Codec,
        h264::{self, length_prefixed, write_length_prefixed},
        nal::{ParameterSets, Syntax},
    },
    format::cmaf::{Format, Sample},
};
use bytes::Bytes;
use std::sync::Arc;

/// The only size of NAL unit lengths with which hls.js finds captions.
const LENGTH_SIZE: usize = 4;
const FRAME_UNITS_MAX: usize = 8_192;
const PREFIX_LEN_MAX: usize = 64 * 1024;

pub(super) enum Read {
    Frame(Sample),
    /// More slices of the previous frame.
    Slices(Bytes),
}

#[derive(Debug, Default)]
pub(super) struct Reader {
    /// The sequence header in effect, and the size of lengths that it announces.
    record: Option<(Syntax, Bytes)>,
    length_size: usize,
    sets: ParameterSets,
    /// The same with length prefixes.
    joined_sets: Bytes,
    /// `sets` has changed since the last frame, and since the last keyframe.
    unsent: bool,
    undescribed: bool,
    /// So has the sequence header.
    has_new_record: bool,
    /// `None` until the first keyframe.
    format: Option<Arc<Format>>,
    /// Units that arrived without a slice, such as SEI. They belong to the next frame.
    prefix: Vec<u8>,
    previous_dts: Option<MediaTime>,
}

impl Reader {
    pub(super) fn read(&mut self, frame: &Frame) -> Option<Read> {
        let syntax = self.configure(frame)?;
        let units = length_prefixed(frame.data(), self.length_size).take(FRAME_UNITS_MAX);
        let (sets, mut units): (Vec<_>, Vec<_>) = units
            .filter(|unit| !unit.is_empty() && !syntax.is_delimiter(unit))
            .partition(|unit| syntax.is_parameter_set(unit));
        let keyframe = frame.keyframe || units.iter().any(|unit| syntax.is_random_access(unit));
        self.update_sets(syntax, &sets, keyframe);
        // Chromium starts only at an immediate recovery point. FFmpeg obeys the last one, and still waits for the refresh to finish.
        if let Some(index) = units.iter().position(|unit| syntax == Syntax::H264 && h264::is_gradual_recovery(unit)) {
            units.insert(index, h264::IMMEDIATE_RECOVERY);
        }
        let mut data = self.share(frame, &units).unwrap_or_else(|| join(&units));
        let Some(starts_frame) = units.iter().find_map(|unit| syntax.starts_frame(unit)) else {
            if self.prefix.len() + data.len() <= PREFIX_LEN_MAX {
                self.prefix.extend_from_slice(&data);
            }
            return None;
        };
        if self.previous_dts.replace(frame.dts) == Some(frame.dts) && !starts_frame {
            return self.format.as_ref().map(|_| Read::Slices(data));
        }
        if keyframe {
            let is_in_band = !std::mem::take(&mut self.has_new_record) || !sets.is_empty();
            if std::mem::take(&mut self.undescribed) {
                self.describe(syntax, is_in_band);
            }
        }
        if !self.prefix.is_empty() {
            data = [&std::mem::take(&mut self.prefix), &*data].concat().into();
        }
        let mut parameter_sets = self.joined_sets.clone();
        if std::mem::take(&mut self.unsent) && !keyframe {
            data = [std::mem::take(&mut parameter_sets), data].concat().into();
        }
        let (format, dts, composition_offset) = (self.format.clone()?, whole_ms(frame.dts), frame.pts - frame.dts);
        Some(Read::Frame(Sample {
            format,
            dts,
            duration: MediaTime::ZERO,
            composition_offset,
            keyframe,
            parameter_sets,
            data,
        }))
    }

    fn configure(&mut self, frame: &Frame) -> Option<Syntax> {
        let track = frame.format()?;
        let syntax = match track.codec {
            Codec::H264 => Syntax::H264,
            Codec::Hevc => Syntax::H265,
            _ => return None,
        };
        match &self.record {
            Some((known, _)) if *known != syntax => *self = Self::default(),
            Some((_, record)) if std::ptr::eq(&**record, &*track.config) => return Some(syntax),
            _ => {}
        }
        let record = Some((syntax, track.config.clone()));
        if std::mem::replace(&mut self.record, record) != self.record {
            // Without a usable sequence header, keyframes may still have the parameter sets.
            let (length_size, sets) = syntax.read_record(&track.config).unwrap_or((LENGTH_SIZE, Vec::new()));
            (self.length_size, self.has_new_record) = (length_size, true);
            self.update_sets(syntax, &sets.iter().map(Vec::as_slice).collect::<Vec<_>>(), true);
        }
        Some(syntax)
    }

    fn update_sets(&mut self, syntax: Syntax, new: &[&[u8]], keyframe: bool) {
        if self.sets.update(syntax, new, keyframe) {
            (self.joined_sets, self.unsent, self.undescribed) = (join(&self.sets.units()), true, true);
        }
    }

    /// Some encoders renumber their in-band sets at every keyframe, which is not worth a discontinuity.
    fn describe(&mut self, syntax: Syntax, in_band: bool) {
        let format = Format::video(syntax, &self.sets.units());
        if !(in_band && self.format.as_ref().zip(format.as_ref()).is_some_and(|(old, new)| old.is_similar(new))) {
            self.format = format.map(Arc::new);
        }
    }

    /// `units` without a copy, if they are the end of the frame as it arrived.
    fn share(&self, frame: &Frame, units: &[&[u8]]) -> Option<Bytes> {
        let len: usize = units.iter().map(|unit| LENGTH_SIZE + unit.len()).sum();
        let tail = frame.shared_data().slice(frame.data().len().checked_sub(len)?..);
        let is_tail = length_prefixed(&tail, LENGTH_SIZE)
            .map(<[u8]>::as_ptr_range)
            .eq(units.iter().map(|unit| unit.as_ptr_range()));
        (self.length_size == LENGTH_SIZE && is_tail).then_some(tail)
    }
}

fn join(units: &[impl AsRef<[u8]>]) -> Bytes {
    let mut out = Vec::new();
    write_length_prefixed(&mut out, units.iter().map(AsRef::as_ref));
    out.into()
}
