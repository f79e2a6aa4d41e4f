//! control-api's metrics. Label values come from fixed sets (route patterns, methods, statuses, enums), never from streams or addresses.

use ::gossip::{BusiestStreams, Error, Event, SessionCount, Size};
use cluster::{
    hooks::{HookOutcome, Refusal},
    nodes::{health::Cause, heartbeat::VersionVerdict},
};
use kit::metrics::MetricRegistry;
use placement::MemberState;
use proto::{
    node::{Member, NodeState},
    srs::hook::Action,
};
use std::time::Duration;

/// Upper bounds of the latency histogram, in seconds.
const SECONDS: [f64; 11] = [0.001, 0.002, 0.005, 0.01, 0.025, 0.05, 0.1, 0.25, 0.5, 1.0, 5.0];

kit::metrics! {
    /// Requests, accounts and stores.
    pub struct ApiMetrics {
        requests: IntCounterVec("keystone_control_http_requests_total", ["route", "method", "status"],
            "Completed HTTP requests."),
        seconds: HistogramVec("keystone_control_http_request_seconds", ["route", "method"], "HTTP request duration."; SECONDS),
        sign_ins: IntCounterVec("keystone_control_sign_ins_total", ["outcome"], "Sign-in attempts by outcome."),
        refreshes: IntCounterVec("keystone_control_refreshes_total", ["outcome"],
            "Refresh tokens presented, by outcome."),
        limited: IntCounterVec("keystone_control_rate_limited_total", ["limit"], "Requests refused by a rate limit."),
        limited_here: IntCounterVec("keystone_control_rate_limit_fallback_total", ["limit"],
            "Requests counted in this process because Redis was unavailable."),
        redis_skipped: IntCounterVec("keystone_control_redis_skipped_total", ["kind"],
            "Writes to Redis deferred because it was unavailable."),
        tokens: IntCounterVec("keystone_control_tokens_total", ["action", "result"],
            "Publish and play tokens issued and revoked."),
        postgres: IntGaugeVec("keystone_control_postgres_connections", ["state"], "Connections to Postgres."),
        postgres_up: IntGauge("keystone_control_postgres_up", "1 while Postgres answers."),
        redis_up: IntGauge("keystone_control_redis_connected", "1 while Redis is connected."),
        stale: IntCounter("keystone_control_stale_answers_total",
            "Lists served from memory because Postgres was unavailable."),
    }
}

/// All counters; clones share them.
#[derive(Debug, Clone)]
pub struct Metrics {
    pub registry: MetricRegistry,
    pub api: ApiMetrics,
    /// Hooks, claims, kicks, events and jobs.
    pub media: MediaMetrics,
    pub nodes: NodeMetrics,
    pub gossip: GossipMetrics,
    pub cluster: ClusterMetrics,
}

impl Default for Metrics {
    fn default() -> Self {
        let registry = MetricRegistry::new();
        registry.add_process("keystone_control", kit::VERSION);
        let all = Self {
            api: ApiMetrics::new(&registry),
            media: MediaMetrics::new(&registry),
            nodes: NodeMetrics::new(&registry),
            gossip: GossipMetrics::new(&registry),
            cluster: ClusterMetrics::new(&registry),
            registry,
        };
        // Series that alerts use start at 0, because `rate` and `increase` leave out the first sample.
        let always: [(_, &[_]); 7] = [
            (&all.api.sign_ins, &["ok", "wrong", "limited", "busy"]),
            (&all.media.kicks, &["queued", "done", "failed", "given_up"]),
            (&all.media.journal, &["kept", "lost", "written", "void"]),
            (&all.media.claims, &["reserved", "confirmed", "lost", "busy"]),
            (&all.media.strangers, &["secret", "name"]),
            (&all.media.deliveries, &["delivered", "failed", "given_up"]),
            (&all.gossip.refused, &Error::LABELS),
        ];
        for (counter, labels) in always {
            labels.iter().for_each(|label| counter.with_label_values(&[*label]).reset());
        }
        for action in Action::ALL.map(Action::as_str) {
            all.media.hook_seconds.with_label_values(&[action]);
            for verdict in
                Refusal::ALL.map(HookOutcome::Refused).into_iter().chain([HookOutcome::Accepted, HookOutcome::Nothing])
            {
                all.media.hooks.with_label_values(&[action, verdict.as_str()]);
            }
        }
        for cause in Cause::ALL {
            all.nodes.verdicts.with_label_values(&[NodeState::Down.as_str(), cause.as_str()]).reset();
        }
        all
    }
}

impl Metrics {
    /// Starts a route's latency and server errors at 0.
    pub fn add_route(&self, route: &str, method: &str) {
        self.api.seconds.with_label_values(&[route, method]);
        for status in ["500", "503"] {
            self.api.requests.with_label_values(&[route, method, status]);
        }
    }

