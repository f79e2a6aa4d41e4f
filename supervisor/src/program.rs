//! The setup and error handling that all programs share.

use crate::{config::Config, say};
use std::process::ExitCode;

/// Reads the settings, runs the command, and prints its error. Exit code 64 for settings that cannot be used.
pub async fn run(name: &str, command: impl AsyncFnOnce(Config) -> anyhow::Result<ExitCode>) -> ExitCode {
    kit::tls::install_provider();
    let config = match Config::from_process() {
        Ok(config) => config,
        Err(error) => {
            say::note(&format!("{name}: {error}"));
            return ExitCode::from(64);
        }
    };
    command(config).await.unwrap_or_else(|error| {
        say::note(&format!("{name}: {}", with_causes(&error)));
        ExitCode::FAILURE
    })
}

/// An error and its causes, omitting those that its message already contains.
fn with_causes(error: &anyhow::Error) -> String {
    let texts = error.chain().map(ToString::to_string);
    let joined = |text: String, cause: String| if text.contains(&cause) { text } else { format!("{text}: {cause}") };
    texts.reduce(joined).unwrap_or_default()
}
