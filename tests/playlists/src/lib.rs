//! Checks the text of HLS playlists. It shares no code with the edge.
//!
//! A rule's source is a section of draft-pantos-hls-rfc8216bis, or an item of Apple's HLS Authoring Specification. Keystone knowingly departs from
//! some of Apple's; docs/hls.md lists those.

mod parse;

pub use parse::{Part, Playlist, Segment};

use parse::{Attributes, attributes, date};
use std::collections::BTreeSet;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{source_section}: {rule}\n{text}")]
pub struct Violation {
    pub source_section: &'static str,
    pub rule: &'static str,
    text: String,
}

type Rule<T> = (&'static str, &'static str, T);
type Holds = fn(&Playlist) -> bool;
type HoldsForUpdate = fn(&Playlist, &Playlist) -> bool;

const MULTIVARIANT: &[Rule<Holds>] = &[
    ("4.4.1.1", "EXTM3U is the first line", starts_with_mark),
    ("4.1", "a multivariant playlist has no segments", |list| list.segments.is_empty()),
    ("4.4.6.2, Apple 9.14", "BANDWIDTH is at least AVERAGE-BANDWIDTH", |list| {
        list.variants.iter().all(|(variant, _)| {
            let [average, peak] = ["AVERAGE-BANDWIDTH", "BANDWIDTH"].map(|name| variant.get(name)?.parse::<u64>().ok());
            average.is_some() && average <= peak
        })
    }),
    ("Apple 9.1", "variants have CODECS", |list| {
        list.variants.iter().all(|(variant, _)| variant.contains_key("CODECS"))
    }),
    ("Apple 9.2", "video has a RESOLUTION", |list| {
        let is_video = |codecs: &String| ["avc1", "hvc1", "av01", "vp09"].iter().any(|name| codecs.contains(name));
        list.variants
            .iter()
            .all(|(variant, _)| variant.get("CODECS").is_some_and(is_video) == variant.contains_key("RESOLUTION"))
    }),
    ("4.4.6.2, Apple 4.4", "captions and alternative audio have a group with a LANGUAGE", |list| {
        ["CLOSED-CAPTIONS", "SUBTITLES", "AUDIO"].into_iter().all(|kind| {
            let tags = renditions(list, kind);
            let group = tags.first().and_then(|tag| tag.get("GROUP-ID"));
            tags.iter().all(|tag| tag.contains_key("LANGUAGE"))
                && list.variants.iter().all(|(variant, _)| variant.get(kind) == group)
        })
    }),
    ("4.4.6.1.1", "the renditions of a group have different names and at most one default", |list| {
        ["AUDIO", "SUBTITLES"].into_iter().all(|kind| {
            let tags = renditions(list, kind);
            let defaults = tags.iter().filter(|tag| tag.get("DEFAULT").is_some_and(|value| value == "YES"));
            defaults.count() <= 1
                && tags.iter().filter_map(|tag| tag.get("NAME")).collect::<BTreeSet<_>>().len() == tags.len()
        })
    }),
    ("4.4.6.2.1", "subtitles have a URI", |list| {
        renditions(list, "SUBTITLES").iter().all(|tag| tag.contains_key("URI"))
    }),
];

