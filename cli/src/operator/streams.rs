//! `keystone streams …` manages streams and their sources, and imports lists of cameras.

use super::{
    client::{ApiClient, ClientError},
    list::{check_rows, read_list},
    read::{cell, optional_cell, rfc3339, text},
    shown::CommandOutput,
    table::Table,
};
use crate::cli::SourceArgs;
use proto::{
    RecordingId, StreamId,
    api::{ImportOutcome, Ingest, NewStream, Playback, Source, SourceImport, Stream},
};
use serde_json::json;
use std::path::Path;

/// The maximum number of streams listed.
const STREAMS_MAX: usize = 10_000;

pub(crate) async fn list(client: &mut ApiClient, owner: &str) -> Result<CommandOutput, ClientError> {
    let streams = client.list::<Stream>(&format!("/v1/streams?owner={owner}&limit=200"), STREAMS_MAX).await?;
    let mut table = Table::new(&["stream", "state", "viewers", "visibility", "owner", "title"]);
    for stream in &streams.items {
        table.row(vec![
            text(&stream.id),
            state(stream).to_owned(),
            text(&stream.live.as_ref().map(|live| live.viewers)),
            text(&stream.visibility),
            text(&stream.owner_handle),
            text(&stream.title),
        ]);
    }
    let shown = CommandOutput::lines(table.lines(), streams.json);
    Ok(if streams.is_truncated {
        shown.with_note(format!("Only the newest {STREAMS_MAX} streams are listed."))
    } else {
        shown
    })
}

pub(crate) async fn create(
    client: &mut ApiClient,
    title: &str,
    visibility: &str,
    record: bool,
) -> Result<CommandOutput, ClientError> {
    let created =
        client.post("/v1/streams", &json!({ "title": title, "visibility": visibility, "record": record })).await?;
    let NewStream { stream, stream_key, ingest, playback, play_token } = client.parse(&created).await?;
    let lines = details(&stream, &ingest, &playback, Some(stream_key), play_token.map(|issued| issued.token));
    Ok(CommandOutput::lines(lines, created).with_note("The stream is created. Its key is shown only once."))
}

pub(crate) async fn show(client: &mut ApiClient, id: &str) -> Result<CommandOutput, ClientError> {
    let stream = client.get(&format!("/v1/streams/{id}")).await?;
    let ingest = client.get(&format!("/v1/streams/{id}/ingest")).await?;
    let playback = client.get(&format!("/v1/streams/{id}/playback")).await?;
    let report = json!({ "stream": stream, "ingest": ingest, "playback": playback });
    let stream: Stream = client.parse(&stream).await?;
    let lines = details(&stream, &client.parse(&ingest).await?, &client.parse(&playback).await?, None, None);
    let shown = CommandOutput::lines(lines, report);
    Ok(if stream.rehearsal {
        shown.with_note("The stream is in rehearsal. Only its managers can watch.")
    } else {
        shown
    })
}

pub(crate) async fn source(client: &mut ApiClient, args: SourceArgs) -> anyhow::Result<CommandOutput> {
    let SourceArgs {
        stream,
        url,
        fingerprint,
        recordings,
        start_at,
        repeats,
        allow_private,
        on_demand,
        backup,
        zone,
        remove,
    } = args;
    let path = format!("/v1/streams/{stream}/source");
    if remove {
        client.delete(&path).await?;
        return Ok(CommandOutput::line(format!("{stream} has no source."), json!({})));
    }
    let url = if url.as_deref() == Some("-") { Some(std::io::read_to_string(std::io::stdin())?) } else { url };
    if url.is_none() && recordings.is_empty() {
        let source = client.get(&path).await?;
        return Ok(CommandOutput::lines(source_details(&client.parse(&source).await?), source));
    }
    let body = json!({
        "url": url, "recordings": Some(recordings).filter(|ids| !ids.is_empty()), "start_at": start_at, "loop": repeats, "zone": zone,
        "mode": if on_demand { "on_demand" } else { "always" }, "role": if backup { "backup" } else { "primary" },
        "allow_private": allow_private, "fingerprint": fingerprint,
    });
    let source = client.put(&path, &body).await?;
    let note = format!("The source is set. To see its state: keystone streams source {stream}");
    Ok(CommandOutput::lines(source_details(&client.parse(&source).await?), source).with_note(note))
}

fn source_details(source: &Source) -> Vec<String> {
    let ids = |list: &[RecordingId]| (!list.is_empty()).then(|| text(&list));
    let mut rows = vec![
        ("server", source.server.as_ref().map(text)),
        ("recordings", ids(&source.recordings)),
        ("start_at", source.start_at.map(rfc3339)),
        ("mode", Some(text(&source.mode))),
        ("role", Some(text(&source.role))),
        ("zone", source.zone.as_ref().map(text)),
        ("edge", source.edge.as_ref().map(text)),
        ("state", Some(text(&source.state))),
        ("error", source.error.as_ref().map(text)),
        ("private_recordings", ids(&source.private_recordings)),
    ];
    for item in &source.skipped {
        rows.push(("skipped", Some(format!("{}: {}", text(&item.recording), text(&item.reason)))));
    }
    labelled(rows)
}

