//! Viewer values: signed values that authorise an HLS viewer's follow-up requests at any edge.
//!
//! An edge that admits a viewer mints one and writes it into the playlist's URIs as `?v=`; every edge of the cluster
//! verifies it locally. It is bound to the stream, which it does not carry, and to the client's address if the token
//! was. It is valid while its session is open; until [`Viewer::expires_at`] it also reopens that session, as the token
//! would.
//!
//! Layout (big-endian), then base64url without padding, at most [`VIEWER_LEN_MAX`] characters: `version u8 | generation
//! u8 | minted u32 | expires u32 | session [16] | token tag u8 (0, 1) + 0/16 bytes | address tag u8 (0, 4, 6) + 0/4/16
//! bytes | edge length u8 + bytes | optionally player u64 and token limit u32, each 0 for none | mac [16]`.

use crate::{
    ids::{EdgeId, RecordingId, SessionId, StreamId, TokenId},
    limits::SeatClaim,
    secret::{ClusterSecret, Keyring, MAC_BYTES, Purpose, same, short_mac},
    ticket::{FieldReader, origin_of, put_origin},
};
use data_encoding::BASE64URL_NOPAD;
use std::net::IpAddr;

/// The query parameter that carries a viewer value.
pub const PARAM: &str = "v";
/// Maximum length of a viewer value, in characters.
pub const VIEWER_LEN_MAX: usize = 176;
/// How long the value of a viewer without a token can reopen its session.
pub const LIFE_SECONDS: u64 = 24 * 3_600;

const VERSION: u8 = 1;
/// Playing a recording opens no session. In place of a session id, the viewer value has this many bytes of the
/// recording's id, followed by [`PLAYBACK_MARK`].
pub const PLAYBACK_PREFIX_LEN: usize = 8;
pub const PLAYBACK_MARK: &[u8; 8] = b"playback";

/// The [`Viewer::session`] of a value that opens this recording only.
pub fn playback_id(recording: RecordingId) -> SessionId {
    let mut bytes = *recording.as_bytes();
    bytes.iter_mut().skip(PLAYBACK_PREFIX_LEN).zip(PLAYBACK_MARK).for_each(|(byte, mark)| *byte = *mark);
    SessionId::from_bytes(bytes)
}

/// An HLS viewer that an edge admitted.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Viewer {
    pub session: SessionId,
    /// The token that admitted it; `None` if none was needed.
    pub token: Option<TokenId>,
    /// The only address it is valid for; `None` for any.
    pub client: Option<IpAddr>,
    /// The edge that opened the session.
    pub edge: EdgeId,
    /// Unix seconds.
    pub minted_at: u64,
    /// The token's expiry in Unix seconds, after which the session cannot be reopened.
    pub expires_at: u64,
    /// Present only under a viewer limit.
    pub seat: Option<SeatClaim>,
}

/// The viewer value is invalid for this cluster or stream.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("not a viewer value for this stream")]
pub struct ViewerError;

impl Viewer {
    /// Writes it for one stream.
    pub fn seal(&self, secret: &ClusterSecret, stream: &StreamId) -> String {
        let mut out = Vec::with_capacity(VIEWER_LEN_MAX);
        out.extend([VERSION, secret.generation()]);
        for time in [self.minted_at, self.expires_at] {
            out.extend(u32::try_from(time).unwrap_or(u32::MAX).to_be_bytes());
        }
        out.extend(self.session.as_bytes());
        out.push(u8::from(self.token.is_some()));
        out.extend(self.token.iter().flat_map(TokenId::as_bytes));
        put_origin(&mut out, self.client, &self.edge);
        if let Some(seat) = self.seat {
            out.extend(seat.player.unwrap_or(0).to_be_bytes());
            out.extend(seat.token_limit.unwrap_or(0).to_be_bytes());
        }
        let tag = tag_of(&out, secret, stream);
        out.extend(tag);
        BASE64URL_NOPAD.encode(&out)
    }

