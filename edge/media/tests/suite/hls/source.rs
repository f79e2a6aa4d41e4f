//! A synthetic encoder whose frames carry their own timestamps.

use media::{
    MediaTime,
    codec::h264::{DecoderConfig, annex_b_to_sample},
    format::flv::Tag,
};
use std::ops::Range;

/// Parameter sets of x264 for 640x360.
pub(crate) const SETS: &[u8] =
    b"\0\0\x01\x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11\0\0\x03\0\x01\0\0\x03\0\x3c\x0f\x16\x2e\x48\0\0\x01\x68\x03";

/// Tags and their arrival times in milliseconds.
pub(crate) type Tags = Vec<(i64, Tag)>;

pub(crate) const fn ms(millis: i64) -> MediaTime {
    MediaTime::from_millis(millis)
}

/// The timestamp that the encoder gave a frame. `None` for inserted silence.
pub(crate) fn stamp(frame: &[u8]) -> Option<i64> {
    str::from_utf8(frame.last_chunk::<8>()?).ok()?.parse().ok()
}

/// A frame whose slice follows the Annex B units in `prefix`.
pub(crate) fn frame(at: i64, keyframe: bool, prefix: &[u8]) -> Tag {
    let units = [prefix, &[0, 0, 1, if keyframe { 0x65 } else { 0x41 }, 0x88], format!("{at:08}").as_bytes()].concat();
    Tag::avc_frame(ms(at), ms(at), keyframe, &annex_b_to_sample(&units))
}

/// `steps` are repeated as the distances between frames.
pub(crate) fn video(span: Range<i64>, steps: &[i64], gop: usize) -> Tags {
    let record = DecoderConfig::from_annex_b(SETS).unwrap().to_record().unwrap();
    let times = steps.iter().cycle().scan(span.start, |at, step| Some(std::mem::replace(at, *at + step)));
    let frames =
        times.take_while(|at| *at < span.end).enumerate().map(|(index, at)| (at, frame(at, index % gop == 0, &[])));
    [(span.start, Tag::avc_config(ms(span.start), &record))].into_iter().chain(frames).collect()
}

/// AAC with `rate` samples per second of timestamps. It is labeled as 48 kHz, unless `rate` is 44,100.
pub(crate) fn audio(span: Range<i64>, rate: i64) -> Tags {
    let config = if rate == 44_100 { [0x12, 0x08] } else { [0x11, 0x90] };
    let times = (0..).map(|index| span.start + index * 1_024_000 / rate).take_while(|at| *at < span.end);
    let frames = times.map(|at| (at, Tag::aac_frame(ms(at), format!("{at:08}").as_bytes())));
    [(span.start, Tag::aac_config(ms(span.start), &config))].into_iter().chain(frames).collect()
}

/// 25 fps and 48 kHz.
pub(crate) fn both(span: Range<i64>, gop: usize) -> Tags {
    merge([video(span.clone(), &[40], gop), audio(span, 48_000)])
}

pub(crate) fn merge(tracks: impl IntoIterator<Item = Tags>) -> Tags {
    let mut tags: Tags = tracks.into_iter().flatten().collect();
    tags.sort_by_key(|(arrival, _)| *arrival);
    tags
}

pub(crate) fn arriving(tags: Tags, arrival: impl Fn(i64) -> i64) -> Tags {
    tags.into_iter().map(|(at, tag)| (arrival(at), tag)).collect()
}

pub(crate) fn without(mut tags: Tags, span: Range<i64>) -> Tags {
    tags.retain(|(at, tag)| tag.is_header() || !span.contains(at));
    tags
}
