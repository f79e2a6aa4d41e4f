//! One segment of a window, with its header and its parts.

use crate::{
    MediaTime,
    format::cmaf,
    hls::{
        PART_DURATION_MIN, Segment,
        event::{Header, Part},
    },
};
use bytes::Bytes;

/// A segment with at least one part. Once it is complete, the parts are slices of its data. Until then, its data is empty.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(in crate::hls) struct Entry {
    pub(in crate::hls) header: Header,
    pub(in crate::hls) segment: Segment,
    pub(in crate::hls) parts: Vec<Part>,
}

impl Entry {
    pub(super) fn new(header: Header, independent: bool) -> Self {
        let Header { init_run: run, sequence, epoch, start, unix_ms, .. } = header;
        let init = header.init.clone();
        let discontinuity = header.is_discontinuity();
        let duration = MediaTime::ZERO;
        let data = Bytes::new();
        let segment =
            Segment { run, sequence, epoch, init, discontinuity, independent, start, duration, unix_ms, data };
        Self { header, segment, parts: Vec::new() }
    }

    pub(in crate::hls) fn size(&self) -> usize {
        self.parts.iter().map(|part| part.data.len()).sum()
    }

    pub(in crate::hls) fn next_part(&self) -> u64 {
        self.parts.last().map_or(0, |part| part.number + 1)
    }

    pub(in crate::hls) fn samples(&self) -> impl Iterator<Item = cmaf::SampleInfo> {
        self.chunks().flat_map(|data| cmaf::samples(&self.header.init, data).unwrap_or_default())
    }

    pub(super) fn chunks(&self) -> impl Iterator<Item = &[u8]> {
        self.parts.iter().map(|part| &*part.data)
    }

    pub(in crate::hls) fn first_part(&self) -> u64 {
        self.parts.first().map_or(0, |part| part.number)
    }

    /// Whether it is the first segment with its initialization section, and comes from the playlist's first publisher.
    pub(in crate::hls) const fn starts_broadcast(&self) -> bool {
        self.header.init_number == self.header.sequence && self.header.epoch == self.header.first_epoch
    }

    pub(in crate::hls) fn starts_gop(&self) -> bool {
        self.header.gop_start == self.header.start
    }

    pub(in crate::hls) fn ends_with_short_part(&self) -> bool {
        self.parts.last().is_some_and(|part| part.duration < PART_DURATION_MIN)
    }

    pub(super) fn starts_with_keyframe(&self) -> bool {
        self.segment.independent && self.header.init.tracks.video.is_some()
    }
}
