//! Numbers, dates and writes parts.
//!
//! At each cut, the part's samples leave the queues and become an MP4 fragment. The first part of a segment also gets a [`Header`], which continues
//! the counters of the previous segment. If the formats have changed, it has a new initialization section.

use super::{
    Segmenter,
    clock::WallClock,
    cut::{self, Cut, Draft, Formats, Samples},
    deferral::Deferral,
    tracks::Tracks,
};
use crate::{
    MediaTime, PerTrack,
    buffer::cached_gop_ms,
    format::cmaf::{self, Init, TimedCue},
    hls::{
        Event, PART_DURATION_MIN, TARGET_DURATION, Window,
        event::{Header, Part},
        layout::GOP_TARGET_DURATION,
        window::{Entry, GAPS_MAX},
    },
    time::ms,
};
use std::sync::Arc;

/// The first timestamp. It leaves room for a track that lags and for negative composition offsets.
const ORIGIN: MediaTime = ms(10_000);
/// A first media sequence number counts half seconds since 2026, which is faster than segments are made. Some players keep it in 31 bits.
const SEQUENCE_ORIGIN_MS: u64 = 1_767_225_600_000;
const SEQUENCE_INTERVAL_MS: u64 = 500;
const SEQUENCE_RANGE: u64 = 2_000_000_000;
/// Smaller steps in the dates stay within the hold-back of players.
const DATE_JUMP_MIN_MS: u64 = 500;
/// A segment that has reached this size gets no further part.
const SEGMENT_SIZE_MAX: usize = 32 * 1024 * 1024;

#[derive(Debug)]
pub(super) struct Output {
    pub(super) run: u32,
    pub(super) epoch: u64,
    first_epoch: Option<u64>,
    /// A twin may have packaged under an epoch that it never got. Recordings need epochs that do not decrease.
    epoch_min: u64,
    /// The newest segment, which may be a predecessor's, and the date of its end.
    header: Option<Header>,
    end_unix_ms: Option<u64>,
    /// The formats of this run's newest segment.
    formats: Formats,
    deferral: Deferral,
    open: Option<Draft>,
    segment_size: usize,
    segment_has_video: bool,
    position: MediaTime,
    next_part: u64,
    gaps: u64,
    /// The last part was short, so it ends its segment in playlists of whole GOPs too.
    was_short: bool,
    /// During the first GOP, the earliest time at which it can have been received.
    cached_ms: Option<u64>,
}

impl Segmenter {
    /// The first GOP comes from a cache, and belongs to a publish that began at `published_ms`.
    pub fn expect_cached_gop(&mut self, now_ms: u64, published_ms: u64) {
        self.output.cached_ms = Some(cached_gop_ms(now_ms, published_ms));
    }
}

impl Output {
    pub(super) fn new(run: u32, window: &Window) -> Self {
        let newest = window.newest();
        let continued = if window.is_ended() { None } else { newest };
        let epoch_min = match continued {
            Some(entry) if entry.header.run != entry.header.init_run => entry.header.epoch,
            Some(_) | None => 0,
        };
        Self {
            run,
            epoch: 0,
            epoch_min,
            first_epoch: continued.map(|entry| entry.header.first_epoch),
            header: newest.map(|entry| entry.header.clone()),
            end_unix_ms: newest.map(|entry| entry.segment.unix_ms + entry.segment.duration.millis().cast_unsigned()),
            formats: Formats::default(),
            deferral: Deferral::default(),
            open: None,
            segment_size: 0,
            segment_has_video: false,
            position: window.entries().rev().take(2).map(media_end).max().unwrap_or(ORIGIN),
            next_part: newest.map_or(0, Entry::next_part),
            gaps: window.gaps,
            was_short: newest.is_some_and(Entry::ends_with_short_part),
            cached_ms: None,
        }
    }

    /// Continues at the end of `newest`, with its initialization section.
    pub(super) fn resume(&mut self, newest: &Entry) {
        self.position = newest.segment.end();
        self.was_short = true;
        let init = &newest.header.init;
        let further = init.audio().filter(|(index, _)| *index > 0);
        self.formats = Formats {
            main: PerTrack::from_fn(|kind| init.tracks[kind].as_ref().map(|track| Arc::new(track.format.clone()))),
            further: further.map(|(index, format)| (index, Arc::new(format.clone()))).collect(),
        };
    }

