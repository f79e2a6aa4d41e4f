//! Measures the edge's CPU and bandwidth, and turns new viewers away before existing ones suffer.

mod egress;
mod estimate;

use crate::{
    config::{CpuLimit, LoadLimits, cpu::Cpu},
    error::ApiError,
    metrics::MediaMetrics,
    sessions::Sessions,
};
use egress::Egress;
use estimate::{Estimate, Usage};
use parking_lot::Mutex;
use proto::StreamId;
use std::{collections::BTreeMap, time::Duration};
use tokio::{
    runtime::Handle,
    time::{Instant, sleep},
};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Load {
    cpu: Cpu,
    limit: Usage,
    estimate: Mutex<Estimate>,
    egress: Mutex<Egress>,
}

impl Load {
    pub(crate) fn new(limits: LoadLimits) -> Self {
        let cpu = Cpu::detect();
        let cores = match limits.cpu {
            Some(CpuLimit::Percent(percent)) => cpu.cores * f64::from(percent) / 100.0,
            Some(CpuLimit::Millicores(millicores)) => cpu.cores.min(f64::from(millicores) / 1_000.0),
            None => f64::INFINITY,
        };
        let limit = Usage { cores, mbps: limits.bandwidth_mbps.map_or(f64::INFINITY, f64::from) };
        Self { cpu, limit, estimate: Mutex::default(), egress: Mutex::default() }
    }

    /// What the viewers of each stream have received from this edge lately, in kbit/s.
    pub(crate) fn egress_kbps(&self) -> BTreeMap<StreamId, u64> {
        self.egress.lock().kbps()
    }

    pub(crate) fn admit_viewer(&self) -> Result<(), ApiError> {
        self.estimate.lock().admit(self.limit).then_some(()).ok_or(ApiError::EdgeFull)
    }

    /// CPU and bandwidth as shares of their limits; 0 without a limit.
    fn utilization(&self) -> [f64; 2] {
        let measured = self.estimate.lock().measured();
        [measured.cores / self.limit.cores, measured.mbps / self.limit.mbps]
    }

    /// The higher of the two shares.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
    pub(crate) fn utilization_percent(&self) -> u32 {
        let [cpu, bandwidth] = self.utilization();
        (cpu.max(bandwidth) * 100.0).round() as u32
    }

    /// Never returns.
    #[expect(clippy::cast_precision_loss, reason = "the bytes of one second are far below 2^53")]
    pub(crate) async fn measure(&self, sessions: &Sessions, metrics: &MediaMetrics) {
        let mut previous = (Instant::now(), self.cpu.used());
        loop {
            sleep(SAMPLE_INTERVAL).await;
            let (at, cpu) = std::mem::replace(&mut previous, (Instant::now(), self.cpu.used()));
            let (elapsed, (sent, viewers)) = (previous.0 - at, sessions.take_egress());
            let used = previous.1.zip(cpu).map(|(now, before)| now.saturating_sub(before)).unwrap_or_default();
            let mbps = sent.values().sum::<u64>() as f64 * 8e-6 / elapsed.as_secs_f64();
            self.estimate.lock().sample(Usage { cores: used.div_duration_f64(elapsed), mbps }, viewers);
            self.egress.lock().sample(elapsed, sent);
            for (resource, share) in ["cpu", "bandwidth"].into_iter().zip(self.utilization()) {
                metrics.utilization.with_label_values(&[resource]).set(share);
            }
            metrics.tasks.set(Handle::current().metrics().num_alive_tasks().try_into().unwrap_or(i64::MAX));
        }
    }
}
