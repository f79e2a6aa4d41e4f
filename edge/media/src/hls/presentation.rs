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
        let known = (text == "all").then_some(Self::All).or(text.parse().ok().map(Self::Index));
        known.or_else(|| Language::parse(text).map(Self::Language))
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

    /// Audio that was asked for is muxed with the video, and is the main track if there is no such. Otherwise several tracks form a group.
    pub fn select(&self, audio: Option<AudioRequest>) -> Selection {
        if self.audio.keys().all(|index| *index == 0) {
            return Selection::Stored;
        }
        let found = match audio {
            None | Some(AudioRequest::All) if self.size.is_some() => return Selection::Video,
            None | Some(AudioRequest::All) => return Selection::Audio(0),
            Some(AudioRequest::Index(index)) => self.audio.get_key_value(&index),
            Some(AudioRequest::Language(wanted)) => self
                .audio
                .iter()
                .filter(|(_, format)| format.language.is_some_and(|own| own.primary() == wanted.primary()))
                .min_by_key(|(_, format)| format.language != Some(wanted)),
        };
        Selection::Muxed(found.map_or(0, |(index, _)| *index))
    }

    /// The `EXT-X-MEDIA` tags that variants of these tracks need.
    pub fn audio_group(&self, tracks: Selection, uri: impl Fn(Variant) -> String) -> String {
        let tag = |(position, (index, format)): (usize, (&u8, &&Format))| {
            // Names must differ, and so must the languages of the tracks that are selected automatically.
            let is_first = self.audio.values().take(position).all(|other| other.language != format.language);
            let language = format.language.as_ref().map(Language::as_str);
            let name = match language {
                Some(language) if is_first => language.to_owned(),
                other => format!("{} {}", other.unwrap_or("Audio"), u16::from(*index) + 1),
            };
            let [default, automatic] = [position == 0, is_first].map(|flag| if flag { "YES" } else { "NO" });
            let channels = if let Entry::Mp4a(entry) = &format.entry { entry.audio.channel_count } else { 2 };
            format!(
                "#EXT-X-MEDIA:TYPE=AUDIO,GROUP-ID=\"{GROUP}\",NAME=\"{name}\",LANGUAGE=\"{}\",DEFAULT={default},\
                 AUTOSELECT={automatic},CHANNELS=\"{channels}\",URI=\"{}\"\n",
                language.unwrap_or("und"),
                uri(Variant::audio(*index))
            )
        };
        self.audio.iter().enumerate().filter(|_| tracks.is_demuxed()).map(tag).collect()
    }

    /// The `VIDEO-RANGE` of a variant that has HDR video. Mixed content is named after PQ if it has any (4.4.6.2).
    pub fn hdr_range(&self, variant: Variant) -> Option<&'static str> {
        let ranges = self.inits.iter().filter_map(|init| variant.tracks.formats(init).video?.hdr_range());
        ranges.max_by_key(|range| *range == "PQ").filter(|_| !variant.is_copy())
    }

    /// `CODECS`, `RESOLUTION`, `VIDEO-RANGE` and `AUDIO` where they apply, each after a comma.
    pub fn attributes(&self, variant: Variant) -> String {
        let formats = || self.inits.iter().map(|init| variant.tracks.formats(init));
        let name = |format: &'a Format| format.codec_string.as_str();
        let video = formats()
            .filter_map(|formats| formats.video)
            .map(|format| if variant.is_copy() { COPY_CODEC } else { name(format) });
        let group = self.audio.values().copied().filter(|_| variant.tracks.is_demuxed());
        let mut codecs = Vec::new();
        for codec in video.chain(formats().filter_map(|formats| formats.audio).chain(group).map(name)) {
            if !codecs.contains(&codec) {
                codecs.push(codec);
            }
        }
        let mut text = if codecs.is_empty() { String::new() } else { format!(",CODECS=\"{}\"", codecs.join(",")) };
        text.extend(self.size.map(|(width, height)| format!(",RESOLUTION={width}x{height}")));
        text.extend(self.hdr_range(variant).map(|range| format!(",VIDEO-RANGE={range}")));
        text.extend(variant.tracks.is_demuxed().then(|| format!(",AUDIO=\"{GROUP}\"")));
        text
    }
}
