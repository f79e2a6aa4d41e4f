//! Imported cameras record around the clock, while they restart, the disk fills and the server restarts.
//!
//! The first camera's history grows in [`ages`], and the last is limited by size. The others have 30 days of history and of retention.

mod ages;
mod storage;

use super::{
    client::Client,
    installation::{CLIENTS, Installation, connect},
};
use crate::{
    cli,
    expected::{Check, incomplete, measure, timed},
    history::History,
    matrix::{ffmpeg, poll},
};
use anyhow::{Context as _, ensure};
use camera::{AAC, Camera, Clip, H264, HEVC, Quirk};
use proto::{
    StreamId,
    api::{GapReason, IssuedToken, SourceImport, Timeline, TimelineGap},
};
use reqwest::Method;
use serde_json::{Value, json};
use std::{
    ops::Range,
    path::{Path, PathBuf},
    sync::Arc,
    time::Duration,
};
use storage::Storage;
use time::{OffsetDateTime, ext::NumericalDuration as _, format_description::well_known::Rfc3339};
use tokio::time::sleep;

const ROLLOVER: Duration = Duration::from_secs(45);
const RETENTION_DAYS: i64 = 30;
const TEMPLATE_DURATION: Duration = Duration::from_secs(6);
const OUTAGE: Duration = Duration::from_secs(6);
const RESUME_TIMEOUT: Duration = Duration::from_secs(45);
/// A hole can begin before its incident, with the segment that was being written.
const SEGMENT_MAX: Duration = Duration::from_secs(2);
/// Frames per second of video, and of AAC at 16 kHz.
const FRAME_RATES: [f64; 2] = [10.0, 15.625];
const MISSING_PERCENT_MAX: f64 = 1.0;
const PUTS_PER_SEGMENT_MAX: f64 = 1.2;

struct Month {
    installation: Installation,
    storage: Storage,
    streams: Vec<StreamId>,
    started: OffsetDateTime,
    /// The recording that history is generated from.
    template: PathBuf,
}

/// From a fault until every camera recorded again.
struct Incident {
    name: &'static str,
    time: Range<OffsetDateTime>,
    /// It hits every n-th camera.
    step: usize,
    reasons: &'static [GapReason],
}

fn now() -> OffsetDateTime {
    OffsetDateTime::now_utc()
}

fn rfc3339(time: OffsetDateTime) -> String {
    time.truncate_to_second().format(&Rfc3339).unwrap_or_default()
}

const fn unix_ms(time: OffsetDateTime) -> u64 {
    time.unix_timestamp().unsigned_abs() * 1_000
}

/// Every third camera sends HEVC.
async fn power_on(index: usize, clips: &[Arc<Clip>; 2]) -> anyhow::Result<Camera> {
    let address = (CLIENTS, 8_554 + u16::try_from(index)?).into();
    Camera::start(address, clips[usize::from(index % 3 == 2)].clone(), &[Quirk::Digest]).await
}

