//! The accounts of a signed-in audience, and the check of their attendance.

use super::{
    client::Client,
    installation::{Installation, Invitation},
};
use crate::{
    expected::{Check, measure, target},
    matrix::poll,
};
use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use proto::api::{Attendee, Page};
use reqwest::Method;
use serde_json::json;
use std::{collections::BTreeMap, time::Duration};

pub(super) const PASSWORD: &str = "a password for all the staff";
pub(super) const CHROMIUM_EMAIL: &str = "chromium@example.com";
const CONCURRENT_SIGN_INS: usize = 4;
const ERROR_MAX: Duration = Duration::from_secs(5);
/// Chromium sends its last report after its page has closed.
const REPORT_TIMEOUT: Duration = Duration::from_secs(5);

pub(super) struct Employee {
    pub(super) email: String,
    /// The browser's sign-in.
    pub(super) cookie: String,
}

/// Opens the stream to everyone who is signed in, and signs in `count` employees from one address.
/// Their accounts are copies of Chromium's, because one administrator may invite only five people a second.
pub(super) async fn sign_in(
    installation: &Installation,
    invitation: &Invitation,
    count: u16,
) -> anyhow::Result<Vec<Employee>> {
    let api = &installation.api;
    let audience = json!({ "audience": { "signed_in": true } });
    api.value(Method::PATCH, &format!("/v1/streams/{}", invitation.id()), Some(&audience)).await?;
    let invited =
        api.value(Method::POST, "/v1/users", Some(&json!({ "email": CHROMIUM_EMAIL, "watch_only": true }))).await?;
    let reset = json!({ "code": invited["reset"]["code"], "password": PASSWORD });
    api.value(Method::POST, "/v1/auth/password:reset", Some(&reset)).await?;
    let copies = format!(
        "INSERT INTO users (id, email, display_name, role, password_hash, watch_only)
         SELECT gen_random_uuid(), n || '@example.com', 'Employee ' || n, role, password_hash, watch_only
         FROM users, generate_series(1, {count}) n WHERE email = '{CHROMIUM_EMAIL}'"
    );
    installation.sql(&copies).await?;
    let client = Client::new()?;
    stream::iter(1..=count)
        .map(|n| sign_in_as(&client, format!("{n}@example.com")))
        .buffered(CONCURRENT_SIGN_INS)
        .try_collect()
        .await
}

async fn sign_in_as(client: &Client, email: String) -> anyhow::Result<Employee> {
    let request = client.request(Method::POST, "/api/v1/auth/login?session=cookie").header("x-keystone", "1");
    let response = client.send(request.json(&json!({ "email": email, "password": PASSWORD }))).await?;
    let cookie =
        response.header("set-cookie").and_then(|text| text.split(';').next()).context("the sign-in set no cookie")?;
    Ok(Employee { email, cookie: cookie.to_owned() })
}

/// Compares the stream's attendance with how long each email has `watched`.
pub(super) async fn attendance(
    installation: &Installation,
    invitation: &Invitation,
    watched: &BTreeMap<&str, Duration>,
) -> anyhow::Result<Check> {
    let check = async || anyhow::Ok(judge(&list(installation, invitation).await?, watched));
    poll(REPORT_TIMEOUT, async || check().await.ok().filter(|check| check.failure.is_none())).await;
    check().await
}

async fn list(installation: &Installation, invitation: &Invitation) -> anyhow::Result<Vec<Attendee>> {
    let mut people = Vec::new();
    let mut rest = Some(String::new());
    while let Some(cursor) = rest {
        let path = format!("/v1/streams/{}/attendance?limit=200{cursor}", invitation.id());
        let page: Page<Attendee> = serde_json::from_value(installation.api.value(Method::GET, &path, None).await?)?;
        people.extend(page.items);
        rest = page.next_cursor.map(|cursor| format!("&cursor={cursor}"));
    }
    Ok(people)
}

fn judge(people: &[Attendee], watched: &BTreeMap<&str, Duration>) -> Check {
    let error = |email: &str| {
        let person = people.iter().find(|person| person.email.as_deref() == Some(email))?;
        Some(
            watched.get(email)?.abs_diff(Duration::from_secs(person.live_seconds))
                + Duration::from_secs(person.replay_seconds),
        )
    };
    let errors: Vec<_> = watched.keys().copied().filter_map(error).collect();
    let right = errors.iter().filter(|error| **error <= ERROR_MAX).count();
    let rows = people.len();
    let all = watched.len();
    let worst = errors.iter().max().copied().unwrap_or_default();
    let chromium = error(CHROMIUM_EMAIL).map_or_else(|| "missing".to_owned(), |error| format!("off by {error:.1?}"));
    let figure = format!(
        "{rows} rows; {right} of {all} people are within {ERROR_MAX:?}, the worst {worst:.1?}; Chromium is {chromium}"
    );
    // Chromium is expected to play without a stall, so too little live time only misses a target. Light pages know what they have played.
    let has_stalled = |person: &Attendee| {
        person.email.as_deref() == Some(CHROMIUM_EMAIL)
            && person.replay_seconds == 0
            && watched
                .get(CHROMIUM_EMAIL)
                .is_some_and(|time| Duration::from_secs(person.live_seconds) + ERROR_MAX < *time)
    };
    if rows == all && right + 1 == all && people.iter().any(has_stalled) {
        return target("attendance", false, &figure);
    }
    measure("attendance", right == all && rows == all, &figure)
}
