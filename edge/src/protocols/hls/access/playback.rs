//! Who may play which of a stream's recordings.

use super::{Media, Pass, RATE_LIMIT, is_playback};
use crate::{
    clients::admit::{Admitted, Allowance},
    error::{ApiError, Fault},
    protocols::hls::{Ask, Hls, RECHECK_INTERVAL},
};
use proto::{
    EdgeId, RecordingId, StreamId, TokenId,
    internal::{ALL_RECORDINGS, CLIP_RECORDINGS, RecordingAccess, RecordingAccessRequest},
    viewer::{Viewer, playback_id},
};
use std::{
    net::IpAddr,
    time::{Duration, Instant},
};

/// A playback may outlast its token by the recording's duration plus this allowance for pauses, up to the maximum.
const PAUSE_ALLOWANCE_SECONDS: u64 = 15 * 60;
const PLAYBACK_SECONDS_MAX: u64 = 12 * 3_600;

/// A client that was admitted to a stream's recordings in general.
pub(crate) struct Playback<'a> {
    pub(super) hls: &'a Hls,
    pub(super) stream: &'a StreamId,
    pub(super) ask: &'a Ask,
    pub(super) pass: Pass,
    /// The request has been counted against the rate limit, so lookups are not.
    is_counted: bool,
}

impl Hls {
    pub(crate) async fn playback<'a>(&'a self, stream: &'a StreamId, ask: &'a Ask) -> Result<Playback<'a>, ApiError> {
        let (pass, _) = self.authorize(stream, Media::Recordings, ask).await?;
        if let Err(refusal) = self.admission.check_traffic(stream, pass.token()) {
            self.release(&pass).await;
            return Err(refusal);
        }
        Ok(Playback { hls: self, stream, ask, pass, is_counted: false })
    }

    /// For a request that looks up many recordings, none of which the client names.
    pub(crate) async fn range_playback<'a>(
        &'a self,
        stream: &'a StreamId,
        ask: &'a Ask,
    ) -> Result<Playback<'a>, ApiError> {
        let playback = self.playback(stream, ask).await?;
        if !matches!(playback.pass, Pass::Admitted(..)) {
            self.admission.limit_viewer(RATE_LIMIT, ask.client, Allowance::Generous).await?;
        }
        Ok(Playback { is_counted: true, ..playback })
    }
}

impl Playback<'_> {
    /// Returns the viewer value for the recording's files, if they need one, and what control-api knows of it.
    ///
    /// The value stays valid for longer by the `delay` until playback reaches the recording.
    pub(crate) async fn admit(
        &self,
        recording: RecordingId,
        delay: Duration,
    ) -> Result<(Option<String>, RecordingAccess), ApiError> {
        let limited = (!self.is_counted).then_some(self.ask.client);
        let access = self.hls.recording_access(self.stream, recording, self.token(), limited).await?;
        self.hls.check_access(&access, self.token())?;
        let value = match &self.pass {
            Pass::Admitted(_, admitted) if self.pass.token().is_some() => Some(self.mint(recording, admitted, delay)?),
            Pass::Value(value) => check_value(value, recording, &access).map(|()| self.ask.viewer.clone())?,
            Pass::Admitted(..) | Pass::Anonymous => None,
        };
        Ok((value, access))
    }

    pub(crate) fn token(&self) -> Option<TokenId> {
        self.pass.token()
    }

    /// Gives back the single-use token that the request took, if any, so that it can be used again.
    pub(crate) async fn release(&self) {
        self.hls.release(&self.pass).await;
    }

    /// The value depends on neither the edge nor the time, because a playlist's URIs must not change between reloads (RFC 8216, 6.2.1).
    fn mint(&self, recording: RecordingId, admitted: &Admitted, delay: Duration) -> Result<String, ApiError> {
        let value = Viewer {
            token: admitted.credential.token(),
            client: admitted.bounds.client,
            expires_at: admitted
                .bounds
                .expires_at
                .unwrap_or(u64::MAX)
                .saturating_add(delay.as_secs().min(PLAYBACK_SECONDS_MAX)),
            ..anonymous_value(recording)?
        };
        Ok(value.seal(&self.hls.cluster.secrets()?.keyring.current, self.stream))
    }
}

