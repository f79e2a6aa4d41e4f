//! Bridges a WebRTC publisher to RTMP viewers. Video is only repackaged; audio is transcoded.

use super::{frame::Frame, mp4, transcode::Transcoder};
use media::{
    MediaTime, PerTrack, TrackKind,
    codec::h264::{DecoderConfig, annex_b_to_sample},
    format::flv::Tag,
};
use std::time::Duration;

/// AAC-LC, 48 kHz, stereo.
const AAC_CONFIG: &[u8] = &[0x11, 0x90];
const SAMPLE_RATE: u32 = TrackKind::Audio.clock_rate();

/// The frames of a WebRTC publisher as FLV tags with H.264 and AAC.
///
/// Conversion starts with the first frame, before an edge pulls the stream for HLS and recordings.
#[derive(Debug)]
pub(crate) struct RtcToRtmp {
    started: Duration,
    /// RTP tracks start at unrelated timestamps. These offsets align them by the arrival of their first frames.
    offsets: PerTrack<Option<MediaTime>>,
    /// The last `AVCDecoderConfigurationRecord` sent.
    video_config: Vec<u8>,
    audio: Transcoder,
}

impl RtcToRtmp {
    pub(crate) fn new(now: Duration) -> Self {
        let audio = Transcoder::new(mp4::init_segment());
        Self { started: now, offsets: PerTrack::default(), video_config: Vec::new(), audio }
    }

    pub(crate) fn push(&mut self, frame: &Frame, now: Duration) -> Vec<Tag> {
        let is_first = self.offsets[frame.kind()].is_none();
        let arrival = MediaTime::from(now.saturating_sub(self.started));
        let dts = (frame.dts + *self.offsets[frame.kind()].get_or_insert(arrival - frame.dts)).max(MediaTime::ZERO);
        if frame.kind() == TrackKind::Video {
            return self.video(frame, dts);
        }
        let mut tags = Vec::from_iter(is_first.then(|| Tag::aac_config(dts, AAC_CONFIG)));
        for packet in self.audio.push(dts.millis().cast_unsigned(), mp4::fragment(frame), now) {
            let dts = MediaTime::from_ticks(packet.timestamp.cast_signed(), SAMPLE_RATE);
            tags.push(Tag::aac_frame(dts, &packet.data));
        }
        tags
    }

    fn video(&mut self, frame: &Frame, dts: MediaTime) -> Vec<Tag> {
        let mut tags = Vec::new();
        if frame.keyframe
            && let Some(config) = DecoderConfig::from_annex_b(&frame.payload.0).and_then(|config| config.to_record())
            && config != self.video_config
        {
            tags.push(Tag::avc_config(dts, &config));
            self.video_config = config;
        }
        if !self.video_config.is_empty() {
            tags.push(Tag::avc_frame(dts, dts, frame.keyframe, &annex_b_to_sample(&frame.payload.0)));
        }
        tags
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn late_track_starts_at_its_arrival_and_ignores_jitter() {
        let mut bridge = RtcToRtmp { video_config: vec![1], ..RtcToRtmp::new(Duration::ZERO) };
        let timestamps = [(480_000, 500), (483_600, 900)].map(|(timestamp, arrival_ms)| {
            let frame = crate::frame::from_rtp(TrackKind::Video, timestamp, false, [].into());
            bridge.push(&frame, Duration::from_millis(arrival_ms))[0].timestamp
        });
        assert_eq!(timestamps, [500, 540]);
    }
}
