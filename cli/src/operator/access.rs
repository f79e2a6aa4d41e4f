//! The commands for managers, audiences, rehearsals and replays.

use super::{
    client::{ApiClient, ClientError},
    read::{cell, optional_cell, text},
    shown::CommandOutput,
    table::Table,
    users,
};
use crate::cli::{AccessCommand, AudienceArgs, StreamSettings};
use anyhow::{Context as _, Result};
use proto::{
    api::{
        Announcements, IssuedToken, Page, Person, Playback, Recording, Registration, RevokedTokens, Stream, Trim, User,
    },
    stream::Visibility,
};
use serde_json::{Value, json};
use std::time::Duration;

fn path(stream: &str, rest: &str) -> String {
    format!("/v1/streams/{stream}{rest}")
}

pub(crate) async fn run(client: &mut ApiClient, command: AccessCommand) -> Result<CommandOutput> {
    let (line, response) = match command {
        AccessCommand::Managers { stream, add, remove } => return managers(client, &stream, add, remove).await,
        AccessCommand::Audience { stream, audience: args } => return audience(client, &stream, args).await,
        AccessCommand::Set { stream, settings } => {
            (format!("{stream} is updated."), client.patch(&path(&stream, ""), &changes(settings)).await?)
        }
        AccessCommand::Accept { stream } => {
            let manager = client.post(&path(&stream, "/managers:accept"), &json!({})).await?;
            (format!("You manage {stream}."), manager)
        }
        AccessCommand::Transfer { stream, email } => {
            let changed = client.post(&path(&stream, ":transfer"), &json!({ "email": email })).await?;
            (format!("{stream} belongs to {email}."), changed)
        }
        AccessCommand::Invite { stream, name, viewer_id } => {
            let playback: Playback = client.read(&path(&stream, "/playback")).await?;
            let body = json!({ "action": "play", "invitation": true, "name": name, "viewer_id": viewer_id });
            let issued = client.post(&path(&stream, "/tokens"), &body).await?;
            let IssuedToken { code, .. } = client.parse(&issued).await?;
            (format!("{}?k={}", cell(&playback.watch), optional_cell(code.as_deref())), issued)
        }
        AccessCommand::RevokeViewer { stream, viewer_id } => {
            let done = client.post(&path(&stream, "/tokens:revoke"), &json!({ "viewer_id": viewer_id })).await?;
            let RevokedTokens { revoked } = client.parse(&done).await?;
            let shown = CommandOutput::line(format!("Revoked tokens: {revoked}."), done);
            let hint =
                "No token has this viewer id. That of an account is `user:` and its id, as the attendance lists it.";
            return Ok(if revoked == 0 { shown.with_note(hint) } else { shown });
        }
        AccessCommand::Rehearse { stream } => {
            let changed = client.patch(&path(&stream, ""), &json!({ "rehearsal": true })).await?;
            (format!("{stream} is in rehearsal. Only its managers can watch."), changed)
        }
        AccessCommand::GoLive { stream } => {
            let changed = client.patch(&path(&stream, ""), &json!({ "rehearsal": false })).await?;
            (format!("{stream} is open to its viewers."), changed)
        }
        AccessCommand::Announce { stream, kind } => {
            let queued = client.post(&path(&stream, "/announcements"), &json!({ "kind": kind })).await?;
            let Announcements { recipients, .. } = client.parse(&queued).await?;
            (format!("The mail is queued. Recipients: {recipients}."), queued)
        }
        AccessCommand::Replay { stream, recording: None, .. } => {
            client.delete(&path(&stream, "/replay")).await?;
            (format!("{stream} has no replay."), json!({}))
        }
        AccessCommand::Replay { stream, recording: Some(recording), through, from, to, published_for, .. } => {
            let millis = |at: Duration| u64::try_from(at.as_millis()).unwrap_or(u64::MAX);
            let from_ms = from.map(millis);
            let to_ms = to.map(millis);
            let trim = (from.is_some() || to.is_some()).then(|| Trim { from_ms: from_ms.unwrap_or(0), to_ms });
            return publish(client, &stream, &recording, through, trim, published_for).await;
        }
    };
    Ok(CommandOutput::line(line, response))
}

async fn publish(
    client: &mut ApiClient,
    stream: &str,
    recording: &str,
    mut through: Option<String>,
    trim: Option<Trim>,
    published_for: Option<String>,
) -> Result<CommandOutput> {
    let trim = match trim {
        Some(trim) => trim,
        // Changing only who may play a replay must not publish what was trimmed off.
        None if published_for.is_some() => {
            let stored: Recording = client.read(&path(stream, &format!("/recordings/{recording}"))).await?;
            let mut trim = stored.trim.unwrap_or_default();
            if through.is_some() || stored.part_of.is_some() {
                let parts: Page<Recording> =
                    client.read(&path(stream, &format!("/recordings/{recording}/parts"))).await?;
                let last = parts.items.iter().rfind(|part| match &through {
                    Some(id) => part.id.to_string() == *id,
                    None => part.part_of == stored.part_of,
                });
                trim.to_ms = last.and_then(|last| last.trim?.to_ms);
                through = last.map(|last| last.id.to_string()).or(through);
            }
            trim
        }
        None => Trim::default(),
    };
    let body = json!({
        "recording": recording, "last_recording": through, "from_ms": trim.from_ms, "to_ms": trim.to_ms,
        "published_for": published_for,
    });
    let published = client.put(&path(stream, "/replay"), &body).await.map_err(with_trim_flags)?;
    let position = |ms: u64| format!("{} s", Duration::from_millis(ms).as_secs_f64());
    let end = trim.to_ms.map_or_else(|| "the end".to_owned(), position);
    let note = format!("It plays from {} to {end}.", position(trim.from_ms));
    Ok(CommandOutput::line(format!("The replay of {stream} is published."), published).with_note(note))
}

