//! Reads and writes the configuration of AAC, without decoding any audio (ISO/IEC 14496-3, 1.6.2.1, 1.A.2 and 4.4.1).
//!
//! FLV and MP4 keep it apart from the frames, as a [`Config`]. MPEG-TS repeats it before each frame, as an
//! [`AdtsHeader`]. It gives a frame's duration and the format of silence. Encoders omit it or get its channels wrong,
//! so it can also be inferred from the frames.

mod elements;
mod guard;
mod lookup;
mod profile;
mod tables;

pub use guard::{ChannelGuard, Verdict};
pub use profile::{Core, NoCore, Part};

use super::audio::{AAC_SAMPLE_RATES, AudioConfig, aac_sample_rate, pack_bits};
use crate::MediaTime;
use h264_reader::rbsp::{BitRead as _, BitReader};

/// Audio object types: AAC-LC, and the two versions of HE-AAC.
const LC: u8 = 2;
const HE: u8 = 5;
const HE_V2: u8 = 29;
const ADTS_HEADER_LEN: usize = 7;
/// ADTS has 13 bits for the length, which includes its header and a program config element.
pub(crate) const FRAME_LEN_MAX: usize = 8_000;
const CONFIG_LEN_MAX: usize = 512;

/// An `AudioSpecificConfig` that ADTS can express. For HE-AAC, the private fields describe the core codec.
#[derive(Debug, Clone)]
pub(crate) struct Config {
    pub(crate) output_rate: u32,
    pub(crate) frame_duration: MediaTime,
    object_type: u8,
    rate_index: u8,
    channel_configuration: u8,
    /// The element that describes a layout without a channel configuration.
    program_config: Vec<u8>,
}

impl Config {
    pub(crate) fn parse(config: &[u8]) -> Option<Self> {
        let mut bits = BitReader::new(config);
        let mut object_type: u8 = bits.read_var(5, "audioObjectType").ok()?;
        let core_rate = aac_sample_rate(&mut bits)?;
        let rate_index = AAC_SAMPLE_RATES.iter().position(|rate| *rate == core_rate)?.try_into().ok()?;
        let channel_configuration = bits.read_var(4, "channelConfiguration").ok()?;
        let mut output_rate = core_rate;
        if matches!(object_type, HE | HE_V2) {
            output_rate = aac_sample_rate(&mut bits).filter(|rate| AAC_SAMPLE_RATES.contains(rate))?;
            object_type = bits.read_var(5, "audioObjectType").ok()?;
        }
        // SRS cuts the configuration off here when it converts ADTS.
        let flags: u8 = bits.read_var(3, "GASpecificConfig").unwrap_or(0);
        let frame_duration = MediaTime::from_ticks(if flags & 4 == 0 { 1_024 } else { 960 }, core_rate);
        // Without the element here, the frames have it.
        let program_config =
            if channel_configuration == 0 { program_config(&mut bits).unwrap_or_default() } else { Vec::new() };
        let fits = (1..=4).contains(&object_type) && channel_configuration < 8 && config.len() <= CONFIG_LEN_MAX;
        fits.then_some(Self {
            output_rate,
            frame_duration,
            object_type,
            rate_index,
            channel_configuration,
            program_config,
        })
    }

    /// HE-AAC decoders upsample a frame that has only the core.
    pub(crate) fn silent_frame(&self) -> Option<Vec<u8>> {
        AudioConfig::from_aac(&self.core(self.channel_configuration))?.silent_aac_frame()
    }

    /// Whether the bytes look like the configuration of mono or stereo AAC-LC or HE-AAC.
    pub(crate) fn is_usual(config: &[u8]) -> bool {
        Self::parse(config)
            .is_some_and(|config| config.object_type == LC && matches!(config.channel_configuration, 1 | 2))
    }

    /// The configuration as [`AdtsHeader::config`] has it.
    pub(crate) const fn in_adts(&self) -> [u8; 2] {
        let [first, second] = self.core(self.channel_configuration);
        [first & 7 | self.object_type << 3, second]
    }

    /// The right configuration for a frame of AAC-LC, if this one confuses mono and stereo.
    pub(crate) fn with_channels_of(&self, frame: &[u8]) -> Option<[u8; 2]> {
        let is_plain = self.object_type == LC && self.frame_duration == MediaTime::from_ticks(1_024, self.output_rate);
        let layout = elements::layout(self, frame).ok()?;
        if !is_plain || layout.has_sbr {
            return None;
        }
        match (self.channel_configuration, layout.channels) {
            (1, 2) => Some(self.core(2)),
            (2, 1) => Some(self.core(1)),
            _ => None,
        }
    }

