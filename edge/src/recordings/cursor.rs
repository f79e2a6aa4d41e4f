//! Decides which segments in a node's playlist belong to a publish and are not captured yet. No I/O.

use crate::hls::{Listed, Window};

/// Allows for differing clocks, and for an encoder that sends its first seconds at once.
const SLACK_MS: u64 = 2_000;
/// A node keeps at least this much, so a shorter playlist has dropped nothing.
pub(super) const WINDOW_MS: u64 = 10_000;

/// What is known about a publish when its playlist is read.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Facts {
    /// How long it has lasted.
    pub(super) age_ms: u64,
    /// How much of that belongs to the recording, if known.
    pub(super) recorded_ms: Option<u64>,
    pub(super) ended: bool,
    /// Another publish follows it in the same playlist.
    pub(super) succeeded: bool,
    /// How long ago the recording was stopped, if the publish has continued since.
    pub(super) stopped_for_ms: u64,
}

#[derive(Debug, Clone, Copy, Default)]
pub(super) struct Cursor {
    /// The node's number of the next segment to capture.
    pub(super) next: Option<u64>,
    /// Lower numbers were captured when the stream was last on this node.
    pub(super) floor: u64,
    /// The playlist's last number when it was first read.
    initial_last: Option<u64>,
}

impl Cursor {
    /// The segments to capture, and whether some before them were missed.
    pub(super) fn select<'a>(&mut self, window: &'a Window, facts: Facts) -> (&'a [Listed], bool) {
        let Some(last) = window.segments.last().map(|segment| segment.number) else { return (&[], false) };
        // A node that has forgotten the stream counts from zero again.
        self.next = self.next.filter(|next| *next <= last + 1);
        if self.floor > last + 1 {
            self.floor = 0;
        }
        let index_of = |number| window.segments.partition_point(|segment| segment.number < number);
        let from = self.next.map_or(window.start.max(index_of(self.floor)), index_of);
        let segments = window.segments.get(from..).unwrap_or_default();
        let Some(first) = segments.first() else { return (&[], false) };
        let total_ms: u64 = segments.iter().map(|segment| segment.duration_ms).sum();
        let missed = if let Some(next) = self.next {
            first.number > next
        } else {
            // Until a publish has its first segment, the playlist is that of the previous broadcast.
            let unchanged = *self.initial_last.get_or_insert(last) == last;
            if unchanged && total_ms > facts.age_ms + SLACK_MS && !(facts.ended && first.number == 0) {
                return (&[], false);
            }
            let missed_start = |recorded_ms: u64| {
                let from_start = recorded_ms + SLACK_MS >= facts.age_ms;
                let too_short = total_ms >= WINDOW_MS && total_ms + 2 * first.duration_ms + SLACK_MS < recorded_ms;
                (from_start && !first.tagged) || too_short
            };
            from == 0 && first.number > 0 && facts.recorded_ms.is_some_and(missed_start)
        };
        let segments = without_last(segments, facts.stopped_for_ms);
        let own_tag = usize::from(self.next.is_none());
        let successor = segments.iter().skip(own_tag).position(|segment| facts.succeeded && segment.tagged);
        (successor.and_then(|index| segments.get(..index + own_tag)).unwrap_or(segments), missed)
    }
}

/// Leaves out the segments that may have begun within the last `ms` milliseconds.
fn without_last(mut segments: &[Listed], mut ms: u64) -> &[Listed] {
    while let [earlier @ .., last] = segments
        && last.duration_ms < ms
    {
        (segments, ms) = (earlier, ms - last.duration_ms);
    }
    segments
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::wire::m3u8::NodeName;
    use std::ops::Range;

    /// Selects from two-second segments, of which number `tagged` begins a publish.
    fn select(cursor: &mut Cursor, numbers: Range<u64>, tagged: u64, facts: Facts) -> (Vec<u64>, bool) {
        let name = NodeName::parse("0.ts").unwrap();
        let listed = |number| Listed {
            number,
            name: name.clone(),
            duration_ms: 2_000,
            tagged: number == tagged,
            discontinuity: false,
        };
        let start = numbers.clone().position(|number| number == tagged).unwrap_or(0);
        let window = Window { segments: numbers.map(listed).collect(), start };
        let (segments, missed) = cursor.select(&window, facts);
        (segments.iter().map(|segment| segment.number).collect(), missed)
    }

    fn facts(age_ms: u64, recorded_ms: u64) -> Facts {
        Facts { age_ms, recorded_ms: Some(recorded_ms), ..Facts::default() }
    }

    #[test]
    fn the_previous_broadcast_is_not_recorded() {
        let mut cursor = Cursor::default();
        assert_eq!(select(&mut cursor, 10..16, 0, facts(500, 500)), (vec![], false));
        assert_eq!(select(&mut cursor, 11..17, 16, facts(2_500, 2_500)), (vec![16], false));
    }

    #[test]
    fn a_start_is_missing_only_if_it_belonged_to_the_recording() {
        let missed = |numbers, facts| select(&mut Cursor::default(), numbers, 0, facts).1;
        assert!(!missed(0..3, facts(6_500, 6_500)));
        assert!(missed(1..8, facts(16_500, 16_500)));
        assert!(!missed(23..30, facts(60_000, 1_000)), "started during the broadcast");
        assert!(missed(23..30, facts(60_000, 40_000)));
    }

    #[test]
    fn a_stream_that_returns_to_a_node_is_not_captured_twice() {
        let returned =
            |numbers| select(&mut Cursor { floor: 2, ..Cursor::default() }, numbers, 0, facts(4_000, 4_000)).0;
        assert_eq!([returned(0..2), returned(0..3)], [vec![], vec![2]]);
        assert_eq!(returned(0..1), [0], "the node forgot the stream");
    }

    #[test]
    fn segments_that_began_after_the_stop_are_left_out() {
        let stopped =
            |stopped_for_ms| select(&mut Cursor::default(), 0..4, 0, Facts { stopped_for_ms, ..facts(8_000, 8_000) }).0;
        assert_eq!([stopped(1_000), stopped(5_000), stopped(60_000)], [vec![0, 1, 2, 3], vec![0, 1], vec![]]);
    }

    #[test]
    fn an_ended_publish_leaves_the_segments_of_its_successor() {
        let mut cursor = Cursor { next: Some(12), ..Cursor::default() };
        let ended = Facts { ended: true, succeeded: true, ..facts(30_000, 30_000) };
        assert_eq!(select(&mut cursor, 10..16, 14, ended), (vec![12, 13], false));
    }
}
