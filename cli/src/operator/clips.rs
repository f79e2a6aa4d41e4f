//! `keystone clips …` lists, creates and revokes links to parts of a stream's recordings.

use super::{
    client::{ApiClient, ClientError},
    read::{cell, rfc3339},
    shown::CommandOutput,
    table::Table,
};
use crate::cli::CreateClip;
use proto::api::{Clip, NewClip};
use serde_json::json;

/// As many as a stream can have.
const CLIPS_MAX: usize = 1_000;
const DAY_SECONDS: u64 = 86_400;

pub(crate) async fn list(client: &mut ApiClient, stream: &str) -> Result<CommandOutput, ClientError> {
    let clips = client.list::<Clip>(&format!("/v1/streams/{stream}/clips?limit=200"), CLIPS_MAX).await?;
    let mut table = Table::new(&["id", "from", "to", "expires", "title"]);
    for clip in &clips.items {
        let time = |at| format!("{:.19}Z", rfc3339(at));
        table.row(vec![clip.id.to_string(), time(clip.from), time(clip.to), time(clip.expires_at), cell(&clip.title)]);
    }
    Ok(CommandOutput::lines(table.lines(), clips.json))
}

pub(crate) async fn create(client: &mut ApiClient, args: CreateClip) -> Result<CommandOutput, ClientError> {
    let CreateClip { stream, from, to, title, days } = args;
    let body = proto::api::CreateClip { from, to, title, ttl_seconds: days.map(|days| days * DAY_SECONDS) };
    let created = client.post(&format!("/v1/streams/{stream}/clips"), &json!(body)).await?;
    let clip: NewClip = client.parse(&created).await?;
    let id = clip.info.id;
    let expiry = rfc3339(clip.info.expires_at);
    // Standard output has only the link, for scripts.
    Ok(CommandOutput::line(clip.url, created)
        .with_note(format!("The link with the id {id} expires at {expiry:.19}Z. It is shown only once:")))
}

pub(crate) async fn revoke(client: &mut ApiClient, stream: &str, id: &str) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/streams/{stream}/clips/{id}")).await?;
    Ok(CommandOutput::line(format!("Clip link {id} is revoked."), json!({})))
}
