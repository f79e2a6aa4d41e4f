//! Reads responses, and formats their values.
//!
//! A response is read as its `proto` type if every release's response fits that type. Others are read by field name, and a missing
//! field shows as `-`. Their types would reject a state or reason that a newer release adds, or show a default for a figure that an
//! older one does not report.

use super::client::ClientError;
use serde::de::DeserializeOwned;
use serde_json::Value;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Reads a response as its `proto` type. The caller keeps the original for `--json`.
pub(crate) fn typed<T: DeserializeOwned>(response: &Value) -> Result<T, ClientError> {
    T::deserialize(response)
        .map_err(|error| ClientError::UnexpectedResponse(format!("unexpected response from control-api: {error}")))
}

/// Shows a text, or `-` if it is empty.
pub(crate) fn cell(text: &str) -> String {
    if text.is_empty() { "-".to_owned() } else { text.to_owned() }
}

/// Shows a text, or `-` if it is absent or empty.
pub(crate) fn optional_cell(text: Option<&str>) -> String {
    cell(text.unwrap_or_default())
}

/// Shows a time as the API writes it.
pub(crate) fn rfc3339(at: OffsetDateTime) -> String {
    at.format(&Rfc3339).unwrap_or_else(|_| at.to_string())
}

/// The string, number or boolean at the first of `pointers` that exists, or `-`.
pub(crate) fn text(value: &Value, pointers: &[&str]) -> String {
    let found = pointers.iter().filter_map(|pointer| value.pointer(pointer)).find(|found| !found.is_null());
    match found {
        None => "-".to_owned(),
        Some(Value::String(text)) => cell(text),
        Some(Value::Array(items)) => items.iter().map(plain).collect::<Vec<_>>().join(", "),
        Some(other) => plain(other),
    }
}

fn plain(value: &Value) -> String {
    value.as_str().map_or_else(|| value.to_string(), str::to_owned)
}

/// The first integer found at any of `pointers`.
pub(crate) fn number(value: &Value, pointers: &[&str]) -> Option<u64> {
    pointers.iter().find_map(|pointer| value.pointer(pointer)?.as_u64())
}

/// How long ago unix milliseconds at `pointer` were, such as `12 min ago`.
pub(crate) fn age(value: &Value, pointers: &[&str], now_ms: u64) -> String {
    number(value, pointers)
        .map_or_else(|| "-".to_owned(), |at_ms| format!("{} ago", span(now_ms.saturating_sub(at_ms))))
}

/// The same for an RFC 3339 timestamp.
pub(crate) fn since(value: &Value, pointer: &str, now_ms: u64) -> String {
    let at = value.pointer(pointer).and_then(|at| OffsetDateTime::parse(at.as_str()?, &Rfc3339).ok());
    ago(at, now_ms)
}

/// Shows how long ago a time was, or `-` if there is none.
pub(crate) fn ago(at: Option<OffsetDateTime>, now_ms: u64) -> String {
    let Some(at) = at else { return "-".to_owned() };
    let at_ms = u64::try_from(at.unix_timestamp_nanos() / 1_000_000).unwrap_or_default();
    format!("{} ago", span(now_ms.saturating_sub(at_ms)))
}

pub(crate) fn span(ms: u64) -> String {
    match ms {
        0..120_000 => format!("{} s", ms / 1_000),
        120_000..7_170_000 => format!("{} min", rounded(ms, 60_000)),
        7_170_000..172_800_000 => format!("{} h", rounded(ms, 3_600_000)),
        _ => format!("{} d", rounded(ms, 86_400_000)),
    }
}

/// A number of bytes, such as `12 MB`, rounded as in the web UI.
pub(crate) fn size(bytes: u64) -> String {
    match bytes {
        0..999_500 => format!("{} kB", rounded(bytes, 1_000)),
        999_500..1_000_000_000 => format!("{} MB", rounded(bytes, 1_000_000)),
        _ => format!("{}.{} GB", rounded(bytes, 100_000_000) / 10, rounded(bytes, 100_000_000) % 10),
    }
}

/// A bitrate, such as `11.6 Mbit/s`.
pub(crate) fn bitrate(kbps: u64) -> String {
    match kbps {
        0..1_000 => format!("{kbps} kbit/s"),
        _ => format!("{}.{} Mbit/s", rounded(kbps, 100) / 10, rounded(kbps, 100) % 10),
    }
}

fn rounded(value: u64, unit: u64) -> u64 {
    value.saturating_add(unit / 2) / unit
}

/// Pretty-printed JSON.
pub(crate) fn pretty(value: &Value) -> String {
    serde_json::to_string_pretty(value).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_first_existing_field_is_read() {
        let value = json!({"a": null, "b": {"c": 7}, "d": ["x", "y"], "e": ""});
        assert_eq!(text(&value, &["/a", "/b/c"]), "7");
        assert_eq!(text(&value, &["/d"]), "x, y");
        assert_eq!((text(&value, &["/e"]), text(&value, &["/z"])), ("-".into(), "-".into()));
        assert_eq!(number(&value, &["/a", "/b/c"]), Some(7));
    }

    #[test]
    fn older_and_newer_responses_fit_their_type_and_keep_their_times() {
        for time in ["2026-12-01T18:00:00Z", "2026-12-01T18:00:00.12345Z"] {
            let response = json!({ "code": "c", "expires_at": time, "added_later": 1 });
            let reset: proto::api::PasswordReset = typed(&response).unwrap();
            assert_eq!(rfc3339(reset.expires_at), time);
            assert_eq!(optional_cell(reset.url.as_deref()), "-");
        }
        let error = typed::<proto::api::Replayed>(&json!({})).unwrap_err().to_string();
        assert!(error.contains("missing field `events`"), "{error}");
    }

    #[test]
    fn ages_are_short() {
        assert_eq!([1_449, 59_000, 180_000, 7_200_000, 172_800_000].map(span), ["1 s", "59 s", "3 min", "2 h", "2 d"]);
        assert_eq!([3_599_000, 7_199_000, 10_790_000].map(span), ["60 min", "2 h", "3 h"]);
        let opened = json!({ "at": "1970-01-01T00:01:00Z" });
        assert_eq!((since(&opened, "/at", 65_000), since(&opened, "/none", 0)), ("5 s ago".into(), "-".into()));
        assert_eq!(age(&json!({"at": 5}), &["/at"], 2), "0 s ago");
    }

    #[test]
    fn sizes_have_the_unit_that_keeps_them_short() {
        assert_eq!([999_000, 999_999, 12_900_000, 3_060_000_000].map(size), ["999 kB", "1 MB", "13 MB", "3.1 GB"]);
    }
}
