//! Finds the segments of a reloaded playlist that are new.

use super::{MediaPlaylist, Segment};
use std::time::Duration;

/// A live playlist is joined this many segments before its end (RFC 8216, section 6.3.3).
const HOLD_BACK: u16 = 3;

#[derive(Debug, Default)]
pub struct Cursor {
    last: Option<Segment>,
}

impl Cursor {
    /// The segments to fetch, and whether they continue the previous one.
    pub fn due<'a>(&self, playlist: &'a MediaPlaylist) -> (&'a [Segment], bool) {
        let segments = &playlist.segments;
        let next = self.next(&playlist.segments);
        let start = if playlist.has_ended { 0 } else { segments.len().saturating_sub(HOLD_BACK.into()) };
        (segments.get(next.unwrap_or(start)..).unwrap_or_default(), next.is_some())
    }

    fn next(&self, segments: &[Segment]) -> Option<usize> {
        let last = self.last.as_ref()?;
        let first = segments.first()?.number;
        let is_last =
            |segment: &Segment| (&segment.media.uri, segment.media.range) == (&last.media.uri, last.media.range);
        let index = usize::try_from(last.number.saturating_add(1).checked_sub(first)?).ok()?;
        // Some servers never advance the media sequence.
        if first == 0
            && !segments.get(index - 1).is_some_and(is_last)
            && let Some(at) = segments.iter().position(is_last)
        {
            return Some(at + 1);
        }
        // A cache may have an older playlist. One that is far behind comes from a server that has restarted.
        (index <= segments.len() + usize::from(HOLD_BACK)).then_some(index)
    }

    pub fn pass(&mut self, segment: &Segment) {
        self.last = Some(segment.clone());
    }
}

impl MediaPlaylist {
    /// A stream that has only just begun is held back as far as any other, or it would stall before each segment.
    pub fn start_delay(&self) -> Duration {
        if self.has_ended {
            return Duration::ZERO;
        }
        let present = self.segments.iter().filter(|segment| !segment.is_gap).count();
        (present..HOLD_BACK.into()).map(|_| self.target_duration).sum()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_playlist_is_joined_near_its_end_and_again_after_a_restart_or_a_long_stall() {
        let segment = |number| Segment { number, ..Segment::default() };
        let live = MediaPlaylist { segments: (100..106).map(segment).collect(), ..MediaPlaylist::default() };
        let count = |last: Option<u64>| Cursor { last: last.map(segment) }.due(&live).0.len();
        assert_eq!([None, Some(99), Some(100), Some(106), Some(50), Some(900)].map(count), [3, 6, 5, 0, 3, 3]);
        assert_eq!(Cursor::default().due(&MediaPlaylist { has_ended: true, ..live }).0.len(), 6);
    }
}
