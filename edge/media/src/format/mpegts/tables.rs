//! Follows the program tables, and selects a program's video and its audio tracks (ISO/IEC 13818-1, 2.4.4).
//!
//! The program association table (PAT) lists the programs of a transport stream. Each has a program map table (PMT),
//! which lists its tracks by packet ID (PID). Both are repeated and may change, so each PMT leads to a new selection.

use super::{length, pid, writer::crc32};
use crate::{Language, PerTrack, TrackId, TrackKind, codec::Codec, cue::CueKind};
use proto::wire::srt::TrackSelection;
use std::collections::BTreeMap;

pub(super) const PAT_PID: u16 = 0;
const PAT: u8 = 0;
pub(super) const PMT: u8 = 2;
const STUFFING: u8 = 0xff;
const CUE_PIDS_MAX: usize = 8;
const PROGRAMS_MAX: usize = 256;
/// A listed track is not carried if it has had no PES packet when another has had this many.
const CARRIED_PACKETS_MIN: u8 = 10;

/// An elementary stream of the selected program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Entry {
    pub(super) pid: u16,
    pub(super) codec: Codec,
    pub(super) language: Option<Language>,
}

/// Reassembles the sections of one PID.
#[derive(Debug, Default)]
pub(super) struct Sections(Vec<u8>);

impl Sections {
    /// The sections that this payload completes. A lost packet shows as a wrong CRC.
    pub(super) fn push(&mut self, unit_start: bool, payload: &[u8]) -> Vec<Vec<u8>> {
        let mut complete = Vec::new();
        // The pointer field says how many bytes still belong to the previous section.
        let (continued, started) = match payload {
            [pointer, rest @ ..] if unit_start => rest.split_at_checked(usize::from(*pointer)).unwrap_or_default(),
            _ => (payload, &[][..]),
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
            if crc32(&section) == 0 {
                complete.push(section);
            }
        }
        if self.0.first() == Some(&STUFFING) {
            self.0.clear();
        }
    }
}

/// A program of the PAT.
#[derive(Debug, Default)]
struct Program {
    number: u16,
    pmt_pid: u16,
    /// The tracks in its PMT.
    tracks: PerTrack<Vec<Entry>>,
    /// How often its PMT has arrived with any tracks.
    arrivals: u8,
    cues: Vec<(u16, CueKind)>,
}

#[derive(Debug, Default)]
pub(super) struct Tables {
    selection: TrackSelection,
    sections: BTreeMap<u16, Sections>,
    programs: Vec<Program>,
    /// The number of the selected program.
    current: Option<u16>,
    /// How many PES packets each PID has had.
    packets: BTreeMap<u16, u8>,
    pub(super) tracks: BTreeMap<TrackId, Entry>,
    /// The PIDs with cues.
    pub(super) cues: Vec<(u16, CueKind)>,
    /// The tables lack the program or audio track that was asked for.
    pub(super) selection_missing: bool,
    pub(super) has_other_tracks: bool,
}

impl Tables {
    pub(super) fn new(selection: TrackSelection) -> Self {
        Self { selection, ..Self::default() }
    }

    /// Counts a PES packet. Without a request for one, the main audio track is selected among those that are carried.
    pub(super) fn count(&mut self, packet_pid: u16) {
        let count = self.packets.entry(packet_pid).or_default();
        *count = count.saturating_add(1);
    }

    pub(super) fn push(&mut self, packet_pid: u16, unit_start: bool, payload: &[u8]) {
        if !is_table_pid(&self.programs, packet_pid) {
            return;
        }
        let sections = self.sections.entry(packet_pid).or_default();
        for section in sections.push(unit_start, payload) {
            let [table_id, _, _, id_high, id_low, version, _, last_section, body @ .., _, _, _, _] = section.as_slice()
            else {
                continue;
            };
            let id = u16::from_be_bytes([*id_high, *id_low]);
            let is_current = version & 1 != 0;
            if !is_current {
                continue;
            }
            let is_subject = |program: &&mut Program| program.number == id && program.pmt_pid == packet_pid;
            if *table_id == PAT && packet_pid == PAT_PID {
                let is_whole_table = *last_section == 0;
                self.read_pat(body, is_whole_table);
            } else if *table_id == PMT
                && let Some(program) = self.programs.iter_mut().find(is_subject)
            {
                program.read_pmt(body);
                self.select();
            }
        }
    }

