//! `keystone users …` manages accounts, their invitations and their quotas. It finds an account's id by its email address.

use super::{
    client::{ApiClient, ClientError},
    list::{check_rows, read_list},
    read::{ago, cell, optional_cell, rfc3339, size, text},
    shown::CommandOutput,
    table::Table,
};
use crate::cli::{Limit, QuotaArgs};
use proto::api::{AccountQuota, InviteOutcome, NewUser, Page, PasswordReset, QuotaOverrides, User, UserImport};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::path::Path;

/// The maximum number of accounts listed.
const USERS_MAX: usize = 10_000;

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let users = client.list("/v1/users", USERS_MAX).await?;
    let shown = CommandOutput::lines(table(&users.items, kit::clock::unix_ms()).lines(), users.json);
    Ok(if users.is_truncated {
        shown.with_note(format!("Only the newest {USERS_MAX} users are listed."))
    } else {
        shown
    })
}

fn table(users: &[User], now_ms: u64) -> Table {
    let mut table = Table::new(&["email", "name", "role", "disabled", "signed up", "id"]);
    for user in users {
        table.row(vec![
            cell(&user.email),
            cell(&user.display_name),
            text(&user.role),
            ago(user.disabled_at, now_ms),
            ago(Some(user.created_at), now_ms),
            user.id.to_string(),
        ]);
    }
    table
}

/// The id of the account with this email.
pub(super) async fn find(client: &mut ApiClient, email: &str) -> Result<String, ClientError> {
    let asked: String = url::form_urlencoded::byte_serialize(email.as_bytes()).collect();
    let found: Page<User> = client.read(&format!("/v1/users?email={asked}")).await?;
    found.items.first().map(|user| user.id.to_string()).ok_or_else(|| ClientError::Refused {
        code: "user-not-found".to_owned(),
        detail: format!("there is no account with the email {email}; `keystone users list` shows all"),
        status: StatusCode::NOT_FOUND,
        docs: None,
    })
}

pub(super) async fn update(client: &mut ApiClient, email: &str, changes: &Value) -> Result<Value, ClientError> {
    let user = find(client, email).await?;
    client.patch(&format!("/v1/users/{user}"), changes).await
}

pub(crate) async fn add(
    client: &mut ApiClient,
    email: &str,
    name: Option<&str>,
    role: &str,
) -> Result<CommandOutput, ClientError> {
    let created = client.post("/v1/users", &json!({ "email": email, "display_name": name, "role": role })).await?;
    let NewUser { reset, .. } = client.parse(&created).await?;
    Ok(code(client, email, reset))
}

pub(crate) async fn reset_password(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let user = find(client, email).await?;
    let created = client.post(&format!("/v1/users/{user}:reset-password"), &json!({})).await?;
    Ok(code(client, email, client.parse(&created).await?))
}

pub(crate) async fn reinvite(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let user = find(client, email).await?;
    let created = client.post(&format!("/v1/users/{user}:invite"), &json!({})).await?;
    Ok(code(client, email, client.parse(&created).await?))
}

pub(crate) async fn invitations(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let users = client.list::<User>("/v1/users", USERS_MAX).await?;
    let mut invited = Vec::new();
    let mut table = Table::new(&["email", "name", "expires", "mail error"]);
    for (index, user) in users.items.into_iter().enumerate() {
        if user.disabled_at.is_none()
            && let Some(invitation) = user.invitation
        {
            let expires = invitation.expires_at.map_or_else(|| "expired".to_owned(), rfc3339);
            let mail_error = optional_cell(invitation.mail_error.as_deref());
            table.row(vec![cell(&user.email), cell(&user.display_name), expires, mail_error]);
            invited.push(users.json[index].clone());
        }
    }
    let shown = CommandOutput::lines(table.lines(), Value::Array(invited));
    Ok(if users.is_truncated {
        shown.with_note(format!("Only the newest {USERS_MAX} users were searched."))
    } else {
        shown
    })
}

