//! Turns a source's timestamps into one continuous timeline.
//!
//! Sources wrap, jump, and restart when an encoder reconnects. The first track to cross such a discontinuity chooses a new offset. If the tracks
//! share a clock, the other track adopts that offset when it crosses too, which keeps audio and video in sync.

mod follower;

use crate::{MediaTime, PerTrack, TrackId, TrackKind, time::ms};
use follower::Follower;
use std::{collections::BTreeMap, time::Duration};

/// An RTMP source that starts later than this is moved here, which leaves room for a second track that starts earlier.
const START_MAX: MediaTime = ms(1_000);
/// Assumed until a track has two frames.
const FRAME_DURATION_DEFAULT: MediaTime = ms(20);
/// The least distance between two frames, which every container can express.
pub(crate) const STEP_MIN: MediaTime = ms(1);
/// Tracks that are further apart than this do not share a clock.
const SKEW_MAX: MediaTime = ms(10_000);
/// A track without a frame for this long has paused.
const PAUSE: MediaTime = ms(1_000);
/// After this long without a frame of any track, the source may be another encoder.
const OUTAGE: Duration = Duration::from_millis(500);

/// How a source delivers its timestamps.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Transport {
    /// Decode timestamps of one clock, as ingest has them for every protocol. A discontinuity leaves no gap, and the result starts near zero
    /// and never decreases within a track.
    #[default]
    Rtmp,
    /// Stored segments, which have no arrival times. A discontinuity leaves no gap, and timestamps before the first one are unchanged.
    MpegTs,
    /// Presentation timestamps with a clock per track. Receivers play in real time, so a discontinuity becomes the time that has passed.
    Rtp,
}

/// The steps between two frames of a track that are not discontinuities.
struct Tolerance {
    /// Jitter and B-frames step back by up to this.
    backward: MediaTime,
    /// Ordinary frame spacing. A PES packet holds many audio frames.
    frame: MediaTime,
    /// The excess over the time that has passed. Encoders drop frames under congestion, and deliver the rest in bursts.
    gap: MediaTime,
}

impl Transport {
    const fn tolerance(self) -> Tolerance {
        match self {
            Self::Rtmp => Tolerance { backward: ms(500), frame: ms(250), gap: ms(3_000) },
            Self::MpegTs => Tolerance { backward: ms(500), frame: ms(500), gap: ms(10_000) },
            Self::Rtp => Tolerance { backward: ms(999), frame: ms(250), gap: ms(10_000) },
        }
    }

    /// The time after which timestamps wrap. Earlier wraps, such as that of SRS after 31 bits, are handled as jumps.
    pub(crate) const fn period(self, track: TrackKind) -> MediaTime {
        match self {
            Self::Rtmp => ms(1 << 32),
            Self::MpegTs => MediaTime::from_ticks(1 << 33, 90_000),
            Self::Rtp => MediaTime::from_ticks(1 << 32, track.clock_rate()),
        }
    }
}

/// A track's previous frame.
#[derive(Debug, Clone, Copy)]
struct Previous {
    /// What was added to its timestamp.
    offset: MediaTime,
    /// The number of jumps when that offset was chosen.
    generation: u64,
    /// Its timestamp plus that offset. `mapped` is later where the track would otherwise have stepped back.
    unclamped: MediaTime,
    mapped: MediaTime,
    duration: Option<MediaTime>,
    arrival: Duration,
    /// The other track has resumed after an outage, and decided for both.
    must_adopt: bool,
}

impl Previous {
    fn duration(&self) -> MediaTime {
        self.duration.unwrap_or(FRAME_DURATION_DEFAULT)
    }

    fn elapsed(&self, now: Duration) -> MediaTime {
        now.saturating_sub(self.arrival).into()
    }

    fn is_silent(&self, now: Duration) -> bool {
        now.saturating_sub(self.arrival) >= OUTAGE
    }
}

/// Which offset a frame gets.
enum Choice {
    /// That of the track's previous frame.
    Keep,
    /// The newest one, which the other track chose.
    Adopt,
    /// A new one that moves the frame here.
    Rebase(MediaTime),
}

/// Maps the timestamps of one source.
#[derive(Debug, Default)]
pub struct Timeline {
    transport: Transport,
    tracks: PerTrack<Option<Previous>>,
    /// Renditions and languages, which take the offset of the main track of their kind.
    followers: BTreeMap<TrackId, Follower>,
    /// The newest offset of either track.
    offset: Option<MediaTime>,
    jumps: u64,
    /// The tracks turned out to have separate clocks, so neither adopts the other's offset.
    independent: bool,
}

impl Timeline {
    pub fn new(transport: Transport) -> Self {
        Self { transport, ..Self::default() }
    }

