//! Media handling, against what FFmpeg encodes and decodes.

mod health;
mod hls;
mod mpegts;
mod transcode;
mod year;