pub(super) async fn run(
    args: &cli::Scenarios,
    logs: &Path,
    uses_s3: bool,
    checks: &mut Vec<Check>,
) -> anyhow::Result<()> {
    connect().await?;
    let clips = [Clip::encode(H264, Some(AAC)).await?, Clip::encode(HEVC, Some(AAC)).await?];
    let mut cameras = Vec::new();
    for index in 0..args.cameras.into() {
        cameras.push(Some(power_on(index, &clips).await?));
    }
    let storage = Storage::start(uses_s3, logs).await?;
    let settings = format!(
        "SOURCE_NETWORKS={CLIENTS}/32 RECORDING_SOURCE_ROLLOVER_SECONDS={} {}",
        ROLLOVER.as_secs(),
        storage.settings
    );
    let installation = Installation::start_with(&args.build, logs, &settings).await?;
    let started = now();
    let rows: String = cameras
        .iter()
        .flatten()
        .zip(1..)
        .map(|(camera, number)| format!("Camera {number};{};yes\r\n", camera.url()))
        .collect();
    let import: SourceImport =
        installation.api.upload("/v1/sources:import", format!("\u{feff}Name;URL;Record\r\n{rows}").into()).await?;
    let streams: Vec<_> = import.rows.into_iter().filter_map(|row| row.stream).collect();
    ensure!(streams.len() == cameras.len(), "only {} cameras were imported", streams.len());
    let mut month = Month { installation, storage, streams, started, template: PathBuf::new() };
    month.resumes("import", checks).await?;
    let max_bytes = month.prepare_history().await?;

    let from = now();
    let mut incidents = Vec::new();
    cameras.iter_mut().step_by(2).for_each(|camera| *camera = None);
    sleep(OUTAGE).await;
    for (index, camera) in cameras.iter_mut().enumerate().step_by(2) {
        *camera = Some(power_on(index, &clips).await?);
    }
    let name = "cameras-restart";
    incidents.push(Incident {
        name,
        time: from..month.resumes(name, checks).await?,
        step: 2,
        reasons: &[GapReason::Offline],
    });

    let name = "disk-full";
    let from = now();
    storage::set_full(true).await?;
    sleep(4 * OUTAGE).await;
    storage::set_full(false).await?;
    incidents.push(Incident {
        name,
        time: from..month.resumes(name, checks).await?,
        step: 1,
        reasons: &[GapReason::DiskFull],
    });

    month.steady_state(checks).await?;
    checks.extend(month.retention(max_bytes).await);

    let name = "server-restart";
    let from = now();
    month.installation.stop().await?;
    month.installation.start_again()?;
    let reasons = &[GapReason::Offline, GapReason::Missing];
    incidents.push(Incident { name, time: from..month.resumes(name, checks).await?, step: 1, reasons });
    month.holes(&incidents, checks).await?;
    month.installation.edge_metrics().await.map(drop)
}

impl Month {
    async fn call(&self, method: Method, stream: &StreamId, path: &str, body: Option<Value>) -> anyhow::Result<Value> {
        Ok(self.installation.api.value(method, &format!("/v1/streams/{stream}{path}"), body.as_ref()).await?)
    }

    async fn link(&self, stream: &StreamId) -> anyhow::Result<IssuedToken> {
        Ok(serde_json::from_value(
            self.call(Method::POST, stream, "/tokens", Some(json!({ "action": "play", "link": true }))).await?,
        )?)
    }

    /// Since the import.
    async fn timeline(&self, stream: &StreamId) -> anyhow::Result<Timeline> {
        let path = format!("/timeline?from={}&to={}", rfc3339(self.started), rfc3339(now() + 1.minutes()));
        Ok(serde_json::from_value(self.call(Method::GET, stream, &path, None).await?)?)
    }

    fn with_history(&self) -> &[StreamId] {
        &self.streams[1..self.streams.len() - 1]
    }

    /// Waits until every camera has recorded new media, and returns the time.
    async fn resumes(&self, name: &str, checks: &mut Vec<Check>) -> anyhow::Result<OffsetDateTime> {
        let since = now();
        for (stream, number) in self.streams.iter().zip(1..) {
            let records =
                async || self.timeline(stream).await.ok()?.spans.pop().filter(|span| span.to > since + SEGMENT_MAX);
            let left = RESUME_TIMEOUT.saturating_sub((now() - since).unsigned_abs());
            poll(left, records).await.with_context(|| format!("{name}: camera {number} does not record"))?;
        }
        let waited = (now() - since).unsigned_abs();
        checks.push(timed(
            &format!("{name}.records"),
            waited,
            RESUME_TIMEOUT,
            &format!("all record after {waited:.1?}"),
        ));
        Ok(now())
    }

    /// The history of the cameras in [`Self::with_history`]. Its oldest hours are due to expire.
    fn full_history(&self) -> Range<OffsetDateTime> {
        self.started - RETENTION_DAYS.days() - 3.hours()..self.started
    }

