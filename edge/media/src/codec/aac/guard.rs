//! Keeps damaged audio frames, and those whose channels contradict their configuration or earlier frames, away from media nodes and players.
//!
//! With `rtmp_to_rtc`, SRS disconnects the publisher of a frame that it cannot decode. It sets up its resampler for the channels of the first decoded
//! frame, and crashes on a later frame with fewer. Its decoder follows the elements in each frame, so checking the configuration is not enough.

use super::{
    Config,
    elements::{Error, layout},
};
use crate::codec::{audio::AudioConfig, mp3};

/// A damaged frame can seem to have the wrong channels. Only a run of more mismatches than this is blamed on the
/// encoder's settings.
const MISMATCHES_MAX: u32 = 25;

/// What becomes of an AAC frame.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Verdict {
    Pass,
    /// No decoder accepts it. With a silent frame to take its place, if the format has one.
    Damaged(Option<Vec<u8>>),
    /// The mismatch is lasting, so it is not mere damage.
    Refuse,
}

/// Checks the audio of one publisher.
#[derive(Debug, Default)]
pub struct ChannelGuard {
    /// `Some(None)` after a configuration whose frames cannot be checked.
    config: Option<Option<Config>>,
    record: Vec<u8>,
    /// The most channels that a decoder has output.
    decoded: usize,
    mismatches: u32,
}

impl ChannelGuard {
    /// Takes an `AudioSpecificConfig`.
    pub fn configure(&mut self, config: &[u8]) {
        self.config = Some(Config::parse(config));
        self.record = config.to_vec();
    }

    /// Whether frames of this `AudioSpecificConfig` must be converted: it has an unusual profile or layout, or fewer channels than earlier frames.
    pub fn needs_conversion(&self, config: &[u8]) -> bool {
        let audio = AudioConfig::from_aac(config).filter(|_| Config::parse(config).is_some());
        let Some((channels, profile)) = audio.and_then(|audio| Some((audio.channels?, audio.profile))) else {
            return true;
        };
        let decoded = usize::from(channels).max(if profile == Some("HE") { 2 } else { 1 });
        decoded < self.decoded && config != self.record
    }

    /// The channels that converted audio must have: 2, 6 or 8.
    pub const fn conversion_channels(&self) -> u8 {
        match self.decoded {
            0..=2 => 2,
            3..=6 => 6,
            _ => 8,
        }
    }

    pub fn check(&mut self, frame: &[u8]) -> Verdict {
        let result = self.accepts(frame);
        let is_mismatch = matches!(result, Ok(false) | Err(Error::Unsupported));
        self.mismatches = if is_mismatch { self.mismatches.saturating_add(1) } else { 0 };
        match result {
            Ok(true) => Verdict::Pass,
            _ if self.mismatches > MISMATCHES_MAX => Verdict::Refuse,
            Ok(false) | Err(_) => {
                let silence = self.config.iter().flatten().find_map(Config::silent_frame);
                Verdict::Damaged(silence.filter(|silence| self.accepts(silence) == Ok(true)))
            }
        }
    }

    /// Whether a node may get these MP3 frames. Each names its own channels, and decoders skip zeros before it.
    pub fn accepts_mp3(&mut self, mut frames: &[u8]) -> bool {
        loop {
            frames = frames.get(frames.iter().take_while(|byte| **byte == 0).count()..).unwrap_or_default();
            let Some(channels) = AudioConfig::from_mp3(frames).and_then(|config| config.channels) else { return true };
            if usize::from(channels) < self.decoded {
                return false;
            }
            self.decoded = channels.into();
            let rest = mp3::Header::parse_any_layer(frames).and_then(|(header, _)| frames.get(header.frame_len..));
            frames = rest.unwrap_or_default();
        }
    }

