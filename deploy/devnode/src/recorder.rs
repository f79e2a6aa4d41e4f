//! Writes a publisher's frames to the node's HLS store.

use super::{
    frame::Frame,
    hls::Segmenter,
    mp4::{self, AudioFormat},
    registry::Subject,
    shared::Node,
};
use media::{PerTrack, TrackKind};
use proto::srs::hook::Action;

/// One publisher's HLS: its frames as they are, in fragmented MP4. Nothing is written before the first keyframe with parameter sets.
#[derive(Debug)]
pub(crate) struct Recorder {
    subject: Subject,
    /// An RTMP publisher says it before its first frame.
    pub(crate) audio: Option<AudioFormat>,
    init: Vec<u8>,
    /// Of each track in `init`.
    timescales: PerTrack<Option<u32>>,
    sequence: u32,
    /// The newest frame of each track: it lasts until the next one.
    newest: PerTrack<Option<Frame>>,
    segmenter: Segmenter,
}

impl Recorder {
    pub(crate) fn new(subject: Subject, audio: Option<AudioFormat>) -> Self {
        let (newest, segmenter) = (PerTrack::default(), Segmenter::default());
        Self { subject, audio, init: Vec::new(), timescales: PerTrack::default(), sequence: 0, newest, segmenter }
    }

    pub(crate) fn push(&mut self, node: &Node, frame: &Frame) {
        if frame.keyframe
            && let Some(init) = mp4::init_segment(&frame.payload.0, self.audio)
            && init != self.init
        {
            node.hls.begin(&self.subject.url, init.clone().into(), node.now());
            let timescales = PerTrack { audio: self.audio.map(AudioFormat::hz), video: Some(frame.track.clock_rate()) };
            *self = Self { init, timescales, ..Self::new(self.subject.clone(), self.audio) };
        }
        let Some(timescale) = self.timescales[frame.track] else { return };
        let Some(ready) = self.newest[frame.track].replace(frame.clone()) else { return };
        if ready.track == TrackKind::Video
            && let Some((seconds, data)) =
                self.segmenter.cut(ready.dts.ticks(timescale).cast_unsigned(), ready.keyframe)
        {
            self.finished(node, seconds, data);
        }
        // Audio before the first video frame would begin a segment that no player can start.
        if self.segmenter.begin.is_some() {
            self.sequence = self.sequence.wrapping_add(1);
            self.segmenter.data.extend(mp4::fragment(self.sequence, &ready, frame.dts, timescale));
        }
    }

    /// Keeps a segment and tells of it.
    fn finished(&self, node: &Node, seconds: f64, data: Vec<u8>) {
        let url = &self.subject.url;
        if node.hls.append(url, seconds, data.into(), node.now()).is_none() {
            return;
        }
        node.hooks.tell(node.hooks.about(Action::OnHls, &self.subject));
    }
}