impl Hls {
    /// Checks that a client which was admitted to a recording still has its right, whether or not its token has expired.
    /// `None` if no store can tell.
    pub(crate) async fn confirm_recording(
        &self,
        stream: &StreamId,
        recording: RecordingId,
        token: Option<TokenId>,
    ) -> Result<Option<RecordingAccess>, ApiError> {
        match self.gate(stream, token, None).await.and_then(|gate| gate.not_before_ms(token, Media::Recordings)) {
            Ok(_) | Err(ApiError::Unavailable { .. }) => {}
            Err(refusal) => return Err(refusal),
        }
        let Ok(access) = self.recording_access(stream, recording, token, None).await else { return Ok(None) };
        self.check_access(&access, token).map(|()| Some(access))
    }

    fn check_access(&self, access: &RecordingAccess, token: Option<TokenId>) -> Result<(), ApiError> {
        if !access.exists {
            return Err(ApiError::RecordingNotFound);
        }
        if access.token_revoked {
            return Err(ApiError::TokenInvalid(Fault::Revoked));
        }
        if access.private && token.is_none() && !self.admission.is_open() {
            return Err(ApiError::TokenMissing);
        }
        Ok(())
    }

    /// A lookup counts against the rate limit of `limited`.
    async fn recording_access(
        &self,
        stream: &StreamId,
        recording: RecordingId,
        token: Option<TokenId>,
        limited: Option<IpAddr>,
    ) -> Result<RecordingAccess, ApiError> {
        let Self { cluster, lookups, admission, .. } = self;
        let request = RecordingAccessRequest { stream: stream.clone(), recording, token };
        let changes = cluster.replica.changes(stream);
        let cached = lookups.recordings.get(&request).filter(|(_, at, _)| *at == changes);
        match (cached, limited) {
            (Some((access, _, checked)), _) if checked.elapsed() < RECHECK_INTERVAL => return Ok(access),
            (None, Some(client)) => {
                admission.limit_viewer(RATE_LIMIT, client, Allowance::generous_if(token.is_some())).await?
            }
            (Some(_), _) | (None, None) => {}
        }
        let access = match (cluster.control.recording_access(&request).await, cached) {
            (Ok(access), _) | (Err(_), Some((access, ..))) => access,
            (Err(error), None) => return Err(error.into()),
        };
        lookups.recordings.insert(request, (access, changes, Instant::now()));
        Ok(access)
    }
}

pub(super) fn anonymous_value(recording: RecordingId) -> Result<Viewer, ApiError> {
    Ok(Viewer {
        session: playback_id(recording),
        token: None,
        client: None,
        edge: EdgeId::parse("edge").map_err(|_| ApiError::Internal)?,
        seat: None,
        minted_at: 0,
        expires_at: u64::MAX,
    })
}

fn check_value(value: &Viewer, recording: RecordingId, access: &RecordingAccess) -> Result<(), ApiError> {
    if value.session == playback_id(CLIP_RECORDINGS) {
        return check_clip(value);
    }
    if is_playback(value) && ![recording, ALL_RECORDINGS].map(playback_id).contains(&value.session) {
        return Err(ApiError::TokenInvalid(Fault::Unknown));
    }
    let begun = access.duration_seconds.filter(|_| is_playback(value));
    let extension = begun.map_or(0, |seconds| seconds.saturating_add(PAUSE_ALLOWANCE_SECONDS));
    if value.expires_at.saturating_add(extension.min(PLAYBACK_SECONDS_MAX)) < kit::clock::unix() {
        return Err(ApiError::TokenInvalid(Fault::Expired));
    }
    Ok(())
}

fn check_clip(value: &Viewer) -> Result<(), ApiError> {
    if value.expires_at <= kit::clock::unix() {
        return Err(ApiError::TokenInvalid(Fault::Expired));
    }
    Ok(())
}
