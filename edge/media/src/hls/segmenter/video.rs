//! Makes samples of video frames, and tracks their format.

use crate::{
    Frame, MediaTime,
    codec::{
        Codec,
        carriage::{Bitstream, WholeFrames},
        h264::{self, length_prefixed},
        h265,
        nal::{ParameterSets, SetsUpdate, Syntax},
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
pub(super) struct VideoSampler {
    codec: Option<Codec>,
    /// The sequence header in effect, and the size of lengths that it announces.
    record: Option<Bytes>,
    length_size: usize,
    sets: ParameterSets,
    /// The same with length prefixes.
    joined_sets: Bytes,
    /// `sets` has changed since the last frame.
    unsent: bool,
    /// `sets` has changed since the last keyframe, so `format` may be out of date.
    undescribed: bool,
    /// The sequence header has changed since the last keyframe.
    has_new_record: bool,
    /// `None` until the first keyframe.
    format: Option<Arc<Format>>,
    /// Units that arrived without a slice, such as SEI. They belong to the next frame.
    prefix: Vec<u8>,
    previous_dts: Option<MediaTime>,
    /// The frames before the newest keyframe are in the same format, so an open GOP can refer to them.
    has_previous_gop: bool,
}

impl VideoSampler {
    pub(super) fn read(&mut self, frame: &Frame) -> Option<Read> {
        let track = frame.format()?;
        if self.codec != Some(track.codec) {
            *self = Self { codec: Some(track.codec), ..Self::default() };
        }
        match track.codec.video()?.bitstream {
            Bitstream::Units(syntax) => self.read_units(syntax, &track.config, frame),
            Bitstream::Whole(codec) => self.read_whole(codec, &track.config, frame),
        }
    }

    fn read_whole(&mut self, codec: &WholeFrames, config: &[u8], frame: &Frame) -> Option<Read> {
        let mut data = frame.payload.data.slice_ref((codec.sample)(frame.data()));
        if frame.keyframe && (codec.config)(&data).is_none() {
            data = [(codec.sync_header)(config), &data].concat().into();
        }
        let described =
            if frame.keyframe { (codec.sample_entry)(config, &data).and_then(Format::from_entry) } else { None };
        let keyframe = described.is_some();
        if described.as_ref().is_some_and(|new| self.format.as_deref() != Some(new)) {
            self.format = described.map(Arc::new);
        }
        let format = self.format.clone().filter(|_| !data.is_empty())?;
        Some(Read::Frame(Sample { keyframe, ..Sample::video(format, frame, data) }))
    }

    fn read_units(&mut self, syntax: Syntax, record: &Bytes, frame: &Frame) -> Option<Read> {
        self.configure(syntax, record);
        let units = length_prefixed(frame.data(), self.length_size).take(FRAME_UNITS_MAX);
        let (sets, mut units): (Vec<_>, Vec<_>) = units
            .filter(|unit| !unit.is_empty() && !syntax.is_delimiter(unit))
            .partition(|unit| syntax.is_parameter_set(unit));
        let keyframe = frame.keyframe || units.iter().any(|unit| syntax.is_random_access(unit));
        let update = if keyframe { SetsUpdate::Replace } else { SetsUpdate::Add };
        self.update_sets(syntax, &sets, update);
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
        if syntax == Syntax::H265 && !self.has_previous_gop && h265::is_leading(&data) {
            return None;
        }
        if self.previous_dts.replace(frame.dts) == Some(frame.dts) && !starts_frame {
            return self.format.as_ref().map(|_| Read::Slices(data));
        }
        if keyframe {
            let previous = self.format.clone();
            let is_in_band = !std::mem::take(&mut self.has_new_record) || !sets.is_empty();
            if std::mem::take(&mut self.undescribed) {
                self.describe(syntax, is_in_band);
            }
            self.has_previous_gop = previous == self.format;
        }
        if !self.prefix.is_empty() {
            data = [&std::mem::take(&mut self.prefix), &*data].concat().into();
        }
        let mut parameter_sets = self.joined_sets.clone();
        if std::mem::take(&mut self.unsent) && !keyframe {
            data = [std::mem::take(&mut parameter_sets), data].concat().into();
        }
        Some(Read::Frame(Sample { keyframe, parameter_sets, ..Sample::video(self.format.clone()?, frame, data) }))
    }

    fn configure(&mut self, syntax: Syntax, record: &Bytes) {
        if self.record.as_ref().is_none_or(|known| known != record) {
            // Without a usable sequence header, keyframes may still have the parameter sets.
            let (length_size, sets) = syntax.read_record(record).unwrap_or((LENGTH_SIZE, Vec::new()));
            self.record = Some(record.clone());
            self.length_size = length_size;
            self.has_new_record = true;
            self.update_sets(syntax, &sets.iter().map(Vec::as_slice).collect::<Vec<_>>(), SetsUpdate::Replace);
        }
    }

    fn update_sets(&mut self, syntax: Syntax, new: &[&[u8]], update: SetsUpdate) {
        if self.sets.update(syntax, new, update) {
            self.joined_sets = join(&self.sets.units());
            self.unsent = true;
            self.undescribed = true;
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
        let tail = frame.payload.data.slice(frame.data().len().checked_sub(len)?..);
        let is_tail = length_prefixed(&tail, LENGTH_SIZE)
            .map(<[u8]>::as_ptr_range)
            .eq(units.iter().map(|unit| unit.as_ptr_range()));
        (self.length_size == LENGTH_SIZE && is_tail).then_some(tail)
    }
}

fn join(units: &[&[u8]]) -> Bytes {
    h264::to_sample(units.iter().copied()).into()
}
