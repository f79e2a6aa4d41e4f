//! A session's place: a publisher's turn at this edge and reservation in the cluster, or where a viewer's stream is.

use super::{Front, Grant, SessionRequest, grant::Placed};
use crate::{
    admit::Admitted,
    control::ControlError,
    error::{ApiError, BUSY_RETRY_SECONDS},
    leases::draw_session,
    metrics::Degraded,
    nodes::{self, NodeAddress},
    srs::{OpenAt, SrsError, SrsSession},
    stream::{PublishTurn, Seen, StreamError, StreamHandle, core::Input},
    webrtc::NodeLink,
};
use proto::{
    NodeId, ServiceId, SessionId, StreamId,
    fleet::Placement,
    handle::Handle,
    ice,
    internal::{Credential, ReleaseRequest, Reservation, ReserveRequest},
    session::{Protocol, Role},
    ticket::{LIFE_SECONDS, Ticket, ufrag_hash},
};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tracing::Instrument as _;

/// The one local attempt to publish a stream. Dropped: the next one may try.
pub(super) struct Turn {
    held: PublishTurn,
    /// Nodes that have just failed: another one is taken while there is one.
    pub(super) tried: Vec<NodeId>,
}

/// A reservation at control-api. Dropped: it is released.
pub(super) struct Reserved {
    front: Arc<Front>,
    ask: Option<ReleaseRequest>,
}

impl Reserved {
    /// A hook has confirmed it.
    pub(super) fn keep(mut self) {
        self.ask = None;
    }

    /// `refused_by`: a run of a node that may have kept the publisher.
    pub(super) async fn release(mut self, refused_by: Option<(NodeId, ServiceId)>) {
        if let Some(ask) = self.ask.take() {
            let ask = ReleaseRequest { refused_by, ..ask };
            self.front.release(&ask).await;
        }
    }
}

impl Drop for Reserved {
    fn drop(&mut self) {
        if let Some(ask) = self.ask.take() {
            let front = self.front.clone();
            self.front.behind(async move { front.release(&ask).await });
        }
    }
}

impl Front {
    /// One local publisher of a stream tries at a time; the others hear "busy" without troubling control-api.
    pub(super) async fn turn(&self, wanted: &SessionRequest, session: SessionId) -> Result<Turn, ApiError> {
        let busy = ApiError::StreamBusy { retry_after: BUSY_RETRY_SECONDS };
        // An actor may end between being found and being asked; the registry then has or makes another.
        for _ in 0..2 {
            let actor = self.streams.get_or_start(&wanted.stream).map_err(|_| ApiError::NodeUnavailable)?;
            match actor.publish_turn(session).await {
                Ok(Some(held)) => return Ok(Turn { held, tried: Vec::new() }),
                Ok(None) | Err(StreamError::Busy) => return Err(busy),
                Err(StreamError::Gone) => {}
            }
        }
        Err(busy)
    }

    /// Reserves the stream at a node that this edge knows the address of; `attempt` is the number of this one, and what it came to be is given
    /// back. The first attempt has the id of the admission, each later one its own.
    pub(super) async fn reserve(
        self: &Arc<Self>,
        wanted: &SessionRequest,
        credential: &Credential,
        turn: Turn,
        attempt: u32,
    ) -> Result<(Placed, u32), ApiError> {
        for attempt in attempt..=Grant::ATTEMPTS {
            let session = if attempt == 1 { turn.held.session } else { draw_session() };
            let (reservation, provisional) = self.reservation(wanted, credential, &turn, session).await?;
            let ask =
                ReleaseRequest { stream: wanted.stream.clone(), session, epoch: reservation.epoch, refused_by: None };
            // One that is this edge's own word only is nobody else's to release.
            let reserved = Reserved { front: self.clone(), ask: (!provisional).then_some(ask) };
            if let Some(node) = self.nodes.get(&reservation.node) {
                let at = Arc::new(placement(wanted, &reservation, session));
                let actor = turn.held.handle.clone();
                return Ok((Placed { at, node, actor, hold: Some((turn, reserved)), session }, attempt));
            }
            tracing::error!(node = %reservation.node, "a stream was reserved at a node that this edge has no address of");
            reserved.release(None).await;
        }
        Err(ApiError::NodeUnavailable)
    }

