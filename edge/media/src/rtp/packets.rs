//! Holds the RTP packets of a frame, without the header fields that differ between receivers.

use crate::{
    Frame, MediaTime, Payload, TrackId, TrackKind,
    codec::h264::is_first_slice,
    format::rtp::{ends_h264_slice, h264_slice_data, packetize_h264},
    frame::{FINGERPRINT_LEN, fingerprint},
};
use std::{
    ops::Range,
    sync::{Arc, OnceLock},
    time::Duration,
};

/// A larger frame is forwarded in parts.
const PACKETS_MAX: usize = 64;
/// How long the rest of a frame is awaited before its first part is forwarded.
const ASSEMBLY_TIMEOUT: Duration = Duration::from_millis(10);

/// The last packet of a forwarded frame is padded by up to this much, so that audio can follow it in one GSO message.
const FORWARDED_PADDING_MAX: u8 = 16;

/// An RTP packet without the fields that differ between receivers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Packet<'a> {
    pub sequence: u64,
    pub timestamp: u32,
    pub marker: bool,
    /// It starts a keyframe or its parameter sets.
    pub keyframe: bool,
    /// Empty for padding.
    pub payload: &'a [u8],
    /// Bytes of RTP padding that follow the payload towards viewers.
    pub padding: u8,
}

/// Consecutive packets of one frame. That is the whole frame, unless it is very large or packets were lost or delayed.
#[derive(Debug, Clone)]
pub struct Packets {
    /// The sequence number of the first packet.
    pub(super) first: u64,
    /// What was added to a timestamp of the timeline that both tracks share. `None` if each track has its own clock.
    pub(super) timeline_offset: Option<MediaTime>,
    /// When the cluster received the frame, if its arrival does not tell.
    pub(super) received: Option<MediaTime>,
    data: Arc<Data>,
}

#[derive(Debug)]
struct Data {
    track: TrackKind,
    /// When the last packet arrived; `None` if the frame comes from a cache.
    arrival: Option<Duration>,
    /// The marker bit of the last packet.
    marker: bool,
    /// All payloads, and where each ends.
    bytes: Vec<u8>,
    ends: Vec<usize>,
    /// The RTP padding of each payload. Empty if none has any.
    paddings: Vec<u8>,
    fingerprint: OnceLock<Option<u64>>,
}

impl Data {
    const fn new(track: TrackKind) -> Self {
        Self {
            track,
            arrival: None,
            marker: true,
            bytes: Vec::new(),
            ends: Vec::new(),
            paddings: Vec::new(),
            fingerprint: OnceLock::new(),
        }
    }

    fn push(&mut self, header: &[u8], body: &[u8]) {
        self.bytes.extend_from_slice(header);
        self.bytes.extend_from_slice(body);
        self.ends.push(self.bytes.len());
    }

    fn pad_last_packet(&mut self) {
        let [.., before, start, end] = self.ends[..] else { return };
        let missing = (start - before).checked_sub(end - start).and_then(|missing| u8::try_from(missing).ok());
        if let Some(missing @ 1..=FORWARDED_PADDING_MAX) = missing
            && self.bytes.get(start..).is_some_and(ends_h264_slice)
        {
            self.paddings.resize(self.ends.len() - 1, 0);
            self.paddings.push(missing);
        }
    }
}

