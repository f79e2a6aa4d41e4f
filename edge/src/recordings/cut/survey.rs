//! Reads the segments around the two ends of a cut.
//!
//! It reads back to the keyframe before each end, and at the start also on to the next one. From the outlines of those
//! segments, [`Boundary`] decides what is kept. Segments in MPEG-TS are only kept or left out whole.

use super::{
    boundary::{Boundary, Located, Reencoding},
    bounds::{Bound, Bounds, Placed},
    pieces::{Plan, Side},
};
use crate::{
    error::ApiError,
    recordings::{
        name::{FileName, SegmentName},
        reader::{DAMAGED, RecordingReader},
    },
};
use media::format::{cmaf::Outline, mpegts};
use moka::{future::Cache, policy::EvictionPolicy};
use std::{ops::RangeInclusive, sync::Arc, time::Duration};

/// How far a keyframe is looked for in each direction: about a minute.
const SEGMENTS_MAX: usize = 25;
/// The largest input of a transcoding job.
const PIXELS_MAX: u32 = 4_096 * 2_304;
/// How long after the end of an MPEG-TS segment its frames may be shown, unless a keyframe follows.
const TS_REORDER_MS: u64 = 1_000;
const CACHE_BYTES: u64 = 8 * 1024 * 1024;
const CACHE_IDLE_TIMEOUT: Duration = Duration::from_secs(300);

/// Caches outlines by folder and segment. A growing recording is cut again with every segment, and must not be read again.
#[derive(Debug)]
pub(crate) struct Outlines(Cache<(String, SegmentName), Arc<Outline>>);

impl Default for Outlines {
    fn default() -> Self {
        let weigh = |key: &(String, SegmentName), outline: &Arc<Outline>| {
            let Outline { pictures, audio, others } = &**outline;
            let size = size_of_val(&**pictures) + size_of_val(&**audio) + size_of_val(&**others);
            u32::try_from(size_of_val(key) + key.0.len() + size).unwrap_or(u32::MAX)
        };
        let cache = Cache::builder()
            .max_capacity(CACHE_BYTES)
            .weigher(weigh)
            .time_to_idle(CACHE_IDLE_TIMEOUT)
            .eviction_policy(EvictionPolicy::lru())
            .build();
        Self(cache)
    }
}

pub(super) struct Survey<'a> {
    reader: &'a RecordingReader,
    cache: &'a Outlines,
    all: &'a [Placed],
    bounds: &'a Bounds,
    plan: Plan,
}

impl<'a> Survey<'a> {
    pub(super) fn new(reader: &'a RecordingReader, cache: &'a Outlines, all: &'a [Placed], bounds: &'a Bounds) -> Self {
        Self { reader, cache, all, bounds, plan: Plan::new(bounds.indices.clone()) }
    }

    pub(super) async fn plan(mut self, reencoding: Reencoding) -> Result<Plan, ApiError> {
        if let Some(start) = self.bounds.start
            && !self.plan.indices.is_empty()
        {
            let reencoding = if self.bounds.is_rewind { Reencoding::Forbidden } else { reencoding };
            self.start(start, reencoding).await?;
        }
        if let Some(end) = self.bounds.end
            && !self.plan.indices.is_empty()
        {
            self.end(end, reencoding).await?;
        }
        Ok(self.plan)
    }

    async fn start(&mut self, bound: Bound, reencoding: Reencoding) -> Result<(), ApiError> {
        let Some(time) = self.time(bound) else { return self.start_of_mpegts(bound).await };
        if self.try_start(bound.index, time, reencoding).await? {
            return Ok(());
        }
        self.plan.is_inward = true;
        let unread = self.plan.outlines.keys().next_back().map_or(bound.index, |last| last + 1);
        let has_keyframe = |index: &usize| self.all.get(*index).is_some_and(|it| it.entry.keyframe_ms().is_some());
        let next = (unread..self.bounds.indices.end).find(has_keyframe);
        if let Some(index) = next
            && let Some(time) = self.time(Bound { index, offset_ms: 0 })
            && self.try_start(index, time, Reencoding::Forbidden).await?
        {
            return Ok(());
        }
        // Nothing within the limits can be decoded.
        self.plan.indices.start = self.plan.indices.end;
        Ok(())
    }

    /// False if playback can start only after the segments that were read.
    async fn try_start(&mut self, index: usize, from: i64, reencoding: Reencoding) -> Result<bool, ApiError> {
        let first = self.read_back(index, from).await?;
        let mut last = index;
        while last - index < SEGMENTS_MAX && self.continues_after(last) {
            if last > index && self.has_start(first..=last, from) {
                break;
            }
            last += 1;
            self.read(last).await?;
        }
        let is_settled = self.bounds.is_complete || last + 1 < self.all.len();
        let is_final = !self.continues_after(last) && is_settled;
        let reencoding = self.reencoding_at(index, reencoding).await?;
        let Some(boundary) = Boundary::start(&self.pictures(first..=last), from, is_final, reencoding) else {
            return Ok(false);
        };
        self.plan.indices.start = first;
        self.plan.is_inward |= boundary.is_inward;
        self.plan.start = Some(Side { index, reach: first..=last, boundary });
        Ok(true)
    }

    /// Whether the next segment is within the limits, and continues the timestamps of this one.
    fn continues_after(&self, index: usize) -> bool {
        index + 1 < self.bounds.indices.end && self.joins(index + 1)
    }

    /// Whether these have the next keyframe and its leading frames, or no video at all.
    fn has_start(&self, indices: RangeInclusive<usize>, from: i64) -> bool {
        let pictures = self.pictures(indices);
        if pictures.is_empty() {
            return true;
        }
        let mut rest = pictures.iter().map(|(_, picture)| picture);
        let Some(keyframe) = rest.find(|picture| picture.keyframe && picture.timing.pts >= from) else { return false };
        rest.any(|picture| picture.timing.pts > keyframe.timing.pts)
    }

