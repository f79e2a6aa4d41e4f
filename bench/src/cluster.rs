//! A whole cluster with SRS, for benchmarks in which control-api and the hooks take part.

use anyhow::{Context as _, ensure};
use proto::{StreamId, api::NewStream};
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::{Duration, Instant},
};
use supervisor::{
    api::{Api, ApiError},
    cluster::Cluster,
    config::Media,
    paths::repository,
    plan::Options,
    ports::Shape,
};
use trials::trial::{self, Place, Scratch};

const POLL_TIMEOUT: Duration = Duration::from_secs(40);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// Runs `measure` with a new cluster and its administrator's API. After an error, the cluster's logs are kept.
pub(crate) async fn with_cluster<T>(
    shape: Shape,
    measure: impl AsyncFnOnce(&mut Cluster, &Api) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    with_settings(shape, &[], measure).await
}

/// The same, with further environment variables for the services.
pub(crate) async fn with_settings<T>(
    shape: Shape,
    settings: &[(&str, &str)],
    measure: impl AsyncFnOnce(&mut Cluster, &Api) -> anyhow::Result<T>,
) -> anyhow::Result<T> {
    let dir = Scratch::new("bench");
    let place = Place::new(&dir, settings)?;
    let options = Options { shape, media: Some(Media::Srs), ..place.options() };
    let measured = place.with_cluster(options, async |cluster| {
        let api = trial::admin(cluster).await?;
        Box::pin(measure(cluster, &api)).await
    });
    let result = measured.await.map(|(result, _)| result);
    result.with_context(|| format!("the benchmark failed; logs are in {}", dir.keep().display()))
}

pub(crate) fn root() -> anyhow::Result<PathBuf> {
    Ok(repository(&std::env::current_dir()?))
}

pub(crate) fn first_edge(cluster: &Cluster) -> SocketAddr {
    (Ipv4Addr::LOCALHOST, cluster.plan().ports.edge_http(0)).into()
}

pub(crate) fn pid(cluster: &mut Cluster, name: &str) -> anyhow::Result<u32> {
    let running = cluster.children().running();
    Ok(running.iter().find(|(child, _)| *child == name).with_context(|| format!("{name} is not running"))?.1)
}

/// Waits while the account's rate limit refuses a request.
pub(crate) async fn paced<T>(request: impl AsyncFn() -> Result<T, ApiError>) -> anyhow::Result<T> {
    let deadline = Instant::now() + POLL_TIMEOUT;
    loop {
        match request().await {
            Err(error) if error.is("rate-limited") && Instant::now() < deadline => {
                tokio::time::sleep(POLL_INTERVAL).await
            }
            result => return Ok(result?),
        }
    }
}

pub(crate) async fn public_stream(api: &Api) -> anyhow::Result<NewStream> {
    paced(async || trial::stream(api, "Benchmark").await).await
}

pub(crate) async fn until(what: &str, holds: impl AsyncFn() -> anyhow::Result<bool>) -> anyhow::Result<()> {
    let deadline = Instant::now() + POLL_TIMEOUT;
    while !holds().await? {
        ensure!(Instant::now() < deadline, "timed out waiting until {what}");
        tokio::time::sleep(POLL_INTERVAL).await;
    }
    Ok(())
}

pub(crate) async fn until_live(api: &Api, stream: &StreamId) -> anyhow::Result<()> {
    until("the stream is live", async || Ok(api.stream(stream).await?.live.is_some())).await
}
