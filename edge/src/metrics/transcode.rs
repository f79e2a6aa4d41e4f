//! Defines the metrics of the transcoding budget and its jobs.

kit::metrics! {
    pub struct TranscodeMetrics {
        budget: Gauge("keystone_edge_transcode_budget_cores", "The cores that this edge may use for transcoding."),
        used: Gauge("keystone_edge_transcode_used_cores", "The estimated cores of its running transcoding jobs."),
        jobs: IntGauge("keystone_edge_transcode_jobs", "ffmpeg processes that transcode on this edge."),
        failures: IntCounterVec("keystone_edge_transcode_failures_total", ["reason"],
            "Transcoding jobs of this edge's streams that ended early, by reason."),
    }
}
