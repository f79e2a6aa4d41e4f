//! `keystone recordings …` manages recordings through control-api, and downloads their media from an edge.

use super::{
    client::{ApiClient, ClientError},
    download,
    read::{ago, rfc3339, size, span, text},
    shown::{CommandOutput, Progress},
    table::Table,
};
use crate::cli::{ClipArgs, RecordingArgs};
use proto::{
    RecordingId,
    api::{IssuedToken, Page, PutRetention, Recording, RecordingState, Retention, Timeline},
};
use reqwest::StatusCode;
use serde_json::json;
use std::{
    ops::Range,
    path::{Path, PathBuf},
    time::Duration,
};
use supervisor::say;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};
use tokio::time::Instant;

/// The maximum number of recordings listed.
const RECORDINGS_MAX: usize = 10_000;
/// The lifetime of a download token. It only has to be valid when the download starts.
const TOKEN_SECONDS: u64 = 60;
/// How long a download waits for the last segments of a stopped recording.
const SAVING_TIMEOUT: Duration = Duration::from_secs(60);
const POLL_INTERVAL: Duration = Duration::from_millis(500);

fn path(RecordingArgs { stream, recording }: &RecordingArgs) -> String {
    format!("/v1/streams/{stream}/recordings/{recording}")
}

/// `filter` is further query parameters, each with its `&`.
pub(crate) async fn list(client: &mut ApiClient, stream: &str, filter: &str) -> Result<CommandOutput, ClientError> {
    let path = format!("/v1/streams/{stream}/recordings?limit=200{filter}");
    let recordings = client.list(&path, RECORDINGS_MAX).await?;
    let shown = CommandOutput::lines(table(&recordings.items, kit::clock::unix_ms()).lines(), recordings.json);
    Ok(if recordings.is_truncated {
        shown.with_note(format!("Only the newest {RECORDINGS_MAX} recordings are listed."))
    } else {
        shown
    })
}

fn table(recordings: &[Recording], now_ms: u64) -> Table {
    let mut table = Table::new(&["recording", "state", "started", "length", "storage", "gaps", "title"]);
    for recording in recordings {
        // The API has 0 until the recording is complete.
        let once_ready =
            |amount: String| if recording.state == RecordingState::Ready { amount } else { "-".to_owned() };
        table.row(vec![
            text(&recording.id),
            state(recording),
            ago(Some(recording.started_at), now_ms),
            once_ready(span(recording.duration_ms)),
            once_ready(size(recording.bytes)),
            once_ready(recording.gaps.to_string()),
            text(&recording.title),
        ]);
    }
    table
}

/// Like `ready` or `ready, private, disk_full`.
fn state(recording: &Recording) -> String {
    let private = recording.private.then(|| "private".to_owned());
    let kept = recording.keep.then(|| "kept".to_owned());
    let expired = recording.erase_at.map(|at| format!("expired, restorable until {:.16}Z", rfc3339(at)));
    [Some(text(&recording.state)), private, recording.problem.as_ref().map(text), kept, expired]
        .into_iter()
        .flatten()
        .collect::<Vec<_>>()
        .join(", ")
}

/// A change of a recording's visibility or retention.
#[derive(Debug, Clone, Copy)]
pub(crate) enum Mark {
    Private,
    Published,
    Kept,
    NotKept,
}

pub(crate) async fn mark(
    client: &mut ApiClient,
    recording: &RecordingArgs,
    mark: Mark,
) -> Result<CommandOutput, ClientError> {
    let (change, result) = match mark {
        Mark::Private => (json!({ "private": true }), "private"),
        Mark::Published => (json!({ "private": false }), "published: it has the same visibility as its stream"),
        Mark::Kept => (json!({ "keep": true }), "exempt from retention"),
        Mark::NotKept => (json!({ "keep": false }), "subject to retention"),
    };
    let updated = client.patch(&path(recording), &change).await?;
    Ok(CommandOutput::line(format!("Recording {} is {result}.", recording.recording), updated))
}

pub(crate) async fn restore(client: &mut ApiClient, recording: &RecordingArgs) -> Result<CommandOutput, ClientError> {
    let restored = client.post(&format!("{}:restore", path(recording)), &json!({})).await?;
    let current: Recording = client.parse(&restored).await?;
    let result = if current.keep { "is available, and exempt from retention" } else { "has not expired" };
    Ok(CommandOutput::line(format!("Recording {} {result}.", recording.recording), restored))
}

pub(crate) async fn resume_expiry(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    client.post("/v1/recordings/expiry:resume", &json!({})).await?;
    Ok(CommandOutput::line("Recordings beyond their limits expire again.".to_owned(), json!({})))
}

