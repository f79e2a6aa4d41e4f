//! A session's traffic, as an edge reports it in [`crate::keys::traffic`].
//!
//! The fields are `{received} {sent} {kbps} {unix ms}`, then the numbers of [`Quality`], with `-` for each that is
//! absent, and the rendition if there is one.

use crate::api::Rendition;
use serde::{Deserialize, Serialize};

/// The bitrate of an older sample is stale. Edges write changes every 5 s.
pub const FRESH_MS: u64 = 15_000;
/// An edge with many viewers writes their samples less often, but at least once in this many milliseconds.
pub const VIEWER_INTERVAL_MAX_MS: u64 = 60_000;

/// A WebRTC client's connection quality (docs/webrtc.md). Each value is absent until it is measured.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Quality {
    /// Packet loss in the last report, per 1,000.
    pub loss_permille: Option<u32>,
    /// Interarrival jitter.
    pub jitter_ms: Option<u32>,
    pub round_trip_ms: Option<u32>,
    /// Time from the viewer's POST to its first complete frame.
    pub first_picture_ms: Option<u32>,
    /// Total stall time, which the player reports when it ends.
    pub stalled_ms: Option<u32>,
}

impl Quality {
    /// All values, in their stored order.
    pub const fn numbers(self) -> [Option<u32>; 5] {
        [self.loss_permille, self.jitter_ms, self.round_trip_ms, self.first_picture_ms, self.stalled_ms]
    }

    /// The inverse of [`Self::numbers`].
    pub const fn of([loss_permille, jitter_ms, round_trip_ms, first_picture_ms, stalled_ms]: [Option<u32>; 5]) -> Self {
        Self { loss_permille, jitter_ms, round_trip_ms, first_picture_ms, stalled_ms }
    }

    /// Fills absent values from `other`.
    pub fn or(self, other: Self) -> Self {
        Self {
            loss_permille: self.loss_permille.or(other.loss_permille),
            jitter_ms: self.jitter_ms.or(other.jitter_ms),
            round_trip_ms: self.round_trip_ms.or(other.round_trip_ms),
            first_picture_ms: self.first_picture_ms.or(other.first_picture_ms),
            stalled_ms: self.stalled_ms.or(other.stalled_ms),
        }
    }
}

/// One session's bytes as one edge counted them.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Sample {
    /// Bytes that came from the client.
    pub received: u64,
    /// Bytes that went to the client.
    pub sent: u64,
    /// Both together over the last seconds, kbit/s.
    pub kbps: u64,
    /// Unix milliseconds of the count.
    pub at_ms: u64,
    pub quality: Quality,
    /// What a viewer got last, if the stream has several renditions.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub rendition: Option<Rendition>,
}

impl Sample {
    /// Encodes it for Redis.
    pub fn encode(&self) -> String {
        let [loss, jitter, round_trip, first_picture, stalled] =
            self.quality.numbers().map(|number| number.map_or_else(|| "-".to_owned(), |number| number.to_string()));
        let Self { received, sent, kbps, at_ms, .. } = self;
        let rendition = self.rendition.map(|rendition| format!(" {}", rendition.as_str())).unwrap_or_default();
        format!("{received} {sent} {kbps} {at_ms} {loss} {jitter} {round_trip} {first_picture} {stalled}{rendition}")
    }

    /// Parses a stored sample.
    pub fn decode(text: &str) -> Option<Self> {
        let mut parts = text.split(' ');
        let mut next = || parts.next()?.parse().ok();
        let received = next()?;
        let sent = next()?;
        let kbps = next()?;
        let at_ms = next()?;
        let quality = Quality::of([(); 5].map(|()| parts.next()?.parse().ok()));
        Some(Self { received, sent, kbps, at_ms, quality, rendition: parts.next().and_then(Rendition::parse) })
    }

    /// Adds another edge's sample of the same session. Its bitrate counts only if it is fresh at `now_ms`. Where both
    /// have a quality value, the newer one wins.
    pub fn and(self, other: Self, now_ms: u64) -> Self {
        let kbps = if now_ms.saturating_sub(other.at_ms) <= FRESH_MS { other.kbps } else { 0 };
        let (newer, older) = if self.at_ms > other.at_ms { (self, other) } else { (other, self) };
        Self {
            received: self.received.saturating_add(other.received),
            sent: self.sent.saturating_add(other.sent),
            kbps: self.kbps.saturating_add(kbps),
            at_ms: newer.at_ms,
            quality: newer.quality.or(older.quality),
            rendition: newer.rendition.or(older.rendition),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn samples_round_trip_and_add_up() {
        let quality = Quality { loss_permille: Some(0), round_trip_ms: Some(41), ..Quality::default() };
        let a = Sample { received: 1, sent: 2, kbps: 3, at_ms: 10_000, quality, rendition: None };
        assert_eq!(a.encode(), "1 2 3 10000 0 - 41 - -", "nothing lost is not nothing known");
        assert_eq!(Sample::decode(&a.encode()), Some(a));
        assert_eq!(Sample::decode("1 2 3 10000 0 - 41 - - more"), Some(a));
        let old = Sample { quality: Quality::default(), ..a };
        for bad in ["", "1", "1 2 3", "a b c d", "-1 2 3 4"] {
            assert_eq!(Sample::decode(bad), None, "{bad}");
        }
        let sum = Sample::default().and(a, 20_000).and(old, 99_000);
        assert_eq!(sum, Sample { received: 2, sent: 4, kbps: 3, at_ms: 10_000, quality, rendition: None });
    }

    #[test]
    fn the_newest_rendition_is_kept() {
        let of = |at_ms, rendition| Sample { at_ms, rendition, ..Sample::default() };
        let old = of(1, Some(Rendition::Source));
        let new = of(2, Some(Rendition::P480));
        assert_eq!(new.encode(), "0 0 0 2 - - - - - 480p");
        assert_eq!(Sample::decode(&new.encode()), Some(new));
        assert_eq!(new.and(old, 3).and(of(3, None), 3).rendition, Some(Rendition::P480));
    }

    #[test]
    fn newer_quality_values_win_and_older_ones_fill_gaps() {
        let of = |at_ms, numbers| Sample { at_ms, quality: Quality::of(numbers), ..Sample::default() };
        let old = of(1, [Some(1), Some(2), None, None, None]);
        let new = of(2, [Some(3), None, Some(4), None, None]);
        let wanted = [Some(3), Some(2), Some(4), None, None];
        assert_eq!([old.and(new, 3), new.and(old, 3)].map(|sum| sum.quality.numbers()), [wanted; 2]);
    }
}
