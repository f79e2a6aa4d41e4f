//! The external dependencies of [`super`], in addition to those of the claims.

use crate::{claims::ports::RedisUnavailable, hooks::ports::HookPorts, nodes::health::Cause};
use proto::{
    ControlId, EdgeId, NodeId, ServiceId,
    event::Event,
    node::{Member, Membership, NodeReport, NodeState, ProbeOutcome},
};
use std::future::Future;

/// An event for the metrics.
#[derive(Debug, Clone, Copy)]
pub enum Observation {
    /// A node's state changed, this long after its last sign of life in milliseconds, if it had one.
    Changed(NodeState, Cause, Option<u64>),
    /// Another process reported on a node: an `edge` or a `control`.
    Reported(&'static str, ProbeOutcome),
}

/// Access to the enrolled media nodes.
pub trait MonitorPorts: HookPorts {
    fn enrolled(&self) -> Vec<NodeId>;
    /// An enrolled node as the membership describes it, with this state and instance.
    fn member(&self, node: &NodeId, state: NodeState, service: Option<&ServiceId>) -> Option<Member>;
    /// Whether this instance has passed the port, secret and version checks.
    fn is_checked(&self, node: &NodeId, service: &ServiceId) -> bool;
    /// Returns the instance that responds, or the failure. `None` if the node's address is unknown.
    fn probe(&self, node: &NodeId) -> impl Future<Output = Option<Result<ServiceId, ProbeOutcome>>> + Send;
    /// Asks another control-api to probe a node. Fails if that control-api does not respond.
    fn request_probe(
        &self,
        control: &ControlId,
        url: &str,
        node: &NodeId,
        service: ServiceId,
    ) -> impl Future<Output = Result<Option<NodeReport>, ControlUnavailable>> + Send;
    /// Forwards a report of `by` to another control-api.
    fn forward_report(
        &self,
        control: &ControlId,
        url: &str,
        node: &NodeId,
        by: &EdgeId,
        report: NodeReport,
    ) -> impl Future<Output = Result<(), ControlUnavailable>> + Send;
    /// The membership in Redis; an empty one when there is none.
    fn membership(&self) -> impl Future<Output = Result<Membership, RedisUnavailable>> + Send;
    /// Replaces and announces the membership if Redis has the `expected` version (0 for none). False on a conflict.
    fn replace_membership(
        &self,
        expected: u64,
        next: &Membership,
    ) -> impl Future<Output = Result<bool, RedisUnavailable>> + Send;
    fn publish_node_event(&self, event: Event) -> impl Future<Output = ()> + Send;
    fn observe(&self, what: Observation);
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("another control-api does not answer")]
pub struct ControlUnavailable;
