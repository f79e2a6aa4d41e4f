//! Pure parsers of what others put on the wire.

mod pasted;
pub mod proxy;
pub mod rtcp;
pub mod rtmp;
pub mod rtp;
pub mod sdp;
pub mod srt;
pub mod stun;
