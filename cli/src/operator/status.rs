//! `keystone status`: the state of each part of the cluster. If one part is unavailable, the others are still shown.

mod fetch;

use super::{
    client::ClientError,
    health,
    nodes::node_table,
    read::{age, ago, bitrate, span},
    table::Table,
    view::{View, field},
};
use proto::{
    api::{ClusterProblem, ClusterTotals, EdgeStorage, ExpiryPause, Node, SessionRead, StorageAdvice},
    fleet::{ControlInfo, EdgeInfo},
    session::{Role, Session},
};
use serde_json::{Map, Value, json};
use std::collections::{BTreeMap, BTreeSet};

/// The maximum number of sessions read. The API returns 200 per page.
const SESSIONS_MAX: usize = 10_000;
/// The maximum number of rows in the table of streams.
const STREAMS_SHOWN: usize = 50;

/// One list, or the error from fetching it.
type Part = Result<Vec<Value>, ClientError>;

/// A snapshot of the cluster's state.
#[derive(Debug)]
pub(crate) struct Snapshot {
    /// `None` if control-api is too old for them, or did not respond.
    totals: Option<ClusterTotals>,
    /// The server's list of problems. `None` if control-api is too old to have it, or the caller may not read it.
    listed: Result<Option<Vec<ClusterProblem>>, ClientError>,
    /// By stream id, as far as the caller may read them.
    titles: BTreeMap<String, String>,
    nodes: Part,
    edges: Part,
    controls: Part,
    sessions: Part,
    /// What each edge reports about its spool and the recording store.
    storage: Part,
    expiry_pause: Option<ExpiryPause>,
    /// There are more sessions than were read.
    more: bool,
    /// Health by stream id, for the first [`STREAMS_SHOWN`] streams.
    health: BTreeMap<String, Value>,
}

impl Snapshot {
    /// Whether the nodes, edges, controls and sessions were all listed, and no store refuses a service. This decides the exit code.
    pub(crate) fn whole(&self) -> bool {
        [&self.nodes, &self.edges, &self.controls, &self.sessions].iter().all(|part| part.is_ok())
            && !self.has_refusal()
    }

    /// Whether PostgreSQL or Redis refuses a service.
    fn has_refusal(&self) -> bool {
        let totals = self.totals.iter().flat_map(|totals| &totals.problems);
        self.listed
            .iter()
            .flatten()
            .flatten()
            .chain(totals)
            .any(|problem| problem.code == ClusterProblem::STORE_REFUSED)
    }

    /// One JSON object; a part that did not answer is an object with its `error`.
    pub(crate) fn json(&self) -> String {
        let part = |part: &Part| match part {
            Ok(items) => Value::Array(items.clone()),
            Err(error) => json!({"error": error.to_string()}),
        };
        let streams = self.sessions.as_deref().map(streams).unwrap_or_default();
        let streams =
            streams.into_iter().map(|(id, stream)| stream.json(&id, self.health.get(&id))).collect::<Vec<_>>();
        let all = [
            ("totals", json!(self.totals)),
            ("nodes", part(&self.nodes)),
            ("edges", part(&self.edges)),
            ("controls", part(&self.controls)),
            ("streams", Value::Array(streams)),
            ("sessions", part(&self.sessions)),
            ("storage", part(&self.storage)),
            ("problems", json!(self.problems())),
        ];
        let all: Map<String, Value> = all.into_iter().map(|(name, value)| (name.to_owned(), value)).collect();
        super::read::pretty(&Value::Object(all))
    }

