//! Timestamps in requests, for `#[serde(with)]`: RFC 3339, and the unambiguous forms of `date`, `strftime` and PostgreSQL.

use serde::{Deserialize as _, Deserializer, de::Error as _};
use time::{OffsetDateTime, UtcOffset, format_description::well_known::Rfc3339};

pub use time::serde::rfc3339::serialize;

const FORMAT_RULE: &str = "must be a date like 2026-12-01, or a time with its zone like 2026-12-01T18:00:00+01:00";
const RANGE_RULE: &str = "must be within the years 1 to 9999 in UTC, like 2026-12-01T18:00:00Z";
const LEN_MAX: usize = 100;
/// Unix seconds from 2001 to 2286. Other numbers may be dates or milliseconds.
const UNIX_DIGITS: usize = 10;
const MONTHS: &str = "JANUARY FEBRUARY MARCH APRIL MAY JUNE JULY AUGUST SEPTEMBER OCTOBER NOVEMBER DECEMBER";
const WEEKDAYS: &str = "MONDAY TUESDAY WEDNESDAY THURSDAY FRIDAY SATURDAY SUNDAY";
/// Abbreviations with one meaning in the time zone database. CST, CDT, IST and PST each have several.
const ZONES: &str = "\
    Z=+00 UT=+00 UTC=+00 GMT=+00 WET=+00 WEST=+01 BST=+01 CET=+01 CEST=+02 EET=+02 EEST=+03 MSK=+03 IDT=+03 \
    WAT=+01 CAT=+02 SAST=+02 EAT=+03 PKT=+05 WIB=+07 WITA=+08 WIT=+09 HKT=+08 JST=+09 KST=+09 \
    AWST=+08 ACST=+0930 ACDT=+1030 AEST=+10 AEDT=+11 NZST=+12 NZDT=+13 \
    NST=-0330 NDT=-0230 AST=-04 ADT=-03 EST=-05 EDT=-04 MST=-07 MDT=-06 PDT=-07 AKST=-09 AKDT=-08 HST=-10";
const ZONE_RULE: &str = "must give its zone as an offset like -06:00, because the abbreviation is ambiguous or unknown";

/// Parses a timestamp into UTC. A date alone is midnight UTC, and seconds are optional.
pub fn parse(text: &str) -> Result<OffsetDateTime, &'static str> {
    let text = Some(text.trim()).filter(|text| text.len() <= LEN_MAX).ok_or(FORMAT_RULE)?.to_ascii_uppercase();
    let parsed = match unix(&text) {
        Some(parsed) => parsed,
        None => Fields::read(&text).ok_or(FORMAT_RULE)?.instant()?,
    };
    parsed.checked_to_offset(UtcOffset::UTC).filter(|utc| (1..=9999).contains(&utc.year())).ok_or(RANGE_RULE)
}

fn unix(text: &str) -> Option<OffsetDateTime> {
    let number = text.strip_prefix('@').unwrap_or(text);
    let (seconds, fraction) = number.split_once('.').unwrap_or((number, "0"));
    if !is_number(seconds) || !is_number(fraction) || seconds.len() != UNIX_DIGITS {
        return None;
    }
    OffsetDateTime::from_unix_timestamp_nanos(format!("{seconds}{fraction:0<9.9}").parse().ok()?).ok()
}

/// What the words of a timestamp say. Their order depends on the program and its locale.
#[derive(Default)]
struct Fields<'a> {
    weekday: Option<u8>,
    year: Option<&'a str>,
    month: Option<u8>,
    day: Option<&'a str>,
    clock: Option<&'a str>,
    is_afternoon: Option<bool>,
    offset: Option<String>,
    zone: Option<&'a str>,
}

impl<'a> Fields<'a> {
    fn read(text: &'a str) -> Option<Self> {
        let mut fields = Self::default();
        for word in text.split_whitespace() {
            fields.read_word(word.trim_end_matches(','))?;
        }
        Some(fields)
    }

