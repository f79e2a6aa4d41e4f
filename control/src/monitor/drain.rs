//! Cordons and drains media nodes. A drain reports the remaining sessions, and ends them in batches after its deadline.

use super::enrolment::Enrolments;
use crate::{
    error::ApiError,
    ports::Ports,
    sessions::Filter,
    store::pg::{
        audit::{self, Actor},
        nodes as store,
    },
};
use cluster::{
    Failure,
    claims::{Claims, kicks::Kicks, ports::StoreResult, records::Which},
    connection::ConnectionId,
    nodes::drain as rules,
};
use futures_util::future::join_all;
use proto::{
    NodeId,
    api::Drain,
    session::{EndReason, Role, Session},
};
use serde_json::json;
use std::sync::Arc;
use time::{OffsetDateTime, format_description::well_known::Rfc3339};

const SESSIONS_MAX: usize = 100_000;

#[derive(Debug)]
pub struct Drains {
    pub(crate) ports: Ports,
    pub(crate) claims: Arc<Claims<Ports>>,
    pub(crate) kicks: Arc<Kicks<Ports>>,
    pub(crate) enrolments: Arc<Enrolments>,
}

impl Drains {
    /// A node's drain and its remaining sessions. `None` if it is not draining.
    pub fn shown(&self, node: &NodeId) -> Option<Drain> {
        let enrolment = self.ports.nodes.enrolment(node)?;
        let (since, deadline) = enrolment.cordoned_at.zip(enrolment.drain_deadline)?;
        let left = self.sessions(node);
        Some(Drain {
            since,
            deadline,
            deadline_ms: u64::try_from(deadline.unix_timestamp_nanos() / 1_000_000).unwrap_or_default(),
            remaining: rules::remaining(&left),
        })
    }

    fn sessions(&self, node: &NodeId) -> Vec<Session> {
        let here = Filter { node: Some(node.clone()), ..Filter::default() };
        let open = self.ports.sessions.list(&here, None, SESSIONS_MAX).into_iter().map(|known| known.session);
        // Viewers served by an edge are unaffected, because the edge follows their stream.
        open.filter(|session| !session.is_edge_only()).collect()
    }

    /// Ends the next batch on each node that this process probes and whose deadline has passed.
    pub async fn run_once(&self) -> Result<(), Failure> {
        let now = crate::clock::now();
        let enrolled = self.ports.nodes.enrolments();
        let due = enrolled.values().filter(|node| node.drain_deadline.is_some_and(|deadline| deadline <= now));
        let ours = due.map(|node| &node.id).filter(|node| self.ports.health.is_prober_of(node));
        for ended in join_all(ours.map(|node| self.batch(node))).await {
            ended?;
        }
        Ok(())
    }

    async fn batch(&self, node: &NodeId) -> StoreResult<()> {
        let left = self.sessions(node);
        let goes = rules::next(&left);
        let (publishers, viewers): (Vec<&Session>, Vec<&Session>) =
            left.iter().filter(|session| goes.contains(&session.id)).partition(|session| session.role == Role::Publish);
        self.end(&publishers, &viewers).await?;
        self.ports.metrics.nodes.drained.with_label_values(&["publish"]).inc_by(publishers.len() as u64);
        self.ports.metrics.nodes.drained.with_label_values(&["play"]).inc_by(viewers.len() as u64);
        if !goes.is_empty() {
            tracing::info!(%node, ended = goes.len(), "drain deadline passed; ending sessions");
        }
        Ok(())
    }

    /// Ends only these connections, so a stream that has since moved to another node is unaffected.
    async fn end(&self, publishers: &[&Session], viewers: &[&Session]) -> StoreResult<()> {
        let reason = EndReason::StreamMoved;
        for session in publishers {
            let ended = self.claims.end_all(Which::Client(&ConnectionId::of(session)), reason).await?;
            self.ports.metrics.media.claims.with_label_values(&["ended"]).inc_by(ended as u64);
        }
        let owed: Vec<ConnectionId> =
            publishers.iter().chain(viewers).map(|session| ConnectionId::of(session)).collect();
        self.kicks.enqueue(&owed, reason.as_str()).await?;
        for session in publishers.iter().chain(viewers) {
            self.ports.sessions.close(session.id, reason, None).await;
        }
        Ok(())
    }

    /// Excludes a node from placement. With a deadline, the sessions that remain then are ended.
    pub async fn cordon(
        &self,
        id: &NodeId,
        deadline: Option<OffsetDateTime>,
        force: bool,
        by: &Actor,
    ) -> Result<(), ApiError> {
        let transaction = self.ports.pg.begin().await?;
        let cordoned = store::lock_cordons(&transaction).await?;
        if !force && rules::is_last(&self.ports.fleet.membership(), &cordoned, id) {
            return Err(ApiError::LastNode);
        }
        if !store::cordon(&transaction, id, deadline).await? {
            return Err(ApiError::NodeNotFound);
        }
        let until = deadline.and_then(|deadline| deadline.format(&Rfc3339).ok());
        let action = if deadline.is_some() { "node.drain" } else { "node.cordon" };
        audit::commit(transaction, by, action, ("node", id), json!({ "deadline": until, "force": force })).await?;
        self.enrolments.changed().await?;
        self.ports.health.mark_dirty();
        Ok(())
    }

    /// Cancels a cordon or drain. Ended sessions are not restored.
    pub async fn undrain(&self, id: &NodeId, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.ports.pg.begin().await?;
        if !store::uncordon(&transaction, id).await? {
            return Err(ApiError::NodeNotFound);
        }
        audit::commit(transaction, by, "node.undrain", ("node", id), json!({})).await?;
        self.enrolments.changed().await?;
        self.ports.health.mark_dirty();
        Ok(())
    }
}
