//! `keystone status`: the state of each part of the cluster. If one part is unavailable, the others are still shown.

mod fetch;
#[cfg(test)]
mod tests;

use super::{
    client::{ClientError, List},
    health::Report,
    nodes::node_table,
    read::{age, ago, bitrate, span, text},
    table::Table,
};
use proto::{
    api::{ClusterProblem, ClusterTotals, EdgeStorage, Node, RecordingStorage, SessionRead, StorageAdvice},
    fleet::{ControlInfo, EdgeInfo},
    session::Role,
};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of sessions read. The API returns 200 per page.
const SESSIONS_MAX: usize = 10_000;
/// The maximum number of rows in the table of streams.
const STREAMS_SHOWN: usize = 50;
/// The status of a stream whose health could not be read.
const HEALTH_UNAVAILABLE: &str = "unavailable";

/// One response, or the error from fetching it.
type Part<T> = Result<T, ClientError>;

/// A snapshot of the cluster's state.
#[derive(Debug)]
pub(crate) struct Snapshot {
    /// `None` if control-api did not respond.
    totals: Option<ClusterTotals>,
    /// The server's list of problems.
    listed: Part<Vec<ClusterProblem>>,
    /// By stream id, as far as the caller may read them.
    titles: BTreeMap<String, String>,
    nodes: Part<List<Node>>,
    edges: Part<List<EdgeInfo>>,
    controls: Part<List<ControlInfo>>,
    sessions: Part<List<SessionRead>>,
    /// What each edge reports about its spool and the recording store.
    storage: Part<RecordingStorage>,
    /// Health by stream id, for the first [`STREAMS_SHOWN`] streams.
    health: BTreeMap<String, Part<Report>>,
}

impl Snapshot {
    /// Whether the cluster can take a stream, and has no problem. This decides the first word and the exit code.
    pub(crate) fn is_ok(&self) -> bool {
        self.nodes_up() > 0 && !items(&self.edges).is_empty() && self.problems().is_empty() && !self.has_refusal()
    }

    fn nodes_up(&self) -> usize {
        items(&self.nodes).iter().filter(|node| node.state == "up").count()
    }

    /// The totals are read last, and may name a refusal by PostgreSQL or Redis that the list lacks.
    fn has_refusal(&self) -> bool {
        let mut problems = self.totals.iter().flat_map(|totals| &totals.problems);
        problems.any(|problem| problem.code == ClusterProblem::STORE_REFUSED)
    }

    /// One JSON object; a part that did not answer is an object with its `error`.
    pub(crate) fn json(&self) -> String {
        let streams = streams(items(&self.sessions));
        let streams = streams.into_iter().map(|(id, stream)| stream.json(&id, self.health.get(&id)));
        let all = [
            ("totals", json!(self.totals)),
            ("nodes", list_json(&self.nodes)),
            ("edges", list_json(&self.edges)),
            ("controls", list_json(&self.controls)),
            ("streams", streams.collect()),
            ("sessions", list_json(&self.sessions)),
            ("storage", self.storage.as_ref().map_or_else(error_json, |storage| json!(storage.edges))),
            ("problems", json!(self.problems())),
        ];
        let all: Map<String, Value> = all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        super::read::pretty(&Value::Object(all))
    }

    /// Everything in one line, such as `OK: 2 of 2 nodes up, 4 live, 9 sessions, 5 viewers, 11.6 Mbit/s outgoing`.
    fn summary(&self) -> String {
        let nodes = match &self.nodes {
            Ok(nodes) => &nodes.items,
            Err(error) if is_forbidden(error) => {
                return "UNKNOWN: the cluster's state needs an administrator, or their key with nodes:read".to_owned();
            }
            Err(_) => return "PROBLEM: the nodes cannot be listed".to_owned(),
        };
        let up = self.nodes_up();
        let sessions = items(&self.sessions);
        let state = if self.is_ok() { "OK" } else { "PROBLEM" };
        let counts = match self.totals {
            Some(ClusterTotals { live_streams, publishers, viewers, kbps_out, .. }) => {
                let outgoing = kbps_out.map(|kbps| format!(", {} outgoing", bitrate(kbps))).unwrap_or_default();
                format!("{live_streams} live, {} sessions, {viewers} viewers{outgoing}", publishers + viewers)
            }
            None => {
                let live = streams(sessions).values().filter(|stream| stream.publishers > 0).count();
                format!("{live} live, {} sessions", sessions.len())
            }
        };
        format!("{state}: {up} of {} nodes up, {counts}", nodes.len())
    }

