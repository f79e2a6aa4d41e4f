//! Plays recordings as a live stream. The clock gives the starting position, so another edge resumes at the right place.

use super::{
    error::Error,
    segments::{self, PREFETCHED, TransportStream},
    sink::{Item, Sink},
};
use crate::{
    error::ApiError,
    recordings::{Playable, PlaylistRequest, Recordings, WholeOrDelta},
};
use media::{
    format::cmaf::Init,
    hls::{Container, Variant},
};
use proto::{
    RecordingId,
    api::Trim,
    internal::{RecordingAccess, Schedule},
};
use pull::hls::Playlist;
use std::{cell::RefCell, collections::VecDeque};
use tokio::sync::mpsc;

/// Playback that is further behind the clock skips ahead. The lag is measured when a segment is read, which is
/// normally before its time.
const LAG_MAX_MS: u64 = 5_000;
/// After this many unreadable segments in a row, the rest of their recording is skipped.
const MISSES_MAX: usize = 3;
/// The limit on unreadable recordings that are reported.
const UNREADABLE_MAX: usize = 10;

/// What the reader of a schedule shares with its worker.
#[derive(Default)]
pub(super) struct Playback {
    /// The recordings of the segments that are being played, queued and read.
    current: RefCell<VecDeque<RecordingId>>,
    removed: RefCell<Vec<RecordingId>>,
    unreadable: RefCell<Vec<RecordingId>>,
}

impl Playback {
    /// Adopts a new schedule without an interruption, if it only lacks recordings that are not on air, and trims no other differently.
    pub(super) fn follow(&self, old: &Schedule, new: &Schedule) -> bool {
        let (kept, removed): (Vec<_>, Vec<_>) =
            old.recordings.iter().cloned().partition(|it| new.recordings.contains(it));
        self.removed.borrow_mut().extend(removed.iter().map(|(_, id)| *id));
        let is_on_air = removed.iter().any(|(_, id)| self.current.borrow().contains(id));
        let has_same_trims = kept.iter().all(|(_, id)| trim(old, *id) == trim(new, *id));
        kept == new.recordings && has_same_trims && old.repeats == new.repeats && !removed.is_empty() && !is_on_air
    }

    pub(super) fn unreadable(&self) -> Vec<RecordingId> {
        self.unreadable.borrow().iter().copied().take(UNREADABLE_MAX).collect()
    }

    fn set_readable(&self, id: RecordingId, is_readable: bool) {
        let mut unreadable = self.unreadable.borrow_mut();
        unreadable.retain(|other| *other != id);
        if !is_readable {
            unreadable.push(id);
        }
    }

    /// Notes that a segment is about to be queued. False if its recording was removed.
    fn enter(&self, id: RecordingId) -> bool {
        if self.removed.borrow().contains(&id) {
            return false;
        }
        let mut current = self.current.borrow_mut();
        current.push_front(id);
        current.truncate(PREFETCHED + 2);
        true
    }
}

fn trim(schedule: &Schedule, id: RecordingId) -> Option<Trim> {
    schedule.trims.iter().find(|(other, _)| *other == id).map(|(_, trim)| *trim)
}

/// Its recordings, each within its trim.
fn playables(schedule: &Schedule) -> Vec<Playable> {
    let access = |id| RecordingAccess { trim: trim(schedule, id), ..RecordingAccess::default() };
    schedule.recordings.iter().map(|(stream, id)| Playable::new(stream.clone(), *id, None, access(*id))).collect()
}

struct Segment {
    name: String,
    /// The name of its init section. Recordings of 0.1 are MPEG-TS, and have none.
    init: Option<String>,
    duration_ms: u64,
    is_discontinuous: bool,
}

pub(super) async fn play(
    recordings: Option<&Recordings>,
    schedule: &Schedule,
    playback: &Playback,
    sink: &mut Sink,
) -> Result<(), Error> {
    let recordings = recordings.ok_or(Error::Unsupported("recordings at an edge that has no store"))?;
    let (out, receiver) = mpsc::channel(PREFETCHED);
    let reader = ScheduleReader { recordings, playback, out, stream: TransportStream::default(), due_ms: 0 };
    tokio::try_join!(reader.run(schedule), super::playout::play(vec![receiver], sink)).map(drop)
}

/// `None` for a missing or damaged file. An outage of the store is an error, so that the source retries instead of skipping everything.
fn readable<T>(result: Result<T, ApiError>) -> Result<Option<T>, Error> {
    match result {
        Err(ApiError::RecordingNotFound | ApiError::SegmentNotFound | ApiError::DownloadFailed { .. }) => Ok(None),
        result => result.map(Some).map_err(Error::Recording),
    }
}

/// Reads a schedule's segments from the store, and queues them for playout.
struct ScheduleReader<'a> {
    recordings: &'a Recordings,
    playback: &'a Playback,
    out: mpsc::Sender<Vec<Item>>,
    stream: TransportStream,
    /// When the next segment is due, in Unix milliseconds.
    due_ms: u64,
}

