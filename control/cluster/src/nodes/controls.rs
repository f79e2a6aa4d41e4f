//! Which control-apis are alive, and which of them probes a node.

use parking_lot::Mutex;
use proto::{ControlId, EdgeId, NodeId, fleet::ControlInfo, secret::sha256_hex};
use std::collections::BTreeMap;

/// A control-api stops being a prober if it has not renewed its entry for this long. It renews it every second.
pub const ALIVE_MS: u64 = 3_500;
const CONTROLS_MAX: usize = 256;

/// Another control-api.
#[derive(Debug, Clone)]
struct Peer {
    url: String,
    seen_at_ms: u64,
    /// When `seen_at_ms` was last seen to increase. It uses the local clock, because clocks differ.
    received_ms: u64,
    /// A request to it has failed since its last renewal.
    missed: bool,
}

#[derive(Debug, Default)]
struct KnownControls {
    others: BTreeMap<ControlId, Peer>,
    read_ms: u64,
    own_url: String,
}

#[derive(Debug)]
pub struct Controls {
    me: ControlId,
    state: Mutex<KnownControls>,
}

impl Controls {
    pub fn new(me: ControlId) -> Self {
        Self { me, state: Mutex::default() }
    }

    /// Applies the control-apis' entries from Redis.
    pub fn learn(&self, infos: Vec<ControlInfo>, now_ms: u64) {
        let mut state = self.state.lock();
        let first = state.read_ms == 0;
        state.read_ms = now_ms;
        if let Some(own) = infos.iter().find(|info| info.id == self.me) {
            state.own_url.clone_from(&own.url);
        }
        for info in infos.into_iter().filter(|info| info.id != self.me).take(CONTROLS_MAX) {
            let known = state.others.get(&info.id);
            if known.is_some_and(|other| other.seen_at_ms >= info.seen_at_ms) {
                continue;
            }
            // On the first read, it is unknown whether an entry is still being renewed.
            let received_ms = if known.is_none() && first { now_ms.min(info.seen_at_ms) } else { now_ms };
            let other = Peer { url: info.url, seen_at_ms: info.seen_at_ms, received_ms, missed: false };
            state.others.insert(info.id, other);
        }
        state.others.retain(|_, other| now_ms.saturating_sub(other.received_ms) < 60_000);
    }

    /// Whether the entries were read recently. If not, liveness is unknown, and each process probes every node itself.
    pub fn is_informed(&self, now_ms: u64) -> bool {
        now_ms.saturating_sub(self.state.lock().read_ms) < ALIVE_MS
    }

    /// The other control-apis with their URLs, as last read.
    pub fn others(&self) -> Vec<(ControlId, String)> {
        self.state.lock().others.iter().map(|(id, other)| (id.clone(), other.url.clone())).collect()
    }

    /// Empty until this control-api has read its own entry.
    pub fn own_url(&self) -> String {
        self.state.lock().own_url.clone()
    }

    /// Whether every other control-api renews its entry, or has a successor at its address. One that does neither may
    /// be receiving heartbeats that it cannot relay.
    pub fn all_relay(&self, now_ms: u64) -> bool {
        let state = self.state.lock();
        let is_alive = |other: &&Peer| now_ms.saturating_sub(other.received_ms) < ALIVE_MS;
        let is_served =
            |url: &str| url == state.own_url || state.others.values().filter(is_alive).any(|it| it.url == url);
        state.others.values().all(|other| is_served(&other.url))
    }

    /// Marks a control-api as unresponsive. It is not a prober until it renews its entry.
    pub fn missed(&self, control: &ControlId) {
        if let Some(other) = self.state.lock().others.get_mut(control) {
            other.missed = true;
        }
    }

    /// The number of known control-apis, including this one. It scales the probe interval while liveness is unknown.
    pub fn known(&self) -> u64 {
        u64::try_from(self.state.lock().others.len()).unwrap_or(u64::MAX).saturating_add(1)
    }

    /// The live control-apis, ranked as probers of a node, with their URLs. This process has `None` for its URL.
    pub fn order(&self, node: &NodeId, now_ms: u64) -> Vec<(ControlId, Option<String>)> {
        let state = self.state.lock();
        let alive = state.others.iter().filter(|(_, o)| !o.missed && now_ms.saturating_sub(o.received_ms) < ALIVE_MS);
        let ids: Vec<&ControlId> = alive.map(|(id, _)| id).chain(std::iter::once(&self.me)).collect();
        let url = |id: &ControlId| state.others.get(id).map(|other| other.url.clone());
        probers(ids, node).into_iter().map(|id| (id.clone(), url(id))).collect()
    }

