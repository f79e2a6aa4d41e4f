//! Formats the values of responses.

use serde::Serialize;
use serde_json::{Value, json};
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

/// Shows a value as the API writes it, a list with commas, and `-` for nothing. Times need [`rfc3339`].
pub(crate) fn text(value: &impl Serialize) -> String {
    match json!(value) {
        Value::Null => "-".to_owned(),
        Value::String(text) => cell(&text),
        Value::Array(items) => items.iter().map(text).collect::<Vec<_>>().join(", "),
        other @ (Value::Bool(_) | Value::Number(_) | Value::Object(_)) => other.to_string(),
    }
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

/// Shows how long ago a time in Unix milliseconds was, such as `12 min ago`, or `-` if there is none.
pub(crate) fn age(at_ms: Option<u64>, now_ms: u64) -> String {
    at_ms.map_or_else(|| "-".to_owned(), |at_ms| format!("{} ago", span(now_ms.saturating_sub(at_ms))))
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

/// A number of bytes, such as `12 MB`.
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

    #[test]
    fn values_are_shown_as_the_api_writes_them() {
        assert_eq!(text(&Some(proto::session::Protocol::Webrtc)), "webrtc");
        assert_eq!(text(&["x", "y"]), "x, y");
        assert_eq!(text(&0.4), "0.4");
        assert_eq!([text(&""), text(&None::<u64>)], ["-", "-"]);
        for time in ["2026-12-01T18:00:00Z", "2026-12-01T18:00:00.12345Z"] {
            assert_eq!(rfc3339(OffsetDateTime::parse(time, &Rfc3339).unwrap()), time);
        }
    }

    #[test]
    fn ages_are_short() {
        assert_eq!([1_449, 59_000, 180_000, 7_200_000, 172_800_000].map(span), ["1 s", "59 s", "3 min", "2 h", "2 d"]);
        assert_eq!([3_599_000, 7_199_000, 10_790_000].map(span), ["60 min", "2 h", "3 h"]);
        let opened = OffsetDateTime::from_unix_timestamp(60).ok();
        assert_eq!(ago(opened, 65_000), "5 s ago");
        assert_eq!(ago(None, 0), "-");
        assert_eq!(age(Some(5), 2), "0 s ago");
    }

    #[test]
    fn sizes_have_the_unit_that_keeps_them_short() {
        assert_eq!([999_000, 999_999, 12_900_000, 3_060_000_000].map(size), ["999 kB", "1 MB", "13 MB", "3.1 GB"]);
    }
}