const MEDIA: &[Rule<Holds>] = &[
    ("4.4.1.1", "EXTM3U is the first line", starts_with_mark),
    ("8", "the version allows the tags that are used", |list| {
        let needed =
            [("SKIP", 9), ("MAP", 6)].into_iter().find(|(tag, _)| list.has(tag)).map_or(3, |(_, version)| version);
        matches!(list.values("VERSION"), [version] if version.parse().is_ok_and(|version: u8| version >= needed))
    }),
    ("4.4.3.1", "no segment rounds to more than the target duration", |list| {
        list.target().is_some_and(|target| list.segments.values().all(|segment| segment.duration < target + 500))
    }),
    ("4.4.4.1", "every segment has a duration", |list| complete(list).all(|segment| segment.duration > 0)),
    ("3.1.2", "fragmented MP4 has an initialization section", |list| {
        let is_mp4 =
            |segment: &&Segment| !is_webvtt(segment) && segment.uri.as_ref().is_none_or(|uri| uri.contains(".m4s"));
        list.segments.values().filter(is_mp4).all(|segment| segment.map.is_some())
    }),
    ("6.2.1", "a new initialization section follows a discontinuity", |list| {
        pairs(list).all(|(before, after)| before.map == after.map || before.discontinuity < after.discontinuity)
    }),
    ("6.2.1", "dates do not overlap", |list| {
        pairs(list).all(|(before, after)| {
            let dates = before.date.zip(after.date).filter(|_| before.discontinuity == after.discontinuity);
            dates.is_none_or(|(date, next)| next + DATE_ERROR_MAX >= date + before.duration)
        })
    }),
    ("B.1, Apple 8.4", "a live playlist has dates", |list| {
        list.has("PLAYLIST-TYPE") || list.segments.values().all(|segment| segment.is_gap || segment.date.is_some())
    }),
    ("3.1.4", "subtitles do not have the media's initialization section", |list| {
        list.segments.values().all(|segment| !is_webvtt(segment) || segment.map.is_none())
    }),
    ("4.4.5.1", "a date range has an ID and a start, in a playlist with dates", |list| {
        ranges(list).all(|range| {
            range.contains_key("ID")
                && range.get("START-DATE").and_then(|text| date(text)).is_some()
                && list.has("PROGRAM-DATE-TIME")
        })
    }),
    ("4.4.5.1", "date ranges with the same ID agree", |list| ranges_agree(list, list)),
    ("4.4.5.1.1", "a marker is a splice_info_section in hexadecimal", |list| {
        let mut markers = ranges(list).flatten().filter(|(name, _)| name.starts_with("SCTE35-"));
        markers.all(|(_, value)| {
            value.strip_prefix("0xFC").is_some_and(|rest| rest.bytes().all(|digit| digit.is_ascii_hexdigit()))
        })
    }),
    ("4.4.3.5", "a VOD playlist has ended", |list| list.values("PLAYLIST-TYPE") != ["VOD"] || list.has("ENDLIST")),
    ("4.4.3.7", "parts have a part target", |list| !list.has("PART") || list.part_target().is_some()),
    ("4.4.4.9", "a part lasts 85% to 100% of the target, unless it is independent or ends its segment", |list| {
        let target = list.part_target().unwrap_or(0);
        list.segments.values().all(|segment| {
            segment.parts.iter().enumerate().all(|(index, part)| {
                let may_be_short = part.independent || (segment.uri.is_some() && index + 1 == segment.parts.len());
                (1..=target).contains(&part.duration) && (may_be_short || part.duration * 100 >= target * 85)
            })
        })
    }),
    ("4.4.3.8, Apple 14.3", "PART-HOLD-BACK is at least three part targets", |list| {
        list.part_target().is_none_or(|target| list.seconds("SERVER-CONTROL", "PART-HOLD-BACK") >= Some(3 * target))
    }),
    ("4.4.3.8", "CAN-SKIP-UNTIL is at least six target durations", |list| {
        list.seconds("SERVER-CONTROL", "CAN-SKIP-UNTIL").is_none_or(|until| Some(until / 6) >= list.target())
    }),
    ("B.1", "a low-latency playlist supports blocking reloads", |list| {
        list.part_target().is_none() || list.attribute("SERVER-CONTROL", "CAN-BLOCK-RELOAD").is_some()
    }),
    ("4.4.5.3, B.1", "exactly the live low-latency playlists have a preload hint", |list| {
        list.segments.is_empty() || list.has("PRELOAD-HINT") == is_low_latency(list)
    }),
    ("4.4.5.4", "a rendition report has a relative URI and LAST-MSN", |list| {
        let mut reports = list.values("RENDITION-REPORT").iter().map(|report| attributes(report));
        reports
            .all(|report| report.get("URI").is_some_and(|uri| !uri.contains("://")) && report.contains_key("LAST-MSN"))
    }),
    ("Apple 8.11", "a live low-latency playlist has six segments, or three target durations of whole GOPs", |list| {
        let has_whole_gops = list.target() > Some(SHORT_TARGET) && Some(list.duration() / 3) >= list.target();
        !is_low_latency(list)
            || list.segments.is_empty()
            || list.has("SKIP")
            || complete(list).count() >= 6
            || has_whole_gops
    }),
];

