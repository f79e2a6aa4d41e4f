//! `keystone`: the operator's commands, and a whole cluster on one machine.

use clap::Parser;
use keystone::{
    backup,
    cli::{Cli, Command},
    doctor, manual, operator,
};
use std::{io::IsTerminal as _, process::ExitCode};
use supervisor::{paths::EmbeddedWebUi, program, say, up};

/// Written by `build.rs`; present with the `standalone` feature.
static WEB_UI: Option<EmbeddedWebUi> = include!(concat!(env!("OUT_DIR"), "/web_ui.rs"));

// Children end with the thread that started them, so all of them are started from this one.
#[tokio::main(flavor = "multi_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    let mut link: Option<String> = None;
    let exit_code = program::run("keystone", async |config| {
        let result: anyhow::Result<ExitCode> = match cli.command {
            Command::Up(args) => up::run(args, config, WEB_UI).await,
            Command::Backup(args) => Box::pin(backup::backup(args, config)).await,
            Command::Restore(args) => Box::pin(backup::restore(args, config)).await,
            Command::Login(args) => operator::login(args, config).await,
            Command::Logout { api } => operator::logout(api, config).await,
            Command::Status(args) => operator::status(args, config).await,
            Command::Edges { api, command } => operator::edges(api, command, config).await,
            Command::Nodes { api, command } => operator::nodes(api, command, config).await,
            Command::Users { api, command } => operator::users(api, command, config).await,
            Command::Streams { api, command } => operator::streams(api, command, config).await,
            Command::Clips { api, command } => operator::clips(api, command, config).await,
            Command::Usage(args) => operator::usage(args, config).await,
            Command::Tokens { api, command } => operator::tokens(api, command, config).await,
            Command::Recordings { api, command } => operator::recordings(api, command, config).await,
            Command::Webhooks { api, command } => operator::webhooks(api, command, config).await,
            Command::Route { api, stream } => operator::route(api, &stream, config).await,
            Command::Kick { api, session } => operator::kick(api, &session, config).await,
            Command::Health { api, stream } => operator::health(api, &stream, config).await,
            Command::Ladder { api, stream, set } => operator::ladder(api, &stream, set, config).await,
            Command::Doctor(args) => Box::pin(doctor::run(args, config)).await,
            Command::Drill(args) => Box::pin(operator::drill(args, config)).await,
            Command::Probe { url } => doctor::probe(&url).await,
            Command::Manual { dir } => manual::write(&dir),
        };
        link = result.as_ref().err().and_then(manual_link);
        result
    })
    .await;
    // Scripts read the error as one line.
    if let Some(link) = link
        && std::io::stderr().is_terminal()
    {
        say::note(&format!("See {link}"));
    }
    exit_code
}

fn manual_link(error: &anyhow::Error) -> Option<String> {
    error.downcast_ref::<operator::ClientError>()?.manual_link().map(str::to_owned)
}
