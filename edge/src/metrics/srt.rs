//! Defines the metrics of SRT handshakes, callers and datagrams.

use kit::metrics::{IntCounter, IntCounterVec, IntGauge, MetricRegistry};

kit::metrics! {
    struct Counters {
        handshakes: IntCounterVec("keystone_edge_srt_handshakes_total", ["outcome"],
            "SRT handshakes and datagrams of unknown callers, by outcome."),
        callers: IntGauge("keystone_edge_srt_callers",
            "SRT connections that count towards the limit: being admitted, open, or just closed."),
        ended: IntCounterVec("keystone_edge_srt_ended_total", ["by"], "SRT sessions that ended, by who ended them."),
        datagrams: IntCounterVec("keystone_edge_srt_datagrams_total", ["to"],
            "SRT datagrams forwarded, by destination."),
        lost: IntCounterVec("keystone_edge_srt_datagrams_lost_total", ["to"],
            "SRT datagrams lost here because a queue was full or the socket did not take them, by destination."),
    }
}

/// Cheap to clone. The counters of the media path are looked up only once.
#[derive(Debug, Clone)]
pub struct SrtMetrics {
    handshakes: IntCounterVec,
    /// SRT connections that count towards the limit.
    pub callers: IntGauge,
    /// Sessions that ended, by who ended them.
    pub ended: IntCounterVec,
    pub to_node: Way,
    pub to_caller: Way,
}

#[derive(Debug, Clone)]
pub struct Way {
    datagrams: IntCounter,
    lost: IntCounter,
}

impl Way {
    /// Counts forwarded and lost datagrams.
    pub fn passed(&self, all: usize, lost: usize) {
        let count = |number: usize| u64::try_from(number).unwrap_or(u64::MAX);
        self.datagrams.inc_by(count(all.saturating_sub(lost)));
        if lost > 0 {
            self.lost.inc_by(count(lost));
        }
    }
}

impl SrtMetrics {
    pub(super) fn new(registry: &MetricRegistry) -> Self {
        let Counters { handshakes, callers, ended, datagrams, lost } = Counters::new(registry);
        let way = |to: &str| Way { datagrams: datagrams.with_label_values(&[to]), lost: lost.with_label_values(&[to]) };
        Self { to_node: way("node"), to_caller: way("caller"), handshakes, callers, ended }
    }

    /// Counts the outcome of a handshake, or of a datagram from an unknown caller.
    pub fn shaken(&self, what: &str) {
        self.handshakes.with_label_values(&[what]).inc();
    }
}