pub(crate) async fn retention(
    client: &mut ApiClient,
    stream: &str,
    days: Option<u32>,
    max_bytes: Option<u64>,
    reset: bool,
) -> Result<CommandOutput, ClientError> {
    let path = format!("/v1/streams/{stream}/retention");
    let mut found = client.get(&path).await?;
    if reset || days.is_some() || max_bytes.is_some() {
        let current: Retention = client.parse(&found).await?;
        let days = days.or(current.days.filter(|_| !reset));
        let max_bytes = max_bytes.or(current.max_bytes.filter(|_| !reset));
        found = client.put(&path, &json!(PutRetention { days, max_bytes })).await?;
    }
    Ok(CommandOutput::lines(retention_lines(&client.parse(&found).await?), found))
}

fn retention_lines(found: &Retention) -> Vec<String> {
    let days = found.days.or(found.default_days).map_or_else(|| "none".to_owned(), |days| format!("{days} days"));
    let mut lines = vec![
        format!("age limit   {days}"),
        format!("size limit  {}", found.max_bytes.map_or_else(|| "none".to_owned(), size)),
        format!("stored      {}, of which {} is kept", size(found.stored_bytes), size(found.kept_bytes)),
        format!("per day     {}", size(found.bytes_per_day)),
    ];
    lines.extend(found.disk.map(|disk| format!("disk        {}", disk.outlook())));
    lines.extend(found.paused.map(|pause| format!("paused      {}", text(&pause.reason))));
    lines.push(format!("grace       {} hours", found.grace_hours));
    lines.extend(found.expiry_paused.map(|pause| format!("expiry      paused: {}", text(&pause.reason))));
    lines
}

/// The times are in UTC, so they need no escaping.
fn range_query(from: Option<OffsetDateTime>, to: Option<OffsetDateTime>) -> String {
    let pair = |(name, time): (&str, Option<OffsetDateTime>)| Some(format!("{name}={}", time?.format(&Rfc3339).ok()?));
    Vec::from_iter([("from", from), ("to", to)].into_iter().filter_map(pair)).join("&")
}

pub(crate) async fn timeline(
    client: &mut ApiClient,
    stream: &str,
    from: Option<OffsetDateTime>,
    to: Option<OffsetDateTime>,
) -> Result<CommandOutput, ClientError> {
    let found = client.get(&format!("/v1/streams/{stream}/timeline?{}", range_query(from, to))).await?;
    let timeline: Timeline = client.parse(&found).await?;
    let time = |at| format!("{:.19}Z", rfc3339(at));
    let mut rows = Vec::new();
    for part in &timeline.spans {
        let cells = vec![time(part.from), time(part.to), text(&part.recording), "-".to_owned()];
        rows.push((part.from, cells));
    }
    for gap in &timeline.gaps {
        let cells = vec![time(gap.from), time(gap.to), "-".to_owned(), text(&gap.reason)];
        rows.push((gap.from, cells));
    }
    rows.sort_by_key(|(start, _)| *start);
    let mut table = Table::new(&["from", "to", "recording", "gap"]);
    for (_, cells) in rows {
        table.row(cells);
    }
    Ok(CommandOutput::lines(table.lines(), found))
}

pub(crate) async fn export(
    client: &mut ApiClient,
    stream: &str,
    file: &Path,
    force: bool,
    range: Range<OffsetDateTime>,
    progress: Progress,
) -> Result<CommandOutput, ClientError> {
    let query = range_query(Some(range.start), Some(range.end));
    let Timeline { mp4, gaps, .. } = client.read(&format!("/v1/streams/{stream}/timeline?{query}")).await?;
    let url = format!("{mp4}?{query}");
    let saved = download::save(&url, &play_token(client, stream).await?, file, force, progress).await;
    let bytes = saved.map_err(|error| error.with_origin(client.web_origin()))?;
    let line = format!("{} is saved: {}", file.display(), size(bytes));
    let shown = CommandOutput::line(line, json!({ "file": file, "bytes": bytes, "gaps": gaps }));
    let has_gaps = !gaps.is_empty();
    Ok(if has_gaps {
        shown.with_note("The range has gaps, which are cut out. `keystone recordings timeline` lists them.")
    } else {
        shown
    })
}

/// Edges accept only play tokens, not accounts. A preview also gets drafts, and what is trimmed off.
async fn play_token(client: &mut ApiClient, stream: &str) -> Result<String, ClientError> {
    let asked = json!({ "action": "play", "preview": true, "ttl_seconds": TOKEN_SECONDS });
    let issued = client.post(&format!("/v1/streams/{stream}/tokens"), &asked).await?;
    Ok(client.parse::<IssuedToken>(&issued).await?.token)
}

pub(crate) async fn start(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let recording = client.post(&format!("/v1/streams/{stream}/recordings"), &json!({})).await?;
    let Recording { id, .. } = client.parse(&recording).await?;
    Ok(CommandOutput::line(
        format!("{stream} is recorded as {id}. To stop: keystone recordings stop {stream}"),
        recording,
    ))
}

