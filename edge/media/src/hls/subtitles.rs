//! The subtitle renditions of a multivariant playlist.

use super::Variant;
use crate::format::cmaf::Selection;
use proto::CaptionLanguage;

/// The `captions` parameter of a playlist. The default asks for none.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct CaptionRequest {
    all: bool,
    /// Listed even before their first caption, because players load the multivariant playlist only once.
    named: [Option<CaptionLanguage>; Self::NAMED_MAX],
}

impl CaptionRequest {
    pub const NAMED_MAX: usize = 8;
    pub const ALL: Self = Self { all: true, named: [None; Self::NAMED_MAX] };

    pub fn parse(text: &str) -> Option<Self> {
        let mut request = Self { all: text == "all", ..Self::default() };
        for (index, tag) in text.split(',').enumerate().filter(|_| !matches!(text, "all" | "none")) {
            let language = Some(CaptionLanguage::parse(tag)?).filter(|new| !request.named.contains(&Some(*new)));
            *request.named.get_mut(index)? = language;
        }
        Some(request)
    }

    /// The `EXT-X-MEDIA` tags, and the attribute by which variants refer to them.
    pub fn group(&self, known: &[CaptionLanguage], uri: impl Fn(Variant) -> String) -> (String, &'static str) {
        let tag = |language: &CaptionLanguage| {
            let name = language.0.as_ref().map_or("Captions", |tag| tag.as_str());
            format!(
                "#EXT-X-MEDIA:TYPE=SUBTITLES,GROUP-ID=\"text\",NAME=\"{name}\",LANGUAGE=\"{language}\",DEFAULT=NO,\
                 AUTOSELECT=YES,URI=\"{}\"\n",
                uri(Variant { rendition: None, tracks: Selection::Captions(*language) })
            )
        };
        let tags: String = known.iter().filter(|_| self.all).chain(self.named.iter().flatten()).map(tag).collect();
        let attribute = if tags.is_empty() { "" } else { ",SUBTITLES=\"text\"" };
        (tags, attribute)
    }
}
