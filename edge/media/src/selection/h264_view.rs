//! Presents a stream to receivers that take only H.264.
//!
//! H.264 passes unchanged. For any other codec, its H.264 copy becomes the main video. That copy is later than its source,
//! so audio is held back until the copy has reached the same time.

use crate::{Cataloger, Frame, MediaTime, Track, TrackId, TrackKind, time::ms};
use proto::api::Rendition;
use std::collections::VecDeque;

/// Audio waits this long for the copy, which is later than its source.
const HOLD_MAX: MediaTime = ms(4_000);
const HELD_FRAMES_MAX: usize = 4_096;

/// Replaces video in another codec by its copy, and interleaves all audio tracks with that.
#[derive(Debug, Default)]
pub struct H264View {
    cataloger: Cataloger,
    needs_copy: bool,
    has_keyframe: bool,
    audio: VecDeque<Frame>,
}

impl H264View {
    /// Takes the frames of all tracks. Unless `expects_copy`, audio goes on alone.
    pub fn push(&mut self, frame: Frame, expects_copy: bool, out: &mut Vec<Frame>) {
        let track = frame.track;
        let dts = frame.dts;
        if track.is_published() {
            self.needs_copy = frame.payload.catalog.needs_copy();
        }
        if !self.needs_copy {
            self.release(|_| true, out);
            self.has_keyframe = false;
            if track == TrackId::VIDEO || track.kind == TrackKind::Audio {
                out.push(frame);
            }
        } else if track.kind == TrackKind::Audio {
            if let Some(format) = frame.format() {
                self.cataloger.announce(format);
            }
            self.audio.push_back(frame.moved_to(track));
            if expects_copy && !self.has_keyframe {
                self.audio.retain(|held| dts - held.dts <= HOLD_MAX);
            }
            let may_wait = expects_copy && self.audio.len() < HELD_FRAMES_MAX;
            self.release(|held| !may_wait || dts - held > HOLD_MAX, out);
        } else if track == TrackId::derived(Rendition::Source) && (self.has_keyframe || frame.keyframe) {
            if !self.has_keyframe {
                self.has_keyframe = true;
                self.audio.retain(|held| held.dts >= dts);
            }
            self.release(|held| held < dts, out);
            // FFmpeg's parser follows a change from the encoder's H.264 only by parameter sets within the frame.
            let frame = if frame.keyframe {
                frame.with_data(Frame::from_h264(dts, frame.keyframe, frame.h264_units()).shared_data())
            } else {
                frame
            };
            let main =
                frame.with_format(|track| *track = Track::new(TrackId::VIDEO, track.codec, track.config.clone()));
            out.push(self.cataloger.attach(main));
        }
    }

    fn release(&mut self, is_due: impl Fn(MediaTime) -> bool, out: &mut Vec<Frame>) {
        while let Some(frame) = self.audio.pop_front_if(|frame| is_due(frame.dts)) {
            out.push(self.cataloger.attach(frame));
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::codec::Codec;

    /// Ten seconds of HEVC. Its copy starts after six, and is 400 ms late.
    fn view(has_copy: bool) -> Vec<Frame> {
        let mut view = H264View::default();
        let mut cataloger = Cataloger::default();
        let mut out = Vec::new();
        let frame = |id, codec, at: i64| Frame::new(&Track::new(id, codec, ""), (ms(at), ms(at)), at % 1_000 == 0, "");
        for at in (0..10_000).step_by(40) {
            let published = [frame(TrackId::VIDEO, Codec::Hevc, at), frame(TrackId::AUDIO, Codec::Aac, at)];
            let copy =
                (has_copy && at > 6_000).then(|| frame(TrackId::derived(Rendition::Source), Codec::H264, at - 400));
            published
                .map(|frame| cataloger.attach(frame))
                .into_iter()
                .chain(copy)
                .for_each(|frame| view.push(frame, has_copy, &mut out));
        }
        assert!(out.iter().all(|frame| frame.track.is_main() && !frame.payload.catalog.needs_copy()));
        out
    }

    #[test]
    fn starts_at_a_keyframe_of_the_copy_with_audio_in_order() {
        let frames = view(true);
        assert_eq!((frames[0].keyframe, frames[0].dts, frames[0].payload.catalog.tracks().len()), (true, ms(6_000), 2));
        assert!(frames.is_sorted_by_key(|frame| frame.dts) && frames.len() == 90 + 89);
    }

    #[test]
    fn audio_plays_at_once_if_there_will_be_no_copy() {
        assert_eq!(view(false).len(), 250);
    }
}
