//! The connections of the HTTPS listener. Its requests are counted with all others.

use super::{Counted, Refused};

kit::metrics! {
    pub struct TlsMetrics {
        connections: IntGauge("keystone_edge_tls_connections", "Connections at `EDGE_TLS_LISTEN` that have completed their handshake."),
        refused: IntCounterVec("keystone_edge_tls_refused_total", ["reason"],
            "Connections at `EDGE_TLS_LISTEN` that were over a limit or failed their handshake, by reason."),
    }
}

impl TlsMetrics {
    /// Counts a connection until the result is dropped.
    pub fn opened(&self) -> Counted {
        Counted::new(self.connections.clone())
    }

    pub fn refused(&self, why: Refused) {
        self.refused.with_label_values(&[why.as_str()]).inc();
    }
}