pub(crate) async fn import(
    client: &mut ApiClient,
    file: &Path,
    dry_run: bool,
    watch_only: bool,
) -> anyhow::Result<CommandOutput> {
    let list = read_list(file)?;
    let mut report = client.upload("/v1/users:import?dry_run=true", &list).await?;
    let checked: UserImport = client.parse(&report).await?;
    check_rows(checked.rows.into_iter().map(|row| (row.line, row.error)))?;
    if !dry_run {
        report = client.upload(&format!("/v1/users:import?watch_only={watch_only}"), &list).await?;
    }
    let mut table = Table::new(&["line", "result", "email", "name", "link"]);
    let mut imported: UserImport = client.parse(&report).await?;
    for url in imported.rows.iter_mut().filter_map(|row| row.url.as_mut()) {
        if let Some((_, code)) = url.split_once('#') {
            *url = link(client, Some(url), code);
        }
    }
    let mut new = 0;
    for row in &imported.rows {
        new += usize::from(row.outcome == InviteOutcome::New);
        table.row(vec![text(&row.line), text(&row.outcome), text(&row.email), text(&row.display_name), text(&row.url)]);
    }
    let mail = if imported.mail_queued { " Their links are being mailed." } else { "" };
    let note = format!("{new} {}.{mail}", if dry_run { "to invite" } else { "invited" });
    Ok(CommandOutput::lines(table.lines(), json!(imported)).with_note(note))
}

/// The link for setting a password. The web UI's origin replaces a loopback link from the server, which knows only its
/// own port if it is reached directly and has no public address set.
fn link(client: &ApiClient, theirs: Option<&str>, code: &str) -> String {
    let is_public = |url: &str| {
        url::Url::parse(url).is_ok_and(|url| !matches!(url.host_str(), Some("localhost" | "127.0.0.1" | "[::1]")))
    };
    match (theirs, client.web_origin()) {
        (Some(url), _) if is_public(url) => url.to_owned(),
        (_, Some(origin)) => format!("{origin}/reset#{code}"),
        (Some(url), None) => url.to_owned(),
        (None, None) => format!("/reset#{code}"),
    }
}

/// The code alone on standard output, for scripts.
fn code(client: &ApiClient, email: &str, mut reset: PasswordReset) -> CommandOutput {
    let until = rfc3339(reset.expires_at);
    let link = link(client, reset.url.as_deref(), &reset.code);
    let mail = match reset.mailed {
        Some(true) => " The link was mailed to them.",
        Some(false) if reset.mail_queued => {
            " The link could not be mailed yet, and stays queued; `keystone doctor` says why."
        }
        Some(false) => " The link could not be mailed; see the log of control-api.",
        None => "",
    };
    let note = format!("{email} can set a password at {link} until {until}.{mail} Single-use code:");
    reset.url = Some(link);
    CommandOutput::line(&reset.code, json!(reset)).with_note(note)
}

pub(crate) async fn disable(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let answer = update(client, email, &json!({ "disabled": true })).await?;
    Ok(CommandOutput::line(format!("{email} is disabled and signed out, and their live streams are stopped."), answer))
}

pub(crate) async fn enable(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let answer = update(client, email, &json!({ "disabled": false })).await?;
    Ok(CommandOutput::line(format!("{email} is enabled."), answer))
}

pub(crate) async fn set_role(client: &mut ApiClient, email: &str, role: &str) -> Result<CommandOutput, ClientError> {
    let answer = update(client, email, &json!({ "role": role })).await?;
    Ok(CommandOutput::line(format!("{email} has the role {role}."), answer))
}

pub(crate) async fn unlink_sso(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let user = find(client, email).await?;
    client.delete(&format!("/v1/users/{user}/sso")).await?;
    Ok(CommandOutput::line(format!("{email} is unlinked from SSO."), json!({})))
}

