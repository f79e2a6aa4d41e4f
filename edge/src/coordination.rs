//! These modules work for control-api: the edge forwards the nodes' [`hooks`], sends `reports`, and runs `workers` for the jobs that it is given.

pub mod hooks;
pub(crate) mod reports;
pub(crate) mod workers;
