//! The language of a track.

use std::fmt;

const LEN_MAX: usize = 15;
/// The codes of ISO 639-1, 639-2/T and, where it differs, 639-2/B. Languages that are not listed keep the code that they arrive with.
const CODES: &str = "\
    af:afr am:amh ar:ara az:aze be:bel bg:bul bn:ben bo:bod:tib bs:bos ca:cat cs:ces:cze cy:cym:wel da:dan \
    de:deu:ger el:ell:gre en:eng es:spa et:est eu:eus:baq fa:fas:per fi:fin fr:fra:fre ga:gle gd:gla gl:glg gu:guj \
    ha:hau he:heb hi:hin hr:hrv hu:hun hy:hye:arm id:ind is:isl:ice it:ita ja:jpn ka:kat:geo kk:kaz km:khm kn:kan \
    ko:kor ku:kur lb:ltz lo:lao lt:lit lv:lav mi:mri:mao mk:mkd:mac ml:mal mn:mon mr:mar ms:msa:may mt:mlt \
    my:mya:bur nb:nob ne:nep nl:nld:dut nn:nno no:nor pa:pan pl:pol ps:pus pt:por rm:roh ro:ron:rum ru:rus si:sin \
    sk:slk:slo sl:slv so:som sq:sqi:alb sr:srp sv:swe sw:swa ta:tam te:tel th:tha tl:tgl tr:tur uk:ukr ur:urd \
    uz:uzb vi:vie xh:xho yo:yor zh:zho:chi zu:zul";

/// A BCP 47 tag. It has only letters, digits and hyphens, so it is safe in playlists and URLs.
#[derive(Clone, Copy, PartialEq, Eq, Hash)]
pub struct Language([u8; LEN_MAX]);

impl Language {
    /// Also takes the three-letter codes of MPEG-TS and MP4. `None` for `und`, and for text that is no tag.
    pub fn parse(text: &str) -> Option<Self> {
        let text = Some(text.trim()).filter(|text| text.len() <= LEN_MAX)?.to_ascii_lowercase();
        let mut subtags = text.split(['-', '_']);
        let is_code = |code: &&str| matches!(code.len(), 2 | 3) && code.bytes().all(|byte| byte.is_ascii_alphabetic());
        let primary = subtags.next().filter(is_code).filter(|code| *code != "und")?;
        let mut tag = code(primary, 0).unwrap_or(primary).to_owned();
        for subtag in subtags {
            if subtag.is_empty() || !subtag.bytes().all(|byte| byte.is_ascii_alphanumeric()) {
                return None;
            }
            // A region is written in capitals, and a script with one.
            let (capitals, rest) = subtag.split_at(if subtag.len() == 2 { 2 } else { (subtag.len() == 4).into() });
            tag.extend(["-", &capitals.to_ascii_uppercase(), rest]);
        }
        Some(Self(std::array::from_fn(|at| tag.as_bytes().get(at).copied().unwrap_or(0))))
    }

    pub fn as_str(&self) -> &str {
        str::from_utf8(&self.0).unwrap_or_default().trim_end_matches('\0')
    }

    /// The tag without its script and region.
    pub fn primary(&self) -> &str {
        self.as_str().split('-').next().unwrap_or_default()
    }

    /// The three letters that MP4 stores.
    pub fn iso639_2(&self) -> &str {
        code(self.primary(), 1).or(Some(self.primary()).filter(|code| code.len() == 3)).unwrap_or("und")
    }
}

fn code(any: &str, column: usize) -> Option<&'static str> {
    CODES.split(' ').find(|row| row.split(':').any(|code| code == any))?.split(':').nth(column)
}

impl fmt::Debug for Language {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.as_str())
    }
}

/// The language of captions. An unknown one is written as `und`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct CaptionLanguage(pub Option<Language>);

impl CaptionLanguage {
    pub fn parse(text: &str) -> Option<Self> {
        Some(Self(Language::parse(text))).filter(|parsed| parsed.0.is_some() || text == "und")
    }
}

impl fmt::Display for CaptionLanguage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.0.as_ref().map_or("und", Language::as_str))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn codes_become_canonical_tags_and_other_text_is_refused() {
        for (text, expected) in [
            ("ger", ("de", "deu")),
            ("DEU", ("de", "deu")),
            (" pt_br", ("pt-BR", "por")),
            ("zh-hant", ("zh-Hant", "zho")),
            ("qaa", ("qaa", "qaa")),
        ] {
            let language = Language::parse(text).unwrap();
            assert_eq!((language.as_str(), language.iso639_2()), expected);
        }
        for text in ["", "und", "German", "de-", "de-\"\n", "\0\0\0", "dé", "de-aaaaaaaaaaaaaaaa"] {
            assert_eq!(Language::parse(text), None, "{text}");
        }
    }
}