    async fn end(&mut self, bound: Bound, reencoding: Reencoding) -> Result<(), ApiError> {
        let Some(to) = self.time(bound) else { return self.end_of_mpegts(bound).await };
        let first = self.read_back(bound.index, to.saturating_sub(1)).await?;
        let reencoding = self.reencoding_at(bound.index, reencoding).await?;
        let boundary = Boundary::end(&self.pictures(first..=bound.index), to, reencoding);
        self.plan.is_inward |= boundary.is_inward;
        self.plan.end = Some(Side { index: bound.index, reach: first..=bound.index, boundary });
        Ok(())
    }

    /// Reads back to a keyframe that is shown by `time`, and returns the index of the first segment.
    async fn read_back(&mut self, index: usize, time: i64) -> Result<usize, ApiError> {
        let mut first = index;
        loop {
            let outline = self.read(first).await?;
            let has_keyframe = outline.pictures.iter().any(|picture| picture.keyframe && picture.timing.pts <= time);
            let can_go_back = index - first != SEGMENTS_MAX && self.joins(first);
            if has_keyframe || !can_go_back || self.size(index).await?.is_none() {
                return Ok(first);
            }
            first -= 1;
        }
    }

    async fn read(&mut self, index: usize) -> Result<Arc<Outline>, ApiError> {
        let name = self.name(index)?;
        let reader = self.reader;
        let read = async move {
            let init = reader.init(name.init().ok_or(DAMAGED)?).await?;
            let data = reader.original(name).await?;
            Outline::read(&init, &data).map(Arc::new).map_err(|_| DAMAGED)
        };
        let key = (reader.folder.to_string(), name);
        let outline = Box::pin(self.cache.0.try_get_with(key, read)).await;
        let outline = outline.map_err(Arc::<ApiError>::unwrap_or_clone)?;
        self.plan.outlines.insert(index, outline.clone());
        Ok(outline)
    }

    /// The width and height of a segment's video. `None` without video.
    async fn size(&self, index: usize) -> Result<Option<(u16, u16)>, ApiError> {
        let checksum = self.name(index)?.init().ok_or(DAMAGED)?;
        let init = self.reader.init(checksum).await?;
        Ok(init.tracks.video.and_then(|track| track.format.dimensions))
    }

    /// Narrows `wanted` to video that fits the encoder.
    async fn reencoding_at(&self, index: usize, wanted: Reencoding) -> Result<Reencoding, ApiError> {
        if wanted == Reencoding::Allowed
            && let Some((width, height)) = self.size(index).await?
            && u32::from(width) * u32::from(height) <= PIXELS_MAX
        {
            return Ok(Reencoding::Allowed);
        }
        Ok(Reencoding::Forbidden)
    }

    fn name(&self, index: usize) -> Result<SegmentName, ApiError> {
        self.all.get(index).map(|placed| placed.entry.name).ok_or(ApiError::SegmentNotFound)
    }

    fn time(&self, bound: Bound) -> Option<i64> {
        let media = self.all.get(bound.index)?.media()?;
        Some(media.start.saturating_add_unsigned(bound.offset_ms))
    }

    /// Whether a segment continues the timestamps of the one before it.
    fn joins(&self, index: usize) -> bool {
        let Some(before) = index.checked_sub(1) else { return false };
        let Some(previous) = self.all.get(before) else { return false };
        let Some(own) = self.all.get(index) else { return false };
        !own.entry.is_discontinuous(&previous.entry)
    }

    fn pictures(&self, indices: RangeInclusive<usize>) -> Vec<Located> {
        let outlines = self.plan.outlines.range(indices);
        outlines.flat_map(|(index, outline)| outline.pictures.iter().map(|picture| (*index, *picture))).collect()
    }

    /// Starts with the next whole segment that can be decoded.
    async fn start_of_mpegts(&mut self, bound: Bound) -> Result<(), ApiError> {
        let end = self.plan.indices.end;
        self.plan.indices.start = end;
        let first_whole = if bound.offset_ms > 0 { bound.index + 1 } else { bound.index };
        for index in (first_whole..end).take(SEGMENTS_MAX) {
            if self.is_independent(index).await? {
                self.plan.indices.start = index;
                break;
            }
        }
        self.plan.is_inward |= self.plan.indices.start != bound.index;
        Ok(())
    }

    async fn end_of_mpegts(&mut self, bound: Bound) -> Result<(), ApiError> {
        let Some(last) = self.all.get(bound.index) else { return Ok(()) };
        let to_ms = last.position.saturating_add(bound.offset_ms);
        while let Some(index) = self.plan.indices.clone().next_back()
            && let Some(placed) = self.all.get(index)
        {
            let end_ms = placed.position.saturating_add(placed.entry.duration_ms);
            if let Some(margin_ms) = to_ms.checked_sub(end_ms)
                && (margin_ms >= TS_REORDER_MS || !self.joins(index + 1) || self.is_independent(index + 1).await?)
            {
                break;
            }
            self.plan.indices.end = index;
            self.plan.is_inward = true;
        }
        Ok(())
    }

    /// Whether its video, if it has any, starts with a keyframe.
    async fn is_independent(&self, index: usize) -> Result<bool, ApiError> {
        let file = FileName::MpegTs(self.name(index)?);
        let frames = mpegts::frames(&self.reader.file(file).await?);
        let first_video = frames.iter().find(|frame| frame.codec.is_video());
        Ok(first_video.is_none_or(mpegts::Pes::is_entry_point))
    }
}
