//! What the edge counts. Labels are closed sets; no stream, token or address is ever one.

mod media;
mod srt;
mod tls;
mod transcode;

pub use self::media::{DropReason, MediaMetrics};
pub use srt::{SrtMetrics, Way};
pub use tls::TlsMetrics;
pub use transcode::TranscodeMetrics;

use kit::metrics::{IntGauge, MetricRegistry};
use proto::{api::TranscodingProblem, node::ProbeOutcome, session::Role};
use std::{
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
    time::Duration,
};

/// Upper bounds of latency buckets, in seconds: a POST must be answered within 5.
const LATENCY: [f64; 10] = [0.001, 0.0025, 0.005, 0.01, 0.025, 0.1, 0.25, 1.0, 2.5, 5.0];

proto::labels! {
    /// What was decided with less than the full knowledge, because Redis or control-api was unavailable.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Degraded {
        /// A token was asked of control-api.
        Token = "token",
        /// A stream key was asked of control-api.
        Key = "key",
        /// A rate limit was kept in memory.
        Limit = "limit",
        /// A stream's visibility could not be asked: it is what it was, or unknown.
        Visibility = "visibility",
        /// A single-use token could not be given back.
        GiveBack = "give_back",
        /// A viewer limit was checked for this edge alone.
        Seat = "seat",
        /// A session could not be looked up and was presumed to be running, or its end was not reported to other edges
        /// at once.
        Session = "session",
        /// A publisher was let in without a claim, because no control-api was there.
        Provisional = "provisional",
        /// A viewer was sent to the stream's home on the ring, because nobody could be asked where it is.
        Ring = "ring",
        /// A stream's SRT passphrase could not be looked up.
        Passphrase = "passphrase",
    }
}

kit::metrics! {
    /// Requests, admission, and what the edge depends on.
    pub struct EdgeMetrics {
        requests: IntCounterVec("keystone_edge_http_requests_total", ["route", "method", "status"],
            "HTTP requests answered, by route, method and status."),
        latency: HistogramVec("keystone_edge_http_request_seconds", ["route"],
            "Time from a request's head to its answer."; LATENCY),
        admissions: IntCounterVec("keystone_edge_admissions_total", ["role", "verdict"],
            "Attempts to open a session, by role and verdict: `ok` or the code of the refusal."),
        degraded: IntCounterVec("keystone_edge_degraded_total", ["decision"],
            "Decisions made while Redis or control-api was unavailable, by kind."),
        upstream: IntCounterVec("keystone_edge_upstream_total", ["role", "outcome"],
            "POSTs to media nodes, by role and how they ended."),
        upstream_latency: HistogramVec("keystone_edge_upstream_seconds", ["role"],
            "Time a media node took to answer a POST, hooks included."; LATENCY),
        streams: IntGauge("keystone_edge_streams", "Stream actors running."),
        sessions: IntGauge("keystone_edge_sessions", "WebRTC, RTMP, SRT and HTTP-FLV sessions opened here that still run."),
        publishers: IntGauge("keystone_edge_publishers", "Those of `keystone_edge_sessions` that publish."),
        clock_correction: IntGauge("keystone_edge_clock_correction_seconds", "What the edge adds to its host's wrong clock; normally 0."),
        abandoned: IntCounter("keystone_edge_abandoned_sessions_total",
            "Sessions ended at once because the client disconnected before the answer."),
        events_missed: IntCounter("keystone_edge_events_missed_total",
            "Times that events from Redis were missed and everything was read again."),
        ffmpeg: IntGauge("keystone_edge_ffmpeg_available", "1 if ffmpeg was found at startup."),
        landlock: IntGauge("keystone_edge_landlock_available", "1 if the kernel lets the edge limit the files that ffmpeg can open."),
        redis_up: IntGauge("keystone_edge_redis_up", "1 while Redis answers."),
        control_unavailable: IntCounter("keystone_edge_control_unavailable_total",
            "Requests that a control-api did not answer, so that the next one was asked."),
    }
}