    /// A reservation, and whether it is this edge's own word only.
    async fn reservation(
        &self,
        wanted: &SessionRequest,
        credential: &Credential,
        turn: &Turn,
        session: SessionId,
    ) -> Result<(Reservation, bool), ApiError> {
        let mut nodes = self.nodes.proposed(&wanted.stream, &self.replica, wanted.srt).map_err(|refusal| {
            tracing::warn!(stream.id = %wanted.stream, %refusal, "no media node for a new publisher: {refusal}");
            ApiError::NodeUnavailable
        })?;
        if nodes.iter().any(|node| !turn.tried.contains(&node.node)) {
            nodes.retain(|node| !turn.tried.contains(&node.node));
        }
        if nodes.is_empty() {
            return Err(ApiError::NodeUnavailable);
        }
        let ask = ReserveRequest {
            stream: wanted.stream.clone(),
            session,
            edge: self.edge.clone(),
            nodes,
            protocol: wanted.protocol,
            credential: credential.clone(),
            client: Some(wanted.client),
            takeover: wanted.takeover,
            backup: false,
            replaces: wanted.replaces,
            srt: wanted.srt,
        };
        match self.control.reserve(&ask).await {
            Ok(reservation) => Ok((reservation, false)),
            Err(ControlError::Unavailable) => {
                tracing::warn!(stream.id = %wanted.stream, "no control-api could reserve a stream");
                self.by_ourselves(wanted).await.map(|reservation| (reservation, true))
            }
            Err(error) => Err(error.into()),
        }
    }

    /// While every control-api is unavailable: where all edges would send this publisher. One that is there and cannot decide is obeyed.
    async fn by_ourselves(&self, wanted: &SessionRequest) -> Result<Reservation, ApiError> {
        if self.control.answers().await {
            return Err(ControlError::Unavailable.into());
        }
        let reservation = self.nodes.provisional(&wanted.stream, &self.replica)?;
        self.metrics.degraded(Degraded::Provisional);
        tracing::warn!(
            stream.id = %wanted.stream, node = %reservation.node, epoch = reservation.epoch,
            "a publisher is let in without a claim"
        );
        Ok(reservation)
    }

    async fn release(&self, ask: &ReleaseRequest) {
        if let Err(error) = self.control.release(ask).await {
            tracing::warn!(stream.id = %ask.stream, %error, "a reservation could not be released; it ends by itself");
        }
    }

    /// Finds the stream's node: where it was seen before, as Redis just said, or as its actor finds out.
    pub(super) async fn follow(
        &self,
        wanted: &SessionRequest,
        seen: Option<Seen>,
        admitted: &Admitted,
        session: SessionId,
    ) -> Result<Placed, ApiError> {
        let actor = self.streams.get_or_start(&wanted.stream).map_err(|_| ApiError::NodeUnavailable)?;
        let seen = match (seen, &admitted.placement) {
            (Some(seen), _) => seen,
            (None, Some(placement)) => {
                let placement = Arc::new(placement.clone());
                actor.tell(Input::Live(placement.clone()));
                Seen::Live(placement)
            }
            (None, None) => self.ask_actor(wanted, &actor).await?,
        };
        let Seen::Live(at) = seen else { return Err(ApiError::StreamNotLive) };
        let node = self.nodes.home_of(&at)?;
        Ok(Placed { at, node, actor, hold: None, session })
    }

    async fn ask_actor(&self, wanted: &SessionRequest, stream: &StreamHandle) -> Result<Seen, ApiError> {
        let answer = match stream.place().await {
            Err(StreamError::Gone) => {
                let fresh = self.streams.get_or_start(&wanted.stream).map_err(|_| ApiError::NodeUnavailable)?;
                fresh.place().await
            }
            other => other,
        };
        match answer {
            Ok(Some(seen)) => Ok(seen),
            Ok(None) => self.at_home(wanted).ok_or(ApiError::Unavailable { dependency: "control-api" }),
            Err(_) => Err(ApiError::NodeUnavailable),
        }
    }

    /// Where a publisher would be who came while nobody could be asked. Whether one is there, its node says.
    fn at_home(&self, wanted: &SessionRequest) -> Option<Seen> {
        let home = self.nodes.provisional(&wanted.stream, &self.replica).ok()?;
        self.metrics.degraded(Degraded::Ring);
        // Nobody's: the publisher is not known.
        let nobody = SessionId::from_bytes([0; 16]);
        let at = Placement { protocol: Protocol::Webrtc, ..placement(wanted, &home, nobody) };
        Some(Seen::Live(Arc::new(at)))
    }
}

fn placement(wanted: &SessionRequest, reservation: &Reservation, session: SessionId) -> Placement {
    Placement {
        stream: wanted.stream.clone(),
        node: reservation.node.clone(),
        service: reservation.service.clone(),
        epoch: reservation.epoch,
        session,
        protocol: wanted.protocol,
        since_ms: kit::clock::unix_ms(),
    }
}

/// Characters of the ufrag that the edge gives itself towards a node.
const UFRAG_LEN: usize = 8;

/// How long resolving a node's name may take.
const RESOLVE_WITHIN: Duration = Duration::from_secs(2);
/// SRS's own WebRTC port, where nothing else was said of a node.
const WEBRTC_PORT: u16 = 8000;

