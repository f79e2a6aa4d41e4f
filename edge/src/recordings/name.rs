//! Writes and parses the names of a recording's media files, in the store and in URLs.

use std::fmt;

/// Precedes a name in a URL to ask for [padding](super::padding).
pub(crate) const PADDED: &str = "padded.";
/// An MPEG-TS name is one integer, with the epoch above this many bits of segment number.
const TS_NUMBER_BITS: u32 = 26;

/// The CRC-32 of a fragmented MP4 segment and of its init section. They are part of the name, so a name never changes its content.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Checksums {
    pub(super) init: u32,
    pub(super) data: u32,
    /// Present for a piece of the segment, which is made by a [cut](super::cut) and never stored.
    pub(super) cut: Option<Mark>,
}

/// Tells the pieces of a segment apart, and whether one is the first or the last of its cut.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(super) struct Mark(u32);

impl Mark {
    const FIRST: u32 = 1;
    const LAST: u32 = 2;

    pub(super) fn new(fingerprint: u32, is_first: bool, is_last: bool) -> Self {
        let flags = (u32::from(is_first) * Self::FIRST) | (u32::from(is_last) * Self::LAST);
        Self((fingerprint & !(Self::FIRST | Self::LAST)) | flags)
    }
}

pub(super) fn checksum(bytes: &[u8]) -> u32 {
    let mut crc = flate2::Crc::new();
    crc.update(bytes);
    crc.sum()
}

/// A segment has the same name at every edge.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) struct SegmentName {
    pub(super) epoch: u64,
    pub(super) number: u64,
    /// `None` for MPEG-TS.
    pub(super) fmp4: Option<Checksums>,
}

impl SegmentName {
    pub(super) fn parse(text: &str) -> Option<Self> {
        let FileName::Segment(name) = FileName::parse(text)? else { return None };
        Some(name).filter(|name| !name.is_piece())
    }

    fn mark(self) -> Option<Mark> {
        self.fmp4?.cut
    }

    pub(super) fn is_piece(self) -> bool {
        self.mark().is_some()
    }

    /// The stored segment that a piece is named after.
    pub(super) fn original(self) -> Self {
        Self { fmp4: self.fmp4.map(|checksums| Checksums { cut: None, ..checksums }), ..self }
    }

    pub(super) fn init(self) -> Option<u32> {
        self.fmp4.map(|checksums| checksums.init)
    }

    /// Stands in for the id of a partial playlist while none lists the segment. Real ids are random, and so all but certainly larger.
    pub(super) fn own_part(self) -> Option<u64> {
        self.fmp4.map(|checksums| checksums.data.into())
    }

    /// Whether this is the segment right after `previous`. MPEG-TS segments are numbered per epoch.
    pub(super) fn follows(self, previous: Self) -> bool {
        let has = |name: Self, flag: u32| name.mark().is_some_and(|mark| mark.0 & flag != 0);
        !has(self, Mark::FIRST)
            && !has(previous, Mark::LAST)
            && previous.number.checked_add(1) == Some(self.number)
            && (self.fmp4.is_some() || self.epoch == previous.epoch)
    }
}

impl fmt::Display for SegmentName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        FileName::Segment(*self).fmt(f)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub(crate) enum FileName {
    /// An init section, by its checksum.
    Init(u32),
    Segment(SegmentName),
    /// A segment as MPEG-TS, whichever way it is stored.
    MpegTs(SegmentName),
}

impl FileName {
    pub(super) const fn segment(self) -> Option<SegmentName> {
        match self {
            Self::Init(_) => None,
            Self::Segment(name) | Self::MpegTs(name) => Some(name),
        }
    }

    /// Accepts only the spelling that `Display` produces.
    pub(super) fn parse(text: &str) -> Option<Self> {
        let (stem, extension) = text.split_once('.')?;
        let hex = |digits| u32::from_str_radix(digits, 16).ok();
        let file = match *stem.splitn(5, '-').collect::<Vec<_>>() {
            ["init", init] => Self::Init(hex(init)?),
            [sequence] => {
                let sequence: u64 = sequence.parse().ok()?;
                let epoch = sequence >> TS_NUMBER_BITS;
                let number = sequence % (1 << TS_NUMBER_BITS);
                Self::Segment(SegmentName { epoch, number, fmp4: None })
            }
            [epoch, number, init, data, ref mark @ ..] => {
                let cut = mark.first().and_then(|mark| hex(mark)).map(Mark);
                let fmp4 = Some(Checksums { init: hex(init)?, data: hex(data)?, cut });
                let name = SegmentName { epoch: epoch.parse().ok()?, number: number.parse().ok()?, fmp4 };
                if extension == "ts" { Self::MpegTs(name) } else { Self::Segment(name) }
            }
            _ => return None,
        };
        (file.to_string() == text).then_some(file)
    }
}

impl fmt::Display for FileName {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (SegmentName { epoch, number, fmp4 }, extension) = match *self {
            Self::Init(init) => return write!(f, "init-{init:08x}.mp4"),
            Self::Segment(name) => (name, "m4s"),
            Self::MpegTs(name) => (name, "ts"),
        };
        match fmp4 {
            Some(Checksums { init, data, cut }) => {
                write!(f, "{epoch}-{number}-{init:08x}-{data:08x}")?;
                cut.map_or(Ok(()), |Mark(mark)| write!(f, "-{mark:08x}"))?;
                write!(f, ".{extension}")
            }
            None => write!(f, "{:016}.ts", (epoch << TS_NUMBER_BITS) | number),
        }
    }
}

/// The media type of a recording's file.
pub(crate) fn content_type(file: &str) -> &'static str {
    match file.rsplit('.').next() {
        Some("ts") => "video/mp2t",
        Some("m4s" | "mp4") => "video/mp4",
        Some("m3u8") => "application/vnd.apple.mpegurl",
        _ => "text/plain",
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_file_has_one_spelling() {
        assert_eq!(SegmentName::parse("0000000067108867.ts"), Some(SegmentName { epoch: 1, number: 3, fmp4: None }));
        for valid in [
            "init-0000000a.mp4",
            "1-3-0000000a-0000000b.m4s",
            "1-3-0000000a-0000000b.ts",
            "1-3-0000000a-0000000b-0000000c.ts",
        ] {
            assert!(FileName::parse(valid).is_some(), "{valid}");
        }
        for invalid in [
            "67108867.ts",
            "init-a.mp4",
            "+1-3-0000000a-0000000b.m4s",
            "0000000067108867.m4s",
            "../x.ts",
            "1-3-0000000a-0000000b-x.ts",
        ] {
            assert_eq!(FileName::parse(invalid), None, "{invalid}");
        }
    }
}
