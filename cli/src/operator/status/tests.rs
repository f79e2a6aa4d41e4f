use super::*;
use crate::operator::samples;
use proto::{
    api::{ExpiryPause, ExpiryPauseReason, StorageProblem},
    fleet::EdgeLoad,
};

fn list<T: serde::Serialize>(items: Vec<T>) -> Part<List<T>> {
    Ok(List { json: json!(items), items, is_truncated: false })
}

fn unavailable<T>() -> Part<T> {
    Err(ClientError::UnexpectedResponse("dependency-unavailable: not now".into()))
}

fn storage(problem: Option<StorageProblem>, segments_waiting: u64) -> RecordingStorage {
    let edge = EdgeStorage { edge: "e1".parse().unwrap(), problem, segments_waiting, free_bytes: 0, probed: false };
    RecordingStorage { edges: vec![edge], disk: None, expiry_paused: None }
}

/// A healthy cluster.
fn snapshot() -> Snapshot {
    let sessions = [
        json!({"role": "publish", "epoch": 3}),
        json!({"id": samples::id(2), "kbps": 900, "loss_percent": 0.4, "jitter_ms": 0, "first_picture_ms": 180, "rendition": "480p"}),
        json!({"id": samples::id(3), "stream": "cam2", "protocol": "hls", "node": "node-1"}),
    ];
    let warning = json!({"code": "b_frames", "severity": "warning", "message": "", "remedy": ""});
    let health = samples::health(json!({"status": "warning", "warnings": [warning]}));
    Snapshot {
        totals: None,
        listed: Ok(Vec::new()),
        titles: [("cam1".to_owned(), "Front door".to_owned())].into(),
        nodes: list(vec![samples::node(json!({"streams": 1, "sessions": 2}))]),
        edges: list(vec![samples::edge(json!({}))]),
        controls: list(Vec::new()),
        sessions: list(sessions.map(samples::session).into()),
        storage: Ok(storage(None, 2)),
        health: [("cam1".to_owned(), Ok(Report { json: json!(health), health, reconnecting: None }))].into(),
    }
}

#[test]
fn it_succeeds_only_if_it_says_ok() {
    assert!(snapshot().is_ok());
    assert_eq!(snapshot().summary(), "OK: 1 of 1 nodes up, 1 live, 3 sessions");
    let problem = ClusterProblem::new("source_failed", "cam1", "it is failing".to_owned());
    for faulty in [
        Snapshot { listed: Ok(vec![problem]), ..snapshot() },
        Snapshot { listed: unavailable(), ..snapshot() },
        Snapshot { nodes: list(Vec::new()), ..snapshot() },
        Snapshot { nodes: unavailable(), ..snapshot() },
        Snapshot { edges: list(Vec::new()), ..snapshot() },
        Snapshot { controls: unavailable(), ..snapshot() },
        Snapshot { sessions: unavailable(), ..snapshot() },
        Snapshot { storage: unavailable(), ..snapshot() },
    ] {
        assert!(!faulty.is_ok() && faulty.summary().starts_with("PROBLEM: "), "{faulty:?}");
    }
    let forbidden = Snapshot { nodes: Err(ClientError::NotAdmin), ..snapshot() };
    assert!(!forbidden.is_ok() && forbidden.summary().starts_with("UNKNOWN: "));
}

#[test]
fn edges_show_their_transcoding_capacity() {
    let edges = [json!({ "transcoding": { "budget_millicores": 2_000, "used_millicores": 600 } }), json!({})]
        .map(samples::edge);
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
    let load = EdgeLoad { kbps_out: Some(580), ..EdgeLoad::default() };
    let edges = list(vec![samples::edge(json!({ "load": load }))]);
    let lines = Snapshot { totals, edges, ..snapshot() }.lines(0, 0);
    assert_eq!(lines[0], "OK: 1 of 1 nodes up, 2 live, 25002 sessions, 25000 viewers, 11.6 Mbit/s outgoing");
    assert!(lines.iter().any(|line| line.contains("edge-1") && line.contains("580 kbit/s")), "{lines:?}");
}

#[test]
fn problems_follow_the_first_line() {
    let problems =
        [json!({ "code": "node_unreachable", "subject": "node-0", "detail": "an edge cannot reach node-0" })];
    let totals = json!({ "live_streams": 0, "publishers": 0, "viewers": 0, "problems": problems });
    let snapshot = Snapshot { totals: serde_json::from_value(totals).ok(), listed: unavailable(), ..snapshot() };
    let lines = snapshot.lines(0, 0);
    assert!(lines[0].starts_with("PROBLEM: 1 of 1 nodes up"), "{lines:?}");
    assert_eq!(lines[1], "  an edge cannot reach node-0");
}

#[test]
fn the_servers_list_is_shown() {
    let problem = ClusterProblem::new("not_recording", "cam1", "it is off".to_owned()).with_remedy("turn it on");
    assert_eq!(Snapshot { listed: Ok(vec![problem]), ..snapshot() }.problems(), ["it is off: turn it on"]);
}

#[test]
fn every_storage_problem_is_reported_without_the_servers_list() {
    let faults = StorageProblem::ALL.map(|problem| storage(Some(problem), 0));
    for report in faults.into_iter().chain([storage(None, 300)]) {
        let lines = Snapshot { storage: Ok(report), listed: unavailable(), ..snapshot() }.lines(0, 0);
        assert!(lines[0].starts_with("PROBLEM") && lines[1].starts_with("  recordings at e1: "), "{lines:?}");
    }
}

#[test]
fn paused_expiry_names_the_command_that_resumes_it() {
    for reason in ExpiryPauseReason::ALL {
        let paused = RecordingStorage { expiry_paused: Some(ExpiryPause { reason, since: None }), ..storage(None, 0) };
        let lines = Snapshot { storage: Ok(paused), listed: unavailable(), ..snapshot() }.lines(0, 0);
        assert!(lines[0].starts_with("PROBLEM") && lines[1].contains("keystone recordings resume-expiry"), "{lines:?}");
    }
}

#[test]
fn a_draining_edge_shows_its_deadline() {
    let edges =
        [json!({ "state": "draining", "drain_deadline_ms": 601_000 }), json!({ "state": "ready" })].map(samples::edge);
    let rows = edge_table(&edges, 1_000).lines();
    assert!(rows[1].contains("draining, deadline in 10 min") && rows[2].contains("ready"), "{rows:?}");
}

#[test]
fn an_unavailable_part_does_not_hide_the_others() {
    let snapshot = Snapshot { edges: unavailable(), ..snapshot() };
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
    let viewer: Vec<&str> = rows.iter().find(|row| row.contains(&samples::id(2))).unwrap().split_whitespace().collect();
    assert_eq!(viewer[9..], ["900", "0.4", "0", "-", "180", "480p"], "what was not measured is no 0");
    let json: Value = serde_json::from_str(&snapshot.json()).unwrap();
    assert_eq!((&json["streams"][0]["viewers"], &json["streams"][0]["publishers"]), (&json!(1), &json!(1)));
    assert_eq!(json["edges"]["error"], "dependency-unavailable: not now");
}
