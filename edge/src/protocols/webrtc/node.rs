//! Pushes to media nodes by WHIP, and pulls from them by WHEP. The signaling happens here; the gateway's threads carry the media.
//!
//! [`WebrtcPush`] and [`WebrtcPull`] are the transports that failover drives. A pull also keeps a spare connection to the
//! node that would have the stream next.

mod cold_start;

use super::Webrtc;
use crate::{
    clients::sessions::Session,
    cluster::{
        nodes::{
            NodeAddress, {self},
        },
        srs::{OpenAt, SrsError, SrsSession},
    },
    pipeline::upstream::{PullTransport, Target, Transport, Upstream},
    protocols::webrtc::gateway::{FeedId, NodeLink},
};
use media::source::Instance;
use proto::{
    SessionId, StreamId, ice,
    session::{EndReason, Protocol, Role},
    srs::PULL_ADDRESS,
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::time::{Instant, sleep_until};
use tokio_util::sync::CancellationToken;
use tracing::Instrument as _;

const UFRAG_LEN: usize = 8;
const RESOLVE_TIMEOUT: Duration = Duration::from_secs(2);
const SRS_WEBRTC_PORT: u16 = 8000;
/// A pull that has lasted this long opens a spare connection to the node that would have the stream next.
const SPARE_DELAY: Duration = Duration::from_secs(1);
/// The same after a failover, when the remaining nodes are busy with the streams that move.
const MOVED_SPARE_DELAY: Duration = Duration::from_secs(10);
const SPARE_CHECK_INTERVAL: Duration = Duration::from_secs(5);
/// On a node that needs priming, the first spare is only the primer of a second one, which follows after this time.
const SPARE_PRIMING_DELAY: Duration = Duration::from_secs(1);
/// An edge with more pulls than this opens no spares.
const SPARES_MAX: usize = 500;

/// A WebRTC session at a node.
pub(crate) struct Connection {
    pub(crate) instance: Instance,
    pub(crate) stream: StreamId,
    pub(crate) names: SrsSession,
    /// Cancelled by the gateway when the connection is lost, or here to make the gateway close it.
    pub(crate) lost: CancellationToken,
}

impl Webrtc {
    /// Opens a session with audio, video or both. The link is for the gateway.
    pub(crate) async fn open_webrtc(
        &self,
        target: &Target,
        role: Role,
        tracks: [bool; 2],
    ) -> Result<(NodeLink, Connection), SrsError> {
        let Target { instance: Instance { node, service }, address, stream, ticket, .. } = target;
        target.prime().await;
        let socket = webrtc_address(address).await?;
        let ufrag = ice::ufrag(&target.session);
        let own_ufrag = kit::random::letters(UFRAG_LEN);
        let (offer, sources) = self.gateway.node_offer(role, &own_ufrag, tracks);
        let secrets = self.upstream.cluster.replica.secrets().ok_or(SrsError::Unreachable)?;
        let password = ice::password(&secrets.keyring.current, &ufrag);
        let client = match target.client {
            Some(client) => client.to_string(),
            None => PULL_ADDRESS.to_owned(),
        };
        let within = target.deadline.saturating_duration_since(Instant::now());
        let at = OpenAt { stream, role, ticket, client: &client, within };
        let request = self.upstream.srs.open(&address.api, (&ufrag, &password), &offer, at);
        let span = tracing::info_span!("srs.post", %node, role = role.as_str());
        let accepted = request.instrument(span).await?;
        self.upstream.cluster.nodes.fine(node, service);
        let link = self.gateway.link((node.clone(), service.clone()), socket, &own_ufrag, &accepted, sources);
        let lost = match &link {
            Ok(link) => link.lost.clone(),
            Err(_) => CancellationToken::new(),
        };
        let connection =
            Connection { instance: target.instance.clone(), stream: stream.clone(), names: accepted.session, lost };
        let error = match link {
            Ok(link) if connection.names.server_ufrag() == ufrag => return Ok((link, connection)),
            Ok(_) => SrsError::NameTaken,
            Err(error) => {
                tracing::error!(%node, %error, "a media node's SDP answer is unusable");
                SrsError::BadAnswer("no usable description")
            }
        };
        match role {
            Role::Publish => self.unpublish(target.session, &connection, EndReason::ConnectionLost).await,
            Role::Play => self.delete(&connection).await,
        }
        Err(error)
    }

    /// Ends a publisher's session at its node, unless another party does.
    pub(crate) async fn unpublish(&self, session: SessionId, connection: &Connection, reason: EndReason) {
        if self.upstream.cluster.announce_end(session, reason).await {
            self.delete(connection).await;
        }
    }

    async fn delete(&self, Connection { instance, stream, names, .. }: &Connection) {
        // A frozen node would execute the request when it thaws, together with control-api's kick, and crash.
        let Some(node) = self.upstream.cluster.nodes.get(&instance.node).filter(|node| node.up) else { return };
        if let Err(error) = self.upstream.srs.delete(&node.api, stream, names).await {
            tracing::debug!(node = %node.id, %error, "cannot delete a session at a media node; it will time out");
        }
    }
}

async fn webrtc_address(node: &NodeAddress) -> Result<SocketAddr, SrsError> {
    let endpoint = match &node.at.rtc {
        Some(endpoint) => endpoint.clone(),
        None => {
            let host = node.api.host_str().ok_or(SrsError::Unreachable)?;
            format!("{host}:{SRS_WEBRTC_PORT}")
        }
    };
    nodes::resolve(&endpoint, RESOLVE_TIMEOUT).await.map_err(|error| {
        tracing::warn!(node = %node.id, %error, "cannot resolve a media node's WebRTC address");
        SrsError::Unreachable
    })
}

pub(crate) struct WebrtcPush {
    pub(crate) webrtc: Webrtc,
    pub(crate) session: Arc<Session>,
    /// Whether the publisher sends audio, and video.
    pub(crate) tracks: [bool; 2],
    /// `None` while the publisher is on standby.
    pub(crate) connection: Option<Connection>,
}

impl Transport for WebrtcPush {
    const PROTOCOL: Protocol = Protocol::Webrtc;

    /// control-api ends the session at the previous node.
    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        let (link, connection) = self.webrtc.open_webrtc(&target, Role::Publish, self.tracks).await?;
        self.webrtc.gateway.upload(&self.session, link);
        self.connection = Some(connection);
        Ok(())
    }

    async fn lost(&mut self) {
        if let Some(connection) = &self.connection {
            connection.lost.cancelled().await;
        }
    }

    async fn close(&mut self) {
        match (&self.connection, self.session.disconnected.get()) {
            (Some(connection), Some(reason)) => self.webrtc.unpublish(self.session.id(), connection, *reason).await,
            _ => self.webrtc.gateway.cut(&self.session),
        }
    }
}

