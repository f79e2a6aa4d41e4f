//! Cuts a time range out of one or more segments, and writes it as a segment of its own. Times are media timestamps,
//! rounded to milliseconds.

use super::{Error, Init, Sample, cues, embed, embedded_audio, fragment, read, with_cues};
use crate::{
    Frame, MediaTime, PerTrack,
    codec::{Codec, h264, nal::Syntax},
    time::ms,
};
use bytes::Bytes;
use std::{ops::Range, sync::Arc};

/// When a frame is decoded and presented.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub struct Timing {
    pub dts: i64,
    pub pts: i64,
    pub duration: i64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Picture {
    pub timing: Timing,
    pub keyframe: bool,
    /// An H.264 IDR frame with its parameter sets. It plays after the frames of any other encoder.
    pub resets_decoder: bool,
    pub size: usize,
}

/// The times of everything in a segment.
#[derive(Debug, Clone, Default)]
pub struct Outline {
    /// In decoding order.
    pub pictures: Vec<Picture>,
    /// The frames of the main audio track.
    pub audio: Vec<Range<i64>>,
    /// Embedded audio and cues.
    pub others: Vec<Range<i64>>,
}

impl Outline {
    pub fn read(init: &Init, data: &Bytes) -> Result<Self, Error> {
        let PerTrack { audio, video } = read(init, data)?;
        let mut others = Vec::from_iter(cues(data).iter().map(|cue| instant(cue.pts_ms)));
        for embedded in embedded_audio(init, data) {
            let embedded = embedded?;
            others.extend(read(&embedded.init, &embedded.data)?.audio.iter().map(span));
        }
        Ok(Self { pictures: video.iter().map(picture).collect(), audio: audio.iter().map(span).collect(), others })
    }
}

/// What is kept of some segments.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Excerpt {
    /// Nothing that is presented outside it is kept, nor an audio frame that crosses its ends.
    pub span: Range<i64>,
    /// The decode times of the video that is kept as it is.
    pub copied: Range<i64>,
    /// Video that is encoded again, in order. It may come from the next segments.
    pub encoded: Vec<Timing>,
}

impl Excerpt {
    pub const WHOLE: Self = Self { span: i64::MIN..i64::MAX, copied: i64::MIN..i64::MAX, encoded: Vec::new() };

    pub const fn covers(&self, span: &Range<i64>) -> bool {
        self.span.start <= span.start && span.end <= self.span.end
    }

    pub fn covers_cue(&self, pts_ms: u64) -> bool {
        self.covers(&instant(pts_ms))
    }

    pub fn copies(&self, timing: Timing) -> bool {
        self.copied.contains(&timing.dts) && self.span.contains(&timing.pts)
    }

    /// Whether it keeps a segment as it is.
    pub fn keeps(&self, outline: &Outline) -> bool {
        self.encoded.is_empty()
            && outline.pictures.iter().all(|picture| self.copies(picture.timing))
            && outline.audio.iter().chain(&outline.others).all(|span| self.covers(span))
    }

    /// The encoded video before and after the copied. Each must start with a keyframe.
    pub fn encoded_runs(&self) -> impl Iterator<Item = &[Timing]> {
        self.encoded.chunk_by(|a, b| (a.dts < self.copied.start) == (b.dts < self.copied.start))
    }

    /// `frames` are the H.264 for [`Self::encoded`]. They bring their own parameter sets, so `init` stays the same whatever encoder made them.
    pub fn write(&self, init: &Init, segments: &[Bytes], frames: &[Frame]) -> Result<Bytes, Error> {
        let mut samples = PerTrack { audio: Vec::new(), video: self.encoded_samples(init, frames) };
        let mut boxes = Vec::new();
        let mut kept_cues = Vec::new();
        for data in segments {
            let PerTrack { audio, video } = read(init, data)?;
            samples.video.extend(video.into_iter().filter(|sample| self.copies(timing(sample))));
            samples.audio.extend(self.audio(audio));
            kept_cues.extend(cues(data).into_iter().filter(|cue| self.covers_cue(cue.pts_ms)));
            for embedded in embedded_audio(init, data) {
                let embedded = embedded?;
                let audio = self.audio(read(&embedded.init, &embedded.data)?.audio);
                embed(&mut boxes, embedded.index, (!embedded.is_deferred).then_some(&*embedded.init), audio)?;
            }
        }
        samples.video.sort_by_key(|sample| sample.dts);
        // Sequence numbers only have to increase.
        let number = samples.video.first().or(samples.audio.first()).map_or(0, |sample| sample.dts.millis());
        with_cues(&kept_cues, fragment(init, number.unsigned_abs(), &samples, &boxes)?)
    }

    fn audio(&self, mut samples: Vec<Sample>) -> Vec<Sample> {
        samples.retain(|sample| self.covers(&span(sample)));
        samples
    }

    fn encoded_samples(&self, init: &Init, frames: &[Frame]) -> Vec<Sample> {
        let Some(track) = &init.tracks.video else { return Vec::new() };
        let format = Arc::new(track.format.clone());
        let sample = |frame: &Frame| {
            let timing = self.encoded.iter().find(|timing| timing.pts == nearest_ms(frame.pts))?;
            let mut data = Vec::new();
            h264::write_length_prefixed(&mut data, frame.h264_units());
            Some(Sample {
                dts: ms(timing.dts),
                duration: ms(timing.duration),
                composition_offset: ms(timing.pts - timing.dts),
                ..Sample::video(format.clone(), frame, data.into())
            })
        };
        frames.iter().filter_map(sample).collect()
    }
}

/// Video has whole milliseconds, which a timescale such as 44,100 stores as slightly less.
pub fn nearest_ms(time: MediaTime) -> i64 {
    (time + MediaTime::from_ticks(1, 2_000)).millis()
}

const fn instant(pts_ms: u64) -> Range<i64> {
    pts_ms.cast_signed()..pts_ms.cast_signed().saturating_add(1)
}

fn span(sample: &Sample) -> Range<i64> {
    nearest_ms(sample.dts)..nearest_ms(sample.end())
}

fn timing(sample: &Sample) -> Timing {
    Timing { dts: nearest_ms(sample.dts), pts: nearest_ms(sample.pts()), duration: nearest_ms(sample.duration) }
}

fn picture(sample: &Sample) -> Picture {
    let units = || h264::length_prefixed(&sample.data, 4);
    let resets_decoder = sample.keyframe
        && sample.format.codec == Codec::H264
        && h264::is_idr(units()) == Some(true)
        && units().any(|unit| Syntax::H264.is_sps(unit));
    Picture { timing: timing(sample), keyframe: sample.keyframe, resets_decoder, size: sample.size() }
}
