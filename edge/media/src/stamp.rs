//! Tells whose a frame is, and where it lies on that publisher's clock.
//!
//! Keyframes carry their stamp and their time of receipt from edge to edge, and the frames in between are placed by their distance from the
//! keyframe. A receiver that changes its source therefore knows exactly which frames it has had, and which viewers may see a cached GOP.

use crate::{Frame, MediaTime, TrackId, time::TIMESCALE};
use bytes::Buf as _;
use proto::{SessionId, secret::sha256};
use std::collections::BTreeMap;

/// Marks a stamp among H.264's unregistered user data.
pub(crate) const SEI_UUID: &[u8; 16] = b"keystone.time.v1";

/// Names a publisher without revealing its session, because a node's own players see the stamps.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PublisherTag([u8; 7]);

impl From<SessionId> for PublisherTag {
    fn from(session: SessionId) -> Self {
        Self(sha256(session.as_bytes()).first_chunk().copied().unwrap_or_default())
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Stamp {
    pub publisher: PublisherTag,
    /// The publisher began with the last frames of the previous one, as a twin does, or a camera that has moved to another edge.
    pub overlaps: bool,
    /// The frame's decode timestamp after ingest.
    pub dts: MediaTime,
}

impl Frame {
    /// Whether this is a keyframe of the main video.
    pub fn starts_gop(&self) -> bool {
        self.keyframe && self.track == TrackId::VIDEO
    }

    /// The frame on its publisher's clock, unless it is another's.
    pub fn as_published_by(&self, publisher: PublisherTag) -> Option<Self> {
        let stamp = self.payload.stamp.filter(|stamp| stamp.publisher == publisher)?;
        Some(self.clone().at(stamp.dts))
    }

    /// A keyframe's stamp and time of receipt, as they travel.
    pub(crate) fn write_stamp(&self) -> Option<Vec<u8>> {
        if !self.starts_gop() {
            return None;
        }
        let stamp = self.payload.stamp?;
        let received_ms = self.payload.received_ms?.to_be_bytes();
        let dts = stamp.dts.ticks(TIMESCALE).to_be_bytes();
        Some([&stamp.publisher.0[..], &[stamp.overlaps.into()], &dts, &received_ms].concat())
    }

    /// Reverses [`Self::write_stamp`]. A truncated stamp changes nothing.
    pub(crate) fn read_stamp(&mut self, bytes: &[u8]) -> Option<()> {
        let (publisher, mut rest) = bytes.split_first_chunk()?;
        let overlaps = rest.try_get_u8().ok()? != 0;
        let dts = MediaTime::from_ticks(rest.try_get_i64().ok()?, TIMESCALE);
        self.payload.received_ms = Some(rest.try_get_u64().ok()?);
        self.payload.stamp = Some(Stamp { publisher: PublisherTag(*publisher), overlaps, dts });
        Some(())
    }
}

/// Follows one publisher's frames across the connections that bring them.
#[derive(Debug)]
pub(crate) struct PublisherClock {
    /// That of the latest keyframe.
    pub(crate) stamp: Stamp,
    /// The publisher's timestamps minus the connection's.
    offset: MediaTime,
    /// The newest timestamp of each track.
    ends: BTreeMap<TrackId, MediaTime>,
    /// The newest known timestamp of each track that the connection is still repeating.
    repeats_until: BTreeMap<TrackId, MediaTime>,
}

impl PublisherClock {
    pub(crate) const fn new(stamp: Stamp) -> Self {
        Self { stamp, offset: MediaTime::ZERO, ends: BTreeMap::new(), repeats_until: BTreeMap::new() }
    }

    pub(crate) fn is_unused(&self) -> bool {
        self.ends.is_empty()
    }

    /// The following frames may start in the past.
    pub(crate) fn expect_replay(&mut self) {
        self.repeats_until.clone_from(&self.ends);
    }

    /// Moves a frame to the publisher's clock, and stamps it. `None` if it has passed before.
    pub(crate) fn place(&mut self, mut frame: Frame) -> Option<Frame> {
        if let Some(stamp) = frame.payload.stamp
            && frame.starts_gop()
        {
            self.stamp = stamp;
            self.offset = stamp.dts - frame.dts;
            // A push that returns to its node replays on the connections that it had.
            if self.ends.get(&TrackId::VIDEO).is_some_and(|end| stamp.dts < *end) {
                self.expect_replay();
            }
        }
        let dts = frame.dts + self.offset;
        // RTMP has whole milliseconds.
        if self.repeats_until.get(&frame.track).is_some_and(|end| dts.millis() <= end.millis()) {
            return None;
        }
        self.repeats_until.remove(&frame.track);
        self.ends.insert(frame.track, dts);
        frame.payload.stamp = Some(Stamp { dts, ..self.stamp });
        Some(frame.at(dts))
    }
}

#[cfg(test)]
mod tests;
