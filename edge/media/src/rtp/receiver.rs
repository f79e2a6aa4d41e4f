//! Writes one track of one connection into a stream.
//!
//! A timeline removes the jumps in its timestamps, and its packets are assembled into frames. A splicer holds those back
//! until it knows how they continue the stream. From then on, a [`Link`] gives them the stream's numbers and timestamps.

use super::{Packet, Packets, Pushed, Stream, packets::Assembly};
use crate::{
    Frame, MediaTime, Timeline, TrackKind, Transport,
    format::rtp::h264_slice_data,
    splice::{CommonFrame, Mapping, Playout, Repetition, Splice, Splicer},
    time::ms,
    timeline::STEP_MIN,
};
use std::time::Duration;

/// A stream's first sequence number, above any at which a viewer starts.
pub(super) const FIRST_SEQUENCE: u64 = 1 << 16;
/// How far SRS can move its sequence numbers back when its publisher changes.
const NODE_REWIND_MAX: u64 = 128;
/// SRS's audio bridge starts a publish with wrong timestamps, and corrects them within a few packets if they are off by a second.
const BRIDGE_STARTUP_PACKETS: u64 = 10;
const BRIDGE_CORRECTION: MediaTime = ms(900);
/// How far the timestamp of a retransmission can be from that of the newest packet. One from before a jump must not bring that jump back.
const REORDER_MAX: MediaTime = ms(15_000);
const B_FRAME_DELAY_MAX: MediaTime = ms(1_000);
/// A longer silence is a pause of the source, not jitter.
const PAUSE: Duration = Duration::from_millis(300);

/// What a [`Receiver`] did.
#[derive(Debug, Default)]
pub struct Output {
    /// The frames that it pushed to the stream, and the results.
    pub frames: Vec<(Frame<Packets>, Pushed)>,
    /// The number of packets that it dropped because of a change of source.
    pub discarded: u64,
}

#[derive(Debug)]
enum ReceiverState {
    Splicing(Box<Splicer<Packets>>),
    Spliced(Link),
}

impl ReceiverState {
    fn splicing(repetition: Repetition) -> Self {
        Self::Splicing(Box::new(Splicer::new(Playout::RealTime, repetition)))
    }
}

/// How the source's packets become the stream's.
#[derive(Debug)]
struct Link {
    generation: u64,
    mapping: Mapping,
    sequence_offset: i64,
    /// The source's packets before this one are not part of the stream.
    first: u64,
}

impl Link {
    /// Takes the track over from any other receiver. The source's packet `first` follows the stream's last.
    fn append(stream: &mut Stream, track: TrackKind, first: u64, mapping: Mapping) -> Self {
        stream.generations[track] += 1;
        let sequence_offset = stream.next_sequence(track).wrapping_sub(first).cast_signed();
        Self { generation: stream.generations[track], mapping, sequence_offset, first }
    }

    fn sequence(&self, source: u64) -> Option<u64> {
        if source < self.first {
            return None;
        }
        source.checked_add_signed(self.sequence_offset)
    }
}

/// The source's packets since it last started or restarted.
#[derive(Debug, Clone, Copy)]
struct Run {
    ssrc: u32,
    first: u64,
    highest: u64,
    /// When the highest arrived, and whether it completed a frame.
    arrival: Duration,
    ends_frame: bool,
}

#[derive(Debug)]
pub struct Receiver {
    track: TrackKind,
    from_node: bool,
    run: Option<Run>,
    timeline: Timeline,
    assembly: Option<Assembly>,
    state: ReceiverState,
}

impl Receiver {
    /// For a pull. Several can serve one stream, and the last that starts to deliver replaces the others.
    pub fn from_node(track: TrackKind) -> Self {
        let state = ReceiverState::splicing(Repetition::Possible);
        Self { track, from_node: true, run: None, timeline: Timeline::new(Transport::Rtp), assembly: None, state }
    }

    /// For the only source of a stream. A new SSRC, such as another simulcast layer, continues at once.
    pub fn from_publisher(track: TrackKind) -> Self {
        Self { from_node: false, ..Self::from_node(track) }
    }

    pub fn push(&mut self, now: Duration, ssrc: u32, packet: &Packet<'_>, stream: &mut Stream, out: &mut Output) {
        if self.is_replaced(stream) {
            out.discarded += 1;
            return;
        }
        if self.run.is_some_and(|run| run.ssrc != ssrc) {
            self.restart(now, stream, out);
        }
        if self.run.is_none() && !self.from_node {
            let link = Link::append(stream, self.track, packet.sequence, Mapping::default());
            self.state = ReceiverState::Spliced(link);
        }
        let time = self.map_timestamp(now, packet);
        if self.run.is_none_or(|run| packet.sequence > run.highest) {
            let first = self.run.map_or(packet.sequence, |run| run.first);
            let ends_frame = self.ends_frame(packet);
            self.run = Some(Run { ssrc, first, highest: packet.sequence, arrival: now, ends_frame });
        }
        self.flush_if(now, stream, out, |assembly| !assembly.continues_with(packet.sequence, time));
        let assembly = self.assembly.get_or_insert_with(|| Assembly::new(now, self.track, packet.sequence, time));
        assembly.push(now, packet);
        self.flush_if(now, stream, out, Assembly::is_complete);
    }

