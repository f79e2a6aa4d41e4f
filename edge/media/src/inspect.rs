//! Measures what a publisher sends.
//!
//! The [`Inspector`] sees each frame or RTP packet, and keeps formats, rates, keyframe intervals and faults. It only
//! collects these facts; [`crate::health`] turns them into warnings.

pub(crate) mod gop;
mod meter;

use crate::{
    Frame, MediaTime, PerTrack, Timeline, TrackKind,
    codec::{
        Codec,
        audio::AudioConfig,
        h264::{self, DecoderConfig, Nal, Sps},
    },
    format::rtp,
    loss::LossDetector,
    rtp::Packets,
    transcode::VideoProfile,
};
use bytes::Bytes;
use gop::GopMeter;
use meter::{RateMeter, Stalls};
use proto::api::{AudioChoice, RenditionInfo, SrtConnection, TranscodingProblem};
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
    /// The encoder sends tracks or programs that are left out.
    OtherTracks,
    /// One of the encoder's renditions does not suit WebRTC.
    HlsOnlyRendition,
    /// The connection to a source was lost, and has been opened again.
    Reconnected,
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
    /// Video that is not H.264 is passed on unchanged.
    pub keeps_original: bool,
    /// The H.264 copy. `None` until the video has been judged.
    pub webrtc: Option<Conversion>,
    /// The conversion of AAC that edges cannot turn into Opus without ffmpeg.
    pub webrtc_audio: Conversion,
    pub ladder: Conversion,
    /// The source and the ladder's renditions, or nothing.
    pub renditions: Vec<RenditionInfo>,
    /// The smaller simulcast layers, or the encoder's renditions that suit WebRTC.
    pub layers: Vec<RenditionInfo>,
}

/// A track that has delivered a frame.
#[derive(Debug)]
pub(crate) struct InspectedTrack {
    pub(crate) codec: Codec,
    pub(crate) rate: RateMeter,
    received_at: Duration,
}

/// Measures one publisher from its packets. Time starts at zero when it is created, and its memory is bounded.
#[derive(Debug, Default)]
pub struct Inspector {
    pub(crate) video: Option<InspectedTrack>,
    pub(crate) audio: Option<InspectedTrack>,
    pub(crate) video_config: Option<Sps>,
    /// The size and RFC 6381 name of HEVC, AV1 or VP9.
    pub(crate) original: Option<((u32, u32), String)>,
    pub(crate) audio_config: Option<AudioConfig>,
    pub(crate) gop: GopMeter,
    pub(crate) stalls: Stalls,
    pub(crate) captions: bool,
    /// When each fault last occurred, and how often it has.
    pub(crate) faults: BTreeMap<Fault, (Duration, u64)>,
    /// The state of an SRT publisher's connection.
    pub srt: Option<SrtConnection>,
    pub conversions: Conversions,
    /// The stream's standby is at this edge too, although there are other edges.
    pub shares_edge: bool,
    pub audio_tracks: Vec<AudioChoice>,
    pub loss: LossDetector,
    /// The decoder configuration of each track's last frame.
    configs: PerTrack<Bytes>,
    /// The publisher sends RTP, whose Opus needs no conversion.
    is_rtp: bool,
    timeline: Timeline,
    pub(crate) first_frame: Option<Duration>,
}

impl Inspector {
    /// Inspects a normalized frame, if it is of a main track.
    pub fn push(&mut self, now: Duration, frame: &Frame) {
        if !frame.track.is_main() {
            return;
        }
        let Some(format) = frame.format() else { return };
        let codec = format.codec;
        let data = frame.data();
        if self.configs[frame.kind()] != format.config {
            self.configs[frame.kind()] = format.config.clone();
            if codec == Codec::Aac {
                self.audio_config = AudioConfig::from_aac(&format.config);
            } else if codec == Codec::H264 {
                self.video_config =
                    DecoderConfig::parse(&format.config).and_then(|config| config.video()).or(self.video_config);
            }
        }
        if frame.keyframe {
            let video = codec.video().filter(|video| !video.is_universal);
            self.original = video.and_then(|video| frame.dimensions().zip((video.codec_string)(&format.config)));
            if codec != Codec::H264 {
                self.video_config = None;
            }
        }
        if codec == Codec::H264 && h264::is_repeat(data) {
            return;
        }
        self.frame(now, frame.kind(), codec, frame.dts.wrapping_ticks(1_000), data.len(), data);
        if !self.captions
            && let Some(syntax) = codec.syntax()
        {
            self.captions = h264::length_prefixed(data, 4).any(|unit| syntax.has_captions(unit));
        }
        if codec == Codec::H264 {
            // Recovery points have the keyframe flag too, so only the bitstream shows IDR frames.
            h264::length_prefixed(data, 4).filter_map(Nal::parse).for_each(|nal| self.nal(nal));
        } else if codec == Codec::Mp3 {
            self.audio_config = AudioConfig::from_mp3(data).or(self.audio_config);
        } else if frame.keyframe && !matches!(codec, Codec::Mpeg2 | Codec::Mpeg4 | Codec::Other(_)) {
            // Demuxers flag every frame of those codecs.
            self.gop.keyframe();
        }
    }

