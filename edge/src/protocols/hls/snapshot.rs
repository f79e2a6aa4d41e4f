//! The snapshot of a window, with which a subscription starts. Each of its chunks is an event, or a reference to a segment that the subscriber has.
//!
//! A window holds half a minute of media. Without references, a follower that changes its relay would stand still until all of that had crossed again.

use crate::pipeline::subscription::{KnownSegments, Subscription};
use anyhow::Context as _;
use bytes::{Bytes, BytesMut};
use media::hls::{Event, Segment, Variant, Window};
use std::{
    collections::HashMap,
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
    time::Duration,
};
use tokio::time::sleep;

/// Starts a reference. An event starts with its length, which is never this large.
const REFERENCE_PREFIX: &[u8] = &[0xff; 4];

/// Names the content of a complete segment.
struct Reference {
    sequence: u64,
    chunk: Bytes,
}

impl Reference {
    fn new(variant: Variant, segment: &Segment) -> Self {
        let Segment { run, sequence, epoch, unix_ms, data, .. } = segment;
        let name = format!("{variant}{run}-{sequence}-{epoch}-{unix_ms}-{}", data.len());
        Self { sequence: *sequence, chunk: [REFERENCE_PREFIX, name.as_bytes()].concat().into() }
    }
}

/// The parts of one segment, or one other event.
struct Piece {
    reference: Option<Reference>,
    events: Vec<Event>,
}

#[derive(Default)]
pub(super) struct Snapshot {
    pieces: Vec<Piece>,
    /// The segments that are complete in every variant.
    pub(super) segments: KnownSegments,
}

/// Another edge's window.
pub(super) struct Received {
    pub(super) window: Window,
    /// The bytes that followed the snapshot.
    pub(super) rest: BytesMut,
}

impl Snapshot {
    /// It shares the window's media.
    pub(super) fn of(window: &Window) -> Self {
        let mut pieces = Vec::<Piece>::new();
        let mut counts = HashMap::<Variant, usize>::new();
        for event in window.snapshot() {
            let inner = if let Event::Rendition { event, .. } = &event { event.as_ref() } else { &event };
            if matches!(inner, Event::Part { header: None, .. })
                && let Some(piece) = pieces.last_mut()
            {
                piece.events.push(event);
                continue;
            }
            let mut reference = None;
            if matches!(inner, Event::Part { .. }) {
                let variant =
                    if let Event::Rendition { name, .. } = &event { Variant::of(*name) } else { Variant::ORIGINAL };
                let count = counts.entry(variant).or_default();
                let segment = window.variant(variant).and_then(|window| window.segments().nth(*count));
                reference = segment.map(|segment| Reference::new(variant, segment));
                *count += 1;
            }
            pieces.push(Piece { reference, events: vec![event] });
        }
        let positions = counts.keys().filter_map(|variant| window.variant(*variant)?.position());
        let end = positions.map(|(sequence, _)| sequence).min().unwrap_or_default();
        let start = window.segments().next().map_or(end, |oldest| oldest.sequence);
        Self { pieces, segments: KnownSegments { start, end } }
    }

    /// The chunks for a subscriber that has the `known` segments.
    pub(super) fn encode(self, known: KnownSegments) -> Vec<Bytes> {
        let mut chunks = Vec::new();
        for Piece { reference, events } in self.pieces {
            match reference.filter(|reference| (known.start..known.end).contains(&reference.sequence)) {
                Some(reference) => chunks.push(reference.chunk),
                None => chunks.extend(events.iter().map(Event::encode)),
            }
        }
        chunks
    }

    /// Reads another edge's snapshot, and adds its bytes to `progress`. Returns `None` if that refers to a segment that this one lacks.
    pub(super) async fn receive(
        &self,
        subscription: &mut Subscription,
        progress: &AtomicUsize,
    ) -> anyhow::Result<Option<Received>> {
        let mut remaining = subscription.backlog_len;
        let mut window = Window::default();
        let mut input = BytesMut::new();
        let mut rest = BytesMut::new();
        while remaining > 0 {
            let mut chunk = subscription.next().await?.context("the snapshot is truncated")?;
            rest.extend_from_slice(&chunk.split_off(remaining.min(chunk.len())));
            remaining -= chunk.len();
            progress.fetch_add(chunk.len(), Relaxed);
            if input.is_empty() && chunk.starts_with(REFERENCE_PREFIX) {
                let Some(piece) = self.resolve(&chunk) else { return Ok(None) };
                piece.events.iter().try_for_each(|event| window.apply(event.clone()))?;
                continue;
            }
            input.extend_from_slice(&chunk);
            while let Some(event) = Event::decode(&mut input)? {
                window.apply(event)?;
            }
        }
        Ok(Some(Received { window, rest }))
    }

