//! Validates the settings of a stream. A new setting needs a column, a field of that name in the API's bodies, and a
//! check here if it has limits.

use super::{account::Email, metadata, quota, stream, text};
use cluster::Invalid;
use proto::{
    api::{Audience, CreateStream, Stream, UpdateStream},
    secret::sha256_hex,
};
use serde_json::{Map, Value, json};
use std::collections::BTreeSet;
use time::{OffsetDateTime, UtcOffset};

const GROUPS_MAX: usize = 50;
pub const GROUP_CHARS_MAX: usize = 256;
const USERS_MAX: usize = 300;
const DURATION_MINUTES_MAX: u32 = 7 * 24 * 60;
/// An empty value removes these.
const REMOVED_IF_EMPTY: [&str; 3] = ["description", "summary", "allowed_sites"];

/// Valid values by column name. The names are those of [`UpdateStream`]'s fields, never a client's text.
#[derive(Debug, Clone)]
pub struct Settings(Map<String, Value>);

/// A stream's state before a change. The default is that of a new stream.
#[derive(Debug, Clone, Copy, Default)]
pub struct Previous {
    pub was_rehearsal: bool,
    pub had_audience: bool,
}

/// The change that gives a new stream its settings.
pub fn initial(body: &CreateStream) -> serde_json::Result<UpdateStream> {
    serde_json::from_value(serde_json::to_value(CreateStream { retention: None, ..body.clone() })?)
}

impl Settings {
    pub fn check(mut change: UpdateStream, now: OffsetDateTime) -> Result<Self, Invalid> {
        // A precondition is not a column.
        change.if_access_version = None;
        change.title = change.title.as_deref().map(stream::title).transpose()?;
        change.description = change.description.as_deref().map(metadata::description).transpose()?;
        change.summary = change.summary.as_deref().map(metadata::summary).transpose()?;
        change.allowed_sites = change.allowed_sites.as_deref().map(stream::sites).transpose()?;
        change.metadata.as_ref().map(metadata::check).transpose()?;
        if let Some(Some(at)) = &mut change.starts_at {
            *at = stream::starts_at(*at, now)?.to_offset(UtcOffset::UTC);
        }
        if let Some(Some(ladder)) = &mut change.ladder {
            *ladder = stream::ladder(ladder)?;
        }
        if let Some(Some(given)) = &change.audience {
            change.audience = Some(audience(given)?);
        }
        if change.duration_minutes.flatten().is_some_and(|minutes| !(1..=DURATION_MINUTES_MAX).contains(&minutes)) {
            return Err(Invalid { field: "duration_minutes", rule: "must be 1 to 10080 (7 days)" });
        }
        quota::viewers("max_viewers", change.max_viewers.flatten())?;
        quota::viewers("expected_viewers", change.expected_viewers.flatten())?;
        let mut values = json!(change).as_object_mut().map(std::mem::take).unwrap_or_default();
        for name in REMOVED_IF_EMPTY {
            if let Some(value) = values.get_mut(name).filter(|value| **value == "" || **value == json!([])) {
                *value = Value::Null;
            }
        }
        Ok(Self(values))
    }

    /// Turns `review_recordings` on if this change starts a rehearsal or adds an audience, unless it says otherwise.
    pub fn imply_review(&mut self, previous: Previous) {
        let starts_rehearsal = !previous.was_rehearsal && self.0.get("rehearsal") == Some(&Value::Bool(true));
        let adds_audience = !previous.had_audience && self.0.get("audience").is_some_and(Value::is_object);
        if starts_rehearsal || adds_audience {
            self.0.entry("review_recordings").or_insert(Value::Bool(true));
        }
    }

    pub fn names(&self) -> impl Iterator<Item = &str> {
        self.0.keys().map(String::as_str)
    }

    pub fn to_json(&self) -> Value {
        Value::Object(self.0.clone())
    }
}

/// A digest of the settings that decide who may watch. Unlike a counter, it needs no column, and covers every way to change them.
pub fn access_version(stream: &Stream, audience: Option<&Audience>) -> String {
    let access =
        json!([stream.visibility, audience, stream.allowed_sites, stream.max_viewers, stream.review_recordings]);
    sha256_hex(access.to_string().as_bytes())
}

/// Keycloak writes groups as paths, so a leading slash is ignored.
pub fn group(name: &str) -> Option<String> {
    text::name(name.trim().trim_start_matches('/'), GROUP_CHARS_MAX)
}

/// Sorts the lists and removes duplicates. `None` if it includes nobody.
fn audience(given: &Audience) -> Result<Option<Audience>, Invalid> {
    let rule = "must be at most 50 names of 1 to 256 visible characters";
    let groups: Option<BTreeSet<_>> = given.groups.iter().map(|name| group(name)).collect();
    let groups = groups.filter(|all| all.len() <= GROUPS_MAX).ok_or(Invalid { field: "audience.groups", rule })?;
    let rule = "must be at most 300 email addresses";
    let users: Option<BTreeSet<_>> = given.users.iter().map(|text| Some(Email::parse(text).ok()?.folded())).collect();
    let users = users.filter(|all| all.len() <= USERS_MAX).ok_or(Invalid { field: "audience.users", rule })?;
    let audience =
        Audience { signed_in: given.signed_in, groups: Vec::from_iter(groups), users: Vec::from_iter(users) };
    Ok(Some(audience).filter(|audience| *audience != Audience::default()))
}