    pub fn http_answered(&self, route: &str, method: &str, status: u16, took: Duration) {
        let method = known_method(method);
        self.api.requests.with_label_values(&[route, method, &status.to_string()]).inc();
        self.api.seconds.with_label_values(&[route, method]).observe(took.as_secs_f64());
    }

    /// Connections to Postgres, in use and all, and whether Redis is connected.
    pub fn stores(&self, (in_use, all): (usize, usize), redis: bool) {
        self.api.postgres.with_label_values(&["in_use"]).set(gauge(in_use));
        self.api.postgres.with_label_values(&["open"]).set(gauge(all));
        self.api.redis_up.set(i64::from(redis));
    }
}

/// Upper bounds of the hook histogram, in seconds; the p99 target is 5 ms.
const HOOK_SECONDS: [f64; 10] = [0.0005, 0.001, 0.002, 0.003, 0.005, 0.01, 0.025, 0.1, 0.5, 5.0];

kit::metrics! {
    pub struct MediaMetrics {
        hooks: IntCounterVec("keystone_control_hooks_total", ["action", "verdict"],
            "Hooks of media nodes by action and verdict."),
        hook_seconds: HistogramVec("keystone_control_hook_seconds", ["action"], "Time to decide a hook."; HOOK_SECONDS),
        claims: IntCounterVec("keystone_control_claims_total", ["outcome"], "Publisher claims, by outcome."),
        kicks: IntCounterVec("keystone_control_kicks_total", ["result"],
            "Kicks of clients at media nodes: queued, done, failed, given up."),
        deliveries: IntCounterVec("keystone_control_webhook_deliveries_total", ["result"],
            "Webhook delivery attempts: delivered, failed (will be retried), given up after a day."),
        webhook_pending: IntGauge("keystone_control_webhook_pending", "Events waiting for delivery to enabled webhooks."),
        webhook_oldest: IntGauge("keystone_control_webhook_oldest_pending_seconds", "Age of the oldest event waiting for delivery."),
        disk_days_left: GaugeVec("keystone_control_recording_disk_days_left", ["store"],
            "Whole days until recordings fill a `folder` store. Absent if retention prevents that, and for a bucket."),
        expiry_paused: IntGauge("keystone_control_recording_expiry_paused", "1 while no recording expires, after a restore or because of a clock."),
        restreams_failing: IntGauge("keystone_control_restreams_failing", "Restreams of live streams that are failing."),
        sources_failing: IntGauge("keystone_control_sources_failing", "Sources that have failed, or that no edge takes."),
        edges_wanted: IntGaugeVec("keystone_edges_wanted", ["region"], "Edges that the present and the expected viewers need."),
        edges_ready: IntGaugeVec("keystone_edges_ready", ["region"], "Edges that are running and not draining."),
        viewers_expected: IntGauge("keystone_viewers_expected", "Viewers who are about to come, by events and waiting pages."),
        strangers: IntCounterVec("keystone_control_unauthenticated_hooks_total", ["reason"],
            "Hook requests without a valid node secret, or under another node's name."),
        heartbeats: IntCounterVec("keystone_control_heartbeats_total", ["result"],
            "Heartbeats of media nodes, by result."),
        dialled: IntCounterVec("keystone_control_dialbacks_total", ["check", "ok"],
            "Port checks of media nodes, by outcome."),
        tokens_by_database: IntCounter("keystone_control_tokens_by_database_total",
            "Tokens checked in Postgres because Redis was unavailable."),
        listeners: IntGauge("keystone_control_event_listeners", "Open event streams."),
        events: IntCounterVec("keystone_control_events_total", ["result"],
            "Events received, and event streams closed because their reader was slow."),
        jobs: IntGaugeVec("keystone_control_job_last_run_seconds", ["job"],
            "Unix time of a job's last successful run in this process."),
        journal: IntCounterVec("keystone_control_journal_total", ["result"],
            "Hooks accepted while Postgres was unavailable: kept, lost (the journal was full), written, void."),
        rebuilds: IntCounter("keystone_control_redis_rebuilds_total", "Times this process refilled an empty Redis."),
    }
}

impl MediaMetrics {
    pub fn hook(&self, action: Action, outcome: HookOutcome, took: Duration) {
        self.hooks.with_label_values(&[action.as_str(), outcome.as_str()]).inc();
        self.hook_seconds.with_label_values(&[action.as_str()]).observe(took.as_secs_f64());
    }

    pub fn job_ran(&self, job: &'static str, now_unix: u64) {
        self.jobs.with_label_values(&[job]).set(i64::try_from(now_unix).unwrap_or(i64::MAX));
    }
}

