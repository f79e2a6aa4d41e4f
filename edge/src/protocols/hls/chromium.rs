//! Decides when a playlist request of Chromium's built-in player waits for the next segment. No I/O.
//!
//! When playback begins or resumes and that player has loaded every listed segment, it reloads the playlist. If no segment
//! is new, it fails for good. It sends no `_HLS_msn`, so the edge remembers what it has listed, and blocks on its behalf.

use crate::clients::sessions::Listed;
use media::{format::cmaf::Selection, hls::Layout};

/// Whether to wait for the segment after those in `current`. `previous` is what this edge last listed to the session.
pub(super) fn awaits_segment(layout: Layout, previous: Option<Listed>, current: Listed) -> bool {
    // The player starts each playlist at time 0, so a wait for one of several tracks would offset it against the others.
    if !matches!(current.variant.tracks, Selection::Stored | Selection::Muxed(_)) {
        return false;
    }
    match previous {
        Some(previous) => previous == current,
        // Another edge may have served the first request. Waiting for a long GOP would delay every start too much.
        None => !layout.whole_gops,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use media::hls::{Container, Variant};

    const SHORT: Layout = Layout::short(Container::Fmp4);
    const LONG: Layout = Layout { whole_gops: true, ..SHORT };

    fn listed(variant: Variant, next_sequence: u64) -> Listed {
        Listed { variant, next_sequence }
    }

    #[test]
    fn waits_only_if_the_player_may_have_every_segment() {
        let current = listed(Variant::ORIGINAL, 7);
        for layout in [SHORT, LONG] {
            assert!(awaits_segment(layout, Some(current), current));
            assert!(!awaits_segment(layout, Some(listed(Variant::ORIGINAL, 6)), current));
            assert!(!awaits_segment(layout, Some(listed(Variant::COPY, 7)), current));
        }
        assert!(awaits_segment(SHORT, None, current));
        assert!(!awaits_segment(LONG, None, current));
    }

    #[test]
    fn separate_tracks_never_wait() {
        for tracks in [Selection::Video, Selection::Audio(1)] {
            let current = listed(Variant { rendition: None, tracks }, 7);
            assert!(!awaits_segment(SHORT, None, current));
            assert!(!awaits_segment(SHORT, Some(current), current));
        }
    }
}
