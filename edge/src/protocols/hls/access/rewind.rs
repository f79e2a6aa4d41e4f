//! A running recording is nearly live, so its viewers need a seat and the callback's approval (docs/limits.md).
//!
//! They have no session. Each request renews a seat whose id any edge derives from the client. A playback value with a [`SeatClaim`] names that
//! client in the URLs of segments, and shows that it was approved.

use super::{Pass, RATE_LIMIT, is_playback, playback::Playback};
use crate::{
    clients::{
        admit::{Allowance, Applicant, Arrival, Occupant, player_of},
        sessions::derived_session_id,
    },
    error::ApiError,
};
use kit::kv::Cmd;
use proto::{
    RecordingId, keys,
    limits::SeatClaim,
    session::{Protocol, Role},
    viewer::{self, Viewer},
};
use std::{sync::Arc, time::Duration};

/// How long an approval outlasts its last use. The web player loads a playlist of the timeline only about once a minute.
const APPROVAL_TTL: Duration = Duration::from_secs(180);
/// These differ between the requests of one viewer, so the callback does not get them.
const PLAYBACK_PARAMS: [&str; 9] =
    [viewer::PARAM, "from", "to", "limit", "format", "audio", "video", "captions", "tracks"];

/// A request for the media of a running recording.
pub(crate) struct Rewind<'a> {
    pub(crate) query: &'a str,
    pub(crate) page: Option<String>,
    pub(crate) is_head: bool,
}

fn handler_query(query: &str) -> String {
    let is_ours = |name: &str| PLAYBACK_PARAMS.contains(&name) || name.starts_with("_HLS_");
    let pairs = url::form_urlencoded::parse(query.as_bytes());
    let texts = query.split('&').filter(|text| !text.is_empty());
    texts.zip(pairs).filter(|(_, (name, _))| !is_ours(name)).map(|(text, _)| text).collect::<Vec<_>>().join("&")
}

impl Playback<'_> {
    /// Whether a limit or the callback applies to this client while a recording runs.
    pub(crate) fn is_restricted(&self) -> bool {
        // Only control-api sets `minted_at` in playback values: those of managers' downloads and of clip links.
        let is_exempt = matches!(&self.pass, Pass::Value(value) if is_playback(value) && value.minted_at != 0)
            || self.pass.token().is_some_and(|token| token.is_preview());
        !is_exempt && (self.claim().token_limit.is_some() || self.hls.admission.needs_sessions(self.stream))
    }

    /// As with live media, a CDN keeps caching the segments of a public stream that has a limit.
    pub(crate) fn shares_segments(&self) -> bool {
        self.hls.cdn && self.pass.token().is_none() && !self.hls.admission.callback.decides_play()
    }

    /// Asks the callback unless it has approved this client, and takes or renews the seat.
    pub(crate) async fn rewind(&self, request: &Rewind<'_>) -> Result<(), ApiError> {
        let admission = &self.hls.admission;
        let is_approved = matches!(&self.pass, Pass::Value(value) if value.seat.is_some() || !is_playback(value));
        if admission.callback.decides_play() && !is_approved && !request.is_head {
            self.approve(request).await?;
        }
        let arrival = if request.is_head { Arrival::Asking } else { Arrival::New };
        admission.take_seat(self.occupant(request.query), arrival).await.map(drop)
    }

    /// Adds this client's claim to the `value` that [`Self::admit`] has returned.
    pub(crate) fn seated_value(
        &self,
        recording: RecordingId,
        value: Option<&str>,
        query: &str,
    ) -> Result<String, ApiError> {
        let keyring = &self.hls.cluster.secrets()?.keyring;
        let value = match value {
            Some(text) => Viewer::open(text, keyring, self.stream).map_err(|_| ApiError::Internal)?,
            None => super::playback::anonymous_value(recording)?,
        };
        Ok(Viewer { seat: Some(self.occupant(query).claim), ..value }.seal(&keyring.current, self.stream))
    }

    /// Like [`crate::protocols::hls::Hls::seat_sharer`], for a segment of a running recording.
    pub(crate) async fn seat_sharer(&self, query: &str, file: &str, sent: u64, len: u64) -> Result<(), ApiError> {
        let occupant = self.occupant(query);
        let fetches = self.hls.lookups.rewinds.get_with(occupant.session, Arc::default);
        self.hls.seat_copy(occupant, fetches.add(file, sent).div_ceil(len.max(1))).await
    }

    fn claim(&self) -> SeatClaim {
        match &self.pass {
            Pass::Anonymous => SeatClaim::default(),
            Pass::Admitted(_, admitted) => admitted.bounds.seat,
            Pass::Value(value) => value.seat.unwrap_or_default(),
        }
    }

    fn occupant(&self, query: &str) -> Occupant<'_> {
        let mut claim = self.claim();
        claim.player = claim.player.or_else(|| player_of(query));
        Occupant::without_session(self.stream, self.pass.token(), self.ask.client, claim)
    }

    /// Redis remembers an approval for all edges. While it is unavailable, the handler is asked about each playlist.
    async fn approve(&self, request: &Rewind<'_>) -> Result<(), ApiError> {
        let kv = &self.hls.cluster.kv;
        let query = handler_query(request.query);
        let page = request.page.as_deref();
        let client = self.ask.client.to_canonical();
        let token = self.pass.token().map(|token| token.to_string());
        let session = derived_session_id(&format!("{} {client} {token:?} {page:?} {query}", self.stream));
        let key = keys::hls_seen(&session);
        if kv.one(Cmd::expire(&key, APPROVAL_TTL)).await.and_then(|reply| reply.int()) == Ok(1) {
            return Ok(());
        }
        self.hls.admission.limit_viewer(RATE_LIMIT, client, Allowance::Generous).await?;
        let ask = self.ask.right_to(self.stream, session);
        self.hls
            .admission
            .approve(Applicant { ask, role: Role::Play, protocol: Protocol::Hls, query: &query, page })
            .await?;
        if let Err(error) = kv.one(Cmd::set(&key, kit::clock::unix_ms().to_string(), Some(APPROVAL_TTL))).await {
            tracing::debug!(%error, "cannot remember an approval; the callback will be asked again");
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_handler_gets_neither_the_position_nor_the_viewer_value() {
        assert_eq!(handler_query("from=1&&user=a%20b&v=x&%76=x&_HLS_skip=YES&total=3"), "user=a%20b&total=3");
    }
}
