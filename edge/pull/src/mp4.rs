//! Reads the fragmented MP4 of other servers (ISO/IEC 14496-12).
//!
//! The initialization section describes the tracks, and each `moof` box of a segment says where their samples are.
//! Unlike the reader of our own segments, this one skips the boxes and tracks that it does not know.

use crate::{AUDIO_TRACKS_MAX, SEGMENT_FRAMES_MAX, media_time};
use bytes::Buf as _;
use media::{Frame, Language, MediaTime, Track, TrackId, TrackKind, codec::Codec};

/// The fields of a sample entry before its boxes.
const VIDEO_ENTRY_LEN: usize = 78;
const AUDIO_ENTRY_LEN: usize = 28;
const TRACKS_MAX: usize = 32;
const NON_SYNC: u32 = 0x1_0000;

// These flags of a `tfhd` box say which fields it has.
const HAS_BASE_OFFSET: u32 = 0x1;
const HAS_DESCRIPTION_INDEX: u32 = 0x2;
const HAS_DEFAULT_DURATION: u32 = 0x8;
const HAS_DEFAULT_SIZE: u32 = 0x10;
const HAS_DEFAULT_FLAGS: u32 = 0x20;
const BASE_IS_MOOF: u32 = 0x2_0000;

// These flags of a `trun` box say which fields it and its samples have.
const HAS_DATA_OFFSET: u32 = 0x1;
const HAS_FIRST_FLAGS: u32 = 0x4;
const HAS_DURATION: u32 = 0x100;
const HAS_SIZE: u32 = 0x200;
const HAS_FLAGS: u32 = 0x400;
const HAS_COMPOSITION_OFFSET: u32 = 0x800;

struct Mp4Box<'a> {
    offset: usize,
    kind: &'a [u8],
    content: &'a [u8],
}

/// The boxes at the top level of `data`. The last one may be truncated.
fn boxes(data: &[u8]) -> impl Iterator<Item = Mp4Box<'_>> {
    let mut rest = data;
    std::iter::from_fn(move || {
        let offset = data.len() - rest.len();
        let size = rest.try_get_u32().ok()?;
        let kind = rest.split_off(..4)?;
        let len = match size {
            0 => rest.len(),
            1 => usize::try_from(rest.try_get_u64().ok()?).ok()?.checked_sub(16)?,
            _ => (size as usize).checked_sub(8)?,
        };
        let content = rest.split_off(..len.min(rest.len()))?;
        Some(Mp4Box { offset, kind, content })
    })
}

fn children<'a>(data: &'a [u8], name: &str) -> impl Iterator<Item = &'a [u8]> {
    boxes(data).filter(|found| found.kind == name.as_bytes()).map(|found| found.content)
}

fn find<'a>(data: &'a [u8], path: &str) -> Option<&'a [u8]> {
    path.split('/').try_fold(data, |data, name| children(data, name).next())
}

/// Reads a field that is present if `flag` is not zero.
fn field(data: &mut &[u8], flag: u32, default: u32) -> Option<u32> {
    if flag == 0 { Some(default) } else { data.try_get_u32().ok() }
}

/// The content of the MPEG-4 descriptor at the start.
fn descriptor(data: &[u8]) -> Option<&[u8]> {
    let mut rest = data.get(1..)?;
    let last_digit = rest.iter().take(4).position(|byte| *byte < 0x80)?;
    let digits = rest.split_off(..=last_digit)?;
    let len = digits.iter().fold(0_usize, |len, digit| len << 7 | usize::from(digit & 0x7F));
    Some(rest.get(..len).unwrap_or(rest))
}

