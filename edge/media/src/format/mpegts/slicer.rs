//! Cuts a transport stream into chunks for a [`Buffer`](crate::Buffer), without changing it. This works for any codec and any number of tracks.
//!
//! A new chunk starts at each packet that marks a keyframe. Such a chunk is an entry point, and carries a copy of the
//! program tables.

use super::{PACKET_LEN, Packet, payload, pid, tables::PMT};
use crate::{Frame, MediaTime, Payload, TrackId, time::ms};
use bytes::Bytes;
use std::{collections::BTreeMap, time::Duration};

/// Without a marked keyframe for this long, readers start anywhere, and their decoders find one.
const KEYFRAME_TIMEOUT: MediaTime = ms(12_000);
const UNMARKED_ENTRY_INTERVAL: MediaTime = ms(500);
/// The limits on remembered tables. A section fills at most six packets.
const TABLES_MAX: usize = 32;
const TABLE_LEN_MAX: usize = 6 * PACKET_LEN;

/// Whole packets.
#[derive(Debug, Clone)]
pub struct Chunk {
    /// The latest program tables, for a reader that starts here. Empty unless this is an entry point.
    pub tables: Bytes,
    pub packets: Bytes,
}

impl Payload for Chunk {
    fn size(&self) -> usize {
        self.tables.len() + self.packets.len()
    }

    fn fingerprint(&self) -> Option<u64> {
        None
    }
}

#[derive(Debug, Default)]
pub struct Slicer {
    tables: BTreeMap<u16, Vec<u8>>,
    /// The PID whose keyframes are entry points, and when it last had one.
    video: Option<(u16, MediaTime)>,
    entry_at: Option<MediaTime>,
}

impl Slicer {
    /// Takes the output of an [`Aligner`](super::Aligner). Chunks get their arrival time as timestamp.
    pub fn push(&mut self, now: Duration, mut packets: Bytes) -> Vec<Frame<Chunk>> {
        if packets.is_empty() {
            return Vec::new();
        }
        let now = MediaTime::from(now);
        self.video.take_if(|(_, keyframe_at)| now - *keyframe_at > KEYFRAME_TIMEOUT);
        let is_due = self.video.is_none() && self.entry_at.is_none_or(|at| now - at >= UNMARKED_ENTRY_INTERVAL);
        // These are the offsets at which chunks start, with the tables for those that are entry points.
        let mut starts = vec![(0, is_due.then(|| self.entry_point(now)))];
        for (index, packet) in packets.as_chunks::<PACKET_LEN>().0.iter().enumerate() {
            self.remember_table(packet);
            if let Some(pid) = keyframe_pid(packet)
                && self.video.is_none_or(|(video, _)| video == pid)
            {
                self.video = Some((pid, now));
                starts.push((index * PACKET_LEN, Some(self.entry_point(now))));
            }
        }
        let mut chunks = Vec::new();
        for (start, tables) in starts.into_iter().rev() {
            let keyframe = tables.is_some();
            let packets = packets.split_off(start);
            if !packets.is_empty() {
                let payload = Chunk { tables: tables.unwrap_or_default(), packets };
                chunks.push(Frame { track: TrackId::VIDEO, dts: now, pts: now, keyframe, payload });
            }
        }
        chunks.reverse();
        chunks
    }

    fn entry_point(&mut self, now: MediaTime) -> Bytes {
        self.entry_at = Some(now);
        self.tables.values().flatten().copied().collect()
    }

    fn remember_table(&mut self, packet: &Packet) {
        let pid = pid(packet[1], packet[2]);
        let data = payload(packet);
        let is_unit_start = packet[1] & 0x40 != 0;
        if is_unit_start {
            let table_id = data.first().and_then(|pointer| data.get(1 + usize::from(*pointer)));
            self.tables.remove(&pid);
            if (pid == 0 || table_id == Some(&PMT)) && self.tables.len() < TABLES_MAX {
                self.tables.insert(pid, Vec::new());
            }
        }
        if let Some(table) = self.tables.get_mut(&pid).filter(|table| table.len() < TABLE_LEN_MAX) {
            table.extend_from_slice(packet);
        }
    }
}

/// The PID of a packet that starts video and has the random access indicator.
fn keyframe_pid(packet: &Packet) -> Option<u16> {
    let is_random_access = packet[3] & 0x20 != 0 && packet[4] > 0 && packet[5] & 0x40 != 0;
    let starts_video = packet[1] & 0x40 != 0 && matches!(payload(packet), [0, 0, 1, 0xe0..=0xef, ..]);
    (is_random_access && starts_video).then(|| pid(packet[1], packet[2]))
}
