//! Builds the boxes before an MP4's media data, with placeholders for the rows of the sample tables. It does no I/O.

use super::{
    tables::{Progress, Table, TableWriter, to_bytes},
    tracks::{SLOTS, Slot, Tracks, VIDEO, audio_slot},
};
use bytes::Bytes;
use media::{MediaTime, format::cmaf::extended_language};
use mp4_atom::{Edts, Elst, ElstEntry, Encode, Ftyp, Mvhd, Trak};

const MOVIE_TIMESCALE: u32 = 90_000;

/// A range of the file, by where its bytes come from.
#[derive(Debug, Clone)]
pub(super) enum Piece {
    Literal(Bytes),
    Rows { block: usize, track: Slot, table: Table },
    Segment(usize),
}

/// Pieces with their lengths.
pub(super) type Pieces = Vec<(usize, Piece)>;
/// The bytes that a block of segments adds to each [`Table`].
pub(super) type TableLengths = [[usize; Table::ALL.len()]; SLOTS];

/// `None` if there are no samples, or more than a box can list.
pub(super) fn header(tracks: &Tracks, written: &TableWriter, blocks: &[TableLengths]) -> Option<Pieces> {
    let start_of = |slot: Slot| {
        let first = written.tracks[slot].first?;
        let pts = first.dts.saturating_add(first.composition_offset.max(0).into());
        Some((slot, MediaTime::from_ticks(pts, tracks.timescale(slot))))
    };
    let starts: Vec<_> = (0..written.tracks.len()).filter_map(start_of).collect();
    let origin = starts.iter().map(|(_, start)| *start).min()?;
    let mut mvhd =
        Mvhd { timescale: MOVIE_TIMESCALE, rate: 1.into(), volume: 1.into(), next_track_id: 1, ..Mvhd::default() };
    let mut traks = Pieces::new();
    for (slot, start) in starts {
        let mut trak = tracks.trak(slot)?.clone();
        let progress = &written.tracks[slot];
        set_timing(&mut trak, progress, start - origin)?;
        trak.tkhd.track_id = mvhd.next_track_id;
        // Without this, QuickTime plays all languages at once.
        if slot != VIDEO && written.tracks.len() > audio_slot(1) {
            trak.tkhd.alternate_group = 1;
            trak.tkhd.enabled = slot == audio_slot(0);
        }
        mvhd.next_track_id += 1;
        mvhd.duration = mvhd.duration.max(trak.tkhd.duration);
        let Trak { tkhd, edts, mdia, .. } = &trak;
        let stbl = container(b"stbl", [atom(&mdia.minf.stbl.stsd)?, tables(slot, progress, blocks)?])?;
        let minf = container(b"minf", [atom(&mdia.minf.vmhd)?, atom(&mdia.minf.smhd)?, atom(&mdia.minf.dinf)?, stbl])?;
        let elng = literal(extended_language(tracks.languages[slot]));
        let mdia = container(b"mdia", [atom(&mdia.mdhd)?, atom(&mdia.hdlr)?, elng, minf])?;
        traks.extend(container(b"trak", [atom(tkhd)?, atom(edts)?, mdia])?);
    }
    let compatible_brands = vec![b"isom".into(), b"iso2".into(), b"mp41".into()];
    let ftyp = Ftyp { major_brand: b"isom".into(), minor_version: 512, compatible_brands };
    // A size of 1 announces a 64-bit size, which includes these 16 bytes.
    let mdat = literal([*b"\0\0\0\x01mdat", (written.offset + 16).to_be_bytes()].concat());
    Some([atom(&ftyp)?, container(b"moov", [atom(&mvhd)?, traks])?, mdat].concat())
}

/// The edit list presents the first sample `delay` after the start of the movie.
fn set_timing(trak: &mut Trak, progress: &Progress, delay: MediaTime) -> Option<()> {
    let first_pts = i64::from(progress.first?.composition_offset.max(0));
    let duration = MediaTime::from_ticks(progress.end_pts - first_pts, trak.mdia.mdhd.timescale);
    let edit = |duration: MediaTime, media_time| ElstEntry {
        segment_duration: duration.ticks(MOVIE_TIMESCALE).unsigned_abs(),
        media_time,
        media_rate: 1.into(),
    };
    let mut entries = vec![edit(delay, None), edit(duration, Some(first_pts.unsigned_abs()))];
    entries.retain(|entry| entry.segment_duration > 0);
    trak.tkhd.duration = entries.iter().map(|entry| entry.segment_duration).sum();
    trak.mdia.mdhd.duration = progress.last_dts.unsigned_abs() + u64::from(progress.last_duration);
    trak.edts = Some(Edts { elst: Some(Elst { entries }) });
    Some(())
}

fn tables(track: Slot, progress: &Progress, blocks: &[TableLengths]) -> Option<Pieces> {
    let mut boxes = Pieces::new();
    for table in Table::ALL {
        let lengths = blocks.iter().map(|lengths| lengths[track][table as usize]);
        let mut rows: Pieces = lengths.zip((0..).map(|block| Piece::Rows { block, track, table })).collect();
        if table == Table::Durations {
            rows.extend(literal(to_bytes(&[1, progress.last_duration])));
        }
        let (kind, row_len) = table.format();
        let count = u32::try_from(length(&rows) / row_len).ok()?;
        // The version and flags come first. `stsz` also has a common sample size.
        let head: &[u32] = match table {
            Table::CompositionOffsets if !progress.has_offsets => continue,
            Table::Keyframes if track != VIDEO => continue,
            Table::CompositionOffsets => &[u32::from(progress.has_negative_offsets) << 24, count],
            Table::Sizes => &[0, 0, count],
            Table::Durations | Table::Keyframes | Table::Chunks | Table::ChunkOffsets => &[0, count],
        };
        boxes.extend(container(kind, [literal(to_bytes(head)), rows])?);
    }
    Some(boxes)
}

pub(super) fn length(pieces: &Pieces) -> usize {
    pieces.iter().map(|(len, _)| len).sum()
}

fn literal(bytes: Vec<u8>) -> Pieces {
    vec![(bytes.len(), Piece::Literal(bytes.into()))]
}

fn atom(atom: &impl Encode) -> Option<Pieces> {
    let mut bytes = Vec::new();
    atom.encode(&mut bytes).ok()?;
    Some(literal(bytes))
}

fn container<const N: usize>(kind: &[u8; 4], children: [Pieces; N]) -> Option<Pieces> {
    let content = children.concat();
    let size = u32::try_from(length(&content) + 8).ok()?;
    Some([literal([size.to_be_bytes(), *kind].concat()), content].concat())
}
