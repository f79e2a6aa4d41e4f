//! The limits of what an application attaches to its streams and viewers.

use super::text::{is_forbidden, name};
use cluster::Invalid;
use proto::{api::CreateToken, session::Role, token::VIEWER_ID_CHARS_MAX};
use std::collections::BTreeMap;

const DESCRIPTION_CHARS_MAX: usize = 1_000;
const SUMMARY_CHARS_MAX: usize = 2_000;
const KEYS_MAX: usize = 20;
const KEY_LEN_MAX: usize = 40;
/// All keys and values together.
const BYTES_MAX: usize = 4_096;

/// Checks and trims a text that may be empty, and may have several lines.
fn paragraphs(text: &str, chars_max: usize) -> Option<String> {
    let text = text.trim().replace("\r\n", "\n");
    (text.chars().count() <= chars_max && !text.contains(|c| c != '\n' && is_forbidden(c))).then_some(text)
}

pub fn description(text: &str) -> Result<String, Invalid> {
    let rule = "must have at most 1000 characters, without control or text direction characters";
    paragraphs(text, DESCRIPTION_CHARS_MAX).ok_or(Invalid { field: "description", rule })
}

pub fn summary(text: &str) -> Result<String, Invalid> {
    let rule = "must have at most 2000 characters, without control or text direction characters";
    paragraphs(text, SUMMARY_CHARS_MAX).ok_or(Invalid { field: "summary", rule })
}

pub fn check(metadata: &BTreeMap<String, String>) -> Result<(), Invalid> {
    let is_key = |key: &String| {
        (1..=KEY_LEN_MAX).contains(&key.len()) && key.bytes().all(|b| b.is_ascii_alphanumeric() || b"_-.".contains(&b))
    };
    let bytes: usize = metadata.iter().map(|(key, value)| key.len() + value.len()).sum();
    let rule = if metadata.len() > KEYS_MAX || bytes > BYTES_MAX {
        "must have at most 20 keys and 4096 bytes"
    } else if !metadata.keys().all(is_key) {
        "must have keys of 1 to 40 ASCII letters, digits, _, - and ."
    } else if metadata.values().any(|value| value.contains(is_forbidden)) {
        "must have values without control or text direction characters"
    } else {
        return Ok(());
    };
    Err(Invalid { field: "metadata", rule })
}

/// Parses the filter `KEY:VALUE`.
pub fn filter(text: &str) -> Result<BTreeMap<String, String>, Invalid> {
    let (key, value) = text.split_once(':').ok_or(Invalid { field: "metadata", rule: "must be KEY:VALUE" })?;
    let pair = BTreeMap::from([(key.to_owned(), value.to_owned())]);
    check(&pair).map(|()| pair)
}

/// The trimmed id, if it is valid.
pub fn valid_viewer_id(text: &str) -> Option<String> {
    name(text, VIEWER_ID_CHARS_MAX)
}

/// Checks and trims the viewer id of a new token.
pub fn viewer_id(token: &CreateToken) -> Result<Option<String>, Invalid> {
    let rule = "needs a play token, and 1 to 128 visible characters without control or text direction characters";
    let Some(given) = token.viewer_id.as_deref() else { return Ok(None) };
    match valid_viewer_id(given) {
        Some(id) if token.action == Role::Play => Ok(Some(id)),
        Some(_) | None => Err(Invalid { field: "viewer_id", rule }),
    }
}
