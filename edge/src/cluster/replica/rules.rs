//! Caches the access rules of streams as they were last looked up. A join reads them several times, so a read does no bookkeeping.

use parking_lot::RwLock;
use proto::{StreamId, access::StreamAccess};
use std::time::{Duration, Instant};

const STREAMS_MAX: usize = 100_000;
/// How long rules are used after they were last renewed.
const TTL: Duration = Duration::from_secs(3_600);
/// A lookup renews unchanged rules only at this age, so that most lookups need no write lock.
const RENEWAL_AGE: Duration = Duration::from_secs(60);
/// A stream counts as served for this long after its last viewer or lookup, of which up to [`RENEWAL_AGE`] may have passed.
const SERVED_FOR: Duration = Duration::from_secs(120);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Trust {
    Current,
    /// The event of a change may have been missed.
    Doubted,
    Changed,
}

#[derive(Debug)]
struct Entry {
    access: StreamAccess,
    /// As control-api writes it to Redis.
    json: Option<Vec<u8>>,
    learned_at: Instant,
    served_at: Instant,
    trust: Trust,
}

impl Entry {
    fn is_recent(&self, now: Instant) -> bool {
        self.trust == Trust::Current && now < self.learned_at + RENEWAL_AGE
    }
}

#[derive(Debug, Default)]
pub(super) struct Rules(RwLock<foldhash::HashMap<StreamId, Entry>>);

impl Rules {
    pub(super) fn get(&self, stream: &StreamId, now: Instant) -> Option<StreamAccess> {
        self.find(stream, |entry| entry.trust == Trust::Current && now < entry.learned_at + TTL)
    }

    /// The rules as last looked up, even if they have changed since.
    pub(super) fn last(&self, stream: &StreamId) -> Option<StreamAccess> {
        self.find(stream, |_| true)
    }

    /// The rules of a stream that is being served, unless they are known to have changed.
    pub(super) fn served(&self, stream: &StreamId, now: Instant) -> Option<StreamAccess> {
        self.find(stream, |entry| entry.trust != Trust::Changed && now < entry.served_at + SERVED_FOR)
    }

    pub(super) fn mark_served(&self, stream: &StreamId, now: Instant) {
        let is_due = self.0.read().get(stream).is_some_and(|entry| now >= entry.served_at + RENEWAL_AGE);
        if is_due && let Some(entry) = self.0.write().get_mut(stream) {
            entry.served_at = now;
        }
    }

    /// Returns the rules if `json` is their text, and they need no renewal.
    pub(super) fn matching(&self, stream: &StreamId, json: &[u8], now: Instant) -> Option<StreamAccess> {
        self.find(stream, |entry| entry.is_recent(now) && entry.json.as_deref() == Some(json))
    }

    /// Stores the result of a lookup. Unchanged rules are renewed too, because an outage may begin at any time.
    pub(super) fn learn(&self, stream: &StreamId, access: &StreamAccess, now: Instant) {
        let known = self.find(stream, |entry| entry.is_recent(now));
        if known.as_ref() != Some(access) {
            self.insert(stream.clone(), access.clone(), now);
        }
    }

    fn find(&self, stream: &StreamId, is_wanted: impl Fn(&Entry) -> bool) -> Option<StreamAccess> {
        let entries = self.0.read();
        let entry = entries.get(stream)?;
        is_wanted(entry).then(|| entry.access.clone())
    }

    /// At the limit, the older half is forgotten.
    fn insert(&self, stream: StreamId, access: StreamAccess, now: Instant) {
        let json = serde_json::to_vec(&access).ok();
        let entry = Entry { json, access, learned_at: now, served_at: now, trust: Trust::Current };
        let mut entries = self.0.write();
        if entries.len() >= STREAMS_MAX {
            let mut times: Vec<_> = entries.values().map(|entry| entry.learned_at).collect();
            let median = *times.select_nth_unstable(STREAMS_MAX / 2).1;
            entries.retain(|_, entry| entry.learned_at > median);
        }
        entries.insert(stream, entry);
    }

    pub(super) fn invalidate(&self, stream: &StreamId) {
        if let Some(entry) = self.0.write().get_mut(stream) {
            entry.trust = Trust::Changed;
        }
    }

    pub(super) fn invalidate_all(&self) {
        for entry in self.0.write().values_mut().filter(|entry| entry.trust == Trust::Current) {
            entry.trust = Trust::Doubted;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::{super::tests::access, *};
    use proto::stream::Visibility;

    #[test]
    fn only_the_same_text_spares_parsing() {
        let rules = Rules::default();
        let cam = StreamId::parse("cam").unwrap();
        let now = Instant::now();
        let matching = |visibility| rules.matching(&cam, &serde_json::to_vec(&access(visibility)).unwrap(), now);
        rules.learn(&cam, &access(Visibility::Public), now);
        assert_eq!(matching(Visibility::Public), Some(access(Visibility::Public)));
        assert_eq!(matching(Visibility::Private), None);
        rules.invalidate(&cam);
        assert_eq!(matching(Visibility::Public), None);
    }

    #[test]
    fn rules_outlast_missed_events_for_as_long_as_their_stream_is_served() {
        let rules = Rules::default();
        let cam = StreamId::parse("cam").unwrap();
        let public = access(Visibility::Public);
        let start = Instant::now();
        let minute = |count: u64| start + Duration::from_secs(60 * count);
        rules.learn(&cam, &public, start);
        rules.invalidate_all();
        assert_eq!(rules.get(&cam, start), None);
        for count in 0..=600 {
            assert_eq!(rules.served(&cam, minute(count)).as_ref(), Some(&public));
            rules.mark_served(&cam, minute(count));
        }
        assert_eq!(rules.served(&cam, minute(602)), None);
        rules.invalidate(&cam);
        rules.invalidate_all();
        assert_eq!(rules.served(&cam, minute(600)), None);
        assert_eq!(rules.last(&cam), Some(public));
    }

    #[test]
    fn rules_last_an_hour_from_the_start_of_an_outage() {
        let rules = Rules::default();
        let cam = StreamId::parse("cam").unwrap();
        let public = access(Visibility::Public);
        let json = serde_json::to_vec(&public).unwrap();
        let start = Instant::now();
        let minute = |count: u64| start + Duration::from_secs(60 * count);
        for second in 0..=59 * 60 {
            let now = start + Duration::from_secs(second);
            if rules.matching(&cam, &json, now).is_none() {
                rules.learn(&cam, &public, now);
            }
        }
        assert_eq!(rules.get(&cam, minute(59 + 58)), Some(public));
        assert_eq!(rules.get(&cam, minute(59 + 60)), None);
    }
}
