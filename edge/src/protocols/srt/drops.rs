//! Counts the datagrams that the relay discards. Send errors have their own counter.

proto::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum DropReason {
        /// Shorter than an SRT header, or an unreadable handshake.
        Malformed = "malformed",
        /// It belongs to no connection.
        UnknownSource = "unknown_source",
        /// Its source sends too many handshakes.
        Budget = "budget",
        /// A handshake with a wrong cookie, an unexpected step, or before the edge has the cluster secret.
        Handshake = "handshake",
        /// Its connection is not open yet or any more, or it names another socket.
        NotOpen = "not_open",
    }
}

kit::metrics! {
    pub struct DropMetrics {
        dropped: IntCounterVec("keystone_edge_srt_dropped_total", ["reason"],
            "SRT datagrams of callers and libsrt that were not forwarded, by reason."),
    }
}

impl DropMetrics {
    /// Registers the counter with a series for each reason.
    pub(super) fn start(registry: &kit::metrics::MetricRegistry) -> Self {
        let metrics = Self::new(registry);
        DropReason::ALL.iter().for_each(|reason| metrics.dropped.with_label_values(&[reason.as_str()]).reset());
        metrics
    }

    pub(super) fn count(&self, reason: DropReason) {
        self.dropped.with_label_values(&[reason.as_str()]).inc();
    }
}
