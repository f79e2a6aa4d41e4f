//! `keystone streams …` manages streams and their sources, and imports lists of cameras.

use super::{
    client::{ApiClient, ClientError},
    list::{check_rows, read_list},
    read::{cell, optional_cell, typed},
    shown::CommandOutput,
    table::Table,
    view::{View, field},
};
use crate::cli::SourceArgs;
use proto::{
    RecordingId, StreamId,
    api::{ImportOutcome, NewStream, Source, SourceImport, Stream},
};
use serde_json::{Value, json};
use std::path::Path;

/// The maximum number of streams listed.
const STREAMS_MAX: usize = 10_000;

pub(crate) async fn list(client: &mut ApiClient, owner: &str) -> Result<CommandOutput, ClientError> {
    let (streams, more) = client.all(&format!("/v1/streams?owner={owner}&limit=200"), STREAMS_MAX).await?;
    let mut table = Table::new(&["stream", "state", "viewers", "visibility", "owner", "title"]);
    for stream in View::<Stream>::each(&streams) {
        table.row(vec![
            field!(stream.id).text(),
            state(stream).to_owned(),
            field!(stream.live?.viewers).text(),
            field!(stream.visibility).text(),
            field!(stream.owner_handle).text(),
            field!(stream.title).text(),
        ]);
    }
    let shown = CommandOutput::lines(table.lines(), Value::Array(streams));
    Ok(if more { shown.with_note(format!("Only the newest {STREAMS_MAX} streams are listed.")) } else { shown })
}

pub(crate) async fn create(
    client: &mut ApiClient,
    title: &str,
    visibility: &str,
    record: bool,
) -> Result<CommandOutput, ClientError> {
    let created =
        client.post("/v1/streams", &json!({ "title": title, "visibility": visibility, "record": record })).await?;
    Ok(CommandOutput::lines(details(&created), created).with_note("The stream is created. Its key is shown only once."))
}

pub(crate) async fn show(client: &mut ApiClient, id: &str) -> Result<CommandOutput, ClientError> {
    let stream = client.get(&format!("/v1/streams/{id}")).await?;
    let ingest = client.get(&format!("/v1/streams/{id}/ingest")).await?;
    let playback = client.get(&format!("/v1/streams/{id}/playback")).await?;
    let report = json!({ "stream": stream, "ingest": ingest, "playback": playback });
    let shown = CommandOutput::lines(details(&report), report);
    let stream = View::<Stream>::new(&stream);
    Ok(if field!(stream.rehearsal).is(true) {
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
        return Ok(CommandOutput::lines(source_details(&source), source));
    }
    let mut body = json!({
        "url": url, "recordings": Some(recordings).filter(|ids| !ids.is_empty()), "start_at": start_at, "loop": repeats, "zone": zone,
        "mode": if on_demand { "on_demand" } else { "always" }, "role": if backup { "backup" } else { "primary" },
    });
    // An older control-api refuses these fields.
    if allow_private {
        body["allow_private"] = true.into();
    }
    if let Some(fingerprint) = fingerprint {
        body["fingerprint"] = fingerprint.into();
    }
    let source = client.put(&path, &body).await?;
    let note = format!("The source is set. To see its state: keystone streams source {stream}");
    Ok(CommandOutput::lines(source_details(&source), source).with_note(note))
}

fn source_details(source: &Value) -> Vec<String> {
    let source = View::<Source>::new(source);
    let ids = |list: View<'_, Vec<RecordingId>>| (!list.is_empty()).then(|| list.text());
    let mut rows = vec![
        ("server", field!(source.server).optional_text()),
        ("recordings", ids(field!(source.recordings))),
        ("start_at", field!(source.start_at).optional_text()),
        ("mode", field!(source.mode).optional_text()),
        ("role", field!(source.role).optional_text()),
        ("zone", field!(source.zone).optional_text()),
        ("edge", field!(source.edge).optional_text()),
        ("state", field!(source.state).optional_text()),
        ("error", field!(source.error).optional_text()),
        ("private_recordings", ids(field!(source.private_recordings))),
    ];
    for item in field!(source.skipped).items() {
        rows.push(("skipped", Some(format!("{}: {}", field!(item.recording).text(), field!(item.reason).text()))));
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
    let checked = View::<SourceImport>::new(&report);
    check_rows(field!(checked.rows).items().map(|row| (field!(row.line), field!(row.error?))))?;
    if !dry_run {
        let renaming = if rename { "&rename=true" } else { "" };
        report = client.upload(&format!("/v1/sources:import?dry_run=false{renaming}{retention}"), &csv).await?;
    }
    let SourceImport { rows, ignored_columns } = typed(&report)?;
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

fn state(stream: View<'_, Stream>) -> &'static str {
    if field!(stream.live).is_present() {
        "live"
    } else if field!(stream.reconnecting).is_present() {
        "reconnecting"
    } else {
        "offline"
    }
}

/// `report` is a new stream, or the same without its secrets.
fn details(report: &Value) -> Vec<String> {
    let report = View::<NewStream>::new(report);
    labelled(vec![
        ("id", field!(report.stream.id).optional_text()),
        ("title", field!(report.stream.title).optional_text()),
        ("visibility", field!(report.stream.visibility).optional_text()),
        ("metadata", field!(report.stream.metadata).optional_text()),
        ("viewers", field!(report.stream.live?.viewers).optional_text()),
        ("stream key", field!(report.stream_key).optional_text()),
        ("rtmp", field!(report.ingest.rtmp).optional_text()),
        ("srt", field!(report.ingest.srt).optional_text()),
        ("whip", field!(report.ingest.whip).optional_text()),
        ("watch", field!(report.playback.watch).optional_text()),
        ("embed", field!(report.playback.embed).optional_text()),
        ("hls", field!(report.playback.hls).optional_text()),
        ("whep", field!(report.playback.whep).optional_text()),
        ("play token", field!(report.play_token?.token).optional_text()),
        ("state", Some(state(field!(report.stream)).to_owned())),
    ])
}

/// One line for each label that has a value.
fn labelled(rows: Vec<(&str, Option<String>)>) -> Vec<String> {
    rows.into_iter().filter_map(|(label, value)| Some(format!("{label:<10}  {}", value?))).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn details_leave_out_what_is_absent() {
        let report = json!({ "stream": { "id": "cam1", "live": { "viewers": 2 } } });
        assert_eq!(details(&report), ["id          cam1", "viewers     2", "state       live"]);
        assert_eq!(
            [json!({ "reconnecting": {} }), json!({})].each_ref().map(View::new).map(state),
            ["reconnecting", "offline"]
        );
    }
}
