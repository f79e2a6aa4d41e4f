//! The part of a window that a thumbnail is made from.

use super::{Entry, Window, concat};
use crate::{
    TrackKind,
    codec::{Codec, h264},
};
use bytes::Bytes;

/// The most segment data that is handed to a decoder for one frame.
const RECOVERY_SIZE_MAX: usize = 16 * 1024 * 1024;
/// Encoders mix IDR frames with open GOPs, for example at scene changes.
const RECENT_KEYFRAMES: usize = 4;

impl Entry {
    /// Whether the first frame may be only the start of an intra refresh.
    fn needs_recovery(&self) -> bool {
        let init = &self.header.init;
        let data = self.chunks().next().unwrap_or_default();
        let first = self.samples().find(|sample| sample.track == TrackKind::Video);
        let units = h264::length_prefixed(first.and_then(|sample| data.get(sample.range)).unwrap_or_default(), 4);
        init.iter().any(|track| track.format.codec == Codec::H264) && h264::is_idr(units) == Some(false)
    }

    pub(super) fn first_part_as_file(&self) -> Bytes {
        concat([&*self.header.init.data].into_iter().chain(self.chunks().take(1)))
    }
}

impl Window {
    /// Whether a recent keyframe is H.264 but no IDR frame. Some browsers cannot start there.
    pub(in crate::hls) fn lacks_idr(&self) -> bool {
        self.entries()
            .rev()
            .filter(|entry| entry.starts_with_keyframe())
            .take(RECENT_KEYFRAMES)
            .any(Entry::needs_recovery)
    }

    /// An MP4 file whose first decodable frame is recent and complete. `None` without video.
    pub fn keyframe(&self) -> Option<Bytes> {
        self.newest()?.header.init.tracks.video.as_ref()?;
        let mut candidates = self.entries().rev().filter(|entry| entry.starts_with_keyframe());
        let Some(newest) = candidates.next() else {
            return Some(self.expired_keyframe.clone()).filter(|file| !file.is_empty());
        };
        if !newest.needs_recovery() {
            return Some(newest.first_part_as_file());
        }
        // The refresh that began at the previous recovery point has finished.
        let first = &candidates.next().unwrap_or(newest).header;
        let mut size = 0;
        let entries = self
            .entries()
            .filter(|entry| entry.header.sequence >= first.sequence && entry.header.init_number == first.init_number);
        let chunks = entries.flat_map(Entry::chunks).take_while(|chunk| {
            size += chunk.len();
            size <= RECOVERY_SIZE_MAX
        });
        Some(concat([&*first.init.data].into_iter().chain(chunks)))
    }
}
