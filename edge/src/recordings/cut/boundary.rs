//! Decides which frames at the start and at the end of a cut are copied, encoded again or lost, without I/O.
//!
//! A frame within the cut may refer to one outside it. If such frames can be encoded again, the boundary is *exact*.
//! Otherwise it moves *inward*, and they are lost. Times are media timestamps in milliseconds.

use media::format::cmaf::{Picture, Timing};
use std::ops::RangeInclusive;

/// What one job may have to decode.
const INPUT_BYTES_MAX: usize = 48 * 1024 * 1024;
const INPUT_FRAMES_MAX: usize = 4_096;

/// A frame and the index of its segment. Lists of them are in decoding order.
pub(super) type Located = (usize, Picture);

/// Whether frames may be encoded again.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Reencoding {
    Allowed,
    Forbidden,
}

/// A frame that is encoded again.
#[derive(Debug, Clone)]
pub(super) struct Slot {
    /// The segment that gets it.
    pub(super) index: usize,
    pub(super) timing: Timing,
    /// The segments that decode it.
    pub(super) inputs: RangeInclusive<usize>,
}

#[derive(Debug, Clone)]
pub(super) struct Boundary {
    /// Where the cut really is.
    pub(super) time: i64,
    /// Video is copied from this decode time on, or up to it.
    pub(super) dts: i64,
    pub(super) slots: Vec<Slot>,
    pub(super) is_inward: bool,
}

impl Boundary {
    const fn exact(time: i64, dts: i64, slots: Vec<Slot>) -> Self {
        Self { time, dts, slots, is_inward: false }
    }

    const fn inward(time: i64, dts: i64) -> Self {
        Self { time, dts, slots: Vec::new(), is_inward: true }
    }

    /// `is_final` if no further frame continues these. `None` if playback can start only at a later keyframe.
    pub(super) fn start(pictures: &[Located], from: i64, is_final: bool, reencoding: Reencoding) -> Option<Self> {
        let next = pictures.iter().position(|(_, picture)| picture.keyframe && picture.timing.pts >= from);
        let (before, rest) = pictures.split_at(next.unwrap_or(pictures.len()));
        let keyframe = rest.first().map(|(_, picture)| picture);
        if keyframe.is_none() && !is_final && !pictures.is_empty() {
            return None;
        }
        let dts = keyframe.map_or(i64::MAX, |keyframe| keyframe.timing.dts);
        let needed = from..keyframe.map_or(i64::MAX, |keyframe| keyframe.timing.pts);
        if !pictures.iter().any(|(_, picture)| needed.contains(&picture.timing.pts)) {
            return Some(Self::exact(from, dts, Vec::new()));
        }
        if reencoding == Reencoding::Allowed
            && keyframe.is_none_or(|keyframe| keyframe.resets_decoder)
            && let Some(start) = before.iter().rposition(|(_, picture)| picture.keyframe)
            && let Some(gop) = before.get(start..)
            && can_encode(gop)
        {
            return Some(Self::exact(from, dts, slots(gop, 0, |pts| pts >= from)));
        }
        keyframe.map(|keyframe| Self::inward(keyframe.timing.pts, dts))
    }

    /// Any start of the decoding order can be decoded, so only the B-frames that refer to a frame beyond the end need an encoder.
    pub(super) fn end(pictures: &[Located], to: i64, reencoding: Reencoding) -> Self {
        let Some(Copied { count, first_lost }) = copied(pictures, to) else {
            return Self::exact(to, i64::MAX, Vec::new());
        };
        let (kept, rest) = pictures.split_at(count);
        let dts = rest.first().map_or(i64::MAX, |(_, picture)| picture.timing.dts);
        if first_lost >= to {
            return Self::exact(to, dts, Vec::new());
        }
        if reencoding == Reencoding::Allowed
            && let Some(start) = kept.iter().rposition(|(_, picture)| picture.keyframe)
            && let Some(gop) = pictures.get(start..)
            && can_encode(gop)
        {
            return Self::exact(to, dts, slots(gop, count - start, |pts| pts < to));
        }
        Self::inward(first_lost, dts)
    }
}

/// The frames before the end of a cut that need no encoder.
struct Copied {
    count: usize,
    /// When the first of the other frames is shown.
    first_lost: i64,
}

