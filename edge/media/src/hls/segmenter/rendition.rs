//! Packages a rendition in step with its parent.
//!
//! Each part of the parent is written again with the same audio, times and numbers, and the rendition's video. Players can therefore switch anywhere.

use super::{Segmenter, video};
use crate::{
    Frame, MediaTime, PerTrack, TrackKind,
    format::cmaf::{self, Format, Init, Sample},
    hls::{
        Event, Window,
        event::{Header, Part},
        window::Entry,
    },
    time::ms,
    timeline::STEP_MIN,
};
use bytes::Bytes;
use proto::api::Rendition;
use std::{collections::VecDeque, sync::Arc};

/// Timestamps of the same frame differ by rounding.
const TOLERANCE: MediaTime = ms(4);
const QUEUE_FRAMES_MAX: usize = 1_024;

#[derive(Debug)]
pub struct RenditionSegmenter {
    name: Rendition,
    run: u32,
    reader: video::Reader,
    /// Frames with the source's timestamps.
    queue: VecDeque<Sample>,
    /// The number of the parent's next part, once the rendition has started.
    next_part: Option<u64>,
    /// The number and content of the initialization section in use, and its video format.
    init: Option<(u64, Arc<Init>, Arc<Format>)>,
}

impl RenditionSegmenter {
    /// `run` must be random.
    pub fn new(name: Rendition, run: u32) -> Self {
        Self { name, run, reader: video::Reader::default(), queue: VecDeque::new(), next_part: None, init: None }
    }

    /// Takes a frame without reordering that has the presentation time of its source frame.
    pub fn push(&mut self, frame: &Frame) {
        if let Some(video::Read::Frame(sample)) = self.reader.read(frame) {
            self.queue.push_back(sample);
        }
        if self.queue.len() > QUEUE_FRAMES_MAX {
            self.queue.clear();
            self.restart();
        }
    }

    /// A new run gives new names, and makes windows drop the earlier segments.
    const fn restart(&mut self) {
        (self.run, self.next_part) = (self.run.wrapping_add(1), None);
    }

    /// Writes the parts of `window` for which it has the frames. `parent` is the segmenter that fills the window.
    pub fn write(&mut self, parent: &Segmenter, window: &Window, events: &mut Vec<Event>) {
        while let Some(number) = self.next_part.or_else(|| self.start(parent, window)) {
            let Some(entry) = window.entries().find(|entry| entry.next_part() > number) else { return };
            let Some(index) = entry.parts.iter().position(|part| part.number == number) else { return self.restart() };
            match self.part(parent, window, entry, index) {
                Ok(Some(event)) => events.push(Event::Rendition { name: self.name, event: Box::new(event) }),
                Ok(None) => return,
                Err(_) => {
                    self.queue.clear();
                    return self.restart();
                }
            }
            self.next_part = Some(number + 1);
        }
    }

    /// Finds the first segment that the queued frames cover.
    fn start(&mut self, parent: &Segmenter, window: &Window) -> Option<u64> {
        while self.queue.pop_front_if(|sample| !sample.keyframe).is_some() {}
        let first = parent.place(self.queue.front()?)?.dts;
        let (entry, start) = window.entries().filter(|entry| entry.segment.end() > first).find_map(|entry| {
            let start = samples(&entry.header.init, &entry.parts.first()?.data, TrackKind::Video).ok()?.first()?.dts;
            (start + TOLERANCE >= first).then_some((entry, start))
        })?;
        let is_early = |sample: &Sample| parent.place(sample).is_none_or(|sample| sample.dts + TOLERANCE < start);
        if self.queue.back().is_none_or(is_early) {
            return None;
        }
        while self.queue.pop_front_if(|sample| is_early(sample)).is_some() {}
        (self.init, self.next_part) = (None, entry.parts.first().map(|part| part.number));
        self.next_part
    }

