//! Compares each publisher of this edge with its segments, and keeps the results until control-api has them.
//!
//! Only the publisher's edge knows what was sent, whichever edge records. A recording can start at any time, so all publishers are checked.

use super::held::Held;
use crate::{
    clients::sessions::Session,
    cluster::Cluster,
    pipeline::pace::next_tick,
    protocols::hls::{HeldWindow, Hls, Purpose},
};
use kit::clock::unix_ms;
use media::{
    TrackKind,
    hls::Segment,
    loss::{LossDetector, Packaged},
};
use parking_lot::Mutex;
use proto::{
    SessionId, StreamId,
    internal::{MediaHole, PublisherCheck},
};
use std::{
    collections::HashMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::broadcast;

const POLL_INTERVAL: Duration = Duration::from_millis(500);
/// How long the last segment of a publisher that has left is awaited.
const LAST_SEGMENT_TIMEOUT: Duration = Duration::from_secs(5);
/// A hole is reported for this long, because a recording that starts later includes earlier media.
const HOLE_LIFETIME_MS: u64 = 30_000;
/// How long a last report is kept while no control-api takes it.
const REPORT_TIMEOUT: Duration = Duration::from_secs(600);
/// These keep a request within control-api's size limit.
const CHECKS_PER_REQUEST: usize = 128;
const HOLES_MAX: usize = 12;

/// Whether further segments can follow a poll.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum PollKind {
    Periodic,
    /// The edge is stopping, so all checks are closed.
    Last,
}

/// The comparison of one publisher with its segments.
struct Check {
    session: Arc<Session>,
    /// The date at which the inspector's clock started.
    opened_ms: u64,
    /// `None` on standby and after the last segment.
    window: Option<HeldWindow>,
    /// The epochs of its segments. The last is final once the publisher has left.
    first_epoch: u64,
    last_epoch: u64,
    was_standby: bool,
    /// The epoch, date and sequence number of the last segment that was compared.
    compared: Option<(u64, u64, u64)>,
    /// When the publisher left, or its latest segment came after that.
    ended_at: Option<Instant>,
    report: PublisherCheck,
    /// The holes that control-api has.
    saved: Vec<MediaHole>,
    reported_at: Option<Instant>,
}

impl Check {
    fn new(session: Arc<Session>) -> Self {
        let epoch = session.record.epoch;
        let checked_ms = unix_ms();
        let report = PublisherCheck {
            stream: session.record.stream.clone(),
            session: session.id(),
            checked_ms,
            audio_ms: None,
            video_ms: None,
            segment_ms: None,
            holes: Vec::new(),
            closed: false,
            continues: None,
        };
        // A report can be due before the first poll. That of a standby would never be closed, and count as a gap.
        let was_standby = !session.is_on_air();
        let age = session.probe.with(|_, now| now);
        let opened_ms = checked_ms.saturating_sub(age.as_millis().try_into().unwrap_or(u64::MAX));
        Self {
            session,
            opened_ms,
            window: None,
            first_epoch: epoch,
            last_epoch: epoch,
            was_standby,
            compared: None,
            ended_at: None,
            report,
            saved: Vec::new(),
            reported_at: None,
        }
    }

