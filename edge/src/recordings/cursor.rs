//! Decides which segments of a stream's live window belong to a recording, without I/O.
//!
//! A recording starts at a keyframe shortly before it was requested, and ends with the segment of its stop. After a
//! rollover, the next one starts exactly where the previous one ends.

use crate::protocols::hls::PREROLL_MS;
use proto::internal::RecordingBounds;

/// A publish and the recording that it starts are timed by different clocks.
const CLOCK_SKEW_MS: u64 = 500;
/// How long after its start a publish may take to deliver media.
const FIRST_FRAME_TIMEOUT_MS: u64 = 6_000;
/// A rollover waits this long for a keyframe. Streams with intra refresh have none.
const KEYFRAME_TIMEOUT_MS: u64 = 300_000;

/// A segment of the live window, without its media.
#[derive(Debug, Clone, Copy)]
pub(super) struct Listed {
    pub(super) run: u32,
    pub(super) sequence: u64,
    pub(super) epoch: u64,
    pub(super) unix_ms: u64,
    pub(super) independent: bool,
}

impl Listed {
    /// The sequence alone can step back: an edge that cannot reach the packager makes its own window until it can.
    pub(super) const fn order(&self) -> (u64, u64, u64) {
        (self.epoch, self.unix_ms, self.sequence)
    }
}

/// All times are Unix milliseconds.
#[derive(Debug, Clone, Default)]
pub(super) struct Cursor {
    /// When this edge took the recording.
    pub(super) leased_ms: u64,
    pub(super) started_ms: u64,
    pub(super) stopped_ms: Option<u64>,
    pub(super) bounds: RecordingBounds,
    /// This publish ended before the stop, even if its dates are later because the encoder sent faster than real time.
    pub(super) ended_epoch: Option<u64>,
    /// The date from which this edge has held its publishers' segments. Their epoch may be below that of their claim,
    /// which control-api wrote afterwards.
    pub(super) held_from_ms: Option<u64>,
    /// The epoch and start of the newest publish.
    newest: Option<(u64, u64)>,
    /// The epoch that was live when the recording started, if this edge has seen its placement.
    first_epoch: Option<u64>,
    /// The segment that was captured last.
    pub(super) last: Option<Listed>,
}

impl Cursor {
    pub(super) fn new(now_ms: u64) -> Self {
        Self { leased_ms: now_ms, started_ms: now_ms, ..Self::default() }
    }

    pub(super) fn observe_publish(&mut self, epoch: u64, since_ms: u64) {
        self.newest = self.newest.max(Some((epoch, since_ms)));
        if since_ms <= self.started_ms + CLOCK_SKEW_MS {
            self.first_epoch = self.first_epoch.max(Some(epoch));
        }
    }

    pub(super) fn has_passed(&self, segment: &Listed) -> bool {
        self.last.is_some_and(|last| segment.order() <= last.order())
    }

    /// The index of the segment to capture next.
    pub(super) fn next(&self, window: &[Listed]) -> Option<usize> {
        let index = match self.last {
            Some(_) => window.iter().position(|next| !self.has_passed(next))?,
            None => self.first(window)?,
        };
        if self.is_after_stop(window.get(index)?) { None } else { Some(index) }
    }

    /// The oldest keyframe of the preroll. Without one, as for an edge that takes over, it is the oldest segment of the recording.
    fn first(&self, window: &[Listed]) -> Option<usize> {
        if self.bounds.continues {
            return window.iter().position(|segment| segment.unix_ms >= self.started_ms);
        }
        if self.newest.is_none() && self.stopped_ms.is_none() {
            return None;
        }
        let after_start = window.iter().find(|segment| segment.unix_ms >= self.started_ms);
        let epoch = self.first_epoch.or(after_start.map(|segment| segment.epoch))?;
        let is_held = |segment: &Listed| self.held_from_ms.is_some_and(|from_ms| segment.unix_ms >= from_ms);
        let belongs = |segment: &Listed| {
            (segment.epoch >= epoch || is_held(segment)) && segment.unix_ms + PREROLL_MS >= self.started_ms
        };
        let is_preroll = |segment: &Listed| belongs(segment) && segment.unix_ms <= self.started_ms;
        let keyframe = window.iter().position(|segment| is_preroll(segment) && segment.independent);
        keyframe.or_else(|| window.iter().rposition(is_preroll)).or_else(|| window.iter().position(belongs))
    }

