//! Session counts for metrics. They are updated incrementally, so that a scrape does not iterate over a million sessions.

use crate::{core::Core, key::Run};
use proto::{
    NodeId,
    session::{Protocol, Role},
};
use std::{cmp::Reverse, collections::BTreeMap};

#[derive(Debug, Default)]
pub(crate) struct Census([[usize; Protocol::ALL.len()]; Role::ALL.len()]);

impl Census {
    fn cell(&mut self, role: Role, protocol: Protocol) -> Option<&mut usize> {
        self.0.get_mut(role as usize)?.get_mut(protocol as usize)
    }

    pub(crate) fn increment(&mut self, role: Role, protocol: Protocol) {
        if let Some(count) = self.cell(role, protocol) {
            *count = count.saturating_add(1);
        }
    }

    pub(crate) fn decrement(&mut self, role: Role, protocol: Protocol) {
        if let Some(count) = self.cell(role, protocol) {
            *count = count.saturating_sub(1);
        }
    }
}

/// The number of open sessions with one role and protocol.
#[derive(Debug, Clone, Copy)]
pub struct SessionCount {
    pub role: Role,
    pub protocol: Protocol,
    pub count: usize,
}

#[derive(Debug)]
pub struct BusiestStreams {
    /// The number of all live streams.
    pub live: usize,
    /// The viewer counts of the busiest ones, in descending order.
    pub viewers: Vec<u32>,
}

impl Core {
    /// Open sessions by role and protocol, including zero counts.
    pub fn open_by(&self) -> impl Iterator<Item = SessionCount> + '_ {
        let of = |(role, counts)| {
            Protocol::ALL.into_iter().zip(counts).map(move |(protocol, count)| SessionCount { role, protocol, count })
        };
        Role::ALL.into_iter().zip(self.table.census.0).flat_map(of)
    }

    /// The number of live streams, and the viewer counts of the `most` busiest, in descending order. Takes one pass over the streams.
    pub fn busiest(&self, most: usize) -> BusiestStreams {
        // A stream is live if one of its open sessions is not a viewer's.
        let live = self.table.shared.streams.iter().filter(|(_, _, heads)| heads.open > heads.viewers);
        let mut viewers: Vec<u32> = live.map(|(_, _, heads)| heads.viewers).collect();
        let count = viewers.len();
        viewers.sort_unstable_by_key(|viewers| Reverse(*viewers));
        viewers.truncate(most);
        BusiestStreams { live: count, viewers }
    }

    /// Open publishers on each node that has open sessions.
    pub fn publishers_by_node(&self) -> BTreeMap<NodeId, u32> {
        let mut found = BTreeMap::new();
        for (_, run, state) in self.table.shared.runs.iter() {
            if let Run::Node { node, .. } = run {
                let publishers = state.heads.open.saturating_sub(state.heads.viewers);
                let count: &mut u32 = found.entry(node.clone()).or_default();
                *count = count.saturating_add(publishers);
            }
        }
        found
    }
}
