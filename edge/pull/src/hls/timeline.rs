//! Removes discontinuities from tracks that have separate playlists, so that their frames can be merged.
//!
//! It goes by the timestamps, because servers omit the tag, or number discontinuities differently in each playlist.

use crate::ms;
use media::{MediaTime, TrackId};
use std::{collections::VecDeque, ops::RangeInclusive};

/// The steps between frames that are no discontinuity. Segments can be missing.
const STEPS: RangeInclusive<MediaTime> = ms(-700)..=ms(25_000);
/// A track that starts further from the others has a clock of its own.
const START_DISTANCE_MAX: MediaTime = ms(60_000);
const OFFERS_MAX: usize = 8;

#[derive(Debug)]
struct TrackTiming {
    id: TrackId,
    offset: MediaTime,
    newest: MediaTime,
    step: MediaTime,
    /// The offsets that other tracks chose at discontinuities which this one has not reached.
    offers: VecDeque<MediaTime>,
}

#[derive(Debug, Default)]
pub struct Timeline {
    tracks: Vec<TrackTiming>,
    start: Option<MediaTime>,
}

impl Timeline {
    /// `position` is the time that is being played.
    pub fn map(&mut self, id: TrackId, dts: MediaTime, position: Option<MediaTime>) -> MediaTime {
        let position = position.unwrap_or(*self.start.get_or_insert(dts));
        let is_current = |offset: &MediaTime| (dts + *offset - position).abs() <= START_DISTANCE_MAX;
        let shared = self.tracks.first().map(|first| first.offset).filter(is_current);
        // After an outage, a track starts anew.
        let is_known = |track: &&mut TrackTiming| track.id == id && position - track.newest <= *STEPS.end();
        let Some(track) = self.tracks.iter_mut().find(is_known) else {
            let offset = shared.unwrap_or(position - dts);
            self.tracks.retain(|track| track.id != id);
            self.tracks.push(TrackTiming { id, offset, newest: dts + offset, step: ms(1), offers: VecDeque::new() });
            return dts + offset;
        };
        let step = |offset| dts + offset - track.newest;
        let candidates = std::iter::once(track.offset).chain(track.offers.iter().copied()).enumerate();
        let best = candidates
            .filter(|(_, offset)| STEPS.contains(&step(*offset)))
            .min_by_key(|(_, offset)| step(*offset).abs());
        let (passed, offset) = best.unwrap_or((0, track.newest + track.step - dts));
        track.offset = offset;
        track.step = step(offset).clamp(ms(1), ms(1_000));
        track.newest = dts + offset;
        track.offers.drain(..passed);
        if best.is_none() {
            // This track is the first to cross the discontinuity, so it offers its new offset to the others.
            for other in self.tracks.iter_mut().filter(|other| other.id != id) {
                other.offers.push_back(offset);
                other.offers.drain(..other.offers.len().saturating_sub(OFFERS_MAX));
            }
        }
        dts + offset
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn tracks_stay_in_sync_when_one_is_two_discontinuities_ahead() {
        let mut timeline = Timeline::default();
        let times = [1_000_000, 1_000_100, 0, 100, 500_000, 502_100];
        timeline.map(TrackId::VIDEO, ms(999_900), None);
        timeline.map(TrackId::AUDIO, ms(999_930), None);
        let video = times.map(|time| timeline.map(TrackId::VIDEO, ms(time), None).millis() - 1_000_000);
        let audio =
            times.map(|time| timeline.map(TrackId::AUDIO, ms(time + time / 100_000), None).millis() - 1_000_000);
        assert_eq!((video, audio), ([0, 100, 200, 300, 400, 2_500], [10, 110, 200, 300, 405, 2_505]));
    }
}
