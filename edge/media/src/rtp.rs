//! Carries frames as numbered RTP packets, for WebRTC.
//!
//! A [`Receiver`] turns the packets of one source into frames of [`Packets`] with the stream's own sequence numbers and timestamps. A [`Bridge`]
//! packetizes whole frames instead. A [`Stream`] buffers them and finds each packet by its number. Sequence numbers are extended to 64 bits and never
//! wrap. A [`Sender`] gives one viewer its video, from that stream or from one of the [`Renditions`]. All viewers get the same
//! [`ViewerAudio`].

mod audio;
mod bridge;
mod clock;
mod cold_start;
mod cues;
mod depacketizer;
mod packets;
mod receiver;
mod renditions;
mod retimer;
mod sender;
mod stream;

pub use audio::{AudioPacking, ViewerAudio};
pub use bridge::Bridge;
pub use clock::{Clock, ReportClock, ntp};
pub use cold_start::{CachedGop, Unusable};
pub use cues::CuePackets;
pub use depacketizer::{Depacketizer, VideoCodec};
pub use packets::{Packet, Packets};
pub use receiver::{Output, Receiver};
pub use renditions::{Packetizer, Renditions, Video};
pub use sender::{Outgoing, Sender, SenderOptions};
pub use stream::{Pushed, Stream};

#[cfg(test)]
mod tests;
