//! Plays a slate, which is a still image with silence, while a stream's encoder is away.
//!
//! The slate has the stream's last [`Format`], so that players continue. ffmpeg encodes the image once, as a GOP of one
//! second, and [`Slate`] repeats that GOP and a silent frame with rising timestamps.

use crate::{
    Buffer, Cataloger, Frame, MediaTime, PerTrack, Track, TrackId,
    codec::{Codec, audio::AudioConfig, h264::DecoderConfig},
    time::ms,
    transcode::encode,
};
use bytes::Bytes;

const FRAME_RATE_MIN: u32 = 5;
const FRAME_RATE_MAX: u32 = 60;
const VIDEO_KBPS_MAX: u32 = 2_000;
const BASELINE_PROFILE: u8 = 66;
pub(crate) const AAC_FRAME_SAMPLES: i64 = 1_024;
/// AAC-LC at 48 kHz in stereo, for audio formats that have no known silent frame.
pub(crate) const PLAIN_AAC: [u8; 2] = [0x11, 0x90];

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct VideoFormat {
    width: u32,
    height: u32,
    pixel_aspect: (u16, u16),
    frame_rate: u32,
    is_baseline: bool,
}

impl VideoFormat {
    fn of(buffer: &Buffer) -> Option<Self> {
        let video = || buffer.frames_from(buffer.positions().start).filter(|frame| frame.track == TrackId::VIDEO);
        let last = video().next_back()?;
        let record = &last.format().filter(|format| format.codec == Codec::H264)?.config;
        let sps = DecoderConfig::parse(record)?.video()?;
        let steps = video().count() as u64 - 1;
        let span_ms = (last.dts - video().next()?.dts).millis().unsigned_abs();
        let frame_rate = (steps * 1_000 + span_ms / 2).checked_div(span_ms).and_then(|rate| u32::try_from(rate).ok());
        Some(Self {
            width: sps.width,
            height: sps.height,
            pixel_aspect: sps.pixel_aspect.filter(|(x, y)| *x > 0 && *y > 0).unwrap_or((1, 1)),
            frame_rate: frame_rate.unwrap_or(FRAME_RATE_MIN).clamp(FRAME_RATE_MIN, FRAME_RATE_MAX),
            is_baseline: record.get(1) == Some(&BASELINE_PROFILE),
        })
    }

    /// ffmpeg's output options that turn an image into one GOP of one second, as FLV.
    pub fn arguments(&self, encoder: &str) -> Vec<String> {
        let Self { width, height, pixel_aspect: (x, y), frame_rate, is_baseline } = *self;
        let shown = (u64::from(width) * u64::from(x) / u64::from(y)).max(2);
        let filter = format!(
            "format=rgb24,scale={shown}:{height}:force_original_aspect_ratio=decrease,format=rgb24,pad={shown}:{height}:-1:-1,\
             scale={width}:{height},setsar={x}/{y},format=yuv420p,loop=-1:1,settb=1/1000,setpts=N*1000/{frame_rate}"
        );
        let codec = encode(encoder, crate::transcode::Preset::default(), VIDEO_KBPS_MAX, frame_rate, 1);
        let profile = if is_baseline { "-profile:v baseline" } else { "" };
        let all = format!(
            "-vf {filter} -frames:v {frame_rate} {codec} {profile} -g {frame_rate} -flvflags no_metadata -f flv pipe:1"
        );
        all.split_whitespace().map(str::to_owned).collect()
    }
}

/// What a stream's newest frames look like.
#[derive(Debug, Clone)]
pub struct Format {
    pub video: Option<VideoFormat>,
    /// The `AudioSpecificConfig` of AAC. It is empty for another codec, and `None` without audio.
    audio: Option<Bytes>,
}

impl Format {
    /// `None` for video that is not H.264, because HLS players do not follow a change of codec.
    pub fn of(buffer: &Buffer) -> Option<Self> {
        let newest = buffer.frames_from(0).rfind(|frame| frame.track.is_main())?;
        if newest.payload.catalog.needs_copy() {
            return None;
        }
        let audio = buffer.frames_from(buffer.positions().start).rfind(|frame| frame.track == TrackId::AUDIO);
        let config = |frame: &Frame| frame.format().filter(|it| it.codec == Codec::Aac).map(|it| it.config.clone());
        Some(Self { video: VideoFormat::of(buffer), audio: audio.map(|frame| config(frame).unwrap_or_default()) })
    }
}

