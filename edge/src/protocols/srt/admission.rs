//! Decides whether a caller is admitted, and with which passphrase: the stream's own, or else the shared one.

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
use proto::{StreamId, internal::PassphraseAnswer, session::Role, wire::srt::reject};
use secrecy::ExposeSecret as _;
use std::sync::Arc;

/// The limit on streams whose passphrase is remembered for an outage.
const REMEMBERED_MAX: u64 = 100_000;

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

    /// Returns the caller and the passphrase that it must prove. An error is SRT's reject reason.
    pub(super) async fn admit(
        &self,
        request: SessionRequest,
        encrypted: bool,
    ) -> Result<(Admitted, Option<String>), u32> {
        if !encrypted && self.settings.require_encryption {
            return Err(reject::UNSECURE);
        }
        let stream = request.stream.clone();
        let role = request.role;
        let admitted = match role {
            Role::Play => Admitted::Viewer(Box::new(self.broker.grant(request).await.map_err(refused)?)),
            Role::Publish => Admitted::Publisher(Box::new(self.broker.permit(request).await.map_err(refused)?)),
        };
        let own = self.passphrase_of(&stream, role).await.map_err(refused)?;
        let shared = self.settings.passphrase.as_ref().filter(|_| encrypted);
        let passphrase = own.or_else(|| shared.map(|text| text.expose_secret().to_owned()));
        if passphrase.is_some() == encrypted { Ok((admitted, passphrase)) } else { Err(reject::UNSECURE) }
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
}

pub(super) fn refused(error: ApiError) -> u32 {
    tracing::info!(code = error.row().code, "an SRT caller is refused: {error}");
    reason(&error)
}
