//! All SQL ([`pg`]), the schema migrations ([`migrate`]), and the propagation of changes to Redis ([`cache`]).

pub mod cache;
pub mod copies;
pub mod encrypted_nodes;
pub mod migrate;
pub mod pg;
pub mod queue;
pub mod snapshots;