    /// For a packet that goes to a transcoder. It sets the track's clock until the first frame comes back.
    ///
    /// That frame is late by the transcoder's start. A clock set by its arrival would shift the video against the audio.
    pub fn await_conversion(&self, now: Duration, packet: &Packet<'_>, stream: &mut Stream) {
        if self.run.is_none() && !packet.payload.is_empty() {
            let time = MediaTime::from_ticks(packet.timestamp.into(), self.track.clock_rate());
            stream.clocks[self.track].arrive(now, time);
        }
    }

    /// For a source whose frames come from a transcoder. They are packetized here.
    pub fn push_frame(&mut self, now: Duration, timestamp: u32, frame: &Frame, stream: &mut Stream, out: &mut Output) {
        let packets = Packets::from_h264(frame.h264_units(), None);
        let first = self.run.map_or(0, |run| run.highest + 1);
        for (sequence, payload) in (first..).zip(packets.payloads()) {
            let marker = sequence + 1 == first + packets.count();
            let keyframe = frame.keyframe && sequence == first;
            let packet = Packet { sequence, timestamp, marker, keyframe, payload, padding: 0 };
            self.push(now, 0, &packet, stream, out);
        }
    }

    /// Handles timeouts. Call it every few tens of milliseconds, and after [`Stream::offer_cached_gop`].
    pub fn poll(&mut self, now: Duration, stream: &mut Stream, out: &mut Output) {
        self.flush_if(now, stream, out, |assembly| assembly.is_overdue(now));
        self.splice(now, stream, out);
    }

    /// Whether a packet with a used sequence number starts a new publish, and is not a duplicate.
    ///
    /// When an encoder reconnects, SRS repeats its last sequence number, or goes back by up to 128. That packet holds the new parameter sets.
    pub fn is_restart(&self, now: Duration, packet: &Packet<'_>, stream: &Stream) -> bool {
        let Some(run) = self.run else { return false };
        if !self.from_node || self.is_replaced(stream) {
            return false;
        }
        let known = self.known_payload(packet.sequence, stream);
        if run.highest.saturating_sub(packet.sequence) > NODE_REWIND_MAX {
            return false;
        }
        if known.is_some_and(|known| known != packet.payload) {
            return true;
        }
        let can_start = packet.keyframe || self.track == TrackKind::Audio;
        can_start && now.saturating_sub(run.arrival) >= PAUSE
    }

    /// The payload that the source has already sent under this number.
    fn known_payload<'a>(&'a self, sequence: u64, stream: &'a Stream) -> Option<&'a [u8]> {
        match &self.state {
            ReceiverState::Splicing(splicer) => splicer.held().find_map(|frame| frame.payload.payload(sequence)),
            ReceiverState::Spliced(link) => {
                let packet = stream.packet(self.track, link.sequence(sequence)?)?;
                Some(packet.payload)
            }
        }
    }

    /// The sequence numbers and timestamps of the following packets are unrelated to the earlier ones.
    pub fn restart(&mut self, now: Duration, stream: &mut Stream, out: &mut Output) {
        self.flush_if(now, stream, out, |_| true);
        self.run = None;
        self.state = ReceiverState::splicing(Repetition::Impossible);
    }

    /// Applies a sender report of the source.
    pub fn report(&self, ntp: u64, timestamp: u32, stream: &mut Stream) {
        if let ReceiverState::Spliced(link) = &self.state
            && !self.is_replaced(stream)
        {
            let timestamp = MediaTime::from_ticks(timestamp.into(), self.track.clock_rate());
            let time = self.timeline.peek(self.track, timestamp);
            stream.clocks[self.track].report(ntp, link.mapping.apply(time));
        }
    }

    fn is_replaced(&self, stream: &Stream) -> bool {
        match &self.state {
            ReceiverState::Spliced(link) => link.generation != stream.generations[self.track],
            ReceiverState::Splicing(_) => false,
        }
    }

    fn ends_frame(&self, packet: &Packet<'_>) -> bool {
        match self.track {
            TrackKind::Audio | TrackKind::Data => !packet.payload.is_empty(),
            // Some packetizers set the marker on parameter sets too.
            TrackKind::Video => packet.marker && h264_slice_data(packet.payload).next().is_some(),
        }
    }

