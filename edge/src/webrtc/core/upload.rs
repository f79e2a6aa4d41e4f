//! How a publisher's packets are ordered and numbered for a media node.
//!
//! SRS needs a cleaner sequence than browsers do. In 5.0.213 a video packet without payload stalls its RTMP bridge until the next keyframe, and
//! so does a gap in its place. Every version takes a packet that is more than 128 late for a new sequence. So video is sent in order, without
//! padding, and renumbered.

use super::reception::WAIT_MAX;
use media::{TrackKind::Video, rtp::Stream};
use std::collections::VecDeque;

/// Packets that a node can ask for again.
const HISTORY_MAX: usize = 4_096;
/// How many packets late one may be sent for the first time.
const REORDER_MAX: u64 = 100;

/// Whether to hold video back at the missing packet `number`: while the publisher is still asked for it and no keyframe makes it obsolete.
pub(in crate::webrtc) fn awaits_retransmission(stream: &Stream, number: u64) -> bool {
    let Some(following) = (number..stream.sequences(Video).end).find_map(|later| stream.frame(Video, later)) else {
        return false;
    };
    let keyframe = stream.keyframes().next();
    let obsolete = keyframe.is_some_and(|frame| frame.payload.sequences().start > number && frame.dts != following.dts);
    !obsolete && stream.buffer().age(following) < WAIT_MAX.into()
}

/// Gives consecutive SRTP indexes to ascending packet numbers. No index is given twice.
#[derive(Debug)]
pub(in crate::webrtc) struct SequenceMap {
    first_index: u64,
    numbers: VecDeque<u64>,
}

impl SequenceMap {
    pub(in crate::webrtc) const fn new(first_index: u64) -> Self {
        Self { first_index, numbers: VecDeque::new() }
    }

    /// Gives `number` the next index. A lost packet gets one too, so that the node sees the loss.
    pub(in crate::webrtc) fn push(&mut self, number: u64) {
        if self.numbers.len() == HISTORY_MAX {
            self.numbers.pop_front();
            self.first_index += 1;
        }
        self.numbers.push_back(number);
    }

    pub(in crate::webrtc) fn next_index(&self) -> u64 {
        self.first_index + self.numbers.len() as u64
    }

    pub(in crate::webrtc) fn index(&self, number: u64) -> Option<u64> {
        self.numbers.binary_search(&number).ok().map(|at| self.first_index + at as u64)
    }

    pub(in crate::webrtc) fn number(&self, index: u64) -> Option<u64> {
        self.numbers.get(usize::try_from(index.checked_sub(self.first_index)?).ok()?).copied()
    }

    /// Whether a packet that was lost until now can no longer be sent.
    pub(in crate::webrtc) fn is_too_late(&self, number: u64) -> bool {
        self.index(number).is_none_or(|index| self.next_index() - index > REORDER_MAX)
    }
}
