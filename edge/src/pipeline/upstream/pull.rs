//! A pull follows the stream's placement. While this edge cannot pull from the node, it subscribes at the publisher's edge.

use super::{
    PullTransport, Target, Upstream,
    failover::{self, Event, Link},
};
use crate::{
    cluster::srs::SrsError,
    pipeline::{
        stream::{Stream, StreamState},
        subscription::{PeerTrack, Subscription},
    },
};
use media::source::{Candidate, Instance, PullRoute, Route, Source};
use proto::{SessionId, fleet::Placement};
use std::{collections::BTreeSet, time::Duration};
use tokio::{sync::watch, time::timeout};
use tokio_util::sync::CancellationToken;

/// The wait before a pull falls back to the publisher's edge.
///
/// A stream whose node has failed for all edges has moved by then, which spares its viewers a second splice.
const FALLBACK_DELAY: Duration = Duration::from_millis(500);
/// A node's proxy sends hooks to a frozen edge for up to this long, and the node then waits 6 s for each.
const HOOK_EJECTION_TIME: Duration = Duration::from_secs(1);
/// A first pull that starts in that time is repeated after this timeout.
const RESCUE_TIMEOUT: Duration = Duration::from_millis(600);
const RESCUE_RETRIES_MAX: usize = 2;

pub(crate) struct Pull<'a, T> {
    upstream: &'a Upstream,
    state: watch::Receiver<StreamState>,
    nodes_changed: watch::Receiver<()>,
    lossy_links: watch::Receiver<BTreeSet<String>>,
    transport: T,
    /// The node that responds, but refused the last attempt.
    refused_by: Option<Instance>,
    /// The connection has closed while another was being made.
    is_lost: bool,
    has_connected: bool,
    /// The publisher when the connection was made, if that is to another edge.
    subscribed_for: Option<SessionId>,
    stop: CancellationToken,
}

fn instance(at: &Placement) -> Instance {
    Instance { node: at.node.clone(), service: at.service.clone() }
}

fn is_replaced(state: &StreamState, publisher: SessionId) -> bool {
    state.stand_in.as_ref().is_some_and(|stand_in| stand_in.replaces == publisher)
}

impl<'a, T: PullTransport> Pull<'a, T> {
    /// Pulls until `stop`.
    pub(crate) async fn run(upstream: &'a Upstream, stream: &Stream, transport: T, stop: CancellationToken) {
        let state = stream.state();
        let nodes_changed = upstream.cluster.nodes.changed.subscribe();
        let mut pull = Self {
            upstream,
            state,
            nodes_changed,
            lossy_links: upstream.cluster.peers.lossy.subscribe(),
            transport,
            refused_by: None,
            is_lost: false,
            has_connected: false,
            subscribed_for: None,
            stop,
        };
        failover::run(Source::pull(), &mut pull).await;
        pull.transport.close().await;
    }

    fn route(&self) -> PullRoute {
        let cluster = &self.upstream.cluster;
        let live = self.state.borrow().live().cloned();
        let Some(at) = live else { return PullRoute::default() };
        let node = Some(instance(&at));
        PullRoute {
            is_down: cluster.nodes.get(&at.node).is_some_and(|node| !node.up) || cluster.is_only_node_lossy(&at),
            has_refused: self.refused_by == node,
            has_edge: T::CAN_SUBSCRIBE && cluster.peers.reaches_publisher(&at),
            is_relayed: T::CAN_SUBSCRIBE && cluster.is_relayed(&at),
            has_stand_in: T::CAN_SUBSCRIBE && self.state.borrow().stand_in.is_some(),
            node,
        }
    }

    async fn connect_to_node(&mut self, at: &Placement, instance: &Instance) -> Result<(), SrsError> {
        let mut retries = if self.has_connected { 0 } else { RESCUE_RETRIES_MAX };
        loop {
            let may_hang = self.upstream.last_rescue.lock().is_some_and(|at| at.elapsed() < HOOK_EJECTION_TIME);
            let limit = if may_hang && retries > 0 { RESCUE_TIMEOUT } else { Duration::MAX };
            let target = Target::for_pull(&self.upstream.cluster, &at.stream, instance, T::PROTOCOL)?;
            if let Ok(result) = timeout(limit, self.transport.connect(target)).await {
                return result;
            }
            retries = retries.saturating_sub(1);
            tracing::info!(stream.id = %at.stream, "repeating a pull whose hook may have reached a frozen edge");
        }
    }

    async fn pull_from_node(&mut self, at: &Placement, instance: &Instance) -> bool {
        let Instance { node, service } = instance;
        let stream = &at.stream;
        let protocol = T::PROTOCOL.as_str();
        let result = self.connect_to_node(at, instance).await;
        match result {
            Ok(()) => tracing::info!(stream.id = %stream, %node, protocol, "pulling from a media node"),
            Err(error) => {
                tracing::warn!(stream.id = %stream, %node, protocol, %error, "cannot pull from a media node");
                self.upstream.keeper.erred(node, service, T::node_error(error));
            }
        }
        self.refused_by = result.is_err().then(|| instance.clone());
        result.is_ok()
    }

