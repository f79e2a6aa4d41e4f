//! HLS during a rolling upgrade from 0.1.
//!
//! Edges of 0.1 serve the playlists of SRS and know no other URLs. A balancer may send any request to them, so until the last one has left, this edge
//! hands out their URLs and relays those to them. Afterwards the same playlist URL continues from this edge's window.

use super::{
    Ask, Hls,
    playlist::{Variant, query},
};
use crate::{
    error::{ApiError, Fault},
    peers::{self, Peer},
    srs,
};
use bytes::Bytes;
use proto::{StreamId, api::Rendition, viewer::Viewer};
use reqwest::StatusCode;
use std::time::Duration;

/// The limit on concurrent relayed requests.
pub(super) const RELAYS_MAX: usize = 128;
const RELAY_TIMEOUT: Duration = Duration::from_secs(10);
const RESPONSE_BYTES_MAX: usize = 32 * 1024 * 1024;
/// The value that 0.1 announces for every stream.
const BANDWIDTH: u32 = 4_000_000;

pub(super) fn multivariant(stream: &StreamId, value: &str) -> String {
    format!(
        "#EXTM3U\n#EXT-X-VERSION:3\n#EXT-X-STREAM-INF:BANDWIDTH={BANDWIDTH}\n{}\n",
        Variant::Legacy.uri(stream, Rendition::Source, Some(value))
    )
}

/// The content type of a segment name of 0.1, `{epoch}.{name}.{extension}`.
fn content_type(file: &str) -> Option<&'static str> {
    let (epoch, rest) = file.split_once('.')?;
    let (name, extension) = rest.split_once('.')?;
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'-' | b'_');
    if epoch.is_empty() || !epoch.bytes().all(|byte| byte.is_ascii_digit()) || !name.bytes().all(is_plain) {
        return None;
    }
    match extension {
        "ts" => Some("video/mp2t"),
        "m4s" | "mp4" => Some("video/mp4"),
        _ => None,
    }
}

fn is_relay_target(peer: &Peer) -> bool {
    peer.legacy && !peer.is_unreachable()
}

impl Hls {
    pub(crate) fn has_legacy_edges(&self) -> bool {
        !self.cluster.peers.filter(|peer| peer.legacy).is_empty()
    }

    pub(super) fn relays_to_legacy(&self) -> bool {
        !self.cluster.peers.filter(is_relay_target).is_empty()
    }

    /// `None` if no edge of 0.1 is left.
    pub(super) async fn relay_playlist(&self, stream: &StreamId, ask: &Ask) -> Result<Option<String>, ApiError> {
        let value = self.unbound_value(stream, ask)?;
        let Some(body) = self
            .relay(
                "playlist",
                &Variant::Legacy.uri(stream, Rendition::Source, value.as_deref()),
                ApiError::StreamNotLive,
            )
            .await?
        else {
            return Ok(None);
        };
        Ok(Some(String::from_utf8_lossy(&body).replace(&query(value.as_deref()), &query(ask.viewer.as_deref()))))
    }

    pub(super) async fn relay_segment(
        &self,
        stream: &StreamId,
        file: &str,
        ask: &Ask,
    ) -> Result<(Bytes, &'static str), ApiError> {
        let content_type = content_type(file).ok_or(ApiError::SegmentNotFound)?;
        let uri = format!("{stream}.{file}{}", query(self.unbound_value(stream, ask)?.as_deref()));
        Ok((
            self.relay("segment", &uri, ApiError::SegmentNotFound).await?.ok_or(ApiError::SegmentNotFound)?,
            content_type,
        ))
    }

    /// The viewer value without its client address, which this edge has checked and the other edge does not see.
    fn unbound_value(&self, stream: &StreamId, ask: &Ask) -> Result<Option<String>, ApiError> {
        let Some(text) = &ask.viewer else { return Ok(None) };
        let keyring = &self.cluster.secrets()?.keyring;
        let value = Viewer::open(text, keyring, stream).map_err(|_| ApiError::TokenInvalid(Fault::Unknown))?;
        Ok(Some(Viewer { client: None, ..value }.seal(&keyring.current, stream)))
    }

    /// Errors are not logged with their cause, because its URL contains the viewer value.
    async fn relay(&self, kind: &str, uri: &str, not_found: ApiError) -> Result<Option<Bytes>, ApiError> {
        let (peers, metrics) = (&self.cluster.peers, &self.cluster.metrics.hls);
        let mut targets = peers.filter(is_relay_target);
        targets.sort_by_cached_key(|peer| (peer.draining, kit::random::bytes::<1>()));
        let relay = async {
            let _permit = self.relays.acquire().await;
            for peer in &targets {
                let response = peers.get_public(peer, &format!("/live/{uri}")).send().await;
                let Some(response) = response.ok().filter(|response| peers::is_from(response, peer)) else { continue };
                return match response.status() {
                    StatusCode::OK => {
                        srs::read(response, RESPONSE_BYTES_MAX).await.map(Some).map_err(|_| ApiError::NodeUnavailable)
                    }
                    StatusCode::NOT_FOUND => Err(not_found),
                    _ => Err(ApiError::NodeUnavailable),
                };
            }
            Ok(None)
        };
        let result = tokio::time::timeout(RELAY_TIMEOUT, relay).await.unwrap_or(Err(ApiError::NodeUnavailable));
        match &result {
            Ok(None) => {}
            Ok(Some(_)) => metrics.fetched(kind, "found"),
            Err(ApiError::NodeUnavailable) => metrics.fetched(kind, "failed"),
            Err(_) => metrics.fetched(kind, "absent"),
        }
        result
    }
}
