//! Benchmarks, each beside a peer in the same run or as a cost per unit of work, because bare times say more about the machine than about
//! the program. `bench/README.md` has the commands.
//!
//! Everything is on loopback or in network namespaces of its own, and every run is bounded in requests and time.

mod browser;
pub mod cameras;
mod certificate;
mod cluster;
pub mod fanout;
mod ffmpeg;
pub mod hls;
pub mod installed;
mod load;
mod lone_edge;
mod mediamtx;
mod metrics;
mod nginx;
mod process;
mod random;
pub mod report;
mod serve;
pub mod sessions;
pub mod soak;
pub mod sources;
mod srs;
pub mod srt;
pub mod startup;
pub mod streams;
pub mod transcode;
mod viewers;
mod wire;
