//! Container and payload formats.

pub mod cmaf;
pub mod flv;
pub mod mpegts;
pub(crate) mod rtp;
