//! An RTSP camera and an HTTP origin with switchable quirks, for tests.
//!
//! They share no code with the product, and FFmpeg encodes, packetizes and muxes their media.

mod clip;
mod description;
mod feed;
mod files;
mod origin;
mod quirk;
mod rtmp;
mod rtsp;
mod server;

pub use clip::{AAC, Clip, H264, HEVC};
pub use description::describe;
pub use feed::{Feed, Packet, SECOND_PPS};
pub use files::Files;
pub use origin::{Origin, OriginQuirk};
pub use quirk::Quirk;
pub use rtmp::RtmpServer;
pub use rtsp::Camera;
pub use server::{Certificate, PASSWORD, Request, USER};
