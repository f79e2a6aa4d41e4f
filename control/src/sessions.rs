//! The table of live sessions, replicated to every control-api by the `gossip` crate.
//!
//! [`table`] serves hooks and queries, [`sync`] replicates it through Redis, `records` keeps per-session keys in Redis, [`traffic`]
//! reads traffic statistics, and `checkpoints` saves open views.

mod batcher;
mod checkpoints;
mod records;
pub mod sync;
pub mod table;
pub mod traffic;

pub use ::gossip::{Filter, OnNode, Opened};
pub use proto::session::Known;
pub use table::SessionTable;
