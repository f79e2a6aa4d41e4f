//! Checks that secrets are set, strong, and not copied from an example.

use super::{Finding, fail, ok, skipped};
use crate::doctor::facts::Facts;
use std::collections::{BTreeMap, BTreeSet};

/// The minimum length that control-api requires of `JWT_SECRET`, in bytes.
const JWT_BYTES_MIN: usize = 32;
/// The recommended minimum length of other secrets, in bytes.
const BYTES_MIN: usize = 16;
/// Minimum number of distinct characters. 32 random hexadecimal digits have fewer once in ten million times.
const DISTINCT_MIN: usize = 8;
/// Substrings that indicate a placeholder instead of a random secret.
const PLACEHOLDERS: [&str; 9] =
    ["change", "secret", "example", "password", "default", "insecure", "keystone", "12345", "qwert"];

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let secrets = secrets(facts);
    if secrets.is_empty() {
        return vec![skipped("secrets", super::NO_SETTINGS)];
    }
    let mut found: Vec<Finding> = secrets
        .iter()
        .filter_map(|(name, value)| {
            let least = if name.starts_with("JWT") { JWT_BYTES_MIN } else { BYTES_MIN };
            weakness(value, least)
                .map(|why| fail("secrets", format!("{name} {why}"), "generate one: openssl rand -hex 32"))
        })
        .collect();
    if facts.setting("JWT_SECRET").is_none() && facts.setting("DATABASE_URL").is_some() {
        found.push(fail("secrets", "JWT_SECRET is not set", "generate one: openssl rand -hex 32"));
    }
    let mut seen: BTreeMap<&str, &str> = BTreeMap::new();
    for (name, value) in &secrets {
        if let Some(other) = seen.insert(value, name) {
            found.push(fail("secrets", format!("{name} and {other} are the same"), "use a different value for each"));
        }
    }
    if found.is_empty() {
        vec![ok("secrets", format!("{} checked, all strong and distinct", secrets.len()))]
    } else {
        found
    }
}

/// The name and value of each secret that is checked: those for tokens, edges, nodes, PostgreSQL and Redis.
fn secrets(facts: &Facts) -> Vec<(String, String)> {
    let named = ["JWT_SECRET", "JWT_SECRET_PREVIOUS", "EDGE_SECRET", "EDGE_SECRET_PREVIOUS", "REDIS_PASSWORD"];
    let mut all: Vec<(String, String)> = named
        .iter()
        .filter_map(|name| facts.setting(name).map(|value| ((*name).to_owned(), value.to_owned())))
        .collect();
    let nodes = facts.setting("NODES_BOOTSTRAP").unwrap_or_default().split(',');
    all.extend(
        nodes
            .filter_map(|pair| pair.split_once(':'))
            .map(|(node, secret)| (format!("the secret of {node}"), secret.to_owned())),
    );
    for name in ["DATABASE_URL", "REDIS_URL"] {
        let parsed = facts.setting(name).and_then(|value| url::Url::parse(value).ok());
        if let Some(password) = parsed.as_ref().and_then(url::Url::password) {
            all.push((format!("the password in {name}"), password.to_owned()));
        }
    }
    all
}

/// What is wrong with a secret, without showing it.
fn weakness(value: &str, least: usize) -> Option<String> {
    let lower = value.to_ascii_lowercase();
    if value.len() < least {
        return Some(format!("is too short: {} bytes, minimum {least}", value.len()));
    }
    if PLACEHOLDERS.iter().any(|placeholder| lower.contains(placeholder)) {
        return Some("looks like a placeholder".to_owned());
    }
    let distinct: BTreeSet<char> = value.chars().collect();
    (distinct.len() < DISTINCT_MIN).then(|| "has too few distinct characters to be random".to_owned())
}
