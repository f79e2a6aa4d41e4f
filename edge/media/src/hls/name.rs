//! File names. Each contains the segmenter's run, so a name never has two contents.

use std::fmt;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) enum Kind {
    /// Numbered like the first segment that uses it.
    Init,
    Segment,
    TsSegment,
    /// The segments from one keyframe to the next.
    Gop,
    TsGop,
    /// Numbered across segments, so that a preload hint holds wherever the segment ends.
    Part,
    /// Several parts of a segment or a GOP, numbered like the first.
    LongPart,
    LongGopPart,
}

impl Kind {
    const ALL: [Self; 8] = [
        Self::Part,
        Self::Segment,
        Self::TsSegment,
        Self::Init,
        Self::Gop,
        Self::TsGop,
        Self::LongPart,
        Self::LongGopPart,
    ];

    pub(super) const fn is_part(self) -> bool {
        matches!(self, Self::Part | Self::LongPart | Self::LongGopPart)
    }

    const fn affixes(self) -> (char, &'static str) {
        match self {
            Self::Init => ('i', ".mp4"),
            Self::Segment => ('s', ".m4s"),
            Self::TsSegment => ('s', ".ts"),
            Self::Gop => ('g', ".m4s"),
            Self::TsGop => ('g', ".ts"),
            Self::Part => ('p', ".m4s"),
            Self::LongPart => ('q', ".m4s"),
            Self::LongGopPart => ('r', ".m4s"),
        }
    }
}

/// The name of an initialization section, segment or part, such as `p09af33c1-42.m4s`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Name {
    pub(super) kind: Kind,
    pub(super) run: u32,
    pub(super) number: u64,
}

impl Name {
    pub fn is_init(&self) -> bool {
        self.kind == Kind::Init
    }

    /// Accepts only the spelling that [`fmt::Display`] writes, and a preload hint without its last character, as iOS 16.1 requests it.
    pub fn parse(text: &str) -> Option<Self> {
        Kind::ALL.into_iter().find_map(|kind| {
            let (letter, extension) = kind.affixes();
            let stem = text.strip_suffix(extension).or_else(|| text.strip_suffix(".m4").filter(|_| kind.is_part()));
            let (run, number) = stem?.strip_prefix(letter)?.split_once('-')?;
            let is_hex = run.len() == 8 && run.bytes().all(|digit| matches!(digit, b'0'..=b'9' | b'a'..=b'f'));
            let name = Self { kind, run: u32::from_str_radix(run, 16).ok()?, number: number.parse().ok()? };
            (is_hex && (number == "0" || !number.starts_with(['0', '+']))).then_some(name)
        })
    }

    pub const fn content_type(&self) -> &'static str {
        if matches!(self.kind, Kind::TsSegment | Kind::TsGop) { "video/mp2t" } else { "video/mp4" }
    }
}

impl fmt::Display for Name {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (letter, extension) = self.kind.affixes();
        write!(f, "{letter}{:08x}-{}{extension}", self.run, self.number)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_name_has_one_spelling() {
        for text in ["i0000000a-0.mp4", "s0000000a-10.m4s", "s0000000a-10.ts", "pffffffff-7.m4s"] {
            assert_eq!(Name::parse(text).unwrap().to_string(), text);
        }
        assert_eq!(Name::parse("p0000000a-7.m4").unwrap().to_string(), "p0000000a-7.m4s");
        for text in ["sa-1.ts", "s0000000A-1.ts", "s0000000a-01.ts", "s0000000a-+1.ts", "p0000000a-1.ts", "7-1.ts", ""]
        {
            assert_eq!(Name::parse(text), None, "{text}");
        }
    }
}
