//! Removes the wrappers of Enhanced RTMP v2: modifier extensions, multitrack packets, and the `FourCC` of codecs that FLV has an ID for.

use super::Normalized;
use crate::{PerTrack, TrackKind, format::flv::Tag};
use proto::wire::rtmp::message::kind;

const MULTITRACK: PerTrack<u8> = PerTrack { audio: 5, video: 6 };
const MODIFIER: u8 = 7;
const ONE_TRACK: u8 = 0;
const MANY_CODECS: u8 = 2;

/// Selects the audio and the video track with the lowest ID.
#[derive(Debug, Default)]
pub(super) struct Tracks {
    selected: PerTrack<Option<u8>>,
}

impl Tracks {
    /// `None` if the tag has no frame or configuration of a selected track.
    pub(super) fn unwrap(&mut self, tag: Tag, out: &mut Vec<Normalized>) -> Option<Tag> {
        let Some(track) = tag.track() else { return Some(tag) };
        let (first, mut rest) = match (track, &*tag.body) {
            (TrackKind::Audio, [first @ 0x90..=0x9F, rest @ ..])
            | (TrackKind::Video, [first @ 0x80..=0xFF, rest @ ..]) => (*first, rest),
            _ => {
                self.selected[track] = Some(0);
                return Some(tag);
            }
        };
        let mut packet_type = first & 0x0F;
        while packet_type == MODIFIER {
            let size = Some(number(&mut rest, 1)?).filter(|size| *size < 255).or_else(|| number(&mut rest, 2))?;
            rest.split_off(..=size)?;
            packet_type = rest.split_off_first()? & 0x0F;
        }
        let (four_cc, data) = if packet_type == MULTITRACK[track] {
            let layout = *rest.split_off_first()?;
            packet_type = layout & 0x0F;
            self.select(track, layout >> 4, rest, out)?
        } else {
            self.selected[track] = Some(0);
            rest.split_at_checked(4)?
        };
        let video = first & 0x70 | 7;
        let header: &[u8] = match (tag.tag_type, four_cc, packet_type) {
            // Only packet type 1 has a composition time.
            (kind::VIDEO, b"avc1", 1) => &[video, 1],
            (kind::VIDEO, b"avc1", 3) => &[video, 1, 0, 0, 0],
            (kind::VIDEO, b"avc1", 0 | 2) => &[video, packet_type, 0, 0, 0],
            (kind::AUDIO, b"mp4a", 0 | 1) => &[0xAF, packet_type],
            (kind::AUDIO, b".mp3", 1) => &[0x2F],
            _ if packet_type == first & 0x0F => return Some(tag.clone()).filter(|tag| tag.packet().is_some()),
            _ => &[&[first & 0xF0 | packet_type], four_cc].concat(),
        };
        Some(Tag::new(tag.tag_type, tag.timestamp, [header, data].concat())).filter(|tag| tag.packet().is_some())
    }

    /// The `FourCC` and data of the selected track in a multitrack packet.
    fn select<'a>(
        &mut self,
        track: TrackKind,
        layout: u8,
        mut rest: &'a [u8],
        out: &mut Vec<Normalized>,
    ) -> Option<(&'a [u8], &'a [u8])> {
        let common = if layout == MANY_CODECS { None } else { Some(rest.split_off(..4)?) };
        let next = || {
            let (four_cc, id) = (common.or_else(|| rest.split_off(..4))?, *rest.split_off_first()?);
            let len = if layout == ONE_TRACK { rest.len() } else { number(&mut rest, 3)? };
            Some((id, four_cc, rest.split_off(..len)?))
        };
        let entries: Vec<_> = std::iter::from_fn(next).take(256).collect();
        let selected = entries.iter().map(|(id, ..)| *id).chain(self.selected[track]).min()?;
        self.selected[track] = Some(selected);
        out.extend(entries.iter().any(|(id, ..)| *id != selected).then_some(Normalized::OtherTrack));
        entries.into_iter().find(|(id, ..)| *id == selected).map(|(_, four_cc, data)| (four_cc, data))
    }
}

fn number(data: &mut &[u8], len: usize) -> Option<usize> {
    Some(data.split_off(..len)?.iter().fold(0, |sum, byte| sum << 8 | usize::from(*byte)))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn unwrap(tracks: &mut Tracks, tag_type: u8, body: &[u8]) -> (Option<Vec<u8>>, bool) {
        let mut out = Vec::new();
        (tracks.unwrap(Tag::new(tag_type, 0, body.to_vec()), &mut out).map(|tag| tag.body.into()), !out.is_empty())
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
            assert_eq!(unwrap(&mut Tracks::default(), tag_type, body), (Some(expected.into()), false));
        }
    }

    #[test]
    fn the_lowest_track_is_kept_and_others_are_reported() {
        let (mut tracks, kept) = (Tracks::default(), Some(b"\xAF\x01a".to_vec()));
        assert_eq!(unwrap(&mut tracks, kind::AUDIO, b"\x95\x01mp4a\x01a"), (kept.clone(), false));
        assert_eq!(unwrap(&mut tracks, kind::AUDIO, b"\x95\x11mp4a\x01\0\0\x01b\0\0\0\x01a"), (kept.clone(), true));
        assert_eq!(unwrap(&mut tracks, kind::AUDIO, b"\x95\x21Opus\x02\0\0\x01bmp4a\0\0\0\x01a"), (kept, true));
        assert_eq!(unwrap(&mut tracks, kind::AUDIO, b"\x95\x01mp4a\x01b"), (None, true));
    }
}
