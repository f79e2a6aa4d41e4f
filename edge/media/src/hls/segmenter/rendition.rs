//! Packages a rendition in step with its parent.
//!
//! Each part of the parent is written again with the same audio, times and numbers, and the rendition's video. Players can therefore switch anywhere.

use super::{
    Segmenter,
    shifts::{Placed, TOLERANCE},
    video,
};
use crate::{
    Frame, MediaTime, PerTrack,
    format::cmaf::{self, Format, Init, Sample},
    hls::{
        Event, Window,
        event::{Header, Part},
        window::Entry,
    },
    time::ms,
    timeline::STEP_MIN,
};
use proto::api::Rendition;
use std::{collections::VecDeque, sync::Arc};

/// A frame whose decode time moves further than this stands in for missing ones. The leading frames of an open GOP
/// last less than this.
const MOVE_MAX: MediaTime = ms(500);
const QUEUE_FRAMES_MAX: usize = 1_024;

#[derive(Debug)]
pub(crate) struct RenditionSegmenter {
    name: Rendition,
    run: u32,
    /// It is transcoded, so its frames differ from those of any previous packager.
    is_derived: bool,
    reader: video::VideoSampler,
    /// Frames with the source's timestamps.
    queue: VecDeque<Sample>,
    /// The interval between the newest frames of the encoder's own track, which may have a lower frame rate than the main video.
    interval: MediaTime,
    reordering: Option<Reordering>,
    /// The number of the parent's next part, once the rendition has started.
    next_part: Option<u64>,
    section: Option<Section>,
}

/// The newest format, and the least composition offset of its keyframes.
#[derive(Debug)]
struct Reordering {
    format: Arc<Format>,
    delay: MediaTime,
}

/// The initialization section in use.
#[derive(Debug)]
struct Section {
    number: u64,
    init: Arc<Init>,
    video: Arc<Format>,
}

impl RenditionSegmenter {
    /// [`Rendition::Source`] names the H.264 copy. `run` must be random.
    pub(crate) fn new(name: Rendition, run: u32) -> Self {
        Self {
            name,
            run,
            is_derived: false,
            reader: video::VideoSampler::default(),
            queue: VecDeque::new(),
            interval: MediaTime::ZERO,
            reordering: None,
            next_part: None,
            section: None,
        }
    }

    /// Takes a frame that has the presentation time of the same image in the main video.
    pub(crate) fn push(&mut self, frame: &Frame) {
        self.is_derived = frame.format().is_none_or(|track| track.derived_from.is_some());
        match self.reader.read(frame) {
            Some(video::Read::Frame(sample)) => self.enqueue(sample),
            Some(video::Read::Slices(slices)) => {
                if let Some(last) = self.queue.back_mut() {
                    last.extend(&slices);
                }
            }
            None => {}
        }
        if self.queue.len() > QUEUE_FRAMES_MAX {
            self.queue.clear();
            self.restart();
        }
    }

    fn enqueue(&mut self, sample: Sample) {
        if sample.keyframe {
            let delay = match &self.reordering {
                Some(known) if known.format == sample.format => known.delay.min(sample.composition_offset),
                Some(_) | None => sample.composition_offset,
            };
            self.reordering = Some(Reordering { format: sample.format.clone(), delay });
        }
        if let Some(previous) = self.queue.back()
            && !self.is_derived
        {
            self.interval = sample.dts - previous.dts;
        }
        self.queue.push_back(sample);
    }

    /// A new run gives new names, and makes windows drop the earlier segments.
    const fn restart(&mut self) {
        self.run = self.run.wrapping_add(1);
        self.next_part = None;
    }

    /// Writes the parts of `window` for which it has the frames. `parent` is the segmenter that fills the window.
    pub(crate) fn write(&mut self, parent: &Segmenter, window: &Window, events: &mut Vec<Event>) {
        while let Some(number) = self.next_part.or_else(|| self.start(parent, window)) {
            let Some(entry) = window.entries().find(|entry| entry.next_part() > number) else { return };
            let Some(index) = entry.parts.iter().position(|part| part.number == number) else {
                self.restart();
                return;
            };
            match self.part(parent, window, entry, index) {
                Ok(Some(event)) => events.push(Event::Rendition { name: self.name, event: Box::new(event) }),
                Ok(None) => return,
                Err(_) => {
                    self.queue.clear();
                    self.restart();
                    return;
                }
            }
            self.next_part = Some(number + 1);
        }
    }

