//! `keystone`: the operator's commands. The crate `local` runs a cluster on one machine.

pub mod backup;
pub mod cli;
pub mod doctor;
pub mod manual;
pub mod operator;