/// Names the command's flags in place of the request's fields.
fn with_trim_flags(mut error: ClientError) -> ClientError {
    if let ClientError::Refused { detail, .. } = &mut error {
        *detail = detail.replace("from_ms", "--from").replace("to_ms", "--to").replace("last_recording", "--through");
    }
    error
}

fn changes(settings: StreamSettings) -> Value {
    let fields = [
        ("video", settings.video.map(|mode| json!(Some(mode).filter(|mode| mode != "default")))),
        ("summary", settings.summary.map(Value::from)),
        ("starts_at", settings.starts_at.map(Value::from)),
        ("duration_minutes", settings.duration_minutes.map(Value::from)),
        ("max_viewers", settings.max_viewers.map(|count| json!(std::num::NonZeroU32::new(count)))),
        ("expected_viewers", settings.expected_viewers.map(|count| json!(std::num::NonZeroU32::new(count)))),
        ("record", settings.record.map(Value::from)),
        ("review_recordings", settings.review_recordings.map(Value::from)),
    ];
    fields.into_iter().filter_map(|(name, value)| Some((name, value?))).collect()
}

async fn managers(
    client: &mut ApiClient,
    stream: &str,
    add: Option<String>,
    remove: Option<String>,
) -> Result<CommandOutput> {
    let path = path(stream, "/managers");
    if let Some(email) = add {
        client.post(&path, &json!({ "email": email })).await?;
    }
    let mut people = client.list::<Person>(&path, proto::api::LIMIT_MAX as usize).await?.items;
    if let Some(email) = remove {
        let found =
            people.iter().position(|person| optional_cell(person.email.as_deref()).eq_ignore_ascii_case(&email));
        let index = found.with_context(|| format!("{email} is not a manager of {stream}"))?;
        let removed = people.remove(index);
        client.delete(&format!("{path}/{}", removed.id)).await?;
    }
    let mut table = Table::new(&["email", "name", "id", "state"]);
    for person in &people {
        let state = if person.pending { "pending" } else { "accepted" };
        table.row(vec![
            optional_cell(person.email.as_deref()),
            cell(&person.display_name),
            person.id.to_string(),
            state.to_owned(),
        ]);
    }
    Ok(CommandOutput::lines(table.lines(), json!(people)))
}

async fn audience(client: &mut ApiClient, id: &str, args: AudienceArgs) -> Result<CommandOutput> {
    let AudienceArgs { signed_in, groups, users, none } = args;
    let stream = if none || signed_in || !groups.is_empty() || !users.is_empty() {
        let audience = json!({ "signed_in": signed_in, "groups": groups, "users": users });
        client.patch(&path(id, ""), &json!({ "audience": audience })).await?
    } else {
        client.get(&path(id, "")).await?
    };
    let stream: Stream = client.parse(&stream).await?;
    let audience = stream.audience.as_ref();
    let lines = vec![
        format!("signed_in   {}", text(&audience.map(|audience| audience.signed_in))),
        format!("groups      {}", text(&audience.map(|audience| &audience.groups))),
        format!("users       {}", text(&audience.map(|audience| &audience.users))),
    ];
    let shown = CommandOutput::lines(lines, json!(audience));
    Ok(if stream.visibility != Visibility::Private {
        shown.with_note("The stream is not private, so anyone can watch it.")
    } else if signed_in && client.read::<Registration>("/v1/auth/register").await?.open {
        shown.with_note("Accounts that register themselves cannot watch. Invite people with `keystone users add`.")
    } else {
        shown
    })
}

/// `keystone users watch-only`.
pub(crate) async fn watch_only(client: &mut ApiClient, email: &str, is_on: bool) -> Result<CommandOutput> {
    let user = users::update(client, email, &json!({ "watch_only": is_on })).await?;
    let right = if client.parse::<User>(&user).await?.watch_only { "can only watch" } else { "can run streams" };
    Ok(CommandOutput::line(format!("{email} {right}."), user))
}

/// `keystone users disable --transfer-to`.
pub(crate) async fn replace_owner(client: &mut ApiClient, email: &str, successor: &str) -> Result<CommandOutput> {
    let user = users::update(client, email, &json!({ "disabled": true, "transfer_to": successor })).await?;
    let note = "The stream keys that they made are revoked. Give the encoders new ones.";
    Ok(CommandOutput::line(format!("{email} is disabled, and their streams belong to {successor}."), user)
        .with_note(note))
}
