//! Decides where a caller's connection ends, and with which passphrase.
//!
//! It normally ends at this edge, with the stream's own passphrase or else the shared one. If only the nodes have a
//! passphrase, an encrypted caller is relayed to its node.

use super::refusal::reason;
use crate::{
    clients::{
        admit::UNDECIDED,
        broker::{Broker, Grant, Permit, SessionRequest},
    },
    config::SrtSettings,
    error::ApiError,
    metrics::Degraded,
};
use proto::{
    StreamId,
    internal::PassphraseAnswer,
    node::SrtPort,
    session::{Protocol, Role},
    wire::srt::reject,
};
use secrecy::ExposeSecret as _;
use std::sync::Arc;

/// The limit on streams whose passphrase is remembered for an outage.
const REMEMBERED_MAX: u64 = 100_000;

pub(super) enum Backend {
    /// libsrt in this process.
    Edge { admitted: Admitted, passphrase: Option<String> },
    /// Deprecated: a node that alone has the passphrase.
    Node(Box<Grant>),
}

/// A caller whose passphrase has not been checked yet.
pub(super) enum Admitted {
    Viewer(Box<Grant>),
    /// It reserves the stream only after the handshake, because that can evict the current publisher or standby.
    Publisher(Box<Permit>),
}

impl Admitted {
    pub(super) async fn into_grant(self, broker: Arc<Broker>) -> Result<Grant, ApiError> {
        match self {
            Self::Viewer(grant) => Ok(*grant),
            Self::Publisher(permit) => broker.place(*permit).await,
        }
    }
}

pub(super) struct Admission {
    broker: Arc<Broker>,
    settings: SrtSettings,
    /// control-api's last answers, including that a stream has no passphrase.
    remembered: moka::sync::Cache<StreamId, Option<PassphraseAnswer>>,
}

impl Admission {
    pub(super) fn new(broker: Arc<Broker>, settings: SrtSettings) -> Self {
        Self { broker, settings, remembered: moka::sync::Cache::new(REMEMBERED_MAX) }
    }

    /// An error is SRT's reject reason.
    pub(super) async fn admit(&self, mut request: SessionRequest, encrypted: bool) -> Result<Backend, u32> {
        let has_port = |port| self.broker.cluster.nodes.look(|table| table.has_srt_port(port));
        let has_encrypted_nodes = has_port(SrtPort::Encrypted);
        if !encrypted && (self.settings.require_encryption || (has_encrypted_nodes && !has_port(SrtPort::Plain))) {
            return Err(reject::UNSECURE);
        }
        let nodes_have_passphrase = has_encrypted_nodes && self.settings.passphrase.is_none();
        // Placement must know whether a publisher is relayed. Other callers cause a lookup only once they are admitted.
        let mut own = None;
        if encrypted && nodes_have_passphrase && request.role == Role::Publish {
            self.broker.admission.limit("srt", request.client).await.map_err(refused)?;
            if own.insert(self.passphrase_of(&request.stream, request.role).await.map_err(refused)?).is_none() {
                request.srt = Some(SrtPort::Encrypted);
                return Ok(Backend::Node(Box::new(self.broker.grant(request).await.map_err(refused)?)));
            }
        }
        let stream = request.stream.clone();
        let role = request.role;
        let admitted = match role {
            Role::Play => Admitted::Viewer(Box::new(self.broker.grant(request).await.map_err(refused)?)),
            Role::Publish => Admitted::Publisher(Box::new(self.broker.permit(request).await.map_err(refused)?)),
        };
        let own = match own {
            Some(known) => known,
            None => self.passphrase_of(&stream, role).await.map_err(refused)?,
        };
        let admitted = match admitted {
            Admitted::Viewer(grant)
                if own.is_none() && nodes_have_passphrase && self.plays_relayed_publisher(&grant).await =>
            {
                return if encrypted { Ok(Backend::Node(grant)) } else { Err(reject::UNSECURE) };
            }
            admitted @ (Admitted::Viewer(_) | Admitted::Publisher(_)) => admitted,
        };
        let shared = self.settings.passphrase.as_ref().filter(|_| encrypted);
        let passphrase = own.or_else(|| shared.map(|text| text.expose_secret().to_owned()));
        if passphrase.is_some() == encrypted {
            Ok(Backend::Edge { admitted, passphrase })
        } else {
            Err(reject::UNSECURE)
        }
    }

    /// The stream's own passphrase, if it has one. Fails if that is unknown.
    async fn passphrase_of(&self, stream: &StreamId, role: Role) -> Result<Option<String>, ApiError> {
        let Broker { cluster, admission, .. } = &*self.broker;
        if let Ok(answer) = cluster.control.srt_passphrase(stream).await {
            self.remembered.insert(stream.clone(), answer.clone());
            return Ok(answer.map(|answer| answer.passphrase));
        }
        cluster.metrics.degraded(Degraded::Passphrase);
        let remembered = self.remembered.get(stream);
        let known = match admission.copy(stream).await.map(|copy| copy.srt_passphrase) {
            Some(None) => None,
            Some(Some(id)) => Some(remembered.flatten().filter(|known| known.id == id).ok_or(UNDECIDED)?),
            // A public stream stays open on its last known terms.
            None if role == Role::Play && admission.was_public(stream) => remembered.ok_or(UNDECIDED)?,
            None => return Err(UNDECIDED),
        };
        Ok(known.map(|known| known.passphrase))
    }

    /// No edge has the transport stream of a relayed publisher.
    async fn plays_relayed_publisher(&self, grant: &Grant) -> bool {
        let Some(publisher) = grant.placement() else { return false };
        if publisher.protocol != Protocol::Srt || grant.node().at.srt_port() != Some(SrtPort::Encrypted) {
            return false;
        }
        super::feed::open(&self.broker.upstream, &grant.stream, publisher.session).await.is_none()
    }
}

pub(super) fn refused(error: ApiError) -> u32 {
    tracing::info!(code = error.row().code, "an SRT caller is refused: {error}");
    reason(&error)
}
