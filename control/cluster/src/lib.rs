//! What control-api decides about streams, media nodes and sessions, without stores and sockets. control-api and the simulation both run it.

pub mod claims;
pub mod connection;
pub mod hooks;
pub mod monitor;
pub mod nodes;
pub mod problems;
pub mod recovery;
pub mod scheduler;
pub mod sessions;

/// Why a periodic job did not end well: a store is unavailable. It is tried again at its next turn.
pub type Failure = Box<dyn std::error::Error + Send + Sync>;

/// A value that breaks a rule.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("{field}: {rule}")]
pub struct Invalid {
    /// Path of the value in the request's body.
    pub field: &'static str,
    /// What it must be.
    pub rule: &'static str,
}
