//! Splits MPEG audio layer III into frames by their headers, and builds silent ones (ISO/IEC 11172-3, 2.4.2.3; ISO/IEC 13818-3).

use super::audio::AudioConfig;
use crate::MediaTime;

/// In kbit/s, by bitrate index from 1.
const MPEG1_BITRATES: [u32; 14] = [32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320];
const MPEG2_BITRATES: [u32; 14] = [8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160];
const MPEG1_LAYER_II_BITRATES: [u32; 14] = [32, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320, 384];
const LAYER_II: u8 = 2;
const LAYER_III: u8 = 1;
const NO_CRC: u8 = 1;

/// The complete frames of a sample, each with its header. Zeros between them are skipped.
pub fn frames(mut data: &[u8]) -> impl Iterator<Item = (Header, &[u8])> {
    std::iter::from_fn(move || {
        data.split_off(..data.iter().take_while(|byte| **byte == 0).count())?;
        let header = Header::parse(data)?;
        Some((header, data.split_off(..header.frame_len)?))
    })
}

#[derive(Debug, Clone, Copy)]
pub struct Header {
    bytes: [u8; 4],
    pub config: AudioConfig,
    pub frame_len: usize,
    pub frame_duration: MediaTime,
}

impl Header {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        Self::parse_any_layer(frame).and_then(|(header, is_layer_3)| is_layer_3.then_some(header))
    }

    /// Reads a header of layer III, or of layer II, which shares its MPEG-TS stream type. Returns whether it is layer III.
    pub fn parse_any_layer(frame: &[u8]) -> Option<(Self, bool)> {
        let config = AudioConfig::from_mp3(frame)?;
        let bytes = *frame.first_chunk::<4>()?;
        let layer = bytes[1] >> 1 & 3;
        let (samples, bitrates) = match (layer, config.sample_rate < 32_000) {
            (LAYER_III, false) => (1_152_u32, MPEG1_BITRATES),
            (LAYER_III, true) => (576, MPEG2_BITRATES),
            (LAYER_II, false) => (1_152, MPEG1_LAYER_II_BITRATES),
            (LAYER_II, true) => (1_152, MPEG2_BITRATES),
            _ => return None,
        };
        let bitrate = bitrates.get(usize::from(bytes[2] >> 4).checked_sub(1)?)? * 1_000;
        let frame_len = (samples / 8 * bitrate / config.sample_rate) as usize + usize::from(bytes[2] >> 1 & 1);
        let frame_duration = MediaTime::from_ticks(samples.into(), config.sample_rate);
        Some((Self { bytes, config, frame_len, frame_duration }, layer == LAYER_III))
    }

    /// A frame whose side information announces no data.
    pub(crate) fn silent_frame(&self) -> Vec<u8> {
        let [sync, version, rate, mode] = self.bytes;
        let mut frame = vec![sync, version | NO_CRC, rate, mode];
        frame.resize(self.frame_len, 0);
        frame
    }
}
