//! Man pages and shell completions, made from the description of the command line. Packages hold them (deploy/package.sh).

use crate::cli::Cli;
use clap::CommandFactory as _;
use clap_complete::{Shell, generate_to};
use std::{path::Path, process::ExitCode};

/// Writes `keystone.1` with a page for each command, and completions for bash, zsh and fish.
///
/// # Errors
/// The folder cannot be written.
pub fn write(dir: &Path) -> anyhow::Result<ExitCode> {
    std::fs::create_dir_all(dir)?;
    clap_mangen::generate_to(Cli::command(), dir)?;
    for shell in [Shell::Bash, Shell::Zsh, Shell::Fish] {
        generate_to(shell, &mut Cli::command(), "keystone", dir)?;
    }
    Ok(ExitCode::SUCCESS)
}
