//! Finds where two sequences of frames overlap, by their content.
//!
//! If they overlap, the last frame of one is somewhere in the other. Each frame with that fingerprint gives a candidate
//! for the offset between them, which holds if all frames that then coincide are equal.

use crate::{Frame, MediaTime, Payload, TrackId, time::ms};

/// Media nodes round the timestamp of one frame differently.
pub(crate) const ROUNDING: MediaTime = ms(5);
/// How many of the newest frames of each sequence are compared.
const FRAMES_MAX: usize = 1_024;
/// How many alignments are verified. Only repeating content has more than one.
const CANDIDATES_MAX: usize = 16;

/// A frame that both the known and the new sequence have. It is the last frame of at least one of them.
pub(crate) struct Overlap<'a, P> {
    pub(crate) known: &'a Frame<P>,
    pub(crate) new: &'a Frame<P>,
    /// The new sequence reaches the end of the known one.
    pub(crate) caught_up: bool,
    /// No other alignment was possible. Still images and silence have many.
    pub(crate) unique: bool,
    /// How many frames the sequences have in common.
    pub(crate) len: usize,
}

impl<P> Overlap<'_, P> {
    /// What turns new timestamps into known ones.
    pub(crate) fn offset(&self) -> MediaTime {
        self.known.dts - self.new.dts
    }
}

type Fingerprinted<'a, P> = (u64, &'a Frame<P>);

/// Two frames that have the same fingerprint.
struct Candidate<'a, P> {
    known: &'a Frame<P>,
    new: &'a Frame<P>,
    caught_up: bool,
}

fn fingerprints<'a, P: Payload>(frames: impl DoubleEndedIterator<Item = &'a Frame<P>>) -> Vec<Fingerprinted<'a, P>> {
    let newest = frames.rev().filter_map(|frame| Some((frame.payload.fingerprint()?, frame)));
    let mut all: Vec<_> = newest.take(FRAMES_MAX).collect();
    all.reverse();
    all.sort_by_key(|(_, frame)| frame.dts);
    all.dedup_by_key(|(fingerprint, frame)| (*fingerprint, frame.dts));
    all
}

/// The alignment of one track's frames without a contradiction whose offset is nearest to `estimate`.
pub(crate) fn find<'a, P: Payload>(
    known: impl DoubleEndedIterator<Item = &'a Frame<P>>,
    new: impl DoubleEndedIterator<Item = &'a Frame<P>>,
    estimate: MediaTime,
) -> Option<Overlap<'a, P>> {
    let known = fingerprints(known);
    let new = fingerprints(new);
    let (&(known_fingerprint, last_known), earlier_known) = known.split_last()?;
    let &(new_fingerprint, last_new) = new.last()?;
    let mut candidates = Vec::new();
    for &(fingerprint, frame) in &new {
        if fingerprint == known_fingerprint {
            candidates.push(Candidate { known: last_known, new: frame, caught_up: true });
        }
    }
    for &(fingerprint, frame) in earlier_known {
        if fingerprint == new_fingerprint {
            candidates.push(Candidate { known: frame, new: last_new, caught_up: false });
        }
    }
    candidates.sort_by_key(|candidate| (candidate.known.dts - candidate.new.dts - estimate).abs());
    let unique = candidates.len() == 1;
    candidates.into_iter().take(CANDIDATES_MAX).find_map(|candidate| {
        let len = common_frames(&known, &new, candidate.known.dts - candidate.new.dts)?;
        Some(Overlap { known: candidate.known, new: candidate.new, caught_up: candidate.caught_up, unique, len })
    })
}

/// `None` if the sequences have different frames at the same time. Either may have lost frames.
///
/// They may differ before a common keyframe, because the known one can have been joined to earlier media there.
fn common_frames<P>(known: &[Fingerprinted<'_, P>], new: &[Fingerprinted<'_, P>], offset: MediaTime) -> Option<usize> {
    let mut count = 0;
    let mut has_common_keyframe = false;
    for (fingerprint, frame) in new.iter().rev() {
        let start = known.partition_point(|(_, known)| known.dts < frame.dts + offset - ROUNDING);
        let end = known.partition_point(|(_, known)| known.dts <= frame.dts + offset + ROUNDING);
        let simultaneous = known.get(start..end)?;
        if simultaneous.iter().any(|(known, _)| known == fingerprint) {
            count += 1;
            has_common_keyframe |= frame.keyframe && frame.track == TrackId::VIDEO;
        } else if !simultaneous.is_empty() {
            return has_common_keyframe.then_some(count);
        }
    }
    Some(count)
}
