//! Numbers the audio packets that all WebRTC viewers of a stream get.
//!
//! GSO allows one shorter packet after those of a video frame. For a large audience, the Opus frames that have waited for it are therefore joined
//! into one packet (RFC 6716, section 3.2.5). A number is given once, and always stands for the same bytes.

use super::{Packet, Stream};
use crate::{TrackKind::Audio, opus::frame_ticks};
use std::{collections::VecDeque, ops::Range};

/// 60 ms at 48 kHz.
const JOINED_TICKS_MAX: u32 = 2_880;
/// The frames of a joined packet. With its header it is no longer than a fragment of video.
const JOINED_LEN_MAX: usize = 1_150;

/// Whether Opus frames that are waiting together share a packet.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum AudioPacking {
    Separate,
    Joined,
}

/// One packet as viewers get it.
#[derive(Debug)]
struct Entry {
    /// The stream's packets in it.
    sources: Range<u64>,
    /// The payload, if those are several.
    joined: Option<Box<[u8]>>,
}

#[derive(Debug, Default)]
pub struct ViewerAudio {
    /// The number of the first entry.
    first: u64,
    entries: VecDeque<Entry>,
    /// The stream's number of the next packet to take.
    next: u64,
}

impl ViewerAudio {
    /// Takes the stream's new packets. A missing one gets a number of its own, under which it is sent if it arrives late.
    pub fn update(&mut self, stream: &Stream, packing: AudioPacking) {
        let buffered = stream.sequences(Audio);
        if self.next == 0 {
            self.first = buffered.start;
        }
        while self.entries.pop_front_if(|oldest| oldest.sources.start < buffered.start).is_some() {
            self.first += 1;
        }
        self.next = self.next.max(buffered.start);
        while self.next < buffered.end {
            let waiting = (self.next..buffered.end).map_while(|number| stream.packet(Audio, number));
            let joined = match packing {
                AudioPacking::Joined => join(waiting),
                AudioPacking::Separate => None,
            };
            let entry = match joined {
                Some((count, payload)) => Entry { sources: self.next..self.next + count, joined: Some(payload) },
                None => Entry { sources: self.next..self.next + 1, joined: None },
            };
            self.next = entry.sources.end;
            self.entries.push_back(entry);
        }
    }

    #[inline]
    pub fn sequences(&self) -> Range<u64> {
        self.first..self.first + self.entries.len() as u64
    }

    #[inline]
    pub fn packet<'a>(&'a self, stream: &'a Stream, sequence: u64) -> Option<Packet<'a>> {
        let Entry { sources, joined } = self.entries.get(usize::try_from(sequence.checked_sub(self.first)?).ok()?)?;
        let packet = stream.packet(Audio, sources.start)?;
        Some(Packet { sequence, payload: joined.as_deref().unwrap_or(packet.payload), ..packet })
    }

    /// The number of the packet that has this one of the stream.
    pub fn sequence_of(&self, source: u64) -> Option<u64> {
        let index = self.entries.partition_point(|entry| entry.sources.end <= source);
        let entry = self.entries.get(index)?;
        entry.sources.contains(&source).then(|| self.first + index as u64)
    }
}

