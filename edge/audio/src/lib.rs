//! Converts AAC-LC and MP3 to Opus for WebRTC viewers, without I/O or a clock.
//!
//! The output is stereo at 48 kHz whatever the input, and its timestamps follow those of the input.

#![cfg_attr(not(test), warn(clippy::indexing_slicing))]

mod decoder;
mod drift;
mod resampler;

use decoder::{Decoder, Outcome, Pcm};
use drift::{Correction, Drift};
use media::{
    Frame, MediaTime,
    codec::{Codec, aac::Core, mp3},
};
use opus::{Application, Bitrate, Channels, Encoder};
use resampler::Resampler;

const SAMPLE_RATE: u32 = 48_000;
const CHANNELS: usize = 2;
/// 20 ms, interleaved.
const PACKET_SAMPLES: usize = 960 * CHANNELS;
/// The size limit of an Opus frame (RFC 6716, 3.4), with its TOC byte.
const PACKET_LEN_MAX: usize = 1_276;
const BITS_PER_SECOND: i32 = 96_000;
/// The scale ends at 10. Higher values take more CPU time, and make little difference at this bitrate.
const COMPLEXITY: i32 = 4;

#[derive(Debug, thiserror::Error)]
pub enum Error {
    /// Silence has taken the frame's place.
    #[error("the audio frame cannot be decoded")]
    Undecodable,
    #[error("cannot resample audio: {0}")]
    Resampler(String),
    #[error(transparent)]
    Encoder(#[from] opus::Error),
}

/// 20 ms of Opus.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Packet {
    /// When its first decoded sample is due, on the input's timeline.
    pub time: MediaTime,
    pub data: Vec<u8>,
}

/// Converts one track, whose format may change with any frame.
#[derive(Debug)]
pub struct OpusConverter {
    decoder: Decoder,
    resampler: Resampler,
    drift: Drift,
    encoder: Encoder,
    /// The encoder's delay.
    lookahead: MediaTime,
    /// Resampled audio that does not fill a packet yet.
    pending: Vec<f32>,
    /// The time of the first sample in `pending`.
    position: Option<MediaTime>,
}

impl OpusConverter {
    pub fn new() -> Result<Self, Error> {
        let mut encoder = Encoder::new(SAMPLE_RATE, Channels::Stereo, Application::LowDelay)?;
        encoder.set_bitrate(Bitrate::Bits(BITS_PER_SECOND))?;
        encoder.set_complexity(COMPLEXITY)?;
        let lookahead = MediaTime::from_ticks(encoder.get_lookahead()?.into(), SAMPLE_RATE);
        Ok(Self {
            decoder: Decoder::default(),
            resampler: Resampler::default(),
            drift: Drift::default(),
            encoder,
            lookahead,
            pending: Vec::new(),
            position: None,
        })
    }

    /// Appends the packets that the frame completes. Of HE-AAC, only the core is decoded, which lacks the upper half of the spectrum.
    pub fn push(&mut self, frame: &Frame, out: &mut Vec<Packet>) -> Result<(), Error> {
        let format = frame.format().ok_or(Error::Undecodable)?;
        if format.codec == Codec::Aac {
            let outcome = match Core::parse(&format.config, frame.data()) {
                Ok(core) => self.decoder.aac(&core),
                Err(_) => Outcome::Undecodable,
            };
            self.encode(frame.dts, outcome, out)
        } else if format.codec == Codec::Mp3 {
            self.push_mp3(frame, out)
        } else {
            Err(Error::Undecodable)
        }
    }

    /// Converts each MP3 frame in `frame`, even after an error, and returns the first error.
    fn push_mp3(&mut self, frame: &Frame, out: &mut Vec<Packet>) -> Result<(), Error> {
        let mut time = frame.dts;
        let mut result = Ok(());
        let mut has_frames = false;
        for (header, data) in mp3::frames(frame.data()) {
            has_frames = true;
            let outcome = self.decoder.mp3(header.config, data);
            let encoded = self.encode(time, outcome, out);
            result = result.and(encoded);
            time = time + header.frame_duration;
        }
        if has_frames { result } else { self.encode(time, Outcome::Undecodable, out) }
    }

    /// Encodes the decoder's output, or as much silence.
    fn encode(&mut self, time: MediaTime, outcome: Outcome, out: &mut Vec<Packet>) -> Result<(), Error> {
        let pcm: &Pcm = self.decoder.output(outcome).ok_or(Error::Undecodable)?;
        self.resampler.configure(pcm)?;
        let start = time - self.resampler.delay() - duration(self.pending.len());
        let mut position = *self.position.get_or_insert(start);
        match self.drift.observe(time, start - position) {
            Some(Correction::Jump(distance)) => position = position + distance,
            Some(Correction::Stretch(ratio)) => self.resampler.stretch(ratio)?,
            None => {}
        }
        self.resampler.process(pcm, &mut self.pending)?;
        while let Some(samples) = self.pending.get(..PACKET_SAMPLES) {
            let data = self.encoder.encode_vec_float(samples, PACKET_LEN_MAX);
            self.pending.drain(..PACKET_SAMPLES);
            out.push(Packet { time: position - self.lookahead, data: data? });
            position = position + duration(PACKET_SAMPLES);
        }
        self.position = Some(position);
        match outcome {
            Outcome::Decoded => Ok(()),
            Outcome::Undecodable => Err(Error::Undecodable),
        }
    }
}

/// The duration of interleaved samples at the output rate.
fn duration(samples: usize) -> MediaTime {
    MediaTime::from_ticks((samples / CHANNELS).try_into().unwrap_or(i64::MAX), SAMPLE_RATE)
}
