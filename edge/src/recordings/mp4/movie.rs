//! Presents a recording as an ordinary MP4 with its header first, of which any byte range can be produced.
//!
//! One pass over the sample index finds where everything lies. Only those positions are kept: table rows are written again from the index, and
//! media is copied from the segments, when a client reads them.

use super::{
    Selection,
    header::{self, Piece, TableLengths},
    tables::{self, Rows, TableWriter},
    tracks::{Method, Slot, SourceTrack, SourceTracks, Tracks, VIDEO, audio_slot, main_slot},
};
use crate::{
    error::ApiError,
    recordings::{
        index::{self, AUDIO_TRACKS_MAX, Index, Sample},
        name::SegmentName,
        reader::{DAMAGED, RecordingReader},
    },
};
use bytes::Bytes;
use futures_util::{Stream, StreamExt as _, stream};
use media::{MediaTime, TrackKind, format::cmaf};
use std::{collections::HashMap, ops::Range, sync::Arc};

/// FFmpeg refuses tracks with more than 1,024 sample entries.
const INITS_MAX: usize = 1_024;
const CONCURRENT_INDEX_READS: usize = 8;

/// A segment in the movie.
#[derive(Debug, Clone, Copy)]
struct Source {
    name: SegmentName,
    init: u32,
    /// The next init section that differs, which declares any deferred audio.
    next_init: u32,
    /// A bit for each track of embedded audio that the index lists. An edge of 0.3 has listed none.
    embedded: u8,
    part: u64,
    /// Added to its timestamps, this gives positions in the recording.
    shift: MediaTime,
    /// Video cannot be decoded before the next keyframe.
    awaits_keyframe: bool,
    /// The presentation time of the HEVC keyframe at which decoding has started. Its leading pictures lack their references.
    first_pts: Option<i64>,
}

/// Consecutive segments whose samples are indexed in the same partial playlist.
#[derive(Debug)]
struct Block {
    sources: Range<usize>,
    /// The state before its first sample.
    writer: TableWriter,
}

#[derive(Debug, Default)]
pub(super) struct Movie {
    tracks: Tracks,
    /// By checksum.
    inits: HashMap<u32, SourceTracks>,
    /// Samples before `start` and from `end` on are left out.
    start: Option<MediaTime>,
    end: Option<MediaTime>,
    sources: Vec<Source>,
    blocks: Vec<Block>,
    pieces: Vec<(Range<usize>, Piece)>,
    header_len: usize,
}

impl Movie {
    /// `None` if a segment has no index, or a change of format needs FFmpeg.
    pub(super) async fn open(reader: &RecordingReader, selection: &Selection) -> Result<Option<Self>, ApiError> {
        let Some(sources) = sources(selection) else { return Ok(None) };
        let mut tracks = Tracks::default();
        let mut inits = HashMap::new();
        let too_varied = ApiError::DownloadFailed {
            reason: "its formats do not fit one MP4; use `from` and `to` to download each part",
        };
        for source in &sources {
            if inits.len() <= INITS_MAX && !inits.contains_key(&source.init) {
                let init = reader.init(source.init).await?;
                let added = tracks.add(&init).ok_or(DAMAGED)?;
                inits.insert(source.init, added);
            }
        }
        match tracks.method(inits.len() > INITS_MAX) {
            Method::Movie => {}
            Method::Remux => return Ok(None),
            Method::Impossible => return Err(too_varied),
        }
        let mut movie = Self { tracks, inits, sources, end: selection.clip.to_ms.map(time), ..Self::default() };
        if selection.clip.from_ms > 0 {
            movie.start = Some(movie.find_start(reader, selection.clip.from_ms).await?);
        }
        movie.lay_out(reader).await?;
        Ok(Some(movie))
    }

    pub(super) fn len(&self) -> usize {
        self.pieces.last().map_or(0, |(range, _)| range.end)
    }

    /// Roughly the bytes of memory that it holds.
    pub(super) fn size(&self) -> usize {
        let writers: usize = self.blocks.iter().map(|block| size_of_val(&*block.writer.tracks)).sum();
        size_of::<Self>()
            + writers
            + size_of_val(&*self.sources)
            + size_of_val(&*self.blocks)
            + size_of_val(&*self.pieces)
    }

    /// The last keyframe of the first segment up to `from_ms`, or that time itself if there is none.
    async fn find_start(&self, reader: &RecordingReader, from_ms: u64) -> Result<MediaTime, ApiError> {
        let mut source = *self.sources.first().ok_or(ApiError::RecordingNotFound)?;
        let part = reader.part(source.part, source.name).await?;
        let samples = Index::new(&part).samples(source.name).ok_or(DAMAGED)?;
        let keyframes = samples
            .into_iter()
            .filter(|sample| sample.keyframe)
            .filter_map(|sample| self.place(&mut source, VIDEO, sample));
        let times = keyframes.map(|sample| MediaTime::from_ticks(sample.dts, self.tracks.timescale(VIDEO)));
        let latest = times.filter(|dts| *dts < time(from_ms + 1)).max();
        Ok(latest.unwrap_or(time(from_ms)))
    }