/// Histogram buckets for probe duration, in seconds. A probe times out after 1 s.
const PROBE_SECONDS: [f64; 8] = [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 0.6, 1.0];
/// Histogram buckets for the time from a node's last activity until it is declared down, in seconds. The target is 3 s.
const DETECT_SECONDS: [f64; 9] = [0.25, 0.5, 1.0, 1.5, 2.0, 3.0, 5.0, 15.0, 30.0];

kit::metrics! {
    pub struct NodeMetrics {
        nodes: IntGaugeVec("keystone_control_nodes", ["state"], "Media nodes by state"),
        accepting: IntGauge("keystone_control_nodes_accepting", "Media nodes that accept new streams"),
        probes: HistogramVec("keystone_control_node_probe_seconds", ["outcome"],
            "Duration of probes of media nodes, by outcome"; PROBE_SECONDS),
        verdicts: IntCounterVec("keystone_control_node_verdicts_total", ["to", "cause"],
            "State changes of media nodes, by cause"),
        detect: Histogram("keystone_control_node_detect_seconds",
            "Time from a node's last activity until it is declared down"; DETECT_SECONDS),
        witnesses: IntCounterVec("keystone_control_node_witnesses_total", ["witness", "outcome"],
            "Reports of witnesses about media nodes, by outcome"),
        versions: IntGaugeVec("keystone_control_node_versions", ["verdict"],
            "Media nodes by the support status of their SRS version"),
        drained: IntCounterVec("keystone_control_node_drained_total", ["role"], "Sessions ended at a drain's deadline"),
    }
}

impl NodeMetrics {
    pub fn count_states(&self, nodes: &[NodeState]) {
        for one in NodeState::ALL {
            let count = nodes.iter().filter(|state| **state == one).count();
            self.nodes.with_label_values(&[one.as_str()]).set(gauge(count));
        }
    }

    /// A suspect node counts, because it gets streams if no node is up.
    pub fn count_accepting(&self, members: &[Member]) {
        let accepts = |member: &&Member| MemberState::of(member).accepts_streams();
        self.accepting.set(gauge(members.iter().filter(accepts).count()));
    }

    /// How many nodes run a version that is `fine`, has known issues (`warn`), or is rejected (`refuse`).
    pub fn count_versions(&self, nodes: &[VersionVerdict]) {
        for one in VersionVerdict::ALL {
            let count = nodes.iter().filter(|verdict| **verdict == one).count();
            self.versions.with_label_values(&[one.as_str()]).set(gauge(count));
        }
    }
}

/// Per-stream viewer counts are labelled by rank instead of id, so the number of series is fixed.
const RANKS: [&str; 10] = ["1", "2", "3", "4", "5", "6", "7", "8", "9", "10"];
pub const RANKED: usize = RANKS.len();

kit::metrics! {
    pub struct ClusterMetrics {
        sessions: IntGaugeVec("keystone_control_sessions", ["role", "protocol"],
            "Open sessions of the whole cluster, by role and protocol."),
        live: IntGauge("keystone_control_live_streams", "Streams that have a publisher."),
        top: IntGaugeVec("keystone_control_top_stream_viewers", ["rank"],
            "Viewers of the ten most watched streams."),
        placed: IntGaugeVec("keystone_control_node_streams", ["of"],
            "Live streams per node: the maximum (`fullest`), the minimum among nodes that take streams (`emptiest`), and the mean in thousandths (`mean_milli`)."),
        heartbeat: Gauge("keystone_control_node_heartbeat_oldest_seconds",
            "Age of the last heartbeat of the node that has been silent longest, excluding nodes that are down or joining."),
        membership: IntGauge("keystone_control_membership_version",
            "Version of the membership that this process holds."),
    }
}

/// The figures of a node that takes streams.
#[derive(Debug, Clone, Copy)]
pub struct NodeGauges {
    pub streams: u32,
    pub heartbeat_age_ms: u64,
}

impl ClusterMetrics {
    /// Sets all gauges. `busiest` has the first [`RANKED`] streams, and `version` is that of the membership.
    pub fn set(&self, sessions: Vec<SessionCount>, busiest: BusiestStreams, version: u64, nodes: &[NodeGauges]) {
        for SessionCount { role, protocol, count } in sessions {
            self.sessions.with_label_values(&[role.as_str(), protocol.as_str()]).set(gauge(count));
        }
        self.live.set(gauge(busiest.live));
        for (rank, viewers) in RANKS.iter().zip(busiest.viewers.into_iter().chain(std::iter::repeat(0))) {
            self.top.with_label_values(&[rank]).set(i64::from(viewers));
        }
        self.membership.set(i64::try_from(version).unwrap_or(i64::MAX));
        let streams = || nodes.iter().map(|node| u64::from(node.streams));
        let mean = streams().sum::<u64>().saturating_mul(1000).checked_div(nodes.len() as u64).unwrap_or_default();
        for (of, count) in [("fullest", streams().max()), ("emptiest", streams().min()), ("mean_milli", Some(mean))] {
            let count = i64::try_from(count.unwrap_or_default()).unwrap_or(i64::MAX);
            self.placed.with_label_values(&[of]).set(count);
        }
        let oldest = nodes.iter().map(|node| node.heartbeat_age_ms).max().unwrap_or_default();
        self.heartbeat.set(Duration::from_millis(oldest).as_secs_f64());
    }
}