    /// A recording that is stopped before its publish has delivered a frame still gets the first segment.
    pub(super) fn is_after_stop(&self, segment: &Listed) -> bool {
        if self.bounds.next.is_some() {
            return self.stopped_ms.is_some_and(|stopped_ms| segment.unix_ms >= stopped_ms);
        }
        let is_first = self.last.is_none()
            && self.first_epoch == Some(segment.epoch)
            && segment.unix_ms < self.started_ms + FIRST_FRAME_TIMEOUT_MS;
        !is_first
            && Some(segment.epoch) > self.ended_epoch
            && self.stopped_ms.is_some_and(|stopped_ms| segment.unix_ms >= stopped_ms)
    }

    /// Whether the next recording should start with this segment. One that ended before the lease may have been saved by the previous edge.
    pub(super) fn is_cut(&self, segment: &Listed, duration_ms: u64) -> bool {
        let delay_ms = if segment.independent { 0 } else { KEYFRAME_TIMEOUT_MS };
        self.stopped_ms.is_none()
            && self.bounds.rollover_ms.is_some_and(|due_ms| segment.unix_ms >= due_ms + delay_ms)
            && self.last.is_some_and(|last| last.unix_ms < segment.unix_ms)
            && segment.unix_ms + duration_ms > self.leased_ms
    }