/// The codec and configuration of a sample entry.
fn format<'a>(name: &[u8], entry: &'a [u8]) -> Option<(Codec, &'a [u8])> {
    let record = |name| find(entry.get(VIDEO_ENTRY_LEN..)?, name);
    Some(match name {
        b"avc1" | b"avc3" => (Codec::H264, record("avcC")?),
        b"hvc1" | b"hev1" | b"dvh1" | b"dvhe" => (Codec::Hevc, record("hvcC")?),
        b"av01" => (Codec::Av1, record("av1C")?),
        b"vp09" => (Codec::Vp9, record("vpcC")?.get(4..)?),
        b"mp4a" => mp4a_format(entry)?,
        b"Opus" => (Codec::Opus, &[]),
        b"ac-3" => (Codec::Ac3, &[]),
        b"ec-3" => (Codec::Eac3, &[]),
        b"fLaC" => (Codec::Flac, &[]),
        _ => return None,
    })
}

/// The decoder configuration in the `esds` box says whether an `mp4a` entry is MP3 or AAC.
fn mp4a_format(entry: &[u8]) -> Option<(Codec, &[u8])> {
    let esds = find(entry.get(AUDIO_ENTRY_LEN..)?, "esds")?;
    let elementary_stream = descriptor(esds.get(4..)?)?;
    let decoder = descriptor(elementary_stream.get(3..)?)?;
    if let [0x69 | 0x6B, ..] = decoder {
        return Some((Codec::Mp3, &[]));
    }
    let config = decoder.get(13..).and_then(descriptor);
    Some((Codec::Aac, config.unwrap_or_default()))
}

fn u32_at(data: &[u8], offset: usize) -> Option<u32> {
    data.get(offset..)?.try_get_u32().ok()
}

/// Reads a field of a `tkhd` or `mdhd` box. Version 1 has wider times before it, so the offset depends on the version.
fn versioned_field(header: &[u8], narrow_offset: usize, wide_offset: usize) -> Option<u32> {
    let version = *header.first()?;
    u32_at(header, if version == 0 { narrow_offset } else { wide_offset })
}

/// The language of an `mdhd` box is three letters of five bits each.
fn unpack_language(letters: u32) -> Option<Language> {
    let letter = |shift: u32| char::from_u32(0x60 | letters >> shift & 31);
    let code: String = [26, 21, 16].into_iter().filter_map(letter).collect();
    Language::parse(&code)
}

/// What applies to a sample that lacks these fields.
#[derive(Debug, Clone, Copy)]
struct SampleDefaults {
    duration: u32,
    size: u32,
    flags: u32,
}

impl SampleDefaults {
    /// Reads a track's `trex` box. What is missing is zero.
    fn parse(mvex: &[u8], track_number: u32) -> Self {
        let trex = children(mvex, "trex").find(|trex| u32_at(trex, 4) == Some(track_number));
        let read = |offset| u32_at(trex.unwrap_or_default(), offset).unwrap_or(0);
        Self { duration: read(12), size: read(16), flags: read(20) }
    }
}

#[derive(Debug)]
struct Stream {
    number: u32,
    track: Track,
    timescale: u32,
    defaults: SampleDefaults,
    dts: i64,
    /// Decode timestamps are moved back by this much, if composition offsets are negative.
    lead: i64,
    /// The previous decode timestamp of this segment, which a growing lead must not undercut.
    floor: MediaTime,
}

impl Stream {
    fn parse(moov: &[u8], trak: &[u8]) -> Option<Self> {
        let kind = match find(trak, "mdia/hdlr")?.get(8..12)? {
            b"vide" => TrackKind::Video,
            b"soun" => TrackKind::Audio,
            _ => return None,
        };
        let number = versioned_field(find(trak, "tkhd")?, 12, 20)?;
        let mdhd = find(trak, "mdia/mdhd")?;
        let timescale = versioned_field(mdhd, 12, 20)?;
        let letters = versioned_field(mdhd, 20, 32)?;
        let stsd = find(trak, "mdia/minf/stbl/stsd")?;
        let entry = boxes(stsd.get(8..)?).next()?;
        let (codec, config) = format(entry.kind, entry.content).unwrap_or((Codec::Other("an unknown codec"), &[]));
        let defaults = SampleDefaults::parse(find(moov, "mvex")?, number);
        let language = if kind == TrackKind::Audio { unpack_language(letters) } else { None };
        let track = Track { language, ..Track::new(TrackId::main(kind), codec, config.to_vec()) };
        Some(Self { number, track, timescale, defaults, dts: 0, lead: 0, floor: MediaTime::ZERO })
    }

