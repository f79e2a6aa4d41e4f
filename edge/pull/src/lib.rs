//! This crate reads the protocols of cameras and other servers, without I/O or a clock.
//!
//! Few cameras follow the specifications, so every parser reads only what it needs, and damage costs only the damaged frame. Size limits apply
//! while reading. Arguments named `now` are the time since any fixed instant.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

pub mod auth;
pub mod hls;
pub mod http;
pub mod mp4;
pub mod rtmp;
pub mod rtp;
pub mod rtsp;
pub mod sdp;
mod text;

pub const FRAME_LEN_MAX: usize = 8 << 20;
/// A frame takes memory however short it is.
pub const SEGMENT_FRAMES_MAX: usize = 50_000;
const AUDIO_TRACKS_MAX: usize = 8;

/// Input that ends a pull.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Error {
    /// What it is, and its limit in bytes.
    #[error("{} is larger than {} KiB.", .0, .1 >> 10)]
    TooLarge(&'static str, usize),
    #[error("A web server answers at this port. Use the camera's RTSP port, which is usually 554.")]
    WebServer,
    #[error("What the server sends is not {0}. Check the address and its port.")]
    Unreadable(&'static str),
}

impl Error {
    const LARGE_FRAME: Self = Self::TooLarge("A frame", FRAME_LEN_MAX);
}

const fn ms(millis: i64) -> media::MediaTime {
    media::MediaTime::from_millis(millis)
}

/// Unlike [`media::MediaTime::from_ticks`], it is exact for every timescale.
fn media_time(ticks: i64, timescale: u32) -> media::MediaTime {
    const FINEST: u32 = 705_600_000;
    let units = i128::from(ticks) * i128::from(FINEST) / i128::from(timescale.max(1));
    media::MediaTime::from_ticks(units.try_into().unwrap_or(i64::MAX), FINEST)
}
