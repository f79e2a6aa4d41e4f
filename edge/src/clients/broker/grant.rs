//! A grant is the right to open one session. Dropping it releases its reservation and its single-use token.

use super::{
    Broker, SessionRequest,
    place::{Client, Place},
};
use crate::{
    clients::{
        admit::{Admitted, Applicant, Ask, Lookup, player_of},
        sessions::{Bounds, Lease, new_session_id},
    },
    cluster::{nodes::NodeAddress, srs::SrsError},
    error::ApiError,
    pipeline::{
        stream::Stream,
        upstream::{Claim, Standby, Target, Transport},
    },
};
use proto::{SessionId, TokenId, internal::EdgeSession, session::Role};
use std::{sync::Arc, time::Duration};
use tokio::time::Instant;

/// Clients give up after 5 s.
const OPEN_TIMEOUT: Duration = Duration::from_millis(4_500);

/// The single-use token that a request has taken, if any. Dropping it makes the token usable again.
pub(crate) struct TokenUse {
    broker: Arc<Broker>,
    taken: Option<(TokenId, SessionId)>,
}

impl TokenUse {
    pub(crate) fn spend(mut self) {
        self.taken = None;
    }

    /// Returns the token before the client gets an error, so that it can retry at once.
    async fn refund_on_error<T>(&mut self, result: Result<T, ApiError>) -> Result<T, ApiError> {
        if result.is_err()
            && let Some((token, session)) = self.taken.take()
        {
            self.broker.admission.give_back(token, session).await;
        }
        result
    }
}

impl Drop for TokenUse {
    fn drop(&mut self) {
        if let Some((token, session)) = self.taken.take() {
            let admission = self.broker.admission.clone();
            self.broker.cluster.clean_up(async move { admission.give_back(token, session).await });
        }
    }
}

/// A client whose credential is valid. It has not affected the stream yet.
pub(crate) struct Permit {
    broker: Arc<Broker>,
    pub(super) request: SessionRequest,
    session: SessionId,
    admitted: Admitted,
    token: TokenUse,
    opened_ms: u64,
    deadline: Instant,
}

impl Permit {
    pub(super) async fn new(broker: Arc<Broker>, request: SessionRequest) -> Result<Self, ApiError> {
        let deadline = Instant::now() + OPEN_TIMEOUT;
        let opened_ms = kit::clock::unix_ms();
        let session = new_session_id();
        broker.cluster.secrets()?;
        if broker.cluster.replica.sessions.is_full() {
            return Err(ApiError::EdgeFull);
        }
        let ask =
            Ask { stream: &request.stream, credential: request.credential.as_deref(), client: request.client, session };
        let mut admitted = match request.role {
            Role::Publish => broker.admission.publish(ask).await?,
            Role::Play => {
                let is_cached = broker.streams.is_cached(&request.stream);
                let lookup = if is_cached { Lookup::Rights } else { Lookup::RightsAndPlacement };
                broker.admission.play(ask, lookup).await?
            }
        };
        admitted.bounds.seat.player = player_of(&request.query);
        let mut token = TokenUse { broker: broker.clone(), taken: admitted.taken.map(|token| (token, session)) };
        if request.role == Role::Play {
            token.refund_on_error(broker.admission.check_traffic(&request.stream, admitted.credential.token())).await?;
        }
        if !request.is_approved {
            let applicant = Applicant {
                ask,
                role: request.role,
                protocol: request.protocol,
                query: &request.query,
                page: request.page.as_deref(),
            };
            token.refund_on_error(broker.admission.approve(applicant).await).await?;
        }
        Ok(Self { broker, request, session, admitted, token, opened_ms, deadline })
    }

    /// For a source, which control-api has given to this edge.
    pub(super) fn for_source(broker: Arc<Broker>, request: SessionRequest) -> Self {
        let credential = proto::internal::source_credential(&request.stream);
        let admitted = Admitted { credential, taken: None, placement: None, bounds: Bounds::default() };
        let token = TokenUse { broker: broker.clone(), taken: None };
        let deadline = Instant::now() + OPEN_TIMEOUT;
        Self { broker, request, session: new_session_id(), admitted, token, opened_ms: kit::clock::unix_ms(), deadline }
    }

    /// Locates the stream for a viewer, or reserves it for a publisher, which can evict the current one.
    pub(super) async fn place(self) -> Result<Grant, ApiError> {
        let Self { broker, request, session, admitted, mut token, opened_ms, deadline } = self;
        let stream = token.refund_on_error(broker.streams.get(&request.stream)).await?;
        let client =
            Client { broker: &broker, request: &request, session, credential: &admitted.credential, opened_ms };
        let placed = match request.role {
            Role::Publish => client.place_publisher(&stream).await,
            Role::Play => client.place_viewer(&stream, admitted.placement, admitted.bounds.seat).await,
        };
        let (record, place) = token.refund_on_error(placed).await?;
        let target = target(&broker, &record, request.role, deadline)?;
        Ok(Grant { broker, stream, request, record, bounds: admitted.bounds, target, place, token, may_retry: true })
    }
}

