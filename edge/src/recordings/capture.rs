//! Copies a stream's segments from its media nodes to the spool, across reconnects and failovers. Never waits for the store.

use super::{
    Recordings,
    batch::Batch,
    cursor::{Cursor, Facts, WINDOW_MS},
    overlap::{self, FrameId},
    playlist::Entry,
};
use crate::{error::ApiError, hls::Listed};
use bytes::Bytes;
use media::{
    Timeline, Transport,
    format::mpegts::{self, Codec},
};
use proto::{
    NodeId, ServiceId,
    fleet::Placement,
    internal::{RecordingTask, RecordingWork},
    wire::m3u8::{SegmentKind, media_sequence},
};
use std::{
    collections::{BTreeSet, HashMap},
    io,
    sync::Arc,
    time::{Duration, Instant},
};

/// How long an ended publish is still polled: its node writes the last segment when it notices the end.
const LAST_SEGMENT_TIMEOUT: Duration = Duration::from_secs(3);
/// How long after its start a publish may take to have a segment. SRS cuts one after 4.2 s at the latest.
const FIRST_SEGMENT_TIMEOUT_MS: u64 = 6_000;

struct Publish {
    at: Placement,
    cursor: Cursor,
    /// When it ended in Unix milliseconds, and when this edge noticed.
    ended: Option<(u64, Instant)>,
    timeline: Timeline,
    codecs: BTreeSet<Codec>,
    first_frame: Option<FrameId>,
    /// After a failover, the first frame that the next node has.
    cut_at: Option<FrameId>,
    /// Everything before `cut_at` is captured.
    is_cut: bool,
}

impl Publish {
    fn new(at: Placement) -> Self {
        let (cursor, ended, codecs) = Default::default();
        Self {
            at,
            cursor,
            ended,
            timeline: Timeline::new(Transport::MpegTs),
            codecs,
            first_frame: None,
            cut_at: None,
            is_cut: false,
        }
    }

    fn expects_first_segment(&self) -> bool {
        self.cursor.next.is_none() && kit::clock::unix_ms() < self.at.since_ms + FIRST_SEGMENT_TIMEOUT_MS
    }

    /// Whether `next` is the same encoder connection on another node.
    fn failed_over_to(&self, next: &Placement) -> bool {
        self.at.session == next.session && !self.shares_playlist_with(next)
    }

    fn shares_playlist_with(&self, other: &Placement) -> bool {
        self.at.node == other.node && self.at.service == other.service
    }

    fn expects_last_segment(&self) -> bool {
        self.ended.is_some_and(|(_, noticed)| noticed.elapsed() < LAST_SEGMENT_TIMEOUT)
    }

    /// Describes the next segment. After a timestamp jump the node's duration is wrong, and it tags no discontinuity.
    fn entry(&mut self, listed: &Listed, body: &Bytes, is_cut: bool, follows_loss: bool) -> Option<Entry> {
        let (frames, jumps, tracks) = (mpegts::frames(body), self.timeline.jumps(), self.codecs.len());
        for frame in &frames {
            frame.place(&mut self.timeline);
            self.codecs.insert(frame.codec);
        }
        self.first_frame = self.first_frame.or_else(|| overlap::first_frame(&frames));
        let changed = self.timeline.jumps() > jumps || (tracks > 0 && self.codecs.len() > tracks);
        let measured =
            mpegts::duration_ms(&frames).filter(|ms| is_cut || ms.abs_diff(listed.duration_ms) > DURATION_ERROR_MAX_MS);
        Some(Entry {
            sequence: media_sequence(self.at.epoch, listed.number)?,
            duration_ms: measured.unwrap_or(listed.duration_ms),
            discontinuity: (listed.discontinuity && self.cursor.next.is_some()) || changed,
            follows_loss,
        })
    }
}

/// The node's duration is kept unless the measured one, which includes the skew between tracks, differs by more.
const DURATION_ERROR_MAX_MS: u64 = 1_000;