    fn poll(&mut self, cluster: &Cluster, hls: &Hls, held: &Held, kind: PollKind) {
        if self.session.ended.is_cancelled() {
            self.ended_at.get_or_insert_with(Instant::now);
        }
        let session = self.session.clone();
        let is_standby = !self.session.is_on_air();
        let live = cluster.replica.placements(|all| all.get(&self.report.stream).map(|at| (at.session, at.epoch)));
        if let Some((publisher, epoch)) = live
            && publisher == session.id()
        {
            self.last_epoch = self.last_epoch.max(epoch);
        }
        if std::mem::replace(&mut self.was_standby, is_standby) || is_standby {
            let next = live.map(|(publisher, epoch)| epoch + u64::from(publisher != session.id()));
            let first = session.redundancy.stand_in_epoch.get().copied().or(next).unwrap_or(0);
            self.first_epoch = self.first_epoch.max(first);
            self.last_epoch = self.last_epoch.max(first);
            session.probe.with(|inspector, _| inspector.loss.skip());
        }
        if is_standby {
            return;
        }
        let is_first = self.compared.is_none();
        let segments = self.new_segments(hls);
        if is_first && !segments.is_empty() {
            held.open(session.id(), self.report.stream.clone(), self.opened_ms);
        }
        held.add(session.id(), &segments);
        let samples = Vec::from_iter(segments.iter().flat_map(Packaged::list));
        let is_twin = session.redundancy.continues.get().is_some() || session.redundancy.overlaps.lock().is_some();
        let end = match &self.window {
            Some(window) if is_twin && is_first && !samples.is_empty() => {
                window.read(|window| window.open_outline().or(window.segments().next_back()).map(Segment::end))
            }
            Some(_) | None => None,
        };
        // A twin has skipped its overlap while on standby. A source that moves here goes on air without that phase.
        let is_moved_source =
            session.redundancy.continues.get().is_some() && session.redundancy.stand_in_epoch.get().is_none();
        session.probe.with(|inspector, now| {
            let detector = &mut inspector.loss;
            if let Some(end) = end {
                detector.align(end);
                if is_moved_source {
                    detector.skip_overlap();
                }
            }
            detector.packaged(&samples);
            detector.expire(now);
            let is_over = |at: Instant| detector.pending_since().is_none() || at.elapsed() >= LAST_SEGMENT_TIMEOUT;
            if kind == PollKind::Last || self.ended_at.is_some_and(is_over) {
                detector.finish();
                self.report.closed = true;
                self.window = None;
            }
            self.update_report(detector, now);
        });
    }

    fn new_segments(&mut self, hls: &Hls) -> Vec<Segment> {
        if self.window.is_none() {
            self.window = hls.subscribe(&self.report.stream, Purpose::LossCheck).ok();
        }
        let Some(window) = &self.window else { return Vec::new() };
        let order = |segment: &Segment| (segment.epoch, segment.unix_ms, segment.sequence);
        let is_new = |segment: &&Segment| segment.epoch >= self.first_epoch && Some(order(segment)) > self.compared;
        let mut segments = window.read(|window| Vec::from_iter(window.segments().filter(is_new).cloned()));
        if self.ended_at.is_none() {
            self.last_epoch = segments.iter().map(|segment| segment.epoch).fold(self.last_epoch, u64::max);
        }
        segments.retain(|segment| segment.epoch <= self.last_epoch);
        if let Some(last) = segments.last() {
            self.compared = Some(order(last));
            self.report.segment_ms = Some(last.unix_ms);
            if self.ended_at.is_some() {
                self.ended_at = Some(Instant::now());
            }
        }
        segments
    }

    fn update_report(&mut self, detector: &mut LossDetector, now: Duration) {
        let now_ms = unix_ms();
        let report = &mut self.report;
        let date = |at: Duration| self.opened_ms + u64::try_from(at.as_millis()).unwrap_or(0);
        report.continues = self.session.redundancy.continues.get().copied();
        report.checked_ms = date(detector.pending_since().unwrap_or(now));
        report.audio_ms = detector.packaged_at().audio.map(date);
        report.video_ms = detector.packaged_at().video.map(date);
        report.holes.retain(|hole| !self.saved.contains(hole) || hole.until_ms + HOLE_LIFETIME_MS > now_ms);
        for found in detector.take_holes() {
            let hole = MediaHole {
                video: found.track == TrackKind::Video,
                from_ms: date(found.from),
                until_ms: date(found.until),
            };
            if add_hole(&mut report.holes, &self.saved, hole) {
                tracing::warn!(stream.id = %report.stream, track = ?found.track, "HLS and recordings lack frames that the publisher sent");
            }
        }
    }
}