    /// Maps the timestamp of a frame that arrived at `now`.
    pub fn map(&mut self, now: Duration, track: TrackKind, timestamp: MediaTime) -> MediaTime {
        if let Some(start) = self.start_with_new_track(now, track, timestamp) {
            return self.apply(now, track, timestamp, &Choice::Rebase(start));
        }
        let choice = match self.tracks[track] {
            None => self.choose_first(track, timestamp),
            Some(previous) if self.transport == Transport::Rtp => {
                self.choose_by_arrival(&previous, now, track, timestamp)
            }
            Some(previous) => self.choose_with_other_track(&previous, now, track, timestamp),
        };
        self.apply(now, track, timestamp, &choice)
    }

    /// Maps a frame that is known to follow a discontinuity: to the track's position plus the time that has passed.
    pub fn resume(&mut self, now: Duration, track: TrackKind, timestamp: MediaTime) -> MediaTime {
        let elapsed = self.tracks[track].map_or(MediaTime::ZERO, |previous| previous.elapsed(now));
        self.advance(now, track, timestamp, elapsed)
    }

    /// Maps a frame to `step` after the track's position.
    pub(crate) fn advance(
        &mut self,
        now: Duration,
        track: TrackKind,
        timestamp: MediaTime,
        step: MediaTime,
    ) -> MediaTime {
        let target = match self.position(track) {
            Some(position) => position + step.max(STEP_MIN),
            None => timestamp,
        };
        self.apply(now, track, timestamp, &Choice::Rebase(target))
    }

    /// Announces frames whose clock is unrelated to the earlier ones. They will follow as closely as possible without overlap in any track.
    pub fn append(&mut self, frames: impl IntoIterator<Item = (TrackKind, MediaTime)>) {
        // An empty timeline starts late enough for a track that lags.
        let end = self.end().unwrap_or(SKEW_MAX);
        let mut first = None;
        let offsets = frames.into_iter().filter_map(|(track, timestamp)| {
            let first = *first.get_or_insert(timestamp);
            let timestamp = timestamp.unwrap_near(first, self.transport.period(track));
            if (timestamp - first).abs() > SKEW_MAX {
                return None;
            }
            let start = match self.track_end(track) {
                Some(own_end) if end - own_end <= PAUSE => own_end,
                _ => end,
            };
            Some(start - timestamp)
        });
        let Some(offset) = offsets.max() else { return };
        self.offset = Some(offset);
        self.independent = false;
        for previous in [&mut self.tracks.audio, &mut self.tracks.video].into_iter().flatten() {
            previous.offset = offset;
            previous.generation = self.jumps;
        }
    }

    /// Applies the track's current offset without advancing, as for a retransmission or a sender report.
    pub(crate) fn peek(&self, track: TrackKind, timestamp: MediaTime) -> MediaTime {
        let Some(previous) = &self.tracks[track] else { return timestamp };
        let shifted = timestamp + previous.offset;
        shifted.unwrap_near(previous.unclamped, self.transport.period(track))
    }

    /// The mapped timestamp of the track's previous frame.
    pub(crate) fn position(&self, track: TrackKind) -> Option<MediaTime> {
        self.tracks[track].map(|previous| previous.mapped)
    }

    /// The position of the track that is ahead.
    pub fn newest(&self) -> Option<MediaTime> {
        self.position(TrackKind::Audio).max(self.position(TrackKind::Video))
    }

    /// When the last frame of any track ends.
    fn end(&self) -> Option<MediaTime> {
        self.track_end(TrackKind::Audio).max(self.track_end(TrackKind::Video))
    }

    fn track_end(&self, track: TrackKind) -> Option<MediaTime> {
        self.tracks[track].map(|previous| previous.mapped + previous.duration())
    }

    /// Where a new encoder starts, if its first frame belongs to a track that the previous encoder did not send.
    fn start_with_new_track(&mut self, now: Duration, track: TrackKind, timestamp: MediaTime) -> Option<MediaTime> {
        let other = self.tracks[track.other()]?;
        if self.transport != Transport::Rtmp || !other.is_silent(now) {
            return None;
        }
        let is_new = match self.tracks[track] {
            Some(own) => own.is_silent(now) && own.generation < other.generation,
            None => true,
        };
        if !is_new || self.independent {
            return None;
        }
        let earliest = other.mapped - self.transport.tolerance().backward;
        if self.with_newest_offset(track, timestamp) >= Some(earliest) {
            return None;
        }
        self.tracks[track.other()] = Some(Previous { must_adopt: true, ..other });
        self.end()
    }

    fn choose_first(&mut self, track: TrackKind, timestamp: MediaTime) -> Choice {
        match (self.transport, self.offset) {
            (Transport::Rtmp, None) => Choice::Rebase(timestamp.min(START_MAX)),
            (Transport::MpegTs, None) | (Transport::Rtp, _) => Choice::Rebase(timestamp),
            _ if self.with_newest_offset(track, timestamp).is_some() => Choice::Adopt,
            _ => {
                self.independent = true;
                Choice::Rebase(self.newest().unwrap_or(timestamp))
            }
        }
    }

