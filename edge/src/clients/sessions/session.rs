//! A [`Session`] is a row of the session table, and a [`Lease`] is the guard through which a connection holds it.

use super::{
    Sessions,
    cues::Inbox,
    hls::Polling,
    outbox::Reporting,
    probe::Probe,
    redundancy::Redundancy,
    traffic::{Activity, Traffic},
    usage::Metered,
};
use media::source::Instance;
use proto::{
    SessionId,
    api::HealthReport,
    internal::EdgeSession,
    limits::SeatClaim,
    session::{EndReason, Protocol, Role},
    traffic::Sample,
};
use std::{
    any::Any,
    net::IpAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::Notify;
use tokio_util::sync::CancellationToken;

/// The limits of an admission.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub struct Bounds {
    /// When its token expires, in Unix seconds.
    pub expires_at: Option<u64>,
    /// The only address that its token is valid for.
    pub client: Option<IpAddr>,
    /// The viewer gets no media that was received earlier, in Unix milliseconds.
    pub not_before_ms: u64,
    pub seat: SeatClaim,
}

pub struct Session {
    /// The session as it was admitted. A failover does not change its node and epoch here.
    pub(crate) record: EdgeSession,
    pub(crate) role: Role,
    pub(crate) bounds: Bounds,
    /// Cancelled when the session has ended for any reason. Its media must stop at once.
    pub ended: CancellationToken,
    /// Set if its own connection ended the session. Otherwise whoever ended it also closes it at the media node.
    pub(crate) disconnected: OnceLock<EndReason>,
    pub(crate) traffic: Traffic,
    pub(crate) probe: Probe,
    pub(crate) cues: OnceLock<Box<Inbox>>,
    pub(crate) activity: Activity,
    /// A publisher that is held ready and not pushed to a node.
    pub(crate) standby: AtomicBool,
    pub(crate) redundancy: Redundancy,
    /// A new RTMP pull needs a keyframe from this publisher. Only WHIP can request one.
    pub(crate) pull_opened: Notify,
    /// A drill wants this publisher's stream on another node.
    pub(crate) move_requested: Notify,
    pub(crate) polling: Polling,
    pub(super) reporting: Reporting,
    pub(super) metered: Metered,
    /// State that only the session's protocol understands, such as the thread that has its ICE connection.
    pub(crate) transport: OnceLock<Box<dyn Any + Send + Sync>>,
}

proto::debug_fields!(Session { role, traffic });

impl Session {
    pub(crate) fn new(record: EdgeSession, role: Role) -> Self {
        Self {
            record,
            role,
            bounds: Bounds::default(),
            ended: CancellationToken::new(),
            disconnected: OnceLock::new(),
            traffic: Traffic::default(),
            probe: Probe::default(),
            cues: OnceLock::new(),
            activity: Activity::default(),
            standby: AtomicBool::new(false),
            redundancy: Redundancy::default(),
            pull_opened: Notify::new(),
            move_requested: Notify::new(),
            polling: Polling::default(),
            reporting: Reporting::default(),
            metered: Metered::default(),
            transport: OnceLock::new(),
        }
    }

    pub const fn id(&self) -> SessionId {
        self.record.id
    }

    pub(crate) fn is_hls(&self) -> bool {
        self.record.protocol == Protocol::Hls
    }

    pub(crate) fn is_publisher(&self) -> bool {
        self.role == Role::Publish
    }

    /// Whether this is a viewer that has not ended. A WebRTC viewer counts once it has connected to this edge.
    pub(crate) fn is_watching(&self) -> bool {
        !self.is_publisher()
            && !self.ended.is_cancelled()
            && (self.record.protocol != Protocol::Webrtc || self.is_owned())
    }

    pub(crate) fn is_on_air(&self) -> bool {
        self.is_publisher() && !self.standby.load(Ordering::Relaxed)
    }

    /// False for a WHIP publisher until its first frame, because it may connect to another edge than the one that answered it.
    pub(crate) fn is_connected(&self) -> bool {
        self.record.protocol != Protocol::Webrtc || self.probe.is_started()
    }

    /// Returns when [`Self::is_connected`].
    pub(crate) async fn connected(&self) {
        let started = self.probe.on_start.notified();
        if !self.is_connected() {
            started.await;
        }
    }

    pub(crate) fn first_node(&self) -> Instance {
        Instance { node: self.record.node.clone(), service: self.record.service.clone() }
    }

    /// The time since the client's request.
    pub(crate) fn age(&self) -> Duration {
        Duration::from_millis(kit::clock::unix_ms().saturating_sub(self.record.opened_ms))
    }

    /// The health of a publisher that is on air and has been inspected.
    pub(crate) fn health(&self) -> Option<HealthReport> {
        if !self.probe.is_started() || self.standby.load(Ordering::Relaxed) {
            return None;
        }
        let (health, media) = self.probe.assess()?;
        Some(HealthReport { session: self.id(), health, media })
    }
}

type OnEnd = Box<dyn FnOnce(&Session, EndReason) + Send + Sync>;

/// Keeps a session in the table. Dropping it ends the session.
#[must_use = "dropping a lease ends its session"]
pub struct Lease {
    pub session: Arc<Session>,
    /// Why the connection ends. It counts as lost unless the holder knows better.
    pub(crate) end_reason: EndReason,
    sessions: Sessions,
    on_end: Option<OnEnd>,
}

proto::debug_fields!(Lease { session });

impl Lease {
    pub(crate) fn new(sessions: &Sessions, session: Arc<Session>, on_end: OnEnd) -> Self {
        let session = sessions.insert(session);
        let end_reason = EndReason::ConnectionLost;
        Self { session, end_reason, sessions: sessions.clone(), on_end: Some(on_end) }
    }

    pub fn count_sent(&self, bytes: u64) {
        self.session.traffic.sent(bytes);
    }

    /// Removes the session from this edge only, because its client may have connected to another.
    pub(crate) fn detach(mut self) {
        self.on_end = None;
    }
}

impl Drop for Lease {
    fn drop(&mut self) {
        let Session { record, role, traffic, ended, .. } = &*self.session;
        if let Some(on_end) = self.on_end.take() {
            let Sample { received, sent, .. } = traffic.sample(0);
            tracing::info!(
                session.id = %record.id, stream.id = %record.stream, role = role.as_str(),
                protocol = record.protocol.as_str(), received, sent, "session over"
            );
            on_end(&self.session, self.end_reason);
        }
        ended.cancel();
        self.sessions.remove(&self.session);
    }
}
