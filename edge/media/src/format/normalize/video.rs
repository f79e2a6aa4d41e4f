//! Brings H.264 and H.265 into one form: NAL units with 4-byte lengths, after a sequence header that describes them.
//!
//! Encoders use lengths of other sizes or start codes, put parameter sets anywhere, and flag keyframes wrongly. So each
//! frame is split into its units, which decide whether it is a keyframe. It is copied only if it has to change.

use super::CONFIG_LEN_MAX;
use crate::{
    Demuxed, Frame, FrameMaker, MediaTime, Track,
    codec::{
        captions,
        h264::{self, Nal, annex_b_units, length_prefixed},
        nal::{ParameterSets, SetsUpdate, Syntax, starts_with_code},
    },
    format::{cmaf::Format, envelope},
    time::ms,
};
use bytes::Bytes;

const LENGTH_SIZE: usize = 4;
const FRAME_UNITS_MAX: usize = 8_192;
const PREFIX_LEN_MAX: usize = 64 * 1024;
/// Intra frames become keyframes in a stream that has had no IDR frame or recovery point for this long.
const RANDOM_ACCESS_TIMEOUT: MediaTime = ms(5_000);

/// The configuration that was passed on last.
#[derive(Debug)]
struct Announced {
    record: Bytes,
    sets: ParameterSets,
    format: Option<Format>,
}

/// Whether a stream has IDR frames or recovery points.
#[derive(Debug, Clone, Copy)]
struct RandomAccess {
    has_any: bool,
    /// The timestamp of the last one, or else of the first frame.
    since: MediaTime,
}

/// What suggests that a decoder can start at a frame.
#[derive(Debug, Clone, Copy)]
struct KeyframeSigns {
    /// It is an IDR frame or a recovery point.
    is_random_access: bool,
    /// The container calls it a keyframe.
    is_flagged: bool,
    has_sps: bool,
}

/// What is added to a frame before its slices.
#[derive(Debug, Clone, Copy)]
struct Additions<'a> {
    /// The current parameter sets, which replace the frame's own.
    sets: bool,
    /// SEI that arrived before the frame.
    prefix: &'a [Vec<u8>],
    recovery_point: bool,
}

impl Additions<'_> {
    const fn is_empty(&self) -> bool {
        !self.recovery_point && !self.sets && self.prefix.is_empty()
    }
}

/// Whether `data` has exactly these units, with 4-byte lengths.
fn is_normal(data: &[u8], units: &[&[u8]]) -> bool {
    let len: usize = units.iter().map(|unit| LENGTH_SIZE + unit.len()).sum();
    if len != data.len() {
        return false;
    }
    let mut found = length_prefixed(data, LENGTH_SIZE);
    units.iter().all(|unit| found.next().is_some_and(|found| std::ptr::eq(found, *unit)))
}

#[derive(Debug)]
pub(super) struct Video {
    syntax: Syntax,
    /// The size of lengths that the encoder has announced.
    length_size: usize,
    sets: ParameterSets,
    /// `sets` has changed since the last frame.
    has_new_sets: bool,
    announced: Option<Announced>,
    /// SEI that arrived without a slice. It belongs to the next frame.
    prefix: Vec<Vec<u8>>,
    random_access: Option<RandomAccess>,
    maker: FrameMaker,
}

impl Video {
    pub(super) fn new(syntax: Syntax) -> Self {
        Self {
            syntax,
            length_size: LENGTH_SIZE,
            sets: ParameterSets::default(),
            has_new_sets: false,
            announced: None,
            prefix: Vec::new(),
            random_access: None,
            maker: FrameMaker::default(),
        }
    }

    pub(super) fn push(&mut self, track: &Track, frame: Frame, out: &mut Vec<Demuxed>) {
        let data = frame.data();
        let Some(mut units) = self.split(data) else {
            // Some encoders label their record as a frame. Nodes ignore frames before a sequence header, but hang up on a damaged one after it.
            if self.is_record(data) {
                self.configure(&track.with_config(frame.shared_data()), out);
            } else if self.announced.is_none() {
                out.push(Demuxed::Frame(frame.with_format(|track| track.config.clear())));
            } else {
                out.push(Demuxed::Unusable(frame));
            }
            return;
        };
        if self.syntax == Syntax::H264 {
            units.retain(|unit| !envelope::is_reserved(unit));
        }
        self.frame(track, &frame, &units, out);
    }

    fn is_record(&self, data: &[u8]) -> bool {
        let Some((_, sets)) = self.syntax.read_record(data) else { return false };
        data.len() <= CONFIG_LEN_MAX && self.are_complete(&sets)
    }