/// Upper bounds of the lag, in seconds.
const LAG_SECONDS: [f64; 9] = [0.005, 0.01, 0.02, 0.05, 0.1, 0.25, 1.0, 5.0, 30.0];

kit::metrics! {
    pub struct GossipMetrics {
        messages: IntCounterVec("keystone_control_gossip_messages_total", ["direction"], "Gossip messages between control-apis."),
        bytes: IntCounterVec("keystone_control_gossip_bytes_total", ["direction"],
            "Bytes of gossip messages between control-apis."),
        changes: IntCounterVec("keystone_control_gossip_changes_total", ["change", "origin"],
            "Changes of the session table, by kind and origin."),
        lag: Histogram("keystone_control_gossip_lag_seconds",
            "Replication lag of changes from other control-apis."; LAG_SECONDS),
        gaps: IntCounterVec("keystone_control_gossip_gaps_total", ["kind"],
            "Messages missed: backlog, reconnect, unsent; ranges and snapshots requested, answered, unanswered; replicas dropped."),
        refused: IntCounterVec("keystone_control_gossip_refused_total", ["reason"], "Messages refused, by reason."),
        adopted: IntCounter("keystone_control_gossip_adopted_total",
            "Sessions adopted from lost control-apis."),
        diverged: IntCounter("keystone_control_gossip_diverged_total",
            "Unexplained divergences between session tables, which indicate a bug."),
        sessions: IntGaugeVec("keystone_control_gossip_sessions", ["state"],
            "Sessions in this control-api's table."),
        peers: IntGauge("keystone_control_gossip_peers", "Other control-apis from which gossip is received."),
    }
}

impl GossipMetrics {
    /// Counts a message as `sent` or `received`. Echoes of our own messages count as received.
    pub fn message(&self, direction: &'static str, len: usize) {
        self.messages.with_label_values(&[direction]).inc();
        self.bytes.with_label_values(&[direction]).inc_by(len as u64);
    }

    /// A session was `opened` or `closed`, here or elsewhere.
    pub fn change(&self, what: &'static str, here: bool) {
        self.changes.with_label_values(&[what, if here { "this_node" } else { "other_node" }]).inc();
    }

    /// Counts missed messages by cause (`backlog`, `reconnect` or `unsent`), or a step of their repair.
    pub fn gap(&self, what: &'static str) {
        self.gaps.with_label_values(&[what]).inc();
    }

    pub fn event(&self, event: &Event) {
        match event {
            Event::Applied { lag_ms, .. } => self.lag.observe(Duration::from_millis(*lag_ms).as_secs_f64()),
            Event::Asked { snapshot: true, .. } => self.gap("snapshot"),
            Event::Asked { snapshot: false, .. } => self.gap("range"),
            Event::Answered { .. } => self.gap("answered"),
            Event::Unanswered => self.gap("unanswered"),
            Event::Adopted { entries, .. } => self.adopted.inc_by(*entries as u64),
            Event::Dropped { .. } => self.gap("dropped"),
            Event::Diverged { .. } => self.diverged.inc(),
            Event::Ready => {}
        }
    }

    /// The size of the table, read at scrape.
    pub fn size(&self, size: &Size) {
        self.sessions.with_label_values(&["open"]).set(gauge(size.open));
        self.sessions.with_label_values(&["ended"]).set(gauge(size.ended));
        self.peers.set(gauge(size.peers));
    }
}

fn gauge(count: usize) -> i64 {
    i64::try_from(count).unwrap_or(i64::MAX)
}

/// A client may send any method; the label must not grow with them.
fn known_method(method: &str) -> &'static str {
    const KNOWN: [&str; 7] = ["GET", "POST", "PATCH", "DELETE", "PUT", "HEAD", "OPTIONS"];
    KNOWN.into_iter().find(|known| *known == method).unwrap_or("other")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_page_of_metrics_lists_all_of_them() {
        let page = include_str!("../../docs/metrics.md");
        Metrics::default()
            .registry
            .compare(page, "keystone_control_")
            .unwrap_or_else(|difference| panic!("{difference}"));
    }
}