/// The edge's counters; cheap to clone.
#[derive(Debug, Clone)]
pub struct Metrics {
    /// Where parts of the edge register more.
    pub registry: MetricRegistry,
    /// Requests, admission, and what the edge depends on.
    pub edge: EdgeMetrics,
    /// Media nodes and what ends with them.
    pub nodes: NodeMetrics,
    pub hooks: HookMetrics,
    pub rtmp: RtmpMetrics,
    pub media: MediaMetrics,
    pub transcode: TranscodeMetrics,
    pub hls: HlsMetrics,
    pub recordings: RecordingMetrics,
    pub outputs: OutputMetrics,
    pub srt: SrtMetrics,
    pub tls: TlsMetrics,
    answered: Arc<AtomicU64>,
}

impl Default for Metrics {
    fn default() -> Self {
        let registry = MetricRegistry::new();
        registry.add_process("keystone_edge", kit::VERSION);
        let made = Self {
            edge: EdgeMetrics::new(&registry),
            nodes: NodeMetrics::new(&registry),
            hooks: HookMetrics::new(&registry),
            rtmp: RtmpMetrics::new(&registry),
            media: MediaMetrics::new(&registry),
            transcode: TranscodeMetrics::new(&registry),
            hls: HlsMetrics::new(&registry),
            recordings: RecordingMetrics::new(&registry),
            outputs: OutputMetrics::new(&registry),
            srt: SrtMetrics::new(&registry),
            tls: TlsMetrics::new(&registry),
            answered: Arc::default(),
            registry,
        };
        // Series that alerts use start at 0, because `rate` and `increase` leave out the first sample.
        Degraded::ALL.iter().for_each(|what| made.edge.degraded.with_label_values(&[what.as_str()]).reset());
        ProbeOutcome::ALL.iter().for_each(|outcome| made.nodes.reports.with_label_values(&[outcome.as_str()]).reset());
        DropReason::ALL.into_iter().for_each(|reason| made.media.dropped(reason, 0));
        for problem in TranscodingProblem::ALL {
            made.transcode.failures.with_label_values(&[problem.as_str()]);
        }
        for kind in ["unread", "heartbeat", "register"] {
            made.hooks.hooks.with_label_values(&[kind, "unauthenticated"]);
        }
        made
    }
}

impl Metrics {
    /// Starts a route's latency and server errors at 0.
    pub fn add_route(&self, route: &str, method: &str) {
        self.edge.latency.with_label_values(&[route]);
        for status in ["500", "502", "503", "504"] {
            self.edge.requests.with_label_values(&[route, method, status]);
        }
    }

    /// One HTTP request was answered. `route` is the route's name, never the path; `method` is upper case, `other` for
    /// unusual ones.
    pub fn http_answered(&self, route: &str, method: &str, status: u16, seconds: f64) {
        self.answered.fetch_add(1, Ordering::Relaxed);
        self.edge.requests.with_label_values(&[route, method, &status.to_string()]).inc();
        self.edge.latency.with_label_values(&[route]).observe(seconds);
    }

    /// An attempt to open a session was decided: `ok`, or the code of the refusal.
    pub fn admission(&self, role: Role, verdict: &'static str) {
        self.edge.admissions.with_label_values(&[role.as_str(), verdict]).inc();
    }

    /// Something was decided without full knowledge.
    pub fn degraded(&self, what: Degraded) {
        self.edge.degraded.with_label_values(&[what.as_str()]).inc();
    }

    /// A POST to a media node ended.
    pub fn upstream(&self, role: Role, outcome: &str, took: Duration) {
        self.edge.upstream.with_label_values(&[role.as_str(), outcome]).inc();
        self.edge.upstream_latency.with_label_values(&[role.as_str()]).observe(took.as_secs_f64());
    }

    /// HTTP requests answered since the start.
    pub fn answered(&self) -> u64 {
        self.answered.load(Ordering::Relaxed)
    }
}

