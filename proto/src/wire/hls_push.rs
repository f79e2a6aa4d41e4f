//! The body of a response that pushes a rendition's playlists and parts (docs/hls.md). `web/src/play/hls-push-wire.ts` reads it too.
//!
//! It is a series of updates. Each has the length of its [`Head`] in four big-endian bytes, the head as JSON, the gzipped playlist, and the parts.

use serde::{Deserialize, Serialize};
use std::time::Duration;

/// A media playlist that has this header can be pushed.
pub const OFFER_HEADER: &str = "x-keystone-push";
/// It replaces `m3u8` in the playlist's URL.
pub const EXTENSION: &str = "push";
/// It stands for the viewer value, so that all viewers get the same bytes.
pub const VIEWER_VARIABLE: &str = "{$v}";
/// The client has to ask again after this long. Otherwise one that has vanished would keep its seat until every buffer on its way is full.
pub const RESPONSE_DURATION: Duration = Duration::from_secs(20);

const HEAD_BYTES_MAX: usize = 16 * 1024;

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Head {
    /// The `_HLS_msn` that asks for the next update.
    pub msn: u64,
    /// The `_HLS_part` that asks for the next update.
    pub part: u32,
    /// The size of the gzipped playlist in bytes.
    pub playlist: usize,
    pub parts: Vec<PartHead>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct PartHead {
    /// Its URI in the playlist, without the query.
    pub name: String,
    pub size: usize,
}

impl Head {
    /// The head, preceded by its length.
    pub fn encode(&self) -> Vec<u8> {
        let json = serde_json::json!(self).to_string();
        let len = u32::try_from(json.len()).unwrap_or(u32::MAX);
        [len.to_be_bytes().as_slice(), json.as_bytes()].concat()
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("the head of a pushed update is malformed")]
pub struct Malformed;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Update<'a> {
    pub head: Head,
    /// It is gzipped.
    pub playlist: &'a [u8],
    /// They are in the order of [`Head::parts`].
    pub parts: Vec<&'a [u8]>,
    /// How many bytes of the body it takes.
    pub len: usize,
}

impl<'a> Update<'a> {
    /// Reads the update at the start of `body`. Returns `None` until all of it is there.
    pub fn parse(body: &'a [u8]) -> Result<Option<Self>, Malformed> {
        let Some((prefix, mut rest)) = body.split_first_chunk() else { return Ok(None) };
        let head_len = usize::try_from(u32::from_be_bytes(*prefix)).map_err(|_| Malformed)?;
        if head_len > HEAD_BYTES_MAX {
            return Err(Malformed);
        }
        let Some(json) = rest.split_off(..head_len) else { return Ok(None) };
        let head: Head = serde_json::from_slice(json).map_err(|_| Malformed)?;
        let Some(playlist) = rest.split_off(..head.playlist) else { return Ok(None) };
        let parts: Option<Vec<_>> = head.parts.iter().map(|part| rest.split_off(..part.size)).collect();
        Ok(parts.map(|parts| Self { head, playlist, parts, len: body.len().saturating_sub(rest.len()) }))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_update_is_read_once_it_is_complete() {
        let parts = vec![PartHead { name: "a".into(), size: 3 }, PartHead { name: "b".into(), size: 0 }];
        let head = Head { msn: 7, part: 2, playlist: 4, parts };
        let bytes = [head.encode().as_slice(), b"listone"].concat();
        for len in 0..bytes.len() {
            assert_eq!(Update::parse(&bytes[..len]), Ok(None), "{len}");
        }
        let expected = Update { head, playlist: b"list", parts: vec![b"one", b""], len: bytes.len() };
        assert_eq!(Update::parse(&bytes.repeat(2)), Ok(Some(expected)));
    }

    #[test]
    fn other_content_is_malformed() {
        assert_eq!(Update::parse(b"<!doctype html>"), Err(Malformed));
        assert_eq!(Update::parse(b"\0\0\0\x02{}"), Err(Malformed));
    }
}
