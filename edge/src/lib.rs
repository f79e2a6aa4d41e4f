//! edge-gateway: the address publishers and viewers reach.
//!
//! Listeners (`http`, `rtmp_server`, `srt`) ask the [`broker`] for a session. Each stream's actor (`stream`) owns its [`sessions`] and its
//! connections to media nodes (`upstream`). `replica` is the edge's copy of Redis, with which it continues during an outage.
//! Only [`app`] knows which parts are wired together, only [`config`] reads the environment.

pub mod admit;
pub mod app;
pub mod broker;
pub mod cluster;
pub mod config;
pub mod control;
mod cpu;
mod drain;
pub mod error;
mod ffmpeg;
mod health;
mod hls;
pub mod hooks;
mod http;
mod load;
pub mod metrics;
pub mod nodes;
mod outputs;
mod peers;
mod publishing;
mod recordings;
mod renditions;
pub mod replica;
mod reports;
mod rtmp;
pub mod rtmp_server;
pub mod sessions;
mod signaling;
pub mod srs;
pub mod srt;
mod stream;
mod transcode;
mod upstream;
pub mod webrtc;
mod workers;

pub use crate::{app::App, config::Config, error::ApiError, recordings::check_recordings};
