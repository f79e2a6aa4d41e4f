//! Interprets heartbeats: liveness, restarts, bandwidth, and known issues in a node's version.

use proto::fleet::NodeInfo;

/// After this long without a heartbeat, three intervals of 5 s, a node gets no checks, and no streams until there is a membership.
pub const SILENT_MS: u64 = 15_000;
/// The oldest supported revision of SRS 5.
const OLDEST_5: u32 = 200;

/// Whether a heartbeat from a different instance is from a newer one. The old instance's may be handled late.
pub fn is_newer_instance(known: &NodeInfo, beat: &NodeInfo) -> bool {
    let started = |info: &NodeInfo| info.seen_at_ms.saturating_sub(info.uptime_s.saturating_mul(1000));
    // SRS reports whole seconds, so allow two of slack.
    started(beat).saturating_add(2_000) >= started(known)
}

/// The averaging window for a node's traffic. SRS updates its counters slowly, so a single heartbeat shows either
/// nothing or twice the rate.
const AVERAGE_WINDOW_MS: u64 = 30_000;

/// Updates the moving average of a node's inbound plus outbound kbit/s from two heartbeats.
pub fn bandwidth_kbps(before: &NodeInfo, beat: &NodeInfo) -> u64 {
    if before.service != beat.service {
        return 0;
    }
    let bytes = beat.traffic_bytes.saturating_sub(before.traffic_bytes);
    let ms = beat.seen_at_ms.saturating_sub(before.seen_at_ms);
    // An instance's first interval initialises the average.
    let weight_ms = if before.bandwidth_kbps == 0 { ms } else { ms.min(AVERAGE_WINDOW_MS) };
    let span_ms = if before.bandwidth_kbps == 0 { ms } else { AVERAGE_WINDOW_MS };
    // Bits per millisecond equal kbit/s.
    let Some(now) = bytes.saturating_mul(8).checked_div(ms) else { return before.bandwidth_kbps };
    let old = before.bandwidth_kbps.saturating_mul(span_ms.saturating_sub(weight_ms));
    old.saturating_add(now.saturating_mul(weight_ms)).checked_div(span_ms).unwrap_or(now)
}

proto::labels! {
    /// Whether a version of SRS is supported.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum VersionVerdict {
        /// No known issues.
        Fine = "fine",
        /// The version works, but has known issues.
        Warn = "warn",
        /// Unsupported: too old, or an untested major version.
        Refuse = "refuse",
    }
}

/// A known fault of SRS that an operator should act on.
struct Fault {
    /// The first major version that has it.
    since: u32,
    /// The first revision without it, by major version. Later major versions have the fix too.
    fixed: &'static [(u32, u32)],
    /// What it does, and what the operator should do.
    advice: &'static str,
}

const FAULTS: [Fault; 4] = [
    Fault {
        since: 0,
        fixed: &[(6, 0)],
        advice: "SRS 5 has reached its end of life and gets no security fixes; drain the node and upgrade it to 7.0",
    },
    Fault {
        since: 0,
        fixed: &[(6, 194), (7, 214)],
        advice: "one RTCP packet can crash SRS or overflow its heap (GHSA-qr8h-p53p-x564); upgrade to 7.0.214 or later",
    },
    // A race with the removal of idle sources, which SRS 5 never removes.
    Fault {
        since: 6,
        fixed: &[(7, 151), (8, 5)],
        advice: "viewers of a new publisher sometimes get no media (#4656); reconnect the encoder, or upgrade to 7.0.151",
    },
    Fault {
        since: 0,
        fixed: &[(6, 192), (7, 160), (8, 29)],
        advice: "SRS's libsrt is vulnerable (#4727); keep the node's SRT port closed to everything but edges and control-api",
    },
];

impl Fault {
    fn affects(&self, major: u32, revision: u32) -> bool {
        match self.fixed.iter().find(|(fixed, _)| *fixed == major) {
            Some((_, fixed)) => revision < *fixed,
            None => major >= self.since && self.fixed.iter().max().is_none_or(|(latest, _)| major < *latest),
        }
    }
}

/// The version that the built-in media node reports.
const BUILT_IN_VERSION: &str = "built-in";

/// How well a version of SRS is supported.
#[derive(Debug, PartialEq, Eq)]
pub struct VersionSupport {
    pub verdict: VersionVerdict,
    /// One line per known issue, for the operator.
    pub lines: Vec<String>,
}

