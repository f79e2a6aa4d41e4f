//! The live session table of this process, the same on every control node (crate `gossip`).
//!
//! [`table`] is what hooks and readers use, [`sync`] talks to the other control nodes over Redis, `records` is what Redis keeps of single sessions, and
//! [`traffic`] reads what sessions carry.

mod batcher;
mod records;
pub mod sync;
pub mod table;
pub mod traffic;

pub use ::gossip::{Filter, OnNode, Opened};
pub use proto::session::Known;
pub use table::SessionTable;