impl Front {
    /// Opens a session at a node: how to reach it, and the node's names for it.
    pub(super) async fn open_at_node(
        &self,
        node: &NodeAddress,
        service: &ServiceId,
        session: SessionId,
        media: [bool; 2],
        ask: OpenAt<'_>,
    ) -> Result<(NodeLink, SrsSession), SrsError> {
        let at = webrtc_port(node).await?;
        let (ufrag, own) = (ice::ufrag(&session), kit::random::letters(UFRAG_LEN));
        let (offer, sources) = self.webrtc.node_offer(ask.role, &own, media);
        let secrets = self.replica.secrets().ok_or(SrsError::Unreachable)?;
        let password = ice::password(&secrets.keyring.current, &ufrag);
        let span = tracing::info_span!("srs.post", node = %node.id, role = ask.role.as_str());
        let accepted = self.srs.open(&node.api, (&ufrag, &password), &offer, ask).instrument(span).await?;
        self.nodes.fine(&node.id, service);
        let link = match self.webrtc.link((node.id.clone(), service.clone()), at, &own, &accepted, sources) {
            Ok(link) if accepted.session.server_ufrag() == ufrag => return Ok((link, accepted.session)),
            Ok(_) => SrsError::NameTaken,
            Err(error) => {
                tracing::error!(node = %node.id, %error, "a media node's answer cannot be used: {error}");
                SrsError::BadAnswer("no usable description")
            }
        };
        self.drop_at_node(node, ask.stream, &accepted.session).await;
        Err(link)
    }

    /// Ends a session of ours at a node; one that stays ends by the node's own timeout. A node that does not answer would do it when it is back, while
    /// control-api ends what it finds there, and SRS dies of a session that two end at once.
    pub(super) async fn drop_at_node(&self, node: &NodeAddress, stream: &StreamId, session: &SrsSession) {
        if !self.nodes.get(&node.id).is_some_and(|at| at.up) {
            return;
        }
        if let Err(error) = self.srs.delete(&node.api, stream, session).await {
            tracing::debug!(node = %node.id, %error, "a session that is not needed any more could not be ended at its node");
        }
    }

    /// Ends a publisher's session at its node, if it has one there.
    pub(super) async fn end_at_node(&self, handle: &Handle) {
        let names = SrsSession::of(&handle.srs_session, &handle.srs_token);
        if let (Some(node), Some(names)) = (self.nodes.get(&handle.node), names) {
            self.drop_at_node(&node, &handle.stream, &names).await;
        }
    }

    /// Notes and logs a failed attempt, and asks whose doing it was.
    pub(super) async fn attempt_failed(&self, grant: &Grant, error: SrsError) -> SrsError {
        let (node, wanted) = (&grant.placed.node.id, &grant.wanted);
        self.keeper.erred(node, &grant.placed.at.service, error);
        tracing::warn!(
            %node, stream.id = %wanted.stream, role = wanted.role.as_str(), protocol = wanted.protocol.as_str(), %error,
            "a media node did not open a session: {error}"
        );
        if error == SrsError::HungUp && !self.control.answers().await { SrsError::NoHook } else { error }
    }

    /// A ticket of this edge for itself: it lets it take a stream from a node.
    pub(super) fn ticket(&self, session: SessionId, protocol: Protocol) -> Ticket {
        Ticket {
            session,
            role: Role::Play,
            pull: true,
            protocol,
            expires_at: kit::clock::unix().saturating_add(LIFE_SECONDS),
            epoch: 0,
            client: None,
            // By WebRTC the edge's name for the session, by others nothing.
            ufrag_hash: if protocol == Protocol::Webrtc {
                ufrag_hash(&ice::ufrag(&session))
            } else {
                Default::default()
            },
            edge: self.edge.clone(),
            credential: None,
        }
    }

    /// What a ticket tells of the credential: nothing while a control-api would not read that.
    pub(super) fn ticket_credential(&self, credential: &Credential) -> Option<Credential> {
        self.replica.tickets_name_credentials().then(|| credential.clone())
    }
}

/// Where a node takes WebRTC packets: as was said of it, else where SRS has the port by itself, beside its API.
async fn webrtc_port(node: &NodeAddress) -> Result<SocketAddr, SrsError> {
    let endpoint = match &node.at.rtc {
        Some(endpoint) => endpoint.to_string(),
        None => format!("{}:{WEBRTC_PORT}", node.api.host_str().ok_or(SrsError::Unreachable)?),
    };
    nodes::resolve(&endpoint, RESOLVE_WITHIN).await.map_err(|error| {
        tracing::warn!(node = %node.id, %error, "a media node's WebRTC address cannot be resolved: {error}");
        SrsError::Unreachable
    })
}
