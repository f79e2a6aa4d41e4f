//! Runs a segmenter as an edge does, and checks the playlist and a replica after every event.

use super::{
    rules::{Rules, fetch_tracks},
    source::{Tags, stamp},
};
use bytes::BytesMut;
use media::{
    Frame, MediaTime, PerTrack, TrackId, TrackKind,
    format::{cmaf, flv::Demuxer},
    hls::{Choice, Container, Event, GapListing, Ladder, Layout, PlaylistOptions, Segment, Segmenter, Variant, Window},
};

/// 2027-01-15T08:00:00Z.
pub(crate) const START_MS: u64 = 1_800_000_000_000;
pub(crate) const OPTIONS: PlaylistOptions<'_> = PlaylistOptions {
    prefix: "",
    suffix: "",
    layout: Layout::short(Container::Fmp4),
    skip: false,
    gaps: GapListing::Listed,
    uri: &|_| String::new(),
};

pub(crate) fn playlist(window: &Window, options: &PlaylistOptions<'_>) -> String {
    window.media_playlist(Variant::ORIGINAL, options).unwrap()
}

pub(crate) struct Packager {
    pub(crate) window: Window,
    /// Every complete segment so far.
    pub(crate) recording: Vec<Segment>,
    pub(crate) segmenter: Segmenter,
    pub(crate) ladder: Ladder,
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
        let window = Window::default();
        let segmenter = Segmenter::new(1, &window);
        let mut packager = Self {
            window,
            recording: Vec::new(),
            segmenter,
            ladder: Ladder::default(),
            demuxer: Demuxer::default(),
            replica: Window::default(),
            rules: vec![Rules::default()],
            run: 1,
            now: 0,
            sent: PerTrack::default(),
        };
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
            if let Some(frame) = self.demuxer.push(tag) {
                self.push_frame(arrival, &frame);
            }
        }
    }

    /// Takes tracks whose frames arrive so many milliseconds after their timestamps.
    pub(crate) fn push_tracks(&mut self, tracks: &[(&[Frame], i64)]) {
        let arrivals =
            tracks.iter().flat_map(|(frames, delay)| frames.iter().map(move |one| (one.dts.millis() + delay, one)));
        let mut arrivals: Vec<_> = arrivals.collect();
        arrivals.sort_by_key(|(arrival, _)| *arrival);
        arrivals.into_iter().for_each(|(arrival, frame)| self.push_frame(arrival, frame));
    }

    pub(crate) fn record_tracks(tracks: &[(&[Frame], i64)]) -> Self {
        let mut packager = Self::new(Vec::new());
        packager.push_tracks(tracks);
        packager.end();
        packager.resubscribe();
        packager
    }

    fn push_frame(&mut self, arrival: i64, frame: &Frame) {
        if arrival - std::mem::replace(&mut self.now, arrival) >= 2_000 {
            self.flush();
        }
        self.sent[frame.kind()].extend(stamp(frame.data()).filter(|_| frame.track.is_main()));
        let mut events = Vec::new();
        self.segmenter.push(START_MS + arrival.cast_unsigned(), self.run.into(), frame, &mut events);
        self.ladder.push(frame, || 76 + self.run);
        self.apply(events);
        self.write_ladder();
    }

    fn write_ladder(&mut self) {
        let mut events = Vec::new();
        self.ladder.announce(&self.window, &mut events);
        self.ladder.write(&self.segmenter, &self.window, &mut events);
        self.apply(events);
    }

    pub(crate) fn multivariant(&self, layout: Layout, choice: Choice) -> playlists::Playlist {
        let text = self.window.multivariant_playlist(|variant| format!("{variant}m3u8"), layout, choice);
        playlists::check(&text).unwrap_or_else(|violation| panic!("{violation}"))
    }

    /// What a player of the variant loads: one file for each initialization section.
    pub(crate) fn play(&self, variant: Variant, container: Container) -> Vec<Vec<u8>> {
        let options = PlaylistOptions { layout: Layout::short(container), ..OPTIONS };
        let list = playlists::check(&self.window.media_playlist(variant, &options).unwrap()).unwrap();
        let fetch = |uri: &String| fetch_tracks(self.window.variant(variant).unwrap(), uri, variant.tracks);
        let segments: Vec<_> = list.segments.values().filter(|segment| !segment.is_gap).collect();
        let runs = segments.chunk_by(|a, b| a.map == b.map);
        runs.map(|run| run[0].map.iter().chain(run.iter().flat_map(|one| &one.uri)).flat_map(fetch).collect()).collect()
    }

    pub(crate) fn flush(&mut self) {
        let mut events = Vec::new();
        self.segmenter.flush(&mut events);
        self.apply(events);
        self.write_ladder();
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
        self.segmenter = Segmenter::new(self.run, &self.window);
        self.demuxer = Demuxer::default();
        for track in TrackKind::ALL {
            let written = self.stamps(track).len();
            self.sent[track].truncate(written);
        }
    }

    /// Replaces the segmenter by that of a twin, which starts with `replay`.
    pub(crate) fn resume(&mut self, replay: &[Frame]) -> bool {
        self.run += 1;
        self.segmenter = Segmenter::new(self.run, &self.window);
        self.ladder = Ladder::default();
        self.now = replay.last().unwrap().dts.millis();
        let has_resumed = self.segmenter.resume(START_MS + self.now.cast_unsigned(), &self.window, replay.iter());
        replay.iter().for_each(|frame| self.push_frame(self.now, frame));
        has_resumed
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
                let dts = time(sample.dts);
                let end = time(sample.dts + u64::from(sample.duration));
                stored.push(Stored { stamp: stamp(&data[sample.range]), dts, end, keyframe: sample.keyframe });
            }
        }
        stored
    }

    fn stamps(&self, track: TrackKind) -> Vec<i64> {
        let open = self.window.open_segment();
        let frames = self.recording.iter().chain(&open).flat_map(|one| cmaf::frames(&one.init, &one.data).unwrap());
        frames.filter(|frame| frame.track == TrackId::main(track)).filter_map(|frame| stamp(frame.data())).collect()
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
