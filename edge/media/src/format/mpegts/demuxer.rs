//! Turns a live transport stream into frames, which have yet to be normalized.
//!
//! The program tables say which packet IDs (PIDs) are the selected tracks. Each track joins the payloads of its packets
//! into PES packets, and cuts frames from those. Its continuity counter shows where packets were lost.

use super::{
    PACKET_LEN, Packet, TIMESCALE, TIMESTAMP_RANGE,
    audio::{AudioFramer, split_opus, unpack_302m},
    cues::CueReader,
    payload, pid, read_timestamp,
    tables::{Entry, PAT_PID, Tables},
};
use crate::{Demuxed, Frame, MediaTime, PerTrack, TrackId, TrackKind, codec::Codec, time::ms};
use bytes::Bytes;
use proto::wire::srt::TrackSelection;
use std::{collections::BTreeMap, time::Duration};

/// A larger frame is dropped as damaged.
const FRAME_LEN_MAX: usize = 8 * 1024 * 1024;
/// A larger buffer is not kept for the next frame.
const SPARE_LEN_MAX: usize = 128 * 1024;
/// A start code, and enough of what follows to recognize a first slice.
const FRAME_START_LEN: usize = 6;
/// FLV has 24 bits for the composition time, and no encoder reorders this far.
const REORDERING_MAX: MediaTime = ms(60_000);
/// A video frame normally ends where the next one starts. After this pause, one that looks complete is taken as it is.
const FRAME_END_TIMEOUT: Duration = Duration::from_millis(100);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Timestamps {
    dts: MediaTime,
    pub(super) pts: MediaTime,
}

/// What the first transport packet of a PES packet holds.
#[derive(Debug)]
pub(super) struct PesHeader<'a> {
    pub(super) timestamps: Option<Timestamps>,
    /// The length of the whole payload, if it is given.
    payload_len: Option<usize>,
    /// The start of the payload.
    pub(super) data: &'a [u8],
}

/// The payload of a PES packet. For video, it includes later packets of the same frame.
#[derive(Debug)]
struct Unit {
    timestamps: Option<Timestamps>,
    data: Vec<u8>,
    /// The bytes that the PES packet still lacks, if it has a length.
    missing: Option<usize>,
    /// When a packet arrived that may be the last.
    ended_at: Option<Duration>,
}

impl Unit {
    /// Appends a packet's `data` up to the end of the PES packet, and returns how many bytes it took.
    fn append(&mut self, now: Duration, packet: &Packet, mut data: &[u8]) -> usize {
        let may_be_last = match &mut self.missing {
            Some(missing) => {
                data = data.get(..*missing).unwrap_or(data);
                *missing -= data.len();
                *missing == 0
            }
            None => is_stuffed(packet),
        };
        self.data.extend_from_slice(data);
        self.ended_at = may_be_last.then_some(now);
        data.len()
    }
}

#[derive(Debug)]
struct ElementaryStream {
    kind: TrackKind,
    entry: Entry,
    format: crate::Track,
    framer: AudioFramer,
    previous: Option<Packet>,
    unit: Option<Unit>,
    /// The video frame before `unit`, until its end is found. PES packets need not start with a frame.
    held: Option<Unit>,
    /// A PES packet has started in the middle of a frame, so the end of one no longer implies the end of a frame.
    is_unaligned: bool,
    /// The buffer of an earlier unit, so that the next need not grow packet by packet.
    spare: Vec<u8>,
}

#[derive(Debug)]
pub struct Demuxer {
    tables: Tables,
    tracks: BTreeMap<TrackId, ElementaryStream>,
    cues: BTreeMap<u16, CueReader>,
    /// The latest decode timestamp, without wraps.
    clock: Option<MediaTime>,
}

impl Demuxer {
    pub fn new(selection: TrackSelection) -> Self {
        Self { tables: Tables::new(selection), tracks: BTreeMap::new(), cues: BTreeMap::new(), clock: None }
    }

