//! The heartbeat: one POST an interval with load and ports. First beat after one interval, none at the end.

use super::{identity::VERSION, shared::Node};
use reqwest::header;
use serde_json::{Value, json};
use std::time::Duration;

/// Beats until it is dropped.
pub(crate) async fn run(node: Node, http: reqwest::Client, url: String, interval: Duration) {
    let mut beats = tokio::time::interval_at(tokio::time::Instant::now() + interval, interval);
    beats.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    loop {
        beats.tick().await;
        let request = http.post(&url).header(header::CONTENT_TYPE, "application/json").body(body(&node).to_string());
        // The reply is not looked at, as at SRS; the URL holds a secret and stays out of the log.
        if let Err(error) = request.send().await {
            tracing::warn!(error = %error.without_url(), "heartbeat not delivered");
        }
    }
}

/// Of SRS's summaries what control-api reads. Ports are in SRS's grammar: a bare RTMP port, `ip:port`, `udp://ip:port`. There is no `srt` key: no SRT here.
fn body(node: &Node) -> Value {
    let (identity, ends) = (&node.identity, &node.endpoints);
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

/// Resident memory of this process; 0 where the system does not tell.
pub(crate) fn memory_kib() -> u64 {
    let status = std::fs::read_to_string("/proc/self/status").unwrap_or_default();
    let line = status.lines().find_map(|line| line.strip_prefix("VmRSS:"));
    line.and_then(|line| line.split_whitespace().next()?.parse().ok()).unwrap_or_default()
}
