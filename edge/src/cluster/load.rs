//! Measures the edge's CPU, bandwidth and network link, and turns new viewers away before existing ones suffer.

mod egress;
mod estimate;

use crate::{
    clients::sessions::Sessions,
    config::{CpuLimit, LoadLimits, cpu::Cpu},
    error::ApiError,
    metrics::MediaMetrics,
    net::socket::{LinkMeter, buffers},
    pipeline::pace::next_tick,
};
use egress::Egress;
use estimate::{Estimate, LINK_LIMIT, Usage};
use parking_lot::Mutex;
use proto::StreamId;
use std::{collections::BTreeMap, io, time::Duration};
use tokio::{
    runtime::Handle,
    time::{Instant, sleep_until},
};

const SAMPLE_INTERVAL: Duration = Duration::from_secs(1);

#[derive(Debug)]
pub(crate) struct Load {
    cpu: Cpu,
    limit: Usage,
    estimate: Mutex<Estimate>,
    egress: Mutex<Egress>,
    pub(crate) link: LinkMeter,
    /// What the kernel grants the public UDP sockets.
    pub(crate) receive_buffer_bytes: usize,
}

impl Load {
    /// Must precede the opening of media sockets, whose buffers it limits.
    pub(crate) fn new(limits: LoadLimits) -> io::Result<Self> {
        let cpu = Cpu::detect();
        let cores = match limits.cpu {
            Some(CpuLimit::Percent(percent)) => cpu.cores * f64::from(percent) / 100.0,
            Some(CpuLimit::Millicores(millicores)) => cpu.cores.min(f64::from(millicores) / 1_000.0),
            None => f64::INFINITY,
        };
        let limit = Usage { cores, mbps: limits.bandwidth_mbps.map_or(f64::INFINITY, f64::from), link: LINK_LIMIT };
        let receive_buffer_bytes = buffers::configure(limits.socket_buffer_bytes.map(|bytes| bytes as usize))?;
        Ok(Self {
            cpu,
            limit,
            estimate: Mutex::default(),
            egress: Mutex::default(),
            link: LinkMeter::default(),
            receive_buffer_bytes,
        })
    }

    /// What the viewers of each stream have received from this edge lately, in kbit/s.
    pub(crate) fn egress_kbps(&self) -> BTreeMap<StreamId, u64> {
        self.egress.lock().kbps()
    }

    pub(crate) fn admit_viewer(&self) -> Result<(), ApiError> {
        if self.estimate.lock().admit(self.limit) { Ok(()) } else { Err(ApiError::EdgeFull) }
    }

    pub(crate) fn is_link_full(&self) -> bool {
        self.estimate.lock().is_link_full()
    }

    /// CPU, bandwidth and the link as shares of their limits; 0 without a limit.
    fn utilization(&self) -> [f64; 3] {
        let measured = self.estimate.lock().measured();
        [measured.cores / self.limit.cores, measured.mbps / self.limit.mbps, measured.link / self.limit.link]
    }

    /// The highest of those shares.
    #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
    pub(crate) fn utilization_percent(&self) -> u32 {
        (self.utilization().into_iter().fold(0.0, f64::max) * 100.0).round() as u32
    }

    /// Samples the usage every second, and never returns.
    #[expect(clippy::cast_precision_loss, reason = "the bytes of one second are far below 2^53")]
    pub(crate) async fn measure(&self, sessions: &Sessions, metrics: &MediaMetrics) {
        let mut sampled_at = Instant::now();
        let mut cpu_before = self.cpu.used();
        loop {
            sleep_until(next_tick(SAMPLE_INTERVAL)).await;
            // After the start or a late tick, the sample would be too short.
            if sampled_at.elapsed() < SAMPLE_INTERVAL / 2 {
                continue;
            }
            let now = Instant::now();
            let cpu_now = self.cpu.used();
            let elapsed = now - sampled_at;
            let used = match (cpu_now, cpu_before) {
                (Some(cpu_now), Some(cpu_before)) => cpu_now.saturating_sub(cpu_before),
                _ => Duration::ZERO,
            };
            sampled_at = now;
            cpu_before = cpu_now;
            let (sent, viewers) = sessions.take_egress();
            let mbps = sent.values().sum::<u64>() as f64 * 8e-6 / elapsed.as_secs_f64();
            let link = self.link.take().div_duration_f64(elapsed).min(1.0);
            let was_full = self.is_link_full();
            self.estimate.lock().sample(Usage { cores: used.div_duration_f64(elapsed), mbps, link }, viewers);
            metrics.link_full.set(self.is_link_full().into());
            if self.is_link_full() && !was_full {
                tracing::warn!(mbps = mbps.round(), viewers, "the network link is full: refusing new viewers");
            }
            self.egress.lock().sample(elapsed, sent);
            for (resource, share) in ["cpu", "bandwidth", "link"].into_iter().zip(self.utilization()) {
                metrics.utilization.with_label_values(&[resource]).set(share);
            }
            metrics.tasks.set(Handle::current().metrics().num_alive_tasks().try_into().unwrap_or(i64::MAX));
        }
    }
}