const UPDATE: &[Rule<HoldsForUpdate>] = &[
    ("4.4.5.1", "a date range does not change", ranges_agree),
    ("6.2.1", "the targets do not change", |old, new| {
        (old.target(), old.part_target()) == (new.target(), new.part_target())
    }),
    ("6.2.2", "the media sequence number does not decrease", |old, new| {
        old.segments.keys().next() <= new.segments.keys().next()
    }),
    ("6.2.2", "three target durations remain when media is removed", |old, new| {
        let mut removed = old.segments.iter().filter(|(sequence, _)| !new.segments.contains_key(sequence));
        removed.all(|(_, segment)| segment.is_gap) || new.has("SKIP") || Some(new.duration() / 3) >= new.target()
    }),
    ("6.2.1", "a listed segment does not change", |old, new| {
        old.segments.iter().filter_map(|(sequence, was)| Some((was, new.segments.get(sequence)?))).all(|(was, is)| {
            (was.discontinuity, &was.map, was.date, was.is_gap) == (is.discontinuity, &is.map, is.date, is.is_gap)
                && (was.uri.is_none() || (&was.uri, was.duration) == (&is.uri, is.duration))
                && (is.parts.is_empty() || is.parts.starts_with(&was.parts))
        })
    }),
];

/// Dates follow an encoder's fast clock by a millisecond per segment, and a playlist of whole GOPs joins several.
const DATE_ERROR_MAX: i64 = 15;
const SHORT_TARGET: i64 = 2_000;

fn starts_with_mark(list: &Playlist) -> bool {
    list.text.starts_with("#EXTM3U\n")
}

/// The attributes of the `EXT-X-MEDIA` tags of one type.
fn renditions(list: &Playlist, kind: &str) -> Vec<Attributes> {
    list.values("MEDIA")
        .iter()
        .map(|tag| attributes(tag))
        .filter(|tag| tag.get("TYPE").is_some_and(|own| own == kind))
        .collect()
}

fn is_webvtt(segment: &Segment) -> bool {
    segment.uri.iter().chain(segment.parts.iter().map(|part| &part.uri)).any(|uri| uri.contains(".vtt"))
}

fn ranges(list: &Playlist) -> impl Iterator<Item = Attributes> {
    list.values("DATERANGE").iter().map(|tag| attributes(tag))
}

fn ranges_agree(old: &Playlist, new: &Playlist) -> bool {
    ranges(old).all(|was| {
        let mut same = ranges(new).filter(|is| is.get("ID") == was.get("ID")).flatten();
        same.all(|(name, value)| was.get(&name).is_none_or(|known| *known == value))
    })
}

fn is_low_latency(list: &Playlist) -> bool {
    list.part_target().is_some() && !list.has("ENDLIST")
}

fn complete(list: &Playlist) -> impl Iterator<Item = &Segment> {
    list.segments.values().filter(|segment| segment.uri.is_some())
}

fn pairs(list: &Playlist) -> impl Iterator<Item = (&Segment, &Segment)> {
    list.segments.values().zip(list.segments.values().skip(1))
}

fn apply<T>(rules: &[Rule<T>], list: &Playlist, holds: impl Fn(&T) -> bool) -> Result<(), Violation> {
    let broken = rules.iter().find(|(.., check)| !holds(check));
    broken.map_or(Ok(()), |&(source_section, rule, _)| Err(Violation { source_section, rule, text: list.text.clone() }))
}

