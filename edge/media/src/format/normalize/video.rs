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
        nal::{ParameterSets, Syntax, starts_with_code},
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

/// Whether `data` has exactly these units, with 4-byte lengths.
fn is_normal(data: &[u8], units: &[&[u8]]) -> bool {
    let len: usize = units.iter().map(|unit| LENGTH_SIZE + unit.len()).sum();
    let mut found = length_prefixed(data, LENGTH_SIZE);
    len == data.len() && units.iter().all(|unit| found.next().is_some_and(|found| std::ptr::eq(found, *unit)))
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
            let is_record = |(_, sets): (_, Vec<_>)| data.len() <= CONFIG_LEN_MAX && self.are_complete(&sets);
            if self.syntax.read_record(data).is_some_and(is_record) {
                self.configure(&track.with_config(frame.shared_data()), out);
            } else if self.announced.is_none() {
                out.push(Demuxed::Frame(frame.with_format(|track| track.config.clear())));
            } else {
                out.push(Demuxed::Unusable(frame));
            }
            return;
        };
        units.retain(|unit| self.syntax != Syntax::H264 || !envelope::is_reserved(unit));
        self.frame(track, &frame, &units, out);
    }

    /// Takes a record, or parameter sets with start codes. Incomplete ones are left out, because frames may have them.
    pub(super) fn configure(&mut self, track: &Track, out: &mut Vec<Demuxed>) {
        let (record, sets) = if starts_with_code(&track.config) {
            let sets = annex_b_units(&track.config).filter(|unit| self.syntax.is_parameter_set(unit));
            (None, sets.map(<[u8]>::to_vec).collect())
        } else {
            let Some((length_size, sets)) = self.syntax.read_record(&track.config) else { return };
            self.length_size = length_size;
            ((length_size == LENGTH_SIZE).then(|| track.config.clone()), sets)
        };
        if !self.are_complete(&sets) {
            return;
        }
        self.sets = ParameterSets::default();
        self.sets.update(self.syntax, &sets.iter().map(Vec::as_slice).collect::<Vec<_>>(), true);
        self.has_new_sets = false;
        self.announce(track, record, out);
    }

    fn are_complete(&self, sets: &[Vec<u8>]) -> bool {
        sets.iter().any(|set| self.syntax.is_sps(set)) && sets.iter().any(|set| self.syntax.is_pps(set))
    }

    fn announce(&mut self, track: &Track, original: Option<Bytes>, out: &mut Vec<Demuxed>) {
        let syntax = self.syntax;
        let sets = self.sets.units();
        let Some(record) = original.or_else(|| Some(syntax.write_record(&sets)?.into())) else { return };
        out.push(Demuxed::Track(track.with_config(record.clone())));
        self.announced = Some(Announced { record, sets: self.sets.clone(), format: Format::video(syntax, &sets) });
    }

    /// Only a new format gets a new sequence header. Players and converters restart at one, and some encoders change their sets in every GOP.
    fn is_announced(&self) -> bool {
        let Some(announced) = &self.announced else { return false };
        let format = Format::video(self.syntax, &self.sets.units());
        format.is_none_or(|format| announced.format.as_ref().is_some_and(|known| known.is_similar(&format)))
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
        units.iter().all(|unit| self.syntax.is_valid(unit)).then_some(units)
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
            let inner = std::iter::once(first).filter(|unit| !unit.is_empty()).chain(annex_b_units(rest));
            units.extend(inner.take(FRAME_UNITS_MAX.saturating_sub(units.len())));
        }
        let is_whole = data.get(len..)?.iter().all(|byte| *byte == 0);
        (is_whole && units.iter().all(|unit| self.syntax.is_valid(unit))).then_some(units)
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
            self.has_new_sets |= self.sets.update(syntax, &own_sets, true);
            let len: usize = self.prefix.iter().map(Vec::len).chain(units.iter().map(|unit| unit.len())).sum();
            if len <= PREFIX_LEN_MAX {
                let messages = units.iter().filter(|unit| syntax.is_sei(unit));
                self.prefix.extend(messages.map(|unit| unit.to_vec()));
            }
            return;
        };
        let prefix = std::mem::take(&mut self.prefix);
        let is_random_access =
            prefix.iter().map(Vec::as_slice).chain(units.iter().copied()).any(|unit| syntax.is_random_access(unit));
        let had_new_sets = std::mem::take(&mut self.has_new_sets);
        let has_sps = had_new_sets || own_sets.iter().any(|set| syntax.is_sps(set));
        let is_intra = self.starts_at_intra_frame(dts, units, KeyframeSigns { is_random_access, is_flagged, has_sps });
        let keyframe = is_random_access || is_intra || (is_flagged && syntax == Syntax::H265);
        if (self.sets.update(syntax, &own_sets, keyframe) || had_new_sets) && !self.is_announced() {
            self.announce(track, None, out);
        }
        // A viewer who starts at this frame knows only the sequence header.
        let is_known =
            |set: &&[u8]| own_sets.contains(set) || self.announced.iter().any(|known| known.sets.contains(set));
        let needs_sets = (keyframe || had_new_sets) && !self.sets.units().iter().all(is_known);
        let is_unchanged = is_normal(frame.data(), units) && !is_intra && !needs_sets && prefix.is_empty();
        let data = if is_unchanged {
            frame.shared_data()
        } else {
            let (head, slices) = units.split_at(first_slice);
            let is_replaced = |unit: &&[u8]| syntax.is_delimiter(unit) || (needs_sets && syntax.is_parameter_set(unit));
            let sets = if needs_sets { self.sets.units() } else { Vec::new() };
            let head = prefix.iter().map(Vec::as_slice).chain(head.iter().copied().filter(|unit| !is_replaced(unit)));
            let head = sets.iter().copied().chain(head).chain(is_intra.then_some(h264::IMMEDIATE_RECOVERY));
            h264::to_sample(head.chain(slices.iter().copied())).into()
        };
        let data = captions::move_before_slices(track.codec, &data).map_or(data, Bytes::from);
        out.push(match &self.announced {
            Some(known) => {
                Demuxed::Frame(self.maker.make(&track.with_config(known.record.clone()), (dts, pts), keyframe, data))
            }
            None => Demuxed::Unusable(frame.clone()),
        });
    }

    /// Whether an H.264 frame needs a recovery point, without which browsers do not start at it.
    fn starts_at_intra_frame(&mut self, dts: MediaTime, units: &[&[u8]], signs: KeyframeSigns) -> bool {
        if signs.is_random_access || self.syntax != Syntax::H264 {
            self.random_access = Some(RandomAccess { has_any: true, since: dts });
            return false;
        }
        let RandomAccess { has_any, since } =
            *self.random_access.get_or_insert(RandomAccess { has_any: false, since: dts });
        let is_wanted = signs.is_flagged || (signs.has_sps && !has_any) || (dts - since).abs() >= RANDOM_ACCESS_TIMEOUT;
        // The second field of an intra frame is usually predicted from the first.
        let mut slices = units.iter().filter_map(|unit| Some((self.syntax.starts_frame(unit)?, Nal::parse(unit))));
        is_wanted
            && slices.next() == Some((true, Some(Nal::ISlice)))
            && slices.take_while(|(starts, _)| !starts).all(|(_, nal)| nal == Some(Nal::ISlice))
    }
}
