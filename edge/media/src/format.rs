//! Container and payload formats.

pub mod cmaf;
pub mod envelope;
pub mod flv;
pub(crate) mod matroska;
pub mod mpegts;
pub mod normalize;
pub mod rtp;
pub mod wire;