    /// Parses and verifies a value for one stream. The caller checks its session, expiry and address.
    pub fn open(text: &str, keys: &Keyring, stream: &StreamId) -> Result<Self, ViewerError> {
        if text.len() > VIEWER_LEN_MAX {
            return Err(ViewerError);
        }
        let bytes = BASE64URL_NOPAD.decode(text.as_bytes()).map_err(|_| ViewerError)?;
        let body_len = bytes.len().checked_sub(MAC_BYTES).ok_or(ViewerError)?;
        let (body, tag) = bytes.split_at_checked(body_len).ok_or(ViewerError)?;
        let (viewer, generation) = Self::read(body).ok_or(ViewerError)?;
        let mut known = keys.all().filter(|secret| secret.generation() == generation);
        if known.any(|secret| same(&tag_of(body, secret, stream), tag)) { Ok(viewer) } else { Err(ViewerError) }
    }

    fn read(body: &[u8]) -> Option<(Self, u8)> {
        let mut at = FieldReader(body);
        let [version, generation] = at.take()?;
        if version != VERSION {
            return None;
        }
        let minted_at = u32::from_be_bytes(at.take()?).into();
        let expires_at = u32::from_be_bytes(at.take()?).into();
        let session = SessionId::from_bytes(at.take()?);
        let token = match at.take()? {
            [0] => None,
            [1] => Some(TokenId::from_bytes(at.take()?)),
            _ => return None,
        };
        let (client, edge) = origin_of(&mut at)?;
        let seat = if at.0.is_empty() {
            None
        } else {
            let player = Some(u64::from_be_bytes(at.take()?)).filter(|player| *player != 0);
            let token_limit = Some(u32::from_be_bytes(at.take()?)).filter(|limit| *limit != 0);
            Some(SeatClaim { player, token_limit })
        };
        at.0.is_empty().then_some((Self { session, token, client, edge, minted_at, expires_at, seat }, generation))
    }
}

fn tag_of(body: &[u8], secret: &ClusterSecret, stream: &StreamId) -> [u8; MAC_BYTES] {
    short_mac(&secret.key(Purpose::Viewer), &[body, stream.as_str().as_bytes()])
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    fn viewer() -> Viewer {
        Viewer {
            session: SessionId::from_bytes([1; 16]),
            token: Some(TokenId::from_bytes([2; 16])),
            client: Some("2001:db8::1".parse().unwrap()),
            edge: EdgeId::parse("edge-0123456789abcdefghi").unwrap(),
            seat: Some(SeatClaim { player: Some(7), token_limit: None }),
            minted_at: 1_000,
            expires_at: 2_000,
        }
    }

    fn ring(text: &str) -> Keyring {
        Keyring { current: ClusterSecret::from_setting(text), previous: None }
    }

    fn stream(name: &str) -> StreamId {
        StreamId::parse(name).unwrap()
    }

    #[test]
    fn any_edge_reads_it_for_its_stream_only() {
        let keys = ring("a");
        for value in [viewer(), Viewer { token: None, client: None, ..viewer() }] {
            let text = value.seal(&keys.current, &stream("cam"));
            assert!(text.len() <= VIEWER_LEN_MAX, "{}", text.len());
            assert_eq!(Viewer::open(&text, &keys, &stream("cam")), Ok(value));
            assert_eq!(Viewer::open(&text, &keys, &stream("cam2")), Err(ViewerError));
            assert_eq!(Viewer::open(&text, &ring("b"), &stream("cam")), Err(ViewerError));
        }
        let text = viewer().seal(&keys.current, &stream("cam"));
        let rotated = Keyring { current: ClusterSecret::from_setting("b"), previous: Some(keys.current) };
        assert_eq!(Viewer::open(&text, &rotated, &stream("cam")), Ok(viewer()));
    }

    proptest! {
        #[test]
        fn damage_and_junk_are_refused(at in 0_usize..140, to: u8, junk: String) {
            let keys = ring("a");
            let text = viewer().seal(&keys.current, &stream("cam"));
            let mut bytes = text.clone().into_bytes();
            if let Some(byte) = bytes.get_mut(at) { *byte = to; }
            let damaged = String::from_utf8_lossy(&bytes).into_owned();
            prop_assert_eq!(Viewer::open(&damaged, &keys, &stream("cam")).is_ok(), damaged == text);
            prop_assert!(Viewer::open(&junk, &keys, &stream("cam")).is_err());
        }
    }
}
