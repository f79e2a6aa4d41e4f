//! Opens WHIP and WHEP sessions, from the offer until the gateway expects the client.
//!
//! [`resource`] serves their URLs, and [`handover`] covers clients whose packets reach another edge than their POST did.

mod handover;
mod resource;

pub(crate) use resource::etag;

use super::{
    Webrtc,
    node::{Connection, WebrtcPush},
    publisher,
    viewer::WhepFeed,
};
use crate::{
    clients::{
        broker::{Broker, Grant, SessionRequest, TokenUse},
        sessions::Session,
    },
    cluster::srs::SrsSession,
    error::ApiError,
    pipeline::upstream::Standby,
    protocols::webrtc::gateway::{AnsweredBy, Description, Direction, NodeLink, SidePacket},
};
use proto::{
    SessionId,
    handle::Handle,
    internal::EdgeSession,
    session::{EndReason, Protocol, Role},
    ticket::ufrag_hash,
    wire::sdp::{Kind, Offer},
};
use std::sync::Arc;
use tokio::sync::{mpsc, oneshot};
use tokio_util::sync::CancellationToken;
use tracing::{Instrument as _, Span, field};

/// The response to an offer.
#[derive(Debug)]
pub(crate) struct Opened {
    /// The last segment of the session URL. It is a capability and must not be logged.
    pub(crate) handle: String,
    pub(crate) answer: String,
    pub(crate) session: SessionId,
}

#[derive(Debug, Clone)]
pub(crate) struct Signaling {
    pub(crate) broker: Arc<Broker>,
    pub(crate) webrtc: Webrtc,
}

impl Signaling {
    /// Opens a session. This runs in its own task, which undoes everything if the client has disconnected meanwhile.
    pub(crate) async fn open(&self, request: SessionRequest, offer: Vec<u8>) -> Result<Opened, ApiError> {
        let cluster = &self.broker.cluster;
        let role = request.role;
        if cluster.drain.started.is_cancelled() {
            return Err(ApiError::Leaving);
        }
        let (respond, response) = oneshot::channel();
        let this = self.clone();
        let task = async move {
            let metrics = &this.broker.cluster.metrics;
            let result = Box::pin(this.negotiate(request, &offer)).await;
            let result = result.inspect_err(|error| metrics.admission(role, error.row().code));
            if let Err(Ok((_, session, _token))) = respond.send(result) {
                metrics.edge.abandoned.inc();
                tracing::info!(session.id = %session.id(), "the client disconnected before the answer");
                this.webrtc.gateway.cut(&session);
            }
        };
        cluster.tasks.spawn(task.in_current_span());
        let (opened, _, token) = response.await.unwrap_or(Err(ApiError::Internal))?;
        token.spend();
        Ok(opened)
    }

    async fn negotiate(
        &self,
        request: SessionRequest,
        offer: &[u8],
    ) -> Result<(Opened, Arc<Session>, TokenUse), ApiError> {
        let webrtc = &self.webrtc;
        let offer = self.parse(&request, offer).await?;
        Span::current().record("stream.id", field::display(&request.stream));
        let mut grant = Grant::new(self.broker.clone(), request).await?;
        let pushed = loop {
            Span::current().record("session.id", field::display(grant.record.id));
            if grant.request.role == Role::Play || grant.standby().is_some() {
                break None;
            }
            match webrtc.open_webrtc(&grant.target, Role::Publish, [offer.has_audio(), offer.has_video()]).await {
                Ok(pushed) => break Some(pushed),
                Err(error) => grant = grant.retry(error).await?,
            }
        };
        if pushed.is_some() {
            grant.target.enable_gop_cache(&self.broker.cluster).await;
        }
        let id = grant.record.id;
        let (link, connection) = pushed.unzip();
        let handle = handle(&grant, &offer, connection.as_ref().map(|connection| &connection.names));
        let result = self.answer(grant, &offer, handle, link.as_ref()).await;
        if let (Err(_), Some(connection)) = (&result, &connection) {
            webrtc.unpublish(id, connection, EndReason::ConnectionLost).await;
        }
        result
    }

    /// A bad offer counts against the rate limit like a good one.
    async fn parse(&self, request: &SessionRequest, offer: &[u8]) -> Result<Offer, ApiError> {
        let error = match Offer::inspect(offer, request.role) {
            Ok(offer) if offer.sends_vp8() && !self.broker.upstream.transcoder.is_available() => {
                ApiError::SdpUnsupported(
                    "this server does not convert VP8: offer H264 with packetization-mode=1".into(),
                )
            }
            Ok(offer) => return Ok(offer),
            Err(error) => match error.kind() {
                Kind::Malformed => ApiError::SdpMalformed(error.to_string()),
                Kind::Unusable => ApiError::SdpUnsupported(error.to_string()),
            },
        };
        self.broker.admission.limit(request.role.as_str(), request.client).await?;
        Err(error)
    }

