//! Defines the metrics of the spool, the store and downloads.

kit::metrics! {
    pub struct StorageMetrics {
        problem: IntGaugeVec("keystone_edge_recording_storage_problem", ["problem"],
            "1 for the most serious problem of this edge's spool or store of recordings."),
        free_bytes: IntGauge("keystone_edge_recording_free_bytes",
            "Free space on the disk of the spool or of a folder store, whichever has less."),
        lost: IntCounter("keystone_edge_recording_segments_lost_total",
            "Segments that vanished from the HLS window or the spool before this edge could save them."),
        downloads: IntCounterVec("keystone_edge_recording_downloads_total", ["outcome"],
            "MP4 downloads, by outcome: `complete`, `aborted` by the client, or `failed`."),
    }
}
