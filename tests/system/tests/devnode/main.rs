//! The built-in media node with real clients, and compared with SRS.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "tests fail by panicking and print their counts")]

mod bridge;
mod play;
mod rtmp;
mod srs;
mod support;
mod webrtc;
