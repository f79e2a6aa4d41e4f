//! This edge's view of where streams are live. It routes viewers while Redis is unavailable, and counts streams per
//! node for bounded-load placement.

use proto::{NodeId, ServiceId, StreamId, event::Event, fleet::Placement};
use std::collections::{HashMap, VecDeque};

/// Maximum number of cached placements. Further ones are looked up individually.
const PLACEMENTS_MAX: usize = 200_000;

/// The placements known. Epochs only grow: an older event never replaces a newer one.
#[derive(Debug, Default)]
pub struct Placements {
    by_stream: HashMap<StreamId, Placement>,
    by_node: HashMap<NodeId, u64>,
    homes: Homes,
}

impl Placements {
    /// Where a stream is.
    pub fn get(&self, stream: &StreamId) -> Option<&Placement> {
        self.by_stream.get(stream)
    }

    pub fn streams(&self) -> impl Iterator<Item = &StreamId> {
        self.by_stream.keys()
    }

    /// The number of known streams on a node.
    pub fn on_node(&self, node: &NodeId) -> u64 {
        self.by_node.get(node).copied().unwrap_or(0)
    }

    /// The number of known streams.
    pub fn len(&self) -> usize {
        self.by_stream.len()
    }

    /// Whether none is known.
    pub fn is_empty(&self) -> bool {
        self.by_stream.is_empty()
    }

    /// Applies an event, if it affects a placement.
    pub fn event(&mut self, event: &Event, now_ms: u64) {
        if let Event::StreamLive { placement, .. } = event {
            self.live(placement.clone());
        } else if let Event::StreamEnded { stream, epoch, reconnect_ms, .. } = event {
            self.ended(stream, *epoch);
            if let Some(home) = self.homes.by_stream.get_mut(stream).filter(|home| home.placement.epoch <= *epoch) {
                home.reconnect_until_ms = now_ms.saturating_add((*reconnect_ms).into());
            }
        }
    }

    /// Records that a stream is live.
    pub fn live(&mut self, placement: Placement) {
        let known = self.by_stream.get(&placement.stream);
        if known.is_some_and(|old| old.epoch > placement.epoch) {
            return;
        }
        if known.is_none() && self.len() >= PLACEMENTS_MAX {
            return kit::truncation::Limit::Placements.exceeded();
        }
        drop(self.remove(&placement.stream));
        *self.by_node.entry(placement.node.clone()).or_default() += 1;
        self.by_stream.insert(placement.stream.clone(), placement);
    }

    /// Records that a stream ended at `epoch`.
    pub fn ended(&mut self, stream: &StreamId, epoch: u64) {
        if self.by_stream.get(stream).is_some_and(|known| known.epoch <= epoch) {
            self.end(stream);
        }
    }

    /// Replaces all placements with a snapshot from Redis. Streams that are no longer live keep their last home.
    pub fn replace(&mut self, all: impl Iterator<Item = Placement>) {
        let before = std::mem::take(&mut self.by_stream);
        self.by_node.clear();
        for placement in all {
            self.live(placement);
        }
        for (stream, old) in before {
            if !self.by_stream.contains_key(&stream) {
                self.homes.note(old);
            }
        }
    }

    /// Ends a node's streams, except those on the instance `service`. Returns how many were ended.
    pub fn node_changed(&mut self, node: &NodeId, service: Option<&ServiceId>) -> usize {
        if self.on_node(node) == 0 {
            return 0;
        }
        let gone = |at: &&Placement| at.node == *node && Some(&at.service) != service;
        let streams: Vec<StreamId> = self.by_stream.values().filter(gone).map(|at| at.stream.clone()).collect();
        streams.iter().for_each(|stream| self.end(stream));
        streams.len()
    }

    /// The last placement of an offline stream.
    pub fn last_home(&self, stream: &StreamId) -> Option<&Placement> {
        self.homes.by_stream.get(stream).map(|home| &home.placement)
    }

    /// The last placement of a stream that is in its reconnect window.
    pub fn awaiting_publisher(&self, stream: &StreamId, now_ms: u64) -> Option<&Placement> {
        self.last_home(stream).filter(|_| self.reconnect_deadline_ms(stream) > Some(now_ms))
    }

    /// When the reconnect window of an offline stream closes or has closed, if its end was announced.
    pub fn reconnect_deadline_ms(&self, stream: &StreamId) -> Option<u64> {
        let deadline_ms = self.homes.by_stream.get(stream)?.reconnect_until_ms;
        (deadline_ms > 0 && self.get(stream).is_none()).then_some(deadline_ms)
    }

    fn end(&mut self, stream: &StreamId) {
        if let Some(old) = self.remove(stream) {
            self.homes.note(old);
        }
    }

    fn remove(&mut self, stream: &StreamId) -> Option<Placement> {
        let old = self.by_stream.remove(stream)?;
        if let Some(count) = self.by_node.get_mut(&old.node) {
            *count = count.saturating_sub(1);
            if *count == 0 {
                self.by_node.remove(&old.node);
            }
        }
        Some(old)
    }
}

/// Maximum number of ended streams, about 300 bytes each. The oldest are evicted first.
const HOMES_MAX: usize = 50_000;

/// The last publish of an ended stream.
#[derive(Debug)]
struct Home {
    placement: Placement,
    /// When its reconnect window closes; 0 if none was announced.
    reconnect_until_ms: u64,
    /// Identifies its entry in [`Homes::order`].
    noted: u64,
}

