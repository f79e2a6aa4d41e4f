//! Restores consistent state after the loss of a process, a store or a message.

pub mod ports;
pub mod reconcile;
mod refill;

pub use reconcile::Reconciler;