    fn history(&self, stream: &StreamId, time: &Range<OffsetDateTime>) -> anyhow::Result<History> {
        let hours = (time.end - time.start).whole_hours().try_into()?;
        History::new(&self.storage.folder, &self.template, stream.as_str(), unix_ms(time.end), hours)
    }

    async fn add_history(&self, stream: &StreamId, time: &Range<OffsetDateTime>) -> anyhow::Result<History> {
        let history = self.history(stream, time)?;
        self.installation.sql(&history.sql()).await?;
        Ok(history)
    }

    /// Returns the last camera's limit.
    async fn prepare_history(&mut self) -> anyhow::Result<u64> {
        sleep(TEMPLATE_DURATION).await;
        let first = &self.streams[0];
        let last = &self.streams[self.streams.len() - 1];
        let id = self.timeline(first).await?.spans.first().context("nothing is recorded")?.recording;
        self.call(Method::PATCH, first, "", Some(json!({ "record": false }))).await?;
        let is_ready = async || {
            self.call(Method::GET, first, &format!("/recordings/{id}"), None)
                .await
                .ok()
                .filter(|it| it["state"] == "ready")
        };
        poll(RESUME_TIMEOUT, is_ready).await.context("a stopped recording does not become ready")?;
        self.call(Method::PATCH, first, "", Some(json!({ "record": true }))).await?;
        self.template = self.storage.folder.join(format!("{first}/{id}"));
        for stream in self.with_history() {
            self.add_history(stream, &self.full_history()).await?;
            self.call(Method::PUT, stream, "/retention", Some(json!({ "days": RETENTION_DAYS }))).await?;
        }
        let max_bytes = self.storage.sizes(last.as_str()).iter().sum();
        self.call(Method::PUT, last, "/retention", Some(json!({ "max_bytes": max_bytes }))).await?;
        Ok(max_bytes)
    }

    /// Two rollover periods without a fault.
    async fn steady_state(&self, checks: &mut Vec<Check>) -> anyhow::Result<()> {
        let before = self.installation.usage()?;
        self.storage.take_puts();
        let periods = async {
            sleep(ROLLOVER).await;
            let middle = self.installation.usage()?;
            sleep(ROLLOVER).await;
            anyhow::Ok((
                middle.since(&before).mib(),
                self.installation.usage()?.since(&middle),
                self.storage.take_puts(),
            ))
        };
        let (ages, periods) = tokio::join!(self.compare_ages(checks), periods);
        checks.extend(ages.err().map(|error| incomplete("viewer", &error)));
        let (earlier_mib, cost, puts) = periods?;
        checks.push(measure(
            "memory",
            cost.mib() <= ages::GROWTH_MAX * earlier_mib,
            &format!("{cost}; a period earlier, {earlier_mib:.0} MiB"),
        ));
        if let Some([all, segments]) = puts {
            let ratio = f64::from(all) / f64::from(segments);
            checks.push(measure(
                "puts",
                ratio <= PUTS_PER_SEGMENT_MAX,
                &format!("{ratio:.2} for each of {segments} segments"),
            ));
        }
        Ok(())
    }

    /// At most the retention and one period are stored, and nothing within the retention is deleted.
    async fn retention(&self, max_bytes: u64) -> [Check; 2] {
        let limit = now() - RETENTION_DAYS.days();
        let all = self.with_history().len();
        let mut right = 0;
        for stream in self.with_history() {
            let oldest = self.timeline(stream).await.ok().and_then(|timeline| timeline.oldest);
            right += usize::from(oldest.is_some_and(|oldest| (limit - 1.hours()..=limit).contains(&oldest)));
        }
        let last = &self.streams[self.streams.len() - 1];
        let mut stored = 0;
        let is_level = async || {
            let sizes = self.storage.sizes(last.as_str());
            stored = sizes.iter().sum();
            (max_bytes..=max_bytes + sizes.iter().max()?).contains(&stored).then_some(())
        };
        let is_level = poll(2 * OUTAGE, is_level).await.is_some();
        [
            measure(
                "retention.age",
                right == all,
                &format!("{right} of {all} keep {RETENTION_DAYS} days, and at most one recording more"),
            ),
            measure("retention.size", is_level, &format!("{stored} bytes of files for a limit of {max_bytes}")),
        ]
    }

