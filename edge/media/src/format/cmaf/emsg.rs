//! Stores cues as ID3 tags in `emsg` boxes, which precede the fragment with their frame.
//!
//! Each tag starts with a `PRIV` frame that holds the whole cue, so segments need no other copy of it.

use super::{Error, take_box};
use crate::cue::{Cue, CueKind};
use bytes::{Buf as _, BufMut as _, Bytes};
use mp4_atom::{Atom as _, Emsg, EmsgTimestamp, Encode as _};

const SCHEME: &str = "https://aomedia.org/emsg/ID3";
/// An encoder's own tag has another value, so that it is never read as a cue.
const OWN_VALUE: &str = "keystone";
const ENCODER_VALUE: &str = "encoder";
const OWNER: &[u8] = b"keystone.cues.v1\0";
/// The headers of a tag and of its first frame.
const HEADERS_LEN: usize = 20;
/// UTF-8, and the description of a `TXXX` frame.
const TEXT_PREFIX: &[u8] = b"\x03metadata\0";
const UNKNOWN_DURATION: u32 = u32::MAX;
/// Times are far below this, so sums of them cannot overflow.
const TIME_MAX_MS: u64 = 1 << 43;

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TimedCue {
    /// The presentation time of its frame in the segment.
    pub pts_ms: u64,
    pub cue: Cue,
}

impl TimedCue {
    pub fn write(&self, out: &mut Vec<u8>) {
        out.put_u64(self.pts_ms);
        self.cue.write(out);
    }

    pub fn read(input: &mut Bytes) -> Option<Self> {
        Self::read_at(input.try_get_u64().ok()?, input)
    }

    fn read_at(pts_ms: u64, input: &mut Bytes) -> Option<Self> {
        Some(Self { pts_ms, cue: Cue::read(input)? }).filter(|_| pts_ms <= TIME_MAX_MS)
    }

    /// Whether playlists are made from it. Other cues are only in the segments.
    pub const fn is_listed(&self) -> bool {
        matches!(self.cue.kind, CueKind::Caption | CueKind::Scte35)
    }
}

/// The cues of a part or segment, in order. They do not keep it allocated.
pub fn cues(mut data: &[u8]) -> Vec<TimedCue> {
    let boxes = std::iter::from_fn(|| take_box(&mut data).ok()).filter(|(kind, _)| *kind == Emsg::KIND);
    let read = |(_, mut body): (_, &[u8])| {
        let emsg = Emsg::decode_body(&mut body).ok().filter(|emsg| emsg.value == OWN_VALUE)?;
        let EmsgTimestamp::Absolute(pts_ms) = emsg.presentation_time else { return None };
        let record = emsg.message_data.get(HEADERS_LEN..)?.strip_prefix(OWNER)?;
        TimedCue::read_at(pts_ms, &mut Bytes::copy_from_slice(record))
    };
    boxes.filter_map(read).collect()
}

pub(crate) fn with_cues(cues: &[TimedCue], fragment: Bytes) -> Result<Bytes, Error> {
    let mut out = Vec::new();
    for TimedCue { pts_ms, cue } in cues {
        let emsg = |value: &str, message_data| Emsg {
            timescale: 1_000,
            presentation_time: EmsgTimestamp::Absolute(*pts_ms),
            event_duration: if cue.duration_ms == 0 { UNKNOWN_DURATION } else { cue.duration_ms },
            id: u32::try_from(cue.id % (1 << 32)).unwrap_or_default(),
            scheme_id_uri: SCHEME.into(),
            value: value.into(),
            message_data,
        };
        emsg(OWN_VALUE, tag(cue)).encode(&mut out)?;
        if cue.kind == CueKind::Id3 {
            emsg(ENCODER_VALUE, cue.data.to_vec()).encode(&mut out)?;
        }
    }
    Ok(if out.is_empty() { fragment } else { [&out, &*fragment].concat().into() })
}

/// A tag of version 2.4.
fn tag(cue: &Cue) -> Vec<u8> {
    let size = |body: &[u8]| [21, 14, 7, 0].map(|shift: u8| (body.len() >> shift).to_le_bytes()[0] & 0x7F);
    let frame = |id: &[u8], body: &[u8]| [id, &size(body), &[0, 0], body].concat();
    let mut record = OWNER.to_vec();
    cue.write(&mut record);
    let mut frames = frame(b"PRIV", &record);
    if cue.kind == CueKind::Metadata {
        frames.extend(frame(b"TXXX", &[TEXT_PREFIX, &cue.data].concat()));
    }
    [&b"ID3\x04\0\0"[..], &size(&frames), &frames].concat()
}
