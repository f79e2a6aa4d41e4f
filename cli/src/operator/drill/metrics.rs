//! The results of `--watch`, for Prometheus.

use super::report::Report;
use actix_web::{App, HttpServer, web};
use anyhow::Context as _;
use kit::metrics::MetricRegistry;
use std::{
    net::{SocketAddr, TcpListener},
    time::Duration,
};
use supervisor::say;

kit::metrics! {
    pub(super) struct Metrics {
        failing: IntGauge("keystone_drill_failing", "1 if the latest round failed."),
        rounds: IntCounterVec("keystone_drill_rounds_total", ["outcome"], "Rounds that `passed` or `failed`."),
        latency: GaugeVec("keystone_drill_latency_seconds", ["step", "protocol"], "Median latency in the latest round, at the worst edge."),
        gap: GaugeVec("keystone_drill_gap_seconds", ["step", "protocol"], "Longest wait for a frame in the latest round, at the worst edge."),
        lost: IntCounterVec("keystone_drill_frames_lost_total", ["step", "protocol"], "Frames that did not reach a viewer."),
    }
}

impl Metrics {
    /// Serves `/metrics` until the process ends.
    pub(super) fn serve(address: SocketAddr) -> anyhow::Result<Self> {
        let listener = TcpListener::bind(address)
            .with_context(|| format!("cannot listen on {address}; choose another --listen"))?;
        say::note(&format!("Metrics are at http://{}/metrics", listener.local_addr()?));
        let registry = web::Data::new(MetricRegistry::new());
        let metrics = Self::new(&registry);
        let text = async |registry: web::Data<MetricRegistry>| registry.text();
        let server =
            HttpServer::new(move || App::new().app_data(registry.clone()).route("/metrics", web::get().to(text)));
        tokio::spawn(server.workers(1).disable_signals().listen(listener)?.run());
        Ok(metrics)
    }

    pub(super) fn record(&self, report: &Report) {
        self.failing.set((!report.passed()).into());
        self.rounds.with_label_values(&["passed"]).inc_by(report.passed().into());
        self.rounds.with_label_values(&["failed"]).inc_by((!report.passed()).into());
        self.latency.reset();
        self.gap.reset();
        for row in &report.results {
            let labels = [row.step, row.protocol.as_str()];
            self.lost.with_label_values(&labels).inc_by(row.measured.lost);
            for (gauges, ms) in [(&self.latency, row.measured.latency_ms), (&self.gap, Some(row.measured.gap_ms))] {
                let Some(ms) = ms else { continue };
                let worst = gauges.with_label_values(&labels);
                worst.set(worst.get().max(Duration::from_millis(ms).as_secs_f64()));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_metric_is_documented() {
        let registry = MetricRegistry::new();
        Metrics::new(&registry);
        registry.compare(include_str!("../../../../docs/metrics.md"), "keystone_drill_").unwrap();
    }
}
