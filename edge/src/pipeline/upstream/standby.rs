//! A standby encoder renews its lease, watches the publisher on air, and takes over when that fails (docs/reconnect.md).
//!
//! control-api's response to a renewal tells the standby when to take over. If it can, it first stands in for the
//! publisher, and announces that to all edges. It then claims the stream and publishes it at a node.

use super::{Claim, Transport, heartbeat, publisher::Task, push::Push};
use crate::{
    cluster::Cluster,
    error::ApiError,
    pipeline::stream::{Phase, StandIn},
};
use kit::kv::Cmd;
use media::{
    MediaTime,
    source::{Failure, Silence},
};
use proto::{
    NodeId, SessionId,
    fleet::Placement,
    internal::{EdgeSession, ReserveRequest, STANDBY_INTERVAL, StandbyAnswer, StandbyRequest, StandbyState},
    keys,
    session::Protocol,
};
use std::{
    sync::{Arc, atomic::Ordering},
    time::Duration,
};
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

/// Edges post a [`StandIn`] here.
pub(crate) const STAND_IN_PATH: &str = "/internal/v1/stand-ins";
const ANNOUNCE_INTERVAL: Duration = Duration::from_secs(1);
/// The wait between announcing a stand-in and claiming the stream. Pulls leave the node in this time, and so miss the
/// replay that it gets.
const ANNOUNCE_DELAY: Duration = Duration::from_millis(150);
/// After this long, a takeover also asks a second control-api, because the first may have failed together with the
/// publisher's edge.
const HEDGE_DELAY: Duration = Duration::from_millis(200);

type Announcement = watch::Sender<Option<Arc<StandIn>>>;

/// What the monitor knows about the publisher on air, copied out of its lock.
struct Observation {
    publisher: SessionId,
    failure: Option<Failure>,
    /// The result of [`media::source::Monitor::last_common`].
    common: Option<MediaTime>,
}

/// A publisher that was admitted while another encoder is on air.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Standby {
    /// False for a primary encoder that has returned after a takeover.
    pub(crate) backup: bool,
}

impl Standby {
    pub(crate) fn request(self, cluster: &Cluster, record: &EdgeSession, state: StandbyState) -> StandbyRequest {
        let EdgeSession { id, stream, protocol, credential, client, .. } = record.clone();
        let edge = cluster.edge.clone();
        StandbyRequest {
            stream,
            session: id,
            edge,
            protocol,
            credential,
            client,
            backup: self.backup,
            state,
            twin: false,
            stalled: None,
        }
    }
}

impl Task {
    /// Returns when the publisher is on air or its session has ended.
    pub(super) async fn stand_by(&self, standby: Standby, push: &mut Push<'_, impl Transport>) {
        let verdict_changed = Notify::new();
        let stand_in = Announcement::default();
        // With a copy of the HLS window, it can continue the playlist and the recording of an edge that is gone.
        let _demands =
            if self.session.record.protocol == Protocol::Webrtc { None } else { Some((self.on_air)(&self.stream)) };
        tokio::select! {
            biased;
            () = heartbeat::watch(&self.upstream, &self.stream, &self.session, &verdict_changed) => {}
            () = self.hold_lease(standby, push, &verdict_changed, &stand_in) => {}
            () = self.announce(&stand_in) => {}
        }
        *self.session.redundancy.monitor.lock() = None;
    }

