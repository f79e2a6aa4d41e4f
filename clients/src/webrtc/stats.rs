//! Statistics of a running client.

use std::time::Duration;

/// A session's state. It only advances, in this order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Default)]
pub enum ConnectionState {
    /// The answer is applied; ICE and DTLS are under way.
    #[default]
    Connecting,
    /// Media may flow both ways.
    Connected,
    /// `stop` was called, whether or not its DELETE succeeded.
    Stopped,
    /// The peer closed, ICE consent expired, or the source ended.
    Lost,
}

impl ConnectionState {
    /// True once no frame can follow.
    pub fn ended(self) -> bool {
        match self {
            Self::Connecting | Self::Connected => false,
            Self::Stopped | Self::Lost => true,
        }
    }

    /// The lowercase name for logs and JSON.
    pub fn as_str(self) -> &'static str {
        match self {
            Self::Connecting => "connecting",
            Self::Connected => "connected",
            Self::Stopped => "stopped",
            Self::Lost => "lost",
        }
    }
}

/// Counters of one session: a publisher counts what it sent, a viewer what came out of the depacketiser.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Stats {
    pub state: ConnectionState,
    /// Video frames; at a viewer only those that parsed as an H.264 access unit.
    pub frames_video: u64,
    /// Those of `frames_video` that are IDR pictures.
    pub keyframes: u64,
    /// The last bytes of a viewer's newest keyframe, which tell encoders apart.
    pub keyframe_tail: [u8; 4],
    pub frames_audio: u64,
    /// Video frames a viewer got that did not parse; 0 at a publisher.
    pub frames_bad: u64,
    /// Received datagrams of any kind. Even a publisher gets one from its node every second.
    pub datagrams: u64,
    /// Their size together.
    pub datagram_bytes: u64,
    /// Discontinuities in a viewer's RTP, or missing packets for a light viewer; 0 for a publisher.
    pub gaps: u64,
    /// Payload bytes of all counted frames, without RTP, SRTP and UDP headers.
    pub bytes: u64,
    /// The arrival time of a viewer's newest audio and video frame, in milliseconds since the POST, minus its
    /// timestamp. A light viewer counts every packet as video.
    pub late_ms: [i32; 2],
    /// From the POST to ICE and DTLS being up.
    pub connected_after: Option<Duration>,
    /// From the POST to the first video frame that counted.
    pub first_frame_after: Option<Duration>,
}
