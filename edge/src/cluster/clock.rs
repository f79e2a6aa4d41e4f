//! Keeps this edge on the cluster's time.

use super::Cluster;
use kit::clock::{CHECK_INTERVAL, correction_ms};
use proto::keys;
use std::sync::Arc;
use tokio_util::sync::CancellationToken;

pub(crate) async fn check(cluster: &Cluster) {
    kit::clock::check(&cluster.kv, keys::CONTROLS).await;
    cluster.metrics.edge.clock_correction.set(correction_ms() / 1_000);
}

pub(crate) async fn run(cluster: Arc<Cluster>, stop: CancellationToken) {
    while stop.run_until_cancelled(tokio::time::sleep(CHECK_INTERVAL)).await.is_some() {
        check(&cluster).await;
    }
}
