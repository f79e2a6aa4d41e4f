//! What control-api decides about streams, media nodes and sessions, without stores and sockets. control-api and the simulation both run it.

pub mod claims;
pub mod connection;
pub mod hooks;
pub mod monitor;
pub mod nodes;
pub mod problems;
pub mod recovery;
pub mod scaling;
pub mod scheduler;
pub mod sessions;

/// A periodic job failed because a store is unavailable. It is retried at its next run.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A validation error.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {rule}")]
pub struct Invalid {
    /// Path of the value in the request's body.
    pub field: &'static str,
    /// The requirement that it violates.
    pub rule: &'static str,
}
