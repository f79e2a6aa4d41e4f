//! Reads SCTE-35 sections, and ID3 tags in PES packets.

use super::{Packet, TIMESCALE, TIMESTAMP_RANGE, demuxer::read_pes_header, payload, tables::Sections};
use crate::{
    Demuxed, MediaTime,
    cue::{Cue, CueKind, DATA_LEN_MAX, scte35::Splice},
};

const ID3_HEADER_LEN: usize = 10;
const ID3_HAS_FOOTER: u8 = 0x10;

/// The state of one PID.
#[derive(Debug, Default)]
pub(super) struct CueReader {
    sections: Sections,
    /// An incomplete ID3 tag, and its time.
    tag: Option<(Vec<u8>, Option<MediaTime>)>,
    previous: Option<Packet>,
}

impl CueReader {
    /// `clock` is the media's latest timestamp, without wraps.
    pub(super) fn push(
        &mut self,
        kind: CueKind,
        packet: &Packet,
        mut clock: Option<MediaTime>,
        out: &mut Vec<Demuxed>,
    ) {
        let data = payload(packet);
        let unit_start = packet[1] & 0x40 != 0;
        if kind == CueKind::Scte35 {
            let period = MediaTime::from_ticks(TIMESTAMP_RANGE, TIMESCALE);
            return out.extend(self.sections.push(unit_start, data).into_iter().filter_map(|section| {
                let pts = Splice::parse(&section)?.pts.map(|pts| pts.unwrap_near(clock.unwrap_or(pts), period));
                Some(Demuxed::Cue(Cue::new(kind, section), pts))
            }));
        }
        if data.is_empty() || self.previous.as_ref() == Some(packet) {
            return;
        }
        let is_next =
            self.previous.replace(*packet).is_some_and(|previous| packet[3].wrapping_sub(previous[3]) & 0x0f == 1);
        match &mut self.tag {
            _ if unit_start => {
                self.tag = read_pes_header(data, &mut clock).map(|header| {
                    let pts = header.timestamps.map(|at| at.pts);
                    (header.data.to_vec(), pts)
                });
            }
            Some((tag, _)) if is_next => tag.extend_from_slice(data),
            _ => self.tag = None,
        }
        while let Some((tag, pts)) = &mut self.tag
            && let Some(header) = tag.first_chunk()
        {
            // Ingest drops and counts a tag that is too large.
            match id3_len(header).map(|len| len.min(DATA_LEN_MAX + 1)) {
                Some(len) if len > tag.len() => break,
                Some(len) => out.push(Demuxed::Cue(Cue::new(kind, tag.drain(..len).collect::<Vec<_>>()), *pts)),
                None => self.tag = None,
            }
        }
    }
}

fn id3_len(header: &[u8; ID3_HEADER_LEN]) -> Option<usize> {
    let [b'I', b'D', b'3', _, _, flags, size @ ..] = header else { return None };
    let body = size.iter().fold(0, |len, byte| len << 7 | usize::from(byte & 0x7f));
    Some(ID3_HEADER_LEN + body + if flags & ID3_HAS_FOOTER == 0 { 0 } else { ID3_HEADER_LEN })
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        cue::{Scheduler, scte35::Signal},
        format::mpegts::{
            Demuxer,
            writer::{crc32, section, write_timestamp},
        },
        time::ms,
    };
    use std::time::Duration;

    /// One second before timestamps wrap.
    const START: i64 = TIMESTAMP_RANGE - 90_000;

    fn packets(pid: u8, counter: u8, data: &[u8]) -> Vec<u8> {
        let packet = |(index, data): (u8, &[u8])| {
            let header = [0x47, if index == 0 { 0x40 } else { 0 }, pid, 0x10 | ((counter + index) % 16)];
            [&header, data, &[0xff; 184][data.len()..]].concat()
        };
        (0..).zip(data.chunks(184)).flat_map(packet).collect()
    }

    fn pes(millis: i64, data: &[u8]) -> Vec<u8> {
        let mut pts = [0x20; 5];
        write_timestamp(&mut pts, START + millis * 90);
        [&[0, 0, 1, 0xbd, 0, 0, 0x80, 0x80, 5][..], &pts, data].concat()
    }

    /// Its `pts_adjustment` is [`START`].
    fn marker(command: &[u8]) -> Vec<u8> {
        let header = [0xfc, 0x30, u8::try_from(command.len() + 14).unwrap(), 0];
        let section = [&header[..], &START.to_be_bytes()[3..], &[0, 0xff, 0xff, 0xff], command].concat();
        [&section[..], &crc32(&section).to_be_bytes()].concat()
    }

    #[test]
    fn markers_and_tags_go_with_their_frames_across_a_wrap() {
        let time = |millis: u32| [&[0xfe][..], &(millis * 90).to_be_bytes()].concat();
        let insert = |id| marker(&[&[5, 0, 0, 0, id, 0x7f, 0xef][..], &time(1_200), &time(30_000), &[0; 6]].concat());
        let signal = marker(&[&[6][..], &time(1_600), b"\0\x11\x02\x0fCUEI\0\0\0\x09\x7f\xbf\0\0\x35\0\0"].concat());
        let cancel = marker(&[5, 0, 0, 0, 2, 0xff, 0, 0]);
        let heartbeat = marker(&[0, 0, 0]);
        let tag = [&b"ID3\x04\0\0\0\0\x02\0"[..], &[7; 256]].concat();
        let read = |section| Splice::parse(section).map(|it| (it.event_id, it.signal, it.duration));
        let out = insert(1);
        assert_eq!(read(&out), Some((Some(1), Signal::Out, Some(ms(30_000)))));
        assert_eq!(read(&signal), Some((Some(9), Signal::In, None)));

        let pmt = [0xe0, 33, 0xf0, 0, 0x1b, 0xe0, 33, 0xf0, 0, 0x86, 0xe0, 34, 0xf0, 0, 0x15, 0xe0, 35, 0xf0, 0];
        let mut stream =
            [packets(0, 0, &section(0, 0, &[0, 1, 0xe0, 32])), packets(32, 0, &section(2, 0, &pmt))].concat();
        let mut damaged = insert(3);
        damaged[17] = 4;
        let mut sections =
            [signal.clone(), insert(1), insert(2), insert(1), heartbeat, damaged, cancel.clone()].into_iter();
        stream.extend(packets(35, 0, &pes(400, &tag)));
        for index in 0..50 {
            stream.extend(packets(33, index, &pes(i64::from(index) * 40, &[0, 0, 1, 0x41, 0x80, 1])));
            stream.extend(
                sections.next().into_iter().flat_map(|section| packets(34, index, &[&[0], &section[..]].concat())),
            );
        }
        let mut items = Vec::new();
        let mut scheduler = Scheduler::default();
        let mut cues = Vec::new();
        Demuxer::new(Default::default()).push(Duration::ZERO, &stream, &mut items);
        for item in items {
            if let Demuxed::Cue(cue, pts) = item {
                assert!(scheduler.push(cue, pts));
            } else if let Some(sent) = item.frame() {
                let frame = sent.clone().at(sent.dts - MediaTime::from_ticks(START, TIMESCALE));
                scheduler.place(&frame, sent.pts);
                cues.extend(
                    std::iter::from_fn(|| scheduler.pop(&frame, || None))
                        .map(|(cue, pts)| (pts.millis(), cue.data.to_vec())),
                );
            }
        }
        assert_eq!(cues, [(240, cancel), (400, tag), (1_200, out), (1_600, signal)]);
    }
}