/// Returns whether the hole is new. A full list first drops all that are `saved`. If it is still full, the last hole
/// is extended instead.
fn add_hole(holes: &mut Vec<MediaHole>, saved: &[MediaHole], hole: MediaHole) -> bool {
    if let Some(known) = holes.iter_mut().find(|known| (known.video, known.from_ms) == (hole.video, hole.from_ms)) {
        known.until_ms = known.until_ms.max(hole.until_ms);
        return false;
    }
    if holes.len() >= HOLES_MAX {
        holes.retain(|known| !saved.contains(known));
    }
    match holes.get_mut(HOLES_MAX - 1) {
        Some(last) => last.until_ms = last.until_ms.max(hole.until_ms),
        None => holes.push(hole),
    }
    true
}

pub(super) struct Checks {
    cluster: Arc<Cluster>,
    hls: Arc<Hls>,
    by_session: Mutex<HashMap<SessionId, Check>>,
    pub(super) held: Held,
}

impl Checks {
    pub(super) fn new(cluster: Arc<Cluster>, hls: Arc<Hls>, held_bytes_max: usize) -> Self {
        Self { cluster, hls, by_session: Mutex::default(), held: Held::new(held_bytes_max) }
    }

    /// Never returns. `on_air` announces publishers, which may leave again before the next poll.
    pub(super) async fn run(&self, mut on_air: broadcast::Receiver<StreamId>) {
        loop {
            tokio::select! {
                () = tokio::time::sleep_until(next_tick(POLL_INTERVAL)) => self.poll(PollKind::Periodic),
                Ok(_) = on_air.recv() => self.add_publishers(),
            }
        }
    }

    fn add_publishers(&self) {
        let is_checked =
            |session: &Session| session.is_publisher() && session.is_connected() && !session.ended.is_cancelled();
        let publishers = self.cluster.replica.sessions.filter(is_checked);
        let mut checks = self.by_session.lock();
        for session in publishers {
            checks.entry(session.id()).or_insert_with(|| Check::new(session));
        }
    }

    pub(super) fn poll(&self, kind: PollKind) {
        self.add_publishers();
        self.held.expire();
        self.by_session.lock().retain(|_, check| {
            if !check.report.closed {
                check.poll(&self.cluster, &self.hls, &self.held, kind);
            }
            let timeout = if check.was_standby { Duration::ZERO } else { REPORT_TIMEOUT };
            check.ended_at.is_none_or(|at| at.elapsed() < timeout)
        });
    }

    /// The last reports, for which recordings wait, and then those that have waited longest.
    pub(super) fn reports(&self) -> Vec<PublisherCheck> {
        let mut checks = self.by_session.lock();
        let mut due = Vec::from_iter(checks.values_mut().filter(|check| !check.was_standby));
        due.sort_unstable_by_key(|check| (!check.report.closed, check.reported_at));
        let report = |check: &mut Check| {
            check.reported_at = Some(Instant::now());
            check.report.clone()
        };
        due.into_iter().take(CHECKS_PER_REQUEST).map(report).collect()
    }

    pub(super) fn set_saved(&self, reports: Vec<PublisherCheck>) {
        let mut checks = self.by_session.lock();
        for report in reports {
            if report.closed {
                checks.remove(&report.session);
            } else if let Some(check) = checks.get_mut(&report.session) {
                check.saved = report.holes;
            }
        }
    }

    /// Whether control-api has every last report.
    pub(super) fn is_reported(&self) -> bool {
        !self.by_session.lock().values().any(|check| check.report.closed)
    }
}

/// Runs the checks on an edge without recordings, where only stream health uses them. Never returns.
pub(crate) async fn check_publishers(cluster: Arc<Cluster>, hls: Arc<Hls>, on_air: broadcast::Receiver<StreamId>) {
    let checks = Checks::new(cluster, hls, 0);
    let discard = async {
        loop {
            tokio::time::sleep(LAST_SEGMENT_TIMEOUT).await;
            checks.by_session.lock().retain(|_, check| !check.report.closed);
        }
    };
    tokio::join!(checks.run(on_air), discard);
}
