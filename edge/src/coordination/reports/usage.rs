//! Reports this edge's usage to the ledger, each amount exactly once.

use crate::cluster::{Cluster, control::ControlError};
use proto::internal::UsageReport;

pub(super) struct Reporter<'a> {
    cluster: &'a Cluster,
    report: UsageReport,
}

impl<'a> Reporter<'a> {
    pub(super) fn new(cluster: &'a Cluster) -> Self {
        let region = cluster.peers.region.as_ref().map(|region| region.name.clone());
        Self { cluster, report: UsageReport { sequence: 0, region, entries: Vec::new() } }
    }

    /// Cancel safe.
    pub(super) async fn report(&mut self) {
        if let Err(error) = flush(self.cluster, &mut self.report).await {
            tracing::debug!(%error, "cannot report usage; keeping it");
        }
    }

    pub(super) async fn finish(mut self) {
        if let Err(error) = flush(self.cluster, &mut self.report).await {
            tracing::warn!(%error, "this edge's latest usage is missing from the ledger");
        }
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