/// A count as gauges take it.
pub(crate) fn gauge(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

kit::metrics! {
    pub struct NodeMetrics {
        nodes: IntGaugeVec("keystone_edge_nodes", ["state"],
            "Media nodes of the membership and of SRS_UPSTREAM, by whether they are used."),
        membership: IntGauge("keystone_edge_membership_version",
            "Version of the membership in use; 0 before the first."),
        lost: IntCounter("keystone_edge_nodes_lost_total",
            "Times that a media node was lost or restarted, which ended its streams."),
        reports: IntCounterVec("keystone_edge_node_reports_total", ["outcome"],
            "Reports about media nodes sent to control-api, by outcome of the request to the node."),
        region_bytes: IntCounterVec("keystone_edge_region_bytes_total", ["direction"],
            "Bytes of media that this edge has `received` as a relay from other regions, or `sent` to them."),
        fallback_pulls: IntCounter("keystone_edge_fallback_pulls_total",
            "Pulls from a publisher's edge, because this edge could not pull from the stream's media node."),
        sessions_lost: IntCounter("keystone_edge_sessions_lost_total",
            "Sessions opened here that ended with their node or with their stream's move."),
        expelled: IntCounter("keystone_edge_sessions_expelled_total",
            "Sessions ended because the token that let them in was revoked."),
    }
}

impl NodeMetrics {
    /// Nodes that are used, of all there are, and the version of the membership that says so.
    pub fn known(&self, up: usize, all: usize, version: u64) {
        self.nodes.with_label_values(&["up"]).set(gauge(up));
        self.nodes.with_label_values(&["down"]).set(gauge(all.saturating_sub(up)));
        self.membership.set(i64::try_from(version).unwrap_or(i64::MAX));
    }
}

kit::metrics! {
    pub struct HlsMetrics {
        requests: IntCounterVec("keystone_edge_hls_requests_total", ["file", "cache"],
            "Requests for playlists and media. A miss had to wait, which is normal in LL-HLS."),
        fetches: IntCounterVec("keystone_edge_hls_fetches_total", ["file", "outcome"],
            "Windows (as playlist) and files requested from other edges, by outcome."),
        thumbnails: IntCounterVec("keystone_edge_thumbnails_total", ["outcome"], "Thumbnails asked for, by outcome."),
        viewers: IntGauge("keystone_edge_hls_viewers", "HLS sessions that this edge serves."),
        packaged: IntGauge("keystone_edge_hls_packaged_streams", "Streams that this edge packages for HLS."),
        cache_bytes: IntGauge("keystone_edge_hls_cache_bytes", "Memory used by live HLS segments."),
    }
}

impl HlsMetrics {
    pub fn fetched(&self, file: &str, outcome: &str) {
        self.fetches.with_label_values(&[file, outcome]).inc();
    }

    /// A `playlist` or `segment` was asked for.
    pub fn asked(&self, file: &str, hit: bool) {
        self.requests.with_label_values(&[file, if hit { "hit" } else { "miss" }]).inc();
    }
}

kit::metrics! {
    pub struct RecordingMetrics {
        running: IntGauge("keystone_edge_recordings", "Recordings that this edge works on."),
        bytes: IntCounter("keystone_edge_recorded_bytes_total", "Bytes of segments that the store of recordings took."),
        waiting: IntGauge("keystone_edge_recording_segments_waiting",
            "Segments on this edge's disk that wait for the store of recordings."),
        failures: IntCounter("keystone_edge_recording_failures_total",
            "Times that a recording could not be saved, finished or deleted, and was tried again."),
    }
}

kit::metrics! {
    pub struct OutputMetrics {
        sources: IntGauge("keystone_edge_sources", "Sources that this edge pulls or tries to."),
        source_failures: IntCounter("keystone_edge_source_failures_total", "Attempts to pull a source that ended with an error."),
        slate_failures: IntCounter("keystone_edge_slate_failures_total", "Slates that could not be encoded."),
        running: IntGauge("keystone_edge_outputs", "Outputs that this edge sends to other platforms, or tries to."),
        bytes: IntCounter("keystone_edge_output_bytes_total", "Bytes of media sent to other platforms."),
        failures: IntCounter("keystone_edge_output_failures_total",
            "Times that another platform refused a stream, or that the connection to it failed."),
    }
}

kit::metrics! {
    /// The hook forwarder. `kind` is SRS's action, `heartbeat`, `register` or `unread`.
    pub struct HookMetrics {
        hooks: IntCounterVec("keystone_edge_hooks_total", ["kind", "outcome"],
            "Hooks and heartbeats of media nodes received, by kind and outcome."),
        journal: IntGauge("keystone_edge_hook_journal_entries",
            "Hooks decided by this edge and not yet submitted to control-api."),
        dropped: IntCounter("keystone_edge_hook_journal_dropped_total",
            "Journal entries that were lost: too many, or refused by control-api."),
        handed_in: IntCounter("keystone_edge_hook_journal_handed_in_total", "Journal entries accepted by control-api."),
    }
}

proto::labels! {
    /// Why an RTMP or HTTPS connection, or an RTMP request, was refused.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Refused {
        Full = "full",
        /// Too many from one address.
        Address = "address",
        /// A socket that could not be set up.
        Socket = "socket",
        Proxy = "proxy",
        /// No TLS handshake.
        Tls = "tls",
        /// No handshake, or no request, in time.
        Slow = "slow",
        /// Not RTMP, or against a limit.
        Protocol = "protocol",
        /// Not admitted, or nobody could serve it: `keystone_edge_admissions_total` has the code.
        Admission = "admission",
    }
}