    /// Whether a node may get this raw AAC frame.
    fn accepts(&mut self, frame: &[u8]) -> Result<bool, Error> {
        // Nodes ignore frames before the first configuration.
        let Some(config) = &self.config else { return Ok(true) };
        let config = config.as_ref().ok_or(Error::Unsupported)?;
        let layout = layout(config, frame)?;
        let matches_config = match config.channel_configuration {
            0 => layout.channels > 0,
            // Decoders tolerate encoders that confuse mono and stereo.
            1 | 2 => matches!(layout.channels, 1 | 2),
            7 => layout.channels == 8,
            channels => layout.channels == usize::from(channels),
        };
        // SBR may hide parametric stereo, so decoders output two channels.
        let decoded = layout.channels.max(if layout.has_sbr { 2 } else { 0 });
        let accepted =
            matches_config && layout.announced.is_none_or(|count| count == layout.channels) && decoded >= self.decoded;
        if accepted {
            self.decoded = decoded;
        }
        Ok(accepted)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{codec::audio::pack_bits, format::flv::Tag};
    use std::process::Command;

    /// The configuration and frames of a second of noise with clicks and a tone, which uses every codebook and window.
    fn encode(options: &str) -> (Vec<u8>, Vec<Vec<u8>>) {
        let source = "aevalsrc=random(0)*lt(mod(t\\,0.3)\\,0.1)*0.6+sin(t*3000)/3|sin(t*3000)/4+random(1)/40:d=1";
        let arguments = format!("-v error -f lavfi -i {source} -c:a aac -strict -2 {options} -f flv -");
        let output = Command::new("ffmpeg").args(arguments.split(' ')).output().unwrap();
        assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
        let mut file = &output.stdout[13..];
        let tags = std::iter::from_fn(|| Tag::take(&mut file)).filter(|tag| tag.tag_type == 8);
        let mut bodies = tags.map(|tag| tag.body[2..].to_vec());
        (bodies.next().unwrap(), bodies.collect())
    }

    impl ChannelGuard {
        fn passes(&mut self, frame: &[u8]) -> bool {
            self.check(frame) == Verdict::Pass
        }
    }

    fn guard(config: &[u8]) -> ChannelGuard {
        let mut guard = ChannelGuard::default();
        guard.configure(config);
        guard
    }

    fn bits(text: &str) -> Vec<u8> {
        pack_bits(&text.bytes().filter(|digit| *digit != b' ').map(|digit| digit - b'0').collect::<Vec<_>>())
    }

    #[test]
    fn every_frame_of_ffmpeg_is_read_to_its_end() {
        let rates = [96_000, 64_000, 44_100, 32_000, 24_000, 16_000, 8_000].map(|rate| (format!("-ar {rate}"), 2));
        let layouts = [1, 3, 4, 6, 8].map(|channels| (format!("-ac {channels}"), channels));
        let tools = ["-b:a 16k", "-b:a 400k", "-profile:a aac_main", "-profile:a aac_ltp", "-aac_pce 1"];
        for (options, channels) in rates.into_iter().chain(layouts).chain(tools.map(|tool| (tool.to_owned(), 2))) {
            let (config, frames) = encode(&options);
            let parsed = Config::parse(&config).unwrap();
            let mut guard = guard(&config);
            for frame in frames {
                assert_eq!(layout(&parsed, &frame).map(|layout| layout.channels), Ok(channels), "{options}");
                assert_eq!(layout(&parsed, &frame[..frame.len() - 1]), Err(Error::Damaged), "{options}");
                assert!(guard.passes(&frame), "{options}");
            }
        }
    }

    #[test]
    fn frames_with_other_channels_are_refused() {
        let [mono, stereo, surround] = ["-ac 1", "-ac 2", "-ac 6"].map(encode);
        let mut of_stereo = guard(&stereo.0);
        assert!(of_stereo.passes(&stereo.1[5]));
        assert!(!of_stereo.passes(&mono.1[5]) && !of_stereo.passes(&surround.1[5]));
        assert!(!of_stereo.passes(&Config::parse(&mono.0).unwrap().to_adts(&mono.1[5]).unwrap()));
        assert!(of_stereo.passes(&stereo.1[6]));
        assert!(!guard(&surround.0).passes(&stereo.1[5]));
        let mut mislabelled = guard(&mono.0);
        assert!(mislabelled.passes(&stereo.1[5]) && !mislabelled.passes(&mono.1[5]));
    }

    #[test]
    fn program_config_after_the_channels_must_agree_with_them() {
        let silent_pair = format!("001 0000 {}", "0".repeat(45));
        for (is_pair, accepted) in [(1, true), (0, false)] {
            let front = format!("101 0000 01 0011 0001 0000 0000 00 000 0000 000 {is_pair}0000 00 00000000");
            assert_eq!(guard(&[0x11, 0x90]).passes(&bits(&format!("{silent_pair} {front} 111"))), accepted);
        }
    }

    #[test]
    fn a_damaged_frame_becomes_silence_of_the_same_layout() {
        for (config, frames) in ["-ac 1", "-ac 2", "-ac 6"].map(encode) {
            let mut guard = guard(&config);
            assert!(guard.passes(&frames[4]));
            let silence = Config::parse(&config).unwrap().silent_frame();
            assert!(silence.is_some());
            assert_eq!(guard.check(&frames[5][..frames[5].len() / 2]), Verdict::Damaged(silence));
            assert!(guard.passes(&frames[6]));
        }
    }

    #[test]
    fn only_a_lasting_mismatch_is_refused_instead_of_silenced() {
        let [mono, stereo] = ["-ac 1", "-ac 2"].map(encode);
        let mut guard = guard(&stereo.0);
        assert!(guard.passes(&stereo.1[5]));
        let verdicts: Vec<_> = mono.1.iter().map(|frame| guard.check(frame)).collect();
        let (first, later) = verdicts.split_at(MISMATCHES_MAX as usize);
        assert!(first.iter().all(|verdict| matches!(verdict, Verdict::Damaged(Some(_)))));
        assert!(!later.is_empty() && later.iter().all(|verdict| *verdict == Verdict::Refuse));
    }

    #[test]
    fn fewer_channels_and_program_configs_are_converted() {
        let [mono, stereo, surround, listed] = ["-ac 1", "-ac 2", "-ac 6", "-aac_pce 1"].map(encode);
        let mut guard = guard(&stereo.0);
        assert!(guard.needs_conversion(&listed.0) && !guard.needs_conversion(&mono.0));
        assert!(guard.passes(&stereo.1[5]));
        assert!(guard.needs_conversion(&mono.0) && !guard.needs_conversion(&surround.0));
        assert_eq!(guard.conversion_channels(), 2);
        guard.configure(&surround.0);
        assert!(guard.passes(&surround.1[5]));
        assert!(guard.needs_conversion(&stereo.0) && !guard.needs_conversion(&surround.0));
        assert_eq!(guard.conversion_channels(), 6);
    }

    #[test]
    fn mp3_may_not_go_from_stereo_to_mono() {
        let frame = |mode| mp3::Header::parse(&[0xFF, 0xFB, 0x90, mode]).unwrap().silent_frame();
        let mut guard = ChannelGuard::default();
        let mono = frame(0xC0);
        let stereo = frame(0);
        assert!(guard.accepts_mp3(&mono) && guard.accepts_mp3(&stereo));
        assert!(!guard.accepts_mp3(&mono) && !guard.accepts_mp3(&[&stereo, &[0, 0][..], &mono].concat()));
    }

    #[test]
    fn mono_with_sbr_counts_as_stereo() {
        let mut guard = guard(&[0xEB, 0x09, 0x88, 0x00]);
        let silent = format!("000 0000 {}", "0".repeat(22));
        assert!(guard.passes(&bits(&format!("{silent} 110 0001 1101 0000 111"))));
        assert!(!guard.passes(&bits(&format!("{silent} 111"))));
    }
}
