//! Defines the WebRTC metrics.
//!
//! Each thread counts locally and flushes once per event loop turn, so that packets do not contend for shared counters.

use super::{Drop, Sent, core::DropCounts};
use kit::metrics::{IntCounter, MetricRegistry};
use proto::{session::Role, traffic::Quality};

/// The histograms' upper bounds: the fraction of packets lost, and a viewer's delays in seconds.
const LOSS_BUCKETS: [f64; 8] = [0.0, 0.005, 0.01, 0.02, 0.05, 0.1, 0.2, 0.5];
const DELAY_BUCKETS: [f64; 12] = [0.002, 0.005, 0.01, 0.02, 0.05, 0.1, 0.15, 0.2, 0.3, 0.5, 1.0, 3.0];

const DIRECTIONS: [&str; 2] = ["received", "sent"];

/// The series of one direction. Looking them up would cost more than a turn's other counting.
#[derive(Debug)]
struct Totals {
    packets: IntCounter,
    bytes: IntCounter,
}

/// One thread's counts since its last flush.
#[derive(Debug)]
pub(crate) struct Counts {
    received_totals: Totals,
    sent_totals: Totals,
    received_packets: u64,
    received_bytes: u64,
    sent: Sent,
    dropped: DropCounts,
    moved: u64,
    /// Whether there is anything to flush.
    any: bool,
}

impl Counts {
    pub(crate) fn new(WebrtcMetrics { packets, bytes, .. }: &WebrtcMetrics) -> Self {
        let [received_totals, sent_totals] = DIRECTIONS.map(|label| Totals {
            packets: packets.with_label_values(&[label]),
            bytes: bytes.with_label_values(&[label]),
        });
        Self {
            received_totals,
            sent_totals,
            received_packets: 0,
            received_bytes: 0,
            sent: Sent::default(),
            dropped: DropCounts::default(),
            moved: 0,
            any: false,
        }
    }

    pub(crate) fn drop(&mut self, why: Drop, count: u64) {
        self.dropped.add(why, count);
        self.any = true;
    }

    /// Counts a received RTP packet.
    pub(crate) const fn received(&mut self, bytes: usize) {
        self.received_packets += 1;
        self.received_bytes += bytes as u64;
        self.any = true;
    }

    pub(crate) const fn sent(&mut self, sent: Sent) {
        self.sent.packets += sent.packets;
        self.sent.messages += sent.messages;
        self.sent.bytes += sent.bytes;
        self.sent.resent += sent.resent;
        self.sent.lost += sent.lost;
        self.any |= sent.messages + sent.lost > 0;
    }

    /// Counts a client's move to another path.
    pub(crate) const fn path_changed(&mut self) {
        self.moved += 1;
        self.any = true;
    }
}