    /// Whether the stream lacks the program or audio track that was asked for.
    pub const fn is_selection_missing(&self) -> bool {
        self.tables.selection_missing
    }

    /// Whether the stream has programs or tracks that are left out, and none was asked for.
    pub const fn has_other_tracks(&self) -> bool {
        self.tables.has_other_tracks
    }

    /// For each kind, whether a main track is selected whose codec may pass without conversion. Ingest expects these.
    pub fn tracks(&self) -> PerTrack<bool> {
        PerTrack::from_fn(|kind| {
            let Some(entry) = self.tables.tracks.get(&TrackId::main(kind)) else { return false };
            entry.codec.is_universal() || entry.codec == Codec::Hevc
        })
    }

    /// Reads the output of an [`Aligner`](super::Aligner). Call it during pauses too, without packets.
    pub fn push(&mut self, now: Duration, packets: &[u8], out: &mut Vec<Demuxed>) {
        for packet in packets.as_chunks::<PACKET_LEN>().0 {
            self.push_packet(now, packet, out);
        }
        if let Some(track) = self.tracks.get_mut(&TrackId::VIDEO)
            && !track.is_unaligned
            && let Some(unit) = &track.unit
            && let Some(ended_at) = unit.ended_at
            && now >= ended_at + FRAME_END_TIMEOUT
        {
            track.emit(out);
        }
    }

    fn push_packet(&mut self, now: Duration, packet: &Packet, out: &mut Vec<Demuxed>) {
        let has_error = packet[1] & 0x80 != 0;
        if has_error {
            return;
        }
        let packet_pid = pid(packet[1], packet[2]);
        let unit_start = packet[1] & 0x40 != 0;
        if unit_start {
            self.tables.count(packet_pid);
        }
        if packet_pid != PAT_PID
            && let Some(track) = self.tracks.values_mut().rfind(|track| track.entry.pid == packet_pid)
        {
            track.push(now, packet, &mut self.clock, out);
            return;
        }
        self.tables.push(packet_pid, unit_start, payload(packet));
        self.follow_tables(out);
        if let Some((_, kind)) = self.tables.cues.iter().find(|(pid, _)| *pid == packet_pid) {
            let reader = self.cues.entry(packet_pid).or_default();
            reader.push(*kind, packet, self.clock, out);
        }
    }

    /// The following packets are of another HLS segment, whose continuity counters may start again.
    pub fn next_segment(&mut self) {
        self.tracks.values_mut().for_each(|track| track.previous = None);
    }

    /// Emits the frames that were waiting for their end.
    pub fn finish(&mut self, out: &mut Vec<Demuxed>) {
        for track in self.tracks.values_mut() {
            track.finish(out);
        }
    }

    fn follow_tables(&mut self, out: &mut Vec<Demuxed>) {
        self.cues.retain(|known, _| self.tables.cues.iter().any(|(pid, _)| pid == known));
        let listed = &self.tables.tracks;
        let removed = self.tracks.extract_if(.., |id, track| listed.get(id) != Some(&track.entry));
        for (_, mut track) in removed {
            track.finish(out);
        }
        for (id, entry) in listed {
            self.tracks.entry(*id).or_insert_with(|| ElementaryStream::new(*id, *entry));
        }
    }
}

impl ElementaryStream {
    fn new(id: TrackId, entry: Entry) -> Self {
        let format = crate::Track { language: entry.language, ..crate::Track::new(id, entry.codec, "") };
        let kind = id.kind;
        let framer = AudioFramer::default();
        Self {
            kind,
            entry,
            format,
            framer,
            previous: None,
            unit: None,
            held: None,
            is_unaligned: false,
            spare: Vec::new(),
        }
    }