    /// The configuration of AAC-LC frames that came without one. `count` of them last `duration`.
    pub(crate) fn infer<'a>(
        duration: MediaTime,
        count: usize,
        frames: impl Iterator<Item = &'a [u8]>,
    ) -> Option<[u8; 2]> {
        let samples = i64::try_from(count).ok()? * 1_024;
        let error = |(_, rate): &(u8, u32)| (MediaTime::from_ticks(samples, *rate) - duration).abs();
        let (rate_index, _) = (0..).zip(AAC_SAMPLE_RATES).min_by_key(error)?;
        let config = Self::parse(&[LC << 3 | rate_index >> 1, rate_index << 7])?;
        // All frames must agree on the channels.
        let mut inferred = None;
        for frame in frames {
            let channel_configuration = match elements::layout(&config, frame).ok()?.channels {
                channels @ 1..=6 => u8::try_from(channels).ok()?,
                8 => 7,
                _ => return None,
            };
            let found = config.core(channel_configuration);
            if *inferred.get_or_insert(found) != found {
                return None;
            }
        }
        inferred
    }

    /// The `AudioSpecificConfig` of AAC-LC at the core's sample rate.
    const fn core(&self, channel_configuration: u8) -> [u8; 2] {
        [LC << 3 | self.rate_index >> 1, self.rate_index << 7 | channel_configuration << 3]
    }

    pub(crate) fn to_adts(&self, frame: &[u8]) -> Option<Vec<u8>> {
        /// The sync word, no CRC, and the buffer fullness of a variable bitrate.
        const FIXED: u64 = 0x00FF_F100_0000_1FFC;
        let len = (ADTS_HEADER_LEN + self.program_config.len() + frame.len()) as u64;
        let [profile, rate, channels] =
            [self.object_type - 1, self.rate_index, self.channel_configuration].map(u64::from);
        let [_, header @ ..] = (FIXED | profile << 38 | rate << 34 | channels << 30 | len << 13).to_be_bytes();
        (frame.len() <= FRAME_LEN_MAX).then(|| [&header, &*self.program_config, frame].concat())
    }
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct AdtsHeader {
    /// The `AudioSpecificConfig`. `None` if the layout is in a program config element, or the frame has several blocks.
    pub(crate) config: Option<[u8; 2]>,
    pub(crate) len: usize,
    /// Includes the header.
    pub(crate) frame_len: usize,
    pub(crate) duration: MediaTime,
}

impl AdtsHeader {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        let &[0xFF, flags @ (0xF0 | 0xF1 | 0xF8 | 0xF9), a, b, c, d, e] = frame.first_chunk()? else { return None };
        let object_type = (a >> 6) + 1;
        let rate_index = a >> 2 & 0x0F;
        let channels = (a & 1) << 2 | b >> 6;
        let blocks = i64::from(e & 3) + 1;
        let crc_len = if flags & 1 == 0 { 2 } else { 0 };
        let frame_len = usize::from(b & 3) << 11 | usize::from(c) << 3 | usize::from(d >> 5);
        let duration = MediaTime::from_ticks(1_024 * blocks, *AAC_SAMPLE_RATES.get(usize::from(rate_index))?);
        let config = (channels != 0 && blocks == 1)
            .then_some([object_type << 3 | rate_index >> 1, rate_index << 7 | channels << 3]);
        let len = ADTS_HEADER_LEN + crc_len;
        (frame_len > len).then_some(Self { config, len, frame_len, duration })
    }
}

/// Copies a `program_config_element` as the first element of a frame, without its comment.
fn program_config(bits: &mut BitReader<&[u8]>) -> Option<Vec<u8>> {
    const ELEMENT_ID: [u8; 3] = [1, 0, 1];
    let mut element = ELEMENT_ID.to_vec();
    let mut copy = |count: u32| {
        (0..count).try_fold(0_u32, |value, _| {
            let bit = bits.read_bit("program_config_element").ok()?;
            element.push(bit.into());
            Some(value << 1 | u32::from(bit))
        })
    };
    copy(10)?;
    // The numbers of front, side, back, LFE, data and coupling elements, each times the size of an entry.
    let lists = 5 * (copy(4)? + copy(4)? + copy(4)?) + 4 * (copy(2)? + copy(3)?) + 5 * copy(4)?;
    for mixdown_len in [4, 4, 3] {
        let present = copy(1)?;
        copy(present * mixdown_len)?;
    }
    copy(lists)?;
    Some([pack_bits(&element), vec![0]].concat())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn he_aac_is_framed_as_its_core() {
        let config = Config::parse(&[0xEB, 0x09, 0x88, 0x00]).unwrap();
        assert_eq!((config.output_rate, config.frame_duration.ticks(48_000)), (48_000, 2_048));
        let mono_lc_at_24_khz = [0xFF, 0xF1, 0x58, 0x40, 0x01, 0x7F, 0xFC, 0, 0, 0, 0x07];
        assert_eq!(config.to_adts(&config.silent_frame().unwrap()).unwrap(), mono_lc_at_24_khz);
    }
}
