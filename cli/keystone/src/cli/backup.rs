//! The arguments of `keystone backup` and `keystone restore`.

use clap::Args;
use std::path::PathBuf;

/// `keystone backup`.
#[derive(Debug, Args)]
pub struct Backup {
    /// The file to create, such as `keystone.zip`.
    pub file: PathBuf,
    /// Include the recordings.
    #[arg(long)]
    pub recordings: bool,
    /// The cluster's data directory [default: the one that `keystone up` uses].
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
}

/// `keystone restore`.
#[derive(Debug, Args)]
pub struct Restore {
    /// A file from `keystone backup`.
    pub file: PathBuf,
    /// The data directory to restore into. Its cluster must be stopped.
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// Replace an existing cluster without asking.
    #[arg(long)]
    pub yes: bool,
}