/// Joins the leading packets that have one frame each, of the same mode and without a gap. Returns how many, if those are several.
fn join<'a>(packets: impl Iterator<Item = Packet<'a>>) -> Option<(u64, Box<[u8]>)> {
    let mut packets = packets.peekable();
    let first = packets.peek()?;
    // The first byte of an Opus packet, its table of contents, gives its mode and how many frames it has.
    let toc = *first.payload.first()?;
    let start = first.timestamp;
    let mut ticks = 0;
    let mut len = 0;
    let frame = |packet: Packet<'a>| {
        let frame = packet.payload.strip_prefix(&[toc]).filter(|frame| !frame.is_empty())?;
        let follows = packet.timestamp == start.wrapping_add(ticks);
        ticks += frame_ticks(toc);
        len += frame.len();
        (follows && ticks <= JOINED_TICKS_MAX && len <= JOINED_LEN_MAX).then_some(frame)
    };
    let frames: Vec<_> = packets.map_while(frame).collect();
    let (_, leading) = frames.split_last()?;
    let has_one_frame_each = toc & 3 == 0;
    if !has_one_frame_each || leading.is_empty() {
        return None;
    }
    // Code 3 with variable lengths, of which the last is implied.
    let mut joined = vec![toc | 3, 0x80 | u8::try_from(frames.len()).ok()?];
    for len in leading.iter().map(|frame| frame.len()) {
        let first = len.min(252 + len % 4);
        joined.push(u8::try_from(first).ok()?);
        if len >= 252
            && let Ok(second) = u8::try_from((len - first) / 4)
        {
            joined.push(second);
        }
    }
    joined.extend(frames.concat());
    Some((frames.len() as u64, joined.into()))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Budget,
        rtp::{Output, Receiver},
    };
    use std::time::Duration;

    /// 20 ms of fullband CELT in stereo.
    const TOC: u8 = 31 << 3 | 4;

    fn packet(sequence: u64, payload: &[u8]) -> Packet<'_> {
        let timestamp = u32::try_from(sequence).unwrap() * 960;
        Packet { sequence, timestamp, marker: false, keyframe: false, payload, padding: 0 }
    }

    #[test]
    fn frames_are_joined_with_their_lengths() {
        for (len, coded) in [(1, &[1][..]), (251, &[251]), (252, &[252, 0]), (255, &[255, 0]), (701, &[253, 112])] {
            let first = [vec![TOC], vec![7; len]].concat();
            let (count, joined) = join([packet(0, &first), packet(1, &[TOC, 8, 9])].into_iter()).unwrap();
            assert_eq!((count, &*joined), (2, &*[&[TOC | 3, 0x82], coded, &first[1..], &[8, 9]].concat()));
            assert!(proto::wire::rtp::is_opus(&joined));
        }
    }

    #[test]
    fn joining_stops_at_a_gap_another_mode_and_the_limits() {
        let count = |packets: &[Packet<'_>]| join(packets.iter().copied()).map(|(count, _)| count);
        let frame = &[TOC, 1][..];
        let long = &[TOC; 700][..];
        assert_eq!(count(&[0, 1, 2, 3].map(|number| packet(number, frame))), Some(3));
        assert_eq!(count(&[0, 1, 3].map(|number| packet(number, frame))), Some(2));
        for second in [&[TOC & !4, 1][..], &[TOC], &[]] {
            assert_eq!(count(&[packet(0, frame), packet(1, second)]), None);
        }
        assert_eq!(count(&[packet(0, long), packet(1, long)]), None);
        assert_eq!(count(&[0, 1].map(|number| packet(number, &[TOC | 1, 1, 2]))), None);
    }

    #[test]
    fn a_late_packet_keeps_its_number_between_joined_ones() {
        let mut stream = Stream::new(Budget::new(1 << 20).share(1 << 20));
        let mut receiver = Receiver::from_publisher(Audio);
        let mut receive = |stream: &mut Stream, numbers: &[u8]| {
            for number in numbers {
                let now = Duration::from_millis(100);
                let payload = [TOC, *number];
                receiver.push(now, 1, &packet((*number).into(), &payload), stream, &mut Output::default());
            }
        };
        let payloads = |audio: &ViewerAudio, stream: &Stream| -> Vec<_> {
            audio.sequences().map(|number| audio.packet(stream, number).map(|packet| packet.payload.to_vec())).collect()
        };
        let mut audio = ViewerAudio::default();
        let joined = |a, b| Some(vec![TOC | 3, 0x82, 1, a, b]);
        receive(&mut stream, &[1, 2, 4, 5]);
        audio.update(&stream, AudioPacking::Joined);
        assert_eq!(payloads(&audio, &stream), [joined(1, 2), None, joined(4, 5)]);
        receive(&mut stream, &[3, 6, 7]);
        audio.update(&stream, AudioPacking::Separate);
        let single = |number| Some(vec![TOC, number]);
        assert_eq!(payloads(&audio, &stream), [joined(1, 2), single(3), joined(4, 5), single(6), single(7)]);
        assert_eq!(audio.sequence_of(stream.sequences(Audio).start + 2), Some(audio.sequences().start + 1));
    }
}
