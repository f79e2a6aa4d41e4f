//! The built edge over HTTP: every line of docs/webrtc.md, SRS's own forms, bad input, and media nodes that fail.
#![expect(clippy::unwrap_used, reason = "a test that cannot go on has failed")]
#![expect(clippy::print_stderr, reason = "what a fake refused is said where a failing test shows it")]

mod auth;
mod bad_input;
mod cors;
mod drain;
mod encoders;
mod endpoints;
mod ffmpeg;
mod figures;
mod fleet;
mod flv;
mod grants;
mod health;
mod helpers;
mod hls;
mod hls_cluster;
mod hls_push;
mod hls_rights;
mod hooks;
mod hooks_order;
mod issuer_keys;
mod media;
mod outages;
mod outputs;
mod peers;
mod private_media;
mod program;
mod publishers;
mod quota;
mod recordings;
mod rtmp;
mod sessions;
mod sites;
mod srs_forms;
mod srt;
mod thumbnail;
mod tls;
mod transcode;
mod trickle;
mod upstream;
mod webrtc;
mod whep;
mod whip;
