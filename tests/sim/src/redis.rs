//! Models the data in Redis, and its messages, which can be delayed, duplicated, reordered or lost.

use crate::{exec::Sim, net::Proc};
use cluster::{claims::rules::Watch, connection::ConnectionId};
use proto::{
    ControlId, NodeId, ServiceId, StreamId,
    event::{Event, EventEnvelope},
    fleet::Placement,
    node::Membership,
};
use std::collections::BTreeMap;

#[derive(Debug, Default, Clone)]
pub(crate) struct Redis {
    pub(crate) placements: BTreeMap<StreamId, Placement>,
    pub(crate) members: Option<Membership>,
    /// The last heartbeat of each control-api, by its own clock.
    pub(crate) controls: BTreeMap<ControlId, u64>,
    /// Each node's last heartbeat: its run, and when, by the clock of the control node that took it.
    pub(crate) nodes: BTreeMap<NodeId, (ServiceId, u64)>,
    /// The time of each node's last hook, by the clock of the control-api that received it.
    pub(crate) hooked: BTreeMap<NodeId, (ServiceId, u64)>,
    pub(crate) watches: BTreeMap<ConnectionId, Watch>,
    /// Hooks that were accepted in degraded mode.
    pub(crate) journal: Vec<Vec<u8>>,
    /// When the lease for reconciling each node expires.
    pub(crate) leases: BTreeMap<String, u64>,
    /// Redis has been refilled since it last lost its data.
    pub(crate) filled: bool,
    /// The number of the last event.
    pub(crate) events: u64,
}

impl Redis {
    /// Writes a placement unless a newer one is there.
    pub(crate) fn place(&mut self, placement: &Placement) {
        if self.placements.get(&placement.stream).is_none_or(|old| old.epoch <= placement.epoch) {
            self.placements.insert(placement.stream.clone(), placement.clone());
        }
    }

    /// Removes a placement unless a newer one is there.
    pub(crate) fn unplace(&mut self, stream: &StreamId, epoch: u64) {
        if self.placements.get(stream).is_some_and(|old| old.epoch <= epoch) {
            self.placements.remove(stream);
        }
    }

    /// Takes a lease, if nobody has it.
    pub(crate) fn lease(&mut self, name: &str, ms: u64, now: u64) -> bool {
        let free = self.leases.get(name).is_none_or(|until| *until <= now);
        if free {
            self.leases.insert(name.to_owned(), now + ms);
        }
        free
    }
}

/// What goes over pub/sub.
#[derive(Debug, Clone)]
pub(crate) enum Message {
    /// On the channel of events.
    Event(Box<EventEnvelope>),
    /// On the channel of the session table, or one control node's own.
    Gossip(Vec<u8>),
}

impl Sim {
    /// Numbers an event, and publishes it to all reachable processes.
    pub(crate) async fn tell(&self, from: Proc, event: Event) {
        let numbered = self.redis(from, |redis, _| {
            redis.events += 1;
            redis.events
        });
        if let Ok(n) = numbered.await {
            self.spread(&Message::Event(Box::new(EventEnvelope { n, total: n, event })), |proc| {
                matches!(proc, Proc::C(_) | Proc::E(_))
            });
        }
    }

    /// Sends a message to the subscribers. Each of them may miss it, or receive it twice or late.
    pub(crate) fn spread(&self, message: &Message, to: impl Fn(Proc) -> bool) {
        let all = self.w().processes();
        for proc in all.into_iter().filter(|proc| to(*proc)) {
            let copies = {
                let mut w = self.w();
                if !w.linked(proc, Proc::Redis) {
                    continue;
                }
                let lost = w.lost_percent;
                let twice = w.twice_percent;
                if w.dice.percent(lost) {
                    w.seen("message lost");
                    0
                } else if w.dice.percent(twice) {
                    w.seen("message twice");
                    2
                } else {
                    1
                }
            };
            for _ in 0..copies {
                let late = {
                    let mut w = self.w();
                    let slow = w.slow_percent;
                    if w.dice.percent(slow) { w.dice.between(10, 1_500) } else { w.dice.between(1, 5) }
                };
                let sim = self.clone();
                let message = message.clone();
                self.spawn(proc, async move {
                    sim.timer(proc, late).await;
                    // Messages in flight are lost when the connection breaks.
                    if sim.w().linked(proc, Proc::Redis) {
                        sim.hear(proc, message);
                    }
                });
            }
        }
    }

    fn hear(&self, proc: Proc, message: Message) {
        match (proc, message) {
            (Proc::C(c), Message::Event(envelope)) => crate::control::receive_event(self, c, &envelope),
            (Proc::C(c), Message::Gossip(bytes)) => crate::control::table::message(self, c, &bytes),
            (Proc::E(e), Message::Event(envelope)) => crate::edge::receive_event(self, e, &envelope),
            (Proc::E(_) | Proc::N(_) | Proc::Out | Proc::Pg | Proc::Redis, _) => {}
        }
    }
}
