//! Implements the ports of the node monitor.

use super::{Ports, monitor};
use crate::{
    Broken,
    net::{Fail, Proc},
};
use cluster::{
    claims::ports::{Process as _, RedisUnavailable},
    monitor::ports::{ControlUnavailable, MonitorPorts, Observation},
    nodes::health::{Input, Witness},
};
use proto::{
    ControlId, EdgeId, NodeId, ServiceId,
    event::Event,
    node::{Member, Membership, NodeAddresses, NodeLimits, NodeReport, NodeState, ProbeOutcome},
};

const PROBE_MS: u64 = 1_000;
const ANSWER_MS: u64 = 1_500;

impl MonitorPorts for Ports {
    fn enrolled(&self) -> Vec<NodeId> {
        self.sim.w().weights.keys().cloned().collect()
    }

    fn member(&self, node: &NodeId, state: NodeState, service: Option<&ServiceId>) -> Option<Member> {
        let w = self.sim.w();
        Some(Member {
            id: node.clone(),
            service: service.cloned(),
            state,
            draining: w.draining.contains(node),
            evicts: w.draining.contains(node),
            weight: *w.weights.get(node)?,
            zone: None,
            region: None,
            at: NodeAddresses::default(),
            public: Vec::new(),
            limits: NodeLimits::default(),
        })
    }

    fn is_checked(&self, _: &NodeId, _: &ServiceId) -> bool {
        true
    }

    async fn probe(&self, node: &NodeId) -> Option<Result<ServiceId, ProbeOutcome>> {
        let n = self.sim.w().node_index(node)?;
        let sim = self.sim.clone();
        let answer =
            self.sim.call(Proc::C(self.c), Proc::N(n), PROBE_MS, async move { sim.w().nodes[n].service.clone() });
        let outcome = match answer.await {
            Ok(service) => return Some(Ok(service)),
            Err(Fail::Refused) => ProbeOutcome::Refused,
            Err(Fail::Silent) => ProbeOutcome::Silent,
        };
        if self.sim.w().broken == Broken::OneWitness {
            // Broken on purpose: the prober's report counts for two, and no sign of life stands against it.
            let monitor = monitor(&self.sim, self.c);
            let service = self.sim.w().controls[self.c].health.instance_of(node)?;
            for by in [Witness::Edge(EdgeId::parse("itself").ok()?), Witness::Prober] {
                monitor.feed(node, Input::Report(by, service.clone(), ProbeOutcome::Refused), self.unix_ms());
            }
        }
        Some(Err(outcome))
    }

    async fn request_probe(
        &self,
        _: &ControlId,
        url: &str,
        node: &NodeId,
        service: ServiceId,
    ) -> Result<Option<NodeReport>, ControlUnavailable> {
        let other = index(url)?;
        let sim = self.sim.clone();
        let node = node.clone();
        let probed = async move { monitor(&sim, other).probe_for_another(&node, service).await };
        self.sim.call(Proc::C(self.c), Proc::C(other), ANSWER_MS, probed).await.map_err(|_| ControlUnavailable)
    }

    async fn forward_report(
        &self,
        _: &ControlId,
        url: &str,
        node: &NodeId,
        by: &EdgeId,
        report: NodeReport,
    ) -> Result<(), ControlUnavailable> {
        let other = index(url)?;
        let sim = self.sim.clone();
        let node = node.clone();
        let by = by.clone();
        let taken = async move { monitor(&sim, other).reported(&node, &by, report, true) };
        self.sim.call(Proc::C(self.c), Proc::C(other), ANSWER_MS, taken).await.map_err(|_| ControlUnavailable)
    }

    async fn membership(&self) -> Result<Membership, RedisUnavailable> {
        self.redis(|redis, _| redis.members.clone()).await.map(Option::unwrap_or_default)
    }

    async fn replace_membership(&self, expected: u64, next: &Membership) -> Result<bool, RedisUnavailable> {
        let replace = self.redis(|redis, _| {
            let same = redis.members.as_ref().map_or(0, |members| members.version) == expected;
            if same {
                redis.members = Some(next.clone());
            }
            same
        });
        let replaced = replace.await?;
        if replaced {
            self.sim.tell(Proc::C(self.c), Event::MembersChanged { version: next.version }).await;
        }
        Ok(replaced)
    }

    async fn publish_node_event(&self, event: Event) {
        self.sim.tell(Proc::C(self.c), event).await;
    }

    fn observe(&self, what: Observation) {
        if let Observation::Changed(to, ..) = what {
            self.sim.w().note(|| format!("control {}: a node is {}", self.c, to.as_str()));
            match to {
                NodeState::Down => self.sim.w().seen("node down"),
                NodeState::Suspect => self.sim.w().seen("node suspect"),
                NodeState::Up | NodeState::Joining => {}
            }
        }
    }
}

/// The URL of a control-api is its number here.
fn index(url: &str) -> Result<usize, ControlUnavailable> {
    url.parse().map_err(|_| ControlUnavailable)
}