    /// Takes a record, or parameter sets with start codes. Incomplete ones are left out, because frames may have them.
    pub(super) fn configure(&mut self, track: &Track, out: &mut Vec<Demuxed>) {
        let mut record = None;
        let sets = if starts_with_code(&track.config) {
            let sets = annex_b_units(&track.config).filter(|unit| self.syntax.is_parameter_set(unit));
            sets.map(<[u8]>::to_vec).collect()
        } else {
            let Some((length_size, sets)) = self.syntax.read_record(&track.config) else { return };
            self.length_size = length_size;
            if length_size == LENGTH_SIZE {
                record = Some(track.config.clone());
            }
            sets
        };
        if !self.are_complete(&sets) {
            return;
        }
        self.sets = ParameterSets::default();
        let units: Vec<_> = sets.iter().map(Vec::as_slice).collect();
        self.sets.update(self.syntax, &units, SetsUpdate::Replace);
        self.has_new_sets = false;
        self.announce(track, record, out);
    }

    fn are_complete(&self, sets: &[Vec<u8>]) -> bool {
        let has_sps = sets.iter().any(|set| self.syntax.is_sps(set));
        has_sps && sets.iter().any(|set| self.syntax.is_pps(set))
    }

    fn announce(&mut self, track: &Track, original: Option<Bytes>, out: &mut Vec<Demuxed>) {
        let syntax = self.syntax;
        let sets = self.sets.units();
        let record = match original {
            Some(record) => record,
            None => {
                let Some(written) = syntax.write_record(&sets) else { return };
                Bytes::from(written)
            }
        };
        out.push(Demuxed::Track(track.with_config(record.clone())));
        let format = Format::video(syntax, &sets);
        self.announced = Some(Announced { record, sets: self.sets.clone(), format });
    }

    /// Only a new format gets a new sequence header. Players and converters restart at one, and some encoders change their sets in every GOP.
    fn is_announced(&self) -> bool {
        let Some(announced) = &self.announced else { return false };
        let Some(format) = Format::video(self.syntax, &self.sets.units()) else { return true };
        announced.format.as_ref().is_some_and(|known| known.is_similar(&format))
    }

