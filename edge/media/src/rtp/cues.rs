//! Makes the packets that add cues to a WHIP publisher's video.
//!
//! They have no sequence numbers in the publisher's stream. They are kept as long as their frames, so that every node gets the same packets.

use super::{Packets, Stream};
use crate::{
    Frame, TrackId, TrackKind,
    codec::h264::is_first_slice,
    cue::{Cue, Embedder},
    format::rtp::{h264_pixels, h264_slice_data},
};
use std::collections::BTreeMap;

#[derive(Debug, Default)]
pub struct CuePackets {
    embedder: Embedder,
    /// By the sequence number of the packet that they precede.
    inserted: BTreeMap<u64, Packets>,
}

impl CuePackets {
    /// Takes what was just appended to `stream`. `posted` is read only if that can carry cues. See also [`Embedder::unit`].
    pub fn push(
        &mut self,
        stream: &Stream,
        frame: &Frame<Packets>,
        posted: impl Iterator<Item = Cue>,
        not_before_ms: impl FnOnce() -> u64,
    ) {
        let sequence = frame.payload.content_start();
        if frame.track != TrackId::VIDEO {
            return;
        }
        let Some(payload) = frame.payload.payload(sequence) else { return };
        let starts_frame = h264_slice_data(payload).next().is_some_and(|(starts, data)| starts && is_first_slice(data));
        // SRS leaves whatever precedes an SPS out of RTMP.
        if !starts_frame || h264_pixels(payload).is_some() {
            return;
        }
        posted.for_each(|cue| self.embedder.add(cue, frame.pts));
        if let Some(unit) = self.embedder.unit(frame, not_before_ms) {
            self.inserted = self.inserted.split_off(&stream.sequences(TrackKind::Video).start);
            self.inserted.insert(sequence, Packets::from_h264(std::iter::once(&*unit), None));
        }
    }

    /// The payloads to send before this video packet, with its timestamp.
    pub fn before(&self, sequence: u64) -> impl Iterator<Item = &[u8]> {
        self.inserted.get(&sequence).into_iter().flat_map(Packets::payloads)
    }
}