pub(crate) async fn quota(client: &mut ApiClient, args: &QuotaArgs) -> Result<CommandOutput, ClientError> {
    let path = format!("/v1/users/{}/quota", find(client, &args.email).await?);
    let mut quota = client.get(&path).await?;
    let current: AccountQuota = client.parse(&quota).await?;
    if let Some(overrides) = changed_overrides(current.overrides, args) {
        quota = client.put(&path, &json!(overrides)).await?;
    }
    Ok(CommandOutput::lines(quota_table(&client.parse(&quota).await?).lines(), quota))
}

fn quota_table(quota: &AccountQuota) -> Table {
    let mut table = Table::new(&["quota", "used", "limit", "source"]);
    let mut row = |name: &str, shown: fn(u64) -> String, used: u64, limit: Option<u64>, own: Option<i64>| {
        let limit = limit.map_or_else(|| "unlimited".to_owned(), shown);
        let source = if own.is_some() { "override" } else { "default" };
        table.row(vec![name.to_owned(), shown(used), limit, source.to_owned()]);
    };
    let count = |count: u64| count.to_string();
    let AccountQuota { usage: used, limits, overrides: own, .. } = quota;
    row("storage", size, used.stored_bytes, limits.stored_bytes, own.stored_bytes);
    row("live streams", count, used.live_streams, limits.live_streams, own.live_streams);
    row("ingest kbit/s", count, used.ingest_kbps, limits.ingest_kbps, own.ingest_kbps);
    row("restreams", count, used.restreams, limits.restreams, own.restreams);
    row("transcoded streams", count, used.transcoded_streams, limits.transcoded_streams, own.transcoded_streams);
    row("viewers", count, used.max_viewers, limits.max_viewers, own.max_viewers);
    row("sent this month", size, used.monthly_sent_bytes, limits.monthly_sent_bytes, own.monthly_sent_bytes);
    table
}

/// Applies the flags to the current overrides, because the API replaces them all. `None` if no flag was given.
fn changed_overrides(mut overrides: QuotaOverrides, args: &QuotaArgs) -> Option<QuotaOverrides> {
    let flags = [
        (&mut overrides.stored_bytes, args.storage_gb, 1_000_000_000),
        (&mut overrides.live_streams, args.live_streams, 1),
        (&mut overrides.ingest_kbps, args.ingest_kbps, 1),
        (&mut overrides.restreams, args.restreams, 1),
        (&mut overrides.transcoded_streams, args.transcoded_streams, 1),
        (&mut overrides.max_viewers, args.max_viewers, 1),
        (&mut overrides.monthly_sent_bytes, args.monthly_sent_gb, 1_000_000_000),
    ];
    let has_flag = flags.iter().any(|(_, limit, _)| limit.is_some());
    for (stored, limit, unit) in flags {
        match limit {
            None => {}
            Some(Limit::Default) => *stored = None,
            Some(Limit::Unlimited) => *stored = Some(-1),
            Some(Limit::Max(max)) => *stored = Some(i64::from(max).saturating_mul(unit)),
        }
    }
    has_flag.then_some(overrides)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quota_flags_keep_the_other_overrides() {
        let current = QuotaOverrides { live_streams: Some(2), restreams: Some(9), ..QuotaOverrides::default() };
        assert_eq!(changed_overrides(current, &QuotaArgs::default()), None);
        let args = QuotaArgs {
            storage_gb: Some(Limit::Max(20)),
            ingest_kbps: Some(Limit::Unlimited),
            restreams: Some(Limit::Default),
            ..QuotaArgs::default()
        };
        let expected = json!({ "stored_bytes": 20_000_000_000_u64, "live_streams": 2, "ingest_kbps": -1 });
        assert_eq!(json!(changed_overrides(current, &args)), expected);
        let args = QuotaArgs { transcoded_streams: Some(Limit::Max(1)), ..QuotaArgs::default() };
        let expected = json!({ "live_streams": 2, "restreams": 9, "transcoded_streams": 1 });
        assert_eq!(json!(changed_overrides(current, &args)), expected);
    }
}
