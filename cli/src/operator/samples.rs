//! Responses for tests. Each function takes the fields that differ from its sample.

use proto::{
    api::{Node, Recording, SessionRead, Stream, StreamHealth},
    fleet::EdgeInfo,
};
use serde::de::DeserializeOwned;
use serde_json::{Value, json};

const TIME: &str = "1970-01-01T00:00:00Z";

/// A valid id of a session, recording or user.
pub(super) fn id(number: u8) -> String {
    format!("{number:032x}")
}

pub(super) fn changed<T: DeserializeOwned>(mut sample: Value, changes: Value) -> T {
    for (name, value) in changes.as_object().unwrap() {
        sample[name] = value.clone();
    }
    serde_json::from_value(sample).unwrap()
}

pub(super) fn node(changes: Value) -> Node {
    let sample = json!({ "id": "node-0", "state": "up", "streams": 0, "sessions": 0, "viewers": 0, "warnings": [],
        "public": [], "cordoned": false, "draining": false, "weight": 1, "limits": {}, "checks": [] });
    changed(sample, changes)
}

pub(super) fn edge(changes: Value) -> EdgeInfo {
    let sample = json!({ "id": "edge-1", "listen": "10.0.0.5:8082", "url": "http://10.0.0.5:8082", "version": "1.0.0",
        "sessions": 0, "load": proto::fleet::EdgeLoad::default(), "state": "ready", "segments_waiting": 0,
        "has_srt_passphrase": false, "seen_at_ms": 0 });
    changed(sample, changes)
}

pub(super) fn session(changes: Value) -> SessionRead {
    let sample = json!({ "id": id(1), "stream": "cam1", "role": "play", "protocol": "webrtc", "node": "node-0",
        "service": "service", "client_id": "client", "epoch": 0, "opened_at": TIME });
    changed(sample, changes)
}

pub(super) fn stream(changes: Value) -> Stream {
    let sample = json!({ "id": "cam1", "title": "Gate", "visibility": "public", "owner": id(1), "owner_name": "Ada",
        "owner_handle": "ada", "created_at": TIME, "updated_at": TIME, "record": false });
    changed(sample, changes)
}

pub(super) fn health(changes: Value) -> StreamHealth {
    changed(json!({ "status": "good", "stalls": 0, "warnings": [] }), changes)
}

pub(super) fn recording(changes: Value) -> Recording {
    let sample = json!({ "id": id(1), "stream": "cam1", "title": "Show", "state": "ready", "private": false,
        "stream_private": false, "started_at": TIME, "keep": false, "draft": false, "duration_ms": 0, "bytes": 0,
        "gaps": 0, "hls": "", "mp4": "", "picture": "" });
    changed(sample, changes)
}