pub(super) struct Capture {
    shared: Arc<Recordings>,
    pub(super) batch: Arc<Batch>,
    live: Option<Publish>,
    ended: Option<Publish>,
    /// The newest epoch that was followed.
    epoch: u64,
    /// The next segment number on each node that the stream has left.
    left: HashMap<NodeId, (ServiceId, u64)>,
}

impl Capture {
    pub(super) fn new(shared: Arc<Recordings>, batch: Arc<Batch>) -> Self {
        Self { shared, batch, live: None, ended: None, epoch: 0, left: HashMap::new() }
    }

    pub(super) fn expects_last_segment(&self) -> bool {
        self.live.as_ref().is_some_and(Publish::expects_first_segment)
            || self.ended.as_ref().is_some_and(Publish::expects_last_segment)
    }

    /// Spools the segments that are new. After an error, the next call continues at the same segment.
    pub(super) async fn poll(&mut self, work: &RecordingWork) -> io::Result<()> {
        let placement = match self.shared.hls.placement(&work.stream).await {
            Ok(at) => Some(Placement::clone(&at)),
            Err(ApiError::StreamNotLive) => None,
            Err(_) => self.live.as_ref().map(|publish| publish.at.clone()),
        };
        self.notice_end(work, placement.as_ref());
        let successor = placement.filter(|at| at.epoch > self.epoch);
        self.copy_last_segments(work, successor.as_ref()).await?;
        // A short recording may be stopped before any edge has it.
        let is_recorded =
            |at: &Placement| work.task == RecordingTask::Record || stopped_ms(work).is_some_and(|ms| at.since_ms < ms);
        if let Some(at) = successor.filter(is_recorded) {
            // A failover or reconnect is a discontinuity, not a missing end.
            self.batch.set_captured(at.epoch - 1);
            self.live = Some(self.follow(at));
        }
        let Some(live) = &mut self.live else { return Ok(()) };
        copy_segments(&self.shared, &self.batch, work, live, None).await?;
        if work.task != RecordingTask::Record && !(stopped_ms(work).is_some() && live.expects_first_segment()) {
            self.live = None;
        }
        Ok(())
    }

    /// Starts on a newer publish, after the segments that were captured from its node.
    fn follow(&mut self, at: Placement) -> Publish {
        self.epoch = at.epoch;
        let predecessor = self.ended.take_if(|ended| ended.shares_playlist_with(&at));
        let left = self.left.remove(&at.node).filter(|(service, _)| *service == at.service);
        let mut publish = Publish::new(at);
        publish.cursor.next = predecessor.and_then(|ended| ended.cursor.next);
        publish.cursor.floor = left.map_or(0, |(_, next)| next);
        publish
    }

    /// Spools what the node wrote when the previous publish ended. `successor` is a placement that is not followed yet.
    async fn copy_last_segments(&mut self, work: &RecordingWork, successor: Option<&Placement>) -> io::Result<()> {
        let Some(ended) = self.ended.as_mut().filter(|ended| ended.expects_last_segment()) else { return Ok(()) };
        let moved = self.live.as_ref().filter(|live| ended.failed_over_to(&live.at));
        let is_moving = successor.is_some_and(|at| ended.failed_over_to(at)) && work.task == RecordingTask::Record;
        ended.cut_at = ended.cut_at.or(moved.and_then(|live| live.first_frame));
        let successor = successor.filter(|at| ended.shares_playlist_with(at));
        if is_moving || moved.is_some_and(Publish::expects_first_segment) {
            // Only the next node's first segment shows where to cut.
            ended.ended = ended.ended.map(|(ended_ms, _)| (ended_ms, Instant::now()));
        } else if copy_segments(&self.shared, &self.batch, work, ended, successor).await? {
            self.batch.set_captured(ended.at.epoch);
        }
        self.left.extend(ended.cursor.next.map(|next| (ended.at.node.clone(), (ended.at.service.clone(), next))));
        Ok(())
    }

