//! Media nodes: enrolment, addresses and health.

pub mod controls;
pub mod dialback;
pub mod discovery;
pub mod drain;
pub mod enrolment;
pub mod health;
pub mod health_table;
pub mod heartbeat;
pub mod heartbeat_validation;