    fn read_word(&mut self, word: &'a str) -> Option<()> {
        if word.starts_with(|letter: char| letter.is_ascii_alphabetic()) {
            return self.read_name(word);
        }
        // An unescaped `+` in a query string arrives as a space. No offset is as large as a year.
        if self.clock.is_some() && (word < "15" || word.contains(':')) {
            return set(&mut self.offset, offset(word)?);
        }
        if let Some((date, clock)) = word.split_once('T').filter(|(date, _)| !date.contains(':')) {
            self.read_date(date)?;
            return self.read_clock(clock);
        }
        match word.len() {
            _ if word.contains(':') => self.read_clock(word),
            1 | 2 => set(&mut self.day, word),
            4 => set(&mut self.year, word),
            _ => self.read_date(word),
        }
    }

    fn read_name(&mut self, word: &'a str) -> Option<()> {
        let number = |names: &'static str| {
            (1..=12).zip(names.split(' ')).find(|(_, name)| word.len() >= 3 && name.starts_with(word))
        };
        match (number(MONTHS), number(WEEKDAYS), word) {
            (Some((month, _)), ..) => set(&mut self.month, month),
            (_, Some((weekday, _)), _) => set(&mut self.weekday, weekday),
            (.., "AM" | "PM") => set(&mut self.is_afternoon, word == "PM"),
            _ if matches!(word.len(), 1 | 3 | 4) || word == "UT" => set(&mut self.zone, word),
            _ => None,
        }
    }

    /// Only dates with dots may start with the day. `01/02/2026` is read as the year `01` and refused later, which is
    /// intended: countries disagree on which number is the month.
    fn read_date(&mut self, word: &'a str) -> Option<()> {
        let [year, month, day] = match *word.split(['-', '/', '.']).collect::<Vec<_>>() {
            [day, month, year] if word.contains('.') && year.len() == 4 => [year, month, day],
            [year, month, day] => [year, month, day],
            [digits] if digits.len() == 8 => [digits.get(..4)?, digits.get(4..6)?, digits.get(6..)?],
            _ => return None,
        };
        set(&mut self.year, year)?;
        set(&mut self.month, month.parse().ok()?)?;
        set(&mut self.day, day)
    }

    fn read_clock(&mut self, word: &'a str) -> Option<()> {
        let zone = word.trim_start_matches(|letter: char| letter.is_ascii_digit() || ":.,".contains(letter));
        set(&mut self.clock, word.strip_suffix(zone)?)?;
        if zone.is_empty() { Some(()) } else { self.read_word(zone) }
    }

    fn instant(self) -> Result<OffsetDateTime, &'static str> {
        let local = self.local().ok_or(FORMAT_RULE)?;
        let named = ZONES.split(' ').find_map(|entry| offset(entry.strip_prefix(self.zone?)?.strip_prefix('=')?));
        let offset = match (self.offset, named) {
            (Some(offset), Some(named)) if offset != named => return Err(FORMAT_RULE),
            (Some(offset), _) | (None, Some(offset)) => offset,
            (None, None) if self.zone.is_some() => return Err(ZONE_RULE),
            (None, None) if self.clock.is_some() => return Err(FORMAT_RULE),
            (None, None) => "Z".to_owned(),
        };
        let parsed = OffsetDateTime::parse(&format!("{local}{offset}"), &Rfc3339).ok();
        parsed.filter(|at| self.weekday.is_none_or(|day| day == at.weekday().number_from_monday())).ok_or(FORMAT_RULE)
    }

    /// RFC 3339 without the offset.
    fn local(&self) -> Option<String> {
        let clock = self.clock.unwrap_or("00:00");
        let (clock, fraction) = clock.split_once(['.', ',']).unwrap_or((clock, "0"));
        let [hour, minute, second] = match *pairs(clock)? {
            [hour] if fraction == "0" => [hour, "00", "00"],
            [hour, minute] if fraction == "0" => [hour, minute, "00"],
            [hour, minute, second] => [hour, minute, second],
            _ => return None,
        };
        let hour = match (hour.parse::<u8>().ok()?, self.is_afternoon) {
            (12, Some(false)) => 0,
            (hour @ 1..12, Some(true)) => hour.saturating_add(12),
            (hour, None) | (hour @ 1..=12, Some(_)) => hour,
            _ => return None,
        };
        Some(format!("{}-{:02}-{:0>2}T{hour:02}:{minute}:{second}.{fraction}", self.year?, self.month?, self.day?))
    }
}

