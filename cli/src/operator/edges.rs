//! `keystone edges …` lists and drains edges.

use super::{
    client::{ApiClient, ClientError},
    nodes::DrainOptions,
    read::span,
    shown::{CommandOutput, Progress},
    status::edge_table,
};
use proto::fleet::EdgeInfo;
use serde_json::json;
use std::time::Duration;
use supervisor::say;

const EDGES_MAX: usize = 10_000;
const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// An edge that is seen this close to its deadline has probably not emptied its spool.
const LAST_REPORT_AGE_MS: u64 = 2_000;

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let edges = client.list("/v1/edges", EDGES_MAX).await?;
    Ok(CommandOutput::lines(edge_table(&edges.items, kit::clock::unix_ms()).lines(), edges.json))
}

pub(crate) async fn drain(
    client: &mut ApiClient,
    edge: &str,
    options: DrainOptions,
) -> Result<CommandOutput, ClientError> {
    let DrainOptions { deadline, wait, progress } = options;
    let body = deadline.map_or_else(|| json!({}), |deadline| json!({ "deadline_seconds": deadline.as_secs() }));
    let response = client.post(&format!("/v1/edges/{edge}:drain"), &body).await?;
    if !wait {
        return Ok(CommandOutput::line(format!("{edge} is draining."), response));
    }
    say::note(&format!("{edge} is draining; Ctrl-C doesn't stop that."));
    tokio::select! {
        result = wait_for_exit(client, edge, progress) => result.map(|stranded| CommandOutput::line(exited(edge, stranded), response)),
        _ = tokio::signal::ctrl_c() => Ok(CommandOutput::line(format!("{edge} continues draining."), response)),
    }
}

/// Prints a line whenever the number of sessions, that of waiting segments or the deadline changes. Returns the segments left at the deadline.
async fn wait_for_exit(client: &mut ApiClient, edge: &str, progress: Progress) -> Result<u64, ClientError> {
    let mut shown = None;
    let mut stranded = 0;
    loop {
        let edges = client.list::<EdgeInfo>("/v1/edges", EDGES_MAX).await?;
        let Some(info) = edges.items.iter().find(|info| info.id.as_str() == edge) else { return Ok(stranded) };
        if let EdgeInfo { sessions, segments_waiting: waiting, drain_deadline_ms: Some(deadline_ms), .. } = *info {
            let left_ms = deadline_ms.saturating_sub(kit::clock::unix_ms());
            stranded = if left_ms <= LAST_REPORT_AGE_MS { waiting } else { 0 };
            if progress == Progress::Shown
                && shown.replace((sessions, waiting, deadline_ms)) != Some((sessions, waiting, deadline_ms))
            {
                say::out(&progress_line(sessions, waiting, left_ms));
            }
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

fn progress_line(sessions: u64, waiting: u64, left_ms: u64) -> String {
    let spool = if waiting > 0 { format!("; segments waiting: {waiting}") } else { String::new() };
    format!("sessions left: {sessions}{spool}; deadline in {}", span(left_ms))
}

fn exited(edge: &str, stranded: u64) -> String {
    if stranded == 0 {
        return format!("{edge} has exited.");
    }
    format!("{edge} has exited at its deadline. Keep its spool: it last reported {stranded} recorded segments there.")
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    #[test]
    fn waiting_segments_are_shown() {
        assert_eq!(progress_line(2, 0, 5_000), "sessions left: 2; deadline in 5 s");
        assert_eq!(progress_line(0, 9, 5_000), "sessions left: 0; segments waiting: 9; deadline in 5 s");
        assert!(exited("e1", 9).contains("Keep its spool"));
        let lines = edge_table(&[samples::edge(json!({ "segments_waiting": 917 }))], 0).lines();
        assert!(
            lines[0]
                .find("segments waiting")
                .zip(lines[1].find("917"))
                .is_some_and(|(at, cell)| (at..at + 16).contains(&cell)),
            "{lines:?}"
        );
    }
}
