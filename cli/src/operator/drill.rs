//! `keystone drill`: tests the media path and its failovers with a stream of its own, at the public addresses (docs/operations.md).

mod feed;
mod frames;
mod metrics;
mod report;
mod round;
mod viewer;

use super::{
    client::{ApiClient, ClientError},
    shown::CommandOutput,
};
use crate::cli::Drill;
use anyhow::Context as _;
use metrics::Metrics;
use report::Report;
use round::{Round, TestStream};
use serde_json::json;
use std::{process::ExitCode, time::Duration};
use supervisor::{config::Config, say, up::cancel_on_signal};
use tokio_util::sync::CancellationToken;

/// `--watch` replaces its stream at this age. Deleting a stream erases its history, so none accumulates. The play token
/// from `POST /v1/drills` lasts an hour longer.
const STREAM_LIFETIME: Duration = Duration::from_hours(24);
/// The shell's code for SIGINT.
const INTERRUPTED: u8 = 130;

/// `keystone drill`. Exit code 1 if it finds a problem.
pub async fn drill(args: Drill, config: Config) -> anyhow::Result<ExitCode> {
    let mut client = ApiClient::open(&args.api, &config).await?;
    let metrics = if args.watch { Some(Metrics::serve(args.listen)?) } else { None };
    let stop = cancel_on_signal()?;
    let stream = create(&mut client).await?;
    say::note(&format!("Drilling with the private stream {}.", stream.id()));
    let mut runner = Runner { args, client, stream, stop };
    let code = match metrics {
        Some(metrics) => runner.watch(&metrics).await,
        None => runner.once().await,
    };
    delete(&mut runner.client, &runner.stream).await?;
    Ok(code)
}

struct Runner {
    args: Drill,
    client: ApiClient,
    stream: TestStream,
    stop: CancellationToken,
}

impl Runner {
    async fn once(&mut self) -> ExitCode {
        let Some(report) = self.round().await else { return ExitCode::from(INTERRUPTED) };
        CommandOutput::lines(report.lines(), report.json()).print(self.args.api.json);
        if report.passed() { ExitCode::SUCCESS } else { ExitCode::FAILURE }
    }

    async fn watch(&mut self, metrics: &Metrics) -> ExitCode {
        let mut next = self.round().await;
        while let Some(report) = next {
            metrics.record(&report);
            let text = if self.args.api.json { report.json().to_string() } else { report.lines().join("\n") + "\n" };
            let is_stdout_open = say::write(&text);
            if !is_stdout_open {
                break;
            }
            if self.stop.run_until_cancelled(tokio::time::sleep(self.args.interval)).await.is_none() {
                break;
            }
            next = match self.renew().await {
                Ok(()) => self.round().await,
                Err(error) => {
                    let mut report = Report::new(self.stream.id());
                    report.fail(format!("{error:#}"));
                    Some(report)
                }
            };
        }
        ExitCode::SUCCESS
    }

    /// `None` after an interrupt.
    async fn round(&mut self) -> Option<Report> {
        self.stop.run_until_cancelled(Box::pin(Round::run(&self.args, &mut self.client, &mut self.stream))).await
    }

    /// Replaces the stream if it is old, or if somebody has deleted it.
    async fn renew(&mut self) -> anyhow::Result<()> {
        if self.stream.age() >= STREAM_LIFETIME {
            delete(&mut self.client, &self.stream).await?;
        } else if exists(self.client.get(&self.stream.path("/health")).await)? {
            return Ok(());
        }
        self.stream = create(&mut self.client).await?;
        Ok(())
    }
}

/// The server also deletes the streams that earlier drills left behind.
async fn create(client: &mut ApiClient) -> anyhow::Result<TestStream> {
    let created = client.post("/v1/drills", &json!({})).await?;
    Ok(TestStream::new(client.parse(&created).await?))
}

async fn delete(client: &mut ApiClient, stream: &TestStream) -> anyhow::Result<()> {
    let deleted = exists(client.delete(&stream.path("")).await);
    deleted.map(drop).with_context(|| format!("cannot delete the stream {}; the next drill will", stream.id()))
}

/// Whether the stream of a request existed.
fn exists<T>(response: Result<T, ClientError>) -> Result<bool, ClientError> {
    match response {
        Err(ClientError::Refused { code, .. }) if code == "stream-not-found" => Ok(false),
        response => response.map(|_| true),
    }
}
