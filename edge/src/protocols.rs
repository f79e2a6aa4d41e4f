//! Media enters and leaves by these protocols. Each converts to and from frames.
//!
//! They do not depend on each other, except that restreams (`outputs`) use parts of `rtmp` and `srt`.
//!
//! Clients connect to [`rtmp`], [`srt`], [`webrtc`] and `hls`. With `sources` and `outputs`, the edge is the client of another server.

pub(crate) mod hls;
pub(crate) mod outputs;
pub mod rtmp;
pub(crate) mod sources;
pub mod srt;
pub mod webrtc;
