//! `keystone edges …`.

use super::{
    client::{ApiClient, ClientError},
    read::{number, span},
    shown::Shown,
    status::edge_table,
};
use local::say;
use serde_json::{Value, json};
use std::time::Duration;

const EDGES_MAX: usize = 10_000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);

pub(crate) async fn list(client: &mut ApiClient) -> Result<Shown, ClientError> {
    let (edges, _) = client.all("/v1/edges", EDGES_MAX).await?;
    Ok(Shown::lines(edge_table(&edges, kit::clock::unix_ms()).lines(), Value::Array(edges)))
}

pub(crate) async fn drain(
    client: &mut ApiClient,
    edge: &str,
    deadline: Option<Duration>,
    wait: bool,
    quiet: bool,
) -> Result<Shown, ClientError> {
    let body = deadline.map_or_else(|| json!({}), |deadline| json!({ "deadline_seconds": deadline.as_secs() }));
    let response = client.post(&format!("/v1/edges/{edge}:drain"), &body).await?;
    if !wait {
        return Ok(Shown::line(format!("{edge} is draining."), response));
    }
    say::note(&format!("{edge} is draining; Ctrl-C doesn't stop that."));
    tokio::select! {
        result = wait_for_exit(client, edge, quiet) => result.map(|()| Shown::line(format!("{edge} has exited."), response)),
        _ = tokio::signal::ctrl_c() => Ok(Shown::line(format!("{edge} continues draining."), response)),
    }
}

/// Prints a line whenever the number of sessions or the deadline changes.
async fn wait_for_exit(client: &mut ApiClient, edge: &str, quiet: bool) -> Result<(), ClientError> {
    let mut shown = None;
    loop {
        let (edges, _) = client.all("/v1/edges", EDGES_MAX).await?;
        let Some(info) = edges.iter().find(|info| info["id"] == edge) else { return Ok(()) };
        if let Some((sessions, deadline_ms)) = number(info, &["/sessions"]).zip(number(info, &["/drain_deadline_ms"]))
            && !quiet
            && shown.replace((sessions, deadline_ms)) != Some((sessions, deadline_ms))
        {
            let left = span(deadline_ms.saturating_sub(kit::clock::unix_ms()));
            say::out(&format!("sessions left: {sessions}; deadline in {left}"));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
