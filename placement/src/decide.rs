//! Chooses the media node for a new stream, and gives the reason for each node that is passed over.
//!
//! The bound is that of consistent hashing with bounded loads (Mirrokni, Thorup, Zadimoghaddam, 2016): no node gets a stream that lifts
//! it above 1.25 times its weighted mean, rounded up. Mean and weights are taken over the nodes that can take the stream at all, the new
//! stream included, so the bounds add up to more than there are streams and one of those nodes is always below its own: the bound alone
//! never refuses anybody.

use crate::{
    member::{Load, Member, MemberState, Resource, Zone},
    ring::Ring,
};
use proto::NodeId;
use std::{collections::BTreeMap, fmt};

/// The highest load that a node may reach, in per cent of its weighted mean.
pub const BOUND_PERCENT: u32 = 125;

/// What a decision considers besides the ring.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Policy<'a> {
    /// Bound in per cent of a node's weighted mean. Less than 100 counts as 100, below which there would not be room for all.
    pub bound_percent: u32,
    /// The preferred zone. Other nodes are considered only if none in this zone can take the stream.
    pub zone: Option<&'a Zone>,
    /// The preferred region, which comes next. The zone is preferred only within this region.
    pub region: Option<&'a str>,
    /// Nodes that have just failed and are not to be tried again.
    pub exclude: &'a [NodeId],
}

impl Default for Policy<'_> {
    fn default() -> Self {
        Self { bound_percent: BOUND_PERCENT, zone: None, region: None, exclude: &[] }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Reason {
    /// It takes no new streams in this state.
    State(MemberState),
    Excluded,
    /// It has reached a limit.
    Full {
        resource: Resource,
        used: u64,
        limit: u64,
    },
    /// It is outside the preferred zone.
    OtherZone,
    OtherRegion,
    /// One more stream would lift it above its bound.
    Bound {
        streams: u32,
        bound: u64,
    },
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::State(state) => write!(f, "is {}", state.as_str()),
            Self::Excluded => f.write_str("was already tried"),
            Self::Full { resource, used, limit } => write!(f, "is full: {used} of {limit} {}", resource.as_str()),
            Self::OtherZone => f.write_str("is in another zone"),
            Self::OtherRegion => f.write_str("is in another region"),
            Self::Bound { streams, bound } => write!(f, "is at its load bound ({streams}/{bound} streams)"),
        }
    }
}

/// A node that comes before the chosen one and was not taken.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PassedOver {
    pub node: NodeId,
    pub reason: Reason,
}

