//! Frames of MPEG audio layer III (ISO/IEC 11172-3, 2.4.2.3; ISO/IEC 13818-3).

use super::audio::AudioConfig;
use crate::MediaTime;

/// In kbit/s, by bitrate index from 1.
const MPEG1_BITRATES: [u32; 14] = [32, 40, 48, 56, 64, 80, 96, 112, 128, 160, 192, 224, 256, 320];
const MPEG2_BITRATES: [u32; 14] = [8, 16, 24, 32, 40, 48, 56, 64, 80, 96, 112, 128, 144, 160];
const LAYER_III: u8 = 1;
const NO_CRC: u8 = 1;

#[derive(Debug, Clone, Copy)]
pub(crate) struct Header {
    bytes: [u8; 4],
    pub(crate) config: AudioConfig,
    pub(crate) frame_len: usize,
    pub(crate) frame_duration: MediaTime,
}

impl Header {
    pub(crate) fn parse(frame: &[u8]) -> Option<Self> {
        let (config, bytes) = (AudioConfig::from_mp3(frame)?, *frame.first_chunk::<4>()?);
        let (samples, bitrates) =
            if config.sample_rate < 32_000 { (576_u32, MPEG2_BITRATES) } else { (1_152, MPEG1_BITRATES) };
        let bitrate = bitrates.get(usize::from(bytes[2] >> 4).checked_sub(1)?)? * 1_000;
        let frame_len = (samples / 8 * bitrate / config.sample_rate) as usize + usize::from(bytes[2] >> 1 & 1);
        let frame_duration = MediaTime::from_ticks(samples.into(), config.sample_rate);
        (bytes[1] >> 1 & 3 == LAYER_III).then_some(Self { bytes, config, frame_len, frame_duration })
    }

    /// A frame whose side information announces no data.
    pub(crate) fn silent_frame(&self) -> Vec<u8> {
        let [sync, version, rate, mode] = self.bytes;
        let mut frame = vec![sync, version | NO_CRC, rate, mode];
        frame.resize(self.frame_len, 0);
        frame
    }
}