/// Checks a multivariant or media playlist.
pub fn check(text: &str) -> Result<Playlist, Violation> {
    let list = Playlist::parse(text);
    apply(if list.variants.is_empty() { MEDIA } else { MULTIVARIANT }, &list, |holds| holds(&list)).map(|()| list)
}

/// Checks that `new` may follow `old` at one URL.
pub fn check_update(old: &Playlist, new: &Playlist) -> Result<(), Violation> {
    apply(UPDATE, new, |holds| holds(old, new))
}

/// Checks that the media playlist at `uri` reports the other variants.
pub fn check_reports(multivariant: &Playlist, uri: &str, media: &Playlist) -> Result<(), Violation> {
    let reported: Vec<_> =
        media.values("RENDITION-REPORT").iter().filter_map(|report| attributes(report).remove("URI")).collect();
    let others = multivariant.variants.iter().map(|(_, other)| other).filter(|other| *other != uri);
    let rule = ("B.1, Apple 14.1", "a low-latency playlist reports every other variant", reported.iter().eq(others));
    apply(&[rule], media, |holds| *holds || !is_low_latency(media))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn valid() -> String {
        "#EXTM3U\n#EXT-X-VERSION:9\n#EXT-X-TARGETDURATION:2\n#EXT-X-MEDIA-SEQUENCE:4\n#EXT-X-PART-INF:PART-TARGET=1.0\n\
         #EXT-X-SERVER-CONTROL:CAN-BLOCK-RELOAD=YES,PART-HOLD-BACK=3.0,CAN-SKIP-UNTIL=12\n#EXT-X-MAP:URI=\"i\"\n"
            .to_owned()
            + "#EXT-X-DATERANGE:ID=\"1\",START-DATE=\"2027-01-01T00:00:01Z\",SCTE35-OUT=0xFC30\n"
            + &"#EXT-X-GAP\n#EXTINF:2,\ngap\n".repeat(5)
            + "#EXT-X-PROGRAM-DATE-TIME:2027-01-01T00:00:00Z\n#EXTINF:2.4,\na.m4s\n\
               #EXT-X-PROGRAM-DATE-TIME:2027-01-01T00:00:02.4Z\n#EXT-X-PART:DURATION=0.9,URI=\"p\"\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"q\"\n"
    }

    #[test]
    fn each_fault_breaks_its_rule() {
        let old = check(&valid()).unwrap();
        for (right, wrong, section) in [
            ("#EXTM3U\n", "", "4.4.1.1"),
            ("VERSION:9", "VERSION:5", "8"),
            ("EXTINF:2.4", "EXTINF:2.5", "4.4.3.1"),
            ("#EXT-X-MAP:URI=\"i\"\n", "", "3.1.2"),
            ("02.4Z", "02.3Z", "6.2.1"),
            ("DURATION=0.9", "DURATION=0.8", "4.4.4.9"),
            ("BACK=3.0", "BACK=2.9", "4.4.3.8, Apple 14.3"),
            ("UNTIL=12", "UNTIL=11", "4.4.3.8"),
            ("URI=\"q\"\n", "URI=\"q\"\n#EXT-X-ENDLIST\n", "4.4.5.3, B.1"),
            ("#EXT-X-GAP\n#EXTINF:2,\ngap\n", "", "Apple 8.11"),
            ("START-DATE", "END-DATE", "4.4.5.1"),
            ("00:01Z", "00:02Z", "4.4.5.1"),
            ("0xFC30", "/DA=", "4.4.5.1.1"),
            ("a.m4s", "a.vtt", "3.1.4"),
            ("SEQUENCE:4", "SEQUENCE:3", "6.2.2"),
            ("a.m4s", "b.m4s", "6.2.1"),
        ] {
            let result = check(&valid().replacen(right, wrong, 1)).and_then(|new| check_update(&old, &new));
            assert_eq!(result.map_err(|violation| violation.source_section), Err(section), "{wrong}");
        }
    }
}
