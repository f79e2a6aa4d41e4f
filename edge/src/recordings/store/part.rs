//! A partial playlist: some of a recording's segments, with their sample index.

use crate::recordings::{
    cues, index,
    name::SegmentName,
    playlist::{self, Options},
    segments::{Entry, Segments},
};
use bytes::Bytes;
use media::format::cmaf::Init;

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

    pub(crate) fn add(&mut self, entry: Entry, index_line: Option<String>) {
        self.segments.add([entry.in_part(index_line.is_some().then_some(self.id))]);
        self.index.extend(index_line);
    }

    pub(super) fn render(&self) -> String {
        playlist::render(&self.segments, Options { prefix: "../", ..Options::default() }) + &self.index
    }
}

/// `None` if the segment is damaged.
pub(crate) fn index_line(name: SegmentName, init: Bytes, data: &Bytes) -> Option<String> {
    Some(index::lines(name, &Init::parse(init).ok()?, data).ok()? + &cues::index(name, data))
}