    /// Whether this edge missed media of the recording right before the segment.
    pub(super) fn follows_loss(&self, segment: &Listed) -> bool {
        let since_ms = self.newest.filter(|(epoch, _)| *epoch == segment.epoch).map_or(0, |(_, since_ms)| since_ms);
        let expected_ms = since_ms.max(self.started_ms) + FIRST_FRAME_TIMEOUT_MS;
        match self.last {
            Some(last) if last.sequence + 1 == segment.sequence => false,
            // A twin has resumed before the point that the replaced packager reached.
            Some(last) if last.run == segment.run && last.sequence >= segment.sequence => false,
            Some(last) => last.run == segment.run || segment.unix_ms > expected_ms,
            None if self.bounds.continues => segment.unix_ms > self.started_ms,
            None => segment.unix_ms.min(self.leased_ms) > expected_ms,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::ops::Range;

    /// Segment `n` starts at second `2n`, and every fifth starts with a keyframe.
    fn window(epoch: u64, sequences: Range<u64>) -> Vec<Listed> {
        let listed =
            |sequence| Listed { run: 1, sequence, epoch, unix_ms: sequence * 2_000, independent: sequence % 5 == 0 };
        sequences.map(listed).collect()
    }

    fn started(second: u64, epoch: u64, live_since: u64) -> Cursor {
        let mut cursor = Cursor::new(second * 1_000);
        cursor.observe_publish(epoch, live_since * 1_000);
        cursor
    }

    /// The captured sequences, and whether a loss was noticed.
    fn capture(cursor: &mut Cursor, window: &[Listed]) -> (Vec<u64>, bool) {
        let mut sequences = Vec::new();
        let mut loss = false;
        while let Some(index) = cursor.next(window) {
            sequences.push(window[index].sequence);
            loss |= cursor.follows_loss(&window[index]);
            cursor.last = Some(window[index]);
        }
        (sequences, loss)
    }

    #[test]
    fn a_recording_starts_at_the_oldest_keyframe_of_the_preroll() {
        assert_eq!(capture(&mut started(100, 1, 0), &window(1, 30..50)), (Vec::from_iter(40..50), false));
        assert_eq!(capture(&mut started(95, 1, 0), &window(1, 46..50)).0, [47, 48, 49], "there is no keyframe");
    }

    #[test]
    fn a_rollover_gives_each_segment_to_one_recording() {
        let window = window(1, 0..14);
        let mut first = started(0, 1, 0);
        first.bounds.rollover_ms = Some(11_000);
        capture(&mut first, &window[..1]);
        let cut = window.iter().find(|segment| first.is_cut(segment, 2_000)).unwrap().unix_ms;
        first.bounds.next = Some(proto::RecordingId::from_bytes([1; 16]));
        first.stopped_ms = Some(cut);
        first.ended_epoch = Some(1);
        assert_eq!(capture(&mut first, &window), (Vec::from_iter(1..10), false));
        let mut second = Cursor::new(cut);
        second.bounds.continues = true;
        assert_eq!(capture(&mut second.clone(), &window), (Vec::from_iter(10..14), false));
        assert_eq!(capture(&mut second, &window[11..]), (Vec::from_iter(11..14), true));
    }

    #[test]
    fn the_previous_broadcast_is_not_recorded() {
        let both = [window(1, 0..9), window(2, 10..12)].concat();
        for mut cursor in
            [started(19, 2, 19), started(19, 3, 30), Cursor { stopped_ms: Some(30_000), ..Cursor::new(19_000) }]
        {
            assert_eq!(capture(&mut cursor, &both[..9]), (vec![], false));
            assert_eq!(capture(&mut cursor, &both), (vec![10, 11], false));
        }
    }

    #[test]
    fn a_held_start_is_recorded_although_its_claim_got_a_later_epoch() {
        let both = [window(1, 0..40), window(7, 40..42)].concat();
        let late = Cursor { leased_ms: 84_000, ..started(20, 7, 20) };
        assert_eq!(capture(&mut late.clone(), &both), (vec![40, 41], true));
        assert_eq!(capture(&mut Cursor { held_from_ms: Some(20_000), ..late }, &both), (Vec::from_iter(10..42), false));
    }

    #[test]
    fn a_successor_takes_the_whole_window_and_marks_what_it_missed() {
        let mut cursor = Cursor { leased_ms: 100_000, ..started(0, 1, 0) };
        assert_eq!(capture(&mut cursor, &window(1, 43..46)), (vec![43, 44, 45], true));
        assert_eq!(capture(&mut cursor, &window(1, 44..47)), (vec![46], false));
        cursor.observe_publish(2, 100_000);
        assert_eq!(capture(&mut cursor, &window(2, 50..51)), (vec![50], true));
    }

    #[test]
    fn a_slow_encoder_and_a_new_window_after_a_reconnect_are_no_loss() {
        let mut cursor = started(0, 1, 0);
        assert_eq!(capture(&mut cursor, &window(1, 10..11)), (vec![10], false));
        cursor.observe_publish(2, 39_000);
        assert_eq!(capture(&mut cursor, &[Listed { run: 2, ..window(2, 20..21)[0] }]), (vec![20], false));
    }

    #[test]
    fn capturing_continues_in_a_window_with_lower_numbers() {
        let mut cursor = started(0, 1, 0);
        capture(&mut cursor, &[Listed { run: 2, sequence: 900, ..window(1, 5..6)[0] }]);
        assert_eq!(capture(&mut cursor, &window(1, 3..8)).0, [6, 7]);
    }

    #[test]
    fn a_recording_ends_with_the_segment_of_its_stop() {
        let stopped = |ms, window: &[_]| capture(&mut Cursor { stopped_ms: Some(ms), ..started(0, 1, 0) }, window).0;
        assert_eq!(stopped(5_000, &window(1, 0..9)), [0, 1, 2]);
        assert_eq!(stopped(100, &window(1, 1..9)), [1], "stopped before the first frame");
        assert!(stopped(100, &window(2, 1..9)).is_empty() && stopped(100, &window(1, 5..9)).is_empty());
    }
}
