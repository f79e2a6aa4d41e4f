//! A [`Variant`] says which rendition and which tracks of a stream a media playlist and its files contain.

use crate::format::cmaf::Selection;
use proto::{CaptionLanguage, api::Rendition};
use std::fmt;

const COPY: &str = "h264";
const CAPTIONS: &str = "t-";

/// It is written as a prefix of file names, such as `480p.va1.`, which is empty for [`Self::ORIGINAL`].
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub struct Variant {
    /// `None` is the main video, and [`Rendition::Source`] its H.264 copy.
    pub rendition: Option<Rendition>,
    pub tracks: Selection,
}

impl Variant {
    pub const ORIGINAL: Self = Self { rendition: None, tracks: Selection::Stored };
    pub const COPY: Self = Self::of(Rendition::Source);

    pub const fn of(rendition: Rendition) -> Self {
        Self { rendition: Some(rendition), tracks: Selection::Stored }
    }

    pub const fn audio(index: u8) -> Self {
        Self { rendition: None, tracks: Selection::Audio(index) }
    }

    pub const fn is_copy(self) -> bool {
        matches!(self.rendition, Some(Rendition::Source))
    }

    /// The variant of a file, and the rest of its name.
    pub fn split(mut file: &str) -> (Self, &str) {
        let rendition = take_label(&mut file, parse_rendition);
        let tracks = take_label(&mut file, |label| match *label.as_bytes() {
            [b'v'] => Some(Selection::Video),
            [b'a', digit @ b'0'..=b'9'] if rendition.is_none() => Some(Selection::Audio(digit - b'0')),
            [b'v', b'a', digit @ b'0'..=b'9'] => Some(Selection::Muxed(digit - b'0')),
            _ => {
                let tag = label.strip_prefix(CAPTIONS).filter(|_| rendition.is_none())?;
                CaptionLanguage::parse(tag).filter(|language| language.to_string() == tag).map(Selection::Captions)
            }
        });
        (Self { rendition, tracks: tracks.unwrap_or_default() }, file)
    }
}

impl fmt::Display for Variant {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.rendition.iter().try_for_each(|name| write!(f, "{}.", rendition_label(*name)))?;
        match self.tracks {
            Selection::Stored => Ok(()),
            Selection::Video => write!(f, "v."),
            Selection::Audio(index) => write!(f, "a{index}."),
            Selection::Muxed(index) => write!(f, "va{index}."),
            Selection::Captions(language) => write!(f, "{CAPTIONS}{language}."),
        }
    }
}

fn take_label<T>(file: &mut &str, parse: impl Fn(&str) -> Option<T>) -> Option<T> {
    let (label, rest) = file.split_once('.')?;
    parse(label).inspect(|_| *file = rest)
}

/// Events use these names too.
pub(super) fn rendition_label(name: Rendition) -> &'static str {
    if name == Rendition::Source { COPY } else { name.as_str() }
}

pub(super) fn parse_rendition(label: &str) -> Option<Rendition> {
    Rendition::ALL.into_iter().find(|name| rendition_label(*name) == label)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_variant_has_one_spelling() {
        for prefix in ["", "h264.", "480p.", "v.", "a0.", "h264.va7.", "t-pt-BR.", "t-und."] {
            let file = format!("{prefix}ts.m3u8");
            let (variant, rest) = Variant::split(&file);
            assert_eq!((variant.to_string().as_str(), rest), (prefix, "ts.m3u8"));
        }
        for file in ["source.ts.m3u8", "a01.ts.m3u8", "t-ger.ts.m3u8", "v.480p.ts.m3u8", "h264.a1.ts.m3u8"] {
            assert_ne!(Variant::split(file).1, "ts.m3u8");
        }
    }
}