/// Frames that repeat, each lasting `ticks` at `rate`.
#[derive(Debug)]
struct Loop {
    frames: Vec<Frame>,
    ticks: i64,
    rate: u32,
    played: usize,
}

impl Loop {
    fn next_at(&self) -> MediaTime {
        MediaTime::from_ticks(i64::try_from(self.played).unwrap_or(0) * self.ticks, self.rate)
    }
}

#[derive(Debug)]
pub struct Slate {
    tracks: PerTrack<Option<Loop>>,
}

impl Slate {
    /// `video` is what ffmpeg made with [`VideoFormat::arguments`].
    /// `None` if the format has video, but `video` does not start with a keyframe.
    pub fn new(format: &Format, video: Vec<Frame>) -> Option<Self> {
        let silence = format.audio.iter().flat_map(|own| [&own[..], &PLAIN_AAC]).find_map(|config| {
            let parsed = AudioConfig::from_aac(config)?;
            let track = Track::new(TrackId::AUDIO, Codec::Aac, config.to_vec());
            Some((Frame::audio(&track, ms(0), parsed.silent_aac_frame()?), parsed.sample_rate))
        });
        let mut cataloger = Cataloger::default();
        silence.iter().filter_map(|(frame, _)| frame.format()).for_each(|track| cataloger.announce(track));
        let mut repeat = |frames: Vec<Frame>, ticks, rate| {
            let frames: Vec<_> = frames.into_iter().map(|frame| cataloger.attach(frame)).collect();
            frames.first().is_some_and(Frame::is_independent).then_some(Loop { frames, ticks, rate, played: 0 })
        };
        let video = match &format.video {
            Some(format) => Some(repeat(video, 1, format.frame_rate)?),
            None => None,
        };
        let audio = silence.and_then(|(frame, rate)| repeat(vec![frame], AAC_FRAME_SAMPLES, rate));
        Some(Self { tracks: PerTrack { audio, video } })
    }

    /// The next frame, if it starts before `until`. Its timestamp counts from the slate's start.
    pub fn next_before(&mut self, until: MediaTime) -> Option<Frame> {
        let PerTrack { audio, video } = &mut self.tracks;
        let track = [video, audio].into_iter().flatten().min_by_key(|track| track.next_at())?;
        let at = track.next_at();
        if at >= until {
            return None;
        }
        let frame = track.frames.get(track.played % track.frames.len())?.clone().at(at);
        track.played += 1;
        Some(frame)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_gop_and_silence_repeat_in_the_order_of_their_timestamps() {
        let video = VideoFormat { width: 16, height: 16, pixel_aspect: (1, 1), frame_rate: 5, is_baseline: false };
        let format = Format { video: Some(video), audio: Some(Bytes::from_static(&[0x12, 0x08])) };
        let track = Track::new(TrackId::VIDEO, Codec::H264, "");
        assert!(Slate::new(&format, Vec::new()).is_none());
        let gop = (0..5).map(|index| Frame::new(&track, (ms(0), ms(0)), index == 0, vec![index])).collect();
        let mut slate = Slate::new(&format, gop).unwrap();
        let frames: Vec<_> = std::iter::from_fn(|| slate.next_before(ms(2_000))).collect();
        assert!(frames.is_sorted_by_key(|frame| frame.dts));
        let (video, audio): (Vec<_>, Vec<_>) = frames.iter().partition(|frame| frame.track == TrackId::VIDEO);
        let keyframes: Vec<_> = video.iter().filter(|frame| frame.keyframe).map(|frame| frame.dts.millis()).collect();
        assert_eq!((video.len(), keyframes, audio.len()), (10, vec![0, 1_000], 87));
        assert_eq!(audio[0].format().unwrap().config[..], [0x12, 0x08]);
    }
}
