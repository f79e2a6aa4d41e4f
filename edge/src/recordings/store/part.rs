//! Writes a partial playlist, which lists some of a recording's segments with their sample index.

use crate::recordings::{
    cues, index,
    name::SegmentName,
    playlist::{self, Options},
    segments::{Entry, Segments},
};
use bytes::Bytes;
use media::format::cmaf::{self, Init, SampleInfo};

#[derive(Debug, Clone)]
pub(crate) struct Part {
    pub(super) id: u64,
    pub(super) segments: Segments,
    pub(super) index: String,
}

impl Part {
    pub(crate) fn new() -> Self {
        Self { id: u64::from_be_bytes(kit::random::bytes()), segments: Segments::default(), index: String::new() }
    }

    pub(crate) fn len(&self) -> usize {
        self.segments.all().len()
    }

    pub(crate) const fn has_index(&self) -> bool {
        !self.index.is_empty()
    }

    pub(crate) fn has_cues(&self) -> bool {
        cues::is_in(&self.index)
    }

    pub(crate) fn add(&mut self, entry: Entry, index_line: Option<String>) {
        self.segments.add([entry.in_part(index_line.is_some().then_some(self.id))]);
        self.index.extend(index_line);
    }

    /// An empty list for the segments that are to follow.
    pub(crate) fn continuation(&self) -> Self {
        Self { id: self.id, segments: Segments::default(), index: String::new() }
    }

    pub(crate) fn extend(&mut self, continuation: &Self) {
        self.segments.add(continuation.segments.all().copied());
        self.index.push_str(&continuation.index);
    }

    pub(super) fn render(&self) -> String {
        playlist::render(&self.segments, options()) + &self.index
    }

    /// The index comes first, so a partial read never returns a segment without its index.
    pub(super) fn render_continuation(&self) -> String {
        self.index.clone() + &playlist::render_continuation(&self.segments, options())
    }
}

fn options() -> Options<'static> {
    Options { prefix: "../", ..Options::default() }
}

/// `None` if the segment is damaged.
pub(crate) fn index_line(name: SegmentName, init: Bytes, data: &Bytes) -> Option<String> {
    let init = Init::parse(init).ok()?;
    index_line_of(name, &init, data, &cmaf::samples(&init, data).ok()?)
}

/// The index line of a segment whose `samples` have been read already. `None` if it is damaged.
pub(crate) fn index_line_of(name: SegmentName, init: &Init, data: &Bytes, samples: &[SampleInfo]) -> Option<String> {
    Some(index::lines_of(name, init, data, samples).ok()? + &cues::index(name, data))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::fmp4;

    #[test]
    fn an_append_that_is_cut_anywhere_lists_the_whole_segment_or_nothing() {
        let mut part = Part::new();
        part.add(fmp4(1, 1), Some("#first index\n".into()));
        let mut added = part.continuation();
        added.add(Entry { discontinuity: true, follows_loss: true, ..fmp4(1, 3) }, Some("#second index\n".into()));
        let before = part.clone();
        part.extend(&added);
        let lines = added.render_continuation();
        assert!(lines.starts_with("#second index\n") && !lines.contains("VERSION"), "{lines}");
        for len in 0..=lines.len() {
            let text = before.render() + &lines[..len];
            let expected = if len < lines.trim_end().len() { &before } else { &part };
            assert_eq!(Segments::from_iter(playlist::parse(&text)), expected.segments, "{text}");
        }
    }
}
