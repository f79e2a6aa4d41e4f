//! The arguments of `keystone backup` and `keystone restore`.

use clap::Args;
use std::path::PathBuf;

/// `keystone backup`.
#[derive(Debug, Args)]
pub struct Backup {
    /// The file to create, such as `keystone.zip`, or `-` for standard output.
    pub file: PathBuf,
    /// Fail unless the recordings can be included. Those in a folder are included by default.
    #[arg(long)]
    pub recordings: bool,
    /// Leave out the recordings, which you back up yourself.
    #[arg(long, conflicts_with = "recordings")]
    pub no_recordings: bool,
    /// For a cluster with `DATABASE_URL`: save everything but the database, which you back up yourself.
    #[arg(long)]
    pub no_database: bool,
    /// Save the database only if it is of an older minor version, into the folder that FILE names. Without `--data`, it is the one at
    /// `DATABASE_URL`. `keystone up` and the package run this before they migrate.
    #[arg(long, conflicts_with_all = ["recordings", "no_database", "json"])]
    pub before_upgrade: bool,
    /// The cluster's data directory [default: the one that `keystone up` uses].
    #[arg(long, value_name = "DIR")]
    pub data: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}

/// `keystone restore`.
#[derive(Debug, Args)]
pub struct Restore {
    /// A file from `keystone backup`, or `-` for standard input.
    pub file: PathBuf,
    /// The data directory to restore into. Its cluster must be stopped.
    #[arg(long, value_name = "DIR")]
    pub data: PathBuf,
    /// Replace an existing cluster without asking.
    #[arg(long)]
    pub yes: bool,
    /// The settings that `keystone up` will get. They say where recordings go, and are checked against the backup.
    #[arg(long, value_name = "FILE")]
    pub env_file: Option<PathBuf>,
    /// Print JSON.
    #[arg(long)]
    pub json: bool,
}
