//! Reads the sample rate and channel count of AAC, MP3 and Opus from their headers.
//!
//! For AAC it also builds a silent frame of the same format.

use h264_reader::rbsp::{BitRead as _, BitReader};

pub(super) const AAC_SAMPLE_RATES: [u32; 13] =
    [96_000, 88_200, 64_000, 48_000, 44_100, 32_000, 24_000, 22_050, 16_000, 12_000, 11_025, 8_000, 7_350];
const MPEG1_SAMPLE_RATES: [u32; 3] = [44_100, 48_000, 32_000];

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct AudioConfig {
    pub profile: Option<&'static str>,
    pub sample_rate: u32,
    /// `None` for AAC layouts that need a program config element.
    pub channels: Option<u8>,
}

impl AudioConfig {
    /// Reads an `AudioSpecificConfig` (ISO/IEC 14496-3, 1.6.2.1).
    pub fn from_aac(config: &[u8]) -> Option<Self> {
        const SBR: u8 = 5;
        const PARAMETRIC_STEREO: u8 = 29;
        const ESCAPE: u8 = 31;
        let mut bits = BitReader::new(config);
        let object_type: u8 = bits.read_var(5, "audioObjectType").ok()?;
        if object_type == ESCAPE {
            bits.skip(6, "audioObjectTypeExt").ok()?;
        }
        let core_rate = aac_sample_rate(&mut bits)?;
        let channels = match bits.read_var::<u8>(4, "channelConfiguration").ok()? {
            1 if object_type == PARAMETRIC_STEREO => Some(2),
            count @ 1..=6 => Some(count),
            7 => Some(8),
            _ => None,
        };
        let (profile, sample_rate) = match object_type {
            1 => (Some("Main"), core_rate),
            2 => (Some("LC"), core_rate),
            SBR => (Some("HE"), aac_sample_rate(&mut bits)?),
            PARAMETRIC_STEREO => (Some("HE v2"), aac_sample_rate(&mut bits)?),
            _ => (None, core_rate),
        };
        Some(Self { profile, sample_rate, channels })
    }

    /// A `raw_data_block` without spectral data (ISO/IEC 14496-3, 4.4.2). `None` except for AAC-LC with a standard rate and channel layout.
    pub(crate) fn silent_aac_frame(&self) -> Option<Vec<u8>> {
        // An element's ID and instance tag, and the bits after them: 22 per channel, and `common_window` in a pair.
        const SINGLE: (u8, usize) = (0x00, 22);
        const PAIRS: [(u8, usize); 3] = [(0x10, 45), (0x11, 45), (0x12, 45)];
        const LFE: (u8, usize) = (0x30, 22);
        const END: [u8; 3] = [1; 3];
        let elements: &[_] = match self.channels? {
            _ if self.profile != Some("LC") || !AAC_SAMPLE_RATES.contains(&self.sample_rate) => return None,
            1 => &[SINGLE],
            2 => &[PAIRS[0]],
            6 => &[SINGLE, PAIRS[0], PAIRS[1], LFE],
            8 => &[SINGLE, PAIRS[0], PAIRS[1], PAIRS[2], LFE],
            _ => return None,
        };
        let element =
            |&(header, zeros): &(u8, usize)| (0..7).rev().map(move |bit| header >> bit & 1).chain(vec![0; zeros]);
        let bits: Vec<u8> = elements.iter().flat_map(element).chain(END).collect();
        Some(pack_bits(&bits))
    }

    /// Reads the header of an MPEG audio frame. The FLV tag header cannot express 48 kHz.
    pub fn from_mp3(frame: &[u8]) -> Option<Self> {
        let &[0xFF, version, rate, mode, ..] = frame else { return None };
        let divisor = match version >> 3 {
            0b11111 => 1,
            0b11110 => 2,
            0b11100 => 4,
            _ => return None,
        };
        let sample_rate = MPEG1_SAMPLE_RATES.get(usize::from((rate >> 2) & 3))? / divisor;
        Some(Self { profile: None, sample_rate, channels: Some(if mode >> 6 == 3 { 1 } else { 2 }) })
    }

    /// Reads the TOC byte of a packet (RFC 6716, 3.1).
    pub fn from_opus(packet: &[u8]) -> Option<Self> {
        let stereo = packet.first()? & 0x04 != 0;
        Some(Self { profile: None, sample_rate: 48_000, channels: Some(1 + u8::from(stereo)) })
    }
}

/// Packs bits into bytes, and fills the last byte with zeros.
pub(super) fn pack_bits(bits: &[u8]) -> Vec<u8> {
    bits.chunks(8).map(|bits| bits.iter().zip((0..8).rev()).map(|(bit, shift)| bit << shift).sum()).collect()
}

pub(super) fn aac_sample_rate(bits: &mut BitReader<&[u8]>) -> Option<u32> {
    match bits.read_var::<u8>(4, "samplingFrequencyIndex").ok()? {
        15 => bits.read_var(24, "samplingFrequency").ok(),
        index => AAC_SAMPLE_RATES.get(usize::from(index)).copied(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn silent_frames_have_the_elements_of_their_layout() {
        let silence = |config: [u8; 2]| AudioConfig::from_aac(&config).unwrap().silent_aac_frame().unwrap();
        assert_eq!(silence([0x12, 0x08]), [0, 0, 0, 0x07]);
        assert_eq!(silence([0x11, 0x90]), [0x20, 0, 0, 0, 0, 0, 0x0E]);
    }

    #[test]
    fn aac_configs_give_the_output_format() {
        for (bytes, profile, sample_rate, channels) in [
            (&[0x11, 0x90][..], "LC", 48_000, 2),
            (&[0x12, 0x08], "LC", 44_100, 1),
            (&[0x11, 0xB0], "LC", 48_000, 6),
            (&[0x2B, 0x92, 0x08, 0x00], "HE", 44_100, 2),
            (&[0xEB, 0x09, 0x88, 0x00], "HE v2", 48_000, 2),
        ] {
            let expected = AudioConfig { profile: Some(profile), sample_rate, channels: Some(channels) };
            assert_eq!(AudioConfig::from_aac(bytes), Some(expected));
        }
        assert_eq!(AudioConfig::from_aac(&[0x11]), None);
    }
}
