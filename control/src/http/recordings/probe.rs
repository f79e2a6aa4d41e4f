//! Has edges prove that they can use the store of recordings.

use crate::{error::ApiError, ports::Ports};
use futures_util::future::join_all;
use proto::{
    api::{EdgeStorage, StorageProblem},
    internal::{STORE_PROBE_PATH, bearer},
};
use std::time::Duration;

/// Above the 6 s that an edge waits for its store.
const PROBE_TIMEOUT: Duration = Duration::from_secs(7);

/// Updates each report with the result of a probe at its edge.
pub(super) async fn all(ports: &Ports, reports: &mut [EdgeStorage]) -> Result<(), ApiError> {
    let running = ports.edges().await;
    let secrets = ports.secrets.get()?;
    let probes = reports.iter_mut().filter_map(|report| {
        let edge = running.iter().find(|edge| edge.id == report.edge)?;
        let request = ports.srs.http().post(format!("{}{STORE_PROBE_PATH}", edge.url));
        Some(probe(request.bearer_auth(bearer(&secrets.keyring.current, &edge.id, kit::clock::unix())), report))
    });
    join_all(probes).await;
    Ok(())
}

async fn probe(request: reqwest::RequestBuilder, report: &mut EdgeStorage) {
    let response = async { request.timeout(PROBE_TIMEOUT).send().await?.error_for_status()?.json().await };
    match response.await {
        Ok(problem) => {
            report.probed = true;
            // An edge does not compare its marker with the cluster's.
            if report.problem != Some(StorageProblem::StoreNotShared) {
                report.problem = problem;
            }
        }
        Err(error) => {
            tracing::warn!(edge = %report.edge, cause = %kit::telemetry::chain(&error), "an edge did not probe its store");
        }
    }
}
