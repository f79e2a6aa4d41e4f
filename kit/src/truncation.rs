//! Counts truncations, so that no limit drops entries silently.

use prometheus::{IntCounterVec, Opts};
use std::sync::LazyLock;

proto::labels! {
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum Limit {
        /// The live streams that an edge keeps in memory.
        Placements = "placements",
        /// The revoked tokens that an edge keeps in memory.
        Revocations = "revocations",
        /// The session end reports that an edge queues for control-api.
        SessionEnds = "session_ends",
        /// The rows queued in Redis for PostgreSQL.
        QueuedRows = "queued_rows",
        /// The streams of an account whose sessions it can list.
        OwnStreams = "own_streams",
        /// The usage that an edge keeps until control-api accepts it.
        Usage = "usage",
        /// The scheduled events that are considered for scaling.
        Events = "events",
    }
}

pub(crate) static TRUNCATIONS: LazyLock<IntCounterVec> = LazyLock::new(|| {
    let opts = Opts::new("keystone_truncations_total", "Times that a limit made the process leave entries out.");
    let counters = IntCounterVec::new(opts, &["limit"]).expect("the names are well formed");
    Limit::ALL.iter().for_each(|limit| counters.with_label_values(&[limit.as_str()]).reset());
    counters
});

impl Limit {
    /// Counts a truncation, and logs it with exponential backoff.
    pub fn exceeded(self) {
        let counter = TRUNCATIONS.with_label_values(&[self.as_str()]);
        counter.inc();
        if counter.get().is_power_of_two() {
            tracing::warn!(
                limit = self.as_str(),
                times = counter.get(),
                "a limit was exceeded, and entries were left out"
            );
        }
    }
}
