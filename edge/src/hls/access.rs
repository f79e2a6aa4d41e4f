//! Who may fetch a playlist, segment, thumbnail or download. [`Hls::authorize`] runs before any media cache is read. Only a request that opens a
//! live session goes straight to admission.
//!
//! | The request has | It passes if the stream exists and |
//! |---|---|
//! | a token | [`crate::admit::Admission::play`] admits it, as for every other protocol |
//! | a viewer value made from a token | the token was not revoked |
//! | a playback value, which a recording's playlist gives out | the token was not revoked, and the request is for that recording |
//! | nothing, or a viewer value made without a token | neither the stream nor the recording is private |
//!
//! Without a token, a request gets only the live media that was received after the stream stopped being private.

use super::{Ask, Hls, RECHECK_INTERVAL};
use crate::{
    admit::Admitted,
    cluster::control::ControlError,
    error::{ApiError, Fault, ScopeFault},
    sessions::new_session_id,
};
use moka::sync::Cache;
use proto::{
    RecordingId, SessionId, StreamId, TokenId,
    internal::{RecordingAccess, RecordingAccessRequest},
    session::EndReason,
    viewer::{PLAYBACK_MARK, PLAYBACK_PREFIX_LEN, Viewer, playback_id},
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

impl Pass {
    fn token(&self) -> Option<TokenId> {
        match self {
            Self::Anonymous => None,
            Self::Admitted(_, admitted) => admitted.credential.token(),
            Self::Value(value) => value.token,
        }
    }
}

/// What an authorized request may have of the live media.
#[derive(Debug, Clone, Copy)]
pub(crate) struct Right {
    pub(super) client: IpAddr,
    pub(super) token: Option<TokenId>,
    /// See [`crate::sessions::Bounds::not_before_ms`].
    pub(super) from_ms: u64,
}

impl Right {
    pub(super) fn admitted(admitted: &Admitted, client: IpAddr) -> Self {
        Self { client, token: admitted.credential.token(), from_ms: admitted.bounds.not_before_ms }
    }
}

/// Recent answers, each with the [`crate::cluster::replica::Replica::changes`] under which it is valid.
#[derive(Debug)]
pub(super) struct Lookups {
    streams: Cache<StreamId, (Openness, u64)>,
    recordings: Cache<RecordingAccessRequest, (RecordingAccess, u64, Instant)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Openness {
    /// See [`proto::access::StreamAccess::public_from_ms`].
    PublicFrom(u64),
    Private,
    /// Neither Redis nor control-api could tell.
    Unknown,
}

impl Default for Lookups {
    fn default() -> Self {
        Self {
            streams: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(RECHECK_INTERVAL).build(),
            recordings: Cache::builder().max_capacity(LOOKUPS_MAX).time_to_live(STALE_TIMEOUT).build(),
        }
    }
}

/// Playback values of 0.2.0 have the prefix without the mark.
fn is_playback_of(value: &Viewer, recording: RecordingId) -> bool {
    value.session.as_bytes().starts_with(&recording.as_bytes()[..PLAYBACK_PREFIX_LEN])
}

fn is_playback(value: &Viewer) -> bool {
    value.session.as_bytes().ends_with(PLAYBACK_MARK)
}

/// Checks what a viewer value needs for live media besides its session.
fn check_live(value: &Viewer) -> Result<(), ApiError> {
    if is_playback(value) {
        return Err(ApiError::TokenInvalid(Fault::Unknown));
    }
    let has_expired = value.token.is_some_and(|token| token.is_preview()) && value.expires_at <= kit::clock::unix();
    if has_expired { Err(ApiError::TokenInvalid(Fault::Expired)) } else { Ok(()) }
}

impl Hls {
    /// Decides whether the client may have this media. A refusal uses up no single-use token.
    pub(super) async fn authorize(
        &self,
        stream: &StreamId,
        media: Media,
        ask: &Ask,
    ) -> Result<(Pass, Right), ApiError> {
        let (pass, from_ms) = match (&ask.viewer, &ask.credential) {
            (Some(text), _) => {
                let value = self.check_value(stream, text, ask.client)?;
                let from_ms = self.check_stream(stream, value.token.is_some(), None).await?;
                if media == Media::Live {
                    check_live(&value)?;
                }
                (Pass::Value(value), from_ms)
            }
            (None, Some(_)) => {
                let session = new_session_id();
                let admitted = Box::pin(self.admission.play(ask.right_to(stream, session), false)).await?;
                let from_ms = admitted.bounds.not_before_ms;
                (Pass::Admitted(session, Box::new(admitted)), from_ms)
            }
            (None, None) => (Pass::Anonymous, self.check_stream(stream, false, Some(ask.client)).await?),
        };
        if let Media::Recording(recording) = media
            && let Err(refusal) = self.check_recording(stream, recording, &pass, ask.client).await
        {
            self.release(&pass).await;
            return Err(refusal);
        }
        let right = Right { client: ask.client, token: pass.token(), from_ms };
        Ok((pass, right))
    }

    /// Checks that a request still has its right after it has waited for media.
    pub(super) async fn confirm(&self, stream: &StreamId, right: Right) -> Result<(), ApiError> {
        match right.token {
            Some(token) if self.cluster.replica.revoked(&token) => Err(ApiError::TokenInvalid(Fault::Revoked)),
            None if self.check_stream(stream, false, None).await? > right.from_ms => Err(ApiError::TokenMissing),
            Some(_) | None => Ok(()),
        }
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
        let (pass, _) = self.authorize(stream, Media::Recording(recording), ask).await?;
        if head {
            self.release(&pass).await;
        }
        match pass {
            Pass::Admitted(_, admitted) if admitted.credential.token().is_some() => {
                self.mint(stream, playback_id(recording), &admitted).map(Some)
            }
            Pass::Value(_) => Ok(ask.viewer.clone()),
            Pass::Admitted(..) | Pass::Anonymous => Ok(None),
        }
    }

    fn check_value(&self, stream: &StreamId, text: &str, client: IpAddr) -> Result<Viewer, ApiError> {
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
        Ok(value)
    }

    /// Checks that the stream exists, and that it is public unless there is a token. Token holders also pass during an outage. A lookup counts
    /// against the rate limit of `limited`. Returns [`Right::from_ms`].
    async fn check_stream(&self, stream: &StreamId, has_token: bool, limited: Option<IpAddr>) -> Result<u64, ApiError> {
        let changes = self.cluster.replica.changes();
        let openness = match self.lookups.streams.get(stream) {
            Some((openness, at)) if at == changes && (has_token || openness != Openness::Unknown) => openness,
            Some(_) | None => {
                if let Some(client) = limited {
                    self.admission.limit_viewer(RATE_LIMIT, client, self.admission.was_public(stream)).await?;
                }
                let openness = match self.admission.public_from_ms(stream).await {
                    Err(ApiError::Unavailable { .. }) if has_token => Openness::Unknown,
                    from_ms => from_ms?.map_or(Openness::Private, Openness::PublicFrom),
                };
                self.lookups.streams.insert(stream.clone(), (openness, changes));
                openness
            }
        };
        match openness {
            _ if has_token => Ok(0),
            Openness::PublicFrom(from_ms) => Ok(from_ms),
            Openness::Private | Openness::Unknown => Err(ApiError::TokenMissing),
        }
    }

    async fn check_recording(
        &self,
        stream: &StreamId,
        recording: RecordingId,
        pass: &Pass,
        client: IpAddr,
    ) -> Result<(), ApiError> {
        let token = pass.token();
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
            if is_playback(value) && !is_playback_of(value, recording) {
                return Err(ApiError::TokenInvalid(Fault::Unknown));
            }
            let begun = access.duration_seconds.filter(|_| is_playback_of(value, recording));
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
            None => self.admission.limit_viewer(RATE_LIMIT, client, request.token.is_some()).await?,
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
