//! Decodes AAC-LC and MP3 to interleaved stereo.
//!
//! A frame of AAC with more than two channels comes in several parts. Each part has its own decoder, and their outputs
//! are added up, each with its gain.

use media::codec::{aac::Core, audio::AudioConfig};
use std::{
    fmt,
    panic::{AssertUnwindSafe, catch_unwind},
};
use symphonia_bundle_mp3::MpaDecoder;
use symphonia_codec_aac::AacDecoder;
use symphonia_core::{
    codecs::audio::{
        AudioCodecParameters, AudioDecoder, AudioDecoderOptions,
        well_known::{CODEC_ID_AAC, CODEC_ID_MP3},
    },
    packet::PacketRef,
    units::{Duration, Timestamp},
};

/// One decoded frame.
#[derive(Debug, Default)]
pub(crate) struct Pcm {
    pub(crate) sample_rate: u32,
    /// Interleaved stereo, from -1 to 1.
    pub(crate) samples: Vec<f32>,
}

/// What became of a frame.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Outcome {
    Decoded,
    Undecodable,
}

/// The format of the samples that a decoder has produced.
struct SampleFormat {
    rate: u32,
    channels: usize,
}

/// What a decoder was made for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Format {
    /// An `AudioSpecificConfig`.
    Aac([u8; 2]),
    Mp3(AudioConfig),
}

impl Format {
    fn decoder(self) -> Option<Box<dyn AudioDecoder>> {
        let mut parameters = AudioCodecParameters::new();
        let options = AudioDecoderOptions::default();
        Some(match self {
            Self::Aac(config) => {
                let parameters = parameters.for_codec(CODEC_ID_AAC).with_extra_data(config.into());
                Box::new(AacDecoder::try_new(parameters, &options).ok()?)
            }
            Self::Mp3(_) => Box::new(MpaDecoder::try_new(parameters.for_codec(CODEC_ID_MP3), &options).ok()?),
        })
    }
}

#[derive(Default)]
pub(crate) struct Decoder {
    /// One for each part of the previous frame.
    decoders: Vec<(Format, Box<dyn AudioDecoder>)>,
    interleaved: Vec<f32>,
    mixed: Vec<f32>,
    output: Pcm,
}

impl fmt::Debug for Decoder {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.decoders.iter().map(|(format, _)| format)).finish()
    }
}

impl Decoder {
    pub(crate) fn aac(&mut self, core: &Core) -> Outcome {
        let parts = core.parts.iter().map(|part| (Format::Aac(part.config), &*part.block, part.gain));
        if self.mix(parts).is_some() { Outcome::Decoded } else { Outcome::Undecodable }
    }

    pub(crate) fn mp3(&mut self, config: AudioConfig, frame: &[u8]) -> Outcome {
        let parts = [(Format::Mp3(config), frame, 1.0)];
        if self.mix(parts).is_some() { Outcome::Decoded } else { Outcome::Undecodable }
    }

    /// The newest decoded frame, or silence in its format after an undecodable one. `None` before the first one.
    pub(crate) fn output(&mut self, outcome: Outcome) -> Option<&Pcm> {
        if outcome == Outcome::Undecodable {
            self.output.samples.fill(0.0);
        }
        if self.output.samples.is_empty() { None } else { Some(&self.output) }
    }

    /// Decodes the parts of a frame and adds them up. A decoder that fails is dropped, because its state may be inconsistent.
    fn mix<'a>(&mut self, parts: impl IntoIterator<Item = (Format, &'a [u8], f32)>) -> Option<()> {
        let mut previous = std::mem::take(&mut self.decoders).into_iter();
        let mut sample_rate = None;
        self.mixed.clear();
        for (format, data, gain) in parts {
            let mut decoder = match previous.next() {
                Some((previous_format, decoder)) if previous_format == format => decoder,
                Some(_) | None => format.decoder()?,
            };
            let SampleFormat { rate, channels } = decode(&mut *decoder, data, &mut self.interleaved)?;
            let copies = if channels == 1 { 2 } else { 1 };
            self.mixed.resize(self.interleaved.len() * copies, 0.0);
            for (outputs, sample) in self.mixed.chunks_mut(copies).zip(&self.interleaved) {
                // One infinite sample would silence the resampler and the encoder for good.
                let sample = if sample.is_nan() { 0.0 } else { sample.clamp(-1.0, 1.0) };
                outputs.iter_mut().for_each(|output| *output += gain * sample);
            }
            self.decoders.push((format, decoder));
            sample_rate = Some(rate);
        }
        self.output.sample_rate = sample_rate?;
        std::mem::swap(&mut self.output.samples, &mut self.mixed);
        Some(())
    }
}

/// Decodes one part of a frame into `interleaved`.
fn decode(decoder: &mut dyn AudioDecoder, data: &[u8], interleaved: &mut Vec<f32>) -> Option<SampleFormat> {
    // The data comes from a socket, and a panic in the library must cost no more than this frame.
    let decode = AssertUnwindSafe(|| {
        let decoded = decoder.decode_ref(&PacketRef::new(0, Timestamp::ZERO, Duration::ZERO, data)).ok()?;
        decoded.copy_to_vec_interleaved(interleaved);
        (!decoded.is_empty()).then(|| SampleFormat { rate: decoded.spec().rate(), channels: decoded.num_planes() })
    });
    catch_unwind(decode).ok()?
}
