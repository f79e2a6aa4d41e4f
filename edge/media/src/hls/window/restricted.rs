//! The part of a window that is open to a viewer who may not see the stream's past. Times are Unix milliseconds.

use super::{Entry, Window};
use bytes::Bytes;

impl Window {
    /// Whether it holds anything that may have been received before `from_ms`.
    pub fn has_media_before(&self, from_ms: u64) -> bool {
        self.entries().any(|entry| entry.header.received_ms < from_ms)
            || (!self.expired_keyframe.is_empty() && self.expired_keyframe_ms < from_ms)
            || self.index.cues.iter().any(|cue| cue.received_ms < from_ms)
            || self.renditions.values().any(|window| window.has_media_before(from_ms))
    }

    /// A copy without that media, which starts at a keyframe. It shares the data.
    #[must_use]
    pub fn since(&self, from_ms: u64) -> Self {
        let last_hidden = self.entries().rfind(|entry| entry.header.received_ms < from_ms);
        let first = last_hidden.map_or(0, |hidden| {
            let mut later = self.entries().filter(|entry| entry.header.sequence > hidden.header.sequence);
            later.find(|entry| entry.segment.independent).map_or(u64::MAX, |entry| entry.header.sequence)
        });
        let mut window = self.clone();
        window.retain(first, from_ms);
        window
    }

    fn retain(&mut self, first_sequence: u64, from_ms: u64) {
        let is_kept = |entry: &Entry| entry.header.sequence >= first_sequence && entry.header.received_ms >= from_ms;
        self.first_permitted = Some(first_sequence).filter(|first| *first > 0);
        self.complete.retain(is_kept);
        self.index.cues.retain(|cue| cue.received_ms >= from_ms);
        self.open.take_if(|entry| !is_kept(entry));
        self.ended &= !self.complete.is_empty();
        if self.expired_keyframe_ms < from_ms {
            self.expired_keyframe = Bytes::new();
        }
        self.renditions.values_mut().for_each(|window| window.retain(first_sequence, from_ms));
    }
}
