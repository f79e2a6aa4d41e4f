//! A [`Feed`] holds one stream's packets at one data thread.
//!
//! Its *members* are the connections that receive the stream. The thread serves them all in one *pass*, and the feed
//! decides when the next pass is due. It also limits how often the source is asked for a keyframe.

use super::{
    core::{DropCounts, Mono},
    ids::FeedId,
};
use crate::clients::sessions::Session;
use media::{
    Frame, Share, TrackKind,
    rtp::{AudioPacking, CuePackets, Packets, Pushed, Renditions, Stream, Video, ViewerAudio},
};
use std::{ops::Range, sync::Arc, time::Duration};

/// The minimum interval between keyframe requests to the source.
const KEYFRAME_REQUEST_INTERVAL: Duration = Duration::from_secs(1);
/// The minimum interval before an urgent request. Chromium ignores a request within 300 ms of the previous one.
const URGENT_REQUEST_INTERVAL: Duration = Duration::from_millis(320);
const IDLE_PASS_INTERVAL: Duration = Duration::from_millis(50);
const RATE_WINDOW: Duration = Duration::from_secs(1);
/// Most of the cost of a pass over the members does not depend on what it sends. From this many, audio waits for the next video frame,
/// and what has waited is joined.
const CROWD_MIN: usize = 20;
/// The frame interval at 30 fps, and an encoder's usual jitter.
const AUDIO_HOLD: Duration = Duration::from_millis(45);

/// How soon the source must be asked for a keyframe.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Urgency {
    /// Viewers can cause this as often as they like.
    Normal,
    /// Media is lost until the keyframe arrives.
    Urgent,
}

pub(super) struct Feed {
    pub(super) id: FeedId,
    pub(super) stream: Stream,
    pub(super) audio: ViewerAudio,
    pub(super) renditions: Renditions,
    /// In a publisher's feed: its session, and the cues that were posted to that.
    pub(super) publisher: Option<Arc<Session>>,
    pub(super) cues: CuePackets,
    /// This thread's connections that receive the stream.
    pub(super) members: Vec<u64>,
    /// Other threads that have members.
    pub(super) others: Vec<usize>,
    /// This thread's pulls of the stream, including a spare one at the node that would have it after a failover.
    pub(super) sources: Vec<u64>,
    /// The drops that are not yet added to the metrics.
    pub(super) dropped: DropCounts,
    /// Packets that arrived after later ones, and have not been sent.
    pub(super) late: Vec<(TrackKind, Range<u64>)>,
    /// The late packets that the current pass sends.
    pub(super) late_due: Vec<(TrackKind, Range<u64>)>,
    /// Its member is a media node, which has a socket of its own.
    pub(super) is_upload: bool,
    /// There are new packets or members.
    pub(super) fresh: bool,
    /// A member gets or awaits a rendition. Otherwise their frames cause no pass over the members.
    pub(super) needs_renditions: bool,
    /// When members get what was held back: audio, or the rest of a paced burst.
    pub(super) again_at: Option<Mono>,
    last_pass_at: Mono,
    /// When the feed became empty; `None` while it has members.
    pub(super) unwatched: Option<Mono>,
    /// The most urgent request for a keyframe that has not been passed on.
    keyframe_request: Option<Urgency>,
    requested_at: Option<Mono>,
    /// Bytes per second in the previous window.
    pub(super) rate: u64,
    window_start: Mono,
    window_bytes: u64,
}

impl Feed {
    pub(super) fn new(id: FeedId, now: Mono, share: Share) -> Self {
        Self {
            id,
            stream: Stream::new(share),
            audio: ViewerAudio::default(),
            renditions: Renditions::default(),
            publisher: None,
            cues: CuePackets::default(),
            members: Vec::new(),
            others: Vec::new(),
            sources: Vec::new(),
            dropped: DropCounts::default(),
            late: Vec::new(),
            late_due: Vec::new(),
            is_upload: false,
            fresh: false,
            needs_renditions: false,
            again_at: None,
            last_pass_at: now,
            unwatched: Some(now),
            keyframe_request: None,
            requested_at: None,
            rate: 0,
            window_start: now,
            window_bytes: 0,
        }
    }

