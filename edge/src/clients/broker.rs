//! Turns a client's request into a session, in the same way for every protocol with a connection.
//!
//! [`Broker::grant`] checks the credential, and locates the stream for a viewer or reserves it for a publisher. The protocol's listener then does
//! its own handshakes and converts the [`Grant`] into a [`Lease`].

mod grant;
mod place;

pub use crate::pipeline::upstream::{Target, Transport};
pub use grant::Grant;

pub(crate) use grant::{Permit, TokenUse};

use crate::{
    clients::{
        admit::Admission,
        sessions::{Bounds, Lease, Session},
    },
    cluster::Cluster,
    error::ApiError,
    pipeline::{
        stream::{Demand, Stream, Streams, Update},
        upstream::{OnAir, Publisher, Standby, Upstream},
    },
};
use media::AudioChoice;
use proto::{
    SessionId, StreamId,
    api::Rendition,
    internal::{EdgeSession, EndedSession},
    session::{EndReason, Protocol, Role},
};
use std::{net::IpAddr, sync::Arc, time::Duration};

#[derive(Clone)]
pub struct SessionRequest {
    pub role: Role,
    pub protocol: Protocol,
    pub stream: StreamId,
    /// A token or stream key.
    pub credential: Option<String>,
    /// The client's address according to trusted proxies.
    pub client: IpAddr,
    /// `takeover=1`: replace the current publisher.
    pub takeover: bool,
    /// `backup=1`: wait on standby while another publisher is on air.
    pub backup: bool,
    /// `defer=1`: a WHIP publisher goes live with its first media instead of its offer.
    pub defer: bool,
    /// The previous session of the same publisher or viewer, which this one replaces.
    pub replaces: Option<SessionId>,
    /// `rendition=`: a WHEP viewer gets this one instead of adapting.
    pub rendition: Option<Rendition>,
    /// `audio=`: the track that a viewer hears.
    pub audio: AudioChoice,
    /// `video=original`: an RTMP or HTTP-FLV viewer takes other codecs than H.264.
    pub original: bool,
    /// The client's parameters, joined by `&`. They may include its credential.
    pub query: String,
    /// The page that made the request, by its own account.
    pub page: Option<String>,
    /// The callback has already approved this connection.
    pub is_approved: bool,
}

proto::debug_fields!(SessionRequest { role, protocol, stream });

impl SessionRequest {
    pub const fn new(
        role: Role,
        protocol: Protocol,
        stream: StreamId,
        credential: Option<String>,
        client: IpAddr,
    ) -> Self {
        Self {
            role,
            protocol,
            stream,
            credential,
            client,
            takeover: false,
            backup: false,
            defer: false,
            replaces: None,
            rendition: None,
            audio: AudioChoice::MAIN,
            original: false,
            query: String::new(),
            page: None,
            is_approved: false,
        }
    }

    /// Reads the query parameters that choose tracks. Other values are ignored, because clients of other servers use the same names.
    pub(crate) fn with_tracks(self, param: impl Fn(&str) -> Option<String>) -> Self {
        let audio = param("audio").and_then(|text| AudioChoice::parse(&text)).unwrap_or(AudioChoice::MAIN);
        Self { audio, original: param("video").is_some_and(|video| video == "original"), ..self }
    }
}

pub struct Broker {
    pub cluster: Arc<Cluster>,
    pub admission: Admission,
    pub(crate) streams: Arc<Streams>,
    pub(crate) upstream: Arc<Upstream>,
    pub(crate) on_air: OnAir,
}

proto::debug_fields!(Broker { cluster });

impl Broker {
    /// Admits a client.
    pub async fn grant(self: &Arc<Self>, request: SessionRequest) -> Result<Grant, ApiError> {
        self.run(request.role, Grant::new(self.clone(), request)).await
    }

    /// Admits a source. A draining edge does too, until another one has taken it over.
    pub(crate) async fn grant_source(self: &Arc<Self>, request: SessionRequest) -> Result<Grant, ApiError> {
        let permit = Permit::for_source(self.clone(), request);
        self.cluster.tasks.spawn(permit.place()).await.unwrap_or(Err(ApiError::Internal))
    }

