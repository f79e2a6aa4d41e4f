//! Detects a node whose hooks do not reach control-api. Heartbeats take the same path, so they stand in for hooks while
//! the node has no clients.

/// More than SRS's default heartbeat interval of 9.9 s.
const HOOKS_TIMEOUT_MS: u64 = 12_000;
/// The longest shipped heartbeat interval, and the time to relay a heartbeat through Redis.
const ARRIVING_WITHIN_MS: u64 = 7_000;

#[derive(Debug, Clone, Default)]
pub(in crate::nodes) struct Hooks {
    /// When the last hook or heartbeat arrived.
    pub(super) heard_ms: u64,
    /// Since when other nodes' hooks have been arriving without a break.
    others_since: Option<u64>,
}

impl Hooks {
    pub(in crate::nodes) const fn are_arriving(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.heard_ms) < ARRIVING_WITHIN_MS
    }

    /// If no other node's hooks arrive either, the cause is shared, and no node would be better than this one.
    pub(in crate::nodes) fn compare(&mut self, others_arrive: bool, now_ms: u64) {
        if others_arrive {
            self.others_since.get_or_insert(now_ms);
        } else {
            self.others_since = None;
        }
    }

    /// Restarts the timeout, which runs again once another node's hooks arrive.
    pub(super) const fn forget_silence(&mut self) {
        self.others_since = None;
    }

    pub(super) fn are_missing(&self, now_ms: u64) -> bool {
        self.others_since.is_some_and(|since| now_ms.saturating_sub(since.max(self.heard_ms)) >= HOOKS_TIMEOUT_MS)
    }
}