    /// The NAL units of a frame, in whichever framing fits.
    fn split<'a>(&self, data: &'a [u8]) -> Option<Vec<&'a [u8]>> {
        let with_lengths = |size| self.split_lengths(data, size);
        let units = match with_lengths(self.length_size).or_else(|| with_lengths(LENGTH_SIZE)) {
            Some(units) => units,
            None if starts_with_code(data) => self.split_annex_b(data),
            None => return None,
        };
        if units.is_empty() && !starts_with_code(data) {
            return None;
        }
        self.are_valid(&units).then_some(units)
    }

    fn are_valid(&self, units: &[&[u8]]) -> bool {
        units.iter().all(|unit| self.syntax.is_valid(unit))
    }

    /// Android's encoders output start codes, which some libraries leave inside their lengths.
    fn split_lengths<'a>(&self, data: &'a [u8], size: usize) -> Option<Vec<&'a [u8]>> {
        let mut units = Vec::new();
        let mut len = 0;
        for unit in length_prefixed(data, size).take(FRAME_UNITS_MAX) {
            if unit.is_empty() && size < LENGTH_SIZE && len == 0 {
                return None;
            }
            len += size + unit.len();
            let (first, rest) = h264::split_at_start_code(unit);
            let first = std::iter::once(first).filter(|unit| !unit.is_empty());
            let room = FRAME_UNITS_MAX.saturating_sub(units.len());
            units.extend(first.chain(annex_b_units(rest)).take(room));
        }
        let is_whole = data.get(len..)?.iter().all(|byte| *byte == 0);
        if !is_whole || !self.are_valid(&units) {
            return None;
        }
        Some(units)
    }

    fn split_annex_b<'a>(&self, data: &'a [u8]) -> Vec<&'a [u8]> {
        let is_needed = |unit: &&[u8]| !self.syntax.is_delimiter(unit) && !self.syntax.is_filler(unit);
        annex_b_units(data).filter(is_needed).take(FRAME_UNITS_MAX).collect()
    }

    /// Passes on the frame that consists of `units`. If they have no slice, their sets and SEI wait for the next frame.
    fn frame(&mut self, track: &Track, frame: &Frame, units: &[&[u8]], out: &mut Vec<Demuxed>) {
        let syntax = self.syntax;
        let &Frame { dts, pts, keyframe: is_flagged, .. } = frame;
        let own_sets: Vec<_> = units.iter().copied().filter(|unit| syntax.is_parameter_set(unit)).collect();
        let Some(first_slice) = units.iter().position(|unit| syntax.starts_frame(unit).is_some()) else {
            self.has_new_sets |= self.sets.update(syntax, &own_sets, SetsUpdate::Replace);
            self.hold_sei(units);
            return;
        };
        let prefix = std::mem::take(&mut self.prefix);
        let had_new_sets = std::mem::take(&mut self.has_new_sets);

        let mut all_units = prefix.iter().map(Vec::as_slice).chain(units.iter().copied());
        let is_random_access = all_units.any(|unit| syntax.is_random_access(unit));
        let has_sps = had_new_sets || own_sets.iter().any(|set| syntax.is_sps(set));
        let signs = KeyframeSigns { is_random_access, is_flagged, has_sps };
        let is_intra = self.starts_at_intra_frame(dts, units, signs);
        let keyframe = is_random_access || is_intra || (is_flagged && syntax == Syntax::H265);

        let update = if keyframe { SetsUpdate::Replace } else { SetsUpdate::Add };
        let changes_sets = self.sets.update(syntax, &own_sets, update);
        if (changes_sets || had_new_sets) && !self.is_announced() {
            self.announce(track, None, out);
        }

        let needs_sets = (keyframe || had_new_sets) && !self.are_sets_known(&own_sets);
        let additions = Additions { sets: needs_sets, prefix: &prefix, recovery_point: is_intra };
        let mut data = if is_normal(frame.data(), units) && additions.is_empty() {
            frame.shared_data()
        } else {
            let (head, slices) = units.split_at(first_slice);
            self.rewrite(head, slices, additions)
        };
        if let Some(moved) = captions::move_before_slices(track.codec, &data) {
            data = Bytes::from(moved);
        }

        let Some(announced) = &self.announced else {
            out.push(Demuxed::Unusable(frame.clone()));
            return;
        };
        let track = track.with_config(announced.record.clone());
        let normalized = self.maker.make(&track, (dts, pts), keyframe, data);
        out.push(Demuxed::Frame(normalized));
    }

    /// Keeps the SEI among `units` for the next frame.
    fn hold_sei(&mut self, units: &[&[u8]]) {
        let held_len: usize = self.prefix.iter().map(Vec::len).sum();
        let new_len: usize = units.iter().map(|unit| unit.len()).sum();
        if held_len + new_len <= PREFIX_LEN_MAX {
            let messages = units.iter().filter(|unit| self.syntax.is_sei(unit));
            self.prefix.extend(messages.map(|unit| unit.to_vec()));
        }
    }

    /// Whether a viewer who starts at a frame has all current sets. It knows only the sequence header and the frame's `own_sets`.
    fn are_sets_known(&self, own_sets: &[&[u8]]) -> bool {
        let is_announced = |set: &[u8]| self.announced.as_ref().is_some_and(|known| known.sets.contains(set));
        self.sets.units().iter().all(|set| own_sets.contains(set) || is_announced(set))
    }

    /// Writes a frame with 4-byte lengths. `head` has its units before the first slice, and `slices` the others.
    fn rewrite(&self, head: &[&[u8]], slices: &[&[u8]], additions: Additions<'_>) -> Bytes {
        let syntax = self.syntax;
        let sets = if additions.sets { self.sets.units() } else { Vec::new() };
        let prefix = additions.prefix.iter().map(Vec::as_slice);
        let is_replaced = |unit: &[u8]| syntax.is_delimiter(unit) || (additions.sets && syntax.is_parameter_set(unit));
        let head = head.iter().copied().filter(|unit| !is_replaced(unit));
        let recovery_point = additions.recovery_point.then_some(h264::IMMEDIATE_RECOVERY);
        let before_slices = sets.iter().copied().chain(prefix).chain(head).chain(recovery_point);
        h264::to_sample(before_slices.chain(slices.iter().copied())).into()
    }

    /// Whether an H.264 frame needs a recovery point, without which browsers do not start at it.
    fn starts_at_intra_frame(&mut self, dts: MediaTime, units: &[&[u8]], signs: KeyframeSigns) -> bool {
        if signs.is_random_access || self.syntax != Syntax::H264 {
            self.random_access = Some(RandomAccess { has_any: true, since: dts });
            return false;
        }
        let last = *self.random_access.get_or_insert(RandomAccess { has_any: false, since: dts });
        let is_overdue = (dts - last.since).abs() >= RANDOM_ACCESS_TIMEOUT;
        let is_wanted = signs.is_flagged || (signs.has_sps && !last.has_any) || is_overdue;
        is_wanted && self.is_intra(units)
    }

    /// Whether the first picture has only I slices. The second field of an intra frame is usually predicted from the first.
    fn is_intra(&self, units: &[&[u8]]) -> bool {
        let mut slices = units.iter().filter_map(|unit| {
            let starts_picture = self.syntax.starts_frame(unit)?;
            Some((starts_picture, Nal::parse(unit)))
        });
        if slices.next() != Some((true, Some(Nal::ISlice))) {
            return false;
        }
        let mut same_picture = slices.take_while(|(starts_picture, _)| !starts_picture);
        same_picture.all(|(_, nal)| nal == Some(Nal::ISlice))
    }
}
