//! Wraps the frames of one track for ffmpeg, and maps the timestamps of its output back.

use super::{Container, Job};
use crate::{
    Frame, MediaTime, PerTrack, TrackKind,
    codec::{Codec, captions},
    format::{
        flv::{self, Demuxer, Tag},
        matroska,
    },
    time::ms,
};
use bytes::Bytes;
use proto::wire::rtmp::message::kind;
use std::collections::{BTreeMap, VecDeque};

/// The timestamp of the first frame. It leaves room for encoder delay and reordering.
const START: MediaTime = ms(10_000);
/// FFmpeg writes FLV timestamps modulo this.
const OUTPUT_PERIOD: MediaTime = ms(1 << 31);
/// A `WAVEFORMATEX` for LATM, which has no Matroska codec ID.
const LATM_FORMAT: &[u8] = &[0x02, 0x16, 2, 0, 0x80, 0xBB, 0, 0, 0, 0, 0, 0, 1, 0, 16, 0, 0, 0];
/// How many input frames are remembered for their exact timestamps.
const PENDING_MAX: usize = 1_024;
const FLAC_STREAM_INFO_LEN: usize = 34;

impl Job {
    /// The job that converts a frame's track at ingest; `None` if there is no decoder for it.
    pub fn conversion(frame: &Frame) -> Option<Self> {
        let codec = frame.codec();
        let container = codec
            .matroska_id()
            .map(|_| Container::Matroska)
            .or(matches!(codec, Codec::Flash(_)).then_some(Container::Flv))?;
        Some(match frame.kind() {
            TrackKind::Audio => Self::Audio { container, surround: None },
            TrackKind::Video | TrackKind::Data => Self::Video {
                container,
                deinterlace: codec == Codec::Mpeg2,
                size: Frame { keyframe: true, ..frame.clone() }.dimensions(),
                frame_rate: None,
            },
        })
    }
}

/// The input of one process.
#[derive(Debug)]
pub struct Input {
    codec: Codec,
    config: Vec<u8>,
    /// The stream time at ffmpeg's zero.
    origin: MediaTime,
    newest: MediaTime,
    /// The presentation times of the latest video. The pipes round them to milliseconds.
    pending: VecDeque<MediaTime>,
    outputs: BTreeMap<u8, Demuxer>,
}

impl Input {
    /// Also returns the bytes that precede the first frame.
    pub fn new(first: &Frame, frame_rate: u32) -> (Self, Bytes) {
        let codec = first.codec();
        let config = first.config().to_vec();
        let kind = first.kind();
        let private = match (codec, config.len()) {
            (Codec::AacLatm, _) => LATM_FORMAT.to_vec(),
            (Codec::Flac, FLAC_STREAM_INFO_LEN) => [b"fLaC\x80\0\0\x22", &*config].concat(),
            _ => config.clone(),
        };
        let header = match codec.matroska_id() {
            Some(id) => matroska::header(kind, id, &private, frame_rate),
            None => flv::file_header(PerTrack::from_fn(|track| track == kind)).into(),
        };
        let origin = ms(first.dts.millis()) - START;
        (
            Self { codec, config, origin, newest: START, pending: VecDeque::new(), outputs: BTreeMap::new() },
            header.into(),
        )
    }

    /// False if the frame needs a new process.
    pub fn accepts(&self, frame: &Frame) -> bool {
        self.codec == frame.codec() && self.config == frame.config()
    }

    /// A stream time as ffmpeg sees it.
    pub fn millis(&self, time: MediaTime) -> u64 {
        (time - self.origin).millis().max(0).cast_unsigned()
    }

    pub fn write(&mut self, frame: &Frame) -> Bytes {
        self.newest = frame.pts - self.origin;
        if frame.kind() == TrackKind::Video {
            self.pending.truncate(PENDING_MAX - 1);
            self.pending.push_front(frame.pts);
        }
        let (Codec::Flash(_), &[format]) = (self.codec, &*self.config) else {
            // The frames of a WHIP publisher have not been normalized.
            let repaired = captions::move_before_slices(self.codec, frame.data());
            let data = repaired.as_deref().unwrap_or(frame.data());
            let frames = if self.codec == Codec::AacLatm { split_latm(data) } else { vec![data] };
            return matroska::cluster(self.millis(frame.pts), frame.is_independent(), &frames).into();
        };
        let (tag_type, header) = match frame.kind() {
            TrackKind::Audio => (kind::AUDIO, format),
            TrackKind::Video | TrackKind::Data => (kind::VIDEO, format | if frame.keyframe { 0x10 } else { 0x20 }),
        };
        let mut out = Vec::new();
        Tag::new(tag_type, self.newest.wrapping_ticks(1_000), [&[header], frame.data()].concat()).write(&mut out);
        out.into()
    }

    /// The frame in a tag of the output with this index, at its stream time.
    pub fn read(&mut self, output: u8, tag: Tag) -> Option<Frame> {
        let rounded = ms(tag.timestamp.into()).unwrap_near(self.newest, OUTPUT_PERIOD) + self.origin;
        let exact = self.pending.iter().find(|pts| pts.millis() == rounded.millis());
        let mut frame = self.outputs.entry(output).or_default().push(tag)?;
        if frame.codec() == Codec::H264
            && let Some(data) = captions::split_long_messages(frame.data())
        {
            frame.payload.data = data.into();
        }
        Some(frame.at(*exact.unwrap_or(&rounded)))
    }
}

/// The LATM decoder takes one frame at a time, unlike the others.
fn split_latm(mut data: &[u8]) -> Vec<&[u8]> {
    let next = || {
        let &[0x56, high @ 0xE0..=0xFF, low, ..] = data else { return None };
        data.split_off(..3 + usize::from(u16::from_be_bytes([high & 0x1F, low])))
    };
    std::iter::from_fn(next).take(256).collect()
}
