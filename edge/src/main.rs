//! Starts edge-gateway: settings, log, app, and the end on SIGTERM or SIGINT.

use clap::{Parser, Subcommand};
use edge::{App, Config};
use kit::env::{EXIT_CODE, Env};
use std::{io::Write as _, process::ExitCode};
use tokio_util::sync::CancellationToken;

/// Keystone's edge: what publishers and viewers reach, by WHIP, WHEP, RTMP, SRT, WebRTC, HLS and HTTP-FLV.
///
/// Without a command it serves. Settings come from the environment (docs/config.md).
#[derive(Debug, Parser)]
#[command(name = "edge-gateway", version = kit::VERSION)]
struct Args {
    #[command(subcommand)]
    command: Option<Command>,
}

#[derive(Debug, Subcommand)]
enum Command {
    /// Compare the store of recordings with the database. Changes nothing; exits with 1 if they differ.
    CheckRecordings,
}

#[actix_web::main]
async fn main() -> ExitCode {
    let Args { command } = Args::parse();
    kit::tls::install_provider();
    let config = match Config::read(Env::of_process()) {
        Ok(config) => config,
        Err(mistakes) => {
            drop(writeln!(std::io::stderr(), "edge-gateway cannot start:\n{mistakes}"));
            return ExitCode::from(EXIT_CODE);
        }
    };
    if let Some(Command::CheckRecordings) = command {
        return check_recordings(&config).await;
    }
    let traces = match kit::telemetry::start(config.log_format, config.log_filter.as_deref(), config.otlp.as_ref()) {
        Ok(traces) => traces,
        Err(why) => {
            drop(writeln!(std::io::stderr(), "edge-gateway cannot start: {why}"));
            return ExitCode::from(EXIT_CODE);
        }
    };
    let ended = serve(config).await;
    if let Some(traces) = traces {
        traces.finish().await;
    }
    match ended {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            tracing::error!(error = format!("{error:#}"), "edge-gateway failed");
            ExitCode::FAILURE
        }
    }
}

async fn check_recordings(config: &Config) -> ExitCode {
    match edge::check_recordings(config).await {
        Ok(differences) if differences.is_empty() => {
            drop(writeln!(std::io::stdout(), "The store and the database agree."));
            return ExitCode::SUCCESS;
        }
        Ok(differences) => drop(writeln!(std::io::stdout(), "{}", differences.join("\n"))),
        Err(error) => drop(writeln!(std::io::stderr(), "cannot check the recordings: {error:#}")),
    }
    ExitCode::FAILURE
}

async fn serve(config: Config) -> anyhow::Result<()> {
    kit::process::make_private()?;
    let app = App::build(config).await?;
    let shutdown = CancellationToken::new();
    let signalled = shutdown.clone();
    actix_web::rt::spawn(async move {
        if let Err(error) = kit::shutdown::signalled().await {
            tracing::error!(%error, "cannot install signal handlers; stopping");
        }
        signalled.cancel();
    });
    app.run(shutdown).await
}
