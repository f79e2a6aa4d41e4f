//! Chooses the tracks of a session, and turns their packets into frames.
//!
//! A [`Selection`] picks one video and the audio tracks from the SDP. The [`Receiver`] finds each packet's track, detects
//! loss by its sequence number, and passes its payload to the codec's depacketizer. One clock times the frames of all tracks.

use super::{
    Packet, Unit,
    audio::{AAC_FRAME_SAMPLES, aac_core_rate},
    clock::Clock,
    payload::{Depacketizer, Payload},
};
use crate::{
    AUDIO_TRACKS_MAX, Error, FRAME_LEN_MAX,
    sdp::{Description, Format, Media},
};
use media::{Demuxed, Frame, Track, TrackId, TrackKind, codec::Codec, pulled::DecodeTimes};
use proto::wire::{
    rtcp,
    rtp::{Header, is_rtcp},
};
use std::time::Duration;

/// A broadcast starts with a keyframe, unless the camera sends none for this long.
const KEYFRAME_TIMEOUT: Duration = Duration::from_secs(10);
/// A frame above the limit is dropped. The pull ends when its first track has had this many bytes without a frame.
const UNUSED_LEN_MAX: usize = 3 * FRAME_LEN_MAX;
/// After this many packets in a row, another payload type replaces that of the SDP.
const FOREIGN_PACKETS_MAX: usize = 16;

/// The first format that can be depacketized.
fn usable(media: &Media) -> Option<(&Format, Payload)> {
    media.formats.iter().find_map(|format| Some((format, Payload::new(format)?)))
}

fn usable_codec(media: &Media) -> Option<Codec> {
    usable(media).map(|(_, payload)| payload.codec)
}

/// The kind of its usable format, or else the one that the SDP gives.
fn kind_of(media: &Media) -> Option<TrackKind> {
    match usable(media) {
        Some((_, payload)) => Some(payload.kind()),
        None => media.kind,
    }
}

/// The media of one kind, in the order of preference.
fn candidates(description: &Description, kind: TrackKind) -> Vec<&Media> {
    let mut all: Vec<_> = description.media.iter().filter(|media| kind_of(media) == Some(kind)).collect();
    let has_regular = all.iter().any(|media| !media.is_send_only && usable(media).is_some());
    if has_regular {
        all.retain(|media| !media.is_send_only);
    }
    // The order of the SDP stays, except that MJPEG follows the other codecs, and what cannot be pulled comes last.
    all.sort_by_key(|media| match usable_codec(media) {
        Some(codec) => u8::from(codec == Codec::Mjpeg),
        None => 2,
    });
    all
}

/// Whether to pull audio besides the main track: it needs a language, or must be AAC. Any other track is taken for
/// the same audio in another codec, or for a loudspeaker.
fn is_further_audio(media: &Media) -> bool {
    let Some(codec) = usable_codec(media) else { return false };
    media.language.is_some() || codec == Codec::Aac
}

#[derive(Debug)]
pub struct Selection {
    /// The video comes first.
    pub tracks: Vec<Media>,
    pub has_others: bool,
}

impl Selection {
    /// The error has the name of the codec that cannot be pulled, if there is any media.
    pub fn of(description: &Description) -> Result<Self, Option<&'static str>> {
        let video = candidates(description, TrackKind::Video);
        let audio = candidates(description, TrackKind::Audio);
        let main = video.first().or(audio.first()).ok_or(None)?;
        if usable(main).is_none() {
            let format = main.formats.first().cloned().unwrap_or_default();
            return Err(Some(Payload::other(&format).codec.name()));
        }
        let further = audio.iter().skip(1).filter(|media| is_further_audio(media));
        let chosen = audio.first().into_iter().chain(further).take(AUDIO_TRACKS_MAX);
        let tracks: Vec<_> = video.first().into_iter().chain(chosen).copied().cloned().collect();
        let has_others = tracks.len() < video.len() + audio.len();
        Ok(Self { tracks, has_others })
    }
}

#[derive(Debug, Default)]
pub struct Output {
    pub items: Vec<Demuxed>,
    /// The payloads of a track that carries MPEG-TS.
    pub transport_stream: Vec<u8>,
}

#[derive(Debug, Clone, Copy)]
struct AacPacket {
    timestamp: u32,
    frames: usize,
}

#[derive(Debug)]
struct Stream {
    formats: Vec<Format>,
    payload_type: u8,
    depacketizer: Depacketizer,
    track: Track,
    previous: Option<Header>,
    /// Packets have arrived on its own channel or port.
    is_routed: bool,
    /// Two packets have had consecutive numbers. Some cameras do not count at all.
    counts: bool,
    /// How many packets in a row have had another payload type.
    foreign_packets: usize,
    /// The bytes that have arrived since the last frame.
    unused_len: usize,
    first_aac: Option<AacPacket>,
    aac_packets: u8,
}

