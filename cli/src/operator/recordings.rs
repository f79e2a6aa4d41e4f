//! `keystone recordings …` manages recordings through control-api, and downloads their media from an edge.

use super::{
    client::{ApiClient, ClientError},
    download,
    read::{ago, size, span, typed},
    shown::{CommandOutput, Progress},
    table::Table,
    view::{View, field},
};
use crate::cli::{ClipArgs, RecordingArgs};
use proto::api::{IssuedToken, Page, PutRetention, Recording, RecordingState, Retention, Timeline};
use reqwest::StatusCode;
use serde_json::{Value, json};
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
    let (recordings, more) = client.all(&path, RECORDINGS_MAX).await?;
    let shown = CommandOutput::lines(table(&recordings, kit::clock::unix_ms()).lines(), Value::Array(recordings));
    Ok(if more { shown.with_note(format!("Only the newest {RECORDINGS_MAX} recordings are listed.")) } else { shown })
}

fn table(recordings: &[Value], now_ms: u64) -> Table {
    let mut table = Table::new(&["recording", "state", "started", "length", "storage", "gaps", "title"]);
    for recording in View::<Recording>::each(recordings) {
        // The API has 0 until the recording is complete.
        let once_ready = |amount: Option<u64>, shown: fn(u64) -> String| match amount {
            Some(amount) if field!(recording.state).is(RecordingState::Ready) => shown(amount),
            Some(_) | None => "-".to_owned(),
        };
        table.row(vec![
            field!(recording.id).text(),
            state(recording),
            ago(field!(recording.started_at).time(), now_ms),
            once_ready(field!(recording.duration_ms).get(), span),
            once_ready(field!(recording.bytes).get(), size),
            once_ready(field!(recording.gaps).get(), |gaps| gaps.to_string()),
            field!(recording.title).text(),
        ]);
    }
    table
}

/// Like `ready` or `ready, private, disk_full`.
fn state(recording: View<'_, Recording>) -> String {
    let private = field!(recording.private).is(true).then_some("private");
    let kept = field!(recording.keep).is(true).then_some("kept");
    let expired = field!(recording.erase_at).as_str().map(|time| format!("expired, restorable until {time:.16}Z"));
    [field!(recording.state).as_str(), private, field!(recording.problem).as_str(), kept, expired.as_deref()]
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
    let current = View::<Recording>::new(&restored);
    let result =
        if field!(current.keep).is(true) { "is available, and exempt from retention" } else { "has not expired" };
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
        let current = (!reset).then_some(View::<Retention>::new(&found));
        let days = days.or(current.and_then(|current| field!(current.days?).get()));
        let max_bytes = max_bytes.or(current.and_then(|current| field!(current.max_bytes?).get()));
        found = client.put(&path, &json!(PutRetention { days, max_bytes })).await?;
    }
    Ok(CommandOutput::lines(retention_lines(View::new(&found)), found))
}