/// The last node of each ended stream.
#[derive(Debug, Default)]
struct Homes {
    by_stream: HashMap<StreamId, Home>,
    /// In order of ending, each with its sequence number. A stream's superseded entries are ignored.
    order: VecDeque<(u64, StreamId)>,
    noted: u64,
}

impl Homes {
    /// Notes where a stream was when it ended.
    fn note(&mut self, placement: Placement) {
        let stream = placement.stream.clone();
        self.noted += 1;
        self.order.push_back((self.noted, stream.clone()));
        self.by_stream.insert(stream, Home { placement, reconnect_until_ms: 0, noted: self.noted });
        while self.order.len() > HOMES_MAX {
            let Some((noted, stream)) = self.order.pop_front() else { return };
            if self.by_stream.get(&stream).is_some_and(|home| home.noted == noted) {
                self.by_stream.remove(&stream);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;
    use proto::{
        ServiceId, SessionId,
        session::{EndReason, Protocol},
    };

    fn placement(stream: &str, node: &str, epoch: u64) -> Placement {
        Placement {
            stream: StreamId::parse(stream).unwrap(),
            node: NodeId::parse(node).unwrap(),
            service: ServiceId::parse("run").unwrap(),
            epoch,
            session: SessionId::from_bytes([0; 16]),
            protocol: Protocol::Webrtc,
            since_ms: 0,
            edge: None,
        }
    }

    #[test]
    fn a_late_event_of_an_old_epoch_changes_nothing() {
        let mut all = Placements::default();
        all.live(placement("cam", "n2", 2));
        all.live(placement("cam", "n1", 1));
        all.ended(&StreamId::parse("cam").unwrap(), 1);
        assert_eq!(all.get(&StreamId::parse("cam").unwrap()).unwrap().node.as_str(), "n2");
        all.ended(&StreamId::parse("cam").unwrap(), 2);
        assert!(all.is_empty());
    }

    #[test]
    fn a_node_change_ends_its_streams_and_keeps_their_homes() {
        let mut all = Placements::default();
        let cam = StreamId::parse("cam").unwrap();
        let pub_ = StreamId::parse("pub").unwrap();
        all.live(placement("cam", "n1", 4));
        all.live(placement("pub", "n2", 2));
        assert_eq!(all.node_changed(&NodeId::parse("n1").unwrap(), Some(&ServiceId::parse("run").unwrap())), 0);
        assert_eq!(all.node_changed(&NodeId::parse("n1").unwrap(), None), 1);
        assert!(all.get(&cam).is_none() && all.get(&pub_).is_some());
        assert_eq!(all.last_home(&cam).map(|home| (home.node.as_str(), home.epoch)), Some(("n1", 4)));
        all.replace([placement("cam", "n2", 5)].into_iter());
        assert_eq!(all.last_home(&pub_).map(|home| home.epoch), Some(2), "gone from Redis, not from memory");
        assert_eq!((all.on_node(&NodeId::parse("n2").unwrap()), all.len()), (1, 1));
    }

    #[test]
    fn the_reconnect_window_closes_on_expiry_cancellation_or_a_new_publish() {
        let mut all = Placements::default();
        let cam = StreamId::parse("cam").unwrap();
        let reason = EndReason::ConnectionLost;
        let ended =
            |epoch, reconnect_ms| Event::StreamEnded { stream: cam.clone(), epoch, owner: None, reason, reconnect_ms };
        let awaited = |all: &Placements, now_ms| all.awaiting_publisher(&cam, now_ms).map(|at| at.epoch);
        all.live(placement("cam", "n1", 2));
        all.event(&ended(2, 500), 1_000);
        all.event(&ended(1, 0), 1_000);
        all.replace(std::iter::empty());
        assert_eq!([awaited(&all, 1_499), awaited(&all, 1_500)], [Some(2), None]);

        all.live(placement("cam", "n2", 3));
        assert_eq!(awaited(&all, 1_100), None);
        all.node_changed(&NodeId::parse("n2").unwrap(), None);
        all.event(&ended(3, 500), 1_200);
        assert_eq!(awaited(&all, 1_300), Some(3), "the placement may be gone before the event arrives");
        all.event(&ended(4, 0), 1_300);
        assert_eq!(awaited(&all, 1_300), None);
    }

    #[test]
    fn the_oldest_homes_are_evicted() {
        let mut all = Placements::default();
        for (number, epoch) in (0..HOMES_MAX).map(|number| (number, 1)).chain([(0, 2), (HOMES_MAX, 1)]) {
            all.homes.note(placement(&format!("s{number}"), "n1", epoch));
        }
        let epoch = |stream| all.last_home(&StreamId::parse(stream).unwrap()).map(|home| home.epoch);
        assert_eq!([epoch("s0"), epoch("s1"), epoch("s2")], [Some(2), None, Some(1)]);
        assert!(all.homes.order.len() <= HOMES_MAX && all.homes.by_stream.len() <= HOMES_MAX);
    }

    proptest! {
        #[test]
        fn the_counts_are_the_streams(steps in proptest::collection::vec((0_u8..4, 0_u8..3, 0_u64..5, any::<bool>()), 0..60)) {
            let mut all = Placements::default();
            for (stream, node, epoch, live) in steps {
                let one = placement(&format!("s{stream}"), &format!("n{node}"), epoch);
                if live { all.live(one) } else { all.ended(&one.stream, epoch) }
            }
            for node in 0..3 {
                let node = NodeId::parse(&format!("n{node}")).unwrap();
                let counted = all.by_stream.values().filter(|p| p.node == node).count() as u64;
                prop_assert_eq!(all.on_node(&node), counted);
            }
        }
    }
}
