//! Names what one edge can subscribe to at another, and writes that as a path and a query.

use crate::pipeline::pace::Pace;
use proto::SessionId;
use serde::{Deserialize, Serialize};

/// The sequence numbers of the HLS segments that a subscriber has. `end` is exclusive.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub(crate) struct KnownSegments {
    pub(crate) start: u64,
    pub(crate) end: u64,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum PeerTrack {
    /// The publisher's tracks. They start at the keyframe that was received at `resume_ms` if that is buffered, and else at a recent one.
    /// This and the next two are [`Messages`](super::Messages).
    Frames { resume_ms: Option<u64> },
    /// Derived tracks and simulcast layers, from now on.
    Renditions,
    /// The audio tracks, and the main video or its H.264 copy, from the newest keyframe on.
    H264,
    /// The window of HLS segments, and then its events. `recorded`: it must keep enough for the successor of the subscriber's recording.
    Hls { recorded: bool, known: KnownSegments },
    /// The original transport stream of this SRT publisher.
    Mpegts(SessionId),
    /// This publisher's [`Heartbeat`](media::source::Heartbeat)s, for its standby.
    Heartbeat(SessionId),
    /// Nothing. While it lasts, the node gets each frame at once, because the subscriber pulls from there.
    Pace,
    /// One MP4 for a thumbnail, of a keyframe that was received at this Unix time in milliseconds or later.
    Keyframe { from_ms: u64 },
}

#[derive(Debug, Clone, Copy, Default, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Query {
    version: u32,
    recorded: bool,
    publisher: Option<SessionId>,
    pub(super) from_ms: u64,
    #[serde(skip_serializing_if = "Option::is_none")]
    resume_ms: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    known_from: Option<u64>,
    #[serde(skip_serializing_if = "Option::is_none")]
    known_to: Option<u64>,
    /// The edge is to fetch the track if it does not have it.
    pub(crate) relay: bool,
}

impl PeerTrack {
    /// `None` for a track or version that this edge does not know.
    pub(crate) fn parse(name: &str, query: Query) -> Option<Self> {
        let Query { version, recorded, publisher, from_ms, resume_ms, .. } = query;
        let known = query.known_from.zip(query.known_to).map(|(start, end)| KnownSegments { start, end });
        let mut all = [Self::Frames { resume_ms }, Self::Renditions, Self::H264, Self::Pace]
            .into_iter()
            .chain([Self::Keyframe { from_ms }])
            .chain(known.map(|known| Self::Hls { recorded, known }))
            .chain(publisher.map(Self::Mpegts))
            .chain(publisher.map(Self::Heartbeat));
        all.find(|track| (track.query().version, track.name()) == (version, name))
    }

    /// What the publisher's edge owes a subscriber.
    pub(crate) const fn pace(self) -> Pace {
        match self {
            Self::Pace => Pace::Node,
            Self::Frames { .. }
            | Self::Renditions
            | Self::H264
            | Self::Hls { recorded: false, .. }
            | Self::Mpegts(_)
            | Self::Heartbeat(_) => Pace::Buffer,
            Self::Hls { recorded: true, .. } | Self::Keyframe { .. } => Pace::Batches,
        }
    }

    const fn has_messages(self) -> bool {
        matches!(self, Self::Frames { .. } | Self::Renditions | Self::H264)
    }

    pub(super) const fn name(self) -> &'static str {
        match self {
            Self::Frames { .. } => "frames",
            Self::H264 => "h264",
            Self::Hls { .. } => "hls",
            Self::Renditions => "renditions",
            Self::Mpegts(_) => "mpegts",
            Self::Heartbeat(_) => "heartbeat",
            Self::Pace => "pace",
            Self::Keyframe { .. } => "keyframe",
        }
    }

    pub(super) fn query(self) -> Query {
        let publisher =
            if let Self::Mpegts(publisher) | Self::Heartbeat(publisher) = self { Some(publisher) } else { None };
        let from_ms = if let Self::Keyframe { from_ms } = self { from_ms } else { 0 };
        let resume_ms = if let Self::Frames { resume_ms } = self { resume_ms } else { None };
        let known = if let Self::Hls { known, .. } = self { Some(known) } else { None };
        Query {
            version: if self.has_messages() { 2 } else { 1 },
            recorded: matches!(self, Self::Hls { recorded: true, .. }),
            publisher,
            from_ms,
            resume_ms,
            known_from: known.map(|known| known.start),
            known_to: known.map(|known| known.end),
            relay: false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_track_survives_its_url_and_another_version_is_refused() {
        let publisher = SessionId::from_bytes([7; 16]);
        for track in [
            PeerTrack::Frames { resume_ms: None },
            PeerTrack::Frames { resume_ms: Some(1_000) },
            PeerTrack::H264,
            PeerTrack::Hls { recorded: true, known: KnownSegments::default() },
            PeerTrack::Hls { recorded: false, known: KnownSegments { start: 3, end: 9 } },
            PeerTrack::Renditions,
            PeerTrack::Mpegts(publisher),
        ] {
            assert_eq!(PeerTrack::parse(track.name(), track.query()), Some(track));
            assert_eq!(PeerTrack::parse(track.name(), Query { version: 3, ..track.query() }), None);
        }
    }
}