    async fn lay_out(&mut self, reader: &RecordingReader) -> Result<(), ApiError> {
        let blocks = self.sources.chunk_by(|a, b| a.part == b.part && !a.name.is_piece() && !b.name.is_piece());
        let blocks: Vec<(usize, Source)> = blocks.filter_map(|block| Some((block.len(), *block.last()?))).collect();
        let read = |(count, last): (usize, Source)| async move { (count, reader.part(last.part, last.name).await) };
        let mut parts = stream::iter(blocks).map(read).buffered(CONCURRENT_INDEX_READS);
        let mut writer = TableWriter::default();
        let mut awaits_keyframe = false;
        let mut lengths = Vec::<TableLengths>::new();
        let mut media = Vec::with_capacity(self.sources.len());
        while let Some((count, part)) = parts.next().await {
            let part = part?;
            let mut rows = Rows::default();
            let sources = media.len()..media.len() + count;
            let index = Index::new(&part);
            self.blocks.push(Block { sources: sources.clone(), writer: writer.clone() });
            for number in sources {
                self.sources[number].awaits_keyframe |= awaits_keyframe;
                let mut source = self.sources[number];
                let offset = writer.offset;
                self.write_rows(&mut source, &index, &mut writer, &mut rows)?;
                awaits_keyframe = source.awaits_keyframe;
                self.sources[number].embedded = source.embedded;
                let len = usize::try_from(writer.offset - offset).map_err(|_| DAMAGED)?;
                media.push((len, Piece::Segment(number)));
            }
            lengths.push(rows.each_ref().map(|track| track.each_ref().map(|words| size_of_val(&**words))));
            tokio::task::yield_now().await;
        }
        if writer.offset == 0 {
            return Err(ApiError::BadRequest("there is no playable frame between `from` and `to`".to_owned()));
        }
        let header = header::header(&self.tracks, &writer, &lengths)
            .ok_or(ApiError::DownloadFailed { reason: "it is too long for one MP4; use `from` and `to`" })?;
        self.header_len = header::length(&header);
        self.pieces.reserve_exact(header.len() + media.len());
        for (len, piece) in header.into_iter().chain(media).filter(|(len, _)| *len > 0) {
            let start = self.len();
            self.pieces.push((start..start + len, piece));
        }
        Ok(())
    }

    fn source_track(&self, source: &Source, slot: Slot) -> Option<SourceTrack> {
        [source.init, source.next_init].iter().find_map(|init| *self.inits.get(init)?.get(slot)?)
    }

    /// The sample as it appears in the movie; `None` if it is left out.
    fn place(&self, source: &mut Source, slot: Slot, mut sample: Sample) -> Option<Sample> {
        let timescale = self.tracks.timescale(slot);
        let source_timescale = self.source_track(source, slot)?.timescale;
        if source_timescale != timescale {
            let convert = |ticks: i64| MediaTime::from_ticks(ticks, source_timescale).ticks(timescale);
            sample.dts = convert(sample.dts);
            sample.duration = convert(sample.duration.into()).try_into().ok()?;
            sample.composition_offset = convert(sample.composition_offset.into()).try_into().ok()?;
        }
        sample.dts = sample.dts.saturating_add(source.shift.ticks(timescale));
        let dts = MediaTime::from_ticks(sample.dts, timescale);
        if self.start.is_some_and(|start| dts < start) || self.end.is_some_and(|end| dts >= end) {
            return None;
        }
        let pts = sample.dts.saturating_add(sample.composition_offset.into());
        if sample.keyframe {
            let starts_hevc = source.awaits_keyframe && self.tracks.is_hevc();
            source.first_pts = starts_hevc.then_some(pts);
            source.awaits_keyframe = false;
        }
        let is_decodable = !source.awaits_keyframe && source.first_pts.is_none_or(|first| pts >= first);
        if sample.track != TrackKind::Audio && !is_decodable {
            return None;
        }
        Some(sample)
    }

    fn write_rows(
        &self,
        source: &mut Source,
        index: &Index<'_>,
        writer: &mut TableWriter,
        rows: &mut Rows,
    ) -> Result<(), ApiError> {
        let samples = index.samples(source.name).ok_or(DAMAGED)?;
        for chunk in samples.chunk_by(|a, b| a.track == b.track) {
            self.write_chunk(source, main_slot(chunk[0].track), chunk, writer, rows);
        }
        for track in 0..AUDIO_TRACKS_MAX {
            let slot = audio_slot(track);
            if self.tracks.trak(slot).is_some()
                && let Some(chunk) = index.embedded(source.name, track)
            {
                source.embedded |= 1 << track;
                self.write_chunk(source, slot, &chunk, writer, rows);
            }
        }
        Ok(())
    }

