//! Caches the access rules of streams as they were last looked up. A join reads them several times, so a read does no bookkeeping.

use parking_lot::RwLock;
use proto::{StreamId, access::StreamAccess};
use std::time::{Duration, Instant};

const STREAMS_MAX: usize = 100_000;
const TTL: Duration = Duration::from_secs(3_600);

#[derive(Debug)]
struct Entry {
    access: StreamAccess,
    /// As control-api writes it to Redis.
    json: Option<Vec<u8>>,
    learned_at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct Rules(RwLock<foldhash::HashMap<StreamId, Entry>>);

impl Rules {
    pub(super) fn get(&self, stream: &StreamId) -> Option<StreamAccess> {
        self.find(stream, |_| true)
    }

    /// Only if `json` is their text.
    pub(super) fn matching(&self, stream: &StreamId, json: &[u8]) -> Option<StreamAccess> {
        self.find(stream, |entry| entry.json.as_deref() == Some(json))
    }

    fn find(&self, stream: &StreamId, is_wanted: impl Fn(&Entry) -> bool) -> Option<StreamAccess> {
        let entries = self.0.read();
        let entry = entries.get(stream)?;
        (is_wanted(entry) && entry.learned_at.elapsed() < TTL).then(|| entry.access.clone())
    }

    /// At the limit, the older half is forgotten.
    pub(super) fn insert(&self, stream: StreamId, access: StreamAccess) {
        let entry = Entry { json: serde_json::to_vec(&access).ok(), access, learned_at: Instant::now() };
        let mut entries = self.0.write();
        if entries.len() >= STREAMS_MAX {
            let mut times: Vec<_> = entries.values().map(|entry| entry.learned_at).collect();
            let median = *times.select_nth_unstable(STREAMS_MAX / 2).1;
            entries.retain(|_, entry| entry.learned_at > median);
        }
        entries.insert(stream, entry);
    }

    pub(super) fn invalidate(&self, stream: &StreamId) {
        self.0.write().remove(stream);
    }

    pub(super) fn invalidate_all(&self) {
        self.0.write().clear();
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
        let matching = |visibility| rules.matching(&cam, &serde_json::to_vec(&access(visibility)).unwrap());
        rules.insert(cam.clone(), access(Visibility::Public));
        assert_eq!(matching(Visibility::Public), Some(access(Visibility::Public)));
        assert_eq!(matching(Visibility::Private), None);
        rules.invalidate(&cam);
        assert_eq!(matching(Visibility::Public), None);
    }
}
