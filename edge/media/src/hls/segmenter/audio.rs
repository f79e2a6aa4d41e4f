//! Makes samples of AAC and MP3 frames.

use crate::{
    Frame, Language, MediaTime,
    codec::{
        Codec, aac,
        audio::AudioConfig,
        carriage::{Audio, Carriage},
        mp3,
    },
    format::cmaf::{Format, Sample},
};
use bytes::Bytes;
use std::sync::Arc;

/// An RTMP message can hold all MP3 frames of a PES packet.
const MESSAGE_FRAMES_MAX: usize = 256;

/// The first frame of a message.
struct Parsed {
    format: Arc<Format>,
    duration: MediaTime,
    len: usize,
}

/// Keeps the current format, so that its samples share it.
#[derive(Debug, Default)]
pub(super) struct AudioSampler {
    language: Option<Language>,
    aac: Option<(Arc<Format>, MediaTime)>,
    mp3: Option<(Arc<Format>, AudioConfig)>,
}

impl AudioSampler {
    pub(super) fn read(&mut self, frame: &Frame) -> impl Iterator<Item = Sample> {
        let mut data = frame.shared_data();
        let mut dts = frame.dts;
        let next = move || {
            let track = frame.format().filter(|_| !data.is_empty())?;
            if self.language != track.language {
                *self = Self { language: track.language, ..Self::default() };
            }
            let Parsed { format, duration, len } = match track.codec.carriage() {
                Carriage::Audio(Audio::Aac) => self.read_aac(&track.config, &data)?,
                Carriage::Audio(Audio::Mp3) => self.read_mp3(&data)?,
                Carriage::Video(_) | Carriage::Converted => return None,
            };
            let sample = Sample {
                format,
                dts,
                duration,
                composition_offset: MediaTime::ZERO,
                keyframe: true,
                parameter_sets: Bytes::new(),
                data: data.split_to(len),
            };
            dts = sample.end();
            Some(sample)
        };
        std::iter::from_fn(next).take(MESSAGE_FRAMES_MAX)
    }

    fn read_aac(&mut self, config: &Bytes, data: &[u8]) -> Option<Parsed> {
        if self.aac.as_ref().is_none_or(|(format, _)| format.config != config) {
            let duration = aac::Config::parse(config)?.frame_duration;
            self.aac = Some((Arc::new(Format { language: self.language, ..Format::aac(config)? }), duration));
        }
        let (format, duration) = self.aac.clone()?;
        (data.len() <= aac::FRAME_LEN_MAX).then_some(Parsed { format, duration, len: data.len() })
    }

    fn read_mp3(&mut self, data: &[u8]) -> Option<Parsed> {
        let header = mp3::Header::parse(data).filter(|header| header.frame_len <= data.len())?;
        if self.mp3.as_ref().is_none_or(|(_, config)| *config != header.config) {
            self.mp3 =
                Some((Arc::new(Format { language: self.language, ..Format::mp3(header.config)? }), header.config));
        }
        let (format, _) = self.mp3.clone()?;
        Some(Parsed { format, duration: header.frame_duration, len: header.frame_len })
    }
}

/// A silent frame in the format of `sample`. `None` for unusual channel layouts.
pub(super) fn silence(sample: &Sample) -> Option<Bytes> {
    silent_frame(&sample.format, &sample.data).map(Bytes::from)
}

/// The same for a `frame` of `format`.
pub(crate) fn silent_frame(format: &Format, frame: &[u8]) -> Option<Vec<u8>> {
    if format.codec == Codec::Mp3 {
        return Some(mp3::Header::parse(frame)?.silent_frame());
    }
    aac::Config::parse(&format.config)?.silent_frame()
}
