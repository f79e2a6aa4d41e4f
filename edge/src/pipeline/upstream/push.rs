//! A push follows the ring: when its node fails or is drained, it moves to the next one under a higher epoch. The publisher does not notice.

use super::{
    Target, Transport, Upstream,
    failover::{
        Event, Link, Queue, {self},
    },
};
use crate::{clients::sessions::Session, cluster::srs::SrsError};
use media::source::{Instance, Route, Source};
use proto::{
    internal::{EdgeSession, NodeFailure},
    session::Role,
};
use std::time::Duration;
use tokio::{sync::watch, time::Instant};

/// Generous, because hanging up on a slow node whose hook has already moved the claim ends the session.
const CONNECT_TIMEOUT: Duration = Duration::from_millis(4_500);

pub(super) struct Push<'a, T> {
    upstream: &'a Upstream,
    session: &'a Session,
    pub(super) transport: T,
    /// The node that accepted last.
    instance: Instance,
    /// The epoch of the latest attempt.
    epoch: u64,
    nodes_changed: watch::Receiver<()>,
    /// The last failed node that was reported to control-api.
    reported: Option<Instance>,
    /// A drill has asked this push to leave its healthy node.
    is_leaving: bool,
}

impl<'a, T: Transport> Push<'a, T> {
    pub(super) fn new(upstream: &'a Upstream, session: &'a Session, transport: T) -> Self {
        let nodes_changed = upstream.cluster.nodes.changed.subscribe();
        Self {
            upstream,
            session,
            transport,
            instance: session.first_node(),
            epoch: session.record.epoch,
            nodes_changed,
            reported: None,
            is_leaving: false,
        }
    }

    /// Keeps an accepted stream on a node until the session ends or no node takes it.
    pub(super) async fn run(&mut self) {
        if !failover::run(Source::push(Duration::ZERO, self.instance.clone()), self).await {
            let EdgeSession { id, stream, .. } = &self.session.record;
            tracing::warn!(session.id = %id, stream.id = %stream, "failover found no media node; disconnecting the publisher");
        }
    }

    pub(super) async fn publish(&mut self, instance: &Instance, epoch: u64) -> Result<(), SrsError> {
        let upstream = self.upstream;
        upstream.failovers.run(self.open(instance, epoch)).await
    }

    async fn open(&mut self, instance: &Instance, epoch: u64) -> Result<(), SrsError> {
        let Instance { node, service } = instance.clone();
        let record = EdgeSession { node, service, epoch, ..self.session.record.clone() };
        self.epoch = epoch;
        let deadline = Instant::now() + CONNECT_TIMEOUT;
        let target =
            Target::for_client(&self.upstream.cluster, &record, Role::Publish, Some(&record.credential), deadline)?;
        self.transport.connect(target).await.inspect_err(|error| {
            tracing::warn!(node = %record.node, stream.id = %record.stream, %error, "cannot push to a media node");
            self.upstream.keeper.erred(&record.node, &record.service, *error);
        })?;
        self.instance = instance.clone();
        self.is_leaving = false;
        Ok(())
    }

    /// Lets control-api find a publisher that crashes one node after another. A node that is only drained is still up.
    fn report_failure(&mut self) {
        let cluster = self.upstream.cluster.clone();
        let Instance { node, service } = self.instance.clone();
        let has_failed = cluster.nodes.get(&node).is_some_and(|at| !at.up || at.service.as_ref() != Some(&service));
        if !has_failed || self.reported.replace(self.instance.clone()).as_ref() == Some(&self.instance) {
            return;
        }
        let failure =
            NodeFailure { stream: self.session.record.stream.clone(), session: self.session.id(), node, service };
        self.upstream.cluster.clean_up(async move {
            if let Err(error) = cluster.control.node_failed(&failure).await {
                tracing::debug!(stream.id = %failure.stream, %error, "cannot report the failure of a publisher's node");
            }
        });
    }

    /// A healthy node also hangs up on a publisher that was kicked, and the event may arrive later. That is no reason to fail over.
    async fn check_session(&self) {
        let cluster = &self.upstream.cluster;
        let id = self.session.id();
        match cluster.control.session(&id).await {
            Ok(Some(known)) => cluster.replica.learn_session(&known),
            Ok(None) => cluster.replica.learn_closed(id),
            Err(_) => {}
        }
    }
}

impl<T> Route for Push<'_, T> {
    fn keeps(&self, Instance { node, service }: &Instance) -> bool {
        !(self.is_leaving && *node == self.instance.node)
            && self.upstream.cluster.nodes.look(|table| table.keeps(node, service))
    }

    /// The successor comes first, because other edges have a pull waiting there.
    fn candidates(&self) -> Vec<Instance> {
        let cluster = &self.upstream.cluster;
        let stream = &self.session.record.stream;
        let successor = cluster.nodes.look(|table| table.successor(stream, &self.instance.node));
        let others = cluster.nodes.proposed(stream, &cluster.replica).unwrap_or_default();
        successor.into_iter().chain(others).filter(|node| self.keeps(node)).collect()
    }
}

impl<T: Transport> Link<Instance> for Push<'_, T> {
    fn is_needed(&self) -> bool {
        !self.session.ended.is_cancelled()
    }

    fn queue(&self) -> Option<&Queue> {
        Some(&self.upstream.failovers)
    }

    /// The session already has the claim, so a higher epoch is all that the node's hook needs.
    async fn connect(&mut self, instance: &Instance) -> bool {
        self.report_failure();
        let from = self.instance.node.clone();
        let EdgeSession { id, stream, .. } = &self.session.record;
        let result = self.publish(instance, self.epoch + 1).await;
        match result {
            Ok(()) => {
                tracing::info!(session.id = %id, stream.id = %stream, %from, to = %instance.node, "stream failed over")
            }
            Err(SrsError::HungUp | SrsError::Refused) => self.check_session().await,
            Err(_) => {}
        }
        result.is_ok()
    }

    async fn next_event(&mut self, connected: bool) -> Event {
        tokio::select! {
            () = self.transport.lost(), if connected => {}
            Ok(()) = self.nodes_changed.changed() => return Event::Changed,
            () = self.session.ended.cancelled() => return Event::Changed,
            () = self.session.move_requested.notified() => {
                self.is_leaving = self.candidates().iter().any(|other| other.node != self.instance.node);
                return Event::Changed;
            }
        }
        if self.keeps(&self.instance) {
            self.upstream.prober.probe(&self.instance).await;
        }
        if self.keeps(&self.instance) {
            self.check_session().await;
        }
        Event::ConnectionLost
    }
}