#[derive(Debug, Default)]
pub struct Receiver {
    streams: Vec<Stream>,
    clock: Clock,
    decode_times: DecodeTimes,
    awaits_keyframe: bool,
    /// The sequence number of the previous packet of any track.
    sequence: Option<u16>,
    units: Vec<Unit>,
}

impl Receiver {
    /// Adds the next track, with its `rtptime`.
    pub fn add(&mut self, media: &Media, announced_start: Option<u32>) {
        let first = media.formats.first().cloned().unwrap_or_default();
        let (format, payload) = usable(media).unwrap_or_else(|| (&first, Payload::other(&first)));
        let kind = payload.kind();
        let index = self.streams.iter().map(|stream| u8::from(stream.track.id.kind == kind)).sum();
        self.clock.add(kind, payload.rate, announced_start);
        let language = if kind == TrackKind::Audio { media.language } else { None };
        let track = Track::new(TrackId { kind, index }, payload.codec, payload.config);
        self.streams.push(Stream {
            formats: media.formats.clone(),
            payload_type: format.payload_type,
            depacketizer: payload.depacketizer,
            track: Track { language, ..track },
            previous: None,
            is_routed: false,
            counts: false,
            foreign_packets: 0,
            unused_len: 0,
            first_aac: None,
            aac_packets: 0,
        });
        self.awaits_keyframe = self.video().is_some();
    }

    /// The video track, unless it is inside MPEG-TS.
    pub fn video(&self) -> Option<Track> {
        let is_video = |stream: &&Stream| matches!(stream.depacketizer, Depacketizer::Nal(_) | Depacketizer::Video(_));
        self.streams.iter().find(is_video).map(|stream| stream.track.clone())
    }

    /// Whether packets must be passed as they arrive, because the camera repeats its timestamps.
    pub fn needs_arrival_times(&self) -> bool {
        self.clock.needs_arrival_times()
    }

    /// Takes RTP or RTCP from a track's channel or port, or from an unknown one. `now` counts from PLAY.
    pub fn push(&mut self, now: Duration, track: Option<usize>, data: &[u8], out: &mut Output) -> Result<(), Error> {
        if is_rtcp(data) {
            self.report(track, data);
            return Ok(());
        }
        let Some(header) = Header::parse(data) else { return Ok(()) };
        let Some(index) = self.route(track, &header) else { return Ok(()) };
        let Some(stream) = self.streams.get_mut(index) else { return Ok(()) };
        stream.unused_len += data.len();
        if stream.unused_len > UNUSED_LEN_MAX && index == 0 {
            return Err(Error::LARGE_FRAME);
        }
        // Some cameras set the padding bit without padding.
        let payload = header.payload(data).or(data.get(header.len..)).unwrap_or_default();
        let step = stream.sequence_step(&header);
        if payload.is_empty() || !stream.accepts(&header, |rate| self.clock.set_rate(index, rate)) {
            if step == Some(1) {
                stream.previous = Some(header);
            }
            self.sequence = Some(header.sequence);
            stream.unused_len -= data.len();
            return Ok(());
        }
        if stream.counts && step == Some(0) {
            return Ok(());
        }
        stream.counts |= step == Some(1);
        if stream.previous.replace(header).is_none() {
            self.clock.start(now, index, header.timestamp);
        }
        // Some cameras have one sequence for all tracks.
        let is_next = self.sequence == Some(header.sequence.wrapping_sub(1));
        self.sequence = Some(header.sequence);
        let follows_loss = stream.counts && step > Some(1) && !is_next;
        let packet = Packet { timestamp: header.timestamp, marker: header.marker, follows_loss, payload };
        let mut units = std::mem::take(&mut self.units);
        if follows_loss {
            units.push(Unit::Damaged);
        }
        match &mut stream.depacketizer {
            Depacketizer::Nal(nal) => nal.push(packet, &mut units),
            Depacketizer::Video(video) => video.push(packet, &mut units),
            Depacketizer::Audio(audio) => audio.push(packet, &mut stream.track.codec, &mut units),
            Depacketizer::TransportStream => {
                stream.unused_len = 0;
                out.transport_stream.extend_from_slice(payload);
            }
        }
        for unit in units.drain(..) {
            self.emit(now, index, unit, &mut out.items);
        }
        self.units = units;
        Ok(())
    }

    /// Some cameras use other channels than they have announced. Then the payload type decides.
    fn route(&mut self, track: Option<usize>, header: &Header) -> Option<usize> {
        if let Some(index) = track
            && let Some(stream) = self.streams.get_mut(index)
            && stream.lists(header.payload_type)
        {
            stream.is_routed = true;
            return track;
        }
        let by_type = self.streams.iter().position(|stream| !stream.is_routed && stream.lists(header.payload_type));
        by_type.or(track)
    }

