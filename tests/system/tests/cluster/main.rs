//! Whole clusters from real parts: PostgreSQL, Redis, Caddy, both services, and media nodes.
//!
//! Each test starts its own on shifted ports with its own folder; `tests/nextest.toml` limits how many run at once. They need the
//! programs that `cargo build --workspace` puts beside the tests.
#![allow(clippy::unwrap_used, clippy::print_stdout, reason = "a test that cannot go on says so, and shows its counts")]

mod all_only;
mod backup;
mod balancer;
mod bridge;
mod callback;
mod cdn;
mod command;
mod cues;
mod demo;
mod doctor;
mod drill;
mod edges;
mod ends;
mod failover;
mod faults;
mod files;
mod front;
mod hls;
mod limits;
mod lost_edge;
mod observe;
mod operator;
mod outages;
mod outputs;
mod path;
mod ports;
mod postgres;
mod private;
mod protocols;
mod proxy;
mod reconnect;
mod recordings;
mod rtmp;
mod scaling;
mod settings;
mod sources;
mod srt;
mod support;
mod twins;
mod two_faced;
mod upgrade;
mod usage;
