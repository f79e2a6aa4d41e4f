//! Orders and numbers a publisher's packets for a media node.
//!
//! SRS needs a cleaner sequence than browsers do. In 5.0.213 a video packet without payload stalls its RTMP bridge until the next keyframe, and
//! so does a gap in its place. Every version takes a packet that is more than 128 late for a new sequence. So video is sent in order, without
//! padding, and renumbered.

use super::{SeqNo, reception::WAIT_MAX};
use media::{TrackKind::Video, rtp::Stream};
use std::collections::VecDeque;

/// How many packets a node can request with NACKs.
const HISTORY_MAX: usize = 4_096;
/// How many packets late a packet's first transmission may be.
const REORDER_MAX: u64 = 100;

/// Whether to hold video back at the missing packet `number`: while the publisher is still asked for it and no keyframe makes it obsolete.
pub(in crate::protocols::webrtc::gateway) fn awaits_retransmission(stream: &Stream, number: u64) -> bool {
    let Some(following) = (number..stream.sequences(Video).end).find_map(|later| stream.frame(Video, later)) else {
        return false;
    };
    let keyframe = stream.keyframes().next();
    let obsolete = keyframe.is_some_and(|frame| frame.payload.sequences().start > number && frame.dts != following.dts);
    !obsolete && stream.buffer().age(following) < WAIT_MAX.into()
}

/// Gives consecutive sequence numbers to ascending packet numbers. None is given twice.
#[derive(Debug)]
pub(in crate::protocols::webrtc::gateway) struct SequenceMap {
    first: SeqNo,
    numbers: VecDeque<u64>,
}

impl SequenceMap {
    pub(in crate::protocols::webrtc::gateway) const fn new(first: SeqNo) -> Self {
        Self { first, numbers: VecDeque::new() }
    }

    /// Gives `number` the next sequence number. A lost packet gets one too, so that the node sees the loss.
    pub(in crate::protocols::webrtc::gateway) fn push(&mut self, number: u64) {
        if self.numbers.len() == HISTORY_MAX {
            self.numbers.pop_front();
            self.first.0 += 1;
        }
        self.numbers.push_back(number);
    }

    fn next(&self) -> SeqNo {
        SeqNo(self.first.0 + self.numbers.len() as u64)
    }

    pub(in crate::protocols::webrtc::gateway) fn sequence(&self, number: u64) -> Option<SeqNo> {
        self.numbers.binary_search(&number).ok().map(|at| SeqNo(self.first.0 + at as u64))
    }

    /// The packet that was last sent with this sequence number in its header.
    pub(in crate::protocols::webrtc::gateway) fn number(&self, wire: u16) -> Option<u64> {
        let at = self.next().latest_before(wire)?.0.checked_sub(self.first.0)?;
        self.numbers.get(usize::try_from(at).ok()?).copied()
    }

    /// Whether a packet that was lost until now can no longer be sent.
    pub(in crate::protocols::webrtc::gateway) fn is_too_late(&self, number: u64) -> bool {
        self.sequence(number).is_none_or(|sequence| self.next().0 - sequence.0 > REORDER_MAX)
    }
}
