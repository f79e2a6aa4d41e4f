//! Reads the few lines of a session description (RFC 8866) that an RTSP client needs. All others may be malformed.

use crate::text;
use media::{Language, TrackKind};

const SECTIONS_MAX: usize = 32;
const FORMATS_MAX: usize = 16;
const PARAMETERS_LEN_MAX: usize = 8 << 10;

#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(crate) struct Format {
    pub(crate) payload_type: u8,
    /// The codec's name in upper case.
    pub(crate) name: String,
    pub(crate) rate: Option<u32>,
    pub(crate) channels: Option<u8>,
    pub(crate) parameters: String,
    /// RTP cannot express the size of a JPEG above 2,040 pixels.
    pub(crate) dimensions: Option<(u16, u16)>,
}

impl Format {
    /// `map` is the end of an `a=rtpmap` line.
    pub(crate) fn new(payload_type: u8, map: &str) -> Self {
        let mut parts = map.split('/');
        let name = parts.next().unwrap_or_default().trim().to_ascii_uppercase();
        let rate = parts.next().and_then(text::number).filter(|rate| (1..=10_000_000).contains(rate));
        let channels = parts.next().and_then(text::number).filter(|count| (1..=8).contains(count));
        Self { payload_type, name, rate, channels, ..Self::default() }
    }

    /// The format of a static payload type (RFC 3551, section 6).
    pub(crate) fn assigned(payload_type: u8) -> Option<Self> {
        let map = match payload_type {
            0 => "PCMU",
            2 => "G726-32",
            3 => "GSM",
            4 => "G723",
            8 => "PCMA",
            9 => "G722",
            10 => "L16/44100/2",
            11 => "L16/44100/1",
            14 => "MPA",
            18 => "G729",
            26 => "JPEG",
            32 => "MPV",
            33 => "MP2T",
            34 => "H263",
            _ => return None,
        };
        Some(Self::new(payload_type, map))
    }

    pub(crate) fn parameter(&self, name: &str) -> Option<&str> {
        text::field(&self.parameters, ";", name)
    }
}

#[derive(Debug, Clone)]
pub struct Media {
    pub(crate) kind: Option<TrackKind>,
    pub control: String,
    /// ONVIF marks the track of a camera's loudspeaker so, but some cameras mark all tracks.
    pub(crate) is_send_only: bool,
    pub(crate) language: Option<Language>,
    pub(crate) formats: Vec<Format>,
}

#[derive(Debug, Default)]
pub struct Description {
    pub(crate) control: String,
    pub(crate) media: Vec<Media>,
}

/// The value of each `a=name:value` line.
fn attributes<'a>(lines: &'a [&str], name: &'static str) -> impl Iterator<Item = &'a str> {
    lines.iter().filter_map(move |line| {
        let attribute = line.strip_prefix("a=")?;
        let (key, value) = attribute.split_once(':').unwrap_or((attribute, ""));
        key.trim().eq_ignore_ascii_case(name).then(|| value.trim())
    })
}

/// Attributes that start with a payload type.
fn typed<'a>(lines: &'a [&str], name: &'static str) -> impl Iterator<Item = (u8, &'a str)> {
    let all = attributes(lines, name).filter_map(|value| {
        let payload_type = text::number(value)?;
        let (_, rest) = value.split_once([' ', '\t'])?;
        Some((payload_type, rest))
    });
    all.take(FORMATS_MAX)
}

fn control(lines: &[&str]) -> String {
    attributes(lines, "control").last().unwrap_or_default().to_owned()
}

impl Description {
    pub fn parse(data: &[u8]) -> Self {
        let text = String::from_utf8_lossy(data);
        let lines: Vec<_> = std::iter::once("").chain(text::lines(&text)).collect();
        let mut sections = lines.chunk_by(|_, next| !next.starts_with("m="));
        let session = sections.next().unwrap_or_default();
        let parameters = typed(&lines, "fmtp").collect::<Vec<_>>();
        let media = sections.take(SECTIONS_MAX).map(|section| Media::parse(section, session, &parameters)).collect();
        Self { control: control(session), media }
    }
}

impl Media {
    fn parse(lines: &[&str], session: &[&str], all_parameters: &[(u8, &str)]) -> Self {
        let first = lines.first().copied().unwrap_or_default().to_ascii_lowercase();
        let kind = if first.contains("video") {
            Some(TrackKind::Video)
        } else if first.contains("audio") {
            Some(TrackKind::Audio)
        } else {
            None
        };
        let listed: Vec<u8> = first.split_whitespace().skip(3).filter_map(text::number).take(FORMATS_MAX).collect();
        let mut formats = formats(lines, &listed);
        let dimensions = dimensions(lines);
        for format in &mut formats {
            format.parameters = parameters(lines, format.payload_type, all_parameters);
            format.dimensions = dimensions;
        }
        Self {
            kind,
            control: control(lines),
            is_send_only: attributes(lines, "sendonly").next().is_some(),
            language: attributes(lines, "lang").chain(attributes(session, "lang")).find_map(Language::parse),
            formats,
        }
    }
}

/// The formats of a section, in the order of the payload types that its `m=` line has `listed`.
fn formats(lines: &[&str], listed: &[u8]) -> Vec<Format> {
    let maps = typed(lines, "rtpmap");
    let mut formats: Vec<_> = maps.map(|(payload_type, map)| Format::new(payload_type, map)).collect();
    for &payload_type in listed {
        if formats.iter().any(|format| format.payload_type == payload_type) {
            continue;
        }
        if let Some(assigned) = Format::assigned(payload_type) {
            formats.push(assigned);
        } else if let Some(misnumbered) = formats.iter().find(|format| !listed.contains(&format.payload_type)) {
            formats.push(Format { payload_type, ..misnumbered.clone() });
        }
    }
    formats.sort_by_key(|format| {
        let position = listed.iter().position(|payload_type| *payload_type == format.payload_type);
        position.unwrap_or(FORMATS_MAX)
    });
    formats
}

/// The width and height that a section gives.
fn dimensions(lines: &[&str]) -> Option<(u16, u16)> {
    let frame_sizes = typed(lines, "framesize").map(|(_, size)| size);
    let mut sizes = attributes(lines, "x-dimensions").chain(frame_sizes);
    let (width, height) = sizes.find_map(|size| size.split_once([',', '-']))?;
    Some((text::number(width)?, text::number(height)?))
}

/// Joins the `a=fmtp` lines of a payload type. `all_parameters` has those of the whole description.
fn parameters(lines: &[&str], payload_type: u8, all_parameters: &[(u8, &str)]) -> String {
    let is_own = |(other, _): &(u8, &str)| *other == payload_type;
    let own = typed(lines, "fmtp").filter(is_own);
    let mut found: Vec<_> = own.map(|(_, parameters)| parameters).collect();
    // Cameras give the line another payload type, or put it into another section.
    if found.is_empty() {
        let in_section = typed(lines, "fmtp").next();
        let elsewhere = all_parameters.iter().copied().find(is_own);
        if let Some((_, parameters)) = in_section.or(elsewhere) {
            found.push(parameters);
        }
    }
    found.join(";").chars().take(PARAMETERS_LEN_MAX).collect()
}
