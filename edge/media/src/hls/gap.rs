//! Gaps: the segments without media by which a playlist grows while the encoder is away.
//!
//! Several players ignore `EXT-X-GAP` and load them, so each has a file. The files are constants, and reveal nothing of a stream.

use super::{Container, Name, name::Kind};
use bytes::Bytes;
use std::ops::Range;

/// The run in the name of every gap.
const RUN: u32 = 0;
/// video.js gives up for good at the tenth segment in a row that adds nothing to its buffer. Each one that it passes also
/// puts its clock behind the playlist's, which must stay less than the playlist lasts.
const EMPTY_INTERVAL: u64 = 6;

const FREE_BOX: &[u8] = b"\0\0\0\x08free";
/// The header of a `free` box that holds two MPEG-TS packets.
const PACKETS_BOX_HEADER: &[u8] = b"\0\0\x01\x80free";
const NULL_PACKET_HEADER: &[u8] = &[0x47, 0x1F, 0xFF, 0x10];
const NULL_PAYLOAD: &[u8] = &[0xFF; 184];

/// Whether a playlist without parts has gaps. FFmpeg gives up on a playlist that does not grow, but VLC and GStreamer stop at a gap.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Hash)]
pub enum GapListing {
    #[default]
    Listed,
    /// Sequence numbers count only the gaps from before the player joined.
    Omitted { counted: u32 },
}

/// The content of a gap. Its value is the number in its name.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum GapFile {
    /// A `free` box or a null packet, which parsers skip. Chromium would fail on an error.
    Padding = 0,
    /// Null packets in a `free` box. video.js fails on MP4 without media, but takes this for MPEG-TS, in which it accepts that.
    BoxedPackets = 1,
    /// No bytes. video.js retries it until the earlier gaps have left the playlist, and then goes to the live position.
    Empty = 2,
}

impl GapFile {
    /// The file of the gap with this index in a dropout.
    pub(super) const fn in_dropout(container: Container, index: u64) -> Self {
        match container {
            _ if index % EMPTY_INTERVAL == EMPTY_INTERVAL - 1 => Self::Empty,
            Container::Fmp4 => Self::BoxedPackets,
            Container::Ts => Self::Padding,
        }
    }

    pub(super) const fn name(self, kind: Kind) -> Name {
        Name { kind, run: RUN, number: self as u64 }
    }

    /// `None` if that is not the name of a gap.
    pub(super) fn content(name: &Name) -> Option<Bytes> {
        let files = [Self::Padding, Self::BoxedPackets, Self::Empty];
        let file = files.into_iter().find(|file| file.name(name.kind) == *name)?;
        let packet = [NULL_PACKET_HEADER, NULL_PAYLOAD].concat();
        match (file, name.kind) {
            (Self::Padding, Kind::Segment | Kind::Gop) => Some(Bytes::from_static(FREE_BOX)),
            (Self::Padding, Kind::TsSegment | Kind::TsGop) => Some(packet.into()),
            (Self::BoxedPackets, Kind::Segment | Kind::Gop) => {
                Some([PACKETS_BOX_HEADER, &packet, &packet].concat().into())
            }
            (Self::Empty, Kind::Segment | Kind::Gop | Kind::TsSegment | Kind::TsGop) => Some(Bytes::new()),
            _ => None,
        }
    }
}

/// The indexes of a dropout's gaps that stay listed as long as the segment after them: those from the last empty one on.
///
/// They keep video.js waiting until it has moved to the live position. If it loaded media first, it would place that before the playlist's start.
pub(super) const fn lingering(count: u64) -> Range<u64> {
    if count < EMPTY_INTERVAL { 0..0 } else { count - count % EMPTY_INTERVAL - 1..count }
}
