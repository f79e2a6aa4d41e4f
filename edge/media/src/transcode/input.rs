//! Wraps the frames of one track for ffmpeg, and maps the timestamps of its output back.

use super::{Container, Job};
use crate::{
    MediaTime, TrackKind,
    codec::{Codec, h265, nal::Syntax},
    encoded::Encoded,
    format::{
        flv::{self, Tag},
        matroska,
    },
    time::ms,
};
use bytes::Bytes;
use proto::wire::rtmp::message::kind;

/// The timestamp of the first frame. It leaves room for encoder delay and reordering.
const START: MediaTime = ms(10_000);
/// FFmpeg writes FLV timestamps modulo this.
const OUTPUT_PERIOD: MediaTime = ms(1 << 31);
/// A `WAVEFORMATEX` for LATM, which has no Matroska codec ID.
const LATM_FORMAT: &[u8] = &[0x02, 0x16, 2, 0, 0x80, 0xBB, 0, 0, 0, 0, 0, 0, 1, 0, 16, 0, 0, 0];
const FLAC_STREAM_INFO_LEN: usize = 34;

impl Encoded {
    fn matroska_id(&self) -> Option<&'static str> {
        Some(match self.codec {
            "H.264" => "V_MPEG4/ISO/AVC",
            "HEVC" => "V_MPEGH/ISO/HEVC",
            "AV1" => "V_AV1",
            "VP8" => "V_VP8",
            "VP9" => "V_VP9",
            "MPEG-2" => "V_MPEG2",
            "MPEG-4 Part 2" => "V_MPEG4/ISO/ASP",
            "AAC" => "A_AAC",
            "AAC in an unusual layout" => "A_AAC/MPEG4/LC",
            "MP2" => "A_MPEG/L2",
            "AC-3" => "A_AC3",
            "E-AC-3" => "A_EAC3",
            "DTS" => "A_DTS",
            "PCM (SMPTE 302M)" => "A_PCM/INT/LIT",
            "Opus" => "A_OPUS",
            "FLAC" => "A_FLAC",
            "AAC in LATM" => "A_MS/ACM",
            _ => return None,
        })
    }

    fn container(&self) -> Option<Container> {
        let is_flv = self.flv_header.is_some() && self.codec != Codec::UNKNOWN.name();
        self.matroska_id().map(|_| Container::Matroska).or(is_flv.then_some(Container::Flv))
    }

    /// The job that converts its track at ingest; `None` if there is no decoder for it.
    pub fn conversion(&self) -> Option<Job> {
        let container = self.container()?;
        Some(match self.track {
            TrackKind::Audio => Job::Audio { container, surround: None },
            TrackKind::Video => Job::Video { container, deinterlace: self.codec == "MPEG-2", size: self.hevc_size() },
        })
    }

    /// Video above 1080p is usually HEVC. Other codecs are assumed to have the size of their output.
    fn hevc_size(&self) -> Option<(u32, u32)> {
        let config = Some(&self.config).filter(|_| self.codec == Codec::HEVC.name())?;
        let (_, sets) = Syntax::H265.read_record(config)?;
        h265::describe(&sets.iter().map(Vec::as_slice).collect::<Vec<_>>()).map(|(_, size)| size)
    }
}

/// The input of one process.
#[derive(Debug)]
pub struct Input {
    codec: &'static str,
    config: Bytes,
    /// The stream time at ffmpeg's zero.
    origin: MediaTime,
    newest: MediaTime,
}

impl Input {
    /// Also returns the bytes that precede the first frame.
    pub fn new(first: &Encoded, frame_rate: u32) -> (Self, Bytes) {
        let private = match first.codec {
            "AAC in LATM" => LATM_FORMAT.to_vec(),
            "FLAC" if first.config.len() == FLAC_STREAM_INFO_LEN => [b"fLaC\x80\0\0\x22", &*first.config].concat(),
            _ => first.config.to_vec(),
        };
        let header = match first.matroska_id() {
            Some(id) => matroska::header(first.track, id, &private, frame_rate),
            None => flv::file_header(first.track == TrackKind::Audio, first.track == TrackKind::Video).into(),
        };
        let origin = ms(first.dts.millis()) - START;
        (Self { codec: first.codec, config: first.config.clone(), origin, newest: START }, header.into())
    }

    /// False if the frame needs a new process.
    pub fn accepts(&self, frame: &Encoded) -> bool {
        self.codec == frame.codec && self.config == frame.config
    }

    /// A stream time as ffmpeg sees it.
    pub fn millis(&self, time: MediaTime) -> u64 {
        (time - self.origin).millis().max(0).cast_unsigned()
    }

    pub fn write(&mut self, frame: &Encoded) -> Bytes {
        self.newest = frame.pts - self.origin;
        let (None, Some(header)) = (frame.matroska_id(), frame.flv_header) else {
            let frames = if frame.codec == "AAC in LATM" { split_latm(&frame.data) } else { vec![&*frame.data] };
            return matroska::cluster(self.millis(frame.pts), frame.keyframe, &frames).into();
        };
        let (tag_type, mut out) = (if frame.track == TrackKind::Audio { kind::AUDIO } else { kind::VIDEO }, Vec::new());
        Tag::new(tag_type, self.newest.wrapping_ticks(1_000), [&[header], &*frame.data].concat()).write(&mut out);
        out.into()
    }

    /// The stream time of an output tag.
    pub fn restore(&self, tag: &Tag) -> MediaTime {
        ms(tag.timestamp.into()).unwrap_near(self.newest, OUTPUT_PERIOD) + self.origin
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
