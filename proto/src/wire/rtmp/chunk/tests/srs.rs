//! How SRS reads chunks where the specification leaves a choice: it must decode our output to the same messages as our
//! reader.
//!
//! Source: srs 5.0.216, `srs_protocol_rtmp_stack.cpp:782-1230`; read 2026-12-17.

use super::*;
use std::collections::HashMap;

/// Timestamps have 31 bits there.
const STAMP: u32 = 0x7FFF_FFFF;

#[derive(Default, Clone)]
struct Lane {
    known: bool,
    extended: bool,
    stamp: u32,
    delta: u32,
    len: usize,
    kind: u8,
    begun: Option<Vec<u8>>,
}

/// Type, timestamp and payload.
type Read = (u8, u32, Vec<u8>);

/// All whole messages but empty ones, which SRS ignores.
fn messages(mut bytes: &[u8]) -> Result<Vec<Read>, &'static str> {
    let mut lanes = HashMap::<u32, Lane>::new();
    let mut chunk_size = 128;
    let mut all = Vec::new();
    while !bytes.is_empty() {
        let (form, csid) = basic(&mut bytes);
        let lane = lanes.entry(csid).or_default();
        head(lane, form, &mut bytes)?;
        let payload = lane.begun.get_or_insert_default();
        let piece = (lane.len - payload.len()).min(chunk_size).min(bytes.len());
        payload.extend_from_slice(take(&mut bytes, piece));
        if payload.len() == lane.len {
            let payload = lane.begun.take().unwrap();
            if lane.kind == kind::CHUNK_SIZE {
                chunk_size = u32::from_be_bytes(payload[..4].try_into().unwrap()) as usize;
            }
            if !payload.is_empty() {
                all.push((lane.kind, lane.stamp, payload));
            }
        }
    }
    Ok(all)
}

fn take<'a>(bytes: &mut &'a [u8], count: usize) -> &'a [u8] {
    let (taken, rest) = bytes.split_at(count);
    *bytes = rest;
    taken
}

fn be(bytes: &[u8]) -> u32 {
    bytes.iter().fold(0, |sum, byte| sum << 8 | u32::from(*byte))
}

fn basic(bytes: &mut &[u8]) -> (u8, u32) {
    let first = take(bytes, 1)[0];
    let csid = match first & 0x3F {
        0 => 64 + be(take(bytes, 1)),
        1 => 64 + u32::from(u16::from_le_bytes(take(bytes, 2).try_into().unwrap())),
        small => u32::from(small),
    };
    (first >> 6, csid)
}

fn head(lane: &mut Lane, form: u8, bytes: &mut &[u8]) -> Result<(), &'static str> {
    let first = lane.begun.is_none();
    if !lane.known && form > 1 {
        return Err("a fresh chunk stream begins with a shortened header");
    }
    if !first && form == 0 {
        return Err("a new message before the last one ended");
    }
    lane.known = true;
    if form < 3 {
        lane.delta = be(take(bytes, 3));
        lane.extended = lane.delta >= EXTENDED_FROM;
    }
    if !lane.extended && (form < 3 || first) {
        lane.stamp = if form == 0 { lane.delta } else { lane.stamp.wrapping_add(lane.delta) };
    }
    if form < 2 {
        let len = be(take(bytes, 3)) as usize;
        if !first && len != lane.len {
            return Err("the length changed within a message");
        }
        lane.len = len;
        lane.kind = take(bytes, 1)[0];
    }
    if form == 0 {
        take(bytes, 4);
    }
    if lane.extended && bytes.len() >= 4 {
        let stamp = be(&bytes[..4]) & STAMP;
        if first || lane.stamp == 0 || lane.stamp == stamp {
            take(bytes, 4);
            lane.stamp = stamp;
        }
    }
    lane.stamp &= STAMP;
    Ok(())
}

proptest! {
    #[test]
    fn srs_reads_what_was_written(all in super::messages(), size in 128_u32..800) {
        let mut bytes = Vec::new();
        crate::wire::rtmp::message::push_number(kind::CHUNK_SIZE, size, &mut bytes);
        all.iter().for_each(|message| push_message(&message.header, &message.payload, size, &mut bytes));
        let mut read = messages(&bytes).map_err(TestCaseError::fail)?;
        read.retain(|(kind, ..)| *kind != kind::CHUNK_SIZE);
        let written = all.into_iter().filter(|message| !message.payload.is_empty());
        let written: Vec<_> = written.map(|Message { header, payload }| (header.kind, header.timestamp & STAMP, payload)).collect();
        prop_assert_eq!(read, written);
    }
}