pub(crate) async fn slate(client: &mut ApiClient, id: &str, state: &str) -> Result<CommandOutput, ClientError> {
    let stream = client.patch(&format!("/v1/streams/{id}"), &json!({ "slate": state == "on" })).await?;
    Ok(CommandOutput::line(format!("The slate of {id} is {state}."), stream))
}

pub(crate) async fn end(client: &mut ApiClient, id: &str) -> Result<CommandOutput, ClientError> {
    client.post(&format!("/v1/streams/{id}:end"), &json!({})).await?;
    Ok(CommandOutput::line(format!("{id} is offline."), json!({})))
}

pub(crate) async fn delete(client: &mut ApiClient, id: &str) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/streams/{id}")).await?;
    Ok(CommandOutput::line(format!("{id} is deleted."), json!({})))
}

pub(crate) async fn import(
    client: &mut ApiClient,
    file: &Path,
    dry_run: bool,
    rename: bool,
    retention_days: Option<u32>,
) -> anyhow::Result<CommandOutput> {
    let csv = read_list(file)?;
    let retention = retention_days.map(|days| format!("&retention_days={days}")).unwrap_or_default();
    let mut report = client.upload(&format!("/v1/sources:import?dry_run=true{retention}"), &csv).await?;
    let checked: SourceImport = client.parse(&report).await?;
    check_rows(checked.rows.into_iter().map(|row| (row.line, row.error)))?;
    if !dry_run {
        let renaming = if rename { "&rename=true" } else { "" };
        report = client.upload(&format!("/v1/sources:import?dry_run=false{renaming}{retention}"), &csv).await?;
    }
    let SourceImport { rows, ignored_columns } = client.parse(&report).await?;
    let mut table = Table::new(&["line", "result", "stream", "server", "title"]);
    for row in &rows {
        table.row(vec![
            row.line.to_string(),
            row.outcome.as_str().to_owned(),
            optional_cell(row.stream.as_ref().map(StreamId::as_str)),
            optional_cell(row.server.as_deref()),
            cell(&row.title),
        ]);
    }
    let new = rows.iter().filter(|row| row.outcome == ImportOutcome::New).count();
    let ignored = if ignored_columns.is_empty() {
        String::new()
    } else {
        format!(" Ignored columns: {}.", ignored_columns.join(", "))
    };
    let renamed = match rows.iter().filter(|row| row.previous_title.is_some()).count() {
        0 => String::new(),
        count if !rename => format!(" {count} named differently in the file; --rename uses those names."),
        count => format!(" {count} {}.", if dry_run { "to rename" } else { "renamed" }),
    };
    let note = format!(
        "{new} {}, {} already there.{renamed}{ignored}",
        if dry_run { "to add" } else { "added" },
        rows.len() - new
    );
    Ok(CommandOutput::lines(table.lines(), report).with_note(note))
}

fn state(stream: &Stream) -> &'static str {
    if stream.live.is_some() {
        "live"
    } else if stream.reconnecting.is_some() {
        "reconnecting"
    } else {
        "offline"
    }
}

/// Only a new stream has its key and token.
fn details(
    stream: &Stream,
    ingest: &Ingest,
    playback: &Playback,
    stream_key: Option<String>,
    play_token: Option<String>,
) -> Vec<String> {
    labelled(vec![
        ("id", Some(text(&stream.id))),
        ("title", Some(text(&stream.title))),
        ("visibility", Some(text(&stream.visibility))),
        ("metadata", stream.metadata.as_ref().map(text)),
        ("viewers", stream.live.as_ref().map(|live| text(&live.viewers))),
        ("stream key", stream_key),
        ("rtmp", Some(text(&ingest.rtmp))),
        ("srt", Some(text(&ingest.srt))),
        ("whip", Some(text(&ingest.whip))),
        ("watch", Some(text(&playback.watch))),
        ("embed", Some(text(&playback.embed))),
        ("hls", Some(text(&playback.hls))),
        ("whep", Some(text(&playback.whep))),
        ("play token", play_token),
        ("state", Some(state(stream).to_owned())),
    ])
}

/// One line for each label that has a value.
fn labelled(rows: Vec<(&str, Option<String>)>) -> Vec<String> {
    rows.into_iter().filter_map(|(label, value)| Some(format!("{label:<10}  {}", value?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    #[test]
    fn details_leave_out_what_is_absent() {
        let time = "1970-01-01T00:00:00Z";
        let live = json!({ "epoch": 1, "protocol": "rtmp", "viewers": 2, "audience": 2, "since": time });
        let stream = samples::stream(json!({ "live": live }));
        let lines = details(&stream, &Ingest::default(), &Playback::default(), None, None);
        assert_eq!(lines[..4], ["id          cam1", "title       Gate", "visibility  public", "viewers     2"]);
        assert_eq!(lines[4], "rtmp        -");
        assert_eq!(lines[11..], ["state       live"]);
        let others = [json!({ "reconnecting": { "since": time, "until": time } }), json!({})].map(samples::stream);
        assert_eq!(others.each_ref().map(state), ["reconnecting", "offline"]);
    }
}
