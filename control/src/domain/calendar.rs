//! A scheduled stream as an iCalendar file (RFC 5545).

use proto::api::Stream;
use time::{Duration, OffsetDateTime, UtcOffset};

/// The length of an event without `duration_minutes`.
pub const DEFAULT_MINUTES: u32 = 60;
/// Section 3.1.
const LINE_BYTES_MAX: usize = 75;

/// `None` if the stream has no `starts_at`. A later file has the same `UID` and a higher `SEQUENCE`, so calendars replace the event.
pub fn file(stream: &Stream, link: &str) -> Option<String> {
    let start = stream.starts_at?;
    let end = start + Duration::minutes(stream.duration_minutes.unwrap_or(DEFAULT_MINUTES).into());
    let description = stream.summary.as_ref().map_or_else(|| link.to_owned(), |summary| format!("{summary}\n\n{link}"));
    let lines = [
        "BEGIN:VCALENDAR",
        "VERSION:2.0",
        "PRODID:-//Keystone//Events//EN",
        "BEGIN:VEVENT",
        &format!("UID:{}-{}@keystone", stream.id, stream.created_at.unix_timestamp()),
        &format!("SEQUENCE:{}", (stream.updated_at - stream.created_at).whole_seconds().max(0)),
        &format!("DTSTAMP:{}", utc(stream.updated_at)),
        &format!("DTSTART:{}", utc(start)),
        &format!("DTEND:{}", utc(end)),
        &format!("SUMMARY:{}", escape(&stream.title)),
        &format!("DESCRIPTION:{}", escape(&description)),
        &format!("LOCATION:{}", escape(link)),
        &format!("URL:{link}"),
        "END:VEVENT",
        "END:VCALENDAR",
    ];
    Some(lines.map(fold).concat())
}

fn utc(at: OffsetDateTime) -> String {
    let at = at.to_offset(UtcOffset::UTC);
    let (year, month, day) = at.to_calendar_date();
    let (hour, minute, second) = at.to_hms();
    format!("{year:04}{:02}{day:02}T{hour:02}{minute:02}{second:02}Z", u8::from(month))
}

/// Section 3.3.11. Titles and summaries have no other control character than a line feed.
fn escape(text: &str) -> String {
    text.replace('\\', "\\\\").replace(';', "\\;").replace(',', "\\,").replace('\n', "\\n")
}

fn fold(line: &str) -> String {
    let mut folded = String::new();
    let mut len = 0;
    for c in line.chars() {
        if len + c.len_utf8() > LINE_BYTES_MAX {
            folded.push_str("\r\n ");
            len = 1;
        }
        folded.push(c);
        len += c.len_utf8();
    }
    folded + "\r\n"
}