    /// Finds the first segment that the queued frames cover, drops the frames before it, and returns the number of its first part.
    fn start(&mut self, parent: &Segmenter, window: &Window) -> Option<u64> {
        while self.queue.pop_front_if(|sample| !sample.keyframe).is_some() {}
        let own = self.reordering.as_ref()?.delay;
        let first = parent.shifts.place(self.queue.front()?, own)?;
        let mut entries = window.entries().filter(|entry| entry.header.run == parent.output.run).peekable();
        // A parent that has resumed another starts within a GOP, where a transcoder has no keyframe.
        if self.is_derived {
            entries.next_if(|entry| entry.header.run != entry.header.init_run && !entry.segment.independent);
        }
        let (entry, start) = entries.filter(|entry| entry.segment.end() > first.dts).find_map(|entry| {
            let start = first_video_sample(entry)?;
            let is_covered = distance(first, &start) <= TOLERANCE;
            is_covered.then_some((entry, start))
        })?;

        let is_early = |sample: &Sample| match parent.shifts.place(sample, own) {
            Some(placed) => distance(placed, &start) + TOLERANCE < MediaTime::ZERO,
            None => true,
        };
        if self.queue.back().is_none_or(is_early) {
            return None;
        }
        while self.queue.pop_front_if(|sample| is_early(sample)).is_some() {}
        self.section = None;
        self.next_part = entry.parts.first().map(|part| part.number);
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
        let of_parent = cmaf::read(&entry.header.init, &original.data)?;
        let Some(mut video) = self.take(parent, &of_parent.video) else { return Ok(None) };
        let header = if index == 0 { Some(self.header(window, &entry.header, video.first())?) } else { None };
        let Section { init, video: format, .. } = self.section.as_ref().ok_or(cmaf::Error::Invalid("no tracks"))?;
        for (position, sample) in video.iter_mut().enumerate() {
            // A copy that cannot keep up becomes smaller. It cannot have a discontinuity of its own, so only its parameter sets say so.
            let has_valid_size = sample.format.dimensions == format.dimensions || self.name == Rendition::Source;
            if sample.format.codec != format.codec || !has_valid_size {
                return Err(cmaf::Error::Invalid("the format changed within a segment"));
            }
            if !sample.keyframe && index + position > 0 {
                sample.parameter_sets.clear();
            }
        }
        let independent = video.first().is_some_and(|sample| sample.keyframe);
        let embedded = cmaf::copy_embedded(&original.data)?;
        let samples = PerTrack { audio: of_parent.audio, video };
        let fragment = cmaf::fragment(init, original.number, &samples, &embedded)?;
        let data = cmaf::with_cues(&cmaf::cues(&original.data), fragment)?;
        let part = Part { independent, data, ..original.clone() };

        let is_open = window.open.as_ref().is_some_and(|open| open.header.sequence == entry.header.sequence);
        let last = !is_open && index + 1 == entry.parts.len();
        Ok(Some(Event::Part { header, part, last }))
    }

