//! Media enters and leaves by these protocols. Each converts to and from frames, and only restreams use the others.
//!
//! Clients connect to [`rtmp`], [`srt`], [`webrtc`] and `hls`. With `sources` and `outputs`, the edge is the client of another server.

pub(crate) mod hls;
pub(crate) mod outputs;
pub mod rtmp;
pub(crate) mod sources;
pub mod srt;
pub mod webrtc;