    async fn answer(
        &self,
        grant: Grant,
        offer: &Offer,
        handle: Handle,
        link: Option<&NodeLink>,
    ) -> Result<(Opened, Arc<Session>, TokenUse), ApiError> {
        let gateway = &self.webrtc.gateway;
        let secrets = self.broker.cluster.secrets()?;
        let (answer, sources) =
            gateway.answer(offer, &secrets, &handle.session, &handle.stream).map_err(unanswerable)?;
        let sealed = handle.seal(&secrets.keyring.current, kit::random::bytes()).map_err(unanswerable)?;
        let mut description = gateway.describe(sealed.clone(), &grant.record, offer, &answer, sources, link);
        description.backup = grant.request.backup;
        description.rendition = grant.request.rendition;
        if grant.request.role == Role::Play && grant.request.replaces.is_some() {
            *self.webrtc.upstream.last_rescue.lock() = Some(tokio::time::Instant::now());
        }
        description.audio_track = WhepFeed::resolve(&self.webrtc, &grant.stream, grant.request.audio).await;
        description.bounds = grant.bounds;
        description.resumes = grant.request.replaces.is_some();
        self.share(handle.session, &description, &secrets).await;
        let token = grant.commit();
        let session = self.expect(handle, description, AnsweredBy::ThisEdge).await?;
        Ok((Opened { handle: sealed, answer: answer.text, session: session.id() }, session, token))
    }

    /// Creates the session and makes the gateway expect its client.
    async fn expect(
        &self,
        handle: Handle,
        description: Description,
        answered_by: AnsweredBy,
    ) -> Result<Arc<Session>, ApiError> {
        let Broker { cluster, streams, .. } = &*self.broker;
        let webrtc = &self.webrtc;
        let Handle { session: id, role, stream, node, service, epoch, srs_session, srs_token, .. } = handle;
        let actor = streams.get(&stream)?;
        let secrets = cluster.secrets()?;
        let lost = CancellationToken::new();
        let (side, side_packets) = mpsc::channel(SidePacket::QUEUE_MAX);
        let codec = description.video_codec();
        let (direction, demand) = match role {
            Role::Play => {
                let feed = actor.child::<WhepFeed>(&(webrtc.clone(), description.audio_track));
                (Direction::Play(feed.id), Some(feed.demand))
            }
            Role::Publish => (Direction::Publish { lost: lost.clone(), side }, None),
        };
        // Two ICE checks may both have started an adoption.
        if let Some(session) = cluster.replica.sessions.get(&id) {
            return Ok(session);
        }
        let Description { client, asked_ms: opened_ms, backup, .. } = description;
        let protocol = Protocol::Webrtc;
        let credential = description.credential.clone();
        let tracks = description.media();
        let record =
            EdgeSession { id, stream: stream.clone(), protocol, node, service, epoch, client, credential, opened_ms };
        let lease = self.broker.lease(&actor, record, role, description.bounds, demand);
        let session = lease.session.clone();
        webrtc.gateway.expect(lease, &secrets, description, answered_by, direction);
        if role == Role::Publish {
            let own = webrtc.clone();
            let owner = actor.clone();
            let publisher = session.clone();
            actor.spawn(move || publisher::run(own, owner, publisher, codec, side_packets));
            let instance = session.first_node();
            let names = SrsSession::of(&srs_session, &srs_token);
            let connection = names.map(|names| Connection { instance, stream, names, lost });
            let standby = connection.is_none().then_some(Standby { backup });
            let push = WebrtcPush { webrtc: webrtc.clone(), session: session.clone(), tracks, connection };
            let started = self.broker.publisher(actor, session.clone(), standby).start(push).await;
            started.inspect_err(|_| webrtc.gateway.cut(&session))?;
        }
        Ok(session)
    }
}

/// `names` are those of a publisher's session at its node.
fn handle(grant: &Grant, offer: &Offer, names: Option<&SrsSession>) -> Handle {
    let EdgeSession { id: session, stream, node, service, epoch, .. } = grant.record.clone();
    let (srs_session, srs_token) = names.map(|names| (names.name.clone(), names.token.clone())).unwrap_or_default();
    let role = grant.request.role;
    let client_ufrag_hash = ufrag_hash(offer.ufrag());
    Handle { session, role, stream, node, service, epoch, client_ufrag_hash, srs_session, srs_token }
}

fn unanswerable(error: impl std::fmt::Display) -> ApiError {
    tracing::error!(%error, "cannot answer a WebRTC offer");
    ApiError::Internal
}