    /// `None` until its frames have arrived.
    fn part(
        &mut self,
        parent: &Segmenter,
        window: &Window,
        entry: &Entry,
        index: usize,
    ) -> Result<Option<Event>, cmaf::Error> {
        let original = entry.parts.get(index).ok_or(cmaf::Error::Invalid("no such part"))?;
        let of_parent = |kind| samples(&entry.header.init, &original.data, kind);
        let Some(mut video) = self.take(parent, &of_parent(TrackKind::Video)?) else { return Ok(None) };
        let header = (index == 0).then(|| self.header(&entry.header, video.first())).transpose()?;
        let (_, init, format) = self.init.as_ref().ok_or(cmaf::Error::Invalid("no tracks"))?;
        for (position, sample) in video.iter_mut().enumerate() {
            if sample.format.dimensions != format.dimensions {
                return Err(cmaf::Error::Invalid("the size changed within a segment"));
            }
            if !sample.keyframe && index + position > 0 {
                sample.parameter_sets.clear();
            }
        }
        let independent = video.first().is_some_and(|sample| sample.keyframe);
        let data = cmaf::fragment(init, original.number, &PerTrack { audio: of_parent(TrackKind::Audio)?, video })?;
        let is_open = window.open.as_ref().is_some_and(|open| open.header.sequence == entry.header.sequence);
        let last = !is_open && index + 1 == entry.parts.len();
        Ok(Some(Event::Part { header, part: Part { independent, data, ..original.clone() }, last }))
    }

    /// The frames that replace `original`. They cover exactly the same time, even if the transcoder has dropped some.
    fn take(&mut self, parent: &Segmenter, original: &[Sample]) -> Option<Vec<Sample>> {
        let Some((first, last)) = original.first().zip(original.last()) else { return Some(Vec::new()) };
        if parent.place(self.queue.back()?)?.dts + TOLERANCE < last.dts {
            return None;
        }
        let mut taken: Vec<Sample> = Vec::new();
        while let Some(mut sample) = self.queue.front().and_then(|sample| parent.place(sample)) {
            match taken.last_mut() {
                None => sample.dts = first.dts,
                Some(_) if sample.dts > last.dts + TOLERANCE => break,
                Some(previous) => {
                    sample.dts = sample.dts.max(previous.dts + STEP_MIN);
                    previous.duration = sample.dts - previous.dts;
                }
            }
            sample.duration = (last.end() - sample.dts).max(STEP_MIN);
            taken.push(sample);
            self.queue.pop_front();
        }
        Some(taken)
    }

    fn header(&mut self, parent: &Header, first: Option<&Sample>) -> Result<Header, cmaf::Error> {
        let init = match self.init.take() {
            Some(known) if known.0 == parent.init_number => known,
            known => {
                let format = first.map(|sample| sample.format.clone()).or(known.map(|known| known.2));
                let format =
                    format.filter(|_| parent.init.tracks.video.is_some()).ok_or(cmaf::Error::Invalid("no video"))?;
                let audio = parent.init.tracks.audio.as_ref().map(|track| &track.format);
                (parent.init_number, Arc::new(Init::new(PerTrack { audio, video: Some(&*format) })?), format)
            }
        };
        Ok(Header { run: self.run, init: self.init.insert(init).1.clone(), ..parent.clone() })
    }
}

/// The samples of one track in a fragment.
fn samples(init: &Init, data: &Bytes, kind: TrackKind) -> Result<Vec<Sample>, cmaf::Error> {
    let Some(track) = &init.tracks[kind] else { return Ok(Vec::new()) };
    let (format, time) =
        (Arc::new(track.format.clone()), |ticks: u64| MediaTime::from_ticks(ticks.cast_signed(), track.timescale));
    let stored = cmaf::samples(init, data)?.into_iter().filter(|sample| sample.track == kind);
    let sample = |info: cmaf::SampleInfo| Sample {
        format: format.clone(),
        dts: time(info.dts),
        duration: time(info.duration.into()),
        composition_offset: MediaTime::ZERO,
        keyframe: info.keyframe,
        parameter_sets: Bytes::new(),
        data: data.slice(info.range),
    };
    Ok(stored.map(sample).collect())
}