    fn choose_by_arrival(&self, previous: &Previous, now: Duration, track: TrackKind, timestamp: MediaTime) -> Choice {
        let tolerance = self.transport.tolerance();
        let kept = self.peek(track, timestamp);
        let expected = previous.mapped + previous.elapsed(now).max(STEP_MIN);
        let rewound = previous.mapped - kept > tolerance.backward;
        let jumped = (kept - expected).abs() > tolerance.gap;
        if rewound || jumped { Choice::Rebase(expected) } else { Choice::Keep }
    }

    fn choose_with_other_track(
        &mut self,
        previous: &Previous,
        now: Duration,
        track: TrackKind,
        timestamp: MediaTime,
    ) -> Choice {
        let mut tolerance = self.transport.tolerance();
        // A new encoder can start so close to where the old one stopped that only one track would notice.
        if let Some(other) = &mut self.tracks[track.other()]
            && previous.is_silent(now)
            && other.is_silent(now)
        {
            other.must_adopt = other.generation == previous.generation;
            tolerance.backward = MediaTime::ZERO;
        }
        let kept = self.peek(track, timestamp);
        let adopted = self.with_newest_offset(track, timestamp);
        let newest = self.newest().unwrap_or(previous.mapped);
        let distance = |time: MediaTime| (time - newest).abs();
        // The other track has resumed first, and its offset fits this frame too.
        if previous.must_adopt && adopted.is_some_and(|adopted| distance(adopted) <= PAUSE) {
            return Choice::Adopt;
        }
        // This is the track's next frame.
        let step = kept - previous.unclamped;
        if (MediaTime::ZERO..=tolerance.frame).contains(&step) {
            return Choice::Keep;
        }
        // The other track has crossed a discontinuity, and this one crosses it now.
        let rewound = previous.unclamped - kept > tolerance.backward;
        let crossed = adopted.is_some_and(|adopted| rewound || distance(adopted) < distance(kept));
        if self.jumps > previous.generation && crossed {
            return Choice::Adopt;
        }
        // The step is jitter, or a gap that the other track or the time of arrival explains.
        let expected = newest.max(previous.mapped + previous.elapsed(now));
        if !rewound && kept <= expected + tolerance.gap {
            return Choice::Keep;
        }
        // This track is the first to cross a discontinuity. It continues after its last frame, or after the newest one if it has paused.
        let paused = previous.elapsed(now) >= PAUSE || newest - previous.mapped >= PAUSE;
        let base = if paused { newest } else { previous.mapped };
        Choice::Rebase(base + previous.duration())
    }

    /// The timestamp with the newest offset of either track. `None` if that offset does not fit the frame.
    fn with_newest_offset(&self, track: TrackKind, timestamp: MediaTime) -> Option<MediaTime> {
        if self.independent {
            return None;
        }
        let shifted = timestamp + self.offset?;
        let newest = self.newest().unwrap_or(shifted);
        let mapped = shifted.unwrap_near(newest, self.transport.period(track));
        if (mapped - newest).abs() > SKEW_MAX {
            return None;
        }
        Some(mapped)
    }

    fn apply(&mut self, now: Duration, track: TrackKind, timestamp: MediaTime, choice: &Choice) -> MediaTime {
        let previous = self.tracks[track];
        let (unclamped, generation) = match *choice {
            Choice::Keep => {
                let generation = previous.map_or(0, |previous| previous.generation);
                (self.peek(track, timestamp), generation)
            }
            Choice::Adopt => {
                let adopted = self.with_newest_offset(track, timestamp);
                (adopted.unwrap_or(timestamp), self.jumps)
            }
            Choice::Rebase(target) => {
                if self.offset.is_some() {
                    self.jumps += 1;
                }
                self.offset = Some(target - timestamp);
                (target, self.jumps)
            }
        };
        let mut earliest = MediaTime::ZERO;
        let mut duration = None;
        if let Some(previous) = previous {
            let step = unclamped - previous.unclamped;
            let frame_max = self.transport.tolerance().frame;
            // Messages with equal timestamps are parts of one frame.
            let same_frame = step == MediaTime::ZERO && generation == previous.generation;
            earliest = if same_frame { previous.mapped } else { previous.mapped + STEP_MIN };
            duration = match choice {
                Choice::Keep if step > frame_max => previous.duration.or(Some(frame_max)),
                Choice::Keep if step >= STEP_MIN => Some(step),
                Choice::Keep | Choice::Adopt | Choice::Rebase(_) => previous.duration,
            };
        }
        let mapped = if self.transport == Transport::Rtmp { unclamped.max(earliest) } else { unclamped };
        let offset = unclamped - timestamp;
        self.tracks[track] =
            Some(Previous { offset, generation, unclamped, mapped, duration, arrival: now, must_adopt: false });
        mapped
    }
}

#[cfg(test)]
mod tests;
