//! Converts a segment to MPEG-TS or to frames.

use super::{Error, Format, Init, Sample, Selection, TimedCue, cues};
use crate::{
    Frame, MediaTime, PerTrack, Track, TrackId,
    codec::{Codec, nal::Syntax},
    cue::sei,
    format::mpegts::{self, AccessUnit, Framing},
    time::ms,
};
use bytes::Bytes;
use std::sync::Arc;

const UNFIT: Error = Error::Invalid("sample does not fit MPEG-TS");

/// The main tracks with the same timestamps. Consecutive segments join to a valid transport stream, although each is converted on its own.
pub fn to_mpegts(init: &Init, data: &Bytes) -> Result<Bytes, Error> {
    Selection::Stored.mpegts(init, data)
}

/// The frames of all tracks in decoding order, as the packager received them.
pub fn frames(init: &Init, data: &Bytes) -> Result<Vec<Frame>, Error> {
    let PerTrack { audio, video } = Selection::Stored.received(init, data)?;
    let mut tracks = vec![(TrackId::VIDEO, video), (TrackId::AUDIO, audio)];
    let mut frames = Vec::new();
    for index in init.further_audio.keys() {
        tracks.push((TrackId::audio(*index), Selection::Audio(*index).received(init, data)?.audio));
    }
    for (id, samples) in tracks {
        frames.extend(samples.into_iter().map(|sample| {
            // A frame must not keep its whole segment allocated.
            let track = sample.format.to_track(id);
            let data = sample.data.to_vec();
            Frame::new(&track, (sample.dts, sample.pts()), sample.keyframe && id == TrackId::VIDEO, data)
        }));
    }
    frames.sort_by_key(|frame| frame.dts);
    Ok(frames)
}

/// A segment as MPEG-TS, with H.264 frames of one configuration in place of its video.
pub fn with_video(init: &Init, data: &Bytes, tracks: Selection, video: &[Frame]) -> Result<Bytes, Error> {
    let format = video.first().and_then(|frame| {
        let (_, sets) = Syntax::H264.read_record(&frame.format()?.config)?;
        Format::video(Syntax::H264, &sets.iter().map(Vec::as_slice).collect::<Vec<_>>()).map(Arc::new)
    });
    let sample = |frame: &Frame| Some(Sample::video(format.clone()?, frame, frame.shared_data()));
    let video = video.iter().map(sample).collect::<Option<_>>().ok_or(UNFIT)?;
    let codecs = PerTrack { audio: tracks.formats(init).audio.map(|format| format.codec), video: Some(Codec::H264) };
    mux(codecs, PerTrack { video, ..tracks.declared(init, data)? }, cues(data))
}

impl Format {
    pub fn to_track(&self, id: TrackId) -> Track {
        Track { language: self.language, ..Track::new(id, self.codec, self.config.clone()) }
    }

    pub const fn fits_mpegts(&self) -> bool {
        stream_codec(self.codec).is_some()
    }
}

#[expect(clippy::wildcard_enum_match_arm, reason = "HLS defines MPEG-TS for no other codec that is carried")]
const fn stream_codec(codec: Codec) -> Option<mpegts::Codec> {
    match codec {
        Codec::H264 => Some(mpegts::Codec::H264),
        Codec::Hevc => Some(mpegts::Codec::H265),
        Codec::Aac => Some(mpegts::Codec::Aac),
        Codec::Mp3 => Some(mpegts::Codec::Mp3),
        _ => None,
    }
}

/// Cues become SEI of H.264. An ID3 stream that comes and goes would make players rebuild their pipelines.
pub(super) fn mux(
    codecs: PerTrack<Option<Codec>>,
    mut samples: PerTrack<Vec<Sample>>,
    cues: Vec<TimedCue>,
) -> Result<Bytes, Error> {
    for TimedCue { pts_ms, cue } in cues.into_iter().filter(|_| codecs.video == Some(Codec::H264)) {
        if let Some(sample) = samples.video.iter_mut().min_by_key(|it| (it.pts() - ms(pts_ms.cast_signed())).abs()) {
            sample.data = sei::insert(&sample.data, &sei::write([(MediaTime::ZERO, &cue)])).into();
        }
    }

    let codecs: Option<Vec<_>> = codecs.video.into_iter().chain(codecs.audio).map(stream_codec).collect();
    let tracks = [&samples.video, &samples.audio].into_iter();
    let mut units = Vec::new();
    for run in tracks.flat_map(|track| track.chunk_by(|a, b| Arc::ptr_eq(&a.format, &b.format))) {
        write_run(run, &mut units).ok_or(UNFIT)?;
    }
    units.sort_by_key(|unit| unit.dts);
    Ok(mpegts::mux(&codecs.filter(|codecs| !codecs.is_empty()).ok_or(UNFIT)?, &units))
}

fn write_run(run: &[Sample], units: &mut Vec<AccessUnit>) -> Option<()> {
    let format = &run.first()?.format;
    let codec = stream_codec(format.codec)?;
    let framing = Framing::new(codec, &format.config)?;
    for (index, sample) in run.iter().enumerate() {
        let [dts, pts] = [sample.dts, sample.pts()].map(|time: MediaTime| time.ticks(mpegts::TIMESCALE));
        let data = framing.apply(&sample.data, index == 0)?;
        units.push(AccessUnit { codec, dts, pts, keyframe: sample.keyframe, data });
    }
    Some(())
}