proto::labels! {
    /// How a connection ended.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Ended {
        Client = "client",
        /// The client ended its stream and is still there, so that the connection goes on.
        Unpublished = "unpublished",
        Node = "node",
        /// By the cluster: kicked, revoked, moved.
        Cluster = "cluster",
        /// It got no stream.
        Refused = "refused",
        /// Bytes that could not be followed.
        Protocol = "protocol",
        /// An SRT publisher sent something other than MPEG-TS.
        InvalidMedia = "invalid_media",
        /// A side that took nothing any more, or a publisher that sent nothing.
        Slow = "slow",
        Stopping = "stopping",
    }
}

kit::metrics! {
    pub struct RtmpMetrics {
        connections: IntGaugeVec("keystone_edge_rtmp_connections", ["transport"],
            "RTMP connections of clients, by transport (`tcp`, `tls`)."),
        streams: IntGaugeVec("keystone_edge_rtmp_streams", ["role"], "RTMP streams carried now, by role."),
        refused: IntCounterVec("keystone_edge_rtmp_refused_total", ["reason"],
            "RTMP connections and requests that were refused, by reason."),
        ended: IntCounterVec("keystone_edge_rtmp_ended_total", ["by"],
            "RTMP connections that are over, by who or what ended them."),
        bytes: IntCounterVec("keystone_edge_rtmp_bytes_total", ["direction"],
            "Bytes of RTMP streams, `received` from clients and `sent` to them; counted each MiB and at the end."),
        skips: IntCounter("keystone_edge_rtmp_skips_total",
            "Times that a player, or another reader of a stream's buffer, was so far behind that it went on at the newest keyframe."),
    }
}

/// Adds one to a gauge until it is dropped.
#[must_use = "dropped, it is over"]
#[derive(Debug)]
pub struct Counted(IntGauge);

impl Counted {
    fn new(gauge: IntGauge) -> Self {
        gauge.inc();
        Self(gauge)
    }
}

impl Drop for Counted {
    fn drop(&mut self) {
        self.0.dec();
    }
}

impl RtmpMetrics {
    /// A connection is there until this is dropped.
    pub fn opened(&self, tls: bool) -> Counted {
        Counted::new(self.connections.with_label_values(&[if tls { "tls" } else { "tcp" }]))
    }

    /// A stream is carried until this is dropped.
    pub fn stream(&self, role: Role) -> Counted {
        Counted::new(self.streams.with_label_values(&[role.as_str()]))
    }

    /// A connection or a request got no stream.
    pub fn refused(&self, why: Refused) {
        self.refused.with_label_values(&[why.as_str()]).inc();
    }

    /// Bytes passed.
    pub fn passed(&self, received: u64, sent: u64) {
        self.bytes.with_label_values(&["received"]).inc_by(received);
        self.bytes.with_label_values(&["sent"]).inc_by(sent);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_of_metrics_lists_all_of_them() {
        let metrics = Metrics::default();
        let page = include_str!("../../docs/metrics.md");
        drop(crate::protocols::srt::DropMetrics::new(&metrics.registry));
        drop(crate::protocols::webrtc::gateway::WebrtcMetrics::new(&metrics.registry));
        drop(crate::recordings::StorageMetrics::new(&metrics.registry));
        metrics.registry.compare(page, "keystone_edge_").unwrap_or_else(|difference| panic!("{difference}"));
    }
}
