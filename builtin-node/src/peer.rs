//! One WebRTC session of the node: str0m and its tracks.

use super::{
    frame::{self, Frame},
    registry::Traffic,
};
use media::{
    TrackKind,
    codec::h264::{annex_b_units, is_idr},
};
use proto::session::Role;
use std::{sync::Arc, time::Instant};
use str0m::{
    Event, Output, Rtc, RtcError,
    format::Codec,
    media::{Frequency, KeyframeRequestKind, MediaData, MediaKind, MediaTime, Mid, Pt},
};
use tokio::net::UdpSocket;

pub(crate) struct Peer {
    pub(crate) rtc: Rtc,
    /// The stream's path, `/app/name`.
    pub(crate) url: String,
    pub(crate) role: Role,
    /// `server ufrag:client ufrag`.
    pub(crate) session: String,
    pub(crate) traffic: Arc<Traffic>,
    pub(crate) connected: bool,
    pub(crate) last_packet: Instant,
    /// When str0m wants to be called next.
    pub(crate) deadline: Instant,
    audio: Option<Mid>,
    video: Option<Mid>,
}

impl Peer {
    pub(crate) fn new(rtc: Rtc, url: String, role: Role, session: String, traffic: Arc<Traffic>) -> Self {
        let now = Instant::now();
        Self {
            rtc,
            url,
            role,
            session,
            traffic,
            connected: false,
            last_packet: now,
            deadline: now,
            audio: None,
            video: None,
        }
    }

    pub(crate) fn track_added(&mut self, kind: MediaKind, mid: Mid) {
        match kind {
            MediaKind::Audio => self.audio = Some(mid),
            MediaKind::Video => self.video = Some(mid),
        }
    }

    /// Sends pending packets and sets the next deadline.
    pub(crate) fn drain(&mut self, socket: &UdpSocket) -> Vec<Event> {
        let mut events = Vec::new();
        while self.rtc.is_alive() {
            match self.rtc.poll_output() {
                Ok(Output::Timeout(deadline)) => {
                    self.deadline = deadline;
                    break;
                }
                Ok(Output::Transmit(packet)) => {
                    self.traffic.sent(packet.contents.len());
                    // A full socket buffer is packet loss, which retransmission repairs.
                    if let Err(error) = socket.try_send_to(&packet.contents, packet.destination) {
                        tracing::trace!(%error, "datagram not sent");
                    }
                }
                Ok(Output::Event(event)) => events.push(event),
                Err(error) => {
                    tracing::debug!(%error, "session failed");
                    self.rtc.disconnect();
                }
            }
        }
        events
    }

    /// Packetizes a frame for this viewer, unless it did not negotiate the track.
    pub(crate) fn write(&mut self, frame: &Frame) -> Result<(), RtcError> {
        let (mid, codec, frequency) = match frame.kind() {
            TrackKind::Audio => (self.audio, Codec::Opus, Frequency::FORTY_EIGHT_KHZ),
            TrackKind::Video | TrackKind::Data => (self.video, Codec::H264, Frequency::NINETY_KHZ),
        };
        let Some(mid) = mid else { return Ok(()) };
        let Some(writer) = self.rtc.writer(mid) else { return Ok(()) };
        let fits = |codec_of: Codec, mode: Option<u8>| codec_of == codec && (codec != Codec::H264 || mode == Some(1));
        let fitting: Option<Pt> = writer
            .payload_params()
            .find(|params| fits(params.spec().codec, params.spec().format.packetization_mode))
            .map(|params| params.pt());
        let Some(pt) = fitting else { return Ok(()) };
        let timestamp = frame.pts.ticks(frame.kind().clock_rate()).cast_unsigned();
        writer.write(pt, Instant::now(), MediaTime::new(timestamp, frequency), Arc::clone(&frame.payload.0))
    }

    pub(crate) fn ask_keyframe(&mut self) {
        if let Some(mut writer) = self.video.and_then(|mid| self.rtc.writer(mid))
            && let Err(error) = writer.request_keyframe(None, KeyframeRequestKind::Pli)
        {
            tracing::debug!(%error, "cannot request a keyframe");
        }
    }
}

/// A publisher's data as a frame; `None` if its track is unknown or it is too damaged to use.
pub(crate) fn frame_of(peer: &Peer, data: &MediaData) -> Option<Frame> {
    let track = if Some(data.mid) == peer.audio {
        TrackKind::Audio
    } else if Some(data.mid) == peer.video {
        TrackKind::Video
    } else {
        return None;
    };
    let keyframe = match track {
        TrackKind::Audio | TrackKind::Data => false,
        TrackKind::Video => is_idr(annex_b_units(&data.data))?,
    };
    Some(frame::from_rtp(track, data.time.numer(), keyframe, Arc::clone(&data.data)))
}