    fn read_pat(&mut self, body: &[u8], is_whole_table: bool) {
        let (entries, _) = body.as_chunks::<4>();
        let entries = entries.iter().map(|&[a, b, c, d]| (u16::from_be_bytes([a, b]), pid(c, d)));
        let listed: Vec<_> = entries.filter(|(number, _)| *number != 0).collect();
        if is_whole_table {
            self.programs.retain(|program| listed.iter().any(|(number, _)| *number == program.number));
        }
        for (number, pmt_pid) in listed {
            let has_room = self.programs.len() < PROGRAMS_MAX;
            match self.programs.iter_mut().find(|program| program.number == number) {
                Some(program) => program.pmt_pid = pmt_pid,
                None if has_room => self.programs.push(Program { number, pmt_pid, ..Program::default() }),
                None => {}
            }
        }
        self.sections.retain(|section_pid, _| is_table_pid(&self.programs, *section_pid));
        let lacks_wanted = self.selection.program.is_some_and(|wanted| self.program(wanted).is_none());
        if self.programs.is_empty() || (is_whole_table && lacks_wanted) {
            self.tracks = BTreeMap::new();
            self.selection_missing = self.selection.program.is_some();
        }
    }

    fn program(&self, number: u16) -> Option<&Program> {
        self.programs.iter().find(|program| program.number == number)
    }

    /// Stays with the current program for as long as it is listed. Otherwise it takes the first with video, or else with audio. Multiplexes list
    /// data services, and programs that they do not carry, so an earlier program is awaited until a later one has been described twice.
    fn choose(&self) -> Option<&Program> {
        let current = self.current.filter(|number| self.program(*number).is_some());
        if let Some(number) = self.selection.program.or(current) {
            return self.program(number).filter(|program| program.is_described());
        }
        let first = self.programs.first()?;
        if first.has_video() || self.programs.len() == 1 {
            return Some(first);
        }
        let is_complete = self.programs.iter().any(|program| program.arrivals > 1);
        if !is_complete {
            return None;
        }
        if let Some(program) = self.programs.iter().find(|program| program.has_video()) {
            return Some(program);
        }
        self.programs.iter().find(|program| program.is_described())
    }

    /// The audio track that was asked for, or else the best one that is carried.
    fn main_audio<'a>(&self, listed: &'a [Entry]) -> Option<&'a Entry> {
        if let Some(number) = self.selection.audio {
            return listed.get(usize::from(number.get()) - 1);
        }
        let packets = |entry: &Entry| self.packets.get(&entry.pid).copied().unwrap_or(0);
        let is_settled = listed.iter().any(|entry| packets(entry) >= CARRIED_PACKETS_MIN);
        let mut carried = listed.iter().filter(|entry| !is_settled || packets(entry) > 0);
        // Broadcast feeds often put MP2 or AC-3 before AAC.
        let first_aac = carried.clone().find(|entry| entry.codec == Codec::Aac);
        first_aac.or_else(|| carried.next())
    }

    /// Whether tracks or programs are left out, other than by request.
    fn leaves_tracks_out(&self, found: &PerTrack<Vec<Entry>>) -> bool {
        let has_other_audio = found.audio.len() > usize::from(TrackId::PUBLISHED_MAX.audio);
        let described = self.programs.iter().filter(|program| program.is_described());
        let has_other_programs = described.count() > 1;
        found.video.len() > 1
            || (has_other_audio && self.selection.audio.is_none())
            || (has_other_programs && self.selection.program.is_none())
    }

    /// Selects the tracks of the program that [`Self::choose`] returns.
    fn select(&mut self) {
        let Some(Program { number, tracks: found, cues, .. }) = self.choose() else { return };
        let main_audio = self.main_audio(&found.audio);
        let takes_all_audio = self.selection.audio.is_none();
        let further_audio = found.audio.iter().filter(|entry| takes_all_audio && Some(*entry) != main_audio);
        let audio_entries = main_audio.into_iter().chain(further_audio).copied();
        let audio_ids = (0..TrackId::PUBLISHED_MAX.audio).map(TrackId::audio);
        let video_track = found.video.first().map(|video| (TrackId::VIDEO, *video));
        let tracks = audio_ids.zip(audio_entries).chain(video_track).collect();
        let selection_missing = self.selection.audio.is_some() && main_audio.is_none();
        let has_other_tracks = self.leaves_tracks_out(found);
        let number = *number;

        self.cues = cues.clone();
        self.current = Some(number);
        self.tracks = tracks;
        self.selection_missing = selection_missing;
        self.has_other_tracks = has_other_tracks;
    }
}

impl Program {
    const fn is_described(&self) -> bool {
        self.arrivals > 0
    }

    const fn has_video(&self) -> bool {
        !self.tracks.video.is_empty()
    }

