//! Makes the requests of `keystone status`, and keeps the error of each part that fails.

use super::{Part, SESSIONS_MAX, STREAMS_SHOWN, Snapshot, items, streams};
use crate::operator::{
    client::{ApiClient, ClientError},
    health::{self, Report},
    read::cell,
};
use proto::api::{self, ClusterProblem, Page, SessionRead};
use std::collections::BTreeMap;

impl Snapshot {
    /// Fetches all sections sequentially. Fails only for a server of another minor version.
    pub(crate) async fn fetch(client: &mut ApiClient) -> Result<Self, ClientError> {
        let nodes = part(client.list("/v1/nodes", SESSIONS_MAX).await)?;
        let edges = part(client.list("/v1/edges", SESSIONS_MAX).await)?;
        let controls = part(client.list("/v1/controls", SESSIONS_MAX).await)?;
        let sessions = part(client.list("/v1/sessions?limit=200", SESSIONS_MAX).await)?;
        let health = stream_health(client, items(&sessions)).await?;
        let storage = part(client.read("/v1/recordings/storage").await)?;
        let titles = titles(client, items(&sessions)).await?;
        // A slow store can stretch these requests to many seconds, so those that decide the verdict come last.
        let listed = part(client.read::<Page<ClusterProblem>>("/v1/problems").await)?.map(|page| page.items);
        let totals = part(client.read("/v1/cluster").await)?.ok();
        Ok(Self { totals, listed, titles, nodes, edges, controls, sessions, storage, health })
    }
}

/// Separates the error that ends the command from those that it shows in place of a part.
fn part<T>(result: Result<T, ClientError>) -> Result<Part<T>, ClientError> {
    match result {
        Err(error @ ClientError::OtherVersion { .. }) => Err(error),
        result => Ok(result),
    }
}

async fn titles(client: &mut ApiClient, sessions: &[SessionRead]) -> Result<BTreeMap<String, String>, ClientError> {
    let mut titles = BTreeMap::new();
    for id in streams(sessions).into_keys().take(STREAMS_SHOWN) {
        match part(client.read::<api::Stream>(&format!("/v1/streams/{id}")).await)? {
            Ok(stream) => drop(titles.insert(id, cell(&stream.title))),
            Err(ClientError::Refused { code, .. }) if code == "stream-not-found" => {}
            // The column of health names the cause.
            Err(_) => break,
        }
    }
    Ok(titles)
}

async fn stream_health(
    client: &mut ApiClient,
    sessions: &[SessionRead],
) -> Result<BTreeMap<String, Part<Report>>, ClientError> {
    let mut reports = BTreeMap::new();
    for id in streams(sessions).into_keys().take(STREAMS_SHOWN) {
        match part(health::fetch(client, &id).await)? {
            Ok(report) => drop(reports.insert(id, Ok(report))),
            Err(ClientError::Refused { code, .. }) if code == "stream-not-found" => {}
            // An outage or a missing scope: the other requests would fail too.
            Err(error) => {
                reports.insert(id, Err(error));
                break;
            }
        }
    }
    Ok(reports)
}
