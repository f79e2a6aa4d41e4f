//! Checks of the edges: that they reach each other, and have ffmpeg, a working encoder, spare
//! transcoding cores, the SRT passphrase and large enough UDP buffers.

use super::{Finding, fail, ok, skipped, warn};
use crate::doctor::facts::{Facts, Service};
use std::collections::BTreeSet;

/// Above this share of the transcoding budget, another stream is unlikely to fit.
const TRANSCODING_WARN_PERCENT: u64 = 80;
/// What edges request for their public UDP sockets.
const RECEIVE_BUFFER_BYTES: u64 = 4 * 1024 * 1024;

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    let edges: Vec<_> = facts.services.iter().flatten().flatten().filter(|service| service.kind == "edge").collect();
    if edges.is_empty() {
        return ["hls", "ffmpeg", "encoder", "transcoding", "srt", "buffers"]
            .map(|check| skipped(check, "needs the edge list"))
            .into();
    }
    let mut findings = hls(&edges);
    findings.extend([ffmpeg(&edges), encoder(&edges), transcoding(&edges), srt(&edges)]);
    findings.push(buffers(&edges));
    findings
}

fn hls(edges: &[&Service]) -> Vec<Finding> {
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
    if findings.is_empty() {
        findings.push(ok("hls", "all edges package Low-Latency HLS, and none reports an unreachable edge"));
    }
    findings
}

fn buffers(edges: &[&Service]) -> Finding {
    if let Some(small) = ids(edges, |edge| edge.receive_buffer_bytes.is_some_and(|bytes| bytes < RECEIVE_BUFFER_BYTES))
    {
        warn(
            "buffers",
            format!(
                "small UDP receive buffers on {small}: bursts from WHIP and SRT publishers may need retransmission"
            ),
            format!(
                "set net.core.rmem_max={RECEIVE_BUFFER_BYTES} on the host, leave EDGE_SOCKET_BUFFER unset, and restart the edge"
            ),
        )
    } else if edges.iter().all(|edge| edge.receive_buffer_bytes.is_some()) {
        ok("buffers", "all edges have the UDP receive buffers that they request")
    } else {
        skipped("buffers", "an edge has not reported the size of its UDP buffers")
    }
}

fn ffmpeg(edges: &[&Service]) -> Finding {
    if let Some(lacking) = ids(edges, |edge| edge.has_ffmpeg == Some(false)) {
        warn(
            "ffmpeg",
            format!(
                "no ffmpeg on {lacking}: it is not installed, or the kernel has no Landlock to confine it. Transcoding, \
                 thumbnails and downloads of MPEG-TS recordings need it"
            ),
            "install ffmpeg or set EDGE_FFMPEG to its path, enable Landlock (docs/transcoding.md), then restart the edge",
        )
    } else if edges.iter().all(|edge| edge.has_ffmpeg.is_some()) {
        ok("ffmpeg", "installed on all edges")
    } else {
        skipped("ffmpeg", "needs the edges' metrics, which are read only on a server")
    }
}

fn encoder(edges: &[&Service]) -> Finding {
    let tests = || edges.iter().filter_map(|edge| Some((&edge.id, edge.encoder_test.as_ref()?)));
    let failures: Vec<_> = tests()
        .filter_map(|(id, test)| Some(format!("{} does not work on {id}: {}", test.encoder, test.error.as_ref()?)))
        .collect();
    let working: BTreeSet<_> = tests().map(|(_, test)| test.encoder.as_str()).collect();
    if !failures.is_empty() {
        let remedy =
            "set EDGE_TRANSCODE_ENCODER to an encoder that works there, with FFmpeg 5.1 or later (docs/transcoding.md)";
        fail("encoder", failures.join("; "), remedy)
    } else if let Some(untested) = ids(edges, |edge| edge.transcoding.is_some() && edge.encoder_test.is_none()) {
        skipped("encoder", format!("no result from {untested}, which has just started"))
    } else if working.is_empty() {
        ok("encoder", "no edge needs one")
    } else {
        ok(
            "encoder",
            format!("encoded a test frame on every edge that transcodes: {}", Vec::from_iter(working).join(", ")),
        )
    }
}

fn transcoding(edges: &[&Service]) -> Finding {
    let capacities = edges.iter().filter_map(|edge| edge.transcoding);
    let (used, budget) = capacities.fold((0, 0), |sum, (used, budget)| (sum.0 + used, sum.1 + budget));
    if budget == 0 && edges.iter().any(|edge| edge.encoder_test.is_some()) {
        return skipped("transcoding", "needs a working encoder");
    }
    if budget == 0 {
        return ok("transcoding", "off on all edges: streams get no ladder and no codec conversion");
    }
    let summary = format!("{:.1} of {:.1} cores are in use", used as f64 / 1_000.0, budget as f64 / 1_000.0);
    if used * 100 > budget * TRANSCODING_WARN_PERCENT {
        warn("transcoding", summary, "raise EDGE_TRANSCODE_CORES, add an edge, or use shorter ladders")
    } else {
        ok("transcoding", summary)
    }
}

fn srt(edges: &[&Service]) -> Finding {
    let Some(lacking) = ids(edges, |edge| !edge.has_srt_passphrase) else {
        return ok("srt", "all edges have EDGE_SRT_PASSPHRASE");
    };
    if edges.iter().any(|edge| edge.has_srt_passphrase) {
        warn(
            "srt",
            format!("only some edges have EDGE_SRT_PASSPHRASE; its clients are refused at {lacking}"),
            "set the same EDGE_SRT_PASSPHRASE on every edge",
        )
    } else {
        ok("srt", "no edge has EDGE_SRT_PASSPHRASE")
    }
}

/// The comma-separated IDs of the matching edges, if there are any.
fn ids(edges: &[&Service], matches: impl Fn(&Service) -> bool) -> Option<String> {
    let ids: Vec<_> = edges.iter().filter(|edge| matches(edge)).map(|edge| edge.id.as_str()).collect();
    (!ids.is_empty()).then(|| ids.join(", "))
}