/// The frames that play without a hole before `to`. `None` if all do.
fn copied(pictures: &[Located], to: i64) -> Option<Copied> {
    let first_outside = pictures.iter().position(|(_, picture)| picture.timing.pts >= to)?;
    let mut earliest = i64::MAX;
    let mut found = Copied { count: pictures.len(), first_lost: i64::MAX };
    for (count, (_, picture)) in pictures.iter().enumerate().rev() {
        earliest = earliest.min(picture.timing.pts);
        if count >= first_outside || picture.timing.pts > found.first_lost {
            found = Copied { count, first_lost: earliest };
        }
    }
    Some(found)
}

fn can_encode(gop: &[Located]) -> bool {
    gop.first().is_some_and(|(_, picture)| picture.resets_decoder)
        && gop.len() <= INPUT_FRAMES_MAX
        && gop.iter().map(|(_, picture)| picture.size).sum::<usize>() <= INPUT_BYTES_MAX
}

/// The encoder does not reorder, so the nth frame to be shown takes the nth decode time. That keeps both rising across the copied frames.
fn slots(gop: &[Located], skipped: usize, is_inside: impl Fn(i64) -> bool) -> Vec<Slot> {
    let first = gop.first().map_or(0, |(index, _)| *index);
    let decoded = gop.iter().skip(skipped);
    let mut shown = Vec::from_iter(decoded.clone());
    shown.sort_by_key(|(_, picture)| picture.timing.pts);
    let slot = |((index, place), (source, picture)): (&Located, &Located)| Slot {
        index: *index,
        timing: Timing { pts: picture.timing.pts, ..place.timing },
        inputs: first..=*source,
    };
    decoded.zip(shown).map(slot).filter(|slot| is_inside(slot.timing.pts)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::{prelude::*, test_runner::RngSeed};

    /// Two GOPs of nine frames in B-pyramids, which are shown from time 2 on.
    fn pictures() -> Vec<Located> {
        let order = [0, 4, 2, 1, 3, 8, 6, 5, 7];
        let picture = |(dts, shown): (i64, i64)| {
            let timing = Timing { dts, pts: shown + 2, duration: 1 };
            (0, Picture { timing, keyframe: shown % 9 == 0, resets_decoder: shown % 9 == 0, size: 1 })
        };
        (0..).zip(order.into_iter().chain(order.map(|shown| shown + 9))).map(picture).collect()
    }

    /// The presentation times of the copied frames and the slots.
    fn shown(boundary: &Boundary, is_copied: impl Fn(Timing) -> bool) -> Vec<i64> {
        let copied = pictures().into_iter().map(|(_, picture)| picture.timing).filter(|timing| is_copied(*timing));
        let all = copied.chain(boundary.slots.iter().map(|slot| slot.timing));
        let mut times =
            Vec::from_iter(all.inspect(|timing| assert!(timing.dts <= timing.pts)).map(|timing| timing.pts));
        times.sort_unstable();
        times
    }

    #[test]
    fn a_cut_on_a_keyframe_needs_no_encoder() {
        let start = Boundary::start(&pictures(), 11, false, Reencoding::Allowed).unwrap();
        let end = Boundary::end(&pictures(), 11, Reencoding::Allowed);
        assert!([start, end].iter().all(|it| it.slots.is_empty() && !it.is_inward && it.dts == 9));
    }

    proptest! {
        #![proptest_config(ProptestConfig { rng_seed: RngSeed::Fixed(1), ..ProptestConfig::default() })]

        #[test]
        fn a_cut_shows_what_it_reports_and_never_more_than_asked(time in 2_i64..=20, may_encode: bool) {
            let reencoding = if may_encode { Reencoding::Allowed } else { Reencoding::Forbidden };
            let end = Boundary::end(&pictures(), time, reencoding);
            prop_assert_eq!(shown(&end, |timing| timing.dts < end.dts), Vec::from_iter(2..end.time));
            prop_assert!(end.time <= time && end.is_inward == (end.time < time) && !(end.is_inward && may_encode));
            let Some(start) = Boundary::start(&pictures(), time, true, reencoding) else {
                prop_assert!(time > 11 && !may_encode);
                return Ok(());
            };
            prop_assert_eq!(shown(&start, |timing| timing.dts >= start.dts), Vec::from_iter(start.time..20));
            prop_assert!(start.time >= time && start.is_inward == (start.time > time) && !(start.is_inward && may_encode));
        }
    }
}
