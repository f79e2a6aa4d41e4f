//! When an edge turns viewers away, and how long it drains.

use kit::env::Env;
use std::{ops::RangeInclusive, time::Duration};

/// Longest `EDGE_DRAIN_SECONDS`.
pub const DRAIN_SECONDS_MAX: u64 = 600;
const DRAIN_SECONDS_DEFAULT: u64 = 5;
const DEADLINE_SECONDS_MAX: u64 = 7 * 24 * 3_600;
const CPU_PERCENT_DEFAULT: u32 = 85;
const BANDWIDTH_MBPS_MAX: u32 = 1_000_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct DrainSettings {
    /// `EDGE_DRAIN_SECONDS`: the shortest drain, in which load balancers notice it; default 5.
    pub notice: Duration,
    /// `EDGE_DRAIN_DEADLINE_SECONDS`: how long after a signal the edge may wait for its sessions to leave; default 0.
    pub deadline: Duration,
}

impl DrainSettings {
    pub(super) fn read(env: &mut Env) -> Self {
        let notice = env.read("EDGE_DRAIN_SECONDS", |text| seconds(text, DRAIN_SECONDS_MAX));
        let deadline = env.read("EDGE_DRAIN_DEADLINE_SECONDS", |text| seconds(text, DEADLINE_SECONDS_MAX));
        Self {
            notice: notice.unwrap_or(Duration::from_secs(DRAIN_SECONDS_DEFAULT)),
            deadline: deadline.unwrap_or_default(),
        }
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LoadLimits {
    /// `EDGE_CPU_LIMIT`: percent of the cores that the process may use, or `off`; default 85.
    pub cpu_percent: Option<u32>,
    /// `EDGE_BANDWIDTH_LIMIT`: Mbit/s to viewers, or `off` (default).
    pub bandwidth_mbps: Option<u32>,
}

impl LoadLimits {
    pub(super) fn read(env: &mut Env) -> Self {
        let cpu = env.read("EDGE_CPU_LIMIT", |text| limit(text, 1..=100, "percent"));
        let bandwidth = env.read("EDGE_BANDWIDTH_LIMIT", |text| limit(text, 1..=BANDWIDTH_MBPS_MAX, "Mbit/s"));
        Self { cpu_percent: cpu.unwrap_or(Some(CPU_PERCENT_DEFAULT)), bandwidth_mbps: bandwidth.flatten() }
    }
}

fn seconds(text: &str, max: u64) -> Result<Duration, String> {
    let seconds = text.parse().ok().filter(|seconds| *seconds <= max);
    seconds.map(Duration::from_secs).ok_or_else(|| format!("must be whole seconds, at most {max}"))
}

fn limit(text: &str, range: RangeInclusive<u32>, unit: &str) -> Result<Option<u32>, String> {
    match text.parse() {
        Ok(limit) if range.contains(&limit) => Ok(Some(limit)),
        _ if text == "off" => Ok(None),
        _ => Err(format!("must be whole {unit}, {} to {}, or `off`", range.start(), range.end())),
    }
}
