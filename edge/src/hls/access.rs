//! Who may fetch a playlist, segment, thumbnail or download. [`Hls::authorize`] runs before any media cache is read. Only a request that opens a
//! live session goes straight to admission.
//!
//! | The request has | It passes if the stream exists and |
//! |---|---|
//! | a token | [`crate::admit::Admission::play`] admits it, as for every other protocol |
//! | a viewer value made from a token | the token was not revoked |
//! | nothing, or a viewer value made without a token | neither the stream nor the recording is private |

use super::{Ask, Hls, RECHECK_INTERVAL};
use crate::{
    admit::Admitted,
    control::ControlError,
    error::{ApiError, Fault, ScopeFault},
    sessions::new_session_id,
};
use moka::sync::Cache;
use proto::{
    RecordingId, SessionId, StreamId,
    internal::{RecordingAccess, RecordingAccessRequest},
    session::EndReason,
    viewer::Viewer,
};
use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

/// The rate limit that anonymous lookups count against.
const RATE_LIMIT: &str = "hls";
const LOOKUPS_MAX: u64 = 50_000;
/// How long an unused answer about a recording is kept for an outage of control-api.
const STALE_TIMEOUT: Duration = Duration::from_secs(3_600);
/// A playback may outlast its token by the recording's duration plus this allowance for pauses, up to the maximum.
const PAUSE_ALLOWANCE_SECONDS: u64 = 15 * 60;
const PLAYBACK_SECONDS_MAX: u64 = 12 * 3_600;
/// A playback has no session. Its viewer value repeats so many bytes of the recording's id in the session id.
const PLAYBACK_PREFIX_LEN: usize = 8;

/// What a request is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Media {
    Live,
    Recording(RecordingId),
}

/// What a request passed with.
pub(super) enum Pass {
    Anonymous,
    /// If this took a single-use token, the session holds it.
    Admitted(SessionId, Box<Admitted>),
    Value(Viewer),
}

/// Recent answers, each with the [`crate::replica::Replica::changes`] under which it is valid.
#[derive(Debug)]
pub(super) struct Lookups {
    /// Whether a stream is public; `None` if nobody could tell.
    streams: Cache<StreamId, (Option<bool>, u64)>,
    recordings: Cache<RecordingAccessRequest, (RecordingAccess, u64, Instant)>,
}

impl Default for Lookups {
    fn default() -> Self {
        Self {
            streams: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(RECHECK_INTERVAL).build(),
            recordings: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(STALE_TIMEOUT).build(),
        }
    }
}

fn playback_id(recording: RecordingId, session: SessionId) -> SessionId {
    let mut bytes = *session.as_bytes();
    bytes[..PLAYBACK_PREFIX_LEN].copy_from_slice(&recording.as_bytes()[..PLAYBACK_PREFIX_LEN]);
    SessionId::from_bytes(bytes)
}

impl Hls {
    /// Decides whether the client may have this media. A refusal uses up no single-use token.
    pub(super) async fn authorize(&self, stream: &StreamId, media: Media, ask: &Ask) -> Result<Pass, ApiError> {
        let pass = match (&ask.viewer, &ask.credential) {
            (Some(text), _) => Pass::Value(self.check_value(stream, text, ask.client).await?),
            (None, Some(_)) => {
                let session = new_session_id();
                Pass::Admitted(
                    session,
                    Box::new(Box::pin(self.admission.play(ask.right_to(stream, session), false)).await?),
                )
            }
            (None, None) => self.check_stream(stream, None, ask.client).await.map(|()| Pass::Anonymous)?,
        };
        if let Media::Recording(recording) = media
            && let Err(refusal) = self.check_recording(stream, recording, &pass, ask.client).await
        {
            self.release(&pass).await;
            return Err(refusal);
        }
        Ok(pass)
    }

    /// Returns the single-use token that a request took, if any.
    pub(super) async fn release(&self, pass: &Pass) {
        if let Pass::Admitted(session, admitted) = pass
            && let Some(token) = admitted.taken
        {
            self.admission.give_back(token, *session).await;
        }
    }