    fn write_chunk(
        &self,
        source: &mut Source,
        slot: Slot,
        chunk: &[Sample],
        writer: &mut TableWriter,
        rows: &mut Rows,
    ) {
        let placed: Vec<_> = chunk.iter().filter_map(|sample| self.place(source, slot, *sample)).collect();
        if let Some(track) = self.source_track(source, slot) {
            writer.push_chunk(slot, &placed, track.sample_entry, self.tracks.timescale(slot), rows);
        }
    }

    pub(super) fn read(
        self: Arc<Self>,
        reader: RecordingReader,
        range: Range<usize>,
    ) -> impl Stream<Item = Result<Bytes, ApiError>> + Send + use<> {
        let Range { start, end } = range;
        let first = self.pieces.partition_point(|(piece, _)| piece.end <= start);
        let after_last = self.pieces.partition_point(|(piece, _)| piece.start < end);
        let read = move |number: usize| {
            let movie = self.clone();
            let reader = reader.clone();
            async move {
                let (at, piece) = &movie.pieces[number];
                let bytes = movie.read_piece(&reader, piece).await?;
                if bytes.len() != at.len() {
                    return Err(DAMAGED);
                }
                let from = start.saturating_sub(at.start);
                let to = end.min(at.end) - at.start;
                Ok(bytes.slice(from..to))
            }
        };
        stream::iter(first..after_last).then(read)
    }

    async fn read_piece(&self, reader: &RecordingReader, piece: &Piece) -> Result<Bytes, ApiError> {
        match *piece {
            Piece::Literal(ref bytes) => Ok(bytes.clone()),
            Piece::Rows { block, track, table } => {
                let rows = self.read_rows(reader, &self.blocks[block]).await?;
                Ok(tables::to_bytes(&rows[track][table as usize]).into())
            }
            Piece::Segment(number) => self.read_media(reader, self.sources[number]).await,
        }
    }

    async fn read_rows(&self, reader: &RecordingReader, block: &Block) -> Result<Rows, ApiError> {
        let last = self.sources[block.sources.end - 1];
        let part = reader.part(last.part, last.name).await?;
        let index = Index::new(&part);
        let mut writer = block.writer.clone();
        let mut rows = Rows::default();
        writer.offset += self.header_len as u64;
        for mut source in self.sources[block.sources.clone()].iter().copied() {
            self.write_rows(&mut source, &index, &mut writer, &mut rows)?;
        }
        Ok(rows)
    }

    async fn read_media(&self, reader: &RecordingReader, mut source: Source) -> Result<Bytes, ApiError> {
        let init = reader.init(source.init).await?;
        let data = reader.segment(source.name).await?;
        let mut out = Vec::with_capacity(data.len());
        for info in cmaf::samples(&init, &data).map_err(|_| DAMAGED)? {
            if self.place(&mut source, main_slot(info.track), Sample::from(&info)).is_some() {
                out.extend_from_slice(data.get(info.range).ok_or(DAMAGED)?);
            }
        }
        for (track, samples) in index::embedded(&init, &data).map_err(|_| DAMAGED)? {
            let is_listed = source.embedded.unbounded_shr(track.into()) & 1 == 1;
            for (sample, bytes) in samples {
                if is_listed && self.place(&mut source, audio_slot(track), sample).is_some() {
                    out.extend_from_slice(&bytes);
                }
            }
        }
        Ok(out.into())
    }
}

fn time(ms: u64) -> MediaTime {
    MediaTime::from_millis(ms.cast_signed())
}

fn sources(selection: &Selection) -> Option<Vec<Source>> {
    let mut sources: Vec<Source> = Vec::new();
    for (position, entry) in selection.timeline() {
        sources.push(Source {
            name: entry.name,
            init: entry.name.init()?,
            next_init: entry.name.init()?,
            embedded: 0,
            first_pts: None,
            part: entry.part()?,
            shift: time(position) - MediaTime::from_millis(entry.details?.start_ms),
            awaits_keyframe: sources.last().is_none_or(|previous| !entry.name.follows(previous.name)),
        });
    }
    let mut next = None;
    for run in sources.chunk_by_mut(|a, b| a.init == b.init).rev() {
        let next_init = next.replace(run.first()?.init);
        for source in run {
            source.next_init = next_init.unwrap_or(source.init);
        }
    }
    sources.shrink_to_fit();
    Some(sources)
}