    /// Each incident is a gap with its reason, there is no other gap, and what lies between them decodes.
    async fn holes(&self, incidents: &[Incident], checks: &mut Vec<Check>) -> anyhow::Result<()> {
        let mut faults = Vec::new();
        let mut worst = [0.0; 2];
        let end = (now() - SEGMENT_MAX).truncate_to_second();
        let explains = |Incident { time, .. }: &Incident, gap: &TimelineGap| {
            gap.from + SEGMENT_MAX >= time.start && gap.to <= time.end
        };
        for (stream, index) in self.with_history().iter().zip(1_usize..) {
            let mut timeline = self.timeline(stream).await?;
            std::fs::write(
                self.installation.logs.join(format!("{stream}.json")),
                serde_json::to_vec_pretty(&timeline)?,
            )?;
            timeline.spans.retain(|span| span.to > self.started + SEGMENT_MAX);
            let start =
                (timeline.spans.first().context("nothing is recorded")?.from + 1.seconds()).truncate_to_second();
            let own = || incidents.iter().filter(|incident| index.is_multiple_of(incident.step));
            let gaps = || timeline.gaps.iter().filter(|gap| gap.to > start && gap.from < end);
            let unreported =
                own().filter(|it| !gaps().any(|gap| explains(it, gap) && it.reasons.contains(&gap.reason)));
            faults.extend(unreported.map(|incident| format!("{stream} does not report {}", incident.name)));
            faults.extend(
                gaps().filter(|gap| !own().any(|it| explains(it, gap))).map(|gap| format!("{stream} has {gap:?}")),
            );
            let lost: time::Duration = gaps().map(|gap| gap.to.min(end) - gap.from.max(start)).sum();
            for (worst, seconds) in worst.iter_mut().zip(self.decode(stream, &timeline.mp4, start..end).await?) {
                *worst = (100.0 * (1.0 - seconds / (end - start - lost).as_seconds_f64())).max(*worst);
            }
        }
        checks.push(measure(
            "holes",
            faults.is_empty(),
            &format!("{} unreported or unexplained {:?}", faults.len(), &faults[..faults.len().min(4)]),
        ));
        let [video, audio] = worst;
        let figure =
            format!("outside the reported gaps, the worst miss {video:.2}% of frames and {audio:.2}% of audio");
        checks.push(measure("media", video.max(audio) <= MISSING_PERCENT_MAX, &figure));
        Ok(())
    }

    /// The seconds of video and of audio that FFmpeg decodes from a download.
    async fn decode(&self, stream: &StreamId, mp4: &str, time: Range<OffsetDateTime>) -> anyhow::Result<[f64; 2]> {
        let url = format!(
            "{mp4}?from={}&to={}&token={}",
            rfc3339(time.start),
            rfc3339(time.end),
            self.link(stream).await?.token
        );
        let file = self.installation.logs.join("download.mp4");
        std::fs::write(&file, Client::new()?.get(&url).await?.body)?;
        let mut probe = ffmpeg::program(
            "ffprobe",
            "-v error -count_frames -show_entries stream=nb_read_frames -of default=nw=1:nk=1",
        );
        let text = String::from_utf8(ffmpeg::run(probe.arg(file)).await?)?;
        let mut counts = text.lines().map(|line| line.parse().unwrap_or(0.0));
        Ok(FRAME_RATES.map(|rate| counts.next().unwrap_or(0.0) / rate))
    }
}
