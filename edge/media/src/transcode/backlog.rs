//! Keeps the video that an ffmpeg has not converted yet, so that another one can take its place without a loss.

use crate::{Frame, MediaTime};
use std::collections::VecDeque;

/// Both are below what the input of a process may queue.
const BYTES_MAX: usize = 48 * 1024 * 1024;
const FRAMES_MAX: usize = 4_000;

/// It starts with a keyframe. If it exceeds its limits, it is empty until the next one.
#[derive(Debug, Default)]
pub struct Backlog {
    frames: VecDeque<Frame>,
    bytes: usize,
}

impl Backlog {
    pub fn push(&mut self, frame: &Frame) {
        if self.bytes + frame.data().len() > BYTES_MAX || self.frames.len() >= FRAMES_MAX {
            *self = Self::default();
        }
        if frame.keyframe || !self.frames.is_empty() {
            self.bytes += frame.data().len();
            self.frames.push_back(frame.clone());
        }
    }

    /// Drops the GOPs that no frame after this presentation time needs.
    pub fn release(&mut self, converted: MediaTime) {
        let keyframe = self.frames.iter().rfind(|frame| frame.keyframe && frame.pts <= converted);
        let Some(needed_from) = keyframe.map(|frame| frame.dts) else { return };
        while let Some(frame) = self.frames.pop_front_if(|frame| frame.dts < needed_from) {
            self.bytes -= frame.data().len();
        }
    }

    pub fn frames(&self) -> Vec<Frame> {
        self.frames.iter().cloned().collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Track, TrackId, codec::Codec, time::ms};

    /// Open GOPs: two frames that follow each keyframe are presented before it.
    fn backlog(frames: i64, gop: i64) -> Backlog {
        let track = Track::new(TrackId::VIDEO, Codec::Hevc, "");
        let mut backlog = Backlog::default();
        for dts in 0..frames {
            let delay = match dts % gop {
                0 => 3,
                1 | 2 => 0,
                _ => 1,
            };
            backlog.push(&Frame::new(&track, (ms(dts), ms(dts + delay)), dts % gop == 0, "data"));
        }
        backlog
    }

    #[test]
    fn a_gop_stays_until_the_leading_frames_of_the_next_are_converted() {
        let mut backlog = backlog(30, 10);
        for (converted, first) in [(0, 0), (11, 0), (13, 10), (30, 20)] {
            backlog.release(ms(converted));
            assert_eq!(backlog.frames()[0].dts, ms(first), "{converted}");
        }
        assert_eq!(backlog.bytes, 40);
    }

    #[test]
    fn an_overlong_gop_is_not_kept() {
        assert!(backlog(5_000, 5_000).frames().is_empty());
        assert_eq!(backlog(5_002, 5_000).frames().len(), 2);
    }
}
