//! Management of media nodes, apart from health decisions ([`cluster::monitor`]).
//!
//! Covers enrolment, heartbeats, port checks, drains, and sharing node state with the other control-apis.

pub mod dialback;
pub mod drain;
pub mod enrolment;
pub mod presence;
