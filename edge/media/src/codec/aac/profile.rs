//! Splits an AAC frame into parts that a mono and stereo AAC-LC decoder takes.

use super::{
    Config, LC,
    elements::{Element, Error, walk},
};
use crate::{
    MediaTime,
    codec::audio::{AAC_SAMPLE_RATES, pack_bits},
};
use std::{f32::consts::FRAC_1_SQRT_2, ops::Range};

/// The AAC-LC in a frame.
#[derive(Debug, Clone, PartialEq)]
pub struct Core {
    /// Their sum is the stereo downmix, in which a mono part goes to both sides.
    pub parts: Vec<Part>,
    /// The frame is HE-AAC, so the core lacks the upper half of the spectrum.
    pub has_sbr: bool,
}

/// One or two channels of a frame.
#[derive(Debug, Clone, PartialEq)]
pub struct Part {
    /// The `AudioSpecificConfig` of its decoder.
    pub config: [u8; 2],
    /// A `raw_data_block`.
    pub block: Vec<u8>,
    pub gain: f32,
}

/// Why a frame has no [`Core`].
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum NoCore {
    Damaged,
    /// It has another profile or frame size, or an element that only a full decoder reads.
    Unsupported,
}

impl Core {
    /// Whether frames of this `AudioSpecificConfig` usually have one.
    pub fn is_expected(config: &[u8]) -> bool {
        lc_config(config).is_some()
    }

    /// `config` is the track's `AudioSpecificConfig`.
    pub fn parse(config: &[u8], frame: &[u8]) -> Result<Self, NoCore> {
        let (config, rate) = lc_config(config).ok_or(NoCore::Unsupported)?;
        let mut elements = Vec::new();
        let layout = walk(&config, frame, |element| elements.push(element)).map_err(|error| match error {
            Error::Damaged => NoCore::Damaged,
            Error::Unsupported => NoCore::Unsupported,
        })?;
        // The frame's own channels count, because encoders confuse mono and stereo.
        let whole = |channels| vec![Part { config: config.core(channels), block: frame.to_vec(), gain: 1.0 }];
        let parts = match (layout.channels, layout.announced) {
            (_, Some(_)) => return Err(NoCore::Unsupported),
            (1, None) => whole(1),
            (2, None) => whole(2),
            (3..=8, None) => downmix(&config, frame, &elements),
            (_, None) => return Err(NoCore::Damaged),
        };
        Ok(Self { parts, has_sbr: layout.has_sbr || config.output_rate != rate })
    }
}

/// Parses a configuration whose core is plain AAC-LC, and returns it with the core's sample rate.
fn lc_config(config: &[u8]) -> Option<(Config, u32)> {
    let config = Config::parse(config)?;
    let rate = *AAC_SAMPLE_RATES.get(usize::from(config.rate_index))?;
    let is_plain = config.channel_configuration != 0 && config.frame_duration == MediaTime::from_ticks(1_024, rate);
    (config.object_type == LC && is_plain).then_some((config, rate))
}

/// Every standard layout starts with the centre and a front pair (ISO/IEC 14496-3, table 1.19). The centre and further pairs are 3 dB lower than
/// that pair, a rear centre 6 dB, and the LFE channel is left out. The gains add up to 1, so the sum cannot clip.
fn downmix(config: &Config, frame: &[u8], elements: &[Element]) -> Vec<Part> {
    let part = |(index, Element { channels, bits }): (usize, &Element)| {
        let gain = match (index, channels) {
            (1, _) => 1.0,
            (0, _) | (_, 2) => FRAC_1_SQRT_2,
            _ => 0.5,
        };
        Part { config: config.core(*channels), block: block(frame, bits.clone()), gain }
    };
    let mut parts: Vec<_> = elements.iter().enumerate().map(part).collect();
    let sum: f32 = parts.iter().map(|part| part.gain).sum();
    parts.iter_mut().for_each(|part| part.gain /= sum);
    parts
}

/// The element in these bits of a frame, and the end element.
fn block(frame: &[u8], bits: Range<usize>) -> Vec<u8> {
    let bit = |at: usize| frame.get(at / 8).map_or(0, |byte| byte >> (7 - at % 8) & 1);
    pack_bits(&bits.map(bit).chain([1; 3]).collect::<Vec<_>>())
}
