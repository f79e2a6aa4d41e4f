//! The checks, as pure functions from facts to findings.

mod addresses;
mod edges;
mod features;
mod integrations;
mod parts;
mod problems;
mod secrets;
mod storage;
mod turn;

use super::facts::{Facts, ProbeResult};
use crate::operator::client::{UNKNOWN_ISSUER_REMEDY, is_unknown_issuer};

/// Newest migration of control-api; a test compares it with `control/migrations/`.
pub const MIGRATION: i32 = 71;
const NO_SETTINGS: &str = "needs the services' settings: run on a server with --env-file";
/// Warn this many days before a certificate expires.
const CERTIFICATE_DAYS: i64 = 14;
const RENEW: &str = "renew your own certificate and restart, or check why automatic renewal fails";
/// A larger clock offset breaks token expiry and the measurement of gossip lag.
const CLOCK_FAIL_MS: i64 = 10_000;
const CLOCK_WARN_MS: i64 = 1_000;
/// A disk needs this many free bytes. It also needs the percentage, unless `DISK_ROOMY_BYTES` are free.
const DISK_FREE_BYTES: u64 = 1 << 30;
const DISK_FREE_PERCENT: u64 = 10;
const DISK_ROOMY_BYTES: u64 = 10 << 30;
/// An older snapshot does not count as persistence.
const SNAPSHOT_SECONDS_MAX: u64 = 3_600;

/// The outcome of one check.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Ok,
    /// Works, but needs attention.
    Warn,
    Fail,
    /// Could not be checked.
    Skipped,
}

impl Verdict {
    /// Its name in the text and JSON output.
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Ok => "ok",
            Self::Warn => "warn",
            Self::Fail => "FAIL",
            Self::Skipped => "skipped",
        }
    }
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    pub check: &'static str,
    pub verdict: Verdict,
    pub reason: String,
    /// The suggested fix, or empty.
    pub remedy: String,
}

fn finding(check: &'static str, verdict: Verdict, reason: impl Into<String>, remedy: impl Into<String>) -> Finding {
    Finding { check, verdict, reason: reason.into(), remedy: remedy.into() }
}

fn ok(check: &'static str, reason: impl Into<String>) -> Finding {
    finding(check, Verdict::Ok, reason, "")
}

fn fail(check: &'static str, reason: impl Into<String>, remedy: impl Into<String>) -> Finding {
    finding(check, Verdict::Fail, reason, remedy)
}

fn warn(check: &'static str, reason: impl Into<String>, remedy: impl Into<String>) -> Finding {
    finding(check, Verdict::Warn, reason, remedy)
}

fn skipped(check: &'static str, reason: impl Into<String>) -> Finding {
    finding(check, Verdict::Skipped, reason, "")
}

/// Goes through the whole checklist, in the order of docs/hosting.md.
pub fn judge(facts: &Facts) -> Vec<Finding> {
    let mut all = secrets::judge(facts);
    all.extend(postgres(facts));
    all.extend(redis(facts));
    all.extend(tls(facts));
    all.extend(addresses::judge(facts));
    all.extend(turn::judge(facts));
    all.extend(parts::judge(facts));
    all.extend(edges::judge(facts));
    all.extend(features::judge(facts));
    all.extend(integrations::judge(facts));
    all.extend(storage::judge(facts));
    all.extend(problems::judge(facts));
    all.extend(clocks(facts));
    all.extend(disks(facts));
    all.push(congestion(facts));
    all
}

/// The query's result, or a finding that explains why it is missing.
fn answered<'a, T>(
    check: &'static str,
    answer: Option<&'a ProbeResult<T>>,
    unasked: &str,
    remedy: &str,
) -> Result<&'a T, Finding> {
    match answer {
        None => Err(skipped(check, unasked)),
        Some(Err(why)) => Err(fail(check, why.clone(), remedy)),
        Some(Ok(value)) => Ok(value),
    }
}

fn postgres(facts: &Facts) -> Vec<Finding> {
    let answer = facts.postgres.as_ref();
    let remedy =
        "check DATABASE_URL (user, password, host, sslmode) and that Postgres accepts connections from this host";
    let store = match answered("postgres", answer, NO_SETTINGS, remedy) {
        Ok(store) => store,
        Err(finding) => return vec![finding, skipped("migrations", "needs a connection to Postgres")],
    };
    let connection = match (store.tls, store.local) {
        (true, _) => ok("postgres", "connected over TLS"),
        (false, true) => ok("postgres", "connected over loopback"),
        (false, false) => fail(
            "postgres",
            "connected to a remote host without TLS",
            "add sslmode=verify-full to DATABASE_URL, or sslmode=disable on a private container network",
        ),
    };
    let connection = match (connection.verdict, facts.setting("DATABASE_URL")) {
        (Verdict::Fail, Some(url)) if url.contains("sslmode=disable") => warn(
            "postgres",
            "connected without TLS (sslmode=disable)",
            "use sslmode=verify-full unless the network is private",
        ),
        _ => connection,
    };
    let migrations = match store.migration {
        Some(at) if at == MIGRATION => ok("migrations", format!("schema version {at} is current")),
        Some(at) if at > MIGRATION => warn(
            "migrations",
            format!("schema version {at} is newer than this CLI ({MIGRATION})"),
            "expected after the rollback of a patch release; otherwise upgrade the CLI",
        ),
        Some(at) => fail(
            "migrations",
            format!("schema version {at}, expected {MIGRATION}"),
            "run `control-api migrate` (make migrate)",
        ),
        None => fail("migrations", "the database has no Keystone schema", "run `control-api migrate` (make migrate)"),
    };
    vec![connection, migrations]
}