/// Why no node was chosen. Each node's own reason is in [`Decision::passed_over`].
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum Refusal {
    /// There are no nodes.
    #[error("there are no media nodes")]
    NoNodes,
    /// No node is up.
    #[error("no media node is up")]
    NoneUp,
    /// Of the nodes that are up, at least one is full, and the rest are excluded.
    #[error("all available media nodes are full")]
    AllFull,
    /// All nodes that are up were already tried.
    #[error("all available media nodes were already tried")]
    AllTried,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Decision {
    /// The nodes that may take the stream, in the order to try them; the first is the choice. Empty if there is none.
    pub candidates: Vec<NodeId>,
    /// The nodes that come before the choice in the ring's order, all nodes if there is no choice.
    pub passed_over: Vec<PassedOver>,
    /// The choice's bound in [`Load::units`].
    pub bound: Option<u64>,
    /// The nodes whose streams and weights make the mean: those that can take the stream at all. Empty if there is no choice.
    pub among: Vec<NodeId>,
    pub refusal: Option<Refusal>,
}

impl Decision {
    pub fn chosen(&self) -> Option<&NodeId> {
        self.candidates.first()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Verdict {
    Chosen,
    Candidate,
    /// Not to be taken.
    PassedOver(Reason),
}

/// A node of [`explain()`]'s list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Judged {
    pub node: NodeId,
    pub verdict: Verdict,
    /// Its bound in [`Load::units`]. Only the nodes in [`Decision::among`] have one.
    pub bound: Option<u64>,
}

/// The state of one decision: the nodes in the key's order, and the tier from which the node is chosen.
struct View<'a> {
    order: Vec<&'a Member>,
    loads: &'a BTreeMap<NodeId, Load>,
    policy: &'a Policy<'a>,
    among: Option<Among>,
}

/// The first tier that has an open node: one that is not excluded or full.
struct Among {
    tier: fn(&Member, &Policy<'_>) -> bool,
    /// The total [`Load::units`] of its open nodes, plus one for the new stream.
    streams: u64,
    weights: u64,
}

/// Preferred zone, preferred region, any region, suspect nodes: each is looked at only if the one before has no open node.
const TIERS: [fn(&Member, &Policy<'_>) -> bool; 4] = [
    |member, policy| member.state == MemberState::Up && in_region(member, policy) && in_zone(member, policy),
    |member, policy| member.state == MemberState::Up && in_region(member, policy),
    |member, _| member.state == MemberState::Up,
    |member, _| member.state == MemberState::Suspect,
];

impl<'a> View<'a> {
    fn new(ring: &'a Ring, loads: &'a BTreeMap<NodeId, Load>, key: &[u8], policy: &'a Policy<'a>) -> Self {
        let mut view = View { order: ring.owners(key).collect(), loads, policy, among: None };
        view.among = TIERS.into_iter().find_map(|tier| view.open_of(tier));
        view
    }

    fn load(&self, member: &Member) -> Load {
        self.loads.get(&member.id).copied().unwrap_or_default()
    }

    fn open_of(&self, tier: fn(&Member, &Policy<'_>) -> bool) -> Option<Among> {
        let mut open = self.order.iter().filter(|member| self.is_open(tier, member)).peekable();
        open.peek()?;
        let (streams, weights) = open.fold((1_u64, 0_u64), |(streams, weights), member| {
            let load = self.load(member).units();
            let weight = member.weight.get();
            (streams.saturating_add(load.into()), weights.saturating_add(weight.into()))
        });
        Some(Among { tier, streams, weights })
    }

    fn is_open(&self, tier: fn(&Member, &Policy<'_>) -> bool, member: &Member) -> bool {
        tier(member, self.policy) && closed(member, &self.load(member), self.policy).is_none()
    }

    /// Returns the node's bound, if it is an open node of the chosen tier, and why it cannot take the stream, if so.
    fn judge(&self, member: &Member) -> (Option<u64>, Option<Reason>) {
        let load = self.load(member);
        let Some(among) = &self.among else {
            return (None, Some(against(member, &load, self.policy).unwrap_or(Reason::State(member.state))));
        };
        if !(among.tier)(member, self.policy) {
            let elsewhere = if in_region(member, self.policy) { Reason::OtherZone } else { Reason::OtherRegion };
            return (None, Some(against(member, &load, self.policy).unwrap_or(elsewhere)));
        }
        if let Some(reason) = closed(member, &load, self.policy) {
            return (None, Some(reason));
        }
        let bound = bound(self.policy.bound_percent, among.streams, member.weight.get(), among.weights);
        let over = u64::from(load.units()) >= bound;
        (Some(bound), over.then_some(Reason::Bound { streams: load.units(), bound }))
    }
}

/// Chooses the node for a stream, and says why.
///
/// It takes the first node in the ring's order that stays within its bound, among those that are up, in the preferred
/// zone, and not excluded or full. If there are none, it tries the region's other zones, then other regions,
/// then the suspect nodes.
///
/// `loads` has the claimed streams, the clients and the bandwidth of each node. A missing node counts as idle.
pub fn decide(ring: &Ring, loads: &BTreeMap<NodeId, Load>, key: &[u8], policy: &Policy<'_>) -> Decision {
    let view = View::new(ring, loads, key, policy);
    let mut decision =
        Decision { candidates: Vec::new(), passed_over: Vec::new(), bound: None, among: Vec::new(), refusal: None };
    for member in &view.order {
        let (bound, reason) = view.judge(member);
        if bound.is_some() {
            decision.among.push(member.id.clone());
        }
        match reason {
            None => {
                decision.bound = decision.bound.or(bound);
                decision.candidates.push(member.id.clone());
            }
            Some(reason) if decision.candidates.is_empty() => {
                decision.passed_over.push(PassedOver { node: member.id.clone(), reason });
            }
            Some(_) => {}
        }
    }
    if view.among.is_none() {
        decision.refusal = Some(refusal(&decision.passed_over));
    }
    decision
}

/// The same decision as [`decide()`], with a verdict for every node in the ring's order, also those after the choice.
pub fn explain(ring: &Ring, loads: &BTreeMap<NodeId, Load>, key: &[u8], policy: &Policy<'_>) -> Vec<Judged> {
    let view = View::new(ring, loads, key, policy);
    let mut chosen = false;
    let judge = |member: &&Member| {
        let (bound, reason) = view.judge(member);
        let verdict = match reason {
            Some(reason) => Verdict::PassedOver(reason),
            None if chosen => Verdict::Candidate,
            None => Verdict::Chosen,
        };
        chosen |= verdict == Verdict::Chosen;
        Judged { node: member.id.clone(), verdict, bound }
    };
    view.order.iter().map(judge).collect()
}

fn in_region(member: &Member, policy: &Policy<'_>) -> bool {
    policy.region.is_none_or(|region| member.region.as_deref() == Some(region))
}

fn in_zone(member: &Member, policy: &Policy<'_>) -> bool {
    policy.zone.is_none_or(|zone| member.zone.as_ref() == Some(zone))
}

/// Why a node cannot take the stream, whatever its state: it is excluded or full.
fn closed(member: &Member, load: &Load, policy: &Policy<'_>) -> Option<Reason> {
    if policy.exclude.contains(&member.id) {
        return Some(Reason::Excluded);
    }
    load.exhausts(&member.limits).map(|(resource, used, limit)| Reason::Full { resource, used, limit })
}

/// Why a node cannot take the stream, apart from its zone, region and bound.
fn against(member: &Member, load: &Load, policy: &Policy<'_>) -> Option<Reason> {
    match member.state {
        MemberState::Up => closed(member, load, policy),
        MemberState::Joining | MemberState::Suspect | MemberState::Draining | MemberState::Down => {
            Some(Reason::State(member.state))
        }
    }
}

/// ⌈percent × streams × weight ÷ (100 × weights)⌉, at least 1.
fn bound(percent: u32, streams: u64, weight: u8, weights: u64) -> u64 {
    let share = u128::from(percent.max(100)).saturating_mul(streams.into()).saturating_mul(weight.into());
    let whole = u128::from(weights.max(1)).saturating_mul(100);
    u64::try_from(share.div_ceil(whole)).unwrap_or(u64::MAX)
}

fn refusal(passed_over: &[PassedOver]) -> Refusal {
    let any = |of: fn(&Reason) -> bool| passed_over.iter().any(|passed| of(&passed.reason));
    match () {
        () if passed_over.is_empty() => Refusal::NoNodes,
        () if any(|reason| matches!(reason, Reason::Full { .. })) => Refusal::AllFull,
        () if any(|reason| matches!(reason, Reason::Excluded)) => Refusal::AllTried,
        () => Refusal::NoneUp,
    }
}
