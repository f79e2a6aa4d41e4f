//! Writes and reads movie fragments. Each is a `moof` box that lists samples, and an `mdat` box with their bytes.

use super::{Error, Format, Init, InitTrack, take_box};
use crate::{Frame, MediaTime, PerTrack, TrackKind, time::ms};
use bytes::Bytes;
use mp4_atom::{Atom as _, Encode as _, Header, Mdat, Mfhd, Moof, Tfdt, Tfhd, Traf, Trun, TrunEntry};
use std::{ops::Range, sync::Arc};

/// Sample flags (ISO/IEC 14496-12, 8.8.3.1).
const INDEPENDENT: u32 = 0x0200_0000;
const DEPENDENT: u32 = 0x0100_0000;
const NON_SYNC: u32 = 0x0001_0000;
const BOX_HEADER_LEN: usize = 8;
/// Enough for the `moof` box of a usual part.
const MOOF_CAPACITY: usize = 512;
const SAMPLES_MAX: usize = 65_536;
/// Leaves room for signed arithmetic. It is 90 years at 96 kHz.
const DTS_MAX: u64 = 1 << 48;
const OUT_OF_RANGE: Error = Error::Invalid("sample out of range");

/// A frame to be written.
#[derive(Debug, Clone)]
pub(crate) struct Sample {
    pub(crate) format: Arc<Format>,
    pub(crate) dts: MediaTime,
    pub(crate) duration: MediaTime,
    pub(crate) composition_offset: MediaTime,
    /// True for all audio.
    pub(crate) keyframe: bool,
    /// Length-prefixed NAL units to write before `data`.
    pub(crate) parameter_sets: Bytes,
    pub(crate) data: Bytes,
}

impl Sample {
    /// Timestamps are rounded down to the resolution of playlists. The duration is left open.
    pub(crate) fn video(format: Arc<Format>, frame: &Frame, data: Bytes) -> Self {
        let [dts, pts] = [frame.dts, frame.pts].map(|time| ms(time.millis()));
        Self {
            format,
            dts,
            duration: MediaTime::default(),
            composition_offset: pts - dts,
            keyframe: frame.keyframe,
            parameter_sets: Bytes::default(),
            data,
        }
    }

    pub(crate) fn extend(&mut self, slices: &[u8]) {
        let mut data = Vec::from(std::mem::take(&mut self.data));
        data.extend_from_slice(slices);
        self.data = data.into();
    }

    pub(crate) fn pts(&self) -> MediaTime {
        self.dts + self.composition_offset
    }

    pub(crate) fn middle(&self) -> MediaTime {
        self.dts + ms(self.duration.millis() / 2)
    }

    pub(crate) fn end(&self) -> MediaTime {
        self.dts + self.duration
    }

    pub(crate) const fn size(&self) -> usize {
        self.parameter_sets.len() + self.data.len()
    }
}

/// A stored frame. Times are in ticks of its track's timescale.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct SampleInfo {
    pub track: TrackKind,
    pub dts: u64,
    pub duration: u32,
    pub composition_offset: i32,
    /// A sync sample, which all audio is.
    pub keyframe: bool,
    pub range: Range<usize>,
}

/// Writes one fragment and the `embedded` boxes into an allocation of exactly its size.
pub(crate) fn fragment(
    init: &Init,
    number: u64,
    samples: &PerTrack<Vec<Sample>>,
    embedded: &[u8],
) -> Result<Bytes, Error> {
    let runs = || init.iter().map(|track| (track, &samples[track.format.kind()])).filter(|(_, run)| !run.is_empty());
    let traf = runs().map(|(track, run)| traf(track, run)).collect::<Option<_>>().ok_or(OUT_OF_RANGE)?;
    let sequence_number = u32::try_from(number % u64::from(u32::MAX)).unwrap_or_default() + 1;
    let mut moof = Moof { mfhd: Mfhd { sequence_number }, traf };
    // The box has the offsets of the samples, which depend on its own size. So it is encoded twice.
    let mut draft = Vec::with_capacity(MOOF_CAPACITY);
    moof.encode(&mut draft)?;
    let data_start = draft.len() + BOX_HEADER_LEN;
    let mut len = data_start;
    for (trun, (_, run)) in moof.traf.iter_mut().flat_map(|traf| &mut traf.trun).zip(runs()) {
        trun.data_offset = Some(len.try_into().map_err(|_| OUT_OF_RANGE)?);
        len += run.iter().map(Sample::size).sum::<usize>();
    }
    let mut out = Vec::with_capacity(len + embedded.len());
    moof.encode(&mut out)?;
    Header { kind: Mdat::KIND, size: Some(len - data_start) }.encode(&mut out)?;
    for sample in runs().flat_map(|(_, run)| run) {
        out.extend_from_slice(&sample.parameter_sets);
        out.extend_from_slice(&sample.data);
    }
    out.extend_from_slice(embedded);
    Ok(out.into())
}

