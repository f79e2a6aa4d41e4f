//! Makes the requests of `keystone status`, and keeps the error of each part that fails.

use super::{Part, SESSIONS_MAX, STREAMS_SHOWN, Snapshot, is_forbidden, streams};
use crate::operator::{
    client::{ApiClient, ClientError},
    health,
    read::typed,
    view::{View, field},
};
use proto::api::{self, ClusterProblem, Page, RecordingStorage};
use reqwest::StatusCode;
use serde_json::{Value, json};
use std::collections::BTreeMap;

impl Snapshot {
    /// Fetches all sections sequentially.
    pub(crate) async fn fetch(client: &mut ApiClient) -> Self {
        let list = |result: Result<(Vec<Value>, bool), ClientError>| result.map(|(items, _)| items);
        let nodes = list(client.all("/v1/nodes", SESSIONS_MAX).await);
        let edges = list(client.all("/v1/edges", SESSIONS_MAX).await);
        let controls = list(client.all("/v1/controls", SESSIONS_MAX).await);
        let (sessions, more) = match client.all("/v1/sessions?limit=200", SESSIONS_MAX).await {
            Ok((items, more)) => (Ok(items), more),
            Err(error) => (Err(error), false),
        };
        let health = stream_health(client, sessions.as_deref().unwrap_or_default()).await;
        let report = client.get("/v1/recordings/storage").await;
        let expiry_pause = report
            .as_ref()
            .ok()
            .map(View::<RecordingStorage>::new)
            .and_then(|report| field!(report.expiry_paused?).get());
        let storage: Part = report.map(|report| {
            let report = View::<RecordingStorage>::new(&report);
            field!(report.edges).items().map(|edge| edge.json().clone()).collect()
        });
        let titles = titles(client, sessions.as_deref().unwrap_or_default()).await;
        // A slow store can stretch these requests to many seconds, so those that decide the verdict come last.
        let listed = listed_problems(client.get("/v1/problems").await);
        let totals = client.get("/v1/cluster").await.ok().and_then(|totals| serde_json::from_value(totals).ok());
        Self { totals, listed, titles, nodes, edges, controls, sessions, storage, expiry_pause, more, health }
    }
}

pub(super) fn listed_problems(
    response: Result<Value, ClientError>,
) -> Result<Option<Vec<ClusterProblem>>, ClientError> {
    match response {
        Ok(page) => Ok(Some(typed::<Page<ClusterProblem>>(&page)?.items)),
        Err(ClientError::Refused { status: StatusCode::NOT_FOUND, .. }) => Ok(None),
        Err(error) if is_forbidden(&error) => Ok(None),
        Err(error) => Err(error),
    }
}

async fn titles(client: &mut ApiClient, sessions: &[Value]) -> BTreeMap<String, String> {
    let mut titles = BTreeMap::new();
    for id in streams(sessions).into_keys().take(STREAMS_SHOWN) {
        match client.get(&format!("/v1/streams/{id}")).await {
            Ok(stream) => {
                let stream = View::<api::Stream>::new(&stream);
                titles.insert(id, field!(stream.title).text());
            }
            Err(ClientError::Refused { code, .. }) if code == "stream-not-found" => {}
            // The column of health names the cause.
            Err(_) => break,
        }
    }
    titles
}

async fn stream_health(client: &mut ApiClient, sessions: &[Value]) -> BTreeMap<String, Value> {
    let mut reports = BTreeMap::new();
    for id in streams(sessions).into_keys().take(STREAMS_SHOWN) {
        match health::fetch(client, &id).await {
            Ok(report) => drop(reports.insert(id, report)),
            Err(ClientError::Refused { code, .. }) if code == "stream-not-found" => {}
            // An outage, a missing scope or an older control-api: the other requests would fail too.
            Err(error) => {
                reports.insert(id, json!({ "status": "unavailable", "error": error.to_string() }));
                break;
            }
        }
    }
    reports
}