    /// The first half of [`Self::grant`], for a client that has yet to prove something.
    pub(crate) async fn permit(self: &Arc<Self>, request: SessionRequest) -> Result<Permit, ApiError> {
        self.run(request.role, Permit::new(self.clone(), request)).await
    }

    /// The second half.
    pub(crate) async fn place(&self, permit: Permit) -> Result<Grant, ApiError> {
        self.run(permit.request.role, permit.place()).await
    }

    /// Runs a step of an admission in its own task, so a client that disconnects meanwhile leaves no reservation behind.
    async fn run<T: Send + 'static>(
        &self,
        role: Role,
        step: impl Future<Output = Result<T, ApiError>> + Send + 'static,
    ) -> Result<T, ApiError> {
        if self.cluster.drain.started.is_cancelled() {
            return Err(ApiError::Leaving);
        }
        let result = self.cluster.tasks.spawn(step).await.unwrap_or(Err(ApiError::Internal));
        result.inspect_err(|error| self.cluster.metrics.admission(role, error.row().code))
    }

    /// Adds a session to its stream and to the table. `demand` lasts as long as the session.
    pub(crate) fn lease(
        self: &Arc<Self>,
        stream: &Stream,
        record: EdgeSession,
        role: Role,
        bounds: Bounds,
        demand: Option<Demand>,
    ) -> Lease {
        let broker = self.clone();
        let replica = &self.cluster.replica;
        let id = record.id;
        let token = record.credential.token();
        let mut session = Session::new(record, role);
        session.bounds = bounds;
        let session = Arc::new(session);
        let held = (stream.join(&session), demand);
        let on_end = move |session: &Session, reason| {
            broker.disconnected(session, reason);
            drop(held);
        };
        let lease = Lease::new(&replica.sessions, session, Box::new(on_end));
        // These events may have arrived before the row existed.
        if replica.closed(&id) || token.is_some_and(|token| replica.revoked(&token)) {
            lease.session.ended.cancel();
        }
        // The stream's owner can neither see nor end a preview, so it must not outlast its token.
        if let Some(expires_at) = bounds.expires_at
            && token.is_some_and(|token| token.is_preview())
        {
            let left = Duration::from_secs(expires_at).saturating_sub(kit::clock::since_epoch());
            let replica = replica.clone();
            tokio::spawn(lease.session.ended.clone().run_until_cancelled_owned(async move {
                tokio::time::sleep(left).await;
                replica.learn_closed(id);
            }));
        }
        lease
    }

    pub(crate) fn publisher(&self, stream: Stream, session: Arc<Session>, standby: Option<Standby>) -> Publisher {
        Publisher { upstream: self.upstream.clone(), stream, session, standby, on_air: self.on_air.clone() }
    }

    fn disconnected(&self, session: &Session, reason: EndReason) {
        let Cluster { replica, metrics, drain, .. } = &*self.cluster;
        let EdgeSession { id, stream, protocol, epoch, .. } = &session.record;
        if !session.is_publisher() {
            replica.sessions.report_departure(session);
            // The viewers of an edge that stops need longer to return.
            if let Some(seat) = self.admission.seat_of(session.into())
                && !drain.over.is_cancelled()
            {
                let admission = self.admission.clone();
                self.cluster.clean_up(async move { admission.vacate([seat]).await });
            }
        } else if session.ended.is_cancelled() {
            let failover_failed = replica.end_of(id) == Some(EndReason::NodeLost);
            metrics.nodes.sessions_lost.inc_by(failover_failed.into());
        } else if *protocol == Protocol::Webrtc && drain.over.is_cancelled() {
            // The actors are about to stop, so control-api ends the session at the node.
            replica.sessions.report_end(EndedSession { id: *id, reason: EndReason::StreamMoved, traffic: None });
        } else {
            session.disconnected.get_or_init(|| reason);
        }
        self.mark_ended(*id, stream, session.role, *epoch);
    }

    /// Records the end of a session at this edge without waiting for the cluster's event.
    pub(crate) fn mark_ended(&self, id: SessionId, stream: &StreamId, role: Role, epoch: u64) {
        self.cluster.replica.learn_closed(id);
        if role == Role::Publish {
            self.streams.update(stream, Update::PublisherLeft(id));
            self.cluster.replica.change_placements(|all| all.ended(stream, epoch));
        }
    }
}
