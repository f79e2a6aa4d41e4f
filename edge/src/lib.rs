//! edge-gateway: the address that publishers and viewers reach.
//!
//! Each protocol has one folder (`rtmp`, `srt`, `webrtc`, `hls`), and asks the [`broker`] for its sessions. A stream's actor (`stream`) owns
//! them, and everything else that runs for the stream. Protocols hand frames to `ingest` and take them from `playback`.
//! `upstream` connects to media nodes, and `subscription` to other edges.
//! Only [`app`] knows how the parts are wired together, and only [`config`] reads the environment.

pub mod admit;
pub mod app;
pub mod broker;
mod buffer;
mod chunk_stream;
pub mod cluster;
pub mod config;
mod cues;
pub mod error;
mod ffmpeg;
mod hls;
pub mod hooks;
mod http;
mod ingest;
mod libsrt;
pub mod metrics;
mod outbound;
mod outputs;
mod playback;
mod recordings;
mod renditions;
mod reports;
pub mod rtmp;
pub mod sessions;
mod socket;
mod sources;
pub mod srt;
mod stream;
mod subscription;
mod transcode;
mod upstream;
pub mod webrtc;
mod workers;

pub use crate::{app::App, config::Config, error::ApiError, recordings::check_recordings};
