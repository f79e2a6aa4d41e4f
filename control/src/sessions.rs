//! The table of live sessions, replicated to every control-api by the `gossip` crate.
//!
//! [`table`] serves hooks and queries, [`sync`] replicates it through Redis, `records` keeps per-session keys in Redis, and [`traffic`]
//! reads traffic statistics.

mod batcher;
mod records;
pub mod sync;
pub mod table;
pub mod traffic;

pub use ::gossip::{Filter, OnNode, Opened};
pub use proto::session::Known;
pub use table::SessionTable;