    fn problems(&self) -> Vec<String> {
        let mut problems = match &self.listed {
            Ok(listed) => listed.iter().map(ClusterProblem::line).collect(),
            Err(_) => self.problems_of_parts(),
        };
        let errors = [
            self.nodes.as_ref().err(),
            self.edges.as_ref().err(),
            self.controls.as_ref().err(),
            self.sessions.as_ref().err(),
            self.storage.as_ref().err(),
        ];
        problems.extend(errors.into_iter().flatten().map(ToString::to_string).collect::<BTreeSet<_>>());
        if let Err(error) = &self.listed
            && problems.is_empty()
        {
            problems.push(format!("the problems cannot be listed: {error}"));
        }
        problems
    }

    /// The problems that the other responses show, for when the list of problems is unavailable.
    fn problems_of_parts(&self) -> Vec<String> {
        let nodes = items(&self.nodes).iter().filter(|node| node.state != "up");
        let nodes = nodes.map(|node| format!("node {} is {}", node.id, node.state));
        let edges = self.totals.iter().flat_map(|totals| &totals.problems).map(|problem| problem.detail.clone());
        let storage = self.storage.iter().flat_map(|storage| &storage.edges).filter_map(storage_problem);
        let pause = self.storage.as_ref().ok().and_then(|storage| storage.expiry_paused);
        let expiry = pause.map(|pause| format!("{}: {}", pause.reason.cause(), pause.reason.remedy()));
        nodes.chain(edges).chain(storage).chain(expiry).collect()
    }

    /// The summary and the tables, with at most `shown` sessions.
    pub(crate) fn lines(&self, now_ms: u64, shown: usize) -> Vec<String> {
        let mut lines = vec![self.summary()];
        lines.extend(self.problems().iter().map(|problem| format!("  {problem}")));
        lines.push(String::new());
        section(&mut lines, "nodes", &self.nodes, |nodes| node_table(nodes, now_ms));
        section(&mut lines, "edges", &self.edges, |edges| edge_table(edges, now_ms));
        section(&mut lines, "controls", &self.controls, |controls| control_table(controls, now_ms));
        if let Ok(sessions) = &self.sessions {
            let streams = streams(&sessions.items);
            let count = streams.len();
            lines.extend([format!("streams: {count}"), String::new()]);
            let mut table = Table::new(&["stream", "node", "protocol", "epoch", "viewers", "health", "title"]);
            for (id, stream) in streams.into_iter().take(STREAMS_SHOWN) {
                let health = self.health.get(&id).map(health_cell);
                let title = self.titles.get(&id).cloned().unwrap_or_default();
                table.row(stream.cells(id, health).into_iter().chain([title]).collect());
            }
            indent(&mut lines, &table, count.saturating_sub(STREAMS_SHOWN));
            if let Some((id, _)) =
                self.health.iter().find(|(_, health)| health.as_ref().is_ok_and(Report::needs_attention))
            {
                lines.extend([format!("  For details and fixes: keystone health {id}"), String::new()]);
            }
        }
        section(&mut lines, "sessions", &self.sessions, |sessions| session_table(sessions, now_ms, shown));
        if let Ok(sessions) = &self.sessions {
            lines.extend(session_rest(sessions.items.len(), shown, sessions.is_truncated));
        }
        lines
    }
}

/// Empty if the list could not be read.
fn items<T>(part: &Part<List<T>>) -> &[T] {
    part.as_ref().map_or(&[], |list| &list.items)
}

fn list_json<T>(part: &Part<List<T>>) -> Value {
    part.as_ref().map_or_else(error_json, |list| list.json.clone())
}

fn error_json(error: &ClientError) -> Value {
    json!({"error": error.to_string()})
}

fn health_cell(health: &Part<Report>) -> String {
    health.as_ref().map_or_else(|_| HEALTH_UNAVAILABLE.to_owned(), Report::summary)
}

fn storage_problem(report: &EdgeStorage) -> Option<String> {
    let problem = StorageAdvice::of(report)?;
    Some(format!("recordings at {}: {}", problem.reason, problem.remedy))
}

fn is_forbidden(error: &ClientError) -> bool {
    matches!(error, ClientError::NotAdmin | ClientError::Refused { status: reqwest::StatusCode::FORBIDDEN, .. })
}

fn section<T>(lines: &mut Vec<String>, name: &str, part: &Part<List<T>>, table: impl FnOnce(&[T]) -> Table) {
    match part {
        Ok(List { items, .. }) => {
            lines.extend([format!("{name}: {}", items.len()), String::new()]);
            indent(lines, &table(items), 0);
        }
        Err(error) => lines.extend([format!("{name}: {error}"), String::new()]),
    }
}

fn indent(lines: &mut Vec<String>, table: &Table, left_out: usize) {
    let rows = table.lines();
    if rows.len() > 1 {
        lines.extend(rows.into_iter().map(|row| format!("  {row}")));
        if left_out > 0 {
            lines.push(format!("  … and {left_out} more"));
        }
        lines.push(String::new());
    }
}