    fn resolve(&self, chunk: &Bytes) -> Option<&Piece> {
        self.pieces.iter().find(|piece| piece.reference.as_ref().is_some_and(|reference| reference.chunk == *chunk))
    }
}

/// Returns after a whole `period` in which `progress` has not changed.
pub(super) async fn stalled(progress: &AtomicUsize, period: Duration) {
    loop {
        let before = progress.load(Relaxed);
        sleep(period).await;
        if progress.load(Relaxed) == before {
            return;
        }
    }
}

#[cfg(test)]
pub(super) mod tests {
    use super::*;
    use crate::pipeline::subscription::{Feed, RELAY_TIMEOUT};
    use futures_util::{StreamExt as _, stream};
    use media::{MediaTime, hls::Segmenter};
    use proto::api::Rendition;
    use tokio::time::Instant;

    /// A window whose rendition lags by two seconds.
    pub(crate) fn window(run: u32, seconds: u32) -> Window {
        let frame = media::format::flv::read_file(include_bytes!("../../pipeline/transcode/sample.flv")).remove(0);
        let mut window = Window::default();
        let mut segmenter = Segmenter::new(run, &window);
        for ms in (0..seconds * 1_000).step_by(100) {
            let mut events = Vec::new();
            let frame = frame.clone().at(MediaTime::from_millis(ms.into()));
            segmenter.push(1_800_000_000_000 + u64::from(ms), 1, &frame, &mut events);
            for event in events {
                window.apply(event.clone()).unwrap();
                if ms / 1_000 + 2 < seconds {
                    window.apply(Event::Rendition { name: Rendition::P144, event: Box::new(event) }).unwrap();
                }
            }
        }
        window
    }

    struct Transfer {
        /// The encoded events of the subscriber's new window.
        events: Option<Vec<Bytes>>,
        bytes: usize,
    }

    fn encoded(window: &Window) -> Vec<Bytes> {
        window.snapshot().iter().map(Event::encode).collect()
    }

    async fn transfer(from: &Window, to: &Window) -> Transfer {
        let own = Snapshot::of(to);
        let mut subscription = Subscription::from(Feed::new(Snapshot::of(from).encode(own.segments), stream::empty()));
        let progress = AtomicUsize::new(0);
        let received = own.receive(&mut subscription, &progress).await.unwrap();
        Transfer { events: received.map(|received| encoded(&received.window)), bytes: progress.into_inner() }
    }

    #[tokio::test]
    async fn a_follower_gets_the_same_window_whatever_it_had() {
        let current = window(1, 45);
        assert!(current.has_ladder());
        for seconds in [0, 9, 30, 43, 45, 50] {
            assert_eq!(transfer(&current, &window(1, seconds)).await.events, Some(encoded(&current)), "{seconds} s");
        }
    }

    #[tokio::test]
    async fn a_returning_follower_does_not_get_its_segments_again() {
        let current = window(1, 45);
        let whole = transfer(&current, &Window::default()).await.bytes;
        let missed = transfer(&current, &window(1, 43)).await.bytes;
        assert!(missed < whole / 3, "{missed} of {whole} bytes");
    }

    #[tokio::test]
    async fn the_segments_of_another_packager_are_not_reused() {
        assert_eq!(transfer(&window(1, 20), &window(2, 20)).await.events, None);
    }

    #[test]
    fn a_subscriber_that_names_no_segments_gets_plain_events() {
        let current = window(1, 20);
        assert_eq!(Snapshot::of(&current).encode(KnownSegments::default()), encoded(&current));
    }

    #[tokio::test(start_paused = true)]
    async fn a_slow_snapshot_has_stalled_only_when_nothing_arrives() {
        let chunks = encoded(&window(1, 20));
        let backlog_len = chunks.iter().map(Bytes::len).sum();
        let slow = stream::iter(chunks).then(|chunk| async move {
            sleep(RELAY_TIMEOUT / 2).await;
            chunk
        });
        let mut subscription = Subscription::from(Feed::new(Vec::new(), slow));
        subscription.backlog_len = backlog_len;
        let own = Snapshot::default();
        let progress = AtomicUsize::new(0);
        tokio::select! {
            received = own.receive(&mut subscription, &progress) => assert!(received.unwrap().is_some()),
            () = stalled(&progress, RELAY_TIMEOUT) => panic!("the snapshot was arriving"),
        }
        let ended = Instant::now();
        stalled(&progress, RELAY_TIMEOUT).await;
        assert_eq!(ended.elapsed().as_secs(), RELAY_TIMEOUT.as_secs());
    }
}
