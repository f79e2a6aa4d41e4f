//! Removes the wrappers of Enhanced RTMP v2: modifier extensions, multitrack packets, and the `FourCC` of codecs that FLV has an ID for.

use super::Tag;
use crate::{PerTrack, TrackKind};
use proto::wire::rtmp::message::kind;

const MULTITRACK: PerTrack<u8> = PerTrack { audio: 5, video: 6 };
const MODIFIER: u8 = 7;
const ONE_TRACK: u8 = 0;
const MANY_CODECS: u8 = 2;

/// Passes each track of a tag to `out`, with its ID. `None` if the tag is truncated.
pub(super) fn unwrap(tag: &Tag, mut out: impl FnMut(u8, &Tag)) -> Option<()> {
    let track = tag.track()?;
    let ((TrackKind::Audio, &[first @ 0x90..=0x9F, ..]) | (TrackKind::Video, &[first @ 0x80..=0xFF, ..])) =
        (track, &*tag.body)
    else {
        out(0, tag);
        return tag.packet().map(drop);
    };
    let mut packet_type = first & 0x0F;
    let mut rest = tag.body.get(1..)?;
    while packet_type == MODIFIER {
        let size = match number(&mut rest, 1)? {
            255 => number(&mut rest, 2)?,
            size => size,
        };
        rest.split_off(..=size)?;
        packet_type = rest.split_off_first()? & 0x0F;
    }
    if packet_type != MULTITRACK[track] {
        let (four_cc, data) = rest.split_at_checked(4)?;
        out(0, &single_track(tag, first, packet_type, four_cc, data));
        return Some(());
    }
    let multitrack_header = *rest.split_off_first()?;
    let layout = multitrack_header >> 4;
    let packet_type = multitrack_header & 0x0F;
    let common = if layout == MANY_CODECS { None } else { Some(rest.split_off(..4)?) };
    for _ in 0..=u8::MAX {
        let four_cc = common.or_else(|| rest.split_off(..4))?;
        let id = *rest.split_off_first()?;
        let len = if layout == ONE_TRACK { rest.len() } else { number(&mut rest, 3)? };
        let data = rest.split_off(..len)?;
        out(id, &single_track(tag, first, packet_type, four_cc, data));
        if rest.is_empty() {
            break;
        }
    }
    Some(())
}

/// Makes a tag of one track's `data`, in the legacy format if the codec has one. `first` is the first byte of `tag`.
fn single_track(tag: &Tag, first: u8, packet_type: u8, four_cc: &[u8], data: &[u8]) -> Tag {
    let video = first & 0x70 | 7;
    let header: &[u8] = match (tag.tag_type, four_cc, packet_type) {
        // Only packet type 1 has a composition time.
        (kind::VIDEO, b"avc1", 1) => &[video, 1],
        (kind::VIDEO, b"avc1", 3) => &[video, 1, 0, 0, 0],
        (kind::VIDEO, b"avc1", 0 | 2) => &[video, packet_type, 0, 0, 0],
        (kind::AUDIO, b"mp4a", 0 | 1) => &[0xAF, packet_type],
        (kind::AUDIO, b".mp3", 1) => &[0x2F],
        _ if packet_type == first & 0x0F => return tag.clone(),
        _ => &[&[first & 0xF0 | packet_type], four_cc].concat(),
    };
    Tag::new(tag.tag_type, tag.timestamp, [header, data].concat())
}

/// Takes a big-endian number of `len` bytes from `data`.
fn number(data: &mut &[u8], len: usize) -> Option<usize> {
    Some(data.split_off(..len)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn tracks(tag_type: u8, body: &[u8]) -> Vec<(u8, Vec<u8>)> {
        let mut out = Vec::new();
        unwrap(&Tag::new(tag_type, 0, body.to_vec()), |id, tag| out.push((id, tag.body.to_vec()))).unwrap();
        out
    }

    #[test]
    fn codecs_with_an_flv_id_get_legacy_tags() {
        for (tag_type, body, expected) in [
            (kind::VIDEO, &b"\x90avc1c"[..], &b"\x17\0\0\0\0c"[..]),
            (kind::VIDEO, b"\xA1avc1\0\0\x28f", b"\x27\x01\0\0\x28f"),
            (kind::VIDEO, b"\x93avc1f", b"\x17\x01\0\0\0f"),
            (kind::AUDIO, b"\x91mp4af", b"\xAF\x01f"),
            (kind::VIDEO, b"\x93hvc1f", b"\x93hvc1f"),
            (kind::VIDEO, b"\x97\x02nnn\x03hvc1f", b"\x93hvc1f"),
        ] {
            assert_eq!(tracks(tag_type, body), [(0, expected.into())]);
        }
    }

    #[test]
    fn each_multitrack_layout_yields_all_its_tracks() {
        let aac = |id, frame| (id, vec![0xAF, 1, frame]);
        assert_eq!(tracks(kind::AUDIO, b"\x95\x01mp4a\x01a"), [aac(1, b'a')]);
        assert_eq!(tracks(kind::AUDIO, b"\x95\x11mp4a\x01\0\0\x01b\0\0\0\x01a"), [aac(1, b'b'), aac(0, b'a')]);
        assert_eq!(
            tracks(kind::AUDIO, b"\x95\x21Opus\x02\0\0\x01bmp4a\0\0\0\x01a"),
            [(2, b"\x91Opusb".into()), aac(0, b'a')]
        );
    }
}
