//! A stream's SRT passphrase, and the state of its publisher's connection (docs/srt.md).

use serde::{Deserialize, Serialize};

/// `PUT /v1/streams/{id}/srt-passphrase`.
#[derive(Clone, Default, Serialize, Deserialize, utoipa::ToSchema)]
#[serde(deny_unknown_fields)]
pub struct SetSrtPassphrase {
    /// 10 to 79 printable ASCII characters without spaces. If absent, a random one is generated.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schema(min_length = 10, max_length = 79)]
    pub passphrase: Option<String>,
}

/// A passphrase that has just been set. It is not shown again.
#[derive(Clone, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SrtPassphrase {
    pub passphrase: String,
}

hide!(SetSrtPassphrase, SrtPassphrase);

/// The connection of an SRT publisher. Packets are counted from its start.
#[derive(Debug, Clone, Copy, Default, PartialEq, Serialize, Deserialize, utoipa::ToSchema)]
pub struct SrtConnection {
    /// The smoothed round-trip time.
    pub rtt_ms: f64,
    /// How long the edge waits for retransmissions: the encoder's setting, or eight round trips (120 to 1000) if more.
    pub latency_ms: u32,
    pub encrypted: bool,
    pub packets_received: u64,
    /// Missing at first, whether or not they were recovered.
    pub packets_lost: u64,
    /// Received as retransmissions.
    pub packets_retransmitted: u64,
    /// Not recovered within the latency.
    pub packets_dropped: u64,
}
