//! Which publisher has a stream, and on which node.

mod announce;
mod contest;
pub mod degraded;
pub mod explain;
mod failover;
pub mod homes;
pub mod kicks;
pub mod placement;
pub mod ports;
pub mod reconnect;
pub mod records;
pub mod rules;
pub mod service;
pub mod standby;

pub use announce::SessionSelector;
pub use service::Claims;
