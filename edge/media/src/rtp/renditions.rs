//! Buffers the renditions of a stream's video as RTP, beside the original, which is in the stream's main [`Stream`].
//!
//! It measures the bitrate of each. Those that have video now are the [`Choice`]s between which a viewer can switch.

use super::{Packet, Packets, Stream, receiver::FIRST_SEQUENCE};
use crate::{Frame, MediaTime, Share, TrackId, TrackKind, select::Choice, time::ms, timeline::STEP_MIN};
use proto::api::Rendition;
use std::time::Duration;

/// A rendition has paused if another one has had video for this much longer.
const PAUSE_TIMEOUT: Duration = Duration::from_secs(1);
/// A converted source is awaited for this long after it was last announced.
const CONVERSION_TIMEOUT: Duration = Duration::from_secs(2);
/// Rates are averaged over one to two of these, which is longer than a usual GOP.
const RATE_INTERVAL: Duration = Duration::from_secs(3);
/// A timestamp that differs this much from the frame's arrival belongs to a new clock.
const JUMP_MIN: MediaTime = ms(500);
/// RTP, SRTP and UDP headers, which the link carries too.
pub(super) const PACKET_OVERHEAD: usize = 64;

/// Packetizes one rendition. Its sequence numbers and timestamps continue across restarts of whatever makes the frames.
#[derive(Debug, Default)]
pub struct Packetizer {
    packets: u64,
    previous: Option<PreviousFrame>,
}

#[derive(Debug, Clone, Copy)]
struct PreviousFrame {
    /// The timestamp that it came with.
    pts: MediaTime,
    /// The timestamp that it was given.
    mapped: MediaTime,
    arrival: Duration,
}

impl Packetizer {
    /// `arrival` is when the same frame of the original arrived, so that receivers delay audio to match.
    pub fn push(&mut self, arrival: Duration, frame: &Frame) -> Option<Frame<Packets>> {
        let mut payload = Packets::from_h264(frame.h264_units(), Some(arrival));
        if payload.count() == 0 || (self.previous.is_none() && !frame.keyframe) {
            return None;
        }
        let time = match self.previous {
            Some(previous) => {
                let step = frame.pts - previous.pts;
                let elapsed = MediaTime::from(arrival) - MediaTime::from(previous.arrival);
                let is_same_clock = (step - elapsed).abs() < JUMP_MIN && step > MediaTime::ZERO;
                previous.mapped + if is_same_clock { step } else { elapsed.max(STEP_MIN) }
            }
            None => MediaTime::from(arrival),
        };
        self.previous = Some(PreviousFrame { pts: frame.pts, mapped: time, arrival });
        payload.first = FIRST_SEQUENCE + self.packets;
        self.packets += payload.count();
        Some(Frame { track: TrackId::VIDEO, dts: time, pts: time, keyframe: frame.keyframe, payload })
    }
}

#[derive(Debug, Clone, Copy)]
struct Interval {
    start: Duration,
    bytes: u64,
}

/// Measures the bitrate of one rendition.
#[derive(Debug, Default)]
struct Meter {
    /// The previous and the current interval.
    intervals: Option<[Interval; 2]>,
    newest: Duration,
}

impl Meter {
    fn add(&mut self, now: Duration, frame: &Frame<Packets>) {
        if now.saturating_sub(self.newest) > RATE_INTERVAL {
            self.intervals = None;
        }
        let empty = Interval { start: now, bytes: 0 };
        let [previous, current] = self.intervals.get_or_insert([empty; 2]);
        if now.saturating_sub(current.start) >= RATE_INTERVAL {
            *previous = std::mem::replace(current, empty);
        }
        current.bytes += frame.payload.bytes() as u64 + frame.payload.count() * PACKET_OVERHEAD as u64;
        self.newest = now;
    }

    /// Bytes per second, unless it has had no frame since `since`.
    fn rate(&self, since: Duration) -> Option<u64> {
        if self.newest < since {
            return None;
        }
        let [previous, current] = self.intervals?;
        let millis = self.newest.saturating_sub(previous.start).max(Duration::from_secs(1)).as_millis();
        u64::try_from(u128::from(previous.bytes + current.bytes) * 1_000 / millis).ok()
    }
}

#[derive(Debug)]
struct Layer {
    name: Rendition,
    stream: Stream,
    meter: Meter,
}

#[derive(Debug, Default)]
pub struct Renditions {
    /// Largest first. None is ever removed, so its sequence numbers keep their meaning.
    layers: Vec<Layer>,
    original: Meter,
    converting_until: Duration,
    choices: Vec<Choice>,
}

impl Renditions {
    /// Takes a frame from a [`Packetizer`]. `share` is called for the first one of a rendition.
    pub fn push(&mut self, now: Duration, name: Rendition, frame: Frame<Packets>, share: impl FnOnce() -> Share) {
        let index = self.layers.binary_search_by_key(&name, |layer| layer.name).unwrap_or_else(|index| {
            self.layers.insert(index, Layer { name, stream: Stream::new(share()), meter: Meter::default() });
            index
        });
        if let Some(layer) = self.layers.get_mut(index) {
            layer.meter.add(now, &frame);
            layer.stream.push(frame);
        }
        self.update_choices(now);
    }

    /// Counts a video frame of the original.
    pub fn measure_original(&mut self, now: Duration, frame: &Frame<Packets>) {
        self.original.add(now, frame);
        self.update_choices(now);
    }

    pub fn set_converting(&mut self, now: Duration, converting: bool) {
        self.converting_until = if converting { now + CONVERSION_TIMEOUT } else { now };
        self.update_choices(now);
    }

    pub fn is_converting(&self, now: Duration) -> bool {
        now < self.converting_until
    }

    fn update_choices(&mut self, now: Duration) {
        let newest = self.layers.iter().map(|layer| layer.meter.newest).fold(self.original.newest, Duration::max);
        let since = newest.saturating_sub(PAUSE_TIMEOUT);
        let choice = |layer: &Layer| Some(Choice { name: layer.name, original: false, rate: layer.meter.rate(since)? });
        self.choices.clear();
        self.choices.extend(self.layers.iter().filter_map(choice));
        if !self.is_converting(now)
            && self.choices.first().is_none_or(|top| top.name != Rendition::Source)
            && let Some(rate) = self.original.rate(since)
        {
            self.choices.insert(0, Choice { name: Rendition::Source, original: true, rate });
        }
    }

    pub fn choices(&self) -> &[Choice] {
        &self.choices
    }

    /// The buffered frames of all renditions.
    pub fn frames(&self) -> impl Iterator<Item = (Rendition, &Frame<Packets>)> {
        self.layers.iter().flat_map(|layer| layer.stream.buffer().frames_from(0).map(|frame| (layer.name, frame)))
    }

    pub fn evict(&mut self) {
        self.layers.iter_mut().for_each(|layer| layer.stream.evict());
    }
}

/// All the video that a viewer can be sent.
#[derive(Debug, Clone, Copy)]
pub struct Video<'a> {
    pub original: &'a Stream,
    pub renditions: &'a Renditions,
}

impl<'a> Video<'a> {
    /// `None` stands for the original.
    #[inline]
    pub(super) fn stream(self, name: Option<Rendition>) -> Option<&'a Stream> {
        let Some(name) = name else { return Some(self.original) };
        self.renditions.layers.iter().find(|layer| layer.name == name).map(|layer| &layer.stream)
    }

    pub(super) fn packet(self, name: Option<Rendition>, sequence: u64) -> Option<Packet<'a>> {
        self.stream(name)?.packet(TrackKind::Video, sequence)
    }
}
