//! Converts a segment to MPEG-TS.

use super::{Error, Init, SampleInfo, Track, samples};
use crate::format::mpegts::{self, AccessUnit, Framing};
use bytes::Bytes;

/// The same frames with the same timestamps. Consecutive segments join to a valid transport stream, although each is converted on its own.
pub fn to_mpegts(init: &Init, data: &Bytes) -> Result<Bytes, Error> {
    let (samples, mut units) = (samples(init, data)?, Vec::new());
    for track in init.iter() {
        let framing = Framing::new(track.format.codec, &track.format.config)
            .ok_or(Error::Invalid("unreadable decoder configuration"))?;
        for (index, sample) in samples.iter().filter(|sample| sample.track == track.format.kind()).enumerate() {
            let data = framing.apply(data.get(sample.range.clone()).unwrap_or_default(), index == 0);
            units.push(access_unit(track, sample, data).ok_or(Error::Invalid("sample does not fit MPEG-TS"))?);
        }
    }
    units.sort_by_key(|unit| unit.dts);
    Ok(mpegts::mux(&init.iter().map(|track| track.format.codec).collect::<Vec<_>>(), &units))
}

fn access_unit(track: &Track, sample: &SampleInfo, data: Option<Vec<u8>>) -> Option<AccessUnit> {
    let rescale = |offset: i32| {
        let ticks = i128::from(sample.dts) + i128::from(offset);
        i64::try_from(ticks * i128::from(mpegts::TIMESCALE) / i128::from(track.timescale)).ok()
    };
    let (dts, pts) = (rescale(0)?, rescale(sample.composition_offset)?);
    Some(AccessUnit { codec: track.format.codec, dts, pts, keyframe: sample.keyframe, data: data? })
}
