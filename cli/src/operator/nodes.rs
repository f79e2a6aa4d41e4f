//! `keystone nodes …` lists, enrols, drains and removes media nodes.

use super::{
    client::{ApiClient, ClientError},
    read::{age, rfc3339, span, text},
    shown::{CommandOutput, Progress},
    table::Table,
};
use crate::cli::AddNode;
use proto::api::{Drain, NewNode, Node, RotatedNodeSecret};
use serde_json::{Map, Value, json};
use std::{io::IsTerminal as _, time::Duration};
use supervisor::say;

/// The maximum number of nodes listed.
const NODES_MAX: usize = 10_000;
/// How often a drain's progress is polled.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The table of nodes, also for `keystone status`.
pub(crate) fn node_table(nodes: &[Node], now_ms: u64) -> Table {
    let mut table = Table::new(&[
        "node",
        "state",
        "streams",
        "sessions",
        "viewers",
        "weight",
        "zone",
        "region",
        "version",
        "last seen",
        "address",
        "failed checks",
    ]);
    for node in nodes {
        let info = node.info.as_ref();
        table.row(vec![
            text(&node.id),
            state(node),
            text(&node.streams),
            text(&node.sessions),
            text(&node.viewers),
            text(&node.weight),
            text(&node.zone),
            text(&node.region),
            text(&info.map(|info| &info.version)),
            age(info.map(|info| info.seen_at_ms), now_ms),
            api_address(node),
            failed_checks(node),
        ]);
    }
    table
}

/// A heartbeat may report the port alone, with the address in `ip`.
fn api_address(node: &Node) -> String {
    let endpoint = node.at.as_ref().map_or_else(|| text(&reported_endpoint(node, "api")), |at| text(&at.api));
    match (node.info.as_ref().map(|info| info.ip.parse()), endpoint.parse()) {
        (Some(Ok(ip)), Ok(port)) => std::net::SocketAddr::new(ip, port).to_string(),
        _ => endpoint,
    }
}

/// What the node's heartbeat reports for `kind`, such as `rtmp`.
fn reported_endpoint(node: &Node, kind: &str) -> Option<String> {
    node.info.as_ref()?.endpoints.get(kind).map(text)
}

/// The checks that the node failed when it joined.
fn failed_checks(node: &Node) -> String {
    let failed = node.checks.iter().filter(|check| !check.ok);
    failed.map(|check| format!("{}: {}", text(&check.check), text(&check.why))).collect::<Vec<_>>().join("; ")
}

/// The node's state, with a qualifier such as draining.
fn state(node: &Node) -> String {
    let state = text(&node.state);
    let beside = if node.draining || node.drain.is_some() {
        ", draining"
    } else if node.cordoned {
        ", cordoned"
    } else {
        ""
    };
    format!("{state}{beside}")
}

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let nodes = client.list("/v1/nodes", NODES_MAX).await?;
    Ok(CommandOutput::lines(node_table(&nodes.items, kit::clock::unix_ms()).lines(), nodes.json))
}

pub(crate) async fn show(client: &mut ApiClient, node: &str) -> Result<CommandOutput, ClientError> {
    let answer = client.get(&format!("/v1/nodes/{node}")).await?;
    let mut lines = details(&client.parse(&answer).await?, kit::clock::unix_ms());
    if !std::io::stdout().is_terminal() {
        append_fields("", &answer, &mut lines);
    }
    Ok(CommandOutput::lines(lines, answer))
}

/// Adds a line for every field that has none yet, with keys such as `info.version`.
fn append_fields(key: &str, value: &Value, lines: &mut Vec<String>) {
    let nested = |name: &str| if key.is_empty() { name.to_owned() } else { format!("{key}.{name}") };
    match value {
        Value::Null => {}
        Value::Object(fields) => fields.iter().for_each(|(name, field)| append_fields(&nested(name), field, lines)),
        Value::Array(items) if items.iter().all(Value::is_object) => {
            items.iter().enumerate().for_each(|(index, item)| append_fields(&nested(&index.to_string()), item, lines));
        }
        Value::Array(_) | Value::Bool(_) | Value::Number(_) | Value::String(_) => {
            if !lines.iter().any(|line| line.split(' ').next() == Some(key)) {
                lines.push(format!("{key:<9}  {}", text(value)));
            }
        }
    }
}

/// What an operator asks about a node. `--json` has every field.
fn details(node: &Node, now_ms: u64) -> Vec<String> {
    let info = node.info.as_ref();
    let at = node.at.as_ref();
    let facts = [
        ("node", Some(text(&node.id))),
        ("state", Some(state(node))),
        ("last seen", info.map(|info| age(Some(info.seen_at_ms), now_ms))),
        ("version", info.map(|info| text(&info.version))),
        ("load", Some(format!("{}, {}", count(node.streams, "stream"), count(node.viewers, "viewer")))),
        ("drain", node.drain.is_some().then(|| Remainder::of(node).line(now_ms))),
        ("weight", Some(text(&node.weight))),
        ("zone", node.zone.as_ref().map(text)),
        ("region", node.region.as_ref().map(text)),
        ("api", Some(api_address(node))),
        ("rtmp", at.and_then(|at| at.rtmp.clone()).or_else(|| reported_endpoint(node, "rtmp"))),
        ("srt", at.and_then(|at| at.srt.clone()).or_else(|| reported_endpoint(node, "srt"))),
    ];
    let checks = node.checks.iter().map(|check| {
        let result = if check.ok { "passed".to_owned() } else { format!("FAILED: {}", text(&check.why)) };
        ("check", Some(format!("{} {result}", text(&check.check))))
    });
    let warnings = node.warnings.iter().map(|warning| ("warning", Some(text(warning))));
    let rows = facts.into_iter().chain(checks).chain(warnings);
    rows.filter_map(|(label, value)| Some(format!("{label:<9}  {}", value?))).collect()
}

fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(crate) async fn add(client: &mut ApiClient, add: &AddNode) -> Result<CommandOutput, ClientError> {
    let created = client.post("/v1/nodes", &body_of(add)).await?;
    let new: NewNode = client.parse(&created).await?;
    let note = secret_note(&format!("Node {} is added.", add.node), &new.srs_conf);
    Ok(CommandOutput::line(new.secret, created).with_note(note))
}

/// Standard output has only the secret, for scripts. The lines for `srs.conf` go to standard error.
fn secret_note(what: &str, lines: &str) -> String {
    format!("{what} Put these lines into its srs.conf:\n\n{lines}\n\nIts secret, shown only once:")
}

fn body_of(add: &AddNode) -> Value {
    let given = |fields: &[(&str, Value)]| -> Map<String, Value> {
        let given = fields.iter().filter(|(_, value)| !value.is_null());
        given.map(|(name, value)| ((*name).to_owned(), value.clone())).collect()
    };
    let at = given(&[
        ("api", json!(add.api)),
        ("http", json!(add.http)),
        ("rtmp", json!(add.rtmp)),
        ("srt", json!(add.srt)),
        ("rtc", json!(add.rtc)),
    ]);
    Value::Object(given(&[
        ("id", json!(add.node)),
        ("at", json!(Some(at).filter(|at| !at.is_empty()))),
        ("hooks_to", json!(add.hooks_to)),
        ("weight", json!(add.weight)),
        ("zone", json!(add.zone)),
        ("region", json!(add.region)),
        ("public", json!(Some(&add.public).filter(|all| !all.is_empty()))),
    ]))
}

/// The query of a command that would be refused without `--force`.
fn forced(force: bool) -> &'static str {
    if force { "?force=1" } else { "" }
}

pub(crate) async fn cordon(client: &mut ApiClient, node: &str, force: bool) -> Result<CommandOutput, ClientError> {
    let answer = client.post(&format!("/v1/nodes/{node}:cordon{}", forced(force)), &json!({})).await?;
    let line = format!("{node} gets no new streams; its current ones stay. To undo: keystone nodes undrain {node}");
    Ok(CommandOutput::line(line, answer))
}

pub(crate) async fn undrain(client: &mut ApiClient, node: &str) -> Result<CommandOutput, ClientError> {
    let answer = client.post(&format!("/v1/nodes/{node}:undrain"), &json!({})).await?;
    Ok(CommandOutput::line(format!("{node} accepts streams again."), answer))
}

pub(crate) async fn remove(client: &mut ApiClient, node: &str, force: bool) -> Result<CommandOutput, ClientError> {
    client.delete(&format!("/v1/nodes/{node}{}", forced(force))).await?;
    Ok(CommandOutput::line(format!("{node} is removed, and its secret no longer works."), json!({})))
}

pub(crate) async fn rotate(
    client: &mut ApiClient,
    node: &str,
    overlap: Option<Duration>,
) -> Result<CommandOutput, ClientError> {
    let body = overlap.map_or_else(|| json!({}), |overlap| json!({"overlap_seconds": overlap.as_secs()}));
    let created = client.post(&format!("/v1/nodes/{node}:rotate-secret"), &body).await?;
    let rotated: RotatedNodeSecret = client.parse(&created).await?;
    let until = rfc3339(rotated.previous_valid_until);
    let what = format!("{node} has a new secret. The old one works until {until}.");
    let note = secret_note(&what, &rotated.srs_conf);
    Ok(CommandOutput::line(rotated.secret, created).with_note(note))
}

/// How a node or an edge is drained.
#[derive(Debug, Clone, Copy)]
pub(crate) struct DrainOptions {
    pub(crate) deadline: Option<Duration>,
    /// The command returns only when the drain has ended.
    pub(crate) wait: bool,
    pub(crate) progress: Progress,
}

