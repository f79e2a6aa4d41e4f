//! The heartbeat: a periodic POST with load and ports. The first is sent after one interval, and none at shutdown.

use super::{identity::VERSION, shared::Node};
use reqwest::header;
use serde_json::{Value, json};
use std::time::Duration;

/// Sends heartbeats until it is dropped.
pub(crate) async fn run(node: Node, http: reqwest::Client, url: String, interval: Duration) {
    let mut beats = tokio::time::interval_at(tokio::time::Instant::now() + interval, interval);
    beats.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        beats.tick().await;
        let request = http.post(&url).header(header::CONTENT_TYPE, "application/json").body(body(&node).to_string());
        // Like SRS, this ignores the response. The URL contains a secret, so it is not logged.
        if let Err(error) = request.send().await {
            tracing::warn!(error = %error.without_url(), "heartbeat not delivered");
        }
    }
}

/// The fields of SRS's summaries that control-api reads. Ports use SRS's syntax: a bare RTMP port, `ip:port`,
/// `udp://ip:port`. There is no `srt` key, because this node has no SRT.
fn body(node: &Node) -> Value {
    let identity = &node.identity;
    let ends = &node.endpoints;
    let clients = node.registry().clients.len();
    json!({
        "device_id": identity.server_id, "ip": ends.rtc.ip().to_string(),
        "server": identity.server_id, "service": identity.service_id, "pid": identity.pid.to_string(),
        "summaries": {"data": {
            "self": {"version": VERSION, "mem_kbyte": memory_kib(), "srs_uptime": node.started.elapsed().as_secs()},
            "system": {"conn_srs": clients},
        }},
        "rtmp": [ends.rtmp.port().to_string()], "api": [ends.api.to_string()],
        "rtc": [format!("udp://{}", ends.rtc)],
    })
}

/// Resident memory of this process; 0 if unavailable.
pub(crate) fn memory_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}
