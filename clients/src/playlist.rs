//! Reads as much of a playlist as a client needs to follow it. Pure.

use anyhow::{Context as _, ensure};

/// The URI of a multivariant playlist's first variant.
pub fn variant(text: &str) -> anyhow::Result<&str> {
    text.lines().skip_while(|line| !line.starts_with("#EXT-X-STREAM-INF:")).nth(1).context("no variant is listed")
}

/// A media sequence number, and the index of a part in that segment.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct Position {
    pub sequence: u64,
    pub part: usize,
}

impl Position {
    /// A request for the playlist `uri` that blocks until this part is listed.
    pub fn blocking(self, uri: &str) -> String {
        let separator = if uri.contains('?') { '&' } else { '?' };
        format!("{uri}{separator}_HLS_msn={}&_HLS_part={}", self.sequence, self.part)
    }
}

/// The URI of a part or a segment, and that of its initialization section, which MPEG-TS does not have.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Media {
    pub uri: String,
    pub init: Option<String>,
}

#[derive(Debug, Default)]
struct Segment {
    /// `None` for a gap, and for the open segment.
    whole: Option<Media>,
    parts: Vec<Media>,
}

/// A media playlist, or a delta update of one.
#[derive(Debug, Default)]
pub struct Playlist {
    first_sequence: u64,
    complete: Vec<Segment>,
    open: Segment,
    pub has_parts: bool,
    pub ended: bool,
}

impl Playlist {
    pub fn parse(text: &str) -> anyhow::Result<Self> {
        ensure!(text.starts_with("#EXTM3U"), "not a playlist");
        let mut playlist = Self::default();
        let mut init = None;
        let mut gap = false;
        for line in text.lines().filter(|line| !line.is_empty()) {
            let media = |uri: &str| Media { uri: uri.to_owned(), init: init.clone() };
            match line.split_once(':').unwrap_or((line, "")) {
                ("#EXT-X-MEDIA-SEQUENCE", number) => playlist.first_sequence += number.parse::<u64>()?,
                ("#EXT-X-SKIP", list) => {
                    playlist.first_sequence += attribute(list, "SKIPPED-SEGMENTS=")?.parse::<u64>()?
                }
                ("#EXT-X-MAP", list) => init = Some(attribute(list, "URI=")?.to_owned()),
                ("#EXT-X-PART", list) => playlist.open.parts.push(media(attribute(list, "URI=")?)),
                ("#EXT-X-PART-INF", _) => playlist.has_parts = true,
                ("#EXT-X-GAP", _) => gap = true,
                ("#EXT-X-ENDLIST", _) => playlist.ended = true,
                _ if line.starts_with('#') => {}
                _ => {
                    playlist.open.whole = (!std::mem::take(&mut gap)).then(|| media(line));
                    playlist.complete.push(std::mem::take(&mut playlist.open));
                }
            }
        }
        Ok(playlist)
    }

    /// The first part that is not listed yet.
    pub fn end(&self) -> Position {
        Position { sequence: self.first_sequence + self.complete.len() as u64, part: self.open.parts.len() }
    }

    /// The complete segments, oldest first.
    pub fn segments(&self) -> impl DoubleEndedIterator<Item = &Media> {
        self.complete.iter().flat_map(|segment| &segment.whole)
    }

    /// Everything from `position` on, or from the start: as parts where they are listed, and otherwise as segments.
    pub fn since(&self, position: Option<Position>) -> anyhow::Result<Vec<Media>> {
        let Position { sequence, mut part } = position.unwrap_or(Position { sequence: self.first_sequence, part: 0 });
        let played = sequence.checked_sub(self.first_sequence).context("the playlist has dropped unplayed segments")?;
        let mut media = Vec::new();
        for segment in self.complete.iter().chain([&self.open]).skip(played.try_into()?) {
            let parts = segment.parts.get(std::mem::take(&mut part)..);
            media.extend_from_slice(parts.context("the playlist has dropped parts of the current segment")?);
            if segment.parts.is_empty() {
                media.extend(segment.whole.iter().cloned());
            }
        }
        Ok(media)
    }
}

fn attribute<'a>(list: &'a str, prefix: &str) -> anyhow::Result<&'a str> {
    let value = list.split(',').find_map(|attribute| attribute.strip_prefix(prefix));
    Ok(value.with_context(|| format!("a tag lacks {prefix}"))?.trim_matches('"'))
}

#[cfg(test)]
mod tests {
    use super::*;

    const DELTA: &str = "#EXTM3U\n#EXT-X-MEDIA-SEQUENCE:3\n#EXT-X-SKIP:SKIPPED-SEGMENTS=2\n#EXT-X-MAP:URI=\"a\"\n\
        #EXT-X-GAP\n#EXTINF:1,\n5\n#EXTINF:1,\n6\n#EXT-X-PART:DURATION=1,URI=\"7.0\"\n#EXT-X-PART:URI=\"7.1\"\n#EXTINF:1,\n7\n\
        #EXT-X-MAP:URI=\"b\"\n#EXT-X-PART:URI=\"8.0\"\n#EXT-X-PRELOAD-HINT:TYPE=PART,URI=\"8.1\"\n";

    fn since(position: Option<(u64, usize)>) -> anyhow::Result<Vec<String>> {
        let media = Playlist::parse(DELTA)?.since(position.map(|(sequence, part)| Position { sequence, part }))?;
        Ok(media.into_iter().map(|media| media.init.unwrap() + &media.uri).collect())
    }

    #[test]
    fn media_is_returned_once_with_its_init_section() {
        assert_eq!(since(None).unwrap(), ["a6", "a7.0", "a7.1", "b8.0"]);
        assert_eq!(since(Some((7, 1))).unwrap(), ["a7.1", "b8.0"]);
        assert_eq!(since(Some((7, 2))).unwrap(), ["b8.0"]);
        assert_eq!(Playlist::parse(DELTA).unwrap().end().blocking("p?v=1"), "p?v=1&_HLS_msn=8&_HLS_part=1");
    }

    #[test]
    fn media_that_was_dropped_unplayed_is_an_error() {
        assert!(since(Some((4, 0))).is_err() && since(Some((6, 1))).is_err());
    }
}