    fn push(&mut self, now: Duration, packet: &Packet, clock: &mut Option<MediaTime>, out: &mut Vec<Demuxed>) {
        let mut data = payload(packet);
        let unit_start = packet[1] & 0x40 != 0;
        if data.is_empty() || !self.check_continuity(packet, out) {
            return;
        }
        if unit_start {
            let Some(header) = read_pes_header(data, clock) else { return self.lose(out) };
            self.start_pes_packet(&header, out);
            data = header.data;
        }
        let Some(unit) = &mut self.unit else { return };
        let new_len = unit.append(now, packet, data);
        let held_len = self.held.as_ref().map_or(0, |held| held.data.len());
        if unit.data.len() + held_len > FRAME_LEN_MAX {
            self.lose(out);
        } else if self.kind == TrackKind::Audio && unit.missing == Some(0) {
            self.emit(out);
        } else {
            self.complete_held(new_len, out);
        }
    }

    /// Starts a new unit, unless the PES packet continues the current video frame.
    fn start_pes_packet(&mut self, header: &PesHeader<'_>, out: &mut Vec<Demuxed>) {
        let timestamps = header.timestamps;
        let is_same_frame = |unit: &Unit| timestamps.is_none() || timestamps == unit.timestamps;
        if self.kind == TrackKind::Audio {
            self.emit(out);
        } else if !self.unit.as_ref().is_some_and(is_same_frame) {
            self.held = self.take_unit();
        }
        let unit = self.unit.get_or_insert_with(|| {
            let data = std::mem::take(&mut self.spare);
            Unit { timestamps, data, missing: None, ended_at: None }
        });
        unit.missing = header.payload_len;
    }

    /// Emits the held frame if the next one starts within the last `new_len` bytes.
    fn complete_held(&mut self, new_len: usize, out: &mut Vec<Demuxed>) -> Option<()> {
        let unit = self.unit.as_mut()?;
        let held = self.held.as_mut()?;
        let from = unit.data.len().saturating_sub(new_len + FRAME_START_LEN - 1);
        let mut starts = unit.data.get(from..)?.windows(FRAME_START_LEN);
        let at = from + starts.position(|bytes| starts_frame(self.entry.codec, bytes))?;
        // One zero belongs to a long start code.
        let end = at - usize::from(unit.data.get(..at)?.ends_with(&[0]));
        self.is_unaligned |= unit.data.get(..end)?.iter().any(|byte| *byte != 0);
        held.data.extend(unit.data.drain(..end));
        let held = self.held.take()?;
        self.emit_unit(held, out);
        Some(())
    }

    /// A unit in which no frame has started is the rest of the held one.
    fn take_unit(&mut self) -> Option<Unit> {
        let Some(mut held) = self.held.take() else { return self.unit.take() };
        held.data.extend(self.unit.take()?.data);
        Some(held)
    }

    /// Returns false for a duplicate packet.
    fn check_continuity(&mut self, packet: &Packet, out: &mut Vec<Demuxed>) -> bool {
        let Some(previous) = self.previous.replace(*packet) else { return true };
        let step = packet[3].wrapping_sub(previous[3]) & 0x0f;
        if step == 0 && payload(packet) == payload(&previous) {
            return false;
        }
        let is_announced = packet[3] & 0x20 != 0 && packet[4] > 0 && packet[5] & 0x80 != 0;
        if step != 1 && !is_announced {
            self.lose(out);
        }
        true
    }

    /// Drops what may be incomplete. Later video frames still pass, and decoders conceal the damage until the next keyframe.
    fn lose(&mut self, out: &mut Vec<Demuxed>) {
        self.finish(out);
        out.push(Demuxed::Loss);
    }

    /// Ends the current unit early. Audio keeps its whole frames.
    fn finish(&mut self, out: &mut Vec<Demuxed>) {
        self.unit.take_if(|unit| self.kind == TrackKind::Video && unit.ended_at.is_none());
        self.emit(out);
        self.framer.reset();
    }

    fn emit(&mut self, out: &mut Vec<Demuxed>) {
        if let Some(unit) = self.take_unit() {
            self.emit_unit(unit, out);
        }
    }

