//! Man pages and shell completions, made from the description of the command line. Packages hold them (scripts/package.sh).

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

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Command;

    const PAGE: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/cli.md");

    /// The command's own arguments, and then its subcommands.
    fn section(command: &Command, path: &str) -> String {
        let text = |styled: Option<&clap::builder::StyledStr>| styled.map(ToString::to_string).unwrap_or_default();
        let is_shared = |arg: &clap::Arg| arg.is_global_set() && path != "keystone nodes";
        let item = |arg: &clap::Arg| {
            let name = arg.get_long().map_or_else(|| arg.get_id().as_str().to_uppercase(), |long| format!("--{long}"));
            let defaults = arg.get_default_values().iter().map(|value| format!(" (default: `{}`)", value.display()));
            format!("- `{name}`: {}{}\n", text(arg.get_help()), defaults.collect::<String>())
        };
        let arguments: String =
            command.get_arguments().filter(|arg| !arg.is_hide_set() && !is_shared(arg)).map(item).collect();
        let children = command.get_subcommands().filter(|child| !child.is_hide_set());
        let children: String = children.map(|child| section(child, &format!("{path} {}", child.get_name()))).collect();
        let level = "#".repeat(path.split(' ').count());
        let gap = if arguments.is_empty() { "" } else { "\n" };
        format!("{level} {path}\n\n{}.\n\n{arguments}{gap}{children}", text(command.get_about()))
    }

    #[test]
    fn the_reference_page_is_generated_from_the_command_line() {
        let note = "\n\nEvery command that calls the API takes the options of [`keystone nodes`](#keystone-nodes). It uses the cluster of `keystone login` or `keystone up`,\nunless `KEYSTONE_API` has a cluster's URL and `KEYSTONE_TOKEN` an [API key](api.md). After `keystone up --data DIR`, pass the same `--data`.\n\nScripts should use `--json`. Tables gain columns only at the end, but cells can be empty or contain spaces. `nodes show` adds every field, such as\n`info.version`, when its output is not a terminal.\n\n## ";
        let page = section(&Cli::command(), "keystone").replacen("\n\n## ", note, 1).trim_end().to_owned() + "\n";
        if std::env::var_os("UPDATE_DOCS").is_some() {
            std::fs::write(PAGE, &page).unwrap();
        }
        assert!(
            std::fs::read_to_string(PAGE).unwrap() == page,
            "docs/cli.md is outdated: run this test with UPDATE_DOCS=1"
        );
    }
}
