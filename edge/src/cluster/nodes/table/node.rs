//! Derives one node's state from what the membership says, and from this edge's own observations.

use super::{Change, SILENCES_MAX};
use crate::config::Upstream;
use placement::{Limits, Member, MemberState, Weight, Zone};
use proto::{
    NodeId, ServiceId,
    node::{Member as ClusterMember, NodeAddresses, NodeState, parse_endpoint},
};
use url::Url;

/// This edge's own view of a node's health.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(super) enum Own {
    #[default]
    Nothing,
    Answers,
    Fails,
}

/// The default is a node outside `SRS_UPSTREAM`, whose fields the membership fills in.
#[derive(Debug, Clone, Default)]
pub(super) struct Node {
    /// `None`: its enrolment has no address that can be used.
    pub(super) api: Option<Url>,
    pub(super) at: NodeAddresses,
    weight: Weight,
    zone: Option<Zone>,
    pub(super) region: Option<String>,
    limits: Limits,
    pub(super) service: Option<ServiceId>,
    /// Its latest membership entry; `None` if it is only in `SRS_UPSTREAM`.
    pub(super) member: Option<ClusterMember>,
    /// It is in `SRS_UPSTREAM`, which overrides the membership's address, weight, zone and region.
    pub(super) fixed: bool,
    pub(super) own: Own,
    pub(super) silences: u32,
    pub(super) needs_priming: bool,
}

impl Node {
    /// A node from `SRS_UPSTREAM`.
    pub(super) fn fixed(upstream: &Upstream) -> Self {
        Self {
            api: Some(upstream.api.clone()),
            at: addresses(upstream),
            weight: Weight::new(upstream.weight.into()).unwrap_or(Weight::ONE),
            zone: upstream.zone.as_deref().map(|name| Zone(name.into())),
            region: upstream.region.clone(),
            fixed: true,
            ..Self::default()
        }
    }

    /// The state the cluster gives it; `None` for a node only `SRS_UPSTREAM` names.
    pub(super) fn member_state(&self) -> Option<MemberState> {
        self.member.as_ref().map(MemberState::of)
    }

    /// Its state without this edge's own observations. A node outside the membership counts as up.
    pub(super) fn cluster_state(&self) -> MemberState {
        self.member_state().unwrap_or(MemberState::Up)
    }

    /// Whether this edge considers it down. An `SRS_UPSTREAM` node must respond first; other members are presumed up
    /// until they fail.
    pub(super) fn fails(&self) -> bool {
        match self.own {
            Own::Nothing => self.fixed,
            Own::Answers => false,
            Own::Fails => true,
        }
    }

    /// Whether this edge has marked it down for timeouts, although the cluster considers it up.
    pub(super) fn is_silent_alone(&self) -> bool {
        self.own == Own::Fails && self.silences >= SILENCES_MAX && self.member_state() == Some(MemberState::Up)
    }

    /// Its state on the ring.
    pub(super) fn state(&self) -> MemberState {
        if self.fails() { MemberState::Down } else { self.cluster_state() }
    }

    /// Whether it has joined and is not down.
    pub(super) fn is_usable(&self) -> bool {
        !matches!(self.state(), MemberState::Down | MemberState::Joining)
    }

    /// Whether it does not respond to this edge, although the cluster has not declared it down.
    pub(super) fn is_unreachable(&self) -> bool {
        !self.lost() && (self.own == Own::Fails || self.silences >= SILENCES_MAX)
    }

    /// Whether the cluster has declared it down.
    pub(super) fn lost(&self) -> bool {
        self.member.as_ref().is_some_and(|member| member.state == NodeState::Down)
    }

    /// Applies a membership entry, and returns the resulting change.
    pub(super) fn learn(&mut self, member: &ClusterMember) -> Option<Change> {
        let before = self.member.replace(member.clone());
        self.limits = Limits {
            streams: member.limits.streams,
            clients: member.limits.clients,
            bandwidth_kbps: member.limits.bandwidth_kbps,
        };
        if !self.fixed {
            self.api = api(&member.at.api);
            self.at = member.at.clone();
            self.weight = Weight::new(member.weight.into()).unwrap_or(Weight::ONE);
            self.zone = member.zone.as_deref().map(|name| Zone(name.into()));
            self.region.clone_from(&member.region);
        }
        let was = before.as_ref().map(|before| before.state);
        // Only what the membership changed counts: this edge may have seen a newer instance itself.
        let listed_before = before.as_ref().and_then(|before| before.service.as_ref());
        let mut restarted = None;
        if let Some(run) = &member.service
            && listed_before != Some(run)
        {
            if self.service.as_ref().is_some_and(|old| old != run) {
                restarted = Some(run.clone());
            }
            self.service = Some(run.clone());
        }
        let back = was == Some(NodeState::Down) && member.state != NodeState::Down;
        // An `SRS_UPSTREAM` node must respond first, and is polled only while it is not marked as failing.
        if (restarted.is_some() || back) && (!self.fixed || self.own == Own::Fails) {
            self.own = Own::Nothing;
            self.silences = 0;
        }
        if member.state == NodeState::Down && was != Some(NodeState::Down) {
            return Some(Change::Lost(member.id.clone()));
        }
        if let Some(run) = restarted {
            return Some(Change::Restarted(member.id.clone(), run));
        }
        if member.state == NodeState::Suspect && was != Some(NodeState::Suspect) {
            return Some(Change::Suspect(member.id.clone()));
        }
        None
    }

    /// Its entry on the ring.
    pub(super) fn member(&self, id: &NodeId) -> Member {
        Member {
            weight: self.weight,
            zone: self.zone.clone(),
            region: self.region.clone(),
            limits: self.limits,
            state: self.state(),
            ..Member::new(id.clone())
        }
    }
}

/// The addresses from `SRS_UPSTREAM`. Omitted ones use the API's host and SRS's default ports.
fn addresses(upstream: &Upstream) -> NodeAddresses {
    NodeAddresses {
        api: upstream.api.authority().to_owned(),
        http: upstream.address("http", 8080),
        rtmp: upstream.address("rtmp", 1935),
        srt: upstream.address("srt", 10080),
        rtc: upstream.address("rtc", 8000),
    }
}

fn api(endpoint: &str) -> Option<Url> {
    parse_endpoint(endpoint)?;
    format!("http://{endpoint}").parse().ok()
}