fn traf(track: &InitTrack, run: &[Sample]) -> Option<Traf> {
    let ticks = |time: MediaTime| time.ticks(track.timescale);
    let is_video = track.format.kind() == TrackKind::Video;
    let ends = run.iter().skip(1).map(|next| next.dts).chain(run.last().map(Sample::end));
    let entry = |sample: &Sample, end: MediaTime| {
        Some(TrunEntry {
            duration: Some((ticks(end) - ticks(sample.dts)).try_into().ok()?),
            size: Some(sample.size().try_into().ok()?),
            flags: is_video.then_some(if sample.keyframe { INDEPENDENT } else { DEPENDENT | NON_SYNC }),
            cts: is_video.then(|| ticks(sample.pts()) - ticks(sample.dts)),
        })
    };
    let mut entries = Vec::with_capacity(run.len());
    for (sample, end) in run.iter().zip(ends) {
        entries.push(entry(sample, end)?);
    }
    let default_sample_flags = (!is_video).then_some(INDEPENDENT);
    Some(Traf {
        tfhd: Tfhd { track_id: track.id, default_base_is_moof: true, default_sample_flags, ..Tfhd::default() },
        tfdt: Some(Tfdt { base_media_decode_time: ticks(run.first()?.dts).try_into().ok()? }),
        trun: vec![Trun { data_offset: Some(0), samples: entries.into() }],
        ..Traf::default()
    })
}

/// The samples of one or more fragments, in the order in which they are stored. Their ranges lie within `data` and do not overlap.
pub fn samples(init: &Init, data: &[u8]) -> Result<Vec<SampleInfo>, Error> {
    let mut rest = data;
    let mut samples = Vec::new();
    while !rest.is_empty() {
        let bounds = data.len() - rest.len()..data.len();
        let (kind, mut body) = take_box(&mut rest)?;
        if kind != Moof::KIND {
            continue;
        }
        for traf in Moof::decode_body(&mut body)?.traf {
            let track =
                init.iter().find(|track| track.id == traf.tfhd.track_id).ok_or(Error::Invalid("unknown track"))?;
            read_traf(track, &traf, &bounds, &mut samples).ok_or(OUT_OF_RANGE)?;
        }
    }
    Ok(samples)
}

/// The samples of one or more fragments by track, ready to be written again.
pub(crate) fn read(init: &Init, data: &Bytes) -> Result<PerTrack<Vec<Sample>>, Error> {
    let stored = samples(init, data)?;
    Ok(PerTrack::from_fn(|kind| {
        let Some(track) = &init.tracks[kind] else { return Vec::new() };
        let format = Arc::new(track.format.clone());
        let time = |ticks| MediaTime::from_ticks(ticks, track.timescale);
        let sample = |info: &SampleInfo| Sample {
            format: format.clone(),
            dts: time(info.dts.cast_signed()),
            duration: time(info.duration.into()),
            composition_offset: time(info.composition_offset.into()),
            keyframe: info.keyframe,
            parameter_sets: Bytes::new(),
            data: data.slice(info.range.clone()),
        };
        stored.iter().filter(|info| info.track == kind).map(sample).collect()
    }))
}

/// `bounds` reaches from the start of the `moof` box to the end of the data.
fn read_traf(track: &InitTrack, traf: &Traf, bounds: &Range<usize>, samples: &mut Vec<SampleInfo>) -> Option<()> {
    let tfhd = &traf.tfhd;
    let trex = &track.defaults;
    if tfhd.base_data_offset.is_some() {
        return None;
    }
    let mut dts = traf.tfdt.as_ref()?.base_media_decode_time;
    for trun in &traf.trun {
        let mut offset = bounds.start.checked_add(trun.data_offset?.try_into().ok()?)?;
        if samples.last().is_some_and(|previous| previous.range.end > offset) {
            return None;
        }
        for entry in &trun.samples {
            let duration = entry.duration.or(tfhd.default_sample_duration).unwrap_or(trex.default_sample_duration);
            let size = entry.size.or(tfhd.default_sample_size).unwrap_or(trex.default_sample_size);
            let flags = entry.flags.or(tfhd.default_sample_flags).unwrap_or(trex.default_sample_flags);
            let end = offset.checked_add(size as usize)?;
            if size == 0 || end > bounds.end || dts > DTS_MAX || samples.len() == SAMPLES_MAX {
                return None;
            }
            let composition_offset = entry.cts.unwrap_or(0).try_into().ok()?;
            let keyframe = flags & NON_SYNC == 0;
            samples.push(SampleInfo {
                track: track.format.kind(),
                dts,
                duration,
                composition_offset,
                keyframe,
                range: offset..end,
            });
            dts += u64::from(duration);
            offset = end;
        }
    }
    Some(())
}
