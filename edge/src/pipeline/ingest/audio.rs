//! Checks and repairs one audio track of a publisher.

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
    received: (Bytes, bool),
    /// The configuration of the audio that is passed on.
    forwarded: Vec<u8>,
    /// That is AAC, but neither AAC-LC nor HE-AAC.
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
        if self.received.0 != track.config {
            self.received = (track.config.clone(), self.guard.needs_conversion(&track.config));
        }
        !self.received.1
    }

    pub(super) const fn conversion_channels(&self) -> u8 {
        self.guard.conversion_channels()
    }

    /// The track that the conversion of `source` will make, if its format is known in advance.
    pub(super) fn expect_converted(&mut self, source: &Track) -> Option<Track> {
        (self.conversion_channels() <= 2).then(|| {
            self.configure(Codec::Aac, Job::STEREO_CONFIG);
            Track { codec: Codec::Aac, ..source.with_config(Job::STEREO_CONFIG) }
        })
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
        let (frame, fault) = match is_aac.then(|| self.guard.check(frame.data())) {
            None if self.guard.accepts_mp3(frame.data()) => (frame, None),
            Some(Verdict::Pass) => (frame, None),
            Some(Verdict::Damaged(Some(silence))) => (frame.with_data(silence), Some(Fault::DamagedAudio)),
            Some(Verdict::Damaged(None)) => {
                return Repaired { fault: Some(Fault::DamagedAudio), ..Repaired::default() };
            }
            Some(Verdict::Refuse) | None => {
                return Repaired { fault: Some(Fault::InvalidAudio), ..Repaired::default() };
            }
        };
        Repaired { silence: self.gaps.fill(&frame), frame: Some(frame), fault }
    }
}