    fn read_pmt(&mut self, body: &[u8]) {
        let [_, _, high, low, rest @ ..] = body else { return };
        let mut entries = rest.get(length(*high, *low)..).unwrap_or_default();
        let mut found = PerTrack::<Vec<_>>::default();
        self.cues.clear();
        while let [stream_type, pid_high, pid_low, high, low, rest @ ..] = entries
            && let Some((descriptors, rest)) = rest.split_at_checked(length(*high, *low))
        {
            let pid = pid(*pid_high, *pid_low);
            if let Some((kind, codec)) = identify(*stream_type, descriptors) {
                found[kind].push(Entry { pid, codec, language: language(descriptors) });
            } else if self.cues.len() < CUE_PIDS_MAX
                && let Some(kind) = identify_cues(*stream_type, descriptors)
            {
                self.cues.push((pid, kind));
            }
            entries = rest;
        }
        if found != PerTrack::default() {
            self.arrivals = self.arrivals.saturating_add(1);
        }
        self.tracks = found;
    }
}

/// Whether a PID carries the PAT, or the PMT of one of these programs.
fn is_table_pid(programs: &[Program], pid: u16) -> bool {
    pid == PAT_PID || programs.iter().any(|program| program.pmt_pid == pid)
}

/// `None` for data, subtitles and unknown types.
fn identify(stream_type: u8, descriptors: &[u8]) -> Option<(TrackKind, Codec)> {
    use TrackKind::{Audio, Video};
    let (kind, codec) = match stream_type {
        0x1b => (Video, Codec::H264),
        0x24 => (Video, Codec::Hevc),
        0x0f => (Audio, Codec::Aac),
        0x03 | 0x04 => (Audio, Codec::Mp3),
        0x01 | 0x02 => (Video, Codec::Mpeg2),
        0x10 => (Video, Codec::Mpeg4),
        0x33 => (Video, Codec::Other("VVC")),
        0x11 => (Audio, Codec::AacLatm),
        0x81 => (Audio, Codec::Ac3),
        0x84 | 0x87 => (Audio, Codec::Eac3),
        // Cable networks use 0x82 for subtitles, which have a language.
        0x82 if descriptors.is_empty() => (Audio, Codec::Dts),
        0x85 | 0x88 | 0x8a => (Audio, Codec::Dts),
        0x06 | 0x80.. => identify_private(descriptors)?,
        _ => return None,
    };
    Some((kind, codec))
}

fn identify_cues(stream_type: u8, descriptors: &[u8]) -> Option<CueKind> {
    match stream_type {
        0x86 => Some(CueKind::Scte35),
        0x15 => Some(CueKind::Id3),
        0x06 => descriptors.windows(4).any(|format| format == b"ID3 ").then_some(CueKind::Id3),
        _ => None,
    }
}

/// The tag and body of each descriptor.
fn split(mut descriptors: &[u8]) -> impl Iterator<Item = (u8, &[u8])> {
    std::iter::from_fn(move || {
        let &[tag, len] = descriptors.split_off(..2)? else { return None };
        Some((tag, descriptors.split_off(..usize::from(len))?))
    })
}

fn language(descriptors: &[u8]) -> Option<Language> {
    const ISO_639_LANGUAGE: u8 = 0x0a;
    let (_, body) = split(descriptors).find(|(tag, _)| *tag == ISO_639_LANGUAGE)?;
    Language::parse(str::from_utf8(body.get(..3)?).ok()?)
}

/// Private data names its format in a DVB or registration descriptor.
fn identify_private(descriptors: &[u8]) -> Option<(TrackKind, Codec)> {
    for (tag, body) in split(descriptors) {
        match (tag, body.first_chunk::<4>()) {
            (0x6a, _) | (0x05, Some(b"AC-3")) => return Some((TrackKind::Audio, Codec::Ac3)),
            (0x7a, _) | (0x05, Some(b"EAC3")) => return Some((TrackKind::Audio, Codec::Eac3)),
            (0x7b, _) | (0x05, Some([b'D', b'T', b'S', _])) => return Some((TrackKind::Audio, Codec::Dts)),
            (0x05, Some(b"AC-4")) => return Some((TrackKind::Audio, Codec::Other("AC-4"))),
            (0x05, Some(b"Opus")) => return Some((TrackKind::Audio, Codec::Opus)),
            (0x05, Some(b"BSSD")) => return Some((TrackKind::Audio, Codec::S302m)),
            (0x05, Some(b"AV01")) => return Some((TrackKind::Video, Codec::Other("AV1 in MPEG-TS"))),
            _ => {}
        }
    }
    None
}
