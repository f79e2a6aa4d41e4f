//! `keystone users …` manages accounts, their invitations and their quotas. It finds an account's id by its email address.

use super::{
    client::{ApiClient, ClientError},
    list::{check_rows, read_list},
    read::{ago, cell, optional_cell, rfc3339, size, typed},
    shown::CommandOutput,
    table::Table,
    view::{View, field},
};
use crate::cli::{Limit, QuotaArgs};
use proto::api::{
    AccountQuota, InviteOutcome, InvitedRow, NewUser, Page, PasswordReset, QuotaOverrides, User, UserImport, UserRole,
};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::path::Path;

/// The maximum number of accounts listed.
const USERS_MAX: usize = 10_000;

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let (users, more) = client.all("/v1/users", USERS_MAX).await?;
    let shown = CommandOutput::lines(table(&users, kit::clock::unix_ms())?.lines(), Value::Array(users));
    Ok(if more { shown.with_note(format!("Only the newest {USERS_MAX} users are listed.")) } else { shown })
}

fn table(users: &[Value], now_ms: u64) -> Result<Table, ClientError> {
    let mut table = Table::new(&["email", "name", "role", "disabled", "signed up", "id"]);
    for user in users {
        let user: User = typed(user)?;
        let role = match user.role {
            UserRole::User => "user",
            UserRole::Admin => "admin",
        };
        table.row(vec![
            cell(&user.email),
            cell(&user.display_name),
            role.to_owned(),
            ago(user.disabled_at, now_ms),
            ago(Some(user.created_at), now_ms),
            user.id.to_string(),
        ]);
    }
    Ok(table)
}

/// The id of the account with this email.
pub(super) async fn find(client: &mut ApiClient, email: &str) -> Result<String, ClientError> {
    let asked: String = url::form_urlencoded::byte_serialize(email.as_bytes()).collect();
    let found: Page<User> = typed(&client.get(&format!("/v1/users?email={asked}")).await?)?;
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
    let created = View::<NewUser>::new(&created);
    code(client, email, field!(created.reset).json().clone())
}

pub(crate) async fn reset_password(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let user = find(client, email).await?;
    let created = client.post(&format!("/v1/users/{user}:reset-password"), &json!({})).await?;
    code(client, email, created)
}

pub(crate) async fn reinvite(client: &mut ApiClient, email: &str) -> Result<CommandOutput, ClientError> {
    let user = find(client, email).await?;
    let created = client.post(&format!("/v1/users/{user}:invite"), &json!({})).await?;
    code(client, email, created)
}

pub(crate) async fn invitations(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let (users, more) = client.all("/v1/users", USERS_MAX).await?;
    let mut invited = Vec::new();
    let mut table = Table::new(&["email", "name", "expires", "mail error"]);
    for original in users {
        let user: User = typed(&original)?;
        if user.disabled_at.is_none()
            && let Some(invitation) = user.invitation
        {
            let expires = invitation.expires_at.map_or_else(|| "expired".to_owned(), rfc3339);
            let mail_error = optional_cell(invitation.mail_error.as_deref());
            table.row(vec![cell(&user.email), cell(&user.display_name), expires, mail_error]);
            invited.push(original);
        }
    }
    let shown = CommandOutput::lines(table.lines(), Value::Array(invited));
    Ok(if more { shown.with_note(format!("Only the newest {USERS_MAX} users were searched.")) } else { shown })
}

