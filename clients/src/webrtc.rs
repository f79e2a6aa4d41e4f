//! WHIP publisher and WHEP viewer.
//!
//! Both are real WebRTC clients on str0m: they POST an offer, follow `Location`, do ICE, DTLS and SRTP, and count only
//! what the protocol stack delivered. [`publish`] sends a moving test pattern with audio from `ffmpeg`, or pre-encoded
//! frames ([`Clip`]); [`play`] counts depacketised frames, and of the video only those that parse as an H.264 access
//! unit. One UDP socket and one task each; nothing here is shared between clients.
//!
//! Limits: UDP host candidates only (no TURN, no ICE-TCP), one audio and one video track, H.264 and Opus, no trickle
//! ICE, and no reconnect. [`Stats::state`] reports the end of a session.

mod client;
mod clip;
mod h264;
mod ogg;
mod session;
mod signal;
mod source;
mod stats;

pub use client::{PlayOptions, PublishOptions, SessionHandle, observe, play, publish};
pub use clip::Clip;
pub use h264::{is_keyframe, nal_units};
pub use signal::MediaError;
pub use source::{Source, TestPicture};
pub use stats::{ConnectionState, Stats};
