//! Defines the messages between the data threads and the tasks of publishers and renditions.

use media::{
    Frame,
    rtp::{Packet, Packets},
};
use proto::api::Rendition;

/// A publisher's video packet that is not forwarded to its node.
#[derive(Debug)]
pub(crate) struct SidePacket {
    pub(crate) ssrc: u32,
    header: Packet<'static>,
    payload: Vec<u8>,
}

impl SidePacket {
    /// A second of 10 Mbit/s.
    pub(crate) const QUEUE_MAX: usize = 1_024;

    pub(super) fn new(ssrc: u32, packet: &Packet<'_>) -> Self {
        let Packet { sequence, timestamp, marker, keyframe, payload, .. } = *packet;
        Self {
            ssrc,
            header: Packet { sequence, timestamp, marker, keyframe, payload: &[], padding: 0 },
            payload: payload.to_vec(),
        }
    }

    pub(crate) fn packet(&self) -> Packet<'_> {
        Packet { payload: &self.payload, ..self.header }
    }
}

#[derive(Debug)]
pub(crate) enum PublisherUpdate {
    /// Converted video and its RTP timestamp.
    Converted(u32, Frame),
    /// Requests a keyframe of this SSRC.
    Keyframe(u32),
    /// The edge has started to read the stream from its node by RTMP, and needs a keyframe.
    RtmpPullOpened,
}

#[derive(Debug, Clone)]
pub(crate) enum RenditionUpdate {
    Frame(Rendition, Frame<Packets>),
    /// Whether new viewers wait for a converted source.
    Converting(bool),
}
