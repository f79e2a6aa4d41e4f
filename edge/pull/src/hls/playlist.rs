//! Parses another server's HLS playlists. It reads only the tags that a client needs, and ignores unknown and malformed ones.

use crate::{AUDIO_TRACKS_MAX, text};
use media::Language;
use std::{sync::Arc, time::Duration};

/// The best variant up to this bandwidth comes first.
const BANDWIDTH_MAX: u64 = 20_000_000;
const VARIANTS_MAX: usize = 8;
const SEGMENTS_MAX: usize = 100_000;
const DURATION_MAX: Duration = Duration::from_secs(3_600);

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Key {
    Aes128 {
        uri: String,
        iv: Option<u128>,
    },
    /// SAMPLE-AES or DRM.
    Unsupported,
}

/// A segment or an initialization section.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Resource {
    pub uri: String,
    /// The offset and the length.
    pub range: Option<(u64, u64)>,
    pub key: Option<Arc<Key>>,
}

#[derive(Debug, Clone, Default)]
pub struct Segment {
    pub number: u64,
    pub duration: Duration,
    pub media: Resource,
    pub init: Option<Arc<Resource>>,
    pub is_discontinuous: bool,
    pub is_gap: bool,
}

#[derive(Debug, Clone, Default)]
pub struct MediaPlaylist {
    pub target_duration: Duration,
    pub segments: Vec<Segment>,
    pub has_ended: bool,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Rendition {
    /// `None` if the audio is in the variant's own segments.
    pub uri: Option<String>,
    pub language: Option<Language>,
}

#[derive(Debug, Clone)]
pub struct Variant {
    pub uri: String,
    /// The default comes first.
    pub audio: Vec<Rendition>,
}

#[derive(Debug)]
pub enum Playlist {
    Media(MediaPlaylist),
    /// In the order of preference.
    Multivariant(Vec<Variant>),
}

fn attribute<'a>(list: &'a str, name: &str) -> Option<&'a str> {
    text::field(list, ",", name)
}

fn seconds(text: &str) -> Duration {
    let number = text.trim().split([',', ' ']).next().unwrap_or_default();
    let Ok(seconds) = number.parse() else { return Duration::ZERO };
    let duration = Duration::try_from_secs_f64(seconds).unwrap_or_default();
    duration.min(DURATION_MAX)
}

fn range(text: &str, default_offset: u64) -> Option<(u64, u64)> {
    let offset = match text.split_once('@') {
        Some((_, offset)) => text::number(offset).unwrap_or(default_offset),
        None => default_offset,
    };
    let len = text::number(text)?;
    Some((offset, len))
}

/// Each line's tag and value. A URI has no tag.
fn tags(text: &str) -> impl Iterator<Item = (&str, &str)> {
    text::lines(text).map(|line| {
        if !line.starts_with('#') {
            return ("", line);
        }
        line.split_once(':').unwrap_or((line, ""))
    })
}

impl Playlist {
    pub fn parse(data: &[u8]) -> Option<Self> {
        let text = String::from_utf8_lossy(data);
        let text = text.trim_start_matches('\u{feff}').trim_start();
        if !text.starts_with("#EXT") {
            return None;
        }
        let variants = variants(text);
        if variants.is_empty() {
            return MediaPlaylist::parse(text).map(Self::Media);
        }
        Some(Self::Multivariant(variants))
    }
}

impl MediaPlaylist {
    fn parse(text: &str) -> Option<Self> {
        let mut playlist = Self::default();
        let mut next = Segment::default();
        let mut first_number = 0_u64;
        let mut range_end = 0;
        let mut key = None;
        let mut init = None;
        let mut has_new_key = false;
        for (tag, value) in tags(text) {
            match tag {
                "#EXT-X-TARGETDURATION" => playlist.target_duration = seconds(value),
                "#EXT-X-MEDIA-SEQUENCE" if playlist.segments.is_empty() => {
                    first_number = text::number(value).unwrap_or(0)
                }
                "#EXT-X-ENDLIST" => playlist.has_ended = true,
                "#EXTINF" => next.duration = seconds(value),
                "#EXT-X-DISCONTINUITY" => next.is_discontinuous = true,
                "#EXT-X-GAP" => next.is_gap = true,
                "#EXT-X-BYTERANGE" => next.media.range = range(value, range_end),
                "#EXT-X-KEY" => match Key::parse(value) {
                    // This tag repeats the previous key in another format.
                    Some(Key::Unsupported) if has_new_key => {}
                    new => {
                        has_new_key = new.is_some();
                        key = new.map(Arc::new);
                    }
                },
                "#EXT-X-MAP" => {
                    let range = attribute(value, "BYTERANGE").and_then(|text| range(text, 0));
                    init = attribute(value, "URI")
                        .map(|uri| Arc::new(Resource { uri: uri.to_owned(), range, key: key.clone() }));
                }
                "" if playlist.segments.len() == SEGMENTS_MAX => return None,
                "" => {
                    range_end = next.media.range.map_or(0, |(offset, len)| offset.saturating_add(len));
                    next.media.uri = value.to_owned();
                    next.media.key = key.clone();
                    next.init = init.clone();
                    has_new_key = false;
                    next.number = first_number.saturating_add(playlist.segments.len() as u64);
                    playlist.segments.push(std::mem::take(&mut next));
                }
                _ => {}
            }
        }
        // The tag can be missing, or far from the truth.
        let longest = playlist.segments.iter().map(|segment| segment.duration).max();
        if let Some(longest) = longest
            && !longest.is_zero()
        {
            playlist.target_duration = longest;
        }
        Some(playlist)
    }
}