fn redis(facts: &Facts) -> Vec<Finding> {
    let remedy = "check REDIS_ADDR, REDIS_PASSWORD or REDIS_URL, and that Redis accepts connections from this host";
    let store = match answered("redis", facts.redis.as_ref(), NO_SETTINGS, remedy) {
        Ok(store) => store,
        Err(finding) => return vec![finding],
    };
    let mut found = vec![match (store.tls, store.local, store.role.as_str()) {
        (_, _, role) if role != "master" => {
            fail("redis", format!("connected to a replica (role {role})"), "point at the primary, or at Sentinel")
        }
        (false, false, _) => {
            warn("redis", "connected to a remote host without TLS", "use rediss:// unless the network is private")
        }
        (true, ..) => ok("redis", "connected over TLS"),
        (false, true, _) => ok("redis", "connected over loopback"),
    }];
    found.push(match &store.event_failure {
        None => ok("events", "an event was sent through Redis, and arrived"),
        Some(why) => fail("events", why, "give Redis's user the ACL of docs/vms.md, and check `maxmemory`"),
    });
    let old = store.last_save_seconds.is_none_or(|seconds| seconds > SNAPSHOT_SECONDS_MAX);
    found.push(match (store.aof, old) {
        (true, _) => ok("redis-persist", "append-only file is enabled"),
        (false, false) => {
            warn("redis-persist", "snapshots only: up to an hour of revocations may be lost", "set `appendonly yes`")
        }
        // Not a failure: ElastiCache has no append-only file, and control-api refills Redis from PostgreSQL.
        (false, true) => warn(
            "redis-persist",
            "no persistence: a restart loses all data",
            "set `appendonly yes`, or give a managed Redis a replica with automatic failover",
        ),
    });
    found.push(match store.policy.as_str() {
        "noeviction" => ok("redis-evict", "eviction is disabled"),
        policy if store.maxmemory == 0 => ok("redis-evict", format!("no memory limit, so {policy} never evicts")),
        policy => fail(
            "redis-evict",
            format!(
                "evicts keys when memory is short ({policy}): valid tokens stop working, revoked ones may come back"
            ),
            "set `maxmemory-policy noeviction`, with enough memory for all keys",
        ),
    });
    found
}

fn tls(facts: &Facts) -> Vec<Finding> {
    if facts.tls.is_empty() {
        return vec![skipped("tls", "no HTTPS address to check")];
    }
    let judge = |(url, answer): &(String, ProbeResult<super::facts::Certificate>)| match answer {
        Err(why) => fail("tls", format!("{url}: {why}"), tls_remedy(why)),
        Ok(certificate) => {
            let days = certificate.not_after.saturating_sub(facts.now) / 86_400;
            if days < CERTIFICATE_DAYS {
                warn("tls", format!("{url}: the certificate expires in {days} days"), RENEW)
            } else {
                ok("tls", format!("{url}: certificate is valid for {days} more days"))
            }
        }
    };
    facts.tls.iter().map(judge).collect()
}

/// `error` is the text of the probe's root cause.
fn tls_remedy(error: &str) -> &'static str {
    if error.to_lowercase().contains("expired") {
        RENEW
    } else if is_unknown_issuer(error) {
        UNKNOWN_ISSUER_REMEDY
    } else {
        "serve HTTPS with a certificate for this name: set KEYSTONE_DOMAIN, or on Kubernetes, configure the Ingress"
    }
}

fn clocks(facts: &Facts) -> Vec<Finding> {
    let Some((who, off)) = facts.clocks.iter().max_by_key(|(_, off)| off.abs()) else {
        return vec![skipped("clock", "no server clock to compare with")];
    };
    let reason = format!("{who} is {} ms {} this machine", off.abs(), if *off < 0 { "behind" } else { "ahead of" });
    let remedy = "run chrony or systemd-timesyncd on every machine";
    vec![match off.abs() {
        CLOCK_FAIL_MS.. => fail("clock", reason, remedy),
        CLOCK_WARN_MS.. => warn("clock", reason, remedy),
        _ => ok("clock", format!("no skew detected ({} compared)", facts.clocks.len())),
    }]
}

fn disks(facts: &Facts) -> Vec<Finding> {
    if facts.disks.is_empty() {
        return vec![skipped("disk", NO_SETTINGS)];
    }
    let judge = |(path, free, all): &(String, u64, u64)| {
        let percent = free.saturating_mul(100).checked_div(*all).unwrap_or_default();
        let reason = format!("{path}: {} MiB free ({percent}%)", free >> 20);
        if *free < DISK_FREE_BYTES || (percent < DISK_FREE_PERCENT && *free < DISK_ROOMY_BYTES) {
            fail("disk", reason, "free up space or enlarge the disk; Postgres stops when its disk is full")
        } else {
            ok("disk", reason)
        }
    };
    facts.disks.iter().map(judge).collect()
}

/// Edges choose BBR for their own clients, but a proxy's connections have the default of its machine.
fn congestion(facts: &Facts) -> Finding {
    match &facts.congestion {
        None => skipped("congestion", NO_SETTINGS),
        Some(Err(why)) => skipped("congestion", why),
        Some(Ok(name)) if name.starts_with("bbr") => ok("congestion", format!("TCP on this machine uses {name}")),
        Some(Ok(name)) => warn(
            "congestion",
            format!("TCP on this machine uses {name}: HLS and HTTP-FLV stall for distant viewers with packet loss"),
            "on the machines of the proxy and the edges, put `net.ipv4.tcp_congestion_control=bbr` into /etc/sysctl.d/, \
             run `sysctl --system`, and restart the proxy",
        ),
    }
}

#[cfg(test)]
mod tests;