/// `None` if the field was given before.
fn set<T>(field: &mut Option<T>, value: T) -> Option<()> {
    field.replace(value).is_none().then_some(())
}

fn is_number(text: &str) -> bool {
    !text.is_empty() && text.bytes().all(|byte| byte.is_ascii_digit())
}

/// The numbers of `18:30` or `1830`.
fn pairs(text: &str) -> Option<Vec<&str>> {
    if text.contains(':') {
        return Some(text.split(':').collect());
    }
    text.as_bytes().chunks(2).map(|pair| str::from_utf8(pair).ok()).collect()
}

/// `+01`, `+0100` and `+01:00:00` as `+01:00`.
fn offset(word: &str) -> Option<String> {
    let sign = if word.starts_with('-') { '-' } else { '+' };
    match *pairs(word.strip_prefix(sign).unwrap_or(word))? {
        [hours] => Some(format!("{sign}{hours}:00")),
        [hours, minutes] | [hours, minutes, "00"] => Some(format!("{sign}{hours}:{minutes}")),
        _ => None,
    }
}

pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<OffsetDateTime, D::Error> {
    parse(&String::deserialize(from)?).map_err(D::Error::custom)
}

/// The same for an optional field.
pub mod option {
    use serde::{Deserialize as _, Deserializer, de::Error as _};
    use time::OffsetDateTime;

    pub use time::serde::rfc3339::option::serialize;

    pub fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Option<OffsetDateTime>, D::Error> {
        Option::<String>::deserialize(from)?.as_deref().map(super::parse).transpose().map_err(D::Error::custom)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_spelling_gives_the_same_instant() {
        let expected = OffsetDateTime::parse("2026-12-01T17:00:00Z", &Rfc3339).unwrap();
        for text in [
            "2026-12-01t17:00z",
            "2026-12-01T18:00:00+0100",
            "2026-12-01T18:00:00 0100",
            "2026-12-01T18:00 01:00",
            "2026-12-01T18:00:00,000000000+01:00",
            "2026-12-01T18+01:00",
            "2026-12-01 18:00:00+01",
            "2026-12-01 13:30:00.000000-03:30",
            "2026-12-01 18:00:00 +01:00:00",
            "2026-12-01 17:00:00UTC\n",
            "2026-12-01 11:00:00 -0600 CST",
            "2026/12/02 02:00:00 JST",
            "01.12.2026 18:00:00.00 CET",
            "20261201T170000Z",
            "Tue Dec  1 18:00:00 CET 2026",
            "Tue Dec  1 12:00:00 PM EST 2026",
            "Wed Dec  2 12:00:00 AM +07 2026",
            "Tue Dec  1 22:45:00  0545 2026",
            "Tue 01 Dec 2026 05:00:00 PM UTC",
            "Tue Dec 01 18:00:00 2026 CET",
            "Tue, 01 Dec 2026 18:00:00 +0100",
            "1796144400",
            "@1796144400.000",
        ] {
            assert_eq!(parse(text), Ok(expected), "{text}");
        }
        assert_eq!(parse("2026-12-01"), parse("2026-12-01T00:00:00Z"));
        assert_eq!(parse("2026-12-01 18:00:00.25+01").unwrap().millisecond(), 250);
    }

    #[test]
    fn nothing_is_guessed() {
        for text in [
            "",
            "now",
            "2026-02-30",
            "2026-12-01 01:00",
            "2026-12-01T18:00:00",
            "2026-12-01T18:00.5Z",
            "2026-12-01T18:00+1",
            "2026-12-01T18:00+01 +02",
            "2026-12-01 18:00 UTC +01",
            "2026-12-01 18:00 PM UTC",
            "2026-12-01 18:00:00+01 BC",
            "12/01/2026 18:00:00 CET",
            "Tue Dec  1 18:00:00 2026",
            "Mon Dec  1 18:00:00 UTC 2026",
            "1796144400000",
        ] {
            assert_eq!(parse(text), Err(FORMAT_RULE), "{text}");
        }
        assert_eq!(parse("Tue Dec  1 18:00:00 IST 2026"), Err(ZONE_RULE));
        assert_eq!(parse("9999-12-31 23:00:00-05"), Err(RANGE_RULE));
    }
}
