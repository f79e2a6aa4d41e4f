//! `keystone nodes …` lists, enrols, drains and removes media nodes.

use super::{
    client::{ApiClient, ClientError},
    read::{age, span},
    shown::{CommandOutput, Progress},
    table::Table,
    view::{View, field},
};
use crate::cli::AddNode;
use proto::api::{NewNode, Node, RotatedNodeSecret};
use serde_json::{Map, Value, json};
use std::{io::IsTerminal as _, time::Duration};
use supervisor::say;

/// The maximum number of nodes listed.
const NODES_MAX: usize = 10_000;
/// How often a drain's progress is polled.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// The table of nodes, also for `keystone status`.
pub(crate) fn node_table(nodes: &[Value], now_ms: u64) -> Table {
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
    for node in View::<Node>::each(nodes) {
        table.row(vec![
            field!(node.id).text(),
            state(node),
            field!(node.streams).text(),
            field!(node.sessions).text(),
            field!(node.viewers).text(),
            field!(node.weight).text(),
            field!(node.zone).text(),
            field!(node.region).text(),
            field!(node.info?.version).text(),
            age(field!(node.info?.seen_at_ms).get(), now_ms),
            api_address(node),
            failed_checks(node),
        ]);
    }
    table
}

/// A heartbeat may report the port alone, with the address in `ip`.
fn api_address(node: View<'_, Node>) -> String {
    let endpoint =
        field!(node.at?.api).optional_text().unwrap_or_else(|| field!(node.info?.endpoints).entry("api").text());
    match (field!(node.info?.ip).text().parse(), endpoint.parse()) {
        (Ok(ip), Ok(port)) => std::net::SocketAddr::new(ip, port).to_string(),
        _ => endpoint,
    }
}

/// The checks that the node failed when it joined.
fn failed_checks(node: View<'_, Node>) -> String {
    let failed = field!(node.checks).items().filter(|check| field!(check.ok).is(false));
    failed
        .map(|check| format!("{}: {}", field!(check.check).text(), field!(check.why).text()))
        .collect::<Vec<_>>()
        .join("; ")
}

/// The node's state, with a qualifier such as draining.
fn state(node: View<'_, Node>) -> String {
    let state = field!(node.state).text();
    let beside = if field!(node.draining).is(true) || field!(node.drain).is_present() {
        ", draining"
    } else if field!(node.cordoned).is(true) {
        ", cordoned"
    } else {
        ""
    };
    format!("{state}{beside}")
}

pub(crate) async fn list(client: &mut ApiClient) -> Result<CommandOutput, ClientError> {
    let (nodes, _) = client.all("/v1/nodes", NODES_MAX).await?;
    Ok(CommandOutput::lines(node_table(&nodes, kit::clock::unix_ms()).lines(), Value::Array(nodes)))
}

pub(crate) async fn show(client: &mut ApiClient, node: &str) -> Result<CommandOutput, ClientError> {
    let answer = client.get(&format!("/v1/nodes/{node}")).await?;
    let mut lines = details(View::new(&answer), kit::clock::unix_ms());
    if !std::io::stdout().is_terminal() {
        append_fields("", &answer, &mut lines);
    }
    Ok(CommandOutput::lines(lines, answer))
}

/// Adds a line for every field that has none yet, with keys such as `info.version`. Scripts written for 0.2 read them.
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
                lines.push(format!("{key:<9}  {}", View::<Value>::new(value).text()));
            }
        }
    }
}