    /// Where the next part starts.
    pub(super) const fn position(&self) -> MediaTime {
        self.position
    }

    /// `None` before the first segment, and if playlists end with as many gaps as they may.
    pub(super) fn gap(&mut self) -> Option<Event> {
        let header = self.header.as_ref()?;
        if self.gaps >= header.gaps + GAPS_MAX {
            return None;
        }
        self.gaps += 1;
        Some(Event::Gaps { total: self.gaps })
    }

    /// Writes the parts whose samples are all queued.
    pub(super) fn write(&mut self, tracks: &mut Tracks, clock: &WallClock, events: &mut Vec<Event>) {
        while self.open.is_some() || !tracks.queues.audio.is_empty() || !tracks.queues.video.is_empty() {
            if !cut::is_possible(self.open.as_ref(), self.position, tracks) {
                return;
            }
            let may_defer = !self.deferral.is_overdue(self.position);
            let draft = match &self.open {
                Some(open) => open.clone(),
                None => Draft::new(self.position, &self.formats, tracks, may_defer),
            };
            let Some(cut) = draft.cut(self.position, tracks) else { return };
            let is_full = self.open.is_some() && self.segment_size >= SEGMENT_SIZE_MAX;
            let event = if cut.end == self.position || is_full {
                Event::Complete
            } else {
                self.write_part(&draft, cut, tracks, clock)
            };
            let stays_open = matches!(event, Event::Part { last: false, .. });
            self.open = if stays_open { Some(draft) } else { None };
            events.push(event);
        }
    }

    /// Takes the samples and cues up to `cut` from `tracks`, and advances to there even if they cannot be written.
    fn write_part(&mut self, draft: &Draft, cut: Cut, tracks: &mut Tracks, clock: &WallClock) -> Event {
        let timestamp = self.position - tracks.offset;
        let header = if self.open.is_none() { self.next_header(draft, timestamp, clock).map(Some) } else { Ok(None) };
        let samples = draft.take(cut, tracks);
        let cues = tracks.cues.take(self.position..cut.end);
        let part = header.and_then(|header| self.part(draft, header, cut, samples, &cues));
        // The limits on samples keep them within what MP4 can express.
        debug_assert!(part.is_ok(), "{part:?}");
        self.position = cut.end;
        part.unwrap_or(Event::Complete)
    }

    /// The [`Header::received_ms`] of the next segment. It never decreases.
    fn received_ms(&mut self, draft: &Draft, estimate_ms: u64) -> u64 {
        let previous = self.header.as_ref();
        let follows_own_segment = previous.is_some_and(|previous| previous.run == self.run);
        if draft.is_decodable() && follows_own_segment {
            // The first GOP is over.
            self.cached_ms = None;
        }
        let received_ms = estimate_ms.min(self.cached_ms.unwrap_or(u64::MAX));
        let previous_ms = previous.map_or(0, |previous| previous.received_ms);
        received_ms.max(previous_ms)
    }

