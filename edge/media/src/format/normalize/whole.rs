//! Normalizes video whose keyframes describe its format, such as AV1 and VP9. Its configuration is taken from those keyframes.

use super::CONFIG_LEN_MAX;
use crate::{Demuxed, Frame, FrameMaker, Track, codec::carriage::WholeFrames};
use bytes::Bytes;

#[derive(Debug)]
pub(super) struct Whole {
    codec: &'static WholeFrames,
    /// The configuration from the last keyframe or complete sequence header.
    config: Option<Bytes>,
    maker: FrameMaker,
}

impl Whole {
    pub(super) fn new(codec: &'static WholeFrames) -> Self {
        Self { codec, config: None, maker: FrameMaker::default() }
    }

    pub(super) fn configure(&mut self, track: &Track, out: &mut Vec<Demuxed>) {
        if (self.codec.is_complete)(&track.config) {
            self.config = Some(track.config.clone());
            out.push(Demuxed::Track(track.clone()));
        }
    }

    pub(super) fn repair(&mut self, track: &Track, frame: Frame) -> Demuxed {
        let data = &frame.payload.data;
        let keyframe = (self.codec.is_keyframe)(data);
        if keyframe
            && let Some(config) = (self.codec.config)(data)
            && config.len() <= CONFIG_LEN_MAX
        {
            self.config = Some(config.into());
        }
        let sample = data.slice_ref((self.codec.sample)(data));
        if sample.is_empty() {
            return Demuxed::Unusable(frame);
        }
        let Some(config) = self.config.clone() else { return Demuxed::Unusable(frame) };
        Demuxed::Frame(self.maker.make(&track.with_config(config), (frame.dts, frame.pts), keyframe, sample))
    }
}
