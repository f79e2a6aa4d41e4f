//! Indexes the captions and markers of a recording, so that they are listed without reading its media. It does no I/O.
//!
//! A segment that has any gets a comment line in the stored playlists.

use super::{name::SegmentName, segments::Entry};
use bytes::Bytes;
use data_encoding::BASE64URL_NOPAD;
use media::{
    cue::Cue,
    format::cmaf::{self, TimedCue},
};
use std::{collections::HashMap, sync::Arc};

const COMMENT: &str = "#KEYSTONE-CUES:";
/// The memory for one recording: about 300,000 captions of usual length.
const BYTES_MAX: usize = 48 * 1024 * 1024;

/// The line for a segment, which is empty if it has nothing to list.
pub(super) fn index(name: SegmentName, data: &[u8]) -> String {
    line(name, &cmaf::cues(data))
}

pub(super) fn is_in(index: &str) -> bool {
    index.contains(COMMENT)
}

fn line(name: SegmentName, cues: &[TimedCue]) -> String {
    let mut records = Vec::new();
    cues.iter().filter(|cue| cue.is_listed()).for_each(|cue| cue.write(&mut records));
    if records.is_empty() { String::new() } else { format!("{COMMENT}{name}:{}\n", BASE64URL_NOPAD.encode(&records)) }
}

/// The cues of a recording, by segment. It may include segments that are not played, so look cues up only by segment.
#[derive(Debug, Clone, Default)]
pub(crate) struct Cues {
    by_segment: HashMap<SegmentName, Arc<[TimedCue]>>,
    pub(super) bytes: usize,
}

impl Cues {
    /// Adds those of a stored playlist. Returns false if there are too many.
    pub(super) fn read(&mut self, playlist: &str) -> bool {
        for (name, records) in playlist.lines().filter_map(|line| line.strip_prefix(COMMENT)?.split_once(':')) {
            let Some(name) = SegmentName::parse(name).filter(|name| !self.by_segment.contains_key(name)) else {
                continue;
            };
            if self.bytes > BYTES_MAX {
                return false;
            }
            let mut input = Bytes::from(BASE64URL_NOPAD.decode(records.as_bytes()).unwrap_or_default());
            self.bytes += input.len();
            let cues: Arc<[_]> = std::iter::from_fn(|| TimedCue::read(&mut input)).collect();
            self.bytes += size_of_val(&*cues);
            self.by_segment.insert(name, cues);
        }
        true
    }

    pub(super) fn write<'a>(&self, entries: impl Iterator<Item = &'a Entry>) -> String {
        entries.filter_map(|entry| Some(line(entry.name, self.by_segment.get(&entry.name)?))).collect()
    }

    pub(super) fn copy(&mut self, other: &Self, name: SegmentName) {
        self.by_segment.extend(other.by_segment.get(&name).map(|cues| (name, cues.clone())));
    }

    /// Gives a piece those cues of its `sources` whose presentation time is kept.
    pub(super) fn join(
        &mut self,
        other: &Self,
        sources: &[SegmentName],
        name: SegmentName,
        keeps: impl Fn(u64) -> bool,
    ) {
        let cues = sources.iter().filter_map(|source| other.by_segment.get(source)).flat_map(|cues| cues.iter());
        self.by_segment.insert(name, cues.filter(|cue| keeps(cue.pts_ms)).cloned().collect());
    }

    /// A segment's cues, with their times on a clock on which it starts at `start_ms`.
    pub(super) fn of(&self, entry: &Entry, start_ms: u64) -> impl Iterator<Item = (u64, &Cue)> {
        let first_ms = entry.details.unwrap_or_default().start_ms.unsigned_abs();
        let cues = self.by_segment.get(&entry.name).into_iter().flat_map(|cues| cues.iter());
        cues.map(move |timed| (start_ms.saturating_add(timed.pts_ms.saturating_sub(first_ms)), &timed.cue))
    }
}
