//! Follows the program tables, and selects one video and one audio track (ISO/IEC 13818-1, 2.4.4).

use super::{Codec, length, pid, writer::crc32};
use crate::{PerTrack, TrackKind};
use proto::wire::srt::TrackSelection;

const PAT: u8 = 0;
pub(super) const PMT: u8 = 2;
const STUFFING: u8 = 0xff;

/// An elementary stream of the selected program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) pid: u16,
    /// The display name of a codec that media nodes cannot carry.
    pub(super) codec: Result<Codec, &'static str>,
}

/// Reassembles the sections of one PID.
#[derive(Debug, Default)]
struct Sections(Vec<u8>);

impl Sections {
    /// The sections that this payload completes. A lost packet shows as a wrong CRC.
    fn push(&mut self, unit_start: bool, payload: &[u8]) -> Vec<Vec<u8>> {
        let mut complete = Vec::new();
        let (continued, started) = match payload.split_first().filter(|_| unit_start) {
            Some((pointer, rest)) => rest.split_at_checked(usize::from(*pointer)).unwrap_or_default(),
            None => (payload, &[][..]),
        };
        if !self.0.is_empty() {
            self.extend(continued, &mut complete);
        }
        if unit_start {
            self.0.clear();
            self.extend(started, &mut complete);
        }
        complete
    }

    fn extend(&mut self, data: &[u8], complete: &mut Vec<Vec<u8>>) {
        self.0.extend_from_slice(data);
        while let [table_id, high, low, rest @ ..] = self.0.as_slice()
            && *table_id != STUFFING
            && length(*high, *low) <= rest.len()
        {
            let section: Vec<u8> = self.0.drain(..3 + length(*high, *low)).collect();
            complete.extend((crc32(&section) == 0).then_some(section));
        }
        if self.0.first() == Some(&STUFFING) {
            self.0.clear();
        }
    }
}

#[derive(Debug, Default)]
pub(super) struct Tables {
    selection: TrackSelection,
    pat: Sections,
    pmt: Sections,
    /// The selected program's number and the PID of its PMT.
    program: Option<(u16, u16)>,
    pub(super) tracks: PerTrack<Option<Entry>>,
    /// The tables lack the program or audio track that was asked for.
    pub(super) selection_missing: bool,
}

impl Tables {
    pub(super) fn new(selection: TrackSelection) -> Self {
        Self { selection, ..Self::default() }
    }

    pub(super) fn push(&mut self, packet_pid: u16, unit_start: bool, payload: &[u8]) {
        let sections = match self.program {
            _ if packet_pid == 0 => &mut self.pat,
            Some((_, pmt_pid)) if pmt_pid == packet_pid => &mut self.pmt,
            Some(_) | None => return,
        };
        for section in sections.push(unit_start, payload) {
            let [table_id, _, _, id_high, id_low, version, _, last_section, body @ .., _, _, _, _] = section.as_slice()
            else {
                continue;
            };
            let (id, is_current) = (u16::from_be_bytes([*id_high, *id_low]), version & 1 != 0);
            match *table_id {
                PAT if is_current && packet_pid == 0 => self.read_pat(body, *last_section == 0),
                PMT if is_current && self.program == Some((id, packet_pid)) => self.read_pmt(body),
                _ => {}
            }
        }
    }

    /// Stays with the current program for as long as it is listed.
    fn read_pat(&mut self, body: &[u8], is_whole_table: bool) {
        let entries = body.as_chunks::<4>().0.iter();
        let mut programs =
            entries.map(|&[a, b, c, d]| (u16::from_be_bytes([a, b]), pid(c, d))).filter(|(number, _)| *number != 0);
        let wanted = self.selection.program.or(self.program.map(|(number, _)| number));
        let found = programs.clone().find(|(number, _)| Some(*number) == wanted);
        if found.is_none() && !is_whole_table && wanted.is_some() {
            return;
        }
        self.program = found.or_else(|| programs.next().filter(|_| self.selection.program.is_none()));
        if self.program.is_none() {
            (self.tracks, self.selection_missing) = (PerTrack::default(), self.selection.program.is_some());
        }
    }

    fn read_pmt(&mut self, body: &[u8]) {
        let [_, _, high, low, rest @ ..] = body else { return };
        let (mut entries, mut found) =
            (rest.get(length(*high, *low)..).unwrap_or_default(), PerTrack::<Vec<_>>::default());
        while let [stream_type, pid_high, pid_low, high, low, rest @ ..] = entries
            && let Some((descriptors, rest)) = rest.split_at_checked(length(*high, *low))
        {
            if let Some((kind, codec)) = identify(*stream_type, descriptors) {
                found[kind].push(Entry { pid: pid(*pid_high, *pid_low), codec });
            }
            entries = rest;
        }
        // Broadcast feeds often put MP2 or AC-3 before AAC.
        let first_aac = found.audio.iter().find(|entry| entry.codec == Ok(Codec::Aac));
        let audio = match self.selection.audio {
            Some(number) => found.audio.get(usize::from(number.get()) - 1),
            None => first_aac.or(found.audio.first()),
        };
        self.selection_missing = self.selection.audio.is_some() && audio.is_none();
        self.tracks = PerTrack { audio: audio.copied(), video: found.video.first().copied() };
    }
}

/// `None` for data, subtitles and unknown types.
fn identify(stream_type: u8, descriptors: &[u8]) -> Option<(TrackKind, Result<Codec, &'static str>)> {
    use TrackKind::{Audio, Video};
    if let Some(codec) = Codec::from_stream_type(stream_type) {
        return Some((if codec.is_video() { Video } else { Audio }, Ok(codec)));
    }
    let (kind, name) = match stream_type {
        0x01 | 0x02 => (Video, "MPEG-2"),
        0x10 => (Video, "MPEG-4 Part 2"),
        0x33 => (Video, "VVC"),
        0x11 => (Audio, "AAC in LATM"),
        0x81 => (Audio, "AC-3"),
        0x87 => (Audio, "E-AC-3"),
        0x06 => identify_private(descriptors)?,
        _ => return None,
    };
    Some((kind, Err(name)))
}

/// Private data names its format in a DVB or registration descriptor.
fn identify_private(mut descriptors: &[u8]) -> Option<(TrackKind, &'static str)> {
    while let [tag, len, rest @ ..] = descriptors {
        let (body, rest) = rest.split_at_checked(usize::from(*len))?;
        match (tag, body.first_chunk::<4>()) {
            (0x6a, _) | (0x05, Some(b"AC-3")) => return Some((TrackKind::Audio, "AC-3")),
            (0x7a, _) | (0x05, Some(b"EAC3")) => return Some((TrackKind::Audio, "E-AC-3")),
            (0x05, Some(b"Opus")) => return Some((TrackKind::Audio, "Opus")),
            (0x05, Some(b"BSSD")) => return Some((TrackKind::Audio, "PCM (SMPTE 302M)")),
            (0x05, Some(b"AV01")) => return Some((TrackKind::Video, "AV1 in MPEG-TS")),
            _ => descriptors = rest,
        }
    }
    None
}