/// Classifies a version. An untested major version is rejected unless `allow_unknown`.
pub fn version(text: &str, allow_unknown: bool) -> VersionSupport {
    if text == BUILT_IN_VERSION {
        return VersionSupport { verdict: VersionVerdict::Fine, lines: Vec::new() };
    }
    let numbers: Vec<_> = text.split('.').take(3).map(|part| part.parse::<u32>().ok()).collect();
    let [Some(major), _, Some(revision)] = numbers[..] else {
        // Heartbeats without `summaries on` carry no version.
        return VersionSupport {
            verdict: VersionVerdict::Warn,
            lines: vec!["version unknown: set `summaries on` in SRS's heartbeat".to_owned()],
        };
    };
    let mut lines: Vec<String> =
        FAULTS.iter().filter(|fault| fault.affects(major, revision)).map(|fault| fault.advice.to_owned()).collect();
    match (major, revision) {
        (5, revision) if revision < OLDEST_5 => {
            return VersionSupport {
                verdict: VersionVerdict::Refuse,
                lines: vec![format!("SRS {text} is older than 5.0.200; upgrade it")],
            };
        }
        (5..=7, _) => {}
        _ if allow_unknown => lines.push(format!("SRS {major} is not known to work")),
        _ => {
            let line = format!("SRS {major} is not known to work; ALLOW_UNKNOWN_SRS=1 lets it join");
            return VersionSupport { verdict: VersionVerdict::Refuse, lines: vec![line] };
        }
    }
    let verdict = if lines.is_empty() { VersionVerdict::Fine } else { VersionVerdict::Warn };
    VersionSupport { verdict, lines }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::{NodeId, ServiceId};

    fn info(api: &str, ip: &str) -> NodeInfo {
        NodeInfo {
            id: NodeId::parse("n1").unwrap(),
            service: ServiceId::parse("s1").unwrap(),
            version: "5.0.216".into(),
            ip: ip.into(),
            endpoints: [("api".to_owned(), vec![api.to_owned()])].into(),
            cpu: 0.0,
            memory_kib: 0,
            uptime_s: 10,
            clients: 0,
            traffic_bytes: 0,
            bandwidth_kbps: 0,
            seen_at_ms: 100_000,
        }
    }

    #[test]
    fn a_late_heartbeat_from_the_old_instance_is_not_a_restart() {
        let known = NodeInfo { uptime_s: 3, ..info("1985", "") };
        assert!(!is_newer_instance(&known, &NodeInfo { uptime_s: 500, seen_at_ms: 100_500, ..info("1985", "") }));
        assert!(is_newer_instance(&known, &NodeInfo { uptime_s: 1, seen_at_ms: 130_000, ..info("1985", "") }));
        assert!(is_newer_instance(&known, &NodeInfo { uptime_s: 0, seen_at_ms: 130_000, ..info("1985", "") }));
    }

    #[test]
    fn bandwidth_is_computed_from_two_heartbeats_of_one_instance() {
        let before = NodeInfo { traffic_bytes: 1_000, bandwidth_kbps: 7, ..info("1985", "") };
        let beat = NodeInfo { traffic_bytes: 626_000, seen_at_ms: before.seen_at_ms + 5_000, ..before.clone() };
        let first = NodeInfo { bandwidth_kbps: 0, ..before.clone() };
        assert_eq!(bandwidth_kbps(&first, &beat), 1_000);
        // 6 Mbit/s, counted by SRS only at every third heartbeat.
        let mut known = NodeInfo { bandwidth_kbps: 6_000, ..before.clone() };
        let mut seen = Vec::new();
        for n in 1..=12_u64 {
            let counted = (n / 3) * 11_250_000;
            let next =
                NodeInfo { traffic_bytes: 1_000 + counted, seen_at_ms: before.seen_at_ms + n * 5_000, ..known.clone() };
            known = NodeInfo { bandwidth_kbps: bandwidth_kbps(&known, &next), ..next };
            seen.push(known.bandwidth_kbps);
        }
        assert!(seen.iter().all(|kbps| (4_000..8_000).contains(kbps)), "{seen:?}");
        assert_eq!(bandwidth_kbps(&before, &NodeInfo { seen_at_ms: before.seen_at_ms, ..beat.clone() }), 7);
        let other = NodeInfo { service: ServiceId::parse("s2").unwrap(), ..beat };
        assert_eq!(bandwidth_kbps(&before, &other), 0);
    }

    #[test]
    fn versions_are_accepted_flagged_or_rejected() {
        let of = |text| version(text, false);
        assert_eq!(of("built-in"), VersionSupport { verdict: VersionVerdict::Fine, lines: Vec::new() });
        assert_eq!((of("5.0.216").verdict, of("").verdict), (VersionVerdict::Warn, VersionVerdict::Warn));
        for refused in ["5.0.100", "9.0.1", "4.0.1"] {
            assert_eq!(of(refused).verdict, VersionVerdict::Refuse, "{refused}");
        }
        assert_eq!(
            (version("5.0.100", true).verdict, version("9.0.1", true).verdict),
            (VersionVerdict::Refuse, VersionVerdict::Warn)
        );
        let faults = |text| version(text, true).lines.len();
        assert_eq!(["5.0.216", "6.0.191", "6.0.192", "6.0.194"].map(faults), [3, 3, 2, 1]);
        assert_eq!(["7.0.150", "7.0.151", "7.0.160", "7.0.214"].map(faults), [3, 2, 1, 0]);
        assert_eq!(["8.0.4", "8.0.29"].map(faults), [3, 1], "its own faults, and that it is not known");
    }

    #[test]
    fn only_srs_5_is_at_its_end_of_life_and_the_shipped_version_is_fine() {
        let names = |text, words| version(text, false).lines.iter().any(|line| line.contains(words));
        assert_eq!(["5.0.213", "6.0.0", "7.0.0"].map(|text| names(text, "end of life")), [true, false, false]);
        assert_eq!(["5.0.225", "6.0.193", "6.0.194"].map(|text| names(text, "GHSA-qr8h")), [true, true, false]);
        assert_eq!(version("7.0.221", false), VersionSupport { verdict: VersionVerdict::Fine, lines: Vec::new() });
    }
}
