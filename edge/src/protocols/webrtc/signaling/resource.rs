//! Handles the requests to session URLs. Any edge serves them, because the sealed [`Handle`] in the URL says where the session is.

use super::Signaling;
use crate::{
    clients::broker::SessionRequest,
    cluster::{
        Cluster,
        srs::{SrsError, SrsSession},
    },
    error::ApiError,
    metrics::Degraded,
    pipeline::upstream::Upstream,
};
use kit::kv::{Cmd, Reply};
use proto::{
    SessionId,
    fleet::Placement,
    handle::Handle,
    internal::{EndedSession, SessionsRequest},
    keys,
    secret::sha256_hex,
    session::{EndReason, Role, Session},
    traffic::Quality,
};
use std::time::Duration;

const DELETED_TTL: Duration = Duration::from_secs(keys::CLOSED_SESSION_TTL_SECONDS);
const ETAG_LEN: usize = 20;

/// The session's quoted entity tag. It is constant, because ICE restarts are not supported.
pub(crate) fn etag(session: &SessionId) -> String {
    format!("\"{:.ETAG_LEN$}\"", sha256_hex(format!("etag {session}").as_bytes()))
}

impl Signaling {
    /// Opens the handle of a running session. A credential is optional, but must be valid if present.
    pub(crate) async fn session(&self, text: &str, credential: Option<&str>) -> Result<Handle, ApiError> {
        let handle = self.open_handle(text)?;
        if let Some(credential) = credential {
            self.broker.admission.check_bystander(credential, &handle.stream)?;
        }
        if self.is_running(&handle).await? { Ok(handle) } else { Err(ApiError::SessionNotFound) }
    }

    /// The session that a handle names, if the requesting client may replace it.
    pub(crate) fn replaced(&self, request: &SessionRequest, text: &str) -> Option<SessionId> {
        let handle = self.open_handle(text).ok()?;
        let matches = handle.role == request.role && handle.stream == request.stream;
        matches.then_some(handle.session)
    }

    /// Ends a session. `stalled_ms` is how long the client's video was frozen.
    pub(crate) async fn delete(&self, handle: &Handle, stalled_ms: Option<u32>) -> Result<(), ApiError> {
        let replica = &self.broker.cluster.replica;
        if let Some(session) = replica.sessions.get(&handle.session) {
            session.traffic.measured(Quality { stalled_ms, ..Quality::default() });
            replica.sessions.report_departure(&session);
        }
        let is_later = |at: &Placement| at.session == handle.session && at.epoch > handle.epoch;
        let failed_over = replica.placements(|all| all.get(&handle.stream).is_some_and(is_later));
        match SrsSession::of(&handle.srs_session, &handle.srs_token) {
            Some(names) if !failed_over => self.delete_at_node(handle, &names).await?,
            Some(_) | None => self.delete_through_control(handle).await,
        }
        tracing::info!(
            session.id = %handle.session, stream.id = %handle.stream, role = handle.role.as_str(), node = %handle.node,
            "session ended by its client"
        );
        Ok(())
    }

    /// Checks the seal only: the session may have ended.
    pub(crate) fn open_handle(&self, text: &str) -> Result<Handle, ApiError> {
        Handle::open(text, &self.broker.cluster.secrets()?.keyring).map_err(|_| ApiError::SessionNotFound)
    }

    async fn delete_at_node(&self, handle: &Handle, names: &SrsSession) -> Result<(), ApiError> {
        let Upstream { cluster, srs, keeper, .. } = &*self.broker.upstream;
        let node = cluster.nodes.get(&handle.node).ok_or(ApiError::NodeUnavailable)?;
        let is_ours = cluster.announce_end(handle.session, EndReason::ClientLeft).await;
        let result = if is_ours { srs.delete(&node.api, &handle.stream, names).await } else { Ok(()) };
        match result {
            // SRS hangs up on a token of its previous instance, whose sessions are gone.
            Ok(()) | Err(SrsError::HungUp) => {
                self.mark_deleted(handle).await;
                result.map_err(|_| ApiError::SessionNotFound)
            }
            Err(error) => {
                keeper.erred(&handle.node, &handle.service, error);
                tracing::warn!(node = %handle.node, session.id = %handle.session, %error, "cannot delete a session at its media node");
                Err(ApiError::NodeUnavailable)
            }
        }
    }

    /// For viewers, standbys, and publishers that have left the node in their handle. control-api informs their edge and node.
    async fn delete_through_control(&self, handle: &Handle) {
        let Cluster { edge, replica, control, .. } = &*self.broker.cluster;
        let is_local_viewer = handle.role == Role::Play && replica.sessions.get(&handle.session).is_some();
        self.mark_deleted(handle).await;
        if !is_local_viewer {
            let closed = vec![EndedSession { id: handle.session, reason: EndReason::ClientLeft, traffic: None }];
            let request = SessionsRequest { edge: edge.clone(), opened: Vec::new(), closed, alive: Vec::new() };
            if let Err(error) = control.sessions(&request).await {
                tracing::warn!(session.id = %handle.session, %error, "cannot report a deleted session");
            }
        }
    }

    /// Writes to Redis too, so that every edge responds with 404 as soon as the client has its response.
    async fn mark_deleted(&self, handle: &Handle) {
        let cluster = &self.broker.cluster;
        let gateway = &self.webrtc.gateway;
        self.broker.mark_ended(handle.session, &handle.stream, handle.role, handle.epoch);
        if let Some(session) = cluster.replica.sessions.get(&handle.session) {
            gateway.cut(&session);
        }
        if cluster.kv.one(Cmd::set(&keys::session_deleted(&handle.session), "1", Some(DELETED_TTL))).await.is_err() {
            cluster.metrics.degraded(Degraded::Session);
        }
    }

    /// Asks Redis first even for a local session, because another edge may just have deleted it.
    async fn is_running(&self, Handle { session: id, node, .. }: &Handle) -> Result<bool, ApiError> {
        let Cluster { kv, replica, control, nodes, metrics, .. } = &*self.broker.cluster;
        if replica.closed(id) {
            return Ok(false);
        }
        let reads = [keys::session_deleted(id), keys::session(id), keys::webrtc_session(id)].map(|key| Cmd::get(&key));
        let replies = kv.run(reads.into()).await;
        if let Ok([deleted, session, description]) = replies.as_deref() {
            if *deleted != Reply::Nil {
                return Ok(false);
            }
            if let Ok(Some(session)) = session.json::<Session>() {
                return Ok(session.closed_at.is_none());
            }
            if *description != Reply::Nil {
                return Ok(true);
            }
        }
        if replica.sessions.get(id).is_some() {
            return Ok(true);
        }
        match control.session(id).await {
            Ok(Some(session)) => Ok(session.closed_at.is_none()),
            // Without Redis, one control-api does not know the sessions of another.
            Ok(None) if replies.is_ok() => Ok(false),
            // Deleting a session that has ended does no harm.
            Ok(None) | Err(_) if nodes.service(node).is_some() => {
                metrics.degraded(Degraded::Session);
                Ok(true)
            }
            Ok(None) | Err(_) => Err(ApiError::Unavailable { dependency: "control-api" }),
        }
    }
}
