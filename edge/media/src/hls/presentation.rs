//! The tracks of a live stream or recording, as a multivariant playlist describes them.

use super::Variant;
use crate::{
    Language,
    format::cmaf::{Format, Init, Selection},
};
use mp4_atom::Codec as Entry;
use std::collections::BTreeMap;

/// High profile at level 4.2, which covers 1080p60.
const COPY_CODEC: &str = "avc1.64002a";
const GROUP: &str = "audio";

/// The `audio` parameter of a playlist.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AudioRequest {
    All,
    Index(u8),
    Language(Language),
}

impl AudioRequest {
    pub fn parse(text: &str) -> Option<Self> {
        if text == "all" {
            return Some(Self::All);
        }
        if let Ok(index) = text.parse() {
            return Some(Self::Index(index));
        }
        Language::parse(text).map(Self::Language)
    }
}

#[derive(Debug)]
pub struct Presentation<'a> {
    inits: Vec<&'a Init>,
    /// The newest format of each index.
    audio: BTreeMap<u8, &'a Format>,
    pub(super) size: Option<(u32, u32)>,
}

impl<'a> Presentation<'a> {
    pub fn new(inits: impl IntoIterator<Item = &'a Init>) -> Self {
        let inits: Vec<_> = inits.into_iter().collect();
        let size = inits.iter().filter_map(|init| init.tracks.video.as_ref()?.format.display_size()).max();
        let audio = inits.iter().flat_map(|init| init.audio()).collect();
        Self { inits, audio, size: size.map(|(width, height)| (width.into(), height.into())) }
    }

    /// The tracks to serve for an `audio` parameter.
    ///
    /// A requested track is muxed with the video, and the main track stands in if it does not exist. Without a request
    /// for one track, several audio tracks form a group.
    pub fn select(&self, audio: Option<AudioRequest>) -> Selection {
        if self.audio.keys().all(|index| *index == 0) {
            return Selection::Stored;
        }
        let index = match audio {
            None | Some(AudioRequest::All) if self.size.is_some() => return Selection::Video,
            None | Some(AudioRequest::All) => return Selection::Audio(0),
            Some(AudioRequest::Index(index)) if self.audio.contains_key(&index) => index,
            Some(AudioRequest::Index(_)) => 0,
            Some(AudioRequest::Language(wanted)) => self.find_language(wanted).unwrap_or(0),
        };
        Selection::Muxed(index)
    }

    /// The index of the first audio track in exactly this language, or else of the first with the same primary subtag.
    fn find_language(&self, wanted: Language) -> Option<u8> {
        let is_related = |format: &Format| format.language.is_some_and(|own| own.primary() == wanted.primary());
        let related = self.audio.iter().filter(|(_, format)| is_related(format));
        let (index, _) = related.min_by_key(|(_, format)| format.language != Some(wanted))?;
        Some(*index)
    }

    /// The `EXT-X-MEDIA` tags that variants of these tracks need.
    pub fn audio_group(&self, tracks: Selection, uri: impl Fn(Variant) -> String) -> String {
        if !tracks.is_demuxed() {
            return String::new();
        }
        let numbered = self.audio.iter().enumerate();
        numbered.map(|(position, (index, format))| self.audio_tag(position, *index, format, &uri)).collect()
    }

    /// The `EXT-X-MEDIA` tag of the track with `index`, which has `position` in the group.
    fn audio_tag(&self, position: usize, index: u8, format: &Format, uri: impl Fn(Variant) -> String) -> String {
        // Names must differ, and so must the languages of the tracks that are selected automatically.
        let is_first = self.audio.values().take(position).all(|other| other.language != format.language);
        let language = format.language.as_ref().map(Language::as_str);
        let name = match language {
            Some(language) if is_first => language.to_owned(),
            other => format!("{} {}", other.unwrap_or("Audio"), u16::from(index) + 1),
        };
        let default = if position == 0 { "YES" } else { "NO" };
        let automatic = if is_first { "YES" } else { "NO" };
        let channels = if let Entry::Mp4a(entry) = &format.entry { entry.audio.channel_count } else { 2 };
        format!(
            "#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"{GROUP}\",NAME=\"{name}\",LANGUAGE=\"{}\",DEFAULT={default},\
             AUTOSELECT={automatic},CHANNELS=\"{channels}\",URI=\"{}\"\n",
            language.unwrap_or("und"),
            uri(Variant::audio(index))
        )
    }

    /// The `VIDEO-RANGE` of a variant that has HDR video. Mixed content is named after PQ if it has any (4.4.6.2).
    pub fn hdr_range(&self, variant: Variant) -> Option<&'static str> {
        if variant.is_copy() {
            return None;
        }
        let ranges = self.inits.iter().filter_map(|init| variant.tracks.formats(init).video?.hdr_range());
        ranges.max_by_key(|range| *range == "PQ")
    }

    /// `CODECS`, `RESOLUTION`, `VIDEO-RANGE` and `AUDIO` where they apply, each after a comma.
    pub fn attributes(&self, variant: Variant) -> String {
        let codecs = self.codecs(variant);
        let mut text = String::new();
        if !codecs.is_empty() {
            text = format!(",CODECS=\"{}\"", codecs.join(","));
        }
        if let Some((width, height)) = self.size {
            text += &format!(",RESOLUTION={width}x{height}");
        }
        if let Some(range) = self.hdr_range(variant) {
            text += &format!(",VIDEO-RANGE={range}");
        }
        if variant.tracks.is_demuxed() {
            text += &format!(",AUDIO=\"{GROUP}\"");
        }
        text
    }

    /// The distinct codec strings of a variant: those of its video, of its own audio, and of its audio group.
    fn codecs(&self, variant: Variant) -> Vec<&'a str> {
        let mut codecs = Vec::new();
        let mut add = |codec: &'a str| {
            if !codecs.contains(&codec) {
                codecs.push(codec);
            }
        };
        for format in self.inits.iter().filter_map(|init| variant.tracks.formats(init).video) {
            add(if variant.is_copy() { COPY_CODEC } else { format.codec_string.as_str() });
        }
        for format in self.inits.iter().filter_map(|init| variant.tracks.formats(init).audio) {
            add(&format.codec_string);
        }
        if variant.tracks.is_demuxed() {
            for format in self.audio.values() {
                add(&format.codec_string);
            }
        }
        codecs
    }
}
