//! `keystone clips …`.

use super::{
    client::{ApiClient, ClientError},
    read::text,
    shown::CommandOutput,
    table::Table,
};
use crate::cli::CreateClip;
use serde_json::{Value, json};

/// As many as a stream can have.
const CLIPS_MAX: usize = 1_000;
const DAY_SECONDS: u64 = 86_400;

pub(crate) async fn list(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let (clips, _) = client.all(&format!("/v1/streams/{stream}/clips?limit=200"), CLIPS_MAX).await?;
    let mut table = Table::new(&["id", "from", "to", "expires", "title"]);
    for clip in &clips {
        let time = |field| format!("{:.19}Z", text(clip, &[field]));
        table.row(vec![text(clip, &["/id"]), time("/from"), time("/to"), time("/expires_at"), text(clip, &["/title"])]);
    }
    Ok(CommandOutput::lines(table.lines(), Value::Array(clips)))
}

pub(crate) async fn create(client: &mut ApiClient, args: CreateClip) -> Result<CommandOutput, ClientError> {
    let CreateClip { stream, from, to, title, days } = args;
    let body = proto::api::CreateClip { from, to, title, ttl_seconds: days.map(|days| days * DAY_SECONDS) };
    let created = client.post(&format!("/v1/streams/{stream}/clips"), &json!(body)).await?;
    let id = text(&created, &["/id"]);
    let expiry = text(&created, &["/expires_at"]);
    // Standard output has only the link, for scripts.
    Ok(CommandOutput::line(text(&created, &["/url"]), created)
        .with_note(format!("The link with the id {id} expires at {expiry:.19}Z. It is shown only once:")))
}

pub(crate) async fn revoke(client: &mut ApiClient, stream: &str, id: &str) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/streams/{stream}/clips/{id}")).await?;
    Ok(CommandOutput::line(format!("Clip link {id} is revoked."), json!({})))
}