    fn frame(&mut self, duration: u32, flags: u32, offset: i64, data: &[u8]) -> Frame {
        self.lead = self.lead.max(-offset);
        let dts = self.time(-self.lead);
        let pts = self.time(offset);
        self.floor = dts;
        self.dts = self.dts.saturating_add(duration.into());
        let keyframe = flags & NON_SYNC == 0;
        Frame::new(&self.track, (dts, pts), keyframe, data.to_vec())
    }

    /// The time that is `offset` ticks after the next sample's decode time.
    fn time(&self, offset: i64) -> MediaTime {
        let ticks = self.dts.saturating_add(offset);
        media_time(ticks, self.timescale).max(self.floor)
    }
}

/// The state of reading one segment.
struct Samples<'a> {
    data: &'a [u8],
    /// The end of the previous sample.
    position: usize,
    /// Samples may overlap, but together cannot be larger than the segment.
    unused_len: usize,
    frames: Vec<Frame>,
}

impl Samples<'_> {
    /// Reads the samples of a `trun` box, up to the first damaged one. Its data offset counts from `base`.
    fn read_run(&mut self, mut run: &[u8], base: usize, defaults: SampleDefaults, stream: &mut Stream) -> Option<()> {
        let present = run.try_get_u32().ok()?;
        let count = run.try_get_u32().ok()?;
        if present & HAS_DATA_OFFSET != 0 {
            let data_offset = run.try_get_i32().ok()?;
            self.position = base.checked_add_signed(data_offset as isize)?;
        }
        let mut next_flags = field(&mut run, present & HAS_FIRST_FLAGS, defaults.flags)?;
        for _ in 0..count {
            let duration = field(&mut run, present & HAS_DURATION, defaults.duration);
            let size = field(&mut run, present & HAS_SIZE, defaults.size);
            let flags = field(&mut run, present & HAS_FLAGS, next_flags);
            let offset = field(&mut run, present & HAS_COMPOSITION_OFFSET, 0);
            next_flags = defaults.flags;
            let data = self.data.get(self.position..)?.get(..size? as usize)?;
            if self.frames.len() >= SEGMENT_FRAMES_MAX {
                return None;
            }
            self.unused_len = self.unused_len.checked_sub(data.len().max(1))?;
            self.position += data.len();
            let offset = i64::from(offset?.cast_signed());
            self.frames.push(stream.frame(duration?, flags?, offset, data));
        }
        Some(())
    }
}

#[derive(Debug)]
pub struct Demuxer {
    streams: Vec<Stream>,
}

impl Demuxer {
    /// `None` unless it is an initialization section with video or audio.
    pub fn new(init: &[u8]) -> Option<Self> {
        let moov = find(init, "moov")?;
        let mut streams = Vec::<Stream>::new();
        let traks = children(moov, "trak").take(TRACKS_MAX);
        for mut stream in traks.filter_map(|trak| Stream::parse(moov, trak)) {
            let id = &mut stream.track.id;
            id.index = streams.iter().map(|other| u8::from(other.track.id.kind == id.kind)).sum();
            if id.is_main() || (id.kind == TrackKind::Audio && usize::from(id.index) < AUDIO_TRACKS_MAX) {
                streams.push(stream);
            }
        }
        if streams.is_empty() {
            return None;
        }
        Some(Self { streams })
    }

    pub fn tracks(&self) -> impl Iterator<Item = Track> {
        self.streams.iter().map(|stream| stream.track.clone())
    }

