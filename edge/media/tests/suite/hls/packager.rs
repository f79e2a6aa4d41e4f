//! Runs a segmenter as an edge does, and checks the playlist and a replica after every event.

use super::{
    rules::Rules,
    source::{Tags, stamp},
};
use bytes::BytesMut;
use media::{
    MediaTime, PerTrack, TrackKind,
    format::{cmaf, flv::Demuxer},
    hls::{Container, Event, Layout, PlaylistOptions, Segment, Segmenter, Window},
};
use proto::api::Rendition;

/// 2027-01-15T08:00:00Z.
pub(crate) const START_MS: u64 = 1_800_000_000_000;
pub(crate) const OPTIONS: PlaylistOptions<'_> = PlaylistOptions {
    prefix: "",
    suffix: "",
    layout: Layout::short(Container::Fmp4),
    skip: false,
    uri: &|_| String::new(),
};

pub(crate) fn playlist(window: &Window, options: &PlaylistOptions<'_>) -> String {
    window.media_playlist(Rendition::Source, options).unwrap()
}

pub(crate) struct Packager {
    pub(crate) window: Window,
    /// Every complete segment so far.
    pub(crate) recording: Vec<Segment>,
    pub(crate) segmenter: Segmenter,
    demuxer: Demuxer,
    replica: Window,
    pub(crate) rules: Vec<Rules>,
    run: u32,
    now: i64,
    sent: PerTrack<Vec<i64>>,
}

/// A recorded frame.
#[derive(Debug)]
pub(crate) struct Stored {
    pub(crate) stamp: Option<i64>,
    pub(crate) dts: MediaTime,
    pub(crate) end: MediaTime,
    pub(crate) keyframe: bool,
}

impl Packager {
    pub(crate) fn new(tags: Tags) -> Self {
        let ((window, recording, demuxer, replica, sent), rules) = (Default::default(), vec![Rules::default()]);
        let segmenter = Segmenter::new(1, &window);
        let mut packager = Self { window, recording, segmenter, demuxer, replica, rules, run: 1, now: 0, sent };
        packager.push(tags);
        packager
    }

    /// Packages a whole broadcast, which must lose no frame.
    pub(crate) fn record(tags: Tags) -> Self {
        let mut packager = Self::new(tags);
        packager.end();
        packager.assert_lossless();
        packager
    }

    pub(crate) fn push(&mut self, tags: Tags) {
        for (arrival, tag) in tags {
            let Some(frame) = self.demuxer.push(tag) else { continue };
            if arrival - std::mem::replace(&mut self.now, arrival) >= 2_000 {
                self.flush();
            }
            self.sent[frame.kind()].extend(stamp(frame.data()));
            let mut events = Vec::new();
            self.segmenter.push(START_MS + arrival.cast_unsigned(), self.run.into(), &frame, &mut events);
            self.apply(events);
        }
    }

    pub(crate) fn flush(&mut self) {
        let mut events = Vec::new();
        self.segmenter.flush(&mut events);
        self.apply(events);
        assert!(self.window.open_segment().is_none_or(|open| open.run != self.run));
    }

    pub(crate) fn idle(&mut self) {
        let mut events = Vec::new();
        self.segmenter.idle(&mut events);
        self.apply(events);
    }

    pub(crate) fn end(&mut self) {
        self.flush();
        self.apply(vec![Event::End]);
    }

    /// Replaces the segmenter and its source. Only the frames that it still held are lost.
    pub(crate) fn hand_over(&mut self) {
        self.run += 1;
        (self.segmenter, self.demuxer) = (Segmenter::new(self.run, &self.window), Demuxer::default());
        for track in TrackKind::ALL {
            let written = self.stamps(track).len();
            self.sent[track].truncate(written);
        }
    }

    /// Rebuilds the replica from a snapshot.
    pub(crate) fn resubscribe(&mut self) {
        self.replica = Window::default();
        self.window.snapshot().iter().for_each(|event| self.replicate(event));
        assert!(self.replica == self.window, "the snapshot differs");
    }

    fn replicate(&mut self, event: &Event) {
        let mut input = BytesMut::from(event.encode());
        self.replica.apply(Event::decode(&mut input).unwrap().unwrap()).unwrap();
    }

    fn apply(&mut self, events: Vec<Event>) {
        for event in events {
            self.replicate(&event);
            self.window.apply(event).unwrap();
            assert!(self.replica == self.window, "the replica differs");
            self.rules.iter_mut().for_each(|rules| rules.check(&self.window));
            let recorded = self.recording.last().map(|segment| segment.sequence);
            self.recording.extend(self.window.segments().filter(|segment| Some(segment.sequence) > recorded).cloned());
        }
    }

    pub(crate) fn stored(&self, track: TrackKind) -> Vec<Stored> {
        let mut stored = Vec::new();
        for Segment { init, data, .. } in self.recording.iter().chain(&self.window.open_segment()) {
            for sample in cmaf::samples(init, data).unwrap().into_iter().filter(|sample| sample.track == track) {
                let time = |ticks: u64| {
                    MediaTime::from_ticks(ticks.cast_signed(), init.tracks[track].as_ref().unwrap().timescale)
                };
                let (dts, end) = (time(sample.dts), time(sample.dts + u64::from(sample.duration)));
                stored.push(Stored { stamp: stamp(&data[sample.range]), dts, end, keyframe: sample.keyframe });
            }
        }
        stored
    }

    fn stamps(&self, track: TrackKind) -> Vec<i64> {
        self.stored(track).iter().filter_map(|frame| frame.stamp).collect()
    }

    /// Every frame is stored once and in order, and none follows a step after which browsers would drop it.
    pub(crate) fn assert_lossless(&self) {
        for track in TrackKind::ALL {
            assert_eq!(self.stamps(track), self.sent[track], "{track:?}");
            for [frame, next] in self.stored(track).array_windows() {
                assert!(frame.dts < next.dts, "{track:?} {frame:?} {next:?}");
                assert!(next.keyframe || next.dts - frame.end <= frame.end - frame.dts, "{frame:?} {next:?}");
            }
        }
    }

    pub(crate) fn durations(&self) -> Vec<i64> {
        self.recording.iter().map(|segment| segment.duration.millis()).collect()
    }

    pub(crate) fn discontinuities(&self) -> usize {
        self.recording.iter().filter(|segment| segment.discontinuity).count()
    }
}