/// Starts a drain, and shows its progress until the node is empty. Ctrl-C does not cancel the drain.
pub(crate) async fn drain(
    client: &mut ApiClient,
    node: &str,
    options: DrainOptions,
    force: bool,
) -> Result<CommandOutput, ClientError> {
    let DrainOptions { deadline, wait, progress } = options;
    let body = deadline.map_or_else(|| json!({}), |deadline| json!({"deadline_seconds": deadline.as_secs()}));
    let answer = client.post(&format!("/v1/nodes/{node}:drain{}", forced(force)), &body).await?;
    let undo = format!("To undo: keystone nodes undrain {node}");
    if !wait {
        return Ok(CommandOutput::line(format!("{node} is draining. {undo}"), answer));
    }
    say::note(&format!("{node} is draining; Ctrl-C doesn't stop that. {undo}"));
    tokio::select! {
        done = follow(client, node, progress) => done,
        _ = tokio::signal::ctrl_c() => Ok(CommandOutput::line(format!("{node} continues draining."), answer)),
    }
}

async fn follow(client: &mut ApiClient, node: &str, progress: Progress) -> Result<CommandOutput, ClientError> {
    let mut last = String::new();
    loop {
        let now = client.get(&format!("/v1/nodes/{node}")).await?;
        let left = Remainder::of(&client.parse(&now).await?);
        let line = left.line(kit::clock::unix_ms());
        if line != last && progress == Progress::Shown {
            say::out(&line);
            last = line;
        }
        if left.is_empty() {
            return Ok(CommandOutput::line(format!("{node} is empty."), now));
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}

/// What is still on a draining node.
#[derive(Debug, PartialEq, Eq)]
struct Remainder {
    streams: u64,
    sessions: u64,
    by_protocol: Vec<(String, u64)>,
    deadline_ms: Option<u64>,
}

impl Remainder {
    fn of(node: &Node) -> Self {
        let mut by_protocol = Vec::new();
        if let Some(Drain { remaining, .. }) = &node.drain {
            for (role, counts) in [("publish", &remaining.publish), ("play", &remaining.play)] {
                let open = counts.iter().filter(|(_, count)| **count > 0);
                by_protocol.extend(open.map(|(protocol, count)| (format!("{role} {protocol}"), *count)));
            }
        }
        Self {
            streams: node.streams,
            sessions: node.sessions,
            by_protocol,
            deadline_ms: node.drain.as_ref().map(|drain| drain.deadline_ms),
        }
    }

    fn is_empty(&self) -> bool {
        self.streams == 0 && self.sessions == 0 && self.by_protocol.is_empty()
    }

    fn line(&self, now_ms: u64) -> String {
        let by = self.by_protocol.iter().map(|(name, count)| format!("{name} {count}")).collect::<Vec<_>>().join(", ");
        let by = if by.is_empty() { String::new() } else { format!(" ({by})") };
        let until =
            self.deadline_ms.map(|at| format!("; the rest is disconnected in {}", span(at.saturating_sub(now_ms))));
        format!(
            "{}, {} left{by}{}",
            count(self.streams, "stream"),
            count(self.sessions, "session"),
            until.unwrap_or_default()
        )
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::operator::samples;

    #[test]
    fn drain_progress_shows_the_remainder_and_the_deadline() {
        let drain = json!({"since": "1970-01-01T00:00:00Z", "deadline": "1970-01-01T00:00:31Z", "deadline_ms": 31_000,
            "remaining": {"publish": {"srt": 2}, "play": {"webrtc": 7, "hls": 0}}});
        let left = Remainder::of(&samples::node(json!({"streams": 2, "sessions": 9, "drain": drain})));
        assert!(!left.is_empty());
        let line = left.line(1_000);
        assert_eq!(line, "2 streams, 9 sessions left (publish srt 2, play webrtc 7); the rest is disconnected in 30 s");
        assert!(Remainder::of(&samples::node(json!({}))).is_empty());
    }

    #[test]
    fn an_enrolment_contains_only_the_given_fields() {
        let add = AddNode {
            node: "n1".into(),
            api: Some("10.0.0.5:1985".into()),
            rtmp: Some("10.0.0.5:1935".into()),
            weight: Some(2),
            ..AddNode::default()
        };
        let body = json!({"id": "n1", "at": {"api": "10.0.0.5:1985", "rtmp": "10.0.0.5:1935"}, "weight": 2});
        assert_eq!(body_of(&add), body);
        let by_heartbeat = AddNode { node: "n1".into(), hooks_to: Some("10.0.0.4:8082".into()), ..AddNode::default() };
        assert_eq!(body_of(&by_heartbeat), json!({"id": "n1", "hooks_to": "10.0.0.4:8082"}));
    }

    #[test]
    fn a_state_is_shown_with_its_qualifier() {
        assert_eq!(state(&samples::node(json!({}))), "up");
        let checks =
            json!({"checks": [{"check": "api", "ok": true}, {"check": "rtmp", "ok": false, "why": "refused"}]});
        assert_eq!(failed_checks(&samples::node(checks.clone())), "rtmp: refused");
        assert_eq!(state(&samples::node(json!({"draining": true}))), "up, draining");
        let node = samples::node(json!({"id": "n", "streams": 1, "at": {"api": "n:1985"}, "checks": checks["checks"]}));
        let expected = [
            "node n",
            "state up",
            "load 1 stream, 0 viewers",
            "weight 1",
            "api n:1985",
            "check api passed",
            "check rtmp FAILED: refused",
        ];
        let words = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(details(&node, 0).into_iter().map(words).collect::<Vec<_>>(), expected);
    }
}
