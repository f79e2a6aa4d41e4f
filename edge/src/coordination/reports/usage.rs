//! Reports this edge's usage to the ledger, each amount exactly once.

use super::ticks;
use crate::cluster::{Cluster, control::ControlError};
use proto::internal::UsageReport;
use std::{sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// An edge that is killed loses at most this much.
const REPORT_INTERVAL: Duration = Duration::from_secs(5);

/// Runs until `stop`, and then reports the rest.
pub(crate) async fn usage(cluster: Arc<Cluster>, stop: CancellationToken) {
    let region = cluster.peers.region.as_ref().map(|region| region.name.clone());
    let mut report = UsageReport { sequence: 0, region, entries: Vec::new() };
    let forever = async {
        let mut ticks = ticks(REPORT_INTERVAL);
        loop {
            ticks.tick().await;
            if let Err(error) = flush(&cluster, &mut report).await {
                tracing::debug!(%error, "cannot report usage; keeping it");
            }
        }
    };
    stop.run_until_cancelled(forever).await;
    if let Err(error) = flush(&cluster, &mut report).await {
        tracing::warn!(%error, "this edge's latest usage is missing from the ledger");
    }
}

/// `report` keeps its entries until control-api has accepted them.
async fn flush(cluster: &Cluster, report: &mut UsageReport) -> Result<(), ControlError> {
    cluster.replica.sessions.settle();
    let mut has_more = true;
    while has_more {
        if report.entries.is_empty() {
            report.sequence += 1;
            report.entries = cluster.replica.sessions.take_usage();
            has_more = report.entries.len() == UsageReport::ENTRIES_MAX;
        }
        if !report.entries.is_empty() {
            cluster.control.usage(report).await?;
            report.entries.clear();
        }
    }
    Ok(())
}