    /// Learns that a publish has ended, from the placement or from control-api, which also knows one that this edge never saw.
    fn notice_end(&mut self, work: &RecordingWork, placement: Option<&Placement>) {
        let reported = work.details.as_ref().and_then(|details| details.ended.as_ref());
        let is_over = |live: &mut Publish| {
            placement.is_none_or(|at| at.epoch > live.at.epoch)
                || reported.is_some_and(|ended| ended.placement.epoch >= live.at.epoch)
        };
        let is_back =
            |ended: &mut Publish| reported.is_none() && placement.is_some_and(|at| at.epoch == ended.at.epoch);
        if let Some(live) = self.live.take_if(is_over) {
            self.ended = Some(Publish { ended: Some((kit::clock::unix_ms(), Instant::now())), ..live });
        } else if let Some(unseen) = reported.filter(|ended| ended.placement.epoch > self.epoch) {
            let publish = self.follow(unseen.placement.clone());
            self.ended = Some(Publish { ended: Some((unseen.ended_ms, Instant::now())), ..publish });
        } else if self.live.is_none() {
            // The placement was only missing from Redis for a moment.
            self.live = self.ended.take_if(is_back).map(|publish| Publish { ended: None, ..publish });
        }
    }
}

impl Drop for Capture {
    fn drop(&mut self) {
        self.batch.end_capture();
    }
}

fn stopped_ms(work: &RecordingWork) -> Option<u64> {
    work.details.as_ref()?.stopped_ms
}

/// Returns whether everything that the node has of the publish is now captured. `successor` follows it in the same playlist.
async fn copy_segments(
    shared: &Recordings,
    batch: &Batch,
    work: &RecordingWork,
    publish: &mut Publish,
    successor: Option<&Placement>,
) -> io::Result<bool> {
    let now_ms = kit::clock::unix_ms();
    if publish.cursor.next.is_none() && successor.is_some_and(|at| at.since_ms + WINDOW_MS < now_ms) {
        return Ok(false);
    }
    let until_ms = publish.ended.filter(|_| successor.is_none()).map_or(now_ms, |(ended_ms, _)| ended_ms);
    let age_ms = until_ms.saturating_sub(publish.at.since_ms);
    let recorded_ms = work.details.as_ref().map(|details| until_ms.saturating_sub(details.started_ms).min(age_ms));
    let stopped_for_ms = stopped_ms(work).filter(|_| publish.ended.is_none()).map_or(0, |ms| now_ms.saturating_sub(ms));
    let facts =
        Facts { age_ms, recorded_ms, stopped_for_ms, ended: publish.ended.is_some(), succeeded: successor.is_some() };
    // Failures of a node are logged where they occur, and what they cost shows as a gap.
    let Ok(Some(window)) = shared.hls.window(&publish.at, age_ms).await else { return Ok(false) };
    let (segments, mut follows_loss) = publish.cursor.select(&window, facts);
    for listed in segments {
        if listed.name.kind() != SegmentKind::Ts {
            return Err(io::Error::other("media nodes must write HLS as MPEG-TS"));
        }
        let body = match shared.hls.node_segment(&publish.at, &listed.name).await {
            Ok(body) => body,
            Err(ApiError::SegmentNotFound) => {
                follows_loss = true;
                continue;
            }
            Err(_) => return Ok(false),
        };
        if shared.monitor.is_disk_full() {
            return Err(io::ErrorKind::StorageFull.into());
        }
        let cut = publish.cut_at.and_then(|frame| overlap::cut_before(&body, frame));
        let (is_cut, body, follows_loss) = (cut.is_some(), cut.unwrap_or(body), std::mem::take(&mut follows_loss));
        if !publish.is_cut && !body.is_empty() {
            let entry = publish.entry(listed, &body, is_cut, follows_loss);
            let entry = entry.ok_or_else(|| io::Error::other("the media sequence is out of range"))?;
            batch.push(&shared.spool, entry, body).await?;
        }
        publish.is_cut |= is_cut;
        let expected = publish.cursor.next.replace(listed.number + 1).unwrap_or(listed.number);
        shared.storage_metrics.lost.inc_by(listed.number.saturating_sub(expected));
    }
    Ok(!follows_loss)
}