    pub(super) const fn video(&self) -> Video<'_> {
        Video { original: &self.stream, renditions: &self.renditions }
    }

    /// Bytes per second of the largest video.
    pub(super) fn top_rate(&self) -> u64 {
        self.renditions.choices().first().map_or(0, |top| top.rate).max(self.rate)
    }

    /// Schedules a frame that was pushed to the stream for sending.
    pub(super) fn schedule(&mut self, now: Mono, frame: &Frame<Packets>, pushed: Pushed) {
        self.window_bytes += frame.payload.bytes() as u64;
        let elapsed = now.saturating_sub(self.window_start);
        if elapsed >= RATE_WINDOW {
            self.rate = u64::try_from(u128::from(self.window_bytes) * 1_000 / elapsed.as_millis()).unwrap_or(u64::MAX);
            self.window_start = now;
            self.window_bytes = 0;
        }
        if frame.kind() == TrackKind::Video {
            self.renditions.measure_original(now, frame);
        }
        if pushed == Pushed::Late {
            self.late.push((frame.kind(), frame.payload.sequences()));
        } else if let Some(inbox) = self.publisher.as_ref().and_then(|session| session.cues.get()) {
            // Keyframes repeat cues. `not_before_ms` excludes those from a time that some viewer may not see.
            self.cues.push(&self.stream, frame, std::iter::from_fn(|| inbox.take()), &inbox.not_before_ms);
        }
        if frame.kind() == TrackKind::Audio && pushed != Pushed::Late && self.members.len() >= CROWD_MIN {
            self.again_at.get_or_insert(now + AUDIO_HOLD);
        } else {
            self.fresh = true;
        }
    }

    /// Whether to make a pass over the members now. One is due at intervals even without media, for their sender reports.
    pub(super) fn take_turn(&mut self, now: Mono) -> bool {
        let due = self.fresh || now >= self.again_at.unwrap_or(self.last_pass_at + IDLE_PASS_INTERVAL);
        if due {
            self.fresh = false;
            self.again_at = None;
            self.last_pass_at = now;
            self.late_due = std::mem::take(&mut self.late);
            // The pass sets it again if a member still needs them.
            self.needs_renditions = false;
            let packing = if self.members.len() >= CROWD_MIN { AudioPacking::Joined } else { AudioPacking::Separate };
            self.audio.update(&self.stream, packing);
        }
        due
    }

    pub(super) fn request_keyframe(&mut self, urgency: Urgency) {
        self.keyframe_request = self.keyframe_request.max(Some(urgency));
    }

    /// Whether to request a keyframe from the source now. If so, the pending request counts as sent.
    pub(super) fn asks_keyframe(&mut self, now: Mono) -> bool {
        let interval = match self.keyframe_request {
            Some(Urgency::Urgent) => URGENT_REQUEST_INTERVAL,
            Some(Urgency::Normal) => KEYFRAME_REQUEST_INTERVAL,
            None => return false,
        };
        let due = self.requested_at.is_none_or(|at| now >= at + interval);
        if due {
            self.keyframe_request = None;
            self.requested_at = Some(now);
        }
        due
    }

    pub(super) fn leave(&mut self, now: Mono, number: u64) {
        self.members.retain(|member| *member != number);
        if self.members.is_empty() {
            self.unwatched = Some(now);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use media::{
        Budget,
        rtp::{Output, Packet, Receiver},
    };

    fn feed() -> Feed {
        Feed::new(FeedId { thread: 0, number: 0 }, Mono::ZERO, Budget::new(1 << 20).share(1 << 20))
    }

    fn receive(feed: &mut Feed, now: Mono, track: TrackKind) {
        let packet =
            Packet { sequence: 1, timestamp: 0, marker: true, keyframe: false, payload: &[0x41, 0x80], padding: 0 };
        let mut output = Output::default();
        Receiver::from_publisher(track).push(now, 1, &packet, &mut feed.stream, &mut output);
        let (frame, pushed) = output.frames.pop().unwrap();
        feed.schedule(now, &frame, pushed);
    }

    /// The times of the passes in the first 60 ms.
    fn passes(viewers: u64, frames: &[(u64, TrackKind)]) -> Vec<u64> {
        let mut feed = feed();
        feed.members.extend(0..viewers);
        let turn = |ms: &u64| {
            let now = Duration::from_millis(*ms);
            frames.iter().filter(|(at, _)| at == ms).for_each(|(_, track)| receive(&mut feed, now, *track));
            feed.take_turn(now)
        };
        (0..60).filter(turn).collect()
    }

    #[test]
    fn audio_waits_for_video_only_with_a_large_audience() {
        let frames = [(0, TrackKind::Audio), (20, TrackKind::Audio), (33, TrackKind::Video)];
        assert_eq!(passes(19, &frames), [0, 20, 33]);
        assert_eq!(passes(20, &frames), [33]);
        assert_eq!(passes(20, &frames[..2]), [45]);
    }

    #[test]
    fn an_urgent_keyframe_request_waits_less_than_those_of_viewers() {
        let mut feed = feed();
        let request = |ms: &u64| {
            feed.request_keyframe(if *ms == 100 { Urgency::Urgent } else { Urgency::Normal });
            feed.asks_keyframe(Duration::from_millis(*ms))
        };
        assert_eq!((0..1_500).filter(request).collect::<Vec<_>>(), [0, 320, 1_320]);
    }

    #[test]
    fn a_silent_stream_still_gets_passes() {
        assert_eq!(passes(1, &[]), [50]);
    }
}