    async fn hold_lease(
        &self,
        standby: Standby,
        push: &mut Push<'_, impl Transport>,
        verdict_changed: &Notify,
        stand_in: &Announcement,
    ) {
        let EdgeSession { id, stream, .. } = &self.session.record;
        let mut changed = self.stream.encoders_changed();
        let mut failed = None;
        while !self.session.ended.is_cancelled() {
            let state = if self.silence.borrow().is_receiving() { StandbyState::Ready } else { StandbyState::Silent };
            let interval = if self.awaits_client() { Silence::SAMPLE_INTERVAL } else { STANDBY_INTERVAL };
            // A stand-in does not go back if the publisher recovers.
            let replaced = stand_in.borrow().as_ref().map(|stand_in| stand_in.replaces);
            let answer = tokio::select! {
                biased;
                () = verdict_changed.notified() => continue,
                answer = self.renew(standby, state, replaced.or_else(|| self.stalled())) => answer,
            };
            // control-api does not know the tokens of other issuers, and may be down.
            if self.session.bounds.expires_at.is_some_and(|at| at <= kit::clock::unix()) {
                tracing::info!(session.id = %id, stream.id = %stream, "the token of a standby encoder has expired");
                self.upstream.cluster.replica.learn_closed(*id);
                break;
            }
            match answer {
                StandbyAnswer::End => return self.upstream.cluster.replica.learn_closed(*id),
                StandbyAnswer::TakeOver { replaces } if replaced.is_some() || self.accepts_takeover(replaces) => {
                    if replaced.is_none()
                        && let Some(started) = self.stand_in(&mut push.transport).await
                    {
                        stand_in.send_replace(Some(started));
                        sleep(ANNOUNCE_DELAY).await;
                        // The broadcast may have been ended meanwhile, or the credential revoked.
                        continue;
                    }
                    let Err(error) = self.take_over(standby, replaces, &mut failed, push).await else {
                        return tracing::info!(session.id = %id, stream.id = %stream, "standby encoder took over");
                    };
                    tracing::warn!(session.id = %id, stream.id = %stream, %error, "standby encoder cannot take over");
                    // The attempt causes events itself, which must not trigger the next one at once.
                    changed.mark_unchanged();
                }
                StandbyAnswer::TakeOver { .. } | StandbyAnswer::Wait => {}
            }
            tokio::select! {
                () = sleep(interval) => {}
                () = verdict_changed.notified() => {}
                Ok(()) = changed.changed() => {}
                () = self.session.ended.cancelled() => {}
            }
        }
        self.renew(standby, StandbyState::Closed, None).await;
    }

    /// Whether the monitor agrees to a takeover, or there is none. `replaces` is `None` if the publisher has left.
    fn accepts_takeover(&self, replaces: Option<SessionId>) -> bool {
        let has_publisher_left = replaces.is_none();
        let verdict = self.session.redundancy.with_monitor(|monitor| monitor.accepts_takeover(has_publisher_left));
        verdict.unwrap_or(true)
    }

    /// The publisher on air, if the monitor has found that it fails.
    fn stalled(&self) -> Option<SessionId> {
        let watched = self.session.redundancy.monitor.lock();
        let (at, monitor) = watched.as_ref()?;
        monitor.failure().map(|_| at.session)
    }

    fn observe(&self) -> Option<Observation> {
        let watched = self.session.redundancy.monitor.lock();
        let (at, monitor) = watched.as_ref()?;
        Some(Observation { publisher: at.session, failure: monitor.failure(), common: monitor.last_common() })
    }

    /// Starts to supply the stream without a node. A twin always does so. A separate backup does only if the
    /// publisher's edge has failed, which may also delay the node's hooks.
    async fn stand_in(&self, transport: &mut impl Transport) -> Option<Arc<StandIn>> {
        let Observation { publisher: replaces, failure, common } = self.observe()?;
        let state = self.stream.state().borrow().clone();
        let is_wanted = state.phase != Phase::Ended && (failure.is_some() || common.is_some());
        let at = state.placement?;
        if !is_wanted || at.session != replaces {
            return None;
        }
        let EdgeSession { id, protocol, .. } = &self.session.record;
        let edge = Some(self.upstream.cluster.edge.clone());
        let has_other_edge_failed = failure == Some(Failure::Edge) && at.edge != edge;
        let lost = if has_other_edge_failed { at.edge.clone() } else { None };
        let placement =
            Placement { session: *id, protocol: *protocol, epoch: at.epoch + 1, edge, ..Placement::clone(&at) };
        let stand_in = Arc::new(StandIn { placement, replaces, lost });
        tracing::info!(session.id = %id, stream.id = %at.stream, ?failure, twin = common.is_some(), "standby encoder is taking over");
        let has_started = transport.stand_in(stand_in.clone(), common).await;
        has_started.then_some(stand_in)
    }