impl ScheduleReader<'_> {
    async fn run(mut self, schedule: &Schedule) -> Result<(), Error> {
        let playables = playables(schedule);
        let mut playlists = Vec::new();
        for recording in &playables {
            playlists.push(self.playlist(recording).await?);
        }
        let durations: Vec<_> = playlists.iter().flatten().map(|segment| segment.duration_ms).collect();
        let now_ms = kit::clock::unix_ms().max(schedule.start_ms);
        let Some((mut first, offset_ms)) = schedule.position(&durations, now_ms) else {
            return Err(if durations.is_empty() { Error::Unreadable } else { Error::Ended });
        };
        self.due_ms = now_ms - offset_ms;
        loop {
            let began_ms = self.due_ms;
            let is_whole_round = first == 0;
            for (recording, playlist) in playables.iter().zip(&mut playlists) {
                if playlist.is_empty() && first == 0 {
                    *playlist = self.playlist(recording).await?;
                }
                if let Some(segments @ [_, ..]) = playlist.get(first..) {
                    self.queue(recording, segments).await?;
                }
                first = first.saturating_sub(playlist.len());
            }
            if is_whole_round && self.due_ms == began_ms {
                return Err(Error::Unreadable);
            }
            if !schedule.repeats {
                return self.out.send(self.stream.finish()).await.map_err(|_| Error::Interrupted);
            }
        }
    }

    /// Empty if the recording has no files.
    async fn playlist(&self, of: &Playable) -> Result<Vec<Segment>, Error> {
        let request = PlaylistRequest {
            container: Some(Container::Fmp4),
            viewer: None,
            variant: Variant::ORIGINAL,
            is_padded: false,
            gzip: false,
        };
        let text = readable(Box::pin(self.recordings.playlist(of, request, WholeOrDelta::Whole)).await)?;
        self.playback.set_readable(of.id, text.is_some());
        let Some(text) = text else { return Ok(Vec::new()) };
        let Some(Playlist::Media(playlist)) = Playlist::parse(&text) else {
            return Err(Error::Recording(ApiError::Internal));
        };
        let file = |uri: &str| uri.rsplit('/').next().unwrap_or_default().to_owned();
        let segments = playlist.segments.into_iter().map(|segment| Segment {
            name: file(&segment.media.uri),
            init: segment.init.map(|init| file(&init.uri)),
            duration_ms: u64::try_from((segment.duration.as_micros() + 500) / 1_000).unwrap_or(0),
            is_discontinuous: segment.is_discontinuous,
        });
        Ok(segments.collect())
    }

    /// `None` if the segment is missing or damaged.
    async fn read(&mut self, of: &Playable, segment: &Segment, is_first: bool) -> Result<Option<Vec<Item>>, Error> {
        let Some(data) = readable(Box::pin(self.recordings.segment(of, &segment.name)).await)? else { return Ok(None) };
        let Some(init) = &segment.init else {
            let items = if is_first { self.stream.first_segment(&data) } else { self.stream.segment(&data) };
            return Ok(items.ok());
        };
        let init = readable(Box::pin(self.recordings.segment(of, init)).await)?.and_then(|init| Init::parse(init).ok());
        let items = init.and_then(|init| segments::fmp4(&init, &data, is_first).ok());
        Ok(items.map(|items| self.stream.finish().into_iter().chain(items).collect()))
    }

    /// Queues the segments that are readable and not overdue.
    async fn queue(&mut self, of: &Playable, segments: &[Segment]) -> Result<(), Error> {
        let mut follows_gap = true;
        let mut misses = 0;
        let mut is_intact = true;
        for segment in segments {
            if misses == MISSES_MAX || self.playback.removed.borrow().contains(&of.id) {
                break;
            }
            if kit::clock::unix_ms() > self.due_ms + segment.duration_ms.max(LAG_MAX_MS) {
                self.due_ms += segment.duration_ms;
                follows_gap = true;
                continue;
            }
            match self.read(of, segment, follows_gap || segment.is_discontinuous).await? {
                Some(items) if self.playback.enter(of.id) => {
                    self.due_ms += segment.duration_ms;
                    follows_gap = false;
                    misses = 0;
                    self.out.send(items).await.map_err(|_| Error::Interrupted)?;
                }
                Some(_) => self.stream = TransportStream::default(),
                None => {
                    follows_gap = true;
                    misses += 1;
                    is_intact = false;
                    self.playback.set_readable(of.id, is_intact);
                }
            }
        }
        self.playback.set_readable(of.id, is_intact);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_changed_trim_restarts_the_programme_also_when_another_recording_leaves() {
        let [first, second] = [1, 2].map(|byte| RecordingId::from_bytes([byte; 16]));
        let schedule = |ids: &[RecordingId], from_ms| Schedule {
            recordings: ids.iter().map(|id| ("cam".parse().unwrap(), *id)).collect(),
            trims: ids.iter().map(|id| (*id, Trim { from_ms, to_ms: None })).collect(),
            start_ms: 0,
            repeats: true,
        };
        let follows = |new: &Schedule| Playback::default().follow(&schedule(&[first, second], 1_000), new);
        assert!(follows(&schedule(&[first], 1_000)));
        assert!(!follows(&schedule(&[first], 2_000)));
        assert!(!follows(&schedule(&[first, second], 2_000)));
        assert_eq!(playables(&schedule(&[first], 7))[0].limits.trim, Some(Trim { from_ms: 7, to_ms: None }));
    }
}
