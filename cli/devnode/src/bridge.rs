//! Bridges a publisher to viewers of the other protocol. Video is only repackaged; audio is transcoded.

use super::{
    frame::{self, Frame},
    mp4,
    transcode::{Conversion, Transcoder},
};
use bytes::Bytes;
use media::{
    MediaTime, PerTrack, TrackKind,
    codec::h264::{DecoderConfig, annex_b_to_sample},
    format::flv::{Tag, file_header},
};
use std::time::Duration;

/// AAC-LC, 48 kHz, stereo.
const AAC_CONFIG: &[u8] = &[0x11, 0x90];
const SAMPLE_RATE: u32 = TrackKind::Audio.clock_rate();

/// The audio of an RTMP publisher as Opus, while it has WebRTC viewers.
#[derive(Debug)]
pub(crate) struct RtmpToRtc {
    sequence_header: Bytes,
    audio: Transcoder,
}

impl RtmpToRtc {
    pub(crate) fn new() -> Self {
        let audio = Transcoder::new(Conversion::FlvToOpus, file_header(true, false).to_vec());
        Self { sequence_header: Bytes::new(), audio }
    }

    pub(crate) fn push(&mut self, tag: &Tag, has_viewers: bool, now: Duration) -> Vec<Frame> {
        if tag.is_header() {
            if tag.body != self.sequence_header {
                let mut header = file_header(true, false).to_vec();
                tag.write(&mut header);
                (self.sequence_header, self.audio) = (tag.body.clone(), Transcoder::new(Conversion::FlvToOpus, header));
            }
            return Vec::new();
        }
        if !has_viewers {
            self.audio.stop();
            return Vec::new();
        }
        let mut input = Vec::new();
        tag.write(&mut input);
        let packets = self.audio.push(tag.timestamp.into(), input, now).into_iter();
        packets.map(|packet| frame::from_rtp(TrackKind::Audio, packet.timestamp, false, packet.data.into())).collect()
    }
}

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
        let audio = Transcoder::new(Conversion::Mp4ToAac, mp4::init_segment());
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
            let frame = frame::from_rtp(TrackKind::Video, timestamp, false, [].into());
            bridge.push(&frame, Duration::from_millis(arrival_ms))[0].timestamp
        });
        assert_eq!(timestamps, [500, 540]);
    }
}