kit::metrics! {
    pub(crate) struct WebrtcMetrics {
        packets: IntCounterVec("keystone_edge_webrtc_packets_total", ["direction"],
            "RTP packets received from publishers and media nodes, and sent to viewers and media nodes."),
        bytes: IntCounterVec("keystone_edge_webrtc_bytes_total", ["direction"], "Bytes of these packets."),
        messages: IntCounter("keystone_edge_webrtc_messages_total",
            "Messages that were passed to the kernel. Each has one or more packets for one receiver."),
        dropped: IntCounterVec("keystone_edge_webrtc_dropped_total", ["reason"],
            "Packets of clients and media nodes that were not forwarded, by reason."),
        lost: IntCounter("keystone_edge_webrtc_send_errors_total",
            "Packets that the kernel or a slow TCP connection did not take."),
        resent: IntCounter("keystone_edge_webrtc_retransmissions_total",
            "Packets sent again because a receiver missed them."),
        moved: IntCounter("keystone_edge_webrtc_path_changes_total",
            "Times a client went on at another address or network."),
        overloads: IntCounter("keystone_edge_webrtc_overload_total",
            "Messages between the media threads that were dropped because one was too slow."),
        connections: IntGaugeVec("keystone_edge_webrtc_connections", ["role"],
            "Clients whose WebRTC connection ends at this edge, by role."),
        adopted: IntCounter("keystone_edge_webrtc_adopted_total",
            "Connections held here whose answer another edge gave."),
        streams: IntGauge("keystone_edge_webrtc_streams",
            "Streams that this edge takes from media nodes for its WebRTC viewers."),
        tcp: IntGauge("keystone_edge_webrtc_tcp_connections", "ICE-TCP connections."),
        loss: Histogram("keystone_edge_webrtc_viewer_loss_ratio",
            "Part of the packets that was missing in a viewer's last report; each viewer every 5 s."; LOSS_BUCKETS),
        jitter: Histogram("keystone_edge_webrtc_viewer_jitter_seconds",
            "How unevenly a viewer's packets arrive; each viewer every 5 s."; DELAY_BUCKETS),
        round_trip: Histogram("keystone_edge_webrtc_viewer_round_trip_seconds",
            "Time from the edge to a viewer and back; each viewer every 5 s."; DELAY_BUCKETS),
        first_picture: Histogram("keystone_edge_webrtc_first_picture_seconds",
            "Time from a viewer's POST to its first whole picture."; DELAY_BUCKETS),
    }
}

impl WebrtcMetrics {
    /// Registers the metrics, and initializes each labelled series to zero.
    pub(crate) fn start(registry: &MetricRegistry) -> Self {
        let metrics = Self::new(registry);
        for direction in DIRECTIONS {
            metrics.packets.with_label_values(&[direction]).reset();
            metrics.bytes.with_label_values(&[direction]).reset();
        }
        Drop::ALL.iter().for_each(|reason| metrics.dropped.with_label_values(&[reason.as_str()]).reset());
        Role::ALL.iter().for_each(|role| metrics.connections.with_label_values(&[role.as_str()]).set(0));
        metrics
    }

    /// Adds a thread's counts to the metrics, and resets them.
    pub(crate) fn count(&self, counts: &mut Counts) {
        if !std::mem::take(&mut counts.any) {
            return;
        }
        let sent = std::mem::take(&mut counts.sent);
        counts.received_totals.packets.inc_by(std::mem::take(&mut counts.received_packets));
        counts.received_totals.bytes.inc_by(std::mem::take(&mut counts.received_bytes));
        counts.sent_totals.packets.inc_by(sent.packets);
        counts.sent_totals.bytes.inc_by(sent.bytes);
        for (reason, count) in counts.dropped.take() {
            self.dropped.with_label_values(&[reason.as_str()]).inc_by(count);
        }
        self.messages.inc_by(sent.messages);
        self.lost.inc_by(sent.lost);
        self.resent.inc_by(sent.resent);
        self.moved.inc_by(std::mem::take(&mut counts.moved));
    }

    /// The gauge of clients connected in this role.
    pub(crate) fn of(&self, role: Role) -> kit::metrics::IntGauge {
        self.connections.with_label_values(&[role.as_str()])
    }

    /// Records a viewer's loss, jitter and round-trip time, where measured.
    pub(crate) fn viewer(&self, quality: Quality) {
        let Quality { loss_permille, jitter_ms, round_trip_ms, .. } = quality;
        let all = [(&self.loss, loss_permille), (&self.jitter, jitter_ms), (&self.round_trip, round_trip_ms)];
        for (histogram, number) in all {
            if let Some(number) = number {
                histogram.observe(f64::from(number) / 1_000.0);
            }
        }
    }

    /// Records a viewer's time to first frame, if `quality` has it.
    pub(crate) fn first_picture(&self, quality: Quality) {
        if let Some(ms) = quality.first_picture_ms {
            self.first_picture.observe(f64::from(ms) / 1_000.0);
        }
    }
}