    fn emit_unit(&mut self, Unit { timestamps, mut data, .. }: Unit, out: &mut Vec<Demuxed>) {
        match (self.entry.codec, timestamps) {
            (Codec::Aac | Codec::Mp3, _) => self.framer.push(&self.format, timestamps.map(|at| at.pts), &data, out),
            (Codec::S302m, Some(at)) => out.extend(unpack_302m(&self.format, at.pts, &data)),
            (Codec::Opus, Some(at)) => split_opus(&self.format, at.pts, &data, out),
            (codec, Some(Timestamps { dts, pts })) => {
                // Normalization finds the keyframes among NAL units, and a converter's decoder those of other codecs.
                let has_units = codec.syntax().is_some();
                let start = if has_units { find_start_code(&data) } else { Some(0) };
                if let Some(start) = start
                    && let Some(bytes) = data.get(start..)
                {
                    let pts = pts.clamp(dts, dts + REORDERING_MAX);
                    let keyframe = !has_units;
                    let frame = Frame::new(&self.format, (dts, pts), keyframe, Bytes::copy_from_slice(bytes));
                    out.push(Demuxed::Frame(frame));
                }
            }
            (_, None) => {}
        }
        if data.capacity() <= SPARE_LEN_MAX {
            data.clear();
            self.spare = data;
        }
    }
}

fn find_start_code(data: &[u8]) -> Option<usize> {
    data.windows(3).position(|code| code == [0, 0, 1])
}

/// Whether `bytes` can be the start of a frame, and not a further slice or filler data.
fn starts_frame(codec: Codec, bytes: &[u8]) -> bool {
    const MPEG2_SLICES: std::ops::RangeInclusive<u8> = 0x01..=0xAF;
    let unit = bytes.strip_prefix(&[0, 0, 1]);
    match (codec.syntax(), unit) {
        (Some(syntax), Some(unit)) => syntax.starts_frame(unit) != Some(false) && !syntax.is_filler(unit),
        (Some(_), None) => false,
        (None, _) if codec != Codec::Mpeg2 => true,
        (None, Some([code, ..])) => !MPEG2_SLICES.contains(code),
        (None, _) => false,
    }
}

/// Whether the adaptation field is there to fill the packet, as it does in the last one of a PES packet.
const fn is_stuffed(packet: &Packet) -> bool {
    const HAS_PCR: u8 = 0x10;
    const OTHER_FIELDS: u8 = 0x0f;
    let len = packet[4];
    let flags = packet[5];
    let needed = if flags & HAS_PCR == 0 { 1 } else { 7 };
    packet[3] & 0x20 != 0 && (len == 0 || flags == 0 || (flags & OTHER_FIELDS == 0 && len > needed))
}

/// Reads the start of a PES packet. Its timestamps are unwrapped near `clock`, which then moves to its decode timestamp.
pub(super) fn read_pes_header<'a>(data: &'a [u8], clock: &mut Option<MediaTime>) -> Option<PesHeader<'a>> {
    const HAS_PTS: u8 = 0x80;
    const HAS_DTS: u8 = 0x40;
    let [0, 0, 1, _, high, low, _, flags, header_len, rest @ ..] = data else { return None };
    let (fields, data) = rest.split_at_checked(usize::from(*header_len))?;
    let packet_len = usize::from(u16::from_be_bytes([*high, *low]));
    let payload_len = packet_len.checked_sub(3 + fields.len());
    if flags & HAS_PTS == 0 {
        return Some(PesHeader { timestamps: None, payload_len, data });
    }
    let time = |field: &[u8]| read_timestamp(field).map(|ticks| MediaTime::from_ticks(ticks, TIMESCALE));
    let pts = time(fields)?;
    let dts = if flags & HAS_DTS == 0 { pts } else { time(fields.get(5..)?)? };
    let period = MediaTime::from_ticks(TIMESTAMP_RANGE, TIMESCALE);
    let dts = dts.unwrap_near(clock.unwrap_or(dts), period);
    let pts = pts.unwrap_near(dts, period);
    *clock = Some(dts);
    Some(PesHeader { timestamps: Some(Timestamps { dts, pts }), payload_len, data })
}