    /// Authorizes a request for a recording. Returns the viewer value for its segments, if they need one.
    pub(crate) async fn authorize_recording(
        &self,
        stream: &StreamId,
        recording: RecordingId,
        ask: &Ask,
        head: bool,
    ) -> Result<Option<String>, ApiError> {
        let pass = self.authorize(stream, Media::Recording(recording), ask).await?;
        if head {
            self.release(&pass).await;
        }
        match pass {
            Pass::Admitted(session, admitted) if admitted.credential.token().is_some() => {
                self.mint(stream, playback_id(recording, session), &admitted).map(Some)
            }
            Pass::Value(_) => Ok(ask.viewer.clone()),
            Pass::Admitted(..) | Pass::Anonymous => Ok(None),
        }
    }

    async fn check_value(&self, stream: &StreamId, text: &str, client: IpAddr) -> Result<Viewer, ApiError> {
        let replica = &self.cluster.replica;
        let secrets = replica.secrets().ok_or(ApiError::Unavailable { dependency: "the cluster secret" })?;
        let value = Viewer::open(text, &secrets.keyring, stream).map_err(|_| ApiError::TokenInvalid(Fault::Unknown))?;
        if value.client.is_some_and(|ip| ip.to_canonical() != client.to_canonical()) {
            return Err(ApiError::TokenScope(ScopeFault::Address));
        }
        if value.token.is_some_and(|token| replica.revoked(&token)) {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if replica.end_of(&value.session).is_some_and(EndReason::is_final) {
            return Err(ApiError::SessionNotFound);
        }
        self.check_stream(stream, Some(&value), client).await?;
        Ok(value)
    }

    /// Checks that the stream exists, and that it is public unless a token stands behind `value`. Token holders also pass during an outage.
    async fn check_stream(&self, stream: &StreamId, value: Option<&Viewer>, client: IpAddr) -> Result<(), ApiError> {
        let (changes, has_token) = (self.cluster.replica.changes(), value.is_some_and(|value| value.token.is_some()));
        let public = match self.lookups.streams.get(stream) {
            Some((public, at)) if at == changes && (has_token || public.is_some()) => public,
            Some(_) | None => {
                if value.is_none() {
                    self.admission.limit(RATE_LIMIT, client).await?;
                }
                let public = match self.admission.is_public(stream).await {
                    Err(ApiError::Unavailable { .. }) if has_token => None,
                    public => Some(public?),
                };
                self.lookups.streams.insert(stream.clone(), (public, changes));
                public
            }
        };
        if has_token || public == Some(true) { Ok(()) } else { Err(ApiError::TokenMissing) }
    }

    async fn check_recording(
        &self,
        stream: &StreamId,
        recording: RecordingId,
        pass: &Pass,
        client: IpAddr,
    ) -> Result<(), ApiError> {
        let token = match pass {
            Pass::Anonymous => None,
            Pass::Admitted(_, admitted) => admitted.credential.token(),
            Pass::Value(value) => value.token,
        };
        let access =
            self.recording_access(RecordingAccessRequest { stream: stream.clone(), recording, token }, client).await?;
        if !access.exists {
            return Err(ApiError::RecordingNotFound);
        }
        if access.token_revoked {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if access.private && token.is_none() && !self.admission.is_open() {
            return Err(ApiError::TokenMissing);
        }
        if let Pass::Value(value) = pass {
            let begun = access.duration_seconds.filter(|_| playback_id(recording, value.session) == value.session);
            let extension = begun.map_or(0, |seconds| seconds.saturating_add(PAUSE_ALLOWANCE_SECONDS));
            if value.expires_at.saturating_add(extension.min(PLAYBACK_SECONDS_MAX)) < kit::clock::unix() {
                return Err(ApiError::TokenInvalid(Fault::Expired));
            }
        }
        Ok(())
    }

    async fn recording_access(
        &self,
        request: RecordingAccessRequest,
        client: IpAddr,
    ) -> Result<RecordingAccess, ApiError> {
        let changes = self.cluster.replica.changes();
        let cached = self.lookups.recordings.get(&request).filter(|(_, at, _)| *at == changes);
        match cached {
            Some((access, _, checked)) if checked.elapsed() < RECHECK_INTERVAL => return Ok(access),
            Some(_) => {}
            None => self.admission.limit(RATE_LIMIT, client).await?,
        }
        let access = match (self.cluster.control.recording_access(&request).await, cached) {
            (Ok(access), _) | (Err(_), Some((access, ..))) => access,
            // An older control-api lacks the route, and has no private recordings.
            (Err(ControlError::NotFound), None) => RecordingAccess { exists: true, ..RecordingAccess::default() },
            (Err(error), None) => return Err(error.into()),
        };
        self.lookups.recordings.insert(request, (access, changes, Instant::now()));
        Ok(access)
    }
}
