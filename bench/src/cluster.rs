//! A whole cluster with SRS, for benchmarks in which control-api and the hooks take part.

use crate::process::Scratch;
use anyhow::{Context as _, ensure};
use local::{
    api::Api,
    cluster::Cluster,
    config::{Config, Media},
    paths::repository,
    plan::{Options, PortBase},
    ports::Shape,
};
use proto::{
    StreamId,
    api::{CreateStream, NewStream},
    stream::Visibility,
};
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::PathBuf,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;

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
    let mut config = Config::from_process()?;
    config.passed_on.extend(settings.iter().map(|(name, value)| (name.into(), value.into())));
    let dir = Scratch::new("cluster")?;
    let options = Options {
        shape,
        ports: PortBase::Free,
        media: Some(Media::Srs),
        data: dir.path().join("data"),
        rate_limits: false,
        ..Options::in_repository(&std::env::current_dir()?)
    };
    let mut cluster = Cluster::start(options, &config, &CancellationToken::new()).await?;
    let admin = cluster.admin();
    let result = match Api::new(&admin.api).sign_in(&admin.email, &admin.password).await {
        Ok(api) => Box::pin(measure(&mut cluster, &api)).await,
        Err(error) => Err(error.into()),
    };
    cluster.stop().await;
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

pub(crate) async fn public_stream(api: &Api) -> anyhow::Result<NewStream> {
    let body =
        CreateStream { title: "Benchmark".to_owned(), visibility: Visibility::Public, ..CreateStream::default() };
    Ok(api.create_stream(&body).await?)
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
