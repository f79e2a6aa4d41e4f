//! Checks and repairs one audio track of a publisher.
//!
//! It decides whether the track's format must be converted. In the audio that is passed on, gaps and damaged frames
//! become silence.

use bytes::Bytes;
use media::{
    Fault, Frame, GapFiller, Track,
    codec::{
        Codec,
        aac::{ChannelGuard, Core, Verdict},
    },
    transcode::Job,
};

#[derive(Debug, Default)]
pub(super) struct AudioTrack {
    guard: ChannelGuard,
    gaps: GapFiller,
    /// The configuration of the encoder's AAC, and whether that is converted.
    received_config: Bytes,
    needs_conversion: bool,
    /// The configuration of the audio that is passed on.
    forwarded: Vec<u8>,
    /// The audio that is passed on is AAC, but neither AAC-LC nor HE-AAC.
    pub(super) is_unusual_aac: bool,
}

/// What is sent in place of an audio frame.
#[derive(Debug, Default)]
pub(super) struct Repaired {
    /// It fills a gap before the frame.
    pub(super) silence: Vec<Frame>,
    /// `None` if it is dropped.
    pub(super) frame: Option<Frame>,
    pub(super) fault: Option<Fault>,
}

impl AudioTrack {
    /// Whether this format needs no conversion.
    pub(super) fn is_carried(&mut self, track: &Track) -> bool {
        if track.codec != Codec::Aac {
            return track.codec.is_universal();
        }
        if self.received_config != track.config {
            self.received_config = track.config.clone();
            self.needs_conversion = self.guard.needs_conversion(&track.config);
        }
        !self.needs_conversion
    }

    pub(super) const fn conversion_channels(&self) -> u8 {
        self.guard.conversion_channels()
    }

    /// The track that the conversion of `source` will make, if its format is known in advance.
    pub(super) fn expect_converted(&mut self, source: &Track) -> Option<Track> {
        if self.conversion_channels() > 2 {
            return None;
        }
        self.configure(Codec::Aac, Job::STEREO_CONFIG);
        Some(Track { codec: Codec::Aac, ..source.with_config(Job::STEREO_CONFIG) })
    }

    fn configure(&mut self, codec: Codec, config: &[u8]) {
        if self.forwarded != config {
            self.forwarded = config.to_vec();
            self.guard.configure(config);
            self.is_unusual_aac = codec == Codec::Aac && !Core::is_expected(config);
        }
    }

    /// What to send for a frame of AAC or MP3. Gaps and damaged frames become silence, and what could crash a node is dropped.
    pub(super) fn repair(&mut self, frame: Frame) -> Repaired {
        let is_aac = frame.codec() == Codec::Aac;
        self.configure(frame.codec(), frame.config());
        let verdict = if is_aac {
            self.guard.check(frame.data())
        } else if self.guard.accepts_mp3(frame.data()) {
            Verdict::Pass
        } else {
            Verdict::Refuse
        };
        let (frame, fault) = match verdict {
            Verdict::Pass => (frame, None),
            Verdict::Damaged(Some(silence)) => (frame.with_data(silence), Some(Fault::DamagedAudio)),
            Verdict::Damaged(None) => {
                return Repaired { fault: Some(Fault::DamagedAudio), ..Repaired::default() };
            }
            Verdict::Refuse => {
                return Repaired { fault: Some(Fault::InvalidAudio), ..Repaired::default() };
            }
        };
        Repaired { silence: self.gaps.fill(&frame), frame: Some(frame), fault }
    }
}