    /// `None` for a codec that is not carried, and until enough video has arrived.
    pub fn video_profile(&self) -> Option<VideoProfile> {
        let track = self.video.as_ref()?;
        if track.rate.span_ms() < VIDEO_PROBE_MS {
            return None;
        }
        let rate = track.rate.frame_rate()?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "positive, and the cast saturates")]
        let frame_rate = (rate.round() as u32).max(1);
        if let Some(((width, height), _)) = self.original {
            return Some(VideoProfile {
                width,
                height,
                frame_rate,
                interlaced: false,
                webrtc_safe: false,
                needs_copy: true,
            });
        }
        let sps = self.video_config?;
        Some(VideoProfile {
            width: if sps.unusual_format().is_some() { sps.display_width() } else { sps.width },
            height: sps.height,
            frame_rate,
            interlaced: sps.interlaced,
            webrtc_safe: sps.unusual_format().is_none() && self.gop.suits_webrtc(),
            needs_copy: false,
        })
    }

    /// Counts a frame that is dropped as [unusable](crate::Demuxed::Unusable). Before the configuration, that is no damage.
    pub fn unusable(&mut self, now: Duration, frame: &Frame) {
        if frame.track.is_main() {
            self.frame(now, frame.kind(), frame.codec(), frame.dts.wrapping_ticks(1_000), frame.data().len(), &[]);
        }
        if frame.kind() == TrackKind::Video && !self.configs.video.is_empty() {
            self.fault(now, Fault::DamagedVideo);
        }
    }

    pub fn fault(&mut self, now: Duration, fault: Fault) {
        let (at, count) = self.faults.entry(fault).or_default();
        *at = now;
        *count += 1;
    }

    /// Inspects each packet of a frame.
    pub fn rtp_frame(&mut self, now: Duration, frame: &Frame<Packets>) {
        let timestamp = frame.pts.wrapping_ticks(frame.kind().clock_rate());
        frame.payload.payloads().for_each(|payload| self.rtp(now, frame.kind(), timestamp, payload));
    }

    /// Inspects the payload of an H.264 or Opus RTP packet with its RTP timestamp.
    pub fn rtp(&mut self, now: Duration, track: TrackKind, timestamp: u32, payload: &[u8]) {
        self.is_rtp = true;
        match track {
            // Padding is only a bandwidth probe.
            _ if payload.is_empty() => {}
            TrackKind::Audio => {
                self.frame(now, track, Codec::Opus, timestamp / 48, payload.len(), payload);
                self.audio_config = AudioConfig::from_opus(payload);
            }
            TrackKind::Video | TrackKind::Data => {
                self.frame(now, track, Codec::H264, timestamp / 90, payload.len(), payload);
                rtp::h264_units(payload).for_each(|nal| self.nal(nal));
            }
        }
    }

    pub(crate) fn video_size(&self) -> Option<(u32, u32)> {
        self.video_config.map(|sps| (sps.width, sps.height)).or(self.original.as_ref().map(|(size, _)| *size))
    }

    /// Whether a track plays without a conversion at ingest.
    pub(crate) fn is_playable(&self, track: &InspectedTrack) -> bool {
        track.codec.is_universal()
            || (track.codec.is_carried() && self.conversions.keeps_original)
            || (track.codec == Codec::Opus && self.is_rtp)
    }

    /// Whether enough media has arrived, or enough time has passed, to describe the stream.
    pub(crate) fn is_ready(&self, now: Duration) -> bool {
        let probed = self.video.as_ref().is_some_and(|video| video.rate.span_ms() >= VIDEO_PROBE_MS);
        let deadline = self.first_frame.map_or(FIRST_FRAME_TIMEOUT, |at| at + TRACK_TIMEOUT);
        (probed && self.audio.is_some()) || now >= deadline
    }

    /// The track that has had no frame for a while, although the other one has.
    pub(crate) fn stopped_track(&self) -> Option<TrackKind> {
        let audio = self.audio.as_ref()?.received_at;
        let video = self.video.as_ref()?.received_at;
        if audio.abs_diff(video) < STOPPED_TRACK_TIMEOUT {
            return None;
        }
        Some(if audio < video { TrackKind::Audio } else { TrackKind::Video })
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
            TrackKind::Video | TrackKind::Data => {
                self.gop.frame(timestamp);
                &mut self.video
            }
        };
        let track = track.get_or_insert_with(|| InspectedTrack { codec, rate: RateMeter::default(), received_at: now });
        track.codec = codec;
        track.received_at = now;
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
