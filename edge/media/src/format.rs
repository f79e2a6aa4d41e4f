//! These modules convert between frames and the container and payload formats at the borders of the edge.

pub mod cmaf;
pub mod envelope;
pub mod flv;
pub(crate) mod matroska;
pub mod mpegts;
pub mod normalize;
pub mod rtp;
pub mod wire;