/// Fills the feed of a WHIP publisher's WHEP viewers.
pub(crate) struct WebrtcPull {
    webrtc: Webrtc,
    feed: FeedId,
    connection: Option<Connection>,
    /// SRS has no GOP cache for WebRTC, so only a connection that is already open gets the first frames after a failover.
    spare: Option<Connection>,
    spare_is_primer: bool,
    spare_check_at: Instant,
}

impl WebrtcPull {
    pub(crate) fn new(webrtc: Webrtc, feed: FeedId) -> Self {
        Self { webrtc, feed, connection: None, spare: None, spare_is_primer: false, spare_check_at: Instant::now() }
    }

    async fn open(&self, target: &Target) -> Result<Connection, SrsError> {
        let (link, connection) = self.webrtc.open_webrtc(target, Role::Play, [true; 2]).await?;
        self.webrtc.gateway.pull(self.feed, link);
        Ok(connection)
    }

    fn release(webrtc: &Webrtc, connection: Option<Connection>) {
        let Some(connection) = connection else { return };
        if connection.lost.is_cancelled() {
            return;
        }
        connection.lost.cancel();
        let owned = webrtc.clone();
        webrtc.upstream.cluster.clean_up(async move { owned.delete(&connection).await });
    }

    fn has_spare_at(&self, instance: &Instance) -> bool {
        self.spare.as_ref().is_some_and(|spare| spare.instance == *instance && !spare.lost.is_cancelled())
    }

    async fn check_spare(&mut self) -> Result<(), SrsError> {
        let Some(Connection { stream, instance, .. }) = &self.connection else { return Ok(()) };
        let Upstream { cluster, keeper, .. } = &*self.webrtc.upstream;
        let gateway = &self.webrtc.gateway;
        let successor = cluster.nodes.look(|table| table.successor(stream, &instance.node));
        let has_spare = successor.as_ref().is_some_and(|successor| self.has_spare_at(successor));
        if has_spare && !self.spare_is_primer {
            return Ok(());
        }
        if !has_spare {
            Self::release(&self.webrtc, self.spare.take());
        }
        if let Some(next) = successor
            && gateway.pulls() <= SPARES_MAX
        {
            let target = Target::for_pull(cluster, stream, &next, Self::PROTOCOL)?;
            let opened = match self.open(&target).await {
                Ok(opened) => opened,
                Err(error) => {
                    keeper.erred(&next.node, &next.service, error);
                    return Err(error);
                }
            };
            let previous = self.spare.replace(opened);
            Self::release(&self.webrtc, previous);
            self.spare_is_primer = target.address.needs_priming && !has_spare;
            if self.spare_is_primer {
                self.spare_check_at = Instant::now() + SPARE_PRIMING_DELAY;
            }
        }
        Ok(())
    }
}

impl PullTransport for WebrtcPull {}

impl Transport for WebrtcPull {
    const PROTOCOL: Protocol = Protocol::Webrtc;

    async fn connect(&mut self, target: Target) -> Result<(), SrsError> {
        if self.connection.is_none() {
            let Target { stream, instance, .. } = target.clone();
            actix::spawn(cold_start::run(self.webrtc.clone(), stream, instance, self.feed));
        }
        let has_moved = self.connection.as_ref().is_some_and(|previous| previous.instance != target.instance);
        let next =
            if self.has_spare_at(&target.instance) { self.spare.take() } else { Some(self.open(&target).await?) };
        let previous = std::mem::replace(&mut self.connection, next);
        Self::release(&self.webrtc, previous);
        let delay = if has_moved { MOVED_SPARE_DELAY } else { SPARE_DELAY };
        self.spare_check_at = Instant::now() + delay;
        Ok(())
    }

    async fn lost(&mut self) {
        let Some(connection) = &self.connection else { return };
        let lost = connection.lost.clone();
        let keep_spare = async {
            loop {
                sleep_until(self.spare_check_at).await;
                self.spare_check_at = Instant::now() + SPARE_CHECK_INTERVAL;
                if let Err(error) = self.check_spare().await {
                    tracing::debug!(%error, "cannot open a spare pull");
                }
            }
        };
        lost.run_until_cancelled(keep_spare).await;
    }

    async fn close(&mut self) {
        Self::release(&self.webrtc, self.connection.take());
        Self::release(&self.webrtc, self.spare.take());
    }
}
