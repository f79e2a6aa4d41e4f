//! Reads a playlist. Durations and dates are in milliseconds, and what is malformed counts as absent.

use std::collections::BTreeMap;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

pub(crate) type Attributes = BTreeMap<String, String>;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub duration: i64,
    pub uri: String,
    pub independent: bool,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Segment {
    /// Its discontinuity sequence number.
    pub discontinuity: u64,
    pub map: Option<String>,
    pub date: Option<i64>,
    pub parts: Vec<Part>,
    pub duration: i64,
    pub is_gap: bool,
    /// `None` while it is open.
    pub uri: Option<String>,
}

#[derive(Debug, Clone, Default)]
pub struct Playlist {
    pub(crate) text: String,
    /// The values of each tag, by its name without `#EXT-X-`.
    tags: BTreeMap<String, Vec<String>>,
    /// By media sequence number.
    pub segments: BTreeMap<u64, Segment>,
    /// The variants' attributes and URIs.
    pub variants: Vec<(Attributes, String)>,
}

impl Playlist {
    pub fn parse(text: &str) -> Self {
        let mut playlist = Self { text: text.to_owned(), ..Self::default() };
        let mut next = Segment::default();
        let mut sequence = 0;
        let mut variant = None;
        for line in text.lines().filter(|line| !line.is_empty()) {
            let Some(tag) = line.strip_prefix('#') else {
                if let Some(attributes) = variant.take() {
                    playlist.variants.push((attributes, line.to_owned()));
                    continue;
                }
                let following =
                    Segment { discontinuity: next.discontinuity, map: next.map.clone(), ..Segment::default() };
                let segment = std::mem::replace(&mut next, following);
                playlist.segments.insert(sequence, Segment { uri: Some(line.to_owned()), ..segment });
                sequence += 1;
                continue;
            };
            let (name, value) = tag.split_once(':').unwrap_or((tag, ""));
            let name = name.trim_start_matches("EXT-X-");
            let mut list = attributes(value);
            match name {
                "MEDIA-SEQUENCE" => sequence = value.parse().unwrap_or(0),
                "SKIP" => sequence += list.get("SKIPPED-SEGMENTS").and_then(|count| count.parse().ok()).unwrap_or(0),
                "DISCONTINUITY-SEQUENCE" => next.discontinuity = value.parse().unwrap_or(0),
                "DISCONTINUITY" => next.discontinuity += 1,
                "MAP" => next.map = list.remove("URI"),
                "GAP" => next.is_gap = true,
                "PROGRAM-DATE-TIME" => next.date = date(value),
                "PART" => next.parts.push(Part {
                    duration: list.get("DURATION").and_then(|text| millis(text)).unwrap_or(0),
                    independent: list.contains_key("INDEPENDENT"),
                    uri: list.remove("URI").unwrap_or_default(),
                }),
                "EXTINF" => next.duration = value.split(',').next().and_then(millis).unwrap_or(0),
                "STREAM-INF" => variant = Some(list),
                _ => {}
            }
            playlist.tags.entry(name.to_owned()).or_default().push(value.to_owned());
        }
        playlist.segments.extend((!next.parts.is_empty()).then_some((sequence, next)));
        playlist
    }

    pub fn has(&self, tag: &str) -> bool {
        self.tags.contains_key(tag)
    }

    pub fn values(&self, tag: &str) -> &[String] {
        self.tags.get(tag).map_or(&[], Vec::as_slice)
    }

    /// An attribute of the first such tag.
    pub fn attribute(&self, tag: &str, name: &str) -> Option<String> {
        attributes(self.values(tag).first()?).remove(name)
    }

    pub(crate) fn seconds(&self, tag: &str, name: &str) -> Option<i64> {
        millis(&self.attribute(tag, name)?)
    }

    pub fn target(&self) -> Option<i64> {
        self.values("TARGETDURATION").first()?.parse::<i64>().ok().map(|seconds| seconds * 1_000)
    }

    pub fn part_target(&self) -> Option<i64> {
        self.seconds("PART-INF", "PART-TARGET")
    }

    pub(crate) fn duration(&self) -> i64 {
        self.segments.values().map(|segment| segment.duration).sum()
    }
}

pub(crate) fn attributes(list: &str) -> Attributes {
    let mut is_quoted = false;
    let pairs = list.split(|character| {
        is_quoted ^= character == '"';
        character == ',' && !is_quoted
    });
    pairs
        .filter_map(|pair| pair.split_once('='))
        .map(|(name, value)| (name.into(), value.trim_matches('"').into()))
        .collect()
}

fn millis(seconds: &str) -> Option<i64> {
    let (whole, fraction) = seconds.split_once('.').unwrap_or((seconds, ""));
    format!("{whole}{fraction:0<3.3}").parse().ok()
}

pub(crate) fn date(text: &str) -> Option<i64> {
    (OffsetDateTime::parse(text, &Rfc3339).ok()?.unix_timestamp_nanos() / 1_000_000).try_into().ok()
}
