//! Converts a segment to MPEG-TS.

use super::{Error, Init, SampleInfo, Track, samples};
use crate::{
    codec::{aac, h264::length_prefixed, nal::Syntax},
    format::mpegts::{self, AccessUnit, Codec},
};
use bytes::Bytes;

const START_CODE: &[u8] = &[0, 0, 0, 1];

/// The same frames with the same timestamps. Consecutive segments join to a valid transport stream, although each is converted on its own.
pub fn to_mpegts(init: &Init, data: &Bytes) -> Result<Bytes, Error> {
    let (samples, mut units) = (samples(init, data)?, Vec::new());
    for track in init.iter() {
        let mut framing = Framing::new(track).ok_or(Error::Invalid("unreadable decoder configuration"))?;
        for sample in samples.iter().filter(|sample| sample.track == track.format.kind()) {
            let data = framing.apply(data.get(sample.range.clone()).unwrap_or_default());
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

/// What an elementary stream has in-band, and MP4 in the sample entry.
enum Framing {
    /// `sets` precede the first frame, unless it has its own.
    AnnexB {
        syntax: Syntax,
        length_size: usize,
        sets: Vec<Vec<u8>>,
    },
    Adts(aac::Config),
    Raw,
}

impl Framing {
    fn new(track: &Track) -> Option<Self> {
        let syntax = match track.format.codec {
            Codec::H264 => Syntax::H264,
            Codec::H265 => Syntax::H265,
            Codec::Aac => return aac::Config::parse(&track.format.config).map(Self::Adts),
            Codec::Mp3 => return Some(Self::Raw),
        };
        let (length_size, sets) = syntax.read_record(&track.format.config)?;
        Some(Self::AnnexB { syntax, length_size, sets })
    }

    fn apply(&mut self, sample: &[u8]) -> Option<Vec<u8>> {
        match self {
            Self::AnnexB { syntax, length_size, sets } => {
                let units = || length_prefixed(sample, *length_size).filter(|unit| !syntax.is_delimiter(unit));
                let (sets, has_sets) = (std::mem::take(sets), units().any(|unit| syntax.is_sps(unit)));
                let sets = sets.iter().map(Vec::as_slice).filter(|_| !has_sets);
                let all = [syntax.delimiter()].into_iter().chain(sets).chain(units());
                Some(all.flat_map(|unit| [START_CODE, unit]).collect::<Vec<_>>().concat())
            }
            Self::Adts(config) => config.to_adts(sample),
            Self::Raw => Some(sample.to_vec()),
        }
    }
}
