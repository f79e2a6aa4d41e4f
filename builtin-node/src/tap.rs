//! Streams for RTMP players, which get the newest GOP and then live frames, with the publisher's timestamps.

use super::frame;
use media::{
    Buffer, Frame,
    format::flv::{Body, Demuxer, Muxer, Tag},
};
use std::{
    collections::{BTreeMap, VecDeque},
    sync::{Mutex, MutexGuard, PoisonError},
};
use tokio::sync::broadcast;

/// A player that lags by more frames is disconnected.
const LAG_FRAMES_MAX: usize = 1_024;

#[derive(Debug)]
struct Tap {
    publisher: Option<(Demuxer, Buffer)>,
    viewers: broadcast::Sender<Frame>,
}

impl Default for Tap {
    fn default() -> Self {
        Self { publisher: None, viewers: broadcast::Sender::new(LAG_FRAMES_MAX) }
    }
}

/// All streams of a node, by `/app/stream`.
#[derive(Debug, Default)]
pub(crate) struct Taps(Mutex<BTreeMap<String, Tap>>);

impl Taps {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, Tap>> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(crate) fn begin(&self, url: &str) {
        self.lock().entry(url.to_owned()).or_default().publisher = Some((Demuxer::default(), frame::buffer()));
    }

    /// Forwards a publisher's tag, and returns the frame in it.
    pub(crate) fn push(&self, url: &str, tag: Tag) -> Option<Frame> {
        let mut taps = self.lock();
        let tap = taps.get_mut(url)?;
        let (demuxer, buffer) = tap.publisher.as_mut()?;
        let frame = demuxer.push(tag)?;
        buffer.push(frame.clone());
        // Fails only if there are no viewers.
        tap.viewers.send(frame.clone()).ok();
        Some(frame)
    }

    /// Viewers stay connected for the next publisher.
    pub(crate) fn end(&self, url: &str) {
        if let Some(tap) = self.lock().get_mut(url) {
            tap.publisher = None;
        }
    }

    /// Adds a viewer, even if the stream is offline.
    ///
    /// The first viewer is normally the edge that packages HLS. It starts at the publisher's first frame while that is buffered.
    pub(crate) fn watch(&self, url: &str) -> Watch {
        let mut taps = self.lock();
        let tap = taps.entry(url.to_owned()).or_default();
        let mut muxer = Muxer::absolute();
        let mut pending = VecDeque::new();
        if let Some((_, buffer)) = &tap.publisher {
            let send = |frame| {
                muxer.push(frame, &mut pending);
            };
            if tap.viewers.receiver_count() == 0 && buffer.get(0).is_some() {
                buffer.frames_from(0).for_each(send);
            } else {
                frame::newest_gop(buffer).for_each(send);
            }
        }
        Watch { muxer, pending, frames: tap.viewers.subscribe() }
    }

    /// Removes streams without a publisher or viewer.
    pub(crate) fn sweep(&self) {
        self.lock().retain(|_, tap| tap.publisher.is_some() || tap.viewers.receiver_count() > 0);
    }
}

/// One viewer's side of a stream.
#[derive(Debug)]
pub(crate) struct Watch {
    muxer: Muxer,
    pending: VecDeque<Tag<Body>>,
    frames: broadcast::Receiver<Frame>,
}

impl Watch {
    /// The next tag, or `None` if the viewer is too slow. Cancel safe.
    pub(crate) async fn next(&mut self) -> Option<Tag> {
        while self.pending.is_empty() {
            let frame = self.frames.recv().await.ok()?;
            self.muxer.push(&frame, &mut self.pending);
        }
        self.pending.pop_front().map(Into::into)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::wire::rtmp::message::kind;

    const URL: &str = "/live/s";
    const VIDEO_HEADER: &[u8] = &[0x17, 0, 0, 0, 0, 1];
    const AUDIO_HEADER: &[u8] = &[0xaf, 0, 0x12, 0x10];
    const KEY: &[u8] = &[0x17, 1, 0, 0, 0];
    const INTER: &[u8] = &[0x27, 1, 0, 0, 0];

    fn started() -> Taps {
        let taps = Taps::default();
        taps.begin(URL);
        for (kind, body) in [
            (kind::DATA, &b"meta"[..]),
            (kind::VIDEO, VIDEO_HEADER),
            (kind::VIDEO, INTER),
            (kind::AUDIO, AUDIO_HEADER),
            (kind::VIDEO, KEY),
            (kind::VIDEO, INTER),
        ] {
            taps.push(URL, Tag::new(kind, 7, body));
        }
        taps
    }

    #[tokio::test]
    async fn late_viewer_gets_headers_and_starts_at_a_keyframe() {
        let taps = started();
        let _first = taps.watch(URL);
        let mut late = taps.watch(URL);
        taps.push(URL, Tag::new(kind::VIDEO, 47, KEY));
        for expected in [b"meta", AUDIO_HEADER, VIDEO_HEADER, KEY, INTER, KEY] {
            assert_eq!(late.next().await.unwrap().body, expected);
        }
        taps.end(URL);
        taps.begin(URL);
        assert!(taps.watch(URL).pending.is_empty(), "the previous publisher's frames are gone");
    }

    #[test]
    fn first_viewer_starts_at_the_first_frame_of_a_new_stream() {
        for (age_ms, start_ms) in [(2_000, 0), (9_000, 9_000)] {
            let taps = Taps::default();
            taps.begin(URL);
            for timestamp in (0..=age_ms).step_by(1_000) {
                taps.push(URL, Tag::new(kind::VIDEO, timestamp, KEY));
            }
            assert_eq!(taps.watch(URL).pending[0].timestamp, start_ms);
        }
    }

    #[tokio::test]
    async fn slow_viewer_is_disconnected() {
        let taps = started();
        let mut slow = taps.watch(URL);
        for _ in 0..=LAG_FRAMES_MAX {
            taps.push(URL, Tag::new(kind::VIDEO, 7, INTER));
        }
        slow.pending.clear();
        assert!(slow.next().await.is_none());
    }

    #[test]
    fn oversized_gop_and_unused_streams_are_dropped() {
        let taps = started();
        for _ in 0..9 {
            taps.push(URL, Tag::new(kind::VIDEO, 7, [INTER, &vec![0; 1 << 20]].concat()));
        }
        assert!(taps.watch(URL).pending.is_empty());
        taps.end(URL);
        drop(taps.watch("/live/other"));
        taps.sweep();
        assert!(taps.lock().is_empty());
    }
}
