//! `keystone-trials`: whole clusters broken, attacked, and played to by every client.

use clap::Parser;
use std::process::ExitCode;
use trials::{
    chaos,
    cli::{Cli, Command},
    hostile, hosts, matrix, scenarios,
};

// Children end with the thread that started them, so all of them are started from this one.
#[tokio::main(flavor = "multi_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    local::program::run("keystone-trials", async |config| match cli.command {
        Command::Chaos(args) => Box::pin(chaos::command(args, config)).await,
        Command::Matrix(args) => Box::pin(matrix::command(args, config)).await,
        Command::Hosts(args) => Box::pin(hosts::command(args, config)).await,
        Command::Scenarios(args) => Box::pin(scenarios::command(args, config)).await,
        Command::Players(args) => Box::pin(matrix::players::command(args, config)).await,
        Command::Hostile(args) => Box::pin(hostile::command(args, config)).await,
    })
    .await
}
