//! Brings AAC into one form: raw frames after their configuration. It may arrive in ADTS, and its configuration may be wrong or missing.

use crate::{
    Demuxed, Frame, FrameMaker, MediaTime, Track,
    codec::aac::{AdtsHeader, Config},
    time::ms,
};
use bytes::Bytes;

/// Frames wait this long for a configuration. Their timestamps then give the sample rate.
const CONFIG_TIMEOUT: MediaTime = ms(700);
const HELD_FRAMES_MAX: usize = 128;
/// The longest `AudioSpecificConfig` with a standard layout.
const CONFIG_LEN_MAX: usize = 7;
const ADTS_FRAMES_MAX: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Aac {
    /// The encoder's last configuration.
    declared: Vec<u8>,
    /// The configuration that was passed on. It is empty until there is one.
    config: Bytes,
    /// A frame has been compared with it.
    is_checked: bool,
    held: Vec<Frame>,
    maker: FrameMaker,
}

impl Aac {
    pub(super) fn configure(&mut self, track: &Track, out: &mut Vec<Demuxed>) {
        let from_adts = AdtsHeader::parse(&track.config).and_then(|adts| adts.config);
        // Object type 0 stands for no audio.
        let config @ [8..=u8::MAX, _, ..] = from_adts.as_ref().map_or(&*track.config, |config| config) else { return };
        if self.declared != config {
            self.declared = config.to_vec();
            self.config = config.to_vec().into();
            self.is_checked = false;
        }
        self.announce(track, &self.config.clone(), out);
    }

    pub(super) fn push(&mut self, track: &Track, frame: Frame, out: &mut Vec<Demuxed>) {
        let data = frame.data();
        // Android's encoders output the configuration like a frame, and some libraries label it as one.
        let is_first_config =
            || self.config.is_empty() && self.held.is_empty() && data.len() <= CONFIG_LEN_MAX && Config::is_usual(data);
        if data.is_empty() {
            return;
        }
        if data == self.declared || is_first_config() {
            return self.configure(&track.with_config(frame.shared_data()), out);
        }
        if AdtsHeader::parse(data).is_some() {
            return self.split_adts(track, frame, out);
        }
        if self.config.is_empty() {
            return self.hold(track, frame, out);
        }
        if !self.is_checked
            && let Some(config) = Config::parse(&self.config).and_then(|config| config.with_channels_of(data))
        {
            self.announce(track, &config, out);
        }
        self.emit(track, frame.dts, frame.payload.data, out);
    }

    fn announce(&mut self, track: &Track, config: &[u8], out: &mut Vec<Demuxed>) {
        self.config = config.to_vec().into();
        out.push(Demuxed::Track(track.with_config(self.config.clone())));
        for frame in std::mem::take(&mut self.held) {
            self.push(track, frame, out);
        }
    }

    /// ADTS overrides the configuration, which is kept if it only adds that the stream is HE-AAC.
    fn split_adts(&mut self, track: &Track, frame: Frame, out: &mut Vec<Demuxed>) {
        let mut dts = frame.dts;
        let mut data = frame.data();
        for _ in 0..ADTS_FRAMES_MAX {
            let Some(header) = AdtsHeader::parse(data) else { return };
            let is_new = |config: &[u8; 2]| Config::parse(&self.config).is_none_or(|known| known.in_adts() != *config);
            if let Some(config) = header.config.filter(is_new) {
                self.announce(track, &config, out);
            }
            match data.split_off(..header.frame_len).and_then(|frame| frame.get(header.len..)) {
                Some(raw) if !self.config.is_empty() => self.emit(track, dts, raw.to_vec().into(), out),
                _ => return out.push(Demuxed::Unusable(frame)),
            }
            dts = dts + header.duration;
        }
    }

    fn emit(&mut self, track: &Track, dts: MediaTime, raw: Bytes, out: &mut Vec<Demuxed>) {
        self.is_checked = true;
        let keyframe = false;
        out.push(Demuxed::Frame(self.maker.make(&track.with_config(self.config.clone()), (dts, dts), keyframe, raw)));
    }

    fn hold(&mut self, track: &Track, frame: Frame, out: &mut Vec<Demuxed>) {
        let span = (frame.dts - self.held.first().unwrap_or(&frame).dts).abs();
        let count = self.held.len();
        self.held.push(frame);
        if span < CONFIG_TIMEOUT && count < HELD_FRAMES_MAX {
            return;
        }
        match Config::infer(span, count, self.held.iter().map(Frame::data)) {
            Some(config) => self.announce(track, &config, out),
            None => out.extend(self.held.drain(..).map(Demuxed::Unusable)),
        }
    }
}