    /// Everything in one line, such as `OK: 2 of 2 nodes up, 4 live, 9 sessions, 5 viewers, 11.6 Mbit/s outgoing`.
    fn summary(&self) -> String {
        let nodes = match &self.nodes {
            Ok(nodes) => nodes,
            Err(error) if is_forbidden(error) => {
                return "UNKNOWN: the cluster's state needs an administrator, or their key with nodes:read".to_owned();
            }
            Err(_) => return "PROBLEM: the nodes cannot be listed".to_owned(),
        };
        let up = View::<Node>::each(nodes).filter(|node| field!(node.state).as_str() == Some("up")).count();
        let sessions = self.sessions.as_deref().unwrap_or_default();
        let has_edge = self.edges.as_ref().is_ok_and(|edges| !edges.is_empty());
        let is_well = self.whole() && has_edge && up > 0 && self.problems().is_empty();
        let state = if is_well { "OK" } else { "PROBLEM" };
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
            Ok(Some(listed)) => listed.iter().map(ClusterProblem::line).collect(),
            Ok(None) | Err(_) => self.problems_of_parts(),
        };
        let parts = [&self.nodes, &self.edges, &self.controls, &self.sessions, &self.storage];
        let errors: BTreeSet<_> = parts.iter().filter_map(|part| Some(part.as_ref().err()?.to_string())).collect();
        problems.extend(errors);
        if let Err(error) = &self.listed
            && problems.is_empty()
        {
            problems.push(format!("the problems cannot be listed: {error}"));
        }
        problems
    }

    /// What can be told without the server's list.
    fn problems_of_parts(&self) -> Vec<String> {
        let nodes = self.nodes.iter().flatten().map(View::<Node>::new);
        let nodes = nodes.filter(|node| field!(node.state).as_str() != Some("up"));
        let nodes = nodes.map(|node| format!("node {} is {}", field!(node.id).text(), field!(node.state).text()));
        let edges = self.totals.iter().flat_map(|totals| &totals.problems).map(|problem| problem.detail.clone());
        let storage = self.storage.iter().flatten().filter_map(storage_problem);
        let expiry = self.expiry_pause.map(|pause| format!("{}: {}", pause.reason.cause(), pause.reason.remedy()));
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
            let streams = streams(sessions);
            let count = streams.len();
            lines.extend([format!("streams: {count}"), String::new()]);
            let mut table = Table::new(&["stream", "node", "protocol", "epoch", "viewers", "health", "title"]);
            for (id, stream) in streams.into_iter().take(STREAMS_SHOWN) {
                let health = self.health.get(&id).map(health::summary);
                let title = self.titles.get(&id).cloned().unwrap_or_default();
                table.row(stream.cells(id, health).into_iter().chain([title]).collect());
            }
            indent(&mut lines, &table, count.saturating_sub(STREAMS_SHOWN));
            if let Some((id, _)) = self.health.iter().find(|(_, health)| health::needs_attention(health)) {
                lines.extend([format!("  For details and fixes: keystone health {id}"), String::new()]);
            }
        }
        section(&mut lines, "sessions", &self.sessions, |sessions| session_table(sessions, now_ms, shown));
        if let Ok(sessions) = &self.sessions {
            lines.extend(session_rest(sessions.len(), shown, self.more));
        }
        lines
    }
}

fn storage_problem(report: &Value) -> Option<String> {
    let report = View::<EdgeStorage>::new(report);
    let waiting = field!(report.segments_waiting).get().unwrap_or(0);
    let problem = StorageAdvice::of(&field!(report.edge).text(), field!(report.problem).as_str(), waiting)?;
    Some(format!("recordings at {}: {}", problem.reason, problem.remedy))
}

fn is_forbidden(error: &ClientError) -> bool {
    matches!(error, ClientError::NotAdmin | ClientError::Refused { status: reqwest::StatusCode::FORBIDDEN, .. })
}

