//! What edges need for HLS and thumbnails: each other, and ffmpeg.

use super::{Finding, fail, ok, skipped, warn};
use crate::doctor::facts::{Facts, Service};

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let edges: Vec<_> = facts.services.iter().flatten().flatten().filter(|service| service.kind == "edge").collect();
    if edges.is_empty() {
        return ["hls", "ffmpeg"].map(|check| skipped(check, "needs the edge list")).into();
    }
    let mut findings = hls(&edges);
    findings.push(ffmpeg(&edges));
    findings
}

fn hls(edges: &[&Service]) -> Vec<Finding> {
    if edges.iter().any(|edge| edge.packages_hls.is_none()) {
        return vec![skipped("hls", "needs a newer control-api")];
    }
    let mut findings = Vec::new();
    for target in edges {
        if let Some(sources) = ids(edges, |edge| edge.unreachable_edges.contains(&target.id)) {
            findings.push(fail(
                "hls",
                format!("{} at {} is unreachable from {sources}", target.id, target.url),
                "allow HTTP between all edges, and set each EDGE_ADVERTISE_URL to that edge's own private address",
            ));
        }
    }
    if let Some(old) = ids(edges, |edge| edge.packages_hls == Some(false)) {
        findings.push(warn(
            "hls",
            format!("HLS has normal latency on all edges, because these do not package it: {old}"),
            "upgrade or stop them, and keep HLS enabled in SRS until then",
        ));
    }
    if findings.is_empty() {
        findings.push(ok("hls", "all edges package Low-Latency HLS, and none reports an unreachable edge"));
    }
    findings
}

fn ffmpeg(edges: &[&Service]) -> Finding {
    if let Some(lacking) = ids(edges, |edge| edge.has_ffmpeg == Some(false)) {
        warn(
            "ffmpeg",
            format!("no ffmpeg on {lacking}: thumbnails, SRT restreams and downloads of MPEG-TS recordings fail"),
            "install ffmpeg or set EDGE_FFMPEG to its path, then restart the edge",
        )
    } else if edges.iter().all(|edge| edge.has_ffmpeg.is_some()) {
        ok("ffmpeg", "installed on all edges")
    } else {
        skipped("ffmpeg", "needs the metrics of up-to-date edges, which are read only on a server")
    }
}

/// The comma-separated IDs of the matching edges, if there are any.
fn ids(edges: &[&Service], matches: impl Fn(&Service) -> bool) -> Option<String> {
    let ids: Vec<_> = edges.iter().filter(|edge| matches(edge)).map(|edge| edge.id.as_str()).collect();
    (!ids.is_empty()).then(|| ids.join(", "))
}
