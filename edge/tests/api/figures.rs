//! What an edge reports of its viewers, and the counters that alerts use.

use super::helpers::{World, until};
use proto::{fleet::EdgeInfo, keys};
use std::time::Duration;
use tokio::time::{Instant, interval};

/// The edge averages over 10 s, samples once a second and reports every 3 s.
const MEASUREMENT: Duration = Duration::from_secs(14);

#[actix_web::test]
async fn counters_of_alerts_start_at_zero() {
    let folder = std::env::temp_dir().join(format!("keystone-figures-{}", kit::random::letters(12)));
    let store = format!("file://{}/store", folder.display());
    let spool = format!("{}/spool", folder.display());
    std::fs::create_dir_all(folder.join("store")).unwrap();
    let world = World::with(1, &[("RECORDINGS_URL", &store), ("RECORDINGS_SPOOL", &spool)]).await;
    let scrape = world.get(0, "/metrics").await.text().await.unwrap();
    std::fs::remove_dir_all(folder).ok();
    let rules = include_str!("../../../deploy/prometheus/rules.yml");
    assert_eq!(kit::testing::unmatched_selectors(rules, "keystone_edge_", &scrape), [""; 0]);
    assert!(!kit::testing::unmatched_selectors(rules, "keystone_edge_", "").is_empty());
    assert!(scrape.contains("keystone_edge_http_requests_total{method=\"POST\",route=\"whep\",status=\"503\"} 0"));
}

/// Two HLS viewers, one of whom fetches a segment ten times a second. Returns the kbit/s that it got, and what the edge reports.
async fn watch(cdn_mode: &str) -> (u64, EdgeInfo, serde_json::Value) {
    let world = World::with_segments(1, &[("EDGE_HLS_CDN", cdn_mode)]).await;
    let is_live = || async { world.http.head(world.url("/live/cam.m3u8")).send().await.unwrap().status() == 200 };
    until("the stream is live", is_live).await;
    let playlist = world.viewer(0, "").await;
    world.viewer(0, "").await;
    let list = world.reload_until(0, &playlist, |list| !list.uris.is_empty()).await;
    let segment = format!("/live/{}", list.uris[0]);
    let start = Instant::now();
    let mut ticks = interval(Duration::from_millis(100));
    let mut bytes = 0;
    while ticks.tick().await < start + MEASUREMENT {
        for path in [&playlist, &segment] {
            bytes += world.get(0, path).await.error_for_status().unwrap().bytes().await.unwrap().len() as u64;
        }
    }
    let edge = world.truth.edges().remove(0);
    let reply = world.truth.redis(&["GET", &keys::egress(&edge.id)]);
    let by_stream = serde_json::from_str(reply.lines().find(|line| line.starts_with('{')).unwrap()).unwrap();
    (bytes * 8 / 1_000 / MEASUREMENT.as_secs(), edge, by_stream)
}

#[actix_web::test]
async fn edge_reports_its_hls_viewers_and_the_bitrate_that_they_receive() {
    let (direct, cdn) = tokio::join!(watch("false"), watch("true"));
    assert_eq!((direct.1.load.viewers, direct.1.sessions), (1, 1), "the viewer that stopped has timed out");
    assert_eq!(cdn.1.load.viewers, 0, "anonymous viewers have no sessions in CDN mode");
    for (received, edge, by_stream) in [direct, cdn] {
        for reported in [edge.load.kbps_out.unwrap(), by_stream["cam"].as_u64().unwrap()] {
            assert!(received > 500 && reported.abs_diff(received) < received / 10, "{reported} of {received} kbit/s");
        }
    }
}
