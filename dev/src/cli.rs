//! The command line.

use clap::{Args, Parser, Subcommand};
use devnode::Devnode;
use std::{ffi::OsString, time::Duration};
use supervisor::args::{ClusterArgs, seconds};

/// Keystone's development tools.
#[derive(Debug, Parser)]
#[command(name = "keystone-dev", version, arg_required_else_help = true)]
pub struct Cli {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Start a cluster, publish test streams, play them by WHEP and print statistics.
    Demo(Demo),
    /// Run one built-in media node; `keystone up` starts it when there is no SRS.
    Devnode(Devnode),
    /// Write `.env` and the media nodes' configurations for stores and nodes that Docker runs (`make up`).
    DevSettings,
    /// Start a private PostgreSQL for tests, and run a command with `TEST_DATABASE_URL` set.
    TestStores(TestStores),
}

/// `keystone-dev demo`.
#[derive(Debug, Args)]
pub struct Demo {
    /// The cluster.
    #[command(flatten)]
    pub cluster: ClusterArgs,
    /// End after this long, e.g. `30s` or `2m`; until Ctrl-C when absent.
    #[arg(long = "for", value_name = "TIME", value_parser = seconds)]
    pub lasts: Option<Duration>,
    /// One JSON object per line instead of the table.
    #[arg(long)]
    pub json: bool,
}

/// `keystone-dev test-stores -- COMMAND…`.
#[derive(Debug, Args)]
pub struct TestStores {
    /// What to run.
    #[arg(required = true, trailing_var_arg = true, allow_hyphen_values = true)]
    pub command: Vec<OsString>,
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_line_is_consistent() {
        use clap::CommandFactory;
        Cli::command().debug_assert();
    }

    #[test]
    fn test_stores_takes_a_whole_command() {
        let cli =
            Cli::try_parse_from(["keystone-dev", "test-stores", "--", "cargo", "nextest", "run", "-p", "x"]).unwrap();
        assert!(matches!(cli.command, Command::TestStores(TestStores { command }) if command.len() == 5));
    }
}
