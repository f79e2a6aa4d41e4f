//! Joins a recording's segments into one transport stream with continuous timestamps and only the tracks that have media. No I/O.

use crate::recordings::name::SegmentName;
use bytes::Bytes;
use media::{
    Timeline, Transport,
    format::mpegts::{Codec, Pes, Writer},
};
use std::collections::{BTreeMap, BTreeSet};

/// ffmpeg's demuxer and parser each hold back one frame, so the third makes it see the first.
const PLACEHOLDER_FRAMES: i64 = 3;
/// 25 ms in 90 kHz ticks.
const PLACEHOLDER_INTERVAL: i64 = 2_250;

/// The tracks found in a sample of the segments. Program tables do not tell: SRS announces audio and video whatever the publisher sends.
#[derive(Debug, Default)]
pub(super) struct Tracks {
    /// The first decodable frame of each track that has frames.
    entry_points: BTreeMap<Codec, Option<Pes>>,
    aac_formats: BTreeSet<[u8; 2]>,
}

impl Tracks {
    pub(super) fn inspect(&mut self, frames: Vec<Pes>) {
        for frame in frames {
            self.aac_formats.extend(frame.aac_format());
            let entry_point = self.entry_points.entry(frame.codec).or_default();
            if entry_point.is_none() && frame.is_entry_point() {
                *entry_point = Some(frame);
            }
        }
    }

    pub(super) fn needs_keyframe(&self) -> bool {
        self.entry_points.is_empty() || self.entry_points.values().any(Option::is_none)
    }

    pub(super) fn codecs(&self) -> BTreeSet<Codec> {
        self.entry_points.values().flatten().map(|frame| frame.codec).collect()
    }

    pub(super) fn aac_format_changes(&self) -> bool {
        self.aac_formats.len() > 1
    }
}

#[derive(Debug, thiserror::Error)]
#[error("a {0:?} track begins in a segment that was not inspected")]
pub(super) struct UnexpectedTrack(Codec);

#[derive(Debug)]
pub(super) struct Joiner {
    writer: Writer,
    timeline: Timeline,
    placeholders: Vec<Pes>,
    started: BTreeSet<Codec>,
    previous: Option<SegmentName>,
}

impl Joiner {
    pub(super) fn new(tracks: Tracks) -> Self {
        Self {
            writer: Writer::new(&tracks.codecs()),
            timeline: Timeline::new(Transport::MpegTs),
            placeholders: tracks.entry_points.into_values().flatten().collect(),
            started: BTreeSet::new(),
            previous: None,
        }
    }

    /// Appends a segment. Video before the first keyframe cannot be decoded and is left out.
    pub(super) fn push(&mut self, name: SegmentName, frames: &[Pes]) -> Result<Bytes, UnexpectedTrack> {
        if self.previous.replace(name).is_none_or(|previous| !name.follows(previous)) {
            self.timeline.append(frames.iter().map(Pes::timing));
        }
        for frame in frames {
            let dts = frame.place(&mut self.timeline);
            self.write_placeholders(frames, dts);
            if !self.started.contains(&frame.codec) && !frame.is_entry_point() {
                continue;
            }
            if !self.writer.has_track(frame.codec) {
                return Err(UnexpectedTrack(frame.codec));
            }
            self.started.insert(frame.codec);
            self.writer.write(frame, dts);
        }
        Ok(self.writer.take())
    }

    /// An MP4 declares its tracks first, so a track that begins after the first segment also gets its first frame at the start.
    fn write_placeholders(&mut self, first_segment: &[Pes], start: i64) {
        for placeholder in self.placeholders.drain(..) {
            if !first_segment.iter().any(|frame| frame.codec == placeholder.codec && frame.is_entry_point()) {
                (0..PLACEHOLDER_FRAMES).for_each(|n| self.writer.write(&placeholder, start + n * PLACEHOLDER_INTERVAL));
            }
        }
    }
}
