//! `keystone route STREAM`: why a stream is where it is, or where it would go.

use super::{
    read::{span, text},
    table::Table,
};
use proto::api::{Route, RouteNode, RoutePlacement};

/// Formats the response of `GET /v1/streams/{id}/route?explain=1`.
pub(crate) fn lines(stream: &str, explained: &Route) -> Vec<String> {
    let first = match (&explained.placement, &explained.choice) {
        (Some(RoutePlacement { node, protocol, epoch, age_ms, .. }), _) => {
            format!("{stream} is live on {node} ({}, epoch {epoch}, uptime {})", text(protocol), span(*age_ms))
        }
        (None, Some(choice)) => format!("{stream} is offline and would be placed on {choice}"),
        (None, None) => format!("{stream} is offline and cannot be placed: {}", text(&explained.refusal)),
    };
    let mut lines = vec![first];
    match (&explained.placement, &explained.choice, &explained.refusal) {
        (Some(placement), Some(choice), _) if placement.node != *choice => {
            lines.push(format!("Live streams are not rebalanced. A new broadcast would be placed on {choice}."));
        }
        (Some(_), None, Some(refusal)) => lines.push(format!("A new broadcast would be rejected: {refusal}.")),
        _ => {}
    }
    for relay in &explained.relays {
        let region = text(&relay.region);
        let edge = text(&relay.edge);
        let deputy = text(&relay.deputy);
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
    for node in &explained.nodes {
        table.row(cells(node));
    }
    lines.extend(table.lines());
    lines
}

fn cells(node: &RouteNode) -> Vec<String> {
    let home = if node.home { "current, " } else { "" };
    let verdict = text(&node.verdict).replace("passed_over", "skipped");
    vec![
        text(&node.order),
        text(&node.node),
        text(&node.state),
        text(&node.weight),
        text(&node.streams),
        text(&node.bound),
        text(&node.clients),
        text(&node.kbps),
        node.heartbeat_ms_ago.map_or_else(|| "-".to_owned(), |ms| format!("{} ago", span(ms))),
        format!("{home}{verdict}"),
        text(&node.why),
    ]
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples::{self, changed};
    use serde_json::{Value, json};

    fn route(changes: Value) -> Route {
        changed(json!({"stream": "cam1", "placement": null}), changes)
    }

    fn node(changes: Value) -> RouteNode {
        let sample = json!({"node": "node-0", "order": 1, "state": "up", "draining": false, "weight": 1, "streams": 0,
            "clients": 0, "kbps": 0, "limits": {}, "verdict": "chosen", "chosen": false, "home": false});
        changed(sample, changes)
    }

    #[test]
    fn a_dry_run_shows_the_chosen_node_and_why_others_were_skipped() {
        let down = node(json!({"state": "down", "verdict": "passed_over", "why": "down"}));
        let chosen = node(json!({"node": "node-1", "order": 2, "heartbeat_ms_ago": 400, "chosen": true}));
        let answer = route(json!({"choice": "node-1", "nodes": [down, chosen]}));
        let text = lines("cam1", &answer).join("\n");
        assert!(text.starts_with("cam1 is offline and would be placed on node-1\n\nrank"), "{text}");
        assert!(text.contains("skipped  down") && text.contains("0 s ago"), "{text}");
    }

    #[test]
    fn a_live_stream_shows_its_node() {
        let live = route(json!({"placement": {"node": "node-2", "service": "service", "epoch": 4,
            "session": samples::id(1), "protocol": "rtmp", "since_ms": 0, "age_ms": 61_000}}));
        assert_eq!(lines("cam1", &live)[0], "cam1 is live on node-2 (rtmp, epoch 4, uptime 61 s)");
        let nowhere = route(json!({"refusal": "every node is down"}));
        assert!(lines("cam1", &nowhere)[0].ends_with("cannot be placed: every node is down"));
    }
}