pub(crate) async fn import(
    client: &mut ApiClient,
    file: &Path,
    dry_run: bool,
    watch_only: bool,
) -> anyhow::Result<CommandOutput> {
    let list = read_list(file)?;
    let mut report = client.upload("/v1/users:import?dry_run=true", &list).await?;
    let checked = View::<UserImport>::new(&report);
    check_rows(field!(checked.rows).items().map(|row| (field!(row.line), field!(row.error?))))?;
    if !dry_run {
        report = client.upload(&format!("/v1/users:import?watch_only={watch_only}"), &list).await?;
    }
    let mut table = Table::new(&["line", "result", "email", "name", "link"]);
    for row in report.get_mut("rows").and_then(Value::as_array_mut).into_iter().flatten() {
        let invited = View::<InvitedRow>::new(row);
        let url = field!(invited.url).as_str();
        if let Some((_, code)) = url.and_then(|url| url.split_once('#')) {
            let public = link(client, url, code);
            row["url"] = public.into();
        }
    }
    let imported = View::<UserImport>::new(&report);
    let mut new = 0;
    for row in field!(imported.rows).items() {
        new += usize::from(field!(row.outcome).is(InviteOutcome::New));
        table.row(vec![
            field!(row.line).text(),
            field!(row.outcome).text(),
            field!(row.email).text(),
            field!(row.display_name).text(),
            field!(row.url).text(),
        ]);
    }
    let mail = if field!(imported.mail_queued).is(true) { " Their links are being mailed." } else { "" };
    let note = format!("{new} {}.{mail}", if dry_run { "to invite" } else { "invited" });
    Ok(CommandOutput::lines(table.lines(), report).with_note(note))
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
fn code(client: &ApiClient, email: &str, mut created: Value) -> Result<CommandOutput, ClientError> {
    let reset: PasswordReset = typed(&created)?;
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
    if let Some(fields) = created.as_object_mut() {
        fields.insert("url".to_owned(), link.into());
    }
    Ok(CommandOutput::line(reset.code, created).with_note(note))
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
    let current = View::<AccountQuota>::new(&quota);
    if let Some(overrides) = changed_overrides(field!(current.overrides), args) {
        quota = client.put(&path, &overrides).await?;
    }
    Ok(CommandOutput::lines(quota_table(View::new(&quota)).lines(), quota))
}

fn quota_table(quota: View<'_, AccountQuota>) -> Table {
    let mut table = Table::new(&["quota", "used", "limit", "source"]);
    let mut row =
        |name: &str, shown: fn(u64) -> String, used: View<'_, u64>, limit: View<'_, u64>, own: View<'_, i64>| {
            // An older control-api does not have every quota.
            let Some(used) = used.get() else { return };
            let limit = limit.get().map_or_else(|| "unlimited".to_owned(), shown);
            let source = if own.is_present() { "override" } else { "default" };
            table.row(vec![name.to_owned(), shown(used), limit, source.to_owned()]);
        };
    let count = |count: u64| count.to_string();
    let used = field!(quota.usage);
    let limits = field!(quota.limits);
    let own = field!(quota.overrides);
    row("storage", size, field!(used.stored_bytes), field!(limits.stored_bytes?), field!(own.stored_bytes?));
    row("live streams", count, field!(used.live_streams), field!(limits.live_streams?), field!(own.live_streams?));
    row("ingest kbit/s", count, field!(used.ingest_kbps), field!(limits.ingest_kbps?), field!(own.ingest_kbps?));
    row("restreams", count, field!(used.restreams), field!(limits.restreams?), field!(own.restreams?));
    row(
        "transcoded streams",
        count,
        field!(used.transcoded_streams),
        field!(limits.transcoded_streams?),
        field!(own.transcoded_streams?),
    );
    row("viewers", count, field!(used.max_viewers), field!(limits.max_viewers?), field!(own.max_viewers?));
    row(
        "sent this month",
        size,
        field!(used.monthly_sent_bytes),
        field!(limits.monthly_sent_bytes?),
        field!(own.monthly_sent_bytes?),
    );
    table
}

/// Applies the flags to the current overrides, because the API replaces them all. `None` if no flag was given.
fn changed_overrides(current: View<'_, QuotaOverrides>, args: &QuotaArgs) -> Option<Value> {
    let flags = [
        ("stored_bytes", field!(current.stored_bytes), args.storage_gb, 1_000_000_000),
        ("live_streams", field!(current.live_streams), args.live_streams, 1),
        ("ingest_kbps", field!(current.ingest_kbps), args.ingest_kbps, 1),
        ("restreams", field!(current.restreams), args.restreams, 1),
        ("transcoded_streams", field!(current.transcoded_streams), args.transcoded_streams, 1),
        ("max_viewers", field!(current.max_viewers), args.max_viewers, 1),
        ("monthly_sent_bytes", field!(current.monthly_sent_bytes), args.monthly_sent_gb, 1_000_000_000),
    ];
    // An older control-api rejects the fields that it does not know, even if they are null.
    let named = flags.into_iter().filter(|(_, stored, limit, _)| limit.is_some() || stored.is_present());
    let overrides = named.map(|(field, stored, limit, unit)| match limit {
        None => (field, stored.json().clone()),
        Some(Limit::Default) => (field, Value::Null),
        Some(Limit::Unlimited) => (field, json!(-1)),
        Some(Limit::Max(max)) => (field, json!(u64::from(max).saturating_mul(unit))),
    });
    flags.iter().any(|(_, _, limit, _)| limit.is_some()).then(|| overrides.collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn quota_flags_keep_the_other_overrides() {
        let current = json!({ "live_streams": 2, "restreams": 9 });
        assert_eq!(changed_overrides(View::new(&current), &QuotaArgs::default()), None);
        let args = QuotaArgs {
            storage_gb: Some(Limit::Max(20)),
            ingest_kbps: Some(Limit::Unlimited),
            restreams: Some(Limit::Default),
            ..QuotaArgs::default()
        };
        let expected =
            json!({ "stored_bytes": 20_000_000_000_u64, "live_streams": 2, "ingest_kbps": -1, "restreams": null });
        assert_eq!(changed_overrides(View::new(&current), &args), Some(expected));
        let args = QuotaArgs { transcoded_streams: Some(Limit::Max(1)), ..QuotaArgs::default() };
        let expected = json!({ "live_streams": 2, "restreams": 9, "transcoded_streams": 1 });
        assert_eq!(changed_overrides(View::new(&current), &args), Some(expected));
    }
}