pub struct Grant {
    pub(crate) broker: Arc<Broker>,
    pub(crate) stream: Stream,
    pub(crate) request: SessionRequest,
    pub(crate) record: EdgeSession,
    pub(crate) bounds: Bounds,
    /// Where a publisher is pushed.
    pub(crate) target: Target,
    place: Place,
    token: TokenUse,
    /// A publisher gets one more attempt after a node has failed it.
    may_retry: bool,
}

proto::debug_fields!(Grant { request });

impl Grant {
    pub(crate) async fn new(broker: Arc<Broker>, request: SessionRequest) -> Result<Self, ApiError> {
        Permit::new(broker, request).await?.place().await
    }

    pub const fn node(&self) -> &NodeAddress {
        &self.target.address
    }

    /// Set if the publisher must not be pushed to a node yet.
    pub(crate) const fn standby(&self) -> Option<Standby> {
        if let Place::Standby(standby) = self.place { Some(standby) } else { None }
    }

    /// The node did not accept. Returns a grant for another attempt if that can help, and otherwise counts the refusal.
    pub async fn failed(self, error: SrsError) -> Result<Self, ApiError> {
        let cluster = self.broker.cluster.clone();
        let role = self.request.role;
        self.retry(error).await.inspect_err(|error| cluster.metrics.admission(role, error.row().code))
    }

    pub(crate) async fn retry(mut self, mut error: SrsError) -> Result<Self, ApiError> {
        let broker = &*self.broker;
        let request = &self.request;
        let EdgeSession { node, service, stream, credential, opened_ms, .. } = &self.record;
        broker.upstream.keeper.erred(node, service, error);
        tracing::warn!(
            %node, stream.id = %stream, role = request.role.as_str(), protocol = request.protocol.as_str(), %error,
            "a media node did not open a session: {error}"
        );
        if error == SrsError::HungUp && !broker.cluster.control.answers().await {
            error = SrsError::NoHook;
        }
        let mut placed = Err(error.into());
        if let Place::Reserved(claim, turn) = self.place {
            claim.release(error).await;
            if self.may_retry && error.again() {
                let client = Client { broker, request, session: new_session_id(), credential, opened_ms: *opened_ms };
                placed = client.reserve(turn, std::slice::from_ref(node)).await;
            }
        }
        let (record, place) = self.token.refund_on_error(placed).await?;
        let target = target(broker, &record, request.role, self.target.deadline)?;
        Ok(Self { record, target, place, may_retry: false, ..self })
    }

    /// Opens the session of a viewer.
    pub fn open_viewer(self) -> Lease {
        let lease = self.broker.lease(&self.stream, self.record.clone(), Role::Play, self.bounds, None);
        self.broker.cluster.replica.sessions.report_start(&lease.session);
        self.commit().spend();
        lease
    }

    /// Opens the session of a publisher that the node has accepted, or of a standby.
    pub async fn open_publisher<T: Transport + Send + 'static>(self, transport: T) -> Result<Lease, ApiError> {
        let broker = self.broker.clone();
        let stream = self.stream.clone();
        let standby = self.standby();
        let lease = broker.lease(&stream, self.record.clone(), Role::Publish, self.bounds, None);
        let opening = self.begin();
        broker.publisher(stream, lease.session.clone(), standby).start(transport).await?;
        opening.confirm().spend();
        Ok(lease)
    }

    /// Counts the admission and keeps the reservation.
    pub(crate) fn commit(self) -> TokenUse {
        self.begin().confirm()
    }

    /// Counts the admission, and makes a publisher's stream live at this edge.
    fn begin(self) -> Opening {
        let EdgeSession { id, stream, protocol, node, .. } = &self.record;
        let role = self.request.role;
        self.broker.cluster.metrics.admission(role, "ok");
        tracing::info!(
            session.id = %id, stream.id = %stream, role = role.as_str(), protocol = protocol.as_str(), %node,
            standby = self.standby().is_some(), "session opened"
        );
        let mut reserved = None;
        if let Place::Reserved(claim, _turn) = self.place {
            claim.go_live(&self.broker.upstream);
            reserved = Some(claim);
        }
        Opening { claim: reserved, token: self.token }
    }
}

/// What a session holds while it starts. A client that hangs up meanwhile drops this, which releases both.
struct Opening {
    claim: Option<Claim>,
    token: TokenUse,
}

impl Opening {
    fn confirm(self) -> TokenUse {
        if let Some(claim) = self.claim {
            claim.confirm();
        }
        self.token
    }
}

fn target(broker: &Broker, record: &EdgeSession, role: Role, deadline: Instant) -> Result<Target, ApiError> {
    // With `EDGE_AUTH=open`, control-api must not check a viewer's rights either.
    let credential = (role == Role::Publish || !broker.admission.is_open()).then_some(&record.credential);
    Target::for_client(&broker.cluster, record, role, credential, deadline).map_err(|error| {
        tracing::error!(node = %record.node, "a stream was placed on a media node whose address this edge does not know");
        error.into()
    })
}
