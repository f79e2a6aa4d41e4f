//! `keystone route STREAM`: why a stream is where it is, or where it would go.

use super::{
    read::span,
    table::Table,
    view::{View, field},
};
use proto::api::{Route, RouteNode};
use serde_json::Value;

/// Formats the response of `GET /v1/streams/{id}/route?explain=1`.
pub(crate) fn lines(stream: &str, explained: &Value) -> Vec<String> {
    let explained = View::<Route>::new(explained);
    let live = field!(explained.placement?).present();
    let first = match (live, field!(explained.choice).as_str()) {
        (Some(placement), _) => {
            let age = field!(placement.age_ms).get().map_or_else(|| "-".to_owned(), span);
            let node = field!(placement.node).text();
            let epoch = field!(placement.epoch).text();
            format!("{stream} is live on {node} ({}, epoch {epoch}, uptime {age})", field!(placement.protocol).text())
        }
        (None, Some(choice)) => format!("{stream} is offline and would be placed on {choice}"),
        (None, None) => format!("{stream} is offline and cannot be placed: {}", field!(explained.refusal).text()),
    };
    let mut lines = vec![first];
    match (live, field!(explained.choice).as_str(), field!(explained.refusal).as_str()) {
        (Some(placement), Some(choice), _) if field!(placement.node).as_str() != Some(choice) => {
            lines.push(format!("Live streams are not rebalanced. A new broadcast would be placed on {choice}."));
        }
        (Some(_), None, Some(refusal)) => lines.push(format!("A new broadcast would be rejected: {refusal}.")),
        _ => {}
    }
    for relay in field!(explained.relays).items() {
        let region = field!(relay.region).text();
        let edge = field!(relay.edge).text();
        let deputy = field!(relay.deputy).text();
        lines.push(format!("Viewers in {region} get it through {edge} (deputy: {deputy})."));
    }
    lines.push(String::new());
    let mut table = Table::new(&[
        "rank",
        "node",
        "state",
        "weight",
        "other streams",
        "load bound",
        "clients",
        "kbit/s",
        "heartbeat",
        "result",
        "reason",
    ]);
    for node in field!(explained.nodes).items() {
        table.row(cells(node));
    }
    lines.extend(table.lines());
    lines
}

fn cells(node: View<'_, RouteNode>) -> Vec<String> {
    let home = if field!(node.home).is(true) { "current, " } else { "" };
    let verdict = field!(node.verdict).text().replace("passed_over", "skipped");
    vec![
        field!(node.order).text(),
        field!(node.node).text(),
        field!(node.state).text(),
        field!(node.weight).text(),
        field!(node.streams).text(),
        field!(node.bound).text(),
        field!(node.clients).text(),
        field!(node.kbps).text(),
        field!(node.heartbeat_ms_ago?).get().map_or_else(|| "-".to_owned(), |ms| format!("{} ago", span(ms))),
        format!("{home}{verdict}"),
        field!(node.why).text(),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn a_dry_run_shows_the_chosen_node_and_why_others_were_skipped() {
        let answer = json!({"placement": null, "choice": "node-1", "why": "node-1: the first in order that is up", "nodes": [
            {"node": "node-0", "order": 1, "state": "down", "weight": 1, "streams": 0, "clients": 0, "kbps": 0, "verdict": "passed_over", "why": "down"},
            {"node": "node-1", "order": 2, "state": "up", "weight": 1, "streams": 0, "bound": 2, "clients": 3, "kbps": 9, "heartbeat_ms_ago": 400,
                "verdict": "chosen"}]});
        let text = lines("cam1", &answer).join("\n");
        assert!(text.starts_with("cam1 is offline and would be placed on node-1\n\nrank"), "{text}");
        assert!(text.contains("skipped  down") && text.contains("0 s ago"), "{text}");
    }

    #[test]
    fn a_live_stream_shows_its_node() {
        let live = json!({"placement": {"node": "node-2", "epoch": 4, "protocol": "rtmp", "age_ms": 61_000}});
        assert_eq!(lines("cam1", &live)[0], "cam1 is live on node-2 (rtmp, epoch 4, uptime 61 s)");
        let nowhere = json!({"placement": null, "refusal": "every node is down"});
        assert!(lines("cam1", &nowhere)[0].ends_with("cannot be placed: every node is down"));
    }
}
