//! Writes SCTE-35 markers as `EXT-X-DATERANGE` tags (4.4.5.1.1). Dates are Unix milliseconds.

use crate::cue::{
    Cue, CueKind,
    scte35::{Signal, Splice},
};
use std::collections::VecDeque;
use time::OffsetDateTime;

/// How far back the end of a break looks for its start.
const SEARCHED_MAX: usize = 64;

#[derive(Debug)]
struct Tag {
    date: u64,
    /// It stays listed until this date has left the playlist.
    until: u64,
    open: Option<OpenBreak>,
    line: String,
}

/// A break that has not ended.
#[derive(Debug, Clone, Copy)]
struct OpenBreak {
    id: u64,
    event_id: Option<u32>,
    start: u64,
}

/// The tags that a playlist has yet to write.
#[derive(Debug, Default)]
pub struct DateRanges(VecDeque<Tag>);

impl DateRanges {
    /// Takes cues with their dates, for a playlist that starts at `from`.
    pub fn new<'a>(cues: impl Iterator<Item = (u64, &'a Cue)>, from: u64) -> Self {
        let mut ranges = Self::default();
        cues.filter(|(_, cue)| cue.kind == CueKind::Scte35).for_each(|(date, cue)| ranges.add(date, cue));
        ranges.0.retain(|tag| tag.until >= from);
        ranges
    }

    fn add(&mut self, date: u64, cue: &Cue) {
        let splice = Splice::parse(&cue.data).unwrap_or_default();
        let seconds = |name: &str, ms: u64| format!("{name}={}.{:03},", ms / 1_000, ms % 1_000);
        let mut id = cue.id;
        let mut start = date;
        let mut until = date;
        let mut duration = String::new();
        let name = match splice.signal {
            Signal::Out => {
                let planned = splice.duration.map(|time| time.millis().unsigned_abs());
                duration.extend(planned.map(|ms| seconds("PLANNED-DURATION", ms)));
                until = planned.map_or(u64::MAX, |ms| date.saturating_add(ms));
                "OUT"
            }
            Signal::In => {
                if let Some(started) = self.end_break(date, splice.event_id) {
                    id = started.id;
                    start = started.start;
                    duration = seconds("DURATION", date.saturating_sub(started.start));
                }
                "IN"
            }
            Signal::Cancel | Signal::Other => "CMD",
        };
        let Some(start) = date_time(start) else { return };
        let hex: String = cue.data.iter().map(|byte| format!("{byte:02X}")).collect();
        let line = format!("#EXT-X-DATERANGE:ID=\"{id}\",START-DATE=\"{start}\",{duration}SCTE35-{name}=0x{hex}\n");
        self.0.push_back(Tag {
            date,
            until,
            open: (splice.signal == Signal::Out).then_some(OpenBreak { id, event_id: splice.event_id, start: date }),
            line,
        });
    }

    /// Returns the break that ends. Many encoders give its end a new event ID, so the latest break is the default.
    fn end_break(&mut self, date: u64, event: Option<u32>) -> Option<OpenBreak> {
        let open = self.0.iter_mut().rev().take(SEARCHED_MAX).filter(|tag| tag.open.is_some());
        let tag = open.min_by_key(|tag| tag.open.is_some_and(|open| open.event_id != event))?;
        tag.until = date;
        tag.open.take()
    }

    /// The tags to write before a segment that ends at `end`.
    pub fn take(&mut self, end: u64) -> String {
        std::iter::from_fn(|| self.0.pop_front_if(|tag| tag.date < end)).map(|tag| tag.line).collect()
    }
}

/// A date as playlists write it.
pub fn date_time(unix_ms: u64) -> Option<String> {
    let at = OffsetDateTime::from_unix_timestamp_nanos(i128::from(unix_ms) * 1_000_000).ok()?;
    let (hour, minute, second, milli) = at.to_hms_milli();
    Some(format!("{}T{hour:02}:{minute:02}:{second:02}.{milli:03}Z", at.date()))
}
