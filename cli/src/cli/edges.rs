//! The arguments of `keystone edges`.

use super::{ids, seconds};
use clap::Subcommand;
use std::time::Duration;

#[derive(Debug, Subcommand)]
pub enum EdgesCommand {
    /// List the running edges.
    List,
    /// Move an edge's clients and work to other edges. It exits when it is empty and its spool is uploaded, or at the deadline.
    Drain {
        /// The edge's id.
        #[arg(value_parser = ids::id)]
        edge: String,
        /// Time until the remaining sessions are disconnected, e.g. `90s` or `2h` [default: 15m].
        #[arg(long, value_name = "TIME", value_parser = seconds)]
        deadline: Option<Duration>,
        /// Don't wait until the edge has exited.
        #[arg(long)]
        no_wait: bool,
    },
}