pub(crate) async fn stop(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let newest: Page<Recording> = client.read(&format!("/v1/streams/{stream}/recordings")).await?;
    let id = running(&newest.items).ok_or_else(|| ClientError::Refused {
        code: "recording-not-found".to_owned(),
        detail: format!("{stream} is not being recorded; `keystone recordings list {stream}` shows its recordings"),
        status: StatusCode::NOT_FOUND,
        docs: None,
    })?;
    let stopped = client.post(&format!("/v1/streams/{stream}/recordings/{id}:stop"), &json!({})).await?;
    let line = format!("{stream} is no longer recorded. To download it: keystone recordings download {stream} {id}");
    Ok(CommandOutput::line(line, stopped))
}

/// The recording in progress. A stream has at most one.
fn running(recordings: &[Recording]) -> Option<RecordingId> {
    recordings.iter().find(|recording| recording.state == RecordingState::Recording).map(|recording| recording.id)
}

pub(crate) async fn delete(client: &mut ApiClient, recording: &RecordingArgs) -> Result<CommandOutput, ClientError> {
    client.delete(&path(recording)).await?;
    Ok(CommandOutput::line(format!("Recording {} is deleted.", recording.recording), json!({})))
}

pub(crate) async fn adopt_store(client: &mut ApiClient, edge: &str) -> Result<CommandOutput, ClientError> {
    client.post("/v1/recordings/storage:adopt", &json!({ "edge": edge })).await?;
    Ok(CommandOutput::line(format!("The store of {edge} is now the cluster's store."), json!({})))
}

pub(crate) async fn download(
    client: &mut ApiClient,
    recording: &RecordingArgs,
    file: Option<PathBuf>,
    force: bool,
    clip: &ClipArgs,
    progress: Progress,
) -> Result<CommandOutput, ClientError> {
    let RecordingArgs { stream, recording: id } = recording;
    let file = file.unwrap_or_else(|| PathBuf::from(format!("{stream}-{id}.mp4")));
    let found = wait_until_saved(client, recording).await?;
    let token = play_token(client, stream).await?;
    let saved = download::save(&clip_url(found.mp4, clip), &token, &file, force, progress).await;
    let bytes = match saved.map_err(|error| error.with_origin(client.web_origin())) {
        Err(ClientError::Refused { code, status, docs, .. })
            if code == "recording-not-found" && found.state == RecordingState::Recording =>
        {
            let detail = "the recording has no saved segment yet; try again in a few seconds".to_owned();
            return Err(ClientError::Refused { code, detail, status, docs });
        }
        saved => saved?,
    };
    let complete = found.state == RecordingState::Ready;
    let line = format!("{} is saved: {}", file.display(), size(bytes));
    let shown = CommandOutput::line(line, json!({ "file": file, "bytes": bytes, "recording_complete": complete }));
    Ok(if complete {
        shown
    } else {
        shown.with_note("The recording is not complete yet. The file has only what is saved so far.")
    })
}

/// Reads a recording, once it is no longer `saving` or after [`SAVING_TIMEOUT`].
async fn wait_until_saved(client: &mut ApiClient, recording: &RecordingArgs) -> Result<Recording, ClientError> {
    let deadline = Instant::now() + SAVING_TIMEOUT;
    let mut found: Recording = client.read(&path(recording)).await?;
    if found.state == RecordingState::Saving {
        say::note("Waiting for the recording's last segments.");
    }
    while found.state == RecordingState::Saving && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
        found = client.read(&path(recording)).await?;
    }
    Ok(found)
}

fn clip_url(mut url: String, clip: &ClipArgs) -> String {
    for (name, seconds) in [("from", clip.from), ("to", clip.to)] {
        let separator = if url.contains('?') { '&' } else { '?' };
        url.extend(seconds.map(|seconds| format!("{separator}{name}={seconds}")));
    }
    url
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    #[test]
    fn a_clip_becomes_query_parameters() {
        let url = |from, to| clip_url("a.mp4".to_owned(), &ClipArgs { from, to });
        assert_eq!(
            [url(None, None), url(None, Some(9.0)), url(Some(1.5), Some(9.0))],
            ["a.mp4", "a.mp4?to=9", "a.mp4?from=1.5&to=9"]
        );
    }

    #[test]
    fn a_recording_has_its_length_and_size_once_it_is_ready() {
        let recordings = [
            json!({"id": samples::id(2), "state": "recording", "started_at": "1970-01-01T00:00:08Z"}),
            json!({"started_at": "1970-01-01T00:00:01Z", "duration_ms": 5_000, "bytes": 2_500_000}),
        ]
        .map(samples::recording);
        let lines = table(&recordings, 10_000).lines();
        assert!(lines[1].ends_with("2  recording  2 s ago       -        -     -  Show"), "{lines:?}");
        assert!(lines[2].ends_with("1  ready      9 s ago     5 s     3 MB     0  Show"), "{lines:?}");
        let cut_short = samples::recording(json!({"private": true, "problem": "disk_full"}));
        assert_eq!(state(&cut_short), "ready, private, disk_full");
        assert_eq!(running(&recordings), Some(recordings[0].id));
        assert_eq!(running(&recordings[1..]), None);
    }
}
