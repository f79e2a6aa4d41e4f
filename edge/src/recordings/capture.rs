//! Copies a stream's segments from its live window to its batch, and never waits for the store.
//!
//! Each poll takes the segments that the [`Cursor`] selects. When a rollover is due, it holds one back until control-api
//! has started the next recording. After a stop, it goes on until the last segment has arrived or is overdue.

use super::{
    Recordings,
    batch::Batch,
    cursor::{Cursor, Listed},
    held::Start,
    name::{Checksums, SegmentName, checksum},
    segments::{Details, Entry},
    store::index_line_of,
    upload::Media,
};
use crate::{
    error::ApiError,
    protocols::hls::{HeldWindow, Purpose},
};
use media::{
    MediaTime, TrackKind,
    codec::Codec,
    format::cmaf,
    hls::{Segment, Window},
};
use proto::internal::{EndedPublish, RecordingTask, RecordingWork};
use std::{
    io,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

/// How long a stopped recording waits for its last segment. It then takes the parts that exist.
const LAST_SEGMENT_TIMEOUT: Duration = Duration::from_secs(8);
/// A window without a new part for this long has received everything.
const IDLE_TIMEOUT: Duration = Duration::from_secs(3);
/// No live window has media of a recording that stopped this long ago.
const WINDOW_AGE_MAX_MS: u64 = 120_000;
/// How long a segment waits for control-api to start the next recording with it. It is then added to this one.
const CUT_TIMEOUT: Duration = Duration::from_secs(6);
const CUT_RETRY_INTERVAL: Duration = Duration::from_secs(20);

/// What a poll needs of the live window.
struct Excerpt {
    /// The segments that the cursor has not passed.
    segments: Vec<Segment>,
    /// The newest segment, which may be open.
    newest: Option<Listed>,
    has_open: bool,
    position: Option<(u64, u32)>,
    is_ended: bool,
}

impl Excerpt {
    fn new(window: &Window, cursor: &Cursor) -> Self {
        let open = window.open_outline();
        Self {
            segments: window.segments().filter(|segment| !cursor.has_passed(&listed(segment))).cloned().collect(),
            newest: open.or(window.segments().next_back()).map(listed),
            has_open: open.is_some(),
            position: window.position(),
            is_ended: window.is_ended(),
        }
    }
}

pub(super) struct Capture {
    shared: Arc<Recordings>,
    pub(super) batch: Arc<Batch>,
    /// What the window may have dropped before the recording started.
    held: Vec<Start>,
    subscription: Option<HeldWindow>,
    cursor: Cursor,
    /// The last publish that ended during the recording.
    ended: Option<EndedPublish>,
    /// The window's position, and when it last changed.
    position: Option<(u64, u32)>,
    advanced_at: Instant,
    /// Set when this edge learns of the stop.
    deadline: Option<Instant>,
    /// When the last rollover was requested.
    cut_requested_at: Option<Instant>,
    is_complete: bool,
    closing: CancellationToken,
}

impl Capture {
    pub(super) fn new(
        shared: Arc<Recordings>,
        batch: Arc<Batch>,
        held: Vec<Start>,
        closing: CancellationToken,
    ) -> Self {
        Self {
            shared,
            batch,
            held,
            subscription: None,
            cursor: Cursor::new(kit::clock::unix_ms()),
            ended: None,
            position: None,
            advanced_at: Instant::now(),
            deadline: None,
            cut_requested_at: None,
            is_complete: false,
            closing,
        }
    }

    pub(super) fn expects_last_segment(&self) -> bool {
        !self.is_complete && !self.batch.report().disk_full
    }

    pub(super) const fn window(&mut self) -> Option<&mut HeldWindow> {
        self.subscription.as_mut()
    }

    /// Captures the segments that are new. After an error, the next call continues at the same segment.
    pub(super) async fn poll(&mut self, work: &RecordingWork) -> io::Result<()> {
        self.update_bounds(work);
        if self.is_complete {
            self.subscription = None;
            return Ok(());
        }
        // A slow lookup must not cost the last capture.
        let placement = self.closing.run_until_cancelled(self.shared.hls.placement(&work.stream)).await;
        if let Some(Ok(at)) = &placement {
            self.cursor.observe_publish(at.epoch, at.since_ms);
        }
        let is_overdue = self.deadline.is_some_and(|deadline| deadline < Instant::now());
        self.is_complete = is_overdue;
        let subscription = match &mut self.subscription {
            Some(subscription) => subscription,
            none => {
                let subscribed = self.shared.hls.subscribe(&work.stream, Purpose::Recording);
                none.insert(subscribed.map_err(io::Error::other)?)
            }
        };
        if placement.is_none()
            && let Some(at) = subscription.placement()
        {
            self.cursor.observe_publish(at.epoch, at.since_ms);
        }
        let not_before_ms = self.cursor.bounds.not_before_ms;
        let Excerpt { segments, newest, has_open, position, is_ended } = subscription.read(|window| {
            let window = if window.has_media_before(not_before_ms) { &window.since(not_before_ms) } else { window };
            let mut excerpt = Excerpt::new(window, &self.cursor);
            if is_overdue {
                excerpt.segments.extend(window.open_segment());
            }
            excerpt
        });
        let segments = self.with_held(segments);
        self.copy(&segments).await?;
        if self.batch.report().cut_ms.is_some() {
            return Ok(());
        }

        if self.position != position {
            self.position = position;
            self.advanced_at = Instant::now();
        }
        let is_gone = position.is_none() && matches!(placement, Some(Err(ApiError::StreamNotLive)));
        let is_stopped = self.deadline.is_some();
        self.is_complete |= is_gone && is_stopped && self.is_idle();
        let Some(last) = self.cursor.last else { return Ok(()) };
        let is_drained = !has_open && (is_ended || self.is_idle());
        let is_past_stop = newest.is_some_and(|newest| self.cursor.is_after_stop(&newest));
        self.is_complete |= is_past_stop || (is_drained && is_stopped);
        // A publish that ended while this edge followed the stream may have had no media.
        if let Some(EndedPublish { placement, ended_ms }) = &self.ended
            && (is_drained || self.is_complete)
            && (last.epoch >= placement.epoch || self.cursor.leased_ms < *ended_ms)
        {
            self.batch.set_captured(placement.epoch);
        }
        Ok(())
    }

    /// Puts the held segments that are still to be captured before those of the window.
    fn with_held(&mut self, window: Vec<Segment>) -> Vec<Segment> {
        let cursor = &mut self.cursor;
        self.held.retain_mut(|start| {
            start.segments.retain(|segment| !cursor.has_passed(&listed(segment)));
            !start.segments.is_empty() && start.opened_ms >= cursor.bounds.not_before_ms
        });
        let held = self.held.iter().flat_map(|start| &start.segments);
        cursor.held_from_ms = held.clone().next().map(|segment| segment.unix_ms);
        let first = window.first().map(|segment| listed(segment).order());
        let dropped = held.filter(|segment| first.is_none_or(|first| listed(segment).order() < first));
        dropped.cloned().chain(window).collect()
    }

    fn is_idle(&self) -> bool {
        self.advanced_at.elapsed() > IDLE_TIMEOUT
    }

    fn update_bounds(&mut self, work: &RecordingWork) {
        let details = &work.details;
        self.cursor.started_ms = details.started_ms;
        self.cursor.bounds = details.bounds;
        if let Some(ended) = &details.ended {
            self.cursor.observe_publish(ended.placement.epoch, ended.placement.since_ms);
            self.cursor.ended_epoch = Some(ended.placement.epoch);
            self.ended = Some(ended.clone());
        }
        if work.task != RecordingTask::Record && self.deadline.is_none() {
            // A stop for a quota or a full disk comes without a time. Only an edge that was recording may assume now.
            let now_ms = kit::clock::unix_ms();
            let noticed = self.subscription.as_ref().map(|_| now_ms);
            let publish_ended = self.ended.as_ref().map(|ended| ended.ended_ms);
            self.cursor.stopped_ms = details.stopped_ms.or(noticed).or(publish_ended);
            self.is_complete = self.cursor.stopped_ms.is_none_or(|ms| ms + WINDOW_AGE_MAX_MS < now_ms);
            self.batch.set_cut(None);
            self.deadline = Some(Instant::now() + LAST_SEGMENT_TIMEOUT);
        }
    }

    /// Asks for a rollover if one is due at this segment, and returns whether the response is still awaited.
    fn awaits_cut(&mut self, segment: &Segment) -> bool {
        let duration_ms = segment.duration.millis().unsigned_abs();
        if !self.cursor.is_cut(&listed(segment), duration_ms) || self.closing.is_cancelled() {
            self.batch.set_cut(None);
            return false;
        }
        let is_new = self.cut_requested_at.is_none_or(|at| at.elapsed() >= CUT_RETRY_INTERVAL);
        if is_new {
            self.cut_requested_at = Some(Instant::now());
        }
        let waits = self.cut_requested_at.is_some_and(|at| at.elapsed() < CUT_TIMEOUT);
        self.batch.set_cut(waits.then_some(segment.unix_ms));
        if is_new {
            self.shared.report_due.notify_one();
        }
        waits
    }

    async fn copy(&mut self, segments: &[Segment]) -> io::Result<()> {
        let window: Vec<Listed> = segments.iter().map(listed).collect();
        while let Some(next) = self.cursor.next(&window)
            && let Some(segment) = segments.get(next)
        {
            if self.awaits_cut(segment) {
                break;
            }
            if self.shared.monitor.is_disk_full() {
                return Err(io::ErrorKind::StorageFull.into());
            }
            let samples = cmaf::samples(&segment.init, &segment.data).ok();
            let mut entry = entry(segment, samples.as_deref().unwrap_or_default());
            entry.follows_loss = self.cursor.follows_loss(&listed(segment));
            entry.discontinuity |= self.cursor.last.is_some_and(|last| last.run != segment.run);
            let index = samples.and_then(|samples| index_line_of(entry.name, &segment.init, &segment.data, &samples));
            let media = Media { init: segment.init.data.clone(), data: segment.data.clone(), index };
            self.batch.push(&self.shared, entry, media).await?;
            // A failover or reconnect is not a missing end.
            self.batch.set_captured(segment.epoch.saturating_sub(1));
            let previous = self.cursor.last.replace(listed(segment));
            if let Some(previous) = previous
                && previous.run == segment.run
            {
                let skipped = segment.sequence.saturating_sub(previous.sequence + 1);
                self.shared.storage_metrics.lost.inc_by(skipped);
            }
        }
        Ok(())
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        self.batch.end_capture();
    }
}

fn listed(segment: &Segment) -> Listed {
    let Segment { run, sequence, epoch, unix_ms, independent, .. } = *segment;
    Listed { run, sequence, epoch, unix_ms, independent }
}

fn entry(segment: &Segment, samples: &[cmaf::SampleInfo]) -> Entry {
    let start_ms = segment.start.millis();
    let end_ms = segment.end().millis();
    let fmp4 = Some(Checksums { init: checksum(&segment.init.data), data: checksum(&segment.data), cut: None });
    let keyframe_ms = first_keyframe(segment, samples).map(|dts| (dts.millis() - start_ms).try_into().unwrap_or(0));
    let prefers_ts = segment.init.audio().any(|(_, format)| format.codec == Codec::Mp3);
    Entry {
        name: SegmentName { epoch: segment.epoch, number: segment.sequence, fmp4 },
        duration_ms: end_ms.abs_diff(start_ms),
        discontinuity: segment.discontinuity,
        follows_loss: false,
        details: Some(Details { unix_ms: segment.unix_ms, start_ms, keyframe_ms, prefers_ts, part: None }),
    }
}

fn first_keyframe(segment: &Segment, samples: &[cmaf::SampleInfo]) -> Option<MediaTime> {
    let keyframe = samples.iter().find(|sample| sample.track == TrackKind::Video && sample.keyframe)?;
    let timescale = segment.init.tracks.video.as_ref()?.timescale;
    Some(MediaTime::from_ticks(keyframe.dts.cast_signed(), timescale))
}
