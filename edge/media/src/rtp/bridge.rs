//! Packetizes a stream that the edge has as whole frames, for [`Stream::append`](super::Stream::append).
//!
//! WHEP viewers get every stream this way, except that of a WHIP publisher in their own region.

use super::{Packets, retimer::Retimer};
use crate::{
    Frame, MediaTime, TrackId,
    codec::{
        Codec,
        h264::{DecoderConfig, Nal, is_idr, unit_type},
    },
    opus,
    time::ms,
};
use std::time::Duration;

const OPUS_DURATION: MediaTime = ms(20);
/// A packet whose timestamp is this close to the end of the previous one follows it directly.
const JITTER_MAX: MediaTime = ms(30);
const ACCESS_UNIT_DELIMITER: u8 = 9;
const FILLER_DATA: u8 = 12;

#[derive(Debug, Default)]
pub struct Bridge {
    retimer: Retimer,
    has_keyframe: bool,
    /// Where the publisher's own Opus has ended so far.
    original_end: Option<MediaTime>,
}

impl Bridge {
    pub fn is_b_frame(frame: &Frame) -> bool {
        frame.h264_units().any(|unit| Nal::parse(unit) == Some(Nal::BSlice))
    }

    /// `None` for a frame that WebRTC receivers cannot use: another codec, a B-frame, or one before the first keyframe.
    ///
    /// `received` is the earliest time, on the clock of `now`, at which the cluster can have received a keyframe.
    pub fn video(&mut self, now: Duration, frame: &Frame, received: Option<MediaTime>) -> Option<Frame<Packets>> {
        let format = frame.format().filter(|format| format.codec == Codec::H264)?;
        let config = DecoderConfig::parse(&format.config)?;
        let has = |wanted: Nal| config.sample_units(frame.data()).any(|unit| Nal::parse(unit) == Some(wanted));
        let keyframe = is_idr(config.sample_units(frame.data()))?
            || (frame.keyframe && (has(Nal::ISlice) || has(Nal::RecoveryPoint)));
        self.has_keyframe |= keyframe;
        if !self.has_keyframe || Self::is_b_frame(frame) {
            return None;
        }
        let is_needed = |unit: &&[u8]| !matches!(unit_type(unit), ACCESS_UNIT_DELIMITER | FILLER_DATA);
        let mut payload = Packets::from_h264(config.units(frame.data(), keyframe).filter(is_needed), Some(now));
        // A keyframe that the encoder did not mark has no date, and must not start a viewer who needs one.
        payload.received = Some(received.unwrap_or(MediaTime::MIN));
        let (dts, pts) = self.retimer.video(now, frame.dts, frame.pts);
        Some(Frame { track: TrackId::VIDEO, dts, pts, keyframe, payload })
    }

    /// Takes 20 ms of Opus on the video's timeline. `None` if it is dropped to catch up.
    pub fn audio(&mut self, now: Duration, time: MediaTime, packet: &[u8]) -> Option<Frame<Packets>> {
        self.packetize_audio(now, time, OPUS_DURATION, packet)
    }

    /// Packetizes a publisher's own Opus, which is a frame of [`TrackId::OPUS`].
    pub fn original_audio(&mut self, now: Duration, frame: &Frame) -> Option<Frame<Packets>> {
        let duration = opus::packet_duration(frame.data())?;
        let time = self.original_end.filter(|end| (*end - frame.dts).abs() <= JITTER_MAX).unwrap_or(frame.dts);
        self.original_end = Some(time + duration);
        self.packetize_audio(now, time, duration, frame.data())
    }

    /// Whether the main audio of this time needs no conversion.
    pub fn has_original_at(&self, time: MediaTime) -> bool {
        self.original_end.is_some_and(|end| time <= end + JITTER_MAX)
    }

    fn packetize_audio(
        &mut self,
        now: Duration,
        time: MediaTime,
        duration: MediaTime,
        packet: &[u8],
    ) -> Option<Frame<Packets>> {
        let time = self.retimer.audio(now, time, duration)?;
        let payload = Packets::from_opus(packet, now);
        Some(Frame { track: TrackId::AUDIO, dts: time, pts: time, keyframe: false, payload })
    }
}

#[cfg(test)]
mod tests;