fn section(lines: &mut Vec<String>, name: &str, part: &Part, table: impl FnOnce(&[Value]) -> Table) {
    match part {
        Ok(items) => {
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

fn control_table(controls: &[Value], now_ms: u64) -> Table {
    let mut table = Table::new(&["control", "address", "version", "sessions", "last seen"]);
    for control in View::<ControlInfo>::each(controls) {
        table.row(vec![
            field!(control.id).text(),
            field!(control.url).text(),
            field!(control.version).text(),
            // A control-api reports no sessions of its own.
            "-".to_owned(),
            age(field!(control.seen_at_ms).get(), now_ms),
        ]);
    }
    table
}

pub(super) fn edge_table(edges: &[Value], now_ms: u64) -> Table {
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
    for edge in View::<EdgeInfo>::each(edges) {
        let transcoding = field!(edge.transcoding?).get().map(|capacity| {
            let used = f64::from(capacity.used_millicores) / 1_000.0;
            let budget = f64::from(capacity.budget_millicores) / 1_000.0;
            format!("{used:.1} of {budget:.1} cores")
        });
        table.row(vec![
            field!(edge.id).text(),
            field!(edge.url).text(),
            field!(edge.version).text(),
            field!(edge.sessions).text(),
            age(field!(edge.seen_at_ms).get(), now_ms),
            edge_state(edge, now_ms),
            field!(edge.load.kbps_out?).get().map_or_else(|| "-".to_owned(), bitrate),
            field!(edge.load.utilization_percent).get().map_or_else(String::new, |percent| format!("{percent}%")),
            transcoding.unwrap_or_else(|| "off".to_owned()),
            field!(edge.segments_waiting).text(),
            field!(edge.region).text(),
        ]);
    }
    table
}

fn edge_state(edge: View<'_, EdgeInfo>, now_ms: u64) -> String {
    match field!(edge.drain_deadline_ms?).get() {
        Some(deadline_ms) => format!("draining, deadline in {}", span(deadline_ms.saturating_sub(now_ms))),
        None => field!(edge.state).text(),
    }
}

fn session_table(sessions: &[Value], now_ms: u64, shown: usize) -> Table {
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
    for traffic in View::<SessionRead>::each(sessions).take(shown) {
        // The session is flattened into the same object.
        let session = View::<Session>::new(traffic.json());
        table.row(vec![
            field!(session.id).text(),
            field!(session.stream).text(),
            field!(session.role).text(),
            field!(session.protocol).text(),
            field!(session.node).text(),
            field!(session.edge).text(),
            ago(field!(session.opened_at).time(), now_ms),
            field!(traffic.kbps).text(),
            field!(traffic.loss_percent).text(),
            field!(traffic.jitter_ms).text(),
            field!(traffic.round_trip_ms).text(),
            field!(traffic.first_picture_ms).text(),
            field!(traffic.rendition).text(),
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

    fn json(&self, id: &str, health: Option<&Value>) -> Value {
        json!({"id": id, "node": self.node, "protocol": self.protocol, "epoch": self.epoch, "publishers": self.publishers,
            "viewers": self.viewers, "health": health})
    }
}

/// Every stream with a publisher or viewer.
fn streams(sessions: &[Value]) -> BTreeMap<String, Stream> {
    let mut all: BTreeMap<String, Stream> = BTreeMap::new();
    for session in View::<Session>::each(sessions) {
        let Some(id) = field!(session.stream).as_str() else { continue };
        let stream = all.entry(id.to_owned()).or_default();
        if field!(session.role).is(Role::Publish) {
            stream.publishers += 1;
            stream.node = field!(session.node).as_str().map(str::to_owned);
            stream.protocol = field!(session.protocol).as_str().map(str::to_owned);
            stream.epoch = field!(session.epoch).get();
        } else {
            stream.viewers += 1;
        }
    }
    all
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot() -> Snapshot {
        let sessions = vec![
            json!({"id": "s1", "stream": "cam1", "role": "publish", "protocol": "webrtc", "node": "node-0", "epoch": 3}),
            json!({"id": "s2", "stream": "cam1", "role": "play", "protocol": "webrtc", "node": "node-0", "kbps": 900, "loss_percent": 0.4,
                "jitter_ms": 0, "first_picture_ms": 180, "rendition": "480p"}),
            json!({"id": "s3", "stream": "cam2", "role": "play", "protocol": "hls", "node": "node-1"}),
        ];
        Snapshot {
            totals: None,
            listed: Ok(None),
            titles: [("cam1".to_owned(), "Front door".to_owned())].into(),
            nodes: Ok(vec![json!({"id": "node-0", "state": "up", "streams": 1, "sessions": 2})]),
            edges: Err(ClientError::UnexpectedResponse("dependency-unavailable: not now".into())),
            controls: Ok(Vec::new()),
            sessions: Ok(sessions),
            storage: Ok(vec![json!({"edge": "edge-1", "segments_waiting": 2})]),
            expiry_pause: None,
            more: false,
            health: [("cam1".to_owned(), json!({"status": "warning", "warnings": [{"code": "b_frames"}]}))].into(),
        }
    }

    #[test]
    fn edges_show_their_transcoding_capacity() {
        let edges = [json!({ "transcoding": { "budget_millicores": 2_000, "used_millicores": 600 } }), json!({})];
        let rows = edge_table(&edges, 0).lines();
        assert!(rows[1].contains(" 0.6 of 2.0 cores ") && rows[2].contains(" off "), "{rows:?}");
    }

    #[test]
    fn summary_has_the_totals_of_the_cluster_and_edges_have_their_bitrate() {
        let totals = Some(ClusterTotals {
            live_streams: 2,
            publishers: 2,
            viewers: 25_000,
            kbps_out: Some(11_649),
            problems: Vec::new(),
        });
        let edges = Ok(vec![json!({ "id": "edge-1", "load": { "kbps_out": 580 } })]);
        let lines = Snapshot { totals, edges, ..snapshot() }.lines(0, 0);
        assert_eq!(lines[0], "OK: 1 of 1 nodes up, 2 live, 25002 sessions, 25000 viewers, 11.6 Mbit/s outgoing");
        assert!(lines.iter().any(|line| line.contains("edge-1") && line.contains("580 kbit/s")), "{lines:?}");
    }

    #[test]
    fn problems_follow_the_first_line() {
        let problems = [json!({ "code": "node_unreachable", "detail": "an edge cannot reach node-0" })];
        let totals = json!({ "live_streams": 0, "publishers": 0, "viewers": 0, "problems": problems });
        let snapshot =
            Snapshot { totals: serde_json::from_value(totals).ok(), edges: Ok(vec![json!({})]), ..snapshot() };
        let lines = snapshot.lines(0, 0);
        assert!(lines[0].starts_with("PROBLEM: 1 of 1 nodes up"), "{lines:?}");
        assert_eq!(lines[1], "  an edge cannot reach node-0");
    }

    #[test]
    fn the_servers_list_is_shown_and_a_missing_right_is_no_fault() {
        let problem = ClusterProblem::new("not_recording", "cam1", "it is off".to_owned()).with_remedy("turn it on");
        let listed = Snapshot { listed: Ok(Some(vec![problem])), edges: Ok(vec![json!({})]), ..snapshot() };
        assert_eq!(listed.problems(), ["it is off: turn it on"]);
        assert!(Snapshot { nodes: Err(ClientError::NotAdmin), ..snapshot() }.summary().starts_with("UNKNOWN: "));
    }

    #[test]
    fn a_list_of_problems_that_fails_is_not_an_empty_one() {
        for (status, state) in [(403_u16, "OK"), (404, "OK"), (429, "PROBLEM"), (503, "PROBLEM")] {
            let status = status.try_into().unwrap();
            let error = ClientError::Refused { code: "code".into(), detail: "why".into(), status, docs: None };
            let listed = fetch::listed_problems(Err(error));
            let summary = Snapshot { listed, edges: Ok(vec![json!({})]), ..snapshot() }.summary();
            assert!(summary.starts_with(state), "{status}: {summary}");
        }
    }

    #[test]
    fn every_storage_problem_is_reported() {
        let codes =
            ["store_unavailable", "store_not_shared", "delete_denied", "spool_unwritable", "disk_full", "newer"];
        let reports = codes.map(|code| json!({ "edge": "e1", "problem": code }));
        for report in reports.into_iter().chain([json!({ "edge": "e1", "segments_waiting": 300 })]) {
            let lines = Snapshot { storage: Ok(vec![report]), edges: Ok(vec![json!({})]), ..snapshot() }.lines(0, 0);
            assert!(lines[0].starts_with("PROBLEM") && lines[1].starts_with("  recordings at e1: "), "{lines:?}");
        }
    }

    #[test]
    fn paused_expiry_names_the_command_that_resumes_it() {
        for reason in proto::api::ExpiryPauseReason::ALL {
            let expiry_pause = Some(ExpiryPause { reason, since: None });
            let lines = Snapshot { expiry_pause, edges: Ok(vec![json!({})]), ..snapshot() }.lines(0, 0);
            assert!(
                lines[0].starts_with("PROBLEM") && lines[1].contains("keystone recordings resume-expiry"),
                "{lines:?}"
            );
        }
    }

    #[test]
    fn a_draining_edge_shows_its_deadline() {
        let edges = [json!({ "state": "draining", "drain_deadline_ms": 601_000 }), json!({ "state": "ready" })];
        let rows = edge_table(&edges, 1_000).lines();
        assert!(rows[1].contains("draining, deadline in 10 min") && rows[2].contains("ready"), "{rows:?}");
    }

    #[test]
    fn an_unavailable_part_does_not_hide_the_others() {
        let snapshot = snapshot();
        assert!(!snapshot.whole());
        let text = snapshot.lines(0, 1).join("\n");
        for line in [
            "PROBLEM: 1 of 1 nodes up, 1 live, 3 sessions",
            "nodes: 1",
            "edges: dependency-unavailable: not now",
            "streams: 2",
            "1  warning (b_frames)",
            "Front door",
            "keystone health cam1",
            "sessions: 3",
            "… and 2 more (--sessions",
        ] {
            assert!(text.contains(line), "{line}: {text}");
        }
        assert!(text.contains("  cam1    node-0  webrtc        3        1"), "{text}");
        let rows = snapshot.lines(0, 2);
        let viewer: Vec<&str> = rows.iter().find(|row| row.contains("  s2 ")).unwrap().split_whitespace().collect();
        assert_eq!(viewer[7..], ["900", "0.4", "0", "-", "180", "480p"], "what was not measured is no 0");
        let json: Value = serde_json::from_str(&snapshot.json()).unwrap();
        assert_eq!((&json["streams"][0]["viewers"], &json["streams"][0]["publishers"]), (&json!(1), &json!(1)));
        assert_eq!(json["edges"]["error"], "dependency-unavailable: not now");
        let no_edge = Snapshot { edges: Ok(Vec::new()), ..snapshot };
        assert!(no_edge.lines(0, 0)[0].starts_with("PROBLEM"));
        let whole = Snapshot { edges: Ok(vec![json!({ "id": "edge-1" })]), ..no_edge };
        assert_eq!(whole.lines(0, 0)[0], "OK: 1 of 1 nodes up, 1 live, 3 sessions");
    }
}
