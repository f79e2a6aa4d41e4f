//! Cuts a recording to the part that a client may play (docs/recordings.md).
//!
//! The result is a listing like any other, in which the segments at the two ends are replaced by pieces with names of their own. The reader makes
//! those on demand, so playlists, downloads, pictures and programmes need not know of them.
//!
//! | Module | Job |
//! |---|---|
//! | [`bounds`] | finds the segments in which the limits lie |
//! | [`survey`] | reads the segments around them |
//! | [`boundary`] | decides which frames there are copied, encoded again or lost |
//! | [`pieces`] | makes the listing |
//! | [`render`] | makes the bytes of a piece |

mod boundary;
mod bounds;
mod pieces;
mod render;
mod survey;

pub(super) use render::{Pieces, Renderer};
pub(super) use survey::Outlines;

use super::{Playable, Recordings, name::SegmentName, reader::RecordingReader, segments::Entry, store::Listing};
use crate::error::ApiError;
use boundary::Reencoding;
use bounds::{Bounds, Placed};
use pieces::Piece;
use proto::{access::Interval, api::Trim};
use serde::Serialize;
use std::{collections::HashMap, ops::Range, sync::Arc};
use survey::Survey;

/// A client gets only what is within both.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct Limits {
    pub(crate) trim: Option<Trim>,
    pub(crate) interval: Option<Interval>,
}

impl Limits {
    pub(super) fn are_none(self) -> bool {
        self.trim.is_none_or(|trim| trim == Trim::default())
            && self.interval.is_none_or(|interval| interval == Interval::default())
    }

    pub(crate) fn within_interval(self, other: Interval) -> Self {
        let own = self.interval.unwrap_or_default();
        let interval = Interval { from_ms: own.from_ms.max(other.from_ms), to_ms: earlier(own.to_ms, other.to_ms) };
        Self { interval: Some(interval), ..self }
    }

    fn within_trim(self, other: Trim) -> Self {
        let own = self.trim.unwrap_or_default();
        Self {
            trim: Some(Trim { from_ms: own.from_ms.max(other.from_ms), to_ms: earlier(own.to_ms, other.to_ms) }),
            ..self
        }
    }
}

fn earlier(a: Option<u64>, b: Option<u64>) -> Option<u64> {
    a.into_iter().chain(b).min()
}

/// How a listing was cut from its recording.
#[derive(Debug, Default)]
pub(crate) struct Cut {
    /// The position of its first segment in the recording. With B-frames, decoding starts a little before the first frame is shown.
    pub(super) origin_ms: u64,
    /// What it shows, as positions in the recording and as dates.
    pub(super) positions: Range<u64>,
    pub(super) dates: Range<u64>,
    /// Frames within the limits are missing.
    pub(super) is_inward: bool,
    /// The recording reaches the end of the interval.
    pub(super) ends_interval: bool,
    pieces: HashMap<SegmentName, Arc<Piece>>,
}

/// The body of `cut.json`.
#[derive(Debug, Serialize)]
pub(crate) struct Preview {
    pub(super) from_ms: u64,
    pub(super) to_ms: u64,
    pub(super) exact: bool,
}

impl Recordings {
    /// What the client may play, as it was a moment ago, and the reader of its files.
    pub(super) async fn open(&self, of: &Playable) -> Result<(RecordingReader, Arc<Listing>), ApiError> {
        let listing = self.permitted(of).await?;
        if listing.segments.all().len() == 0 {
            return Err(ApiError::RecordingNotFound);
        }
        let mut reader = self.reader(&of.stream, of.id);
        reader.pieces.allow(listing.cut.as_deref());
        Ok((reader, listing))
    }

    /// Notices at once that the recording was completed, so that a download right after `recording.ready` is whole.
    pub(super) async fn open_latest(&self, of: &Playable) -> Result<(RecordingReader, Arc<Listing>), ApiError> {
        self.lists.refresh(&self.store.recording(&of.stream, of.id)).await?;
        self.open(of).await
    }

    /// Needs no listing if the client may play everything.
    pub(super) async fn reader_of(&self, of: &Playable) -> Result<RecordingReader, ApiError> {
        if of.limits.are_none() { Ok(self.reader(&of.stream, of.id)) } else { Ok(self.open(of).await?.0) }
    }

    /// Waits for the next listing if this one lacks the segment, because the player's playlist may be from another edge.
    pub(super) async fn entry(&self, of: &Playable, name: SegmentName) -> Result<Entry, ApiError> {
        let find = |listing: &Listing| listing.segments.all().rfind(|entry| entry.name == name).copied();
        let mut listing = self.permitted(of).await?;
        if !listing.is_complete() && find(&listing).is_none() {
            tokio::time::sleep(super::lists::GROWING_INTERVAL).await;
            listing = self.permitted(of).await?;
        }
        find(&listing).ok_or(ApiError::SegmentNotFound)
    }

    /// The only place where limits are applied. The listing is empty if nothing within them can be played.
    pub(super) async fn permitted(&self, of: &Playable) -> Result<Arc<Listing>, ApiError> {
        let folder = self.store.recording(&of.stream, of.id);
        let whole = self.lists.get(&folder).await?;
        if of.limits.are_none() {
            return Ok(whole);
        }
        let can_encode = self.hls.has_transcoder();
        let key =
            format!("{folder}/{:?}/{can_encode}/{}/{}", of.limits, whole.segments.all().len(), whole.is_complete());
        let reencoding = if can_encode { Reencoding::Allowed } else { Reencoding::Forbidden };
        Box::pin(self.lists.cut(key, Box::pin(self.cut(of, &whole, reencoding)))).await
    }

    async fn cut(&self, of: &Playable, whole: &Listing, reencoding: Reencoding) -> Result<Listing, ApiError> {
        let is_undated = whole.segments.all().any(|entry| entry.date().is_none());
        let started_ms = match of.limits.interval {
            Some(interval) if is_undated => self.pages.started_ms(self.hls.control(), of, interval.from_ms).await?,
            Some(_) | None => 0,
        };
        let all = Placed::all(&whole.segments, started_ms);
        let bounds = Bounds::find(&all, of.limits, whole.is_complete());
        let reader = self.reader(&of.stream, of.id);
        let survey = Survey::new(&reader, &self.outlines, &all, &bounds);
        let plan = survey.plan(reencoding).await?;
        Ok(plan.listing(&all, &bounds, &whole.cues))
    }

    /// What viewers would get with this trim. Its positions, and those of the response, are in what the client may play.
    pub(crate) async fn preview(&self, of: &Playable, trim: Trim) -> Result<Preview, ApiError> {
        let (_, listing) = self.open_latest(of).await?;
        let origin_ms = listing.cut.as_ref().map_or(0, |cut| cut.origin_ms);
        let moved = |ms: u64| ms.saturating_add(origin_ms);
        let limits = of.limits.within_trim(Trim { from_ms: moved(trim.from_ms), to_ms: trim.to_ms.map(moved) });
        let listing = self.permitted(&Playable { limits, ..of.clone() }).await?;
        match &listing.cut {
            _ if listing.segments.all().len() == 0 => Err(ApiError::RangeEmpty),
            None => Ok(Preview { from_ms: 0, to_ms: listing.segments.duration_ms(), exact: true }),
            Some(cut) => Ok(Preview {
                from_ms: cut.positions.start.saturating_sub(origin_ms),
                to_ms: cut.positions.end.saturating_sub(origin_ms),
                exact: !cut.is_inward,
            }),
        }
    }
}