    /// Tells all edges while this publisher stands in. Never returns.
    async fn announce(&self, stand_in: &Announcement) {
        let cluster = &self.upstream.cluster;
        let id = self.session.id();
        let started = stand_in.subscribe().wait_for(Option::is_some).await.ok().and_then(|started| started.clone());
        while let Some(stand_in) = started.as_ref()
            && !self.session.ended.is_cancelled()
        {
            self.stream.stand_in(stand_in.clone());
            for peer in cluster.peers.filter(|_| true) {
                let request = cluster.peers.post(&peer, STAND_IN_PATH).json(&**stand_in).timeout(ANNOUNCE_INTERVAL);
                tokio::spawn(async move {
                    if let Err(error) = request.send().await.and_then(reqwest::Response::error_for_status) {
                        tracing::debug!(session.id = %id, peer = %peer.id, %error, "cannot announce a takeover");
                    }
                });
            }
            sleep(ANNOUNCE_INTERVAL).await;
            let on_air = self.stream.state().borrow().live().map(|at| at.session);
            // A third publisher has won the claim.
            if on_air.is_some_and(|session| session != id && session != stand_in.replaces) {
                cluster.replica.learn_closed(id);
            }
        }
        std::future::pending().await
    }

    /// A WHIP client without media may have connected to another edge, which then holds the lease.
    fn awaits_client(&self) -> bool {
        self.session.record.protocol == Protocol::Webrtc && !self.silence.borrow().has_started()
    }

    async fn renew(&self, standby: Standby, state: StandbyState, stalled: Option<SessionId>) -> StandbyAnswer {
        let cluster = &self.upstream.cluster;
        let record = &self.session.record;
        if self.awaits_client() {
            return StandbyAnswer::Wait;
        }
        if record.protocol == Protocol::Webrtc {
            // control-api lists no session for a standby, so other edges serve its URL by this key.
            let ttl = if state == StandbyState::Closed { 0 } else { keys::DESCRIPTION_TTL_SECONDS };
            let key = keys::webrtc_session(&record.id);
            let expire = Cmd::expire(&key, Duration::from_secs(ttl));
            if let Err(error) = cluster.kv.one(expire).await {
                tracing::debug!(session.id = %record.id, %error, "cannot renew a standby's session URL");
            }
        }
        let twin = self.session.redundancy.with_monitor(|monitor| monitor.is_twin()) == Some(true);
        let request = StandbyRequest { twin, stalled, ..standby.request(cluster, record, state) };
        let hedge = async {
            sleep(HEDGE_DELAY).await;
            cluster.control.passed_over();
            cluster.control.standby(&request).await
        };
        let result = tokio::select! {
            result = cluster.control.standby(&request) => result,
            Ok(answer) = Box::pin(hedge), if stalled.is_some() => Ok(answer),
        };
        result.unwrap_or_else(|error| {
            tracing::debug!(session.id = %record.id, %error, "cannot renew a standby lease");
            StandbyAnswer::Wait
        })
    }

    /// `failed` is the node that did not accept the previous attempt.
    async fn take_over(
        &self,
        standby: Standby,
        replaces: Option<SessionId>,
        failed: &mut Option<NodeId>,
        push: &mut Push<'_, impl Transport>,
    ) -> Result<(), ApiError> {
        let cluster = &self.upstream.cluster;
        let record = self.session.record.clone();
        let request = ReserveRequest {
            region: None,
            stream: record.stream,
            session: record.id,
            edge: cluster.edge.clone(),
            nodes: Vec::new(),
            protocol: record.protocol,
            credential: record.credential,
            client: Some(record.client),
            takeover: false,
            backup: standby.backup,
            replaces,
        };
        let claim = Claim::reserve(cluster, request, failed.as_slice()).await?;
        // Only control-api can remove the previous publisher from its node.
        if claim.is_provisional() && replaces.is_some() {
            return Err(ApiError::Unavailable { dependency: "control-api" });
        }
        if let Err(error) = push.publish(&claim.instance(), claim.placement.epoch).await {
            *failed = Some(claim.placement.node.clone());
            claim.release(error).await;
            return Err(error.into());
        }
        claim.go_live(&self.upstream);
        claim.confirm();
        self.session.standby.store(false, Ordering::Relaxed);
        Ok(())
    }
}
