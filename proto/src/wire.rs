//! Pure parsers of wire protocols.

pub mod hls_push;
mod pasted;
pub mod proxy;
pub mod rtcp;
pub mod rtmp;
pub mod rtp;
pub mod sdp;
pub mod srt;
pub mod stun;
pub mod subtitles;
pub mod text;
