//! Checks the health and versions of the media nodes, control-api and the edges, and warns of `EDGE_AUTH=open`.

use super::{Finding, fail, ok, skipped, warn};
use crate::doctor::facts::{Facts, Node, Service};
use std::collections::BTreeSet;

/// Heartbeats come every 2 s.
pub(super) const HEARTBEAT_FAIL_MS: i64 = 10_000;
pub(super) const NOT_SIGNED_IN: &str =
    "not signed in: run `keystone login URL`, or set KEYSTONE_API and KEYSTONE_TOKEN";

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let remedy = "check that control-api is running, and that you are signed in as an administrator";
    let mut found = match super::answered("nodes", facts.nodes.as_ref(), NOT_SIGNED_IN, remedy) {
        Ok(nodes) => nodes_of(nodes),
        Err(finding) => vec![finding, skipped("srs-version", "needs the node list")],
    };
    match super::answered("services", facts.services.as_ref(), NOT_SIGNED_IN, remedy) {
        Ok(services) => found.extend(services_of(services)),
        Err(finding) => found.push(finding),
    }
    if facts.setting("EDGE_AUTH") == Some("open") {
        found.push(warn("auth", "EDGE_AUTH=open: anyone can publish and play any stream", "unset EDGE_AUTH"));
    }
    found
}

fn nodes_of(nodes: &[Node]) -> Vec<Finding> {
    let mut found = Vec::new();
    if !nodes.iter().any(|node| node.state == "up" && !node.cordoned) {
        found.push(fail("nodes", "no node accepts streams", "start or undrain a node; see `keystone nodes list`"));
    }
    for node in nodes {
        let id = &node.id;
        if let Some(why) = node.heartbeat_rejection() {
            let remedy = "correct the node's SRS configuration (docs/srs.md, \"Addresses\") and restart it";
            found.push(fail("nodes", format!("{id}: heartbeats are rejected: {why}"), remedy));
            continue;
        }
        match (node.state.as_str(), node.silent_ms) {
            ("up", Some(ms)) if ms <= HEARTBEAT_FAIL_MS => {}
            ("up", ms) => found.push(fail(
                "nodes",
                ms.map_or_else(
                    || format!("{id}: no heartbeat received"),
                    |ms| format!("{id}: last heartbeat {} s ago", ms / 1000),
                ),
                "check that the heartbeat URL in its SRS configuration is correct and reachable",
            )),
            ("down", _) => found.push(fail(
                "nodes",
                format!("{id} is down"),
                format!("start it and check that its hooks arrive, or remove it with `keystone nodes remove {id}`"),
            )),
            ("joining", _) if node.failed.is_empty() => found.push(warn(
                "nodes",
                format!("{id} is joining"),
                format!("wait for its first heartbeat and checks; `keystone nodes show {id}` lists their results"),
            )),
            (state, _) => {
                let failed: Vec<String> =
                    node.failed.iter().map(|(name, detail)| format!("{name}: {detail}")).collect();
                let why = if failed.is_empty() { String::new() } else { format!(" ({})", failed.join("; ")) };
                found.push(warn(
                    "nodes",
                    format!("{id} is {state}{why}"),
                    format!(
                        "run `keystone nodes show {id}`; a node with non-default ports must declare them (docs/srs.md)"
                    ),
                ));
            }
        }
    }
    if found.is_empty() {
        found.push(ok("nodes", format!("{} up, with recent heartbeats", nodes.len())));
    }
    found.push(version(nodes));
    found
}

fn version(nodes: &[Node]) -> Finding {
    let known: BTreeSet<&str> = nodes.iter().map(|node| node.version.as_str()).filter(|v| !v.is_empty()).collect();
    if known.is_empty() {
        return skipped("srs-version", "no node reported its version");
    }
    let refused = nodes.iter().find(|node| node.failed.iter().any(|(name, _)| name == "version"));
    if let Some(node) = refused {
        return fail(
            "srs-version",
            format!("{} runs unsupported version {}", node.id, node.version),
            "use a tested version, such as 7.0.221 (docs/srs.md)",
        );
    }
    if known.contains("built-in") {
        return warn(
            "srs-version",
            "the built-in media node is in use: it is not for production",
            "install SRS 7.0 (docs/server.md)",
        );
    }
    if let Some(node) = nodes.iter().find(|node| !node.warnings.is_empty()) {
        return warn(
            "srs-version",
            format!("{} runs {}: {}", node.id, node.version, node.warnings.join(". ")),
            "upgrade each such node to SRS 7.0.221 or later (docs/srs.md#upgrade-a-node)",
        );
    }
    let listed = known.iter().copied().collect::<Vec<_>>().join(", ");
    ok("srs-version", format!("{listed}: no known issues"))
}

fn services_of(services: &[Service]) -> Vec<Finding> {
    let mut found = Vec::new();
    for kind in ["control", "edge"] {
        let count = services.iter().filter(|service| service.kind == kind).count();
        match count {
            0 => found.push(fail("services", format!("no {kind} process is running"), "start one")),
            1 => found.push(warn(
                "services",
                format!("only one {kind} process: no failover"),
                "run two or more in production",
            )),
            _ => {}
        }
    }
    for service in services {
        for (path, answer) in &service.answers {
            let reason = match answer {
                Ok(200) => continue,
                Ok(status) => format!("{} at {}{path}: {status}", service.id, service.url),
                Err(why) => format!("{} at {}{path}: {why}", service.id, service.url),
            };
            found.push(fail("services", reason, "check its log; /readyz reports each dependency"));
        }
    }
    let versions: BTreeSet<&str> = services.iter().map(|service| service.version.as_str()).collect();
    if versions.len() > 1 {
        let listed = versions.iter().copied().collect::<Vec<_>>().join(", ");
        found.push(warn("services", format!("versions differ: {listed}"), "finish the upgrade"));
    }
    if services.iter().all(|service| service.answers.is_empty()) {
        let reason = format!("{} registered; their health endpoints are checked only on a server", services.len());
        found.push(skipped("services", reason));
    } else if found.is_empty() {
        found.push(ok("services", format!("{} processes pass /healthz, /readyz and /metrics", services.len())));
    }
    found
}
