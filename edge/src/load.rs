//! Measures the edge's CPU and bandwidth, and turns new viewers away before existing ones suffer.

mod estimate;

use crate::{
    config::{LoadLimits, cores},
    error::ApiError,
    metrics::MediaMetrics,
    sessions::Sessions,
};
use estimate::{Estimate, Usage};
use parking_lot::Mutex;
use rustix::time::{ClockId, clock_gettime};
use std::time::Duration;
use tokio::{
    runtime::Handle,
    time::{Instant, sleep},
};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Load {
    limit: Usage,
    estimate: Mutex<Estimate>,
}

impl Load {
    pub(crate) fn new(LoadLimits { cpu_percent, bandwidth_mbps }: LoadLimits) -> Self {
        let limit = Usage {
            cores: cpu_percent.map_or(f64::INFINITY, |percent| f64::from(cores() * percent) / 100.0),
            mbps: bandwidth_mbps.map_or(f64::INFINITY, f64::from),
        };
        Self { limit, estimate: Mutex::default() }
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
        let mut previous = (Instant::now(), cpu_time());
        loop {
            sleep(SAMPLE_INTERVAL).await;
            let (at, cpu) = std::mem::replace(&mut previous, (Instant::now(), cpu_time()));
            let seconds = (previous.0 - at).as_secs_f64();
            let viewers = sessions.filter(|session| !session.is_publisher());
            let sent = viewers.iter().map(|session| session.traffic.take_sent()).filter(|bytes| *bytes > 0);
            let (active, bytes) = sent.fold((0, 0), |(active, total), bytes| (active + 1, total + bytes));
            let cores = previous.1.saturating_sub(cpu).as_secs_f64() / seconds;
            self.estimate.lock().sample(Usage { cores, mbps: bytes as f64 * 8e-6 / seconds }, active);
            for (resource, share) in ["cpu", "bandwidth"].into_iter().zip(self.utilization()) {
                metrics.utilization.with_label_values(&[resource]).set(share);
            }
            metrics.tasks.set(Handle::current().metrics().num_alive_tasks().try_into().unwrap_or(i64::MAX));
        }
    }
}

/// Without child processes: ffmpeg runs at a lower priority and has its own budget.
fn cpu_time() -> Duration {
    Duration::try_from(clock_gettime(ClockId::ProcessCPUTime)).unwrap_or_default()
}