    pub fn is_ours(&self, node: &NodeId, now_ms: u64) -> bool {
        !self.is_informed(now_ms) || self.order(node, now_ms).first().is_none_or(|(_, url)| url.is_none())
    }

    /// This process's name as a caller of internal routes.
    pub fn caller(&self) -> Option<EdgeId> {
        EdgeId::parse(self.me.as_str()).ok()
    }
}

/// Ranks control-apis as probers of a node, by rendezvous hashing. Processes with the same list agree, and losing a
/// control-api reassigns only its own nodes.
fn probers<'a>(controls: impl IntoIterator<Item = &'a ControlId>, node: &NodeId) -> Vec<&'a ControlId> {
    let mut order: Vec<(String, &ControlId)> =
        controls.into_iter().map(|control| (sha256_hex(format!("{control}/{node}").as_bytes()), control)).collect();
    order.sort();
    order.into_iter().map(|(_, control)| control).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn info(id: &str, seen_at_ms: u64) -> ControlInfo {
        ControlInfo {
            id: ControlId::parse(id).unwrap(),
            url: format!("http://{id}"),
            version: String::new(),
            seen_at_ms,
        }
    }

    #[test]
    fn a_silent_control_may_not_relay_until_it_has_a_successor() {
        let controls = Controls::new(ControlId::parse("a").unwrap());
        controls.learn(vec![info("a", 1_000), info("b", 1_000)], 1_000);
        assert!(controls.all_relay(2_000) && !controls.all_relay(5_000));
        controls.learn(vec![ControlInfo { url: info("b", 0).url, ..info("c", 6_000) }], 6_000);
        assert!(controls.all_relay(6_000));
    }

    #[test]
    fn every_node_has_one_prober_and_is_reassigned_when_that_dies() {
        let a = Controls::new(ControlId::parse("a").unwrap());
        let b = Controls::new(ControlId::parse("b").unwrap());
        let nodes: Vec<NodeId> = (0..20).map(|n| NodeId::parse(&format!("n{n}")).unwrap()).collect();
        for now in [10_000, 11_000] {
            for controls in [&a, &b] {
                controls.learn(vec![info("a", now), info("b", now)], now);
            }
        }
        for node in &nodes {
            assert_ne!(a.is_ours(node, 11_500), b.is_ours(node, 11_500));
        }
        // b's clock is an hour behind. It only matters that its timestamp increases.
        let c = Controls::new(ControlId::parse("a").unwrap());
        c.learn(vec![info("b", 1_000)], 10_000);
        assert!(nodes.iter().all(|node| c.is_ours(node, 10_100)), "not known to be alive");
        c.learn(vec![info("b", 2_000)], 11_000);
        assert!(nodes.iter().any(|node| !c.is_ours(node, 11_100)));
        a.missed(&ControlId::parse("b").unwrap());
        assert!(nodes.iter().all(|node| a.is_ours(node, 11_500)));
        assert!(nodes.iter().all(|node| b.is_ours(node, 11_000 + ALIVE_MS)), "with Redis away everybody judges");
    }

    #[test]
    fn a_dead_control_api_is_assigned_no_nodes() {
        let a = Controls::new(ControlId::parse("a").unwrap());
        a.learn(vec![info("b", 10_000)], 10_000);
        a.learn(vec![info("b", 10_000)], 14_000);
        let node = NodeId::parse("n1").unwrap();
        assert!(a.is_ours(&node, 14_000));
        assert_eq!(a.known(), 2);
    }

    #[test]
    fn probers_are_the_same_for_all_and_only_those_of_a_lost_control_move() {
        let controls: Vec<ControlId> = (0..4).map(|n| ControlId::parse(&format!("c{n}")).unwrap()).collect();
        let mut share = [0_usize; 4];
        for n in 0..400 {
            let node = NodeId::parse(&format!("n{n}")).unwrap();
            let all = probers(&controls, &node);
            assert_eq!(all, probers(controls.iter().rev(), &node));
            let rest = probers(controls.iter().filter(|c| *c != all[0]), &node);
            assert_eq!(rest, all[1..]);
            share[controls.iter().position(|c| c == all[0]).unwrap()] += 1;
        }
        assert!(share.iter().all(|n| (60..=140).contains(n)), "{share:?}");
    }
}
