//! The pipeline is the path of a stream's frames through this edge, whatever the protocol.
//!
//! | Module | Job |
//! |---|---|
//! | [`stream`] | the actor that owns everything below |
//! | [`ingest`], [`cues`] | prepare a publisher's frames |
//! | [`buffer`], [`pace`] | keep them for all readers, and decide how promptly they are handled |
//! | [`upstream`], [`subscription`] | connect the buffer to media nodes and to other edges |
//! | [`renditions`], [`transcode`], [`ffmpeg`] | add derived tracks |
//! | [`playback`] | reads one video and one audio track for a viewer |

pub(crate) mod buffer;
pub(crate) mod cues;
pub(crate) mod ffmpeg;
pub(crate) mod ingest;
pub(crate) mod pace;
pub(crate) mod playback;
pub(crate) mod renditions;
pub(crate) mod stream;
pub(crate) mod subscription;
pub(crate) mod transcode;
pub(crate) mod upstream;