    /// The intact frames of a segment, in decoding order.
    pub fn frames(&mut self, data: &[u8]) -> Vec<Frame> {
        for stream in &mut self.streams {
            stream.floor = MediaTime::ZERO;
        }
        let mut samples = Samples { data, position: 0, unused_len: data.len(), frames: Vec::new() };
        for Mp4Box { offset, content: moof, .. } in boxes(data).filter(|found| found.kind == b"moof") {
            samples.position = offset;
            for traf in children(moof, "traf") {
                self.read(offset, traf, &mut samples);
            }
        }
        samples.frames.retain(|frame| !frame.data().is_empty());
        samples.frames.sort_by_key(|frame| frame.dts);
        samples.frames
    }

    /// Reads the samples of one track fragment, up to the first damaged one. `moof` is the offset of its parent box.
    fn read(&mut self, moof: usize, traf: &[u8], samples: &mut Samples<'_>) -> Option<()> {
        let header = &mut find(traf, "tfhd")?;
        let present = header.try_get_u32().ok()?;
        let number = header.try_get_u32().ok()?;
        let stream = self.streams.iter_mut().find(|stream| stream.number == number)?;
        // An explicit base counts from the start of a file that we have not seen. Muxers let it point at the `moof` box.
        let base = if present & (BASE_IS_MOOF | HAS_BASE_OFFSET) == 0 { samples.position } else { moof };
        if present & HAS_BASE_OFFSET != 0 {
            header.split_off(..8)?;
        }
        if present & HAS_DESCRIPTION_INDEX != 0 {
            header.split_off(..4)?;
        }
        let defaults = SampleDefaults {
            duration: field(header, present & HAS_DEFAULT_DURATION, stream.defaults.duration)?,
            size: field(header, present & HAS_DEFAULT_SIZE, stream.defaults.size)?,
            flags: field(header, present & HAS_DEFAULT_FLAGS, stream.defaults.flags)?,
        };
        if let Some(tfdt) = find(traf, "tfdt")
            && let Some(([version, ..], mut time)) = tfdt.split_first_chunk::<4>()
        {
            let time_len = if *version == 0 { 4 } else { 8 };
            stream.dts = time.try_get_uint(time_len).ok()?.cast_signed();
        }
        for run in children(traf, "trun") {
            samples.read_run(run, base, defaults, stream)?;
        }
        Some(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_layout_of_ffmpeg_gives_the_same_frames_of_all_tracks() {
        let frames = ["empty_moov", "empty_moov+omit_tfhd_offset", "cmaf+separate_moof"].map(|flags| {
let args = format!(
            "-f lavfi -i testsrc2=s=64x48:r=10:d=2 -f lavfi -i sine=d=2 -map 0 -map 1 -map 1 -c:v libx264 -g 10 -threads 1 -tag:v avc3 \
             -c:a:1 libopus -metadata:s:a:1 language=deu -movflags frag_keyframe+{flags} -f mp4 -");
let file = std::process::Command::new("ffmpeg").args(args.split(' ')).output().unwrap().stdout;
let mut demuxer = Demuxer::new(&file).unwrap();
assert_eq!(demuxer.tracks().map(|it| (it.codec, it.language)).collect::<Vec<_>>(), [(Codec::H264, None), (Codec::Aac, None), (Codec::Opus, Language::parse("de"))]);
let mut frames = demuxer.frames(&file);
frames.sort_by_key(|frame| frame.track);
let keyframes: Vec<_> = frames.iter().filter(|frame| frame.keyframe).collect();
assert_eq!((keyframes.len(), keyframes[1].pts - keyframes[0].pts, &frames[0].config()[..2]), (2, crate::ms(1_000), &[0x12, 0x08][..]), "{flags}");
frames.iter().map(Frame::shared_data).collect::<Vec<_>>()
});
        assert!(frames[0].len() > 200 && frames[0] == frames[1] && frames[0] == frames[2]);
    }
}