    /// `timestamp` is the segment's start on the source's clock.
    fn next_header(&mut self, draft: &Draft, timestamp: MediaTime, clock: &WallClock) -> Result<Header, cmaf::Error> {
        let unix_ms = clock.date(timestamp, self.end_unix_ms);
        let now = clock.now();
        let received_ms = self.received_ms(draft, clock.date(timestamp, None));
        let run = self.run;
        let epoch = self.epoch.max(self.epoch_min);
        let start = draft.start;
        let previous = self.header.as_ref();
        let by_clock = now.saturating_sub(SEQUENCE_ORIGIN_MS) / SEQUENCE_INTERVAL_MS % SEQUENCE_RANGE;
        let sequence = previous.map_or(by_clock, |previous| previous.sequence + 1);
        let next_gop = previous.map_or(sequence, |previous| previous.gop + 1);
        if let Some(previous) = previous
            && draft.formats == self.formats
        {
            // Players reset their decoders at the tag that marks a jump, so the jump waits for a keyframe.
            let jump_from = self.end_unix_ms.filter(|end| unix_ms >= end + DATE_JUMP_MIN_MS);
            let follows_gap = self.gaps > previous.gaps;
            let date_jumps = follows_gap || (jump_from.is_some() && draft.is_decodable());
            let unix_ms = match jump_from {
                Some(end) if !date_jumps => end,
                Some(_) | None => unix_ms,
            };
            let gop_has_room = start - previous.gop_start <= GOP_TARGET_DURATION - TARGET_DURATION;
            let continues_gop = !draft.is_decodable() && !follows_gap && !self.was_short && gop_has_room;
            let gop = if continues_gop { previous.gop } else { next_gop };
            let gop_start = if continues_gop { previous.gop_start } else { start };
            return Ok(Header {
                run,
                gop,
                gop_start,
                gaps: self.gaps,
                epoch,
                sequence,
                discontinuity_sequence: previous.discontinuity_sequence + u64::from(date_jumps),
                unix_ms,
                received_ms,
                date_jumps,
                start,
                ..previous.clone()
            });
        }
        Ok(Header {
            run,
            epoch,
            first_epoch: self.first_epoch.unwrap_or(epoch),
            sequence,
            discontinuity_sequence: previous.map_or(0, |previous| previous.discontinuity_sequence + 1),
            init_number: sequence,
            init_run: run,
            unix_ms,
            received_ms,
            date_jumps: false,
            start,
            gop: next_gop,
            gop_start: start,
            gaps: self.gaps,
            init: Arc::new(init(&draft.formats)?),
        })
    }

    fn part(
        &mut self,
        draft: &Draft,
        header: Option<Header>,
        cut: Cut,
        mut samples: Samples,
        cues: &[TimedCue],
    ) -> Result<Event, cmaf::Error> {
        if header.is_some() {
            self.segment_has_video = false;
        }
        // FFmpeg reads only the first initialization section, and needs parameter sets in whichever segment it starts with.
        for sample in &mut samples.video {
            if self.segment_has_video && !sample.keyframe {
                sample.parameter_sets.clear();
            }
            self.segment_has_video = true;
        }
        let current = header.as_ref().or(self.header.as_ref());
        let init = &current.ok_or(cmaf::Error::Invalid("no tracks"))?.init;
        let (audio, embedded) = self.deferral.arrange(init, self.position..cut.end, samples.audio)?;
        let independent = match samples.video.first() {
            Some(sample) => sample.keyframe,
            None => init.tracks.video.is_none(),
        };
        let main = PerTrack { audio, video: samples.video };
        let fragment = cmaf::fragment(init, self.next_part, &main, &embedded)?;
        let part = Part {
            number: self.next_part,
            duration: cut.end - self.position,
            independent,
            data: cmaf::with_cues(cues, fragment)?,
        };
        if let Some(header) = &header {
            self.first_epoch = Some(header.first_epoch);
            self.end_unix_ms = Some(header.unix_ms);
            self.header = Some(header.clone());
            self.formats = draft.formats.clone();
            self.segment_size = 0;
        }
        self.end_unix_ms = self.end_unix_ms.map(|date| date + part.duration.millis().cast_unsigned());
        self.segment_size += part.data.len();
        self.next_part += 1;
        self.was_short = part.duration < PART_DURATION_MIN;
        Ok(Event::Part { header, part, last: cut.last })
    }
}

fn init(formats: &Formats) -> Result<Init, cmaf::Error> {
    let further = formats.further.iter().map(|(index, format)| (*index, &**format));
    Init::new(PerTrack::from_fn(|kind| formats.main[kind].as_deref()), further)
}

/// The end of a segment, or of a sample that extends beyond it.
fn media_end(entry: &Entry) -> MediaTime {
    let ends = entry.samples().filter_map(|sample| {
        let timescale = entry.header.init.tracks[sample.track].as_ref()?.timescale;
        let end_ticks = sample.dts + u64::from(sample.duration);
        let end_ms = (end_ticks * 1_000).div_ceil(timescale.into());
        Some(ms(end_ms.cast_signed()))
    });
    ends.fold(entry.segment.end(), MediaTime::max)
}
