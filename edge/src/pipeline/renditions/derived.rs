//! The derived tracks of a stream at the edge that makes them: the buffer that they share with their source, and who reads them.

use crate::{
    cluster::Cluster,
    pipeline::{
        buffer::{BufferReader, SharedBuffer},
        cues::Horizon,
        subscription::Feed,
    },
};
use futures_util::stream;
use media::{Frame, H264View, Selection, TrackId, cue::Embedder, format::wire::Message, rtp::Clock};
use proto::StreamId;
use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::{sync::watch, time::interval};

const STATUS_INTERVAL: Duration = Duration::from_millis(500);

#[derive(Debug)]
pub(crate) struct Derived {
    cluster: Arc<Cluster>,
    buffer: Arc<SharedBuffer>,
    /// Whether the copy is on offer. Its receivers are the feeds for WebRTC viewers.
    pub(super) webrtc: watch::Sender<bool>,
    /// Whether the copy may come. Its receivers are the feeds for receivers that take only H.264.
    pub(super) h264: watch::Sender<bool>,
}

impl Derived {
    pub(super) fn new(cluster: Arc<Cluster>, buffer: Arc<SharedBuffer>) -> Self {
        Self { cluster, buffer, webrtc: watch::Sender::new(false), h264: watch::Sender::new(true) }
    }

    pub(super) fn reader(&self, selection: Selection) -> BufferReader {
        BufferReader::new(self.buffer.clone(), selection, &self.cluster.metrics)
    }

    pub(crate) fn add(&self, frame: Frame) {
        self.buffer.add(frame);
    }

    /// [`PeerTrack::Renditions`](crate::pipeline::subscription::PeerTrack::Renditions), starting with a status. Its frames carry the cues. It ends when this is dropped.
    pub(super) fn renditions_feed(&self, id: &StreamId) -> Feed {
        let mut reader = TimedReader::new(self.reader(Selection::All).with_cues());
        let mut cues = Embedder::default();
        let horizon = Horizon::new(&self.cluster, id);
        reader.frames().iter().for_each(|frame| cues.push(frame));
        let select = move |frame: Frame| {
            cues.push(&frame);
            if frame.format()?.derived_from.is_some() {
                return Some(cues.embed(frame, || horizon.not_before_ms()));
            }
            // A layer has its own clock, and got its cues as it arrived.
            frame.track.is_layer().then_some(frame)
        };
        let state = (reader, select, self.webrtc.subscribe(), interval(STATUS_INTERVAL));
        Feed::of_messages(stream::unfold(state, async |(mut reader, mut select, mut offered, mut ticks)| {
            let is_status_due = tokio::select! {
                biased;
                changed = offered.changed() => changed.ok().map(|()| true)?,
                _ = ticks.tick() => true,
                () = reader.inner.ready() => false,
            };
            let status = is_status_due.then(|| Message::Status { converting: *offered.borrow() });
            let frames = reader.frames().into_iter().filter_map(&mut select);
            Some((
                status.into_iter().chain(frames.map(|frame| reader.message(frame))).collect(),
                (reader, select, offered, ticks),
            ))
        }))
    }

    /// [`PeerTrack::H264`](crate::pipeline::subscription::PeerTrack::H264). It ends when this is dropped.
    pub(super) fn h264_feed(&self) -> Feed {
        let state = (TimedReader::new(self.reader(Selection::All)), self.h264.subscribe(), H264View::default());
        Feed::of_messages(stream::unfold(state, async |(mut reader, mut expected, mut view)| {
            tokio::select! {
                changed = expected.changed() => changed.ok()?,
                () = reader.inner.ready() => {}
            }
            let expects_copy = *expected.borrow();
            let mut frames = Vec::new();
            reader.frames().into_iter().for_each(|frame| view.push(frame, expects_copy, &mut frames));
            Some((frames.into_iter().map(|frame| reader.message(frame)).collect(), (reader, expected, view)))
        }))
    }
}

/// Measures how much later than their source frames are.
struct TimedReader {
    inner: BufferReader,
    /// Those of the main video, and of each simulcast layer.
    clocks: BTreeMap<TrackId, Clock>,
    started: Instant,
}

impl TimedReader {
    fn new(inner: BufferReader) -> Self {
        Self { inner, clocks: BTreeMap::new(), started: Instant::now() }
    }

    fn frames(&mut self) -> Vec<Frame> {
        let frames = self.inner.frames();
        for frame in frames.iter().filter(|frame| frame.track == TrackId::VIDEO || frame.track.is_layer()) {
            self.clocks.entry(frame.track).or_default().arrive(self.started.elapsed(), frame.dts);
        }
        frames
    }

    fn message(&self, frame: Frame) -> Message {
        let clock = self.clocks.get(&frame.track).or_else(|| self.clocks.get(&TrackId::VIDEO));
        Message::Frame {
            delay: clock.map_or(Duration::ZERO, |clock| clock.age(self.started.elapsed(), frame.pts)),
            frame,
        }
    }
}