fn retention_lines(found: View<'_, Retention>) -> Vec<String> {
    let bytes = |amount: View<'_, u64>| amount.get().map_or_else(|| "none".to_owned(), size);
    let days = field!(found.days?).get().or(field!(found.default_days?).get());
    let days = days.map_or_else(|| "none".to_owned(), |days| format!("{days} days"));
    let mut lines = vec![
        format!("age limit   {days}"),
        format!("size limit  {}", bytes(field!(found.max_bytes?))),
        format!(
            "stored      {}, of which {} is kept",
            bytes(field!(found.stored_bytes)),
            bytes(field!(found.kept_bytes))
        ),
        format!("per day     {}", bytes(field!(found.bytes_per_day))),
    ];
    if let Some(disk) = field!(found.disk?).get() {
        lines.push(format!("disk        {}", disk.outlook()));
    }
    lines.extend(field!(found.paused?.reason).as_str().map(|reason| format!("paused      {reason}")));
    lines.extend(field!(found.grace_hours).get().map(|hours| format!("grace       {hours} hours")));
    lines.extend(field!(found.expiry_paused?.reason).as_str().map(|reason| format!("expiry      paused: {reason}")));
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
    let timeline = View::<Timeline>::new(&found);
    let time = |at: View<'_, OffsetDateTime>| format!("{:.19}Z", at.text());
    let mut rows = Vec::new();
    for part in field!(timeline.spans).items() {
        let cells = vec![time(field!(part.from)), time(field!(part.to)), field!(part.recording).text(), "-".to_owned()];
        rows.push((field!(part.from).time(), cells));
    }
    for gap in field!(timeline.gaps).items() {
        let cells = vec![time(field!(gap.from)), time(field!(gap.to)), "-".to_owned(), field!(gap.reason).text()];
        rows.push((field!(gap.from).time(), cells));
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
    let found = client.get(&format!("/v1/streams/{stream}/timeline?{query}")).await?;
    let found = View::<Timeline>::new(&found);
    let gaps = field!(found.gaps);
    let url = format!("{}?{query}", field!(found.mp4).text());
    let saved = download::save(&url, &play_token(client, stream).await?, file, force, progress).await;
    let bytes = saved.map_err(|error| error.with_origin(client.web_origin()))?;
    let line = format!("{} is saved: {}", file.display(), size(bytes));
    let shown = CommandOutput::line(line, json!({ "file": file, "bytes": bytes, "gaps": gaps.json() }));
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
    let issued: IssuedToken = typed(&client.post(&format!("/v1/streams/{stream}/tokens"), &asked).await?)?;
    Ok(issued.token)
}

pub(crate) async fn start(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let recording = client.post(&format!("/v1/streams/{stream}/recordings"), &json!({})).await?;
    let started = View::<Recording>::new(&recording);
    let id = field!(started.id).text();
    Ok(CommandOutput::line(
        format!("{stream} is recorded as {id}. To stop: keystone recordings stop {stream}"),
        recording,
    ))
}

pub(crate) async fn stop(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let newest = client.get(&format!("/v1/streams/{stream}/recordings")).await?;
    let newest = View::<Page<Recording>>::new(&newest);
    let id = running(field!(newest.items)).ok_or_else(|| ClientError::Refused {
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
fn running(recordings: View<'_, Vec<Recording>>) -> Option<&str> {
    let running = recordings.items().find(|recording| field!(recording.state).is(RecordingState::Recording))?;
    field!(running.id).as_str()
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
    let found = View::<Recording>::new(&found);
    let token = play_token(client, stream).await?;
    let saved = download::save(&clip_url(field!(found.mp4).text(), clip), &token, &file, force, progress).await;
    let bytes = match saved.map_err(|error| error.with_origin(client.web_origin())) {
        Err(ClientError::Refused { code, status, docs, .. })
            if code == "recording-not-found" && field!(found.state).is(RecordingState::Recording) =>
        {
            let detail = "the recording has no saved segment yet; try again in a few seconds".to_owned();
            return Err(ClientError::Refused { code, detail, status, docs });
        }
        saved => saved?,
    };
    let complete = field!(found.state).is(RecordingState::Ready);
    let line = format!("{} is saved: {}", file.display(), size(bytes));
    let shown = CommandOutput::line(line, json!({ "file": file, "bytes": bytes, "recording_complete": complete }));
    Ok(if complete {
        shown
    } else {
        shown.with_note("The recording is not complete yet. The file has only what is saved so far.")
    })
}

/// Reads a recording, once it is no longer `saving` or after [`SAVING_TIMEOUT`].
async fn wait_until_saved(client: &mut ApiClient, recording: &RecordingArgs) -> Result<Value, ClientError> {
    let is_saving = |found: View<'_, Recording>| field!(found.state).is(RecordingState::Saving);
    let deadline = Instant::now() + SAVING_TIMEOUT;
    let mut found = client.get(&path(recording)).await?;
    if is_saving(View::new(&found)) {
        say::note("Waiting for the recording's last segments.");
    }
    while is_saving(View::new(&found)) && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
        found = client.get(&path(recording)).await?;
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
            json!({"id": "r2", "title": "Show", "state": "recording", "started_at": "1970-01-01T00:00:08Z", "duration_ms": 0, "bytes": 0, "gaps": 0}),
            json!({"id": "r1", "title": "Show", "state": "ready", "started_at": "1970-01-01T00:00:01Z", "duration_ms": 5_000,
                "bytes": 2_500_000, "gaps": 0}),
        ];
        let lines = table(&recordings, 10_000).lines();
        assert_eq!(lines[1], "r2         recording  2 s ago       -        -     -  Show");
        assert_eq!(lines[2], "r1         ready      9 s ago     5 s     3 MB     0  Show");
        assert_eq!(
            state(View::new(&json!({"state": "ready", "private": true, "problem": "disk_full"}))),
            "ready, private, disk_full"
        );
        assert_eq!(running(View::new(&json!(recordings))), Some("r2"));
        assert_eq!(running(View::new(&json!(recordings[1..]))), None);
    }
}