/// What an operator asks about a node. `--json` has every field.
fn details(node: View<'_, Node>, now_ms: u64) -> Vec<String> {
    let seen_at_ms = field!(node.info?.seen_at_ms).get();
    let endpoints = field!(node.info?.endpoints);
    let left = Remainder::of(node);
    let facts = [
        ("node", field!(node.id).optional_text()),
        ("state", Some(state(node))),
        ("last seen", seen_at_ms.map(|at_ms| age(Some(at_ms), now_ms))),
        ("version", field!(node.info?.version).optional_text()),
        (
            "load",
            Some(format!(
                "{}, {}",
                count(left.streams, "stream"),
                count(field!(node.viewers).get().unwrap_or(0), "viewer")
            )),
        ),
        ("drain", field!(node.drain).is_present().then(|| left.line(now_ms))),
        ("weight", field!(node.weight).optional_text()),
        ("zone", field!(node.zone).optional_text()),
        ("region", field!(node.region).optional_text()),
        ("api", Some(api_address(node))),
        ("rtmp", field!(node.at?.rtmp).optional_text().or_else(|| endpoints.entry("rtmp").optional_text())),
        ("srt", field!(node.at?.srt).optional_text().or_else(|| endpoints.entry("srt").optional_text())),
    ];
    let checks = field!(node.checks).items().map(|check| {
        let result = if field!(check.ok).is(true) {
            "passed".to_owned()
        } else {
            format!("FAILED: {}", field!(check.why).text())
        };
        ("check", Some(format!("{} {result}", field!(check.check).text())))
    });
    let warnings = field!(node.warnings).items().map(|warning| ("warning", Some(warning.text())));
    let rows = facts.into_iter().chain(checks).chain(warnings);
    rows.filter_map(|(label, value)| Some(format!("{label:<9}  {}", value?))).collect()
}

fn count(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}

pub(crate) async fn add(client: &mut ApiClient, add: &AddNode) -> Result<CommandOutput, ClientError> {
    let created = client.post("/v1/nodes", &body_of(add)).await?;
    let new = View::<NewNode>::new(&created);
    let note = secret_note(&format!("Node {} is added.", add.node), &field!(new.srs_conf).text());
    Ok(CommandOutput::line(field!(new.secret).text(), created).with_note(note))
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
    let rotated = View::<RotatedNodeSecret>::new(&created);
    let until = field!(rotated.previous_valid_until).text();
    let what = format!("{node} has a new secret. The old one works until {until}.");
    let note = secret_note(&what, &field!(rotated.srs_conf).text());
    Ok(CommandOutput::line(field!(rotated.secret).text(), created).with_note(note))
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
        let left = Remainder::of(View::new(&now));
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
    fn of(node: View<'_, Node>) -> Self {
        let remaining = field!(node.drain?.remaining);
        let mut by = Vec::new();
        for (role, counts) in [("publish", field!(remaining.publish)), ("play", field!(remaining.play))] {
            for (protocol, count) in counts.get().unwrap_or_default() {
                by.push((format!("{role} {protocol}"), count));
            }
        }
        Self {
            streams: field!(node.streams).get().unwrap_or(0),
            sessions: field!(node.sessions).get().unwrap_or(0),
            by_protocol: by.into_iter().filter(|(_, count)| *count > 0).collect(),
            deadline_ms: field!(node.drain?.deadline_ms).get(),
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

    #[test]
    fn drain_progress_shows_the_remainder_and_the_deadline() {
        let node = json!({"id": "n", "streams": 2, "sessions": 9, "drain": {"deadline_ms": 31_000, "remaining": {"publish": {"srt": 2}, "play": {"webrtc": 7, "hls": 0}}}});
        let left = Remainder::of(View::new(&node));
        assert!(!left.is_empty());
        let line = left.line(1_000);
        assert_eq!(line, "2 streams, 9 sessions left (publish srt 2, play webrtc 7); the rest is disconnected in 30 s");
        assert!(Remainder::of(View::new(&json!({"id": "n", "streams": 0, "sessions": 0}))).is_empty());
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
        assert_eq!(state(View::new(&json!({"state": "up"}))), "up");
        let checks =
            json!({"checks": [{"check": "api", "ok": true}, {"check": "rtmp", "ok": false, "why": "refused"}]});
        assert_eq!(failed_checks(View::new(&checks)), "rtmp: refused");
        assert_eq!(state(View::new(&json!({"state": "up", "draining": true}))), "up, draining");
        let node = json!({"id": "n", "state": "up", "streams": 1, "at": {"api": "n:1985"}, "checks": checks["checks"]});
        let expected = [
            "node n",
            "state up",
            "load 1 stream, 0 viewers",
            "api n:1985",
            "check api passed",
            "check rtmp FAILED: refused",
        ];
        let words = |line: String| line.split_whitespace().collect::<Vec<_>>().join(" ");
        assert_eq!(details(View::new(&node), 0).into_iter().map(words).collect::<Vec<_>>(), expected);
    }
}
