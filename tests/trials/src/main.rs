//! `keystone-trials`: whole clusters broken, attacked, and played to by every client.

use clap::Parser;
use std::process::ExitCode;
use trials::{
    chaos,
    cli::{Cli, Command},
    drill, hostile, hosts, list, matrix, scenarios,
};

// Children end with the thread that started them, so all of them are started from this one.
#[tokio::main(flavor = "multi_thread")]
async fn main() -> ExitCode {
    let cli = Cli::parse();
    supervisor::program::run("keystone-trials", async |config| match cli.command {
        Command::Chaos(args) => Box::pin(chaos::command(args, config)).await,
        Command::Matrix(args) => Box::pin(matrix::command(args, config)).await,
        Command::Hosts(args) => Box::pin(hosts::command(args, config)).await,
        Command::Scenarios(args) => Box::pin(scenarios::command(args, config)).await,
        Command::Players(args) => Box::pin(matrix::players::command(args, config)).await,
        Command::Drill(args) => Box::pin(drill::command(args, config)).await,
        Command::List => Ok(list::command()),
        Command::Camera { hevc } => camera(hevc).await,
        Command::Hostile(args) => Box::pin(hostile::command(args, config)).await,
    })
    .await
}

async fn camera(is_hevc: bool) -> anyhow::Result<ExitCode> {
    let clip = camera::Clip::encode(if is_hevc { camera::HEVC } else { camera::H264 }, Some(camera::AAC)).await?;
    let camera = camera::Camera::start(([127, 0, 0, 1], 0).into(), clip, &[camera::Quirk::Digest]).await?;
    supervisor::say::out(&camera.url());
    tokio::signal::ctrl_c().await?;
    Ok(ExitCode::SUCCESS)
}
