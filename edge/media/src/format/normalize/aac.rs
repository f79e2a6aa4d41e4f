//! AAC from FLV.

use super::Normalized;
use crate::{
    MediaTime,
    codec::aac::{AdtsHeader, Config},
    format::flv::{Content, Tag},
    time::ms,
};

/// Frames wait this long for a configuration. Their timestamps then give the sample rate.
const CONFIG_TIMEOUT_MS: u32 = 700;
const HELD_FRAMES_MAX: usize = 128;
/// The longest `AudioSpecificConfig` with a standard layout.
const CONFIG_LEN_MAX: usize = 7;
const TAG_FRAMES_MAX: usize = 256;

#[derive(Debug, Default)]
pub(super) struct Aac {
    /// The encoder's last sequence header.
    declared: Vec<u8>,
    /// The configuration that was passed on. It is empty until there is one.
    config: Vec<u8>,
    /// A frame has been compared with it.
    is_checked: bool,
    held: Vec<Tag>,
}

impl Aac {
    pub(super) fn push(&mut self, tag: Tag, out: &mut Vec<Normalized>) {
        let (Some(packet), dts) = (tag.packet(), ms(tag.timestamp.into())) else { return };
        let (data, adts) = (packet.data, AdtsHeader::parse(packet.data));
        // Android's encoders output the configuration like a frame, and some libraries label it as one.
        let is_first_config =
            || self.config.is_empty() && self.held.is_empty() && data.len() <= CONFIG_LEN_MAX && Config::is_usual(data);
        if data.is_empty() {
            return;
        }
        if packet.content == Content::SequenceHeader || data == self.declared || is_first_config() {
            let config = adts.and_then(|adts| adts.config);
            return self.configure(&tag, config.as_ref().map_or(data, |config| config), out);
        }
        if adts.is_some() {
            return self.split_adts(&tag, data, out);
        }
        if self.config.is_empty() {
            return self.hold(tag, out);
        }
        if !std::mem::replace(&mut self.is_checked, true)
            && let Some(config) = Config::parse(&self.config).and_then(|config| config.with_channels_of(data))
        {
            self.announce(Tag::aac_config(dts, &config), &config, out);
        }
        out.push(Normalized::Tag(tag));
    }

    fn configure(&mut self, tag: &Tag, config: &[u8], out: &mut Vec<Normalized>) {
        // Object type 0 stands for no audio.
        let [8..=u8::MAX, _, ..] = config else { return };
        if self.declared != config {
            (self.declared, self.config, self.is_checked) = (config.to_vec(), config.to_vec(), false);
        }
        let (config, first) = (self.config.clone(), self.held.first().unwrap_or(tag));
        let header = Tag::aac_config(ms(first.timestamp.into()), &config);
        self.announce(if header.body.get(1..) == tag.body.get(1..) { tag.clone() } else { header }, &config, out);
    }

    fn announce(&mut self, header: Tag, config: &[u8], out: &mut Vec<Normalized>) {
        self.config = config.to_vec();
        out.push(Normalized::Tag(header));
        std::mem::take(&mut self.held).into_iter().for_each(|tag| self.push(tag, out));
    }

    /// ADTS overrides the sequence header, which is kept if it only adds that the stream is HE-AAC.
    fn split_adts(&mut self, tag: &Tag, mut data: &[u8], out: &mut Vec<Normalized>) {
        let mut dts = ms(tag.timestamp.into());
        for _ in 0..TAG_FRAMES_MAX {
            let Some(header) = AdtsHeader::parse(data) else { return };
            let is_new = |config: &[u8; 2]| Config::parse(&self.config).is_none_or(|known| known.in_adts() != *config);
            if let Some(config) = header.config.filter(is_new) {
                self.announce(Tag::aac_config(dts, &config), &config, out);
            }
            match data.split_off(..header.frame_len).and_then(|frame| frame.get(header.len..)) {
                Some(frame) if !self.config.is_empty() => self.push_raw(dts, frame, out),
                _ => return out.push(Normalized::Unusable(tag.clone())),
            }
            dts = dts + header.duration;
        }
    }

    fn push_raw(&mut self, dts: MediaTime, frame: &[u8], out: &mut Vec<Normalized>) {
        self.is_checked = true;
        out.push(Normalized::Tag(Tag::aac_frame(dts, frame)));
    }

    fn hold(&mut self, tag: Tag, out: &mut Vec<Normalized>) {
        let first = self.held.first().unwrap_or(&tag).timestamp;
        let (span, count) = (tag.timestamp.wrapping_sub(first), self.held.len());
        self.held.push(tag);
        if span < CONFIG_TIMEOUT_MS && count < HELD_FRAMES_MAX {
            return;
        }
        let frames = self.held.iter().filter_map(Tag::packet).map(|packet| packet.data);
        match Config::infer(ms(span.into()), count, frames) {
            Some(config) => self.announce(Tag::aac_config(ms(first.into()), &config), &config, out),
            None => out.extend(self.held.drain(..).map(Normalized::Unusable)),
        }
    }
}