    /// The frames that replace `original`. They cover the same time, even if they are fewer.
    fn take(&mut self, parent: &Segmenter, original: &[Sample]) -> Option<Vec<Sample>> {
        let Some(first) = original.first() else { return Some(Vec::new()) };
        let last = original.last().unwrap_or(first);
        let shifts = &parent.shifts;
        let own = self.reordering.as_ref()?.delay;
        let newest = shifts.place(self.queue.back()?, own)?;
        let keyframe = shifts.keyframe_at(last.end());
        // Frames that follow the keyframe of an open GOP in the main video may precede it here.
        let leading = keyframe.map_or(MediaTime::ZERO, |pts| pts - last.end() - newest.reordering);
        let limit = last.dts + leading.max(MediaTime::ZERO);
        let has_ended = parent.tracks.finished && newest.dts + self.interval > limit + TOLERANCE;
        if newest.dts + TOLERANCE < limit && !has_ended {
            return None;
        }

        // With more reordering than the main video, it must be decoded earlier. The extra step covers rounding.
        let early = if own > newest.reordering { own - newest.reordering + STEP_MIN } else { MediaTime::ZERO };
        let mut taken = Vec::<Sample>::new();
        while let Some(sample) = self.queue.front() {
            let Some(placed) = shifts.place(sample, own) else { break };
            let starts_next = sample.keyframe && keyframe.is_some_and(|pts| (placed.pts - pts).abs() <= TOLERANCE);
            let is_beyond = placed.dts > limit + TOLERANCE;
            if starts_next || (is_beyond && !taken.is_empty()) {
                break;
            }
            let wanted = placed.dts - early;
            let dts = match taken.last() {
                Some(previous) => wanted.min(placed.pts).max(previous.dts + STEP_MIN),
                None => first.dts - early,
            };
            // A frame that stands in for missing ones is also presented at their time.
            let is_moved = (wanted - dts).abs() > MOVE_MAX;
            let reference = if is_moved { wanted } else { dts };
            let composition_offset = (placed.pts - reference).max(MediaTime::ZERO);
            taken.push(Sample { dts, composition_offset, ..sample.clone() });
            self.queue.pop_front();
        }
        fit(&mut taken, last.end() - early);
        Some(taken)
    }

    fn header(&mut self, window: &Window, parent: &Header, first: Option<&Sample>) -> Result<Header, cmaf::Error> {
        let section = match self.section.take() {
            Some(known) if known.number == parent.init_number => known,
            known => {
                let format = match first {
                    Some(sample) => Some(sample.format.clone()),
                    None => known.map(|known| known.video),
                };
                Section::new(parent, format)?
            }
        };
        let previous = window.rendition(self.name).and_then(Window::newest).map(|entry| &entry.header);
        let is_parent_resumed = parent.run != parent.init_run;
        let init_run = match previous {
            Some(previous) if is_parent_resumed && section.is_used_by(previous) => previous.init_run,
            Some(_) | None => self.run,
        };
        let init = section.init.clone();
        self.section = Some(section);
        Ok(Header { run: self.run, init_run, init, ..parent.clone() })
    }
}

impl Section {
    /// The parent's section, with another format of the video.
    fn new(parent: &Header, video: Option<Arc<Format>>) -> Result<Self, cmaf::Error> {
        let video = match video {
            Some(video) if parent.init.tracks.video.is_some() => video,
            Some(_) | None => return Err(cmaf::Error::Invalid("no video")),
        };
        let audio = parent.init.tracks.audio.as_ref().map(|track| &track.format);
        let further = parent.init.audio().filter(|(index, _)| *index > 0);
        let init = Init::new(PerTrack { audio, video: Some(&*video) }, further)?;
        Ok(Self { number: parent.init_number, init: Arc::new(init), video })
    }

    fn is_used_by(&self, header: &Header) -> bool {
        header.init_number == self.number && header.init.data == self.init.data
    }
}

fn first_video_sample(entry: &Entry) -> Option<Sample> {
    let part = entry.parts.first()?;
    let samples = cmaf::read(&entry.header.init, &part.data).ok()?;
    samples.video.into_iter().next()
}

/// How much later a rendition's frame is than `start`, the first frame of a segment of the parent.
fn distance(placed: Placed, start: &Sample) -> MediaTime {
    // The keyframe of an open GOP is decoded early, so only its presentation time identifies it.
    if start.keyframe { placed.pts - start.pts() } else { placed.dts - start.dts }
}

/// Sets the durations so that the last frame lasts until `end`. If it is due later, all are decoded at even intervals, and presented as before.
fn fit(samples: &mut [Sample], mut end: MediaTime) {
    if let [first, .., last] = &*samples
        && last.dts + TOLERANCE >= end
    {
        let count = i64::try_from(samples.len()).unwrap_or(i64::MAX);
        let step = ms((end - first.dts).millis() / count).max(STEP_MIN);
        let mut dts = first.dts;
        for sample in samples.iter_mut() {
            let pts = sample.pts();
            sample.dts = dts;
            sample.composition_offset = (pts - dts).max(MediaTime::ZERO);
            dts = dts + step;
        }
    }
    for sample in samples.iter_mut().rev() {
        sample.duration = (end - sample.dts).max(STEP_MIN);
        end = sample.dts;
    }
}
