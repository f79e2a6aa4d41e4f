//! Measures what a publisher sends.

pub(crate) mod gop;
mod meter;

use crate::{
    Frame, MediaTime, PerTrack, Timeline, TrackKind,
    codec::{
        Codec,
        audio::AudioConfig,
        h264::{self, DecoderConfig, Nal, Sps},
    },
    format::{
        flv::{Content, Packet},
        rtp,
    },
    loss::LossDetector,
    rtp::Packets,
    transcode::VideoProfile,
};
use bytes::Bytes;
use gop::GopMeter;
use meter::{RateMeter, Stalls};
use proto::api::{RenditionInfo, SrtConnection, TranscodingProblem};
use std::{collections::BTreeMap, time::Duration};

/// Enough video to find B-frames and estimate the frame rate.
const VIDEO_PROBE_MS: u64 = 500;
/// A track that has not started this long after the other one is missing.
const TRACK_TIMEOUT: Duration = Duration::from_secs(3);
/// A track has stopped after this long without a frame.
const STOPPED_TRACK_TIMEOUT: Duration = Duration::from_secs(10);
/// A publisher that delivers no frame for this long has no usable track. Encoder lookahead delays the first frame by about 2 s.
const FIRST_FRAME_TIMEOUT: Duration = Duration::from_secs(5);

/// Something wrong with a publisher's media that only its ingest can see.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Fault {
    PacketLoss,
    /// Audio was dropped because it could crash the media node.
    InvalidAudio,
    /// An audio frame could not be decoded, and was replaced by silence.
    DamagedAudio,
    /// The selected program or audio track is not in the transport stream.
    TrackNotFound,
    /// A video frame was dropped, because its NAL units could not be read.
    DamagedVideo,
    /// The encoder sends further tracks or programs.
    OtherTracks,
}

/// How one kind of transcoding goes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Conversion {
    #[default]
    Unneeded,
    /// It would start for a viewer.
    Available,
    Running,
    Impossible(TranscodingProblem),
}

impl Conversion {
    /// Whether a viewer would get its result.
    pub const fn is_offered(self) -> bool {
        matches!(self, Self::Available | Self::Running)
    }
}

/// What the edge makes of a publisher's media.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Conversions {
    pub ingest: PerTrack<Conversion>,
    /// `None` until the video has been judged.
    pub webrtc: Option<Conversion>,
    /// Of AAC that edges cannot turn into Opus without ffmpeg.
    pub webrtc_audio: Conversion,
    pub ladder: Conversion,
    /// The source and the ladder's renditions, or nothing.
    pub renditions: Vec<RenditionInfo>,
    /// The smaller simulcast layers.
    pub layers: Vec<RenditionInfo>,
}

/// A track that has delivered a frame.
#[derive(Debug)]
pub(crate) struct Track {
    pub(crate) codec: Codec,
    pub(crate) rate: RateMeter,
    received_at: Duration,
}

/// Measures one publisher from its packets. Time starts at zero when it is created, and its memory is bounded.
#[derive(Debug, Default)]
pub struct Inspector {
    pub(crate) video: Option<Track>,
    pub(crate) audio: Option<Track>,
    pub(crate) video_config: Option<Sps>,
    pub(crate) audio_config: Option<AudioConfig>,
    pub(crate) gop: GopMeter,
    pub(crate) stalls: Stalls,
    pub(crate) captions: bool,
    /// When each fault last occurred, and how often it has.
    pub(crate) faults: BTreeMap<Fault, (Duration, u64)>,
    /// The state of an SRT publisher's connection.
    pub srt: Option<SrtConnection>,
    pub conversions: Conversions,
    pub loss: LossDetector,
    /// The decoder configuration of the last [`Self::video_frame`].
    record: Bytes,
    timeline: Timeline,
    nal_length_size: Option<usize>,
    pub(crate) first_frame: Option<Duration>,
}

impl Inspector {
    /// Inspects an FLV tag with its timestamp in milliseconds.
    pub fn flv(&mut self, now: Duration, timestamp: u32, packet: Packet<'_>) {
        let Packet { track, codec, content, data } = packet;
        match (content, codec) {
            (Content::SequenceHeader, Codec::Aac) => self.audio_config = AudioConfig::from_aac(data),
            (Content::SequenceHeader, Codec::H264) => {
                let config = DecoderConfig::parse(data);
                self.nal_length_size = config.as_ref().map(DecoderConfig::length_size);
                self.video_config = config.and_then(|config| config.video()).or(self.video_config);
            }
            (Content::SequenceHeader | Content::EndOfSequence, _) => {}
            (Content::Frame { .. }, Codec::H264) if h264::is_repeat(data) => {}
            (Content::Frame { keyframe }, _) => {
                self.frame(now, track, codec, timestamp, data.len(), data);
                match codec {
                    // Muxers also set the keyframe flag on recovery points, so only the bitstream shows IDR frames.
                    Codec::H264 => {
                        let units = h264::length_prefixed(data, self.nal_length_size.unwrap_or(4));
                        units.filter_map(Nal::parse).for_each(|nal| self.nal(nal));
                    }
                    Codec::Mp3 => self.audio_config = AudioConfig::from_mp3(data).or(self.audio_config),
                    Codec::Unsupported(_) if keyframe => self.gop.keyframe(),
                    Codec::Aac | Codec::Opus | Codec::Unsupported(_) => {}
                }
            }
        }
    }