fn control_table(controls: &[ControlInfo], now_ms: u64) -> Table {
    let mut table = Table::new(&["control", "address", "version", "sessions", "last seen"]);
    for control in controls {
        table.row(vec![
            text(&control.id),
            text(&control.url),
            text(&control.version),
            // A control-api reports no sessions of its own.
            "-".to_owned(),
            age(Some(control.seen_at_ms), now_ms),
        ]);
    }
    table
}

pub(super) fn edge_table(edges: &[EdgeInfo], now_ms: u64) -> Table {
    let mut table = Table::new(&[
        "edge",
        "address",
        "version",
        "sessions",
        "last seen",
        "state",
        "outgoing",
        "load",
        "transcoding",
        "segments waiting",
        "region",
    ]);
    for edge in edges {
        let transcoding = edge.transcoding.map(|capacity| {
            let used = f64::from(capacity.used_millicores) / 1_000.0;
            let budget = f64::from(capacity.budget_millicores) / 1_000.0;
            format!("{used:.1} of {budget:.1} cores")
        });
        table.row(vec![
            text(&edge.id),
            text(&edge.url),
            text(&edge.version),
            text(&edge.sessions),
            age(Some(edge.seen_at_ms), now_ms),
            edge_state(edge, now_ms),
            edge.load.kbps_out.map_or_else(|| "-".to_owned(), bitrate),
            format!("{}%", edge.load.utilization_percent),
            transcoding.unwrap_or_else(|| "off".to_owned()),
            text(&edge.segments_waiting),
            text(&edge.region),
        ]);
    }
    table
}

fn edge_state(edge: &EdgeInfo, now_ms: u64) -> String {
    match edge.drain_deadline_ms {
        Some(deadline_ms) => format!("draining, deadline in {}", span(deadline_ms.saturating_sub(now_ms))),
        None => text(&edge.state),
    }
}

fn session_table(sessions: &[SessionRead], now_ms: u64, shown: usize) -> Table {
    let mut table = Table::new(&[
        "session",
        "stream",
        "role",
        "protocol",
        "node",
        "edge",
        "opened",
        "kbit/s",
        "loss %",
        "jitter ms",
        "RTT ms",
        "first frame ms",
        "rendition",
    ]);
    for traffic in sessions.iter().take(shown) {
        let session = &traffic.session;
        table.row(vec![
            text(&session.id),
            text(&session.stream),
            text(&session.role),
            text(&session.protocol),
            text(&session.node),
            text(&session.edge),
            ago(Some(session.opened_at), now_ms),
            text(&traffic.kbps),
            text(&traffic.loss_percent),
            text(&traffic.jitter_ms),
            text(&traffic.round_trip_ms),
            text(&traffic.first_picture_ms),
            text(&traffic.rendition),
        ]);
    }
    table
}

fn session_rest(count: usize, shown: usize, more: bool) -> Vec<String> {
    match (count.saturating_sub(shown), more) {
        (0, _) => Vec::new(),
        (rest, false) => vec![format!("  … and {rest} more (--sessions N, or --json)")],
        (rest, true) => vec![format!("  … and more than {rest} more; only the first {SESSIONS_MAX} were read")],
    }
}

/// A live stream as its sessions show it.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
struct Stream {
    node: Option<String>,
    protocol: Option<String>,
    epoch: Option<u64>,
    publishers: u64,
    viewers: u64,
}

impl Stream {
    fn cells(self, id: String, health: Option<String>) -> Vec<String> {
        let or_dash = |text: Option<String>| text.unwrap_or_else(|| "-".to_owned());
        let epoch = or_dash(self.epoch.map(|epoch| epoch.to_string()));
        vec![id, or_dash(self.node), or_dash(self.protocol), epoch, self.viewers.to_string(), or_dash(health)]
    }

    fn json(&self, id: &str, health: Option<&Part<Report>>) -> Value {
        let health = health.map(|health| match health {
            Ok(report) => report.json.clone(),
            Err(error) => json!({"status": HEALTH_UNAVAILABLE, "error": error.to_string()}),
        });
        json!({"id": id, "node": self.node, "protocol": self.protocol, "epoch": self.epoch, "publishers": self.publishers,
            "viewers": self.viewers, "health": health})
    }
}

/// Every stream with a publisher or viewer.
fn streams(sessions: &[SessionRead]) -> BTreeMap<String, Stream> {
    let mut all: BTreeMap<String, Stream> = BTreeMap::new();
    for SessionRead { session, .. } in sessions {
        let stream = all.entry(session.stream.to_string()).or_default();
        if session.role == Role::Publish {
            stream.publishers += 1;
            stream.node = Some(session.node.to_string());
            stream.protocol = Some(text(&session.protocol));
            stream.epoch = Some(session.epoch);
        } else {
            stream.viewers += 1;
        }
    }
    all
}
