//! When an edge turns viewers away, and how long it drains.

use super::transcode::millicores;
use kit::env::Env;
use std::{ops::RangeInclusive, time::Duration};

/// Longest `EDGE_DRAIN_SECONDS`.
pub const DRAIN_SECONDS_MAX: u64 = 600;
const DRAIN_SECONDS_DEFAULT: u64 = 5;
const DEADLINE_SECONDS_MAX: u64 = 7 * 24 * 3_600;
const CPU_PERCENT_DEFAULT: u32 = 85;
const BANDWIDTH_MBPS_MAX: u32 = 1_000_000;
const SOCKET_BUFFER_BYTES: RangeInclusive<u32> = 65_536..=16_777_216;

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

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CpuLimit {
    /// Of the cores that the process may use.
    Percent(u32),
    Millicores(u32),
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct LoadLimits {
    /// `EDGE_CPU_LIMIT`: a percentage, a number of cores such as `1.5cores`, or `off`; default 85.
    pub cpu: Option<CpuLimit>,
    /// `EDGE_BANDWIDTH_LIMIT`: Mbit/s to viewers, or `off` (default).
    pub bandwidth_mbps: Option<u32>,
    /// `EDGE_SOCKET_BUFFER`: the limit on each buffer of a UDP socket in bytes, or `off` (default).
    pub socket_buffer_bytes: Option<u32>,
}

impl LoadLimits {
    pub(super) fn read(env: &mut Env) -> Self {
        let cpu = env.read("EDGE_CPU_LIMIT", cpu_limit);
        let bandwidth = env.read("EDGE_BANDWIDTH_LIMIT", |text| limit(text, 1..=BANDWIDTH_MBPS_MAX, "Mbit/s"));
        let socket_buffer = env.read("EDGE_SOCKET_BUFFER", |text| limit(text, SOCKET_BUFFER_BYTES, "bytes"));
        Self {
            cpu: cpu.unwrap_or(Some(CpuLimit::Percent(CPU_PERCENT_DEFAULT))),
            bandwidth_mbps: bandwidth.flatten(),
            socket_buffer_bytes: socket_buffer.flatten(),
        }
    }
}

fn cpu_limit(text: &str) -> Result<Option<CpuLimit>, String> {
    let parsed = match text.strip_suffix("cores").or_else(|| text.strip_suffix("core")) {
        Some(cores) => {
            millicores(cores.trim_end()).ok().filter(|all| *all > 0).map(|all| Some(CpuLimit::Millicores(all)))
        }
        None => limit(text, 1..=100, "percent").ok().map(|percent| percent.map(CpuLimit::Percent)),
    };
    parsed.ok_or_else(|| "must be whole percent, 1 to 100, a number of cores such as `1.5cores`, or `off`".into())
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

#[cfg(test)]
mod tests {
    use super::{CpuLimit::*, *};

    #[test]
    fn cpu_limit_is_a_percentage_or_cores() {
        let expected =
            [Some(Percent(2)), Some(Millicores(2_000)), Some(Millicores(1_500)), Some(Millicores(1_000)), None];
        assert_eq!(["2", "2cores", "1.5 cores", "1core", "off"].map(cpu_limit), expected.map(Ok));
        assert!(
            ["0", "101", "1.5", "0cores", "offcores", "-1cores", "cores"]
                .into_iter()
                .all(|text| cpu_limit(text).is_err())
        );
    }
}
