//! `keystone`: the operator's commands. What runs a cluster on one machine is the crate `local`.

pub mod backup;
pub mod cli;
pub mod doctor;
pub mod manual;
pub mod operator;