impl Packets {
    /// Packetizes the NAL units of an H.264 frame.
    pub(super) fn from_h264<'a>(units: impl Iterator<Item = &'a [u8]>, arrival: Option<Duration>) -> Self {
        let mut data = Data { arrival, ..Data::new(TrackKind::Video) };
        packetize_h264(units, |header, body, padding| {
            data.push(header, body);
            data.paddings.push(padding);
        });
        Self::new(0, data)
    }

    pub(super) fn from_opus(packet: &[u8], arrival: Duration) -> Self {
        let mut data = Data { arrival: Some(arrival), marker: false, ..Data::new(TrackKind::Audio) };
        data.push(&[], packet);
        Self::new(0, data)
    }

    fn new(first: u64, data: Data) -> Self {
        Self { first, timeline_offset: None, received: None, data: Arc::new(data) }
    }

    pub fn sequences(&self) -> Range<u64> {
        self.first..self.first + self.count()
    }

    pub fn count(&self) -> u64 {
        self.data.ends.len() as u64
    }

    /// The total length of the payloads.
    pub fn bytes(&self) -> usize {
        self.data.bytes.len()
    }

    pub fn payloads(&self) -> impl Iterator<Item = &[u8]> {
        self.sequences().filter_map(|sequence| self.payload(sequence))
    }

    #[inline]
    pub(super) fn payload(&self, sequence: u64) -> Option<&[u8]> {
        let index = usize::try_from(sequence.checked_sub(self.first)?).ok()?;
        let start = index.checked_sub(1).and_then(|previous| self.data.ends.get(previous)).map_or(0, |end| *end);
        self.data.bytes.get(start..*self.data.ends.get(index)?)
    }

    /// The padding for one of its payloads.
    #[inline]
    pub(super) fn padding(&self, sequence: u64) -> u8 {
        let index = usize::try_from(sequence.wrapping_sub(self.first)).unwrap_or(usize::MAX);
        self.data.paddings.get(index).copied().unwrap_or(0)
    }

    #[inline]
    pub(super) fn has_marker(&self, sequence: u64) -> bool {
        self.data.marker && sequence + 1 == self.sequences().end
    }

    pub(super) fn arrival(&self) -> Option<Duration> {
        self.data.arrival
    }

    /// The sequence number at which the fingerprinted data starts, after any parameter sets and SEI.
    pub(super) fn content_start(&self) -> u64 {
        let is_prefix =
            |payload: &&[u8]| self.data.track == TrackKind::Video && h264_slice_data(payload).next().is_none();
        self.first + self.payloads().take_while(is_prefix).count() as u64
    }
}

impl Payload for Packets {
    fn size(&self) -> usize {
        size_of::<Data>()
            + self.data.bytes.capacity()
            + self.data.paddings.capacity()
            + self.data.ends.capacity() * size_of::<usize>()
    }

    /// Covers only slice data, so it does not depend on the packetizer.
    fn fingerprint(&self) -> Option<u64> {
        *self.data.fingerprint.get_or_init(|| {
            if self.data.track == TrackKind::Audio {
                return (self.bytes() > 0).then(|| fingerprint(&self.data.bytes));
            }
            let slices = || self.payloads().flat_map(h264_slice_data);
            let (starts_unit, first) = slices().next()?;
            let len: usize = slices().map(|(_, data)| data.len()).sum();
            let enough = self.data.marker || len >= FINGERPRINT_LEN;
            (starts_unit && is_first_slice(first) && enough).then(|| fingerprint(slices().flat_map(|(_, data)| data)))
        })
    }

    fn precedes(&self, other: &Self) -> bool {
        self.first < other.first
    }
}

/// The packets of a frame that is still arriving.
#[derive(Debug)]
pub(super) struct Assembly {
    first: u64,
    time: MediaTime,
    keyframe: bool,
    started: Duration,
    data: Data,
}

impl Assembly {
    pub(super) const fn new(now: Duration, track: TrackKind, first: u64, time: MediaTime) -> Self {
        Self { first, time, keyframe: false, started: now, data: Data::new(track) }
    }

    pub(super) fn continues_with(&self, sequence: u64, time: MediaTime) -> bool {
        self.first + self.data.ends.len() as u64 == sequence && self.time == time
    }

    pub(super) fn push(&mut self, now: Duration, packet: &Packet<'_>) {
        self.data.push(&[], packet.payload);
        self.keyframe |= packet.keyframe;
        self.data.marker = packet.marker;
        self.data.arrival = Some(now);
    }

    pub(super) fn is_complete(&self) -> bool {
        self.data.marker || self.data.track == TrackKind::Audio || self.data.ends.len() >= PACKETS_MAX
    }

    pub(super) fn is_overdue(&self, now: Duration) -> bool {
        now.saturating_sub(self.started) >= ASSEMBLY_TIMEOUT
    }

    pub(super) fn finish(self) -> Frame<Packets> {
        let Self { first, time, keyframe, mut data, .. } = self;
        if data.track == TrackKind::Video && data.marker {
            data.pad_last_packet();
        }
        Frame { track: TrackId::main(data.track), dts: time, pts: time, keyframe, payload: Packets::new(first, data) }
    }
}