    fn map_timestamp(&mut self, now: Duration, packet: &Packet<'_>) -> MediaTime {
        let track = self.track;
        let timeline = &mut self.timeline;
        let timestamp = MediaTime::from_ticks(packet.timestamp.into(), track.clock_rate());
        let Some(run) = self.run else { return timeline.resume(now, track, timestamp) };
        let Some(position) = timeline.position(track) else {
            return timeline.resume(now, track, timestamp);
        };
        // The timestamp of padding means nothing, and must not look like a jump.
        if packet.payload.is_empty() {
            return position;
        }
        let time = timeline.peek(track, timestamp);
        let elapsed = now.saturating_sub(run.arrival);
        if packet.sequence <= run.highest {
            if (time - position).abs() > REORDER_MAX {
                return position;
            }
            return time.min(position + B_FRAME_DELAY_MAX);
        }
        let starts_next_frame = run.ends_frame && packet.sequence == run.highest + 1;
        // SRS turns a jump or pause of more than 3 s into a step of zero, and receivers discard a frame whose timestamp they have seen.
        if self.from_node && starts_next_frame && time == position {
            let step = if elapsed >= PAUSE { elapsed.into() } else { STEP_MIN };
            return timeline.advance(now, track, timestamp, step);
        }
        let bridge_starts = track == TrackKind::Audio && run.highest - run.first < BRIDGE_STARTUP_PACKETS;
        if bridge_starts && time - position > BRIDGE_CORRECTION + elapsed.into() {
            return timeline.resume(now, track, timestamp);
        }
        timeline.map(now, track, timestamp)
    }

    fn flush_if(&mut self, now: Duration, stream: &mut Stream, out: &mut Output, due: impl FnOnce(&Assembly) -> bool) {
        let Some(assembly) = self.assembly.take_if(|assembly| due(assembly)) else { return };
        let frame = assembly.finish();
        match &mut self.state {
            ReceiverState::Spliced(link) => write(link, frame, stream, out),
            ReceiverState::Splicing(splicer) => {
                splicer.push(now, frame);
                self.splice(now, stream, out);
            }
        }
    }

    fn splice(&mut self, now: Duration, stream: &mut Stream, out: &mut Output) {
        let ReceiverState::Splicing(splicer) = &mut self.state else { return };
        let track = self.track;
        let live = stream.clocks[track].live(now);
        let mut splice = splicer.poll(now, &stream.buffer, live);
        let discarded = splicer.take_discarded();
        if live.is_some() {
            out.discarded += discarded.iter().map(|frame| frame.payload.count()).sum::<u64>();
        } else if splice.is_none() && track == TrackKind::Video {
            splice = start_with_cached_gop(splicer, stream, out);
        }
        let Some(Splice { mapping, common, frames }) = splice else { return };
        let first = frames.first().map_or(0, |frame| frame.payload.first);
        let mut link = Link::append(stream, track, first, mapping);
        if let Some(CommonFrame { known, new }) = common {
            // Nodes packetize alike, so the new one also completes the frames that the old one delivered in part.
            let known_start = known.payload.content_start();
            let new_start = new.payload.content_start();
            link.sequence_offset = known_start.wrapping_sub(new_start).cast_signed();
        }
        for frame in frames {
            write(&link, frame, stream, out);
        }
        self.state = ReceiverState::Spliced(link);
    }
}

/// Writes the cached frames that precede the held ones, if the two overlap.
fn start_with_cached_gop(
    splicer: &mut Splicer<Packets>,
    stream: &mut Stream,
    out: &mut Output,
) -> Option<Splice<Packets>> {
    let mut splice = splicer.follow_cached(&stream.cached_gop)?;
    let common = splice.common.take()?.known;
    let cached = std::mem::take(&mut stream.cached_gop);
    for mut frame in cached.into_iter().take_while(|frame| frame.dts < common.dts) {
        frame.payload.first = stream.next_sequence(frame.kind());
        out.frames.push((frame.clone(), stream.push(frame)));
    }
    Some(splice)
}

fn write(link: &Link, mut frame: Frame<Packets>, stream: &mut Stream, out: &mut Output) {
    if link.generation != stream.generations[frame.kind()] {
        out.discarded += frame.payload.count();
        return;
    }
    let Some(first) = link.sequence(frame.payload.first) else {
        out.frames.push((frame, Pushed::Expired));
        return;
    };
    frame.payload.first = first;
    let dts = link.mapping.apply(frame.dts);
    let frame = frame.at(dts);
    out.frames.push((frame.clone(), stream.push(frame)));
}
