//! Converts samples to the framing that MPEG-TS needs.
//!
//! FLV and MP4 keep the decoder configuration apart, while an elementary stream has it in-band. So video gets start
//! codes and parameter sets, and AAC gets an ADTS header.

use super::Codec;
use crate::codec::{aac, h264::length_prefixed, nal::Syntax};

const START_CODE: &[u8] = &[0, 0, 0, 1];

#[derive(Debug)]
pub(crate) enum Framing {
    AnnexB { syntax: Syntax, length_size: usize, sets: Vec<Vec<u8>> },
    Adts(aac::Config),
    Raw,
}

impl Framing {
    pub(crate) fn new(codec: Codec, config: &[u8]) -> Option<Self> {
        let syntax = match codec {
            Codec::H264 => Syntax::H264,
            Codec::H265 => Syntax::H265,
            Codec::Aac => return aac::Config::parse(config).map(Self::Adts),
            Codec::Mp3 => return Some(Self::Raw),
        };
        let (length_size, sets) = syntax.read_record(config)?;
        Some(Self::AnnexB { syntax, length_size, sets })
    }

    /// Video at an entry point gets the parameter sets, unless it has its own.
    pub(crate) fn apply(&self, sample: &[u8], is_entry_point: bool) -> Option<Vec<u8>> {
        match self {
            Self::AnnexB { syntax, length_size, sets } => {
                let units = || length_prefixed(sample, *length_size).filter(|unit| !syntax.is_delimiter(unit));
                let needs_sets = is_entry_point && !units().any(|unit| syntax.is_sps(unit));
                let sets = sets.iter().map(Vec::as_slice).filter(|_| needs_sets);
                let all = [syntax.delimiter()].into_iter().chain(sets).chain(units());
                Some(all.flat_map(|unit| [START_CODE, unit]).collect::<Vec<_>>().concat())
            }
            Self::Adts(config) => config.to_adts(sample),
            Self::Raw => Some(sample.to_vec()),
        }
    }
}
