//! Dial-back results and heartbeat rate limits of media nodes.

use cluster::nodes::heartbeat::SILENT_MS;
use kit::rate::Rate;
use parking_lot::Mutex;
use proto::{NodeId, ServiceId, api::NodeCheck, fleet::NodeInfo, node::NodeAddresses};
use std::collections::BTreeMap;
use tokio::sync::Notify;

/// The heartbeat limit per node. SRS sends one every 2 to 10 s.
const HEARTBEATS: Rate = Rate { every: 50, burst: 20 };
/// The delay before a failed check is repeated, in milliseconds.
const RETRY_INTERVAL_MS: u64 = 5_000;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Checked {
    pub service: ServiceId,
    /// The node's addresses, if known.
    pub at: Option<NodeAddresses>,
    pub ok: bool,
    pub checks: Vec<NodeCheck>,
    pub at_ms: u64,
}

impl Checked {
    /// Whether the node needs a check: it is a new instance, its addresses changed, or a retry is due.
    pub fn is_due(last: Option<&Self>, info: &NodeInfo, at: Option<&NodeAddresses>, now_ms: u64) -> bool {
        if now_ms.saturating_sub(info.seen_at_ms) >= SILENT_MS {
            return false;
        }
        last.is_none_or(|last| {
            let again = !last.ok && now_ms.saturating_sub(last.at_ms) >= RETRY_INTERVAL_MS;
            again || last.service != info.service || last.at.as_ref() != at
        })
    }
}

#[derive(Debug, Default)]
struct One {
    checked: Option<Checked>,
    /// Why its latest heartbeat was rejected.
    refused: Option<String>,
    beats_free_at_ms: u64,
}

/// At most one entry per enrolled node.
#[derive(Debug, Default)]
pub(super) struct Checks {
    nodes: Mutex<BTreeMap<NodeId, One>>,
    pub(super) due: Notify,
}

impl Checks {
    pub(super) fn keep(&self, enrolled: impl Fn(&NodeId) -> bool) {
        self.nodes.lock().retain(|node, _| enrolled(node));
    }

    pub(super) fn of(&self, node: &NodeId) -> (Option<Checked>, Option<String>) {
        self.nodes.lock().get(node).map(|one| (one.checked.clone(), one.refused.clone())).unwrap_or_default()
    }

    /// Returns whether the result changed.
    pub(super) fn learn(&self, node: &NodeId, checked: Checked) -> bool {
        let mut nodes = self.nodes.lock();
        let one = nodes.entry(node.clone()).or_default();
        let changed = one.checked.as_ref().is_none_or(|last| last.checks != checked.checks);
        one.checked = Some(checked);
        changed
    }

    /// Returns whether the reason changed.
    pub(super) fn refuse(&self, node: &NodeId, why: Option<String>) -> bool {
        let mut nodes = self.nodes.lock();
        let one = nodes.entry(node.clone()).or_default();
        let changed = one.refused != why;
        one.refused = why;
        changed
    }

    /// Applies the heartbeat rate limit. The error is the time to wait, in milliseconds.
    pub(super) fn beat(&self, node: &NodeId, now_ms: u64) -> Result<(), u64> {
        let mut nodes = self.nodes.lock();
        let one = nodes.entry(node.clone()).or_default();
        one.beats_free_at_ms = HEARTBEATS.take(one.beats_free_at_ms, now_ms)?;
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(service: &str) -> NodeInfo {
        serde_json::from_value(serde_json::json!({ "id": "n1", "service": service, "seen_at_ms": 100_000 })).unwrap()
    }

    #[test]
    fn new_moved_and_failed_nodes_are_checked() {
        let at = NodeAddresses { api: "192.0.2.1:1".into(), ..NodeAddresses::default() };
        let service = ServiceId::parse("s1").unwrap();
        let mut last = Checked { service, at: Some(at.clone()), ok: true, checks: Vec::new(), at_ms: 100_000 };
        let due = |last: Option<&Checked>, service, at, now_ms| Checked::is_due(last, &info(service), at, now_ms);
        assert!(due(None, "s1", Some(&at), 100_000));
        assert!(!due(Some(&last), "s1", Some(&at), 114_999));
        assert!(due(Some(&last), "s2", Some(&at), 100_001), "restarted");
        assert!(due(Some(&last), "s1", None, 100_001), "elsewhere");
        assert!(!due(None, "s1", Some(&at), 100_000 + SILENT_MS), "silent: nobody is there to join");
        last.ok = false;
        assert!(!due(Some(&last), "s1", Some(&at), 104_999) && due(Some(&last), "s1", Some(&at), 105_000));
    }

    #[test]
    fn a_heartbeat_flood_is_limited_per_node() {
        let checks = Checks::default();
        let one = NodeId::parse("n1").unwrap();
        let two = NodeId::parse("n2").unwrap();
        let taken = (0..10_000).filter(|at| checks.beat(&one, 1_000_000 + at / 10).is_ok()).count();
        assert_eq!(taken, 20 + 19, "20 at once and one each 50 ms");
        assert_eq!(checks.beat(&two, 1_000_999), Ok(()));
        assert!(checks.beat(&one, 1_000_999).is_err_and(|wait_ms| wait_ms <= 50));
    }
}