    /// Inspects a demuxed video frame.
    pub fn video_frame(&mut self, now: Duration, frame: &Frame) {
        let Some(format) = frame.format() else { return };
        let (timestamp, track, codec) = (frame.dts.wrapping_ticks(1_000), frame.track, format.codec);
        if self.record != format.config {
            self.record = format.config.clone();
            self.flv(now, timestamp, Packet { track, codec, content: Content::SequenceHeader, data: &format.config });
        }
        self.flv(
            now,
            timestamp,
            Packet { track, codec, content: Content::Frame { keyframe: frame.keyframe }, data: frame.data() },
        );
    }

    /// `None` for other codecs than H.264, and until enough video has arrived.
    pub fn video_profile(&self) -> Option<VideoProfile> {
        let track = self.video.as_ref().filter(|track| track.codec == Codec::H264)?;
        let rate = track.rate.frame_rate().filter(|_| track.rate.span_ms() >= VIDEO_PROBE_MS)?;
        let sps = self.video_config?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
        let frame_rate = (rate.round() as u32).max(1);
        Some(VideoProfile {
            width: if sps.unusual_format().is_some() { sps.display_width() } else { sps.width },
            height: sps.height,
            frame_rate,
            interlaced: sps.interlaced,
            webrtc_safe: sps.unusual_format().is_none() && self.gop.suits_webrtc(),
        })
    }

    /// Counts a frame that is dropped as [unusable](crate::format::normalize::Normalized::Unusable). Before the configuration, that is no damage.
    pub fn unusable(&mut self, now: Duration, timestamp: u32, Packet { track, codec, data, .. }: Packet<'_>) {
        self.frame(now, track, codec, timestamp, data.len(), &[]);
        if track == TrackKind::Video && self.video_config.is_some() {
            self.fault(now, Fault::DamagedVideo);
        }
    }

    /// Counts a frame whose codec cannot be inspected.
    pub fn unsupported(&mut self, now: Duration, track: TrackKind, codec: &'static str, dts: MediaTime, len: usize) {
        self.frame(now, track, Codec::Unsupported(codec), dts.wrapping_ticks(1_000), len, &[]);
    }

    pub fn fault(&mut self, now: Duration, fault: Fault) {
        let (at, count) = self.faults.entry(fault).or_default();
        (*at, *count) = (now, *count + 1);
    }

    /// Inspects each packet of a frame.
    pub fn rtp_frame(&mut self, now: Duration, frame: &Frame<Packets>) {
        let timestamp = frame.pts.wrapping_ticks(frame.track.clock_rate());
        frame.payload.payloads().for_each(|payload| self.rtp(now, frame.track, timestamp, payload));
    }

    /// Inspects the payload of an H.264 or Opus RTP packet with its RTP timestamp.
    pub fn rtp(&mut self, now: Duration, track: TrackKind, timestamp: u32, payload: &[u8]) {
        match track {
            // Padding is only a bandwidth probe.
            _ if payload.is_empty() => {}
            TrackKind::Audio => {
                self.frame(now, track, Codec::Opus, timestamp / 48, payload.len(), payload);
                self.audio_config = AudioConfig::from_opus(payload);
            }
            TrackKind::Video => {
                self.frame(now, track, Codec::H264, timestamp / 90, payload.len(), payload);
                rtp::h264_units(payload).for_each(|nal| self.nal(nal));
            }
        }
    }

    /// Whether enough media has arrived, or enough time has passed, to describe the stream.
    pub(crate) fn is_ready(&self, now: Duration) -> bool {
        let probed = self.video.as_ref().is_some_and(|video| video.rate.span_ms() >= VIDEO_PROBE_MS);
        let deadline = self.first_frame.map_or(FIRST_FRAME_TIMEOUT, |at| at + TRACK_TIMEOUT);
        (probed && self.audio.is_some()) || now >= deadline
    }

    /// The track that has had no frame for a while, although the other one has.
    pub(crate) fn stopped_track(&self) -> Option<TrackKind> {
        let (audio, video) = (self.audio.as_ref()?.received_at, self.video.as_ref()?.received_at);
        (audio.abs_diff(video) >= STOPPED_TRACK_TIMEOUT).then_some(if audio < video {
            TrackKind::Audio
        } else {
            TrackKind::Video
        })
    }

    /// `data` is empty if the frame cannot be inspected.
    fn frame(&mut self, now: Duration, kind: TrackKind, codec: Codec, timestamp: u32, bytes: usize, data: &[u8]) {
        self.first_frame.get_or_insert(now);
        let previous =
            self.timeline.position(kind).or(self.timeline.newest()).unwrap_or_default().millis().unsigned_abs();
        let time = self.timeline.map(now, kind, MediaTime::from_millis(timestamp.into()));
        self.loss.sent(now, kind, codec, time, data);
        let timestamp = time.millis().unsigned_abs();
        // Audio is continuous, whereas video of a static screen may pause.
        let expected = if self.audio.is_some() { 0 } else { timestamp.saturating_sub(previous) };
        self.stalls.frame(now, Duration::from_millis(expected));
        let track = match kind {
            TrackKind::Audio => &mut self.audio,
            TrackKind::Video => {
                self.gop.frame(timestamp);
                &mut self.video
            }
        };
        let track = track.get_or_insert_with(|| Track { codec, rate: RateMeter::default(), received_at: now });
        (track.codec, track.received_at) = (codec, now);
        track.rate.add(timestamp, bytes);
    }

    fn nal(&mut self, nal: Nal) {
        self.captions |= nal == Nal::Captions;
        if let Nal::Sps(config) = nal {
            self.video_config = Some(config);
        }
        self.gop.nal(nal);
    }
}