    async fn subscribe(&self, at: &Placement) -> std::io::Result<Subscription> {
        let track = PeerTrack::Frames { resume_ms: self.transport.resume_ms(at.session) };
        Subscription::find(&self.upstream.cluster, at, track).await
    }

    async fn pull_from_relay(&mut self, at: &Placement) -> bool {
        match self.subscribe(at).await {
            Ok(subscription) => {
                self.transport.subscribed(subscription);
                true
            }
            Err(error) => {
                tracing::warn!(stream.id = %at.stream, %error, "cannot pull from another region");
                self.transport.cannot_subscribe();
                false
            }
        }
    }

    async fn pull_from_stand_in(&mut self, at: &Placement) -> bool {
        let result = self.subscribe(at).await;
        let log = |error: &std::io::Error| tracing::warn!(stream.id = %at.stream, %error, "cannot pull from the standby's edge");
        result.inspect_err(log).map(|subscription| self.transport.subscribed(subscription)).is_ok()
    }

    async fn pull_from_edge(&mut self, at: &Placement) -> bool {
        // The node may only have been slow, so its connection is read meanwhile.
        let read = async {
            self.transport.lost().await;
            self.is_lost = true;
            std::future::pending::<()>().await;
        };
        timeout(FALLBACK_DELAY, read).await.ok();
        if !self.keeps(&Candidate::Edge(instance(at))) {
            return false;
        }
        match self.subscribe(at).await {
            Ok(subscription) => {
                tracing::warn!(stream.id = %at.stream, node = %at.node, "pulling from the publisher's edge in place of the media node");
                self.upstream.cluster.metrics.nodes.fallback_pulls.inc();
                self.transport.subscribed(subscription);
                true
            }
            Err(error) => {
                tracing::warn!(stream.id = %at.stream, %error, "cannot pull from the publisher's edge");
                false
            }
        }
    }
}

impl<T: PullTransport> Route<Candidate> for Pull<'_, T> {
    fn keeps(&self, candidate: &Candidate) -> bool {
        self.route().keeps(candidate)
    }

    fn candidates(&self) -> Vec<Candidate> {
        self.route().candidates()
    }
}

impl<T: PullTransport> Link<Candidate> for Pull<'_, T> {
    fn is_needed(&self) -> bool {
        !self.stop.is_cancelled()
    }

    async fn connect(&mut self, candidate: &Candidate) -> bool {
        let cluster = &self.upstream.cluster;
        let mut state = self.state.clone();
        let mut lossy_links = self.lossy_links.clone();
        let live = self.state.borrow().live().cloned();
        let Some(at) = live else { return false };
        let node = &match candidate {
            Candidate::Node(node) | Candidate::Edge(node) => node.clone(),
            Candidate::Relay => instance(&at),
        };
        let attempt = async {
            match candidate {
                Candidate::Node(_) => self.pull_from_node(&at, node).await,
                Candidate::Edge(_) if self.route().has_stand_in => self.pull_from_stand_in(&at).await,
                Candidate::Edge(_) => self.pull_from_edge(&at).await,
                Candidate::Relay => self.pull_from_relay(&at).await,
            }
        };
        let becomes_lossy = async { while lossy_links.changed().await.is_ok() && !cluster.is_only_node_lossy(&at) {} };
        let connected = tokio::select! {
            connected = attempt => connected,
            // Retransmissions would stretch the handshake to seconds.
            () = becomes_lossy, if T::CAN_SUBSCRIBE && matches!(candidate, Candidate::Node(_)) => false,
            // A frozen node or edge must not delay the pull from its successor.
            _ = state.wait_for(|state| is_replaced(state, at.session) || state.live().is_some_and(|at| instance(at) != *node)) => false,
        };
        self.is_lost &= !connected;
        self.has_connected |= connected;
        if connected {
            self.subscribed_for = (!matches!(candidate, Candidate::Node(_))).then_some(at.session);
        }
        connected
    }

    async fn next_event(&mut self, connected: bool) -> Event {
        let replaced = self.subscribed_for.take_if(|publisher| is_replaced(&self.state.borrow(), *publisher));
        if std::mem::take(&mut self.is_lost) || replaced.is_some() {
            return Event::ConnectionLost;
        }
        if self.route().is_down {
            self.refused_by = None;
        }
        tokio::select! {
            () = self.transport.lost(), if connected => Event::ConnectionLost,
            Ok(()) = self.state.changed() => Event::Changed,
            Ok(()) = self.nodes_changed.changed() => Event::Changed,
            Ok(()) = self.lossy_links.changed() => Event::Changed,
            () = self.stop.cancelled() => Event::Changed,
        }
    }
}