    fn report(&mut self, track: Option<usize>, data: &[u8]) {
        for message in rtcp::messages(data) {
            let rtcp::Message::SenderReport { ssrc, ntp, timestamp, .. } = message else { continue };
            let mut indexes = track.into_iter().chain(0..self.streams.len());
            let by_ssrc = indexes.find(|index| self.ssrc(*index) == Some(ssrc));
            if let Some(index) = by_ssrc.or(track) {
                self.clock.report(index, timestamp, ntp);
            }
        }
    }

    /// The SSRC of a track's previous packet.
    fn ssrc(&self, index: usize) -> Option<u32> {
        let previous = self.streams.get(index)?.previous?;
        Some(previous.ssrc)
    }

    fn emit(&mut self, now: Duration, index: usize, unit: Unit, out: &mut Vec<Demuxed>) -> Option<()> {
        let stream = self.streams.get_mut(index)?;
        if now >= KEYFRAME_TIMEOUT || matches!(unit, Unit::Video { keyframe: true, .. }) {
            self.awaits_keyframe = false;
        }
        match unit {
            Unit::Damaged if self.awaits_keyframe => {}
            Unit::Damaged => out.push(Demuxed::Loss),
            Unit::Video { timestamp, keyframe, data } => {
                stream.unused_len = 0;
                let pts = self.clock.frame(now, index, timestamp)?;
                let times = self.decode_times.next(pts);
                if !self.awaits_keyframe {
                    out.push(Demuxed::Frame(Frame::new(&stream.track, times, keyframe, data)));
                }
            }
            Unit::Audio { timestamp, frames } => {
                stream.unused_len = 0;
                if let Some(rate) = stream.aac_clock_rate(timestamp, frames.len()) {
                    self.clock.set_rate(index, rate);
                }
                let time = self.clock.frame(now, index, timestamp)?;
                if self.awaits_keyframe {
                    return None;
                }
                let frame = |(offset, data)| Frame::audio(&stream.track, time + offset, data);
                out.extend(frames.into_iter().map(frame).map(Demuxed::Frame));
            }
        }
        Some(())
    }
}

impl Stream {
    fn lists(&self, payload_type: u8) -> bool {
        self.formats.iter().any(|format| format.payload_type == payload_type)
    }

    /// How far the sequence number has advanced since the previous packet, if that had the same SSRC.
    fn sequence_step(&self, header: &Header) -> Option<u16> {
        let previous = self.previous?;
        if previous.ssrc != header.ssrc {
            return None;
        }
        Some(header.sequence.wrapping_sub(previous.sequence))
    }

    /// The second packet of AAC shows whether its clock has one of the usual rates, whatever the SDP says.
    fn aac_clock_rate(&mut self, timestamp: u32, frames: usize) -> Option<u32> {
        let first = *self.first_aac.get_or_insert(AacPacket { timestamp, frames });
        if self.track.codec == Codec::Aac {
            self.aac_packets = self.aac_packets.saturating_add(1);
        }
        if self.aac_packets != 2 {
            return None;
        }
        let core_rate = aac_core_rate(&self.track.config)?;
        let samples = first.frames as u64 * u64::from(AAC_FRAME_SAMPLES);
        let elapsed = u64::from(timestamp.wrapping_sub(first.timestamp));
        [core_rate, 90_000].into_iter().find(|rate| {
            let expected = samples * u64::from(*rate) / u64::from(core_rate);
            expected.abs_diff(elapsed) <= 1
        })
    }

    /// Follows a camera that sends another format than the first one that it has listed.
    fn accepts(&mut self, header: &Header, set_rate: impl FnOnce(u32)) -> bool {
        if header.payload_type != self.payload_type {
            self.foreign_packets += 1;
            let listed = self.formats.iter().find(|format| format.payload_type == header.payload_type);
            let is_first = self.previous.is_none();
            let switches = self.foreign_packets >= FOREIGN_PACKETS_MAX || (is_first && listed.is_some());
            if !switches {
                return false;
            }
            if let Some(format) = listed.cloned().or(Format::assigned(header.payload_type)) {
                let Some(payload) = Payload::new(&format) else { return false };
                if payload.kind() != self.track.id.kind {
                    return false;
                }
                set_rate(payload.rate);
                self.depacketizer = payload.depacketizer;
                self.track.codec = payload.codec;
                self.track.config = payload.config.into();
            } else if !is_first {
                return false;
            }
        }
        self.payload_type = header.payload_type;
        self.foreign_packets = 0;
        true
    }
}