impl Key {
    fn parse(list: &str) -> Option<Self> {
        let iv = attribute(list, "IV").and_then(parse_iv);
        let method = attribute(list, "METHOD")?.to_uppercase();
        let format = attribute(list, "KEYFORMAT");
        let uri = attribute(list, "URI");
        match (method.as_str(), format, uri) {
            ("NONE", ..) => None,
            ("AES-128", None | Some("identity"), Some(uri)) => Some(Self::Aes128 { uri: uri.to_owned(), iv }),
            _ => Some(Self::Unsupported),
        }
    }
}

fn parse_iv(text: &str) -> Option<u128> {
    let text = text.to_lowercase();
    u128::from_str_radix(text.trim_start_matches("0x"), 16).ok()
}

/// Orders variants by its fields in turn. The least is preferred.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Rank {
    lacks_video: bool,
    exceeds_limit: bool,
    distance_from_limit: u64,
}

impl Rank {
    /// `list` has the attributes of an `EXT-X-STREAM-INF` tag.
    fn of(list: &str) -> Self {
        let codecs = attribute(list, "CODECS");
        let bandwidth: u64 = attribute(list, "BANDWIDTH").and_then(text::number).unwrap_or(0);
        Self {
            lacks_video: codecs.is_some_and(|codecs| codecs.split(',').all(is_audio_codec)),
            exceeds_limit: bandwidth > BANDWIDTH_MAX,
            distance_from_limit: bandwidth.abs_diff(BANDWIDTH_MAX),
        }
    }
}

fn is_audio_codec(codec: &str) -> bool {
    ["mp4a", "ac-3", "ec-3", "opus"].iter().any(|name| codec.trim().starts_with(name))
}

impl Variant {
    /// `list` has the attributes of its `EXT-X-STREAM-INF` tag, and `audio` those of each audio rendition in the playlist.
    fn parse(list: &str, uri: &str, audio: &[&str]) -> Self {
        let group = attribute(list, "AUDIO");
        let in_group = audio.iter().filter(|list| attribute(list, "GROUP-ID") == group);
        let renditions = in_group.map(|list| Rendition {
            uri: attribute(list, "URI").filter(|own| *own != uri).map(str::to_owned),
            language: attribute(list, "LANGUAGE").and_then(Language::parse),
        });
        Self { uri: uri.to_owned(), audio: renditions.take(AUDIO_TRACKS_MAX).collect() }
    }
}

fn variants(text: &str) -> Vec<Variant> {
    let mut variants = Vec::new();
    let mut audio = Vec::new();
    let mut pending = None;
    for (tag, value) in tags(text) {
        match tag {
            "#EXT-X-STREAM-INF" => pending = Some(value),
            "#EXT-X-MEDIA" if attribute(value, "TYPE") == Some("AUDIO") => audio.push(value),
            "" => {
                if let Some(list) = pending.take() {
                    variants.push((list, value));
                }
            }
            _ => {}
        }
    }
    audio.sort_by_cached_key(|list| attribute(list, "DEFAULT") != Some("YES"));
    variants.sort_by_cached_key(|(list, _)| Rank::of(list));
    let best = variants.into_iter().take(VARIANTS_MAX);
    best.map(|(list, uri)| Variant::parse(list, uri, &audio)).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_best_variant_within_the_limit_comes_first_with_its_default_audio() {
        let variants = variants(
            "#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=a,URI=\"de,1\"\n#EXT-X-MEDIA:TYPE=AUDIO, GROUP-ID=\"a\",DEFAULT=YES,URI=\"en\"\n\
             #EXT-X-STREAM-INF:BANDWIDTH=9000000,CODECS=\"mp4a.40.2\"\nradio\n#EXT-X-STREAM-INF:PROGRAM-ID=1\nlow\n\
             #EXT-X-STREAM-INF:BANDWIDTH=5000000.5,AUDIO=\"a\"\n# comment\nhigh\n#EXT-X-STREAM-INF:BANDWIDTH=21000000\nhuge",
        );
        assert_eq!(variants.iter().map(|it| &it.uri).collect::<Vec<_>>(), ["high", "low", "huge", "radio"]);
        assert_eq!(variants[0].audio.iter().flat_map(|it| &it.uri).collect::<Vec<_>>(), ["en", "de,1"]);
    }

    #[test]
    fn a_key_applies_until_the_next_one() {
        let text = "#EXT-X-KEY:METHOD=AES-128,URI=\"k\",IV=0X1F\n#EXT-X-KEY:METHOD=AES-128,URI=\"d\",KEYFORMAT=\"drm\"\na\nb\n\
                    #EXT-X-KEY:METHOD=NONE\nc\n#EXT-X-KEY:METHOD=SAMPLE-AES,URI=\"k\"\nd";
        let keys: Vec<_> =
            MediaPlaylist::parse(text).unwrap().segments.iter().map(|it| it.media.key.as_deref().cloned()).collect();
        let key = Some(Key::Aes128 { uri: "k".into(), iv: Some(31) });
        assert_eq!(keys, [key.clone(), key, None, Some(Key::Unsupported)]);
    }
}
