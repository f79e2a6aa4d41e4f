//! Which limits apply to an account, and which broadcasts exceed them.

use cluster::Invalid;
use proto::api::{Quota, QuotaOverrides, Quotas};

/// Encoders overshoot their target bitrate, and measurements include container overhead.
const INGEST_TOLERANCE_PERCENT: u64 = 10;

/// The share of its monthly traffic from which an account is warned.
pub const TRAFFIC_WARNING_PERCENT: u64 = 80;

proto::labels! {
    /// What is left of an account's monthly traffic.
    #[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, serde::Deserialize)]
    #[serde(rename_all = "snake_case")]
    pub enum Traffic {
        Available = "available",
        Low = "low",
        UsedUp = "used_up",
    }
}

/// The limits of an account that edges enforce.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Enforced {
    pub viewers: Option<u64>,
    pub traffic: Traffic,
}

impl Enforced {
    pub fn of(limits: &Quotas, sent_bytes: u64) -> Self {
        let traffic = match limits.monthly_sent_bytes {
            Some(limit) if sent_bytes >= limit => Traffic::UsedUp,
            Some(limit) if sent_bytes >= limit / 100 * TRAFFIC_WARNING_PERCENT => Traffic::Low,
            Some(_) | None => Traffic::Available,
        };
        Self { viewers: limits.max_viewers, traffic }
    }
}

/// Checks `max_viewers` or `expected_viewers`.
pub fn viewers(field: &'static str, count: Option<u32>) -> Result<(), Invalid> {
    if count.is_some_and(|count| !(1..=proto::limits::VIEWERS_MAX).contains(&count)) {
        return Err(Invalid { field, rule: "must be 1 to 10000000" });
    }
    Ok(())
}

/// A limit that was reached. Its text names the limit and the remedy.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Exceeded {
    pub quota: Quota,
    pub limit: u64,
}

impl std::fmt::Display for Exceeded {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        let limit = self.limit;
        match self.quota {
            Quota::StoredBytes => {
                write!(f, "this account's storage limit is {} GB; delete recordings", limit as f64 / 1e9)
            }
            Quota::LiveStreams => write!(f, "this account's limit of live streams is {limit}; end another broadcast"),
            Quota::IngestKbps => write!(
                f,
                "this account's ingest limit is {limit} kbit/s; lower the encoder's bitrate and retry in a minute"
            ),
            Quota::Restreams => write!(f, "this account's limit of restreams is {limit}"),
            Quota::TranscodedStreams => write!(f, "this account's limit of transcoded streams is {limit}"),
        }
    }
}

/// Fails if `amount` is above the limit.
pub fn check(quota: Quota, limit: Option<u64>, amount: u64) -> Result<(), Exceeded> {
    limit.filter(|limit| amount > *limit).map_or(Ok(()), |limit| Err(Exceeded { quota, limit }))
}

pub fn validate(overrides: &QuotaOverrides) -> Result<(), Invalid> {
    let values = [
        overrides.stored_bytes,
        overrides.live_streams,
        overrides.ingest_kbps,
        overrides.restreams,
        overrides.transcoded_streams,
        overrides.max_viewers,
        overrides.monthly_sent_bytes,
    ];
    let fields = Quota::ALL.map(Quota::as_str).into_iter().chain(["max_viewers", "monthly_sent_bytes"]);
    match fields.zip(values).find(|(_, value)| value.is_some_and(|value| value < -1)) {
        Some((field, _)) => Err(Invalid { field, rule: "must be 0 or more, or -1 for unlimited" }),
        None => Ok(()),
    }
}

pub fn limits(defaults: &Quotas, overrides: &QuotaOverrides) -> Quotas {
    let apply = |default, value: Option<i64>| value.map_or(default, |value| u64::try_from(value).ok());
    Quotas {
        stored_bytes: apply(defaults.stored_bytes, overrides.stored_bytes),
        live_streams: apply(defaults.live_streams, overrides.live_streams),
        ingest_kbps: apply(defaults.ingest_kbps, overrides.ingest_kbps),
        restreams: apply(defaults.restreams, overrides.restreams),
        transcoded_streams: apply(defaults.transcoded_streams, overrides.transcoded_streams),
        max_viewers: apply(defaults.max_viewers, overrides.max_viewers),
        monthly_sent_bytes: apply(defaults.monthly_sent_bytes, overrides.monthly_sent_bytes),
    }
}

/// The broadcasts to end, given each one's kbit/s, oldest first. Older broadcasts have priority.
pub fn excess<T>(limits: &Quotas, broadcasts: impl IntoIterator<Item = (T, u64)>) -> Vec<(T, Exceeded)> {
    let mut count = 0;
    let mut total_kbps = 0_u64;
    let mut ended = Vec::new();
    for (broadcast, kbps) in broadcasts {
        let total = total_kbps.saturating_add(kbps);
        let discounted = total.saturating_mul(100) / (100 + INGEST_TOLERANCE_PERCENT);
        let live = check(Quota::LiveStreams, limits.live_streams, count + 1);
        match live.and(check(Quota::IngestKbps, limits.ingest_kbps, discounted)) {
            Ok(()) => {
                count += 1;
                total_kbps = total;
            }
            Err(exceeded) => ended.push((broadcast, exceeded)),
        }
    }
    ended
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn older_broadcasts_keep_their_share() {
        let limits = Quotas { live_streams: Some(2), ingest_kbps: Some(6_000), ..Quotas::default() };
        let ended = excess(&limits, [('a', 4_000), ('b', 3_000), ('c', 2_600), ('d', 0)]);
        let ended: Vec<_> = ended.into_iter().map(|(name, exceeded)| (name, exceeded.quota)).collect();
        assert_eq!(ended, [('b', Quota::IngestKbps), ('d', Quota::LiveStreams)]);
        assert_eq!(excess(&Quotas::default(), [('a', u64::MAX), ('b', u64::MAX)]), []);
    }
}
