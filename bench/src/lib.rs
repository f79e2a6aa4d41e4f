//! Measurements: each beside a peer in the same run, or as a cost per unit of work, because bare times say more about the machine than
//! about the program. `bench/README.md` has the figures, how they were taken and on what.
//!
//! Real parts: the edge, control-api, Redis, PostgreSQL, nginx. Played here: media nodes, clients, and for the edge control-api's part, so that
//! what is counted is the edge alone. Everything is on loopback, and every run is bounded in requests and time.

pub mod backup;
mod browser;
mod cluster;
pub mod compare;
pub mod crowds;
pub mod fanout;
mod ffmpeg;
pub mod hls;
pub mod hooks;
pub mod line;
pub mod load;
mod mediamtx;
mod metrics;
pub mod nginx;
pub mod process;
mod random;
pub mod replace;
pub mod report;
pub mod rtmp;
pub mod serve;
pub mod soak;
pub mod srs;
pub mod srt;
pub mod startup;
pub mod transcode;
pub mod webrtc;
pub mod whip;
pub mod wire;
pub mod world;
