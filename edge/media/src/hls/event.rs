//! Changes to a window, and their encoding between edges.
//!
//! An event is a 32-bit length, a kind and big-endian fields. Decoders skip unknown kinds and trailing fields, so later versions can add both.

use super::{
    Error, PART_SIZE_MAX,
    cue_index::CueIndex,
    variant::{parse_rendition, rendition_label},
};
use crate::{MediaTime, format::cmaf::Init, time::ms};
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use proto::{api::Rendition, stream::Latency};
use std::sync::Arc;

const PART: u8 = 1;
const COMPLETE: u8 = 2;
const END: u8 = 3;
const RESTORE: u8 = 4;
const RENDITION: u8 = 5;
const ANNOUNCE: u8 = 6;
const WITHDRAW: u8 = 7;
const LATENCY: u8 = 8;
const BITRATE: u8 = 9;
const GAPS: u8 = 10;
const COPY_OFFER: u8 = 11;
const CUES: u8 = 12;
const LENGTH_LEN: usize = 4;
const EVENT_LEN_MAX: usize = PART_SIZE_MAX + 128 * 1024;
/// Counters and milliseconds are far below this, so sums of them cannot overflow.
const NUMBER_MAX: u64 = 1 << 43;

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Event {
    /// Appends a part. With a header, it completes the open segment and starts the next. If `last`, it completes its own segment.
    Part { header: Option<Header>, part: Part, last: bool },
    /// Completes the open segment.
    Complete,
    /// Completes the open segment and ends the playlist. Any edge may apply it.
    End,
    /// The state in a snapshot that depends on expired segments.
    Restore { listed_from: u64, keyframe: Bytes, keyframe_ms: u64 },
    /// An event for the window of a rendition. [`Rendition::Source`] is the H.264 copy.
    Rendition { name: Rendition, event: Box<Self> },
    /// How many renditions are being made.
    Announce { renditions: u8 },
    /// For the window of a rendition that was removed from the ladder. Its players get an error at once, and switch to another.
    Withdraw,
    /// The stream's setting, which new players get.
    Latency(Latency),
    /// The bitrate that the encoder has announced.
    Bitrate { kbps: u32 },
    /// Playlists grow by gaps while no media arrives, until they have had this many. Gaps take sequence numbers in playlists only.
    Gaps { total: u64 },
    /// The width and height of the H.264 copy, if a request would start one.
    CopyOffer(Option<(u32, u32)>),
    /// The window's whole cue index. A snapshot has it, because its parts lack the cues of expired segments.
    Cues(CueIndex),
}

/// What is known about a segment when it starts.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Header {
    pub(super) run: u32,
    /// The epoch of the publisher's claim on the stream.
    pub(super) epoch: u64,
    /// The same for the playlist's first segment.
    pub(super) first_epoch: u64,
    pub(super) sequence: u64,
    /// Counts the segment's own discontinuity.
    pub(super) discontinuity_sequence: u64,
    /// The sequence number of the first segment with this initialization section.
    pub(super) init_number: u64,
    /// The run in the name of the initialization section. A segmenter that resumes another keeps it.
    pub(super) init_run: u32,
    pub(super) unix_ms: u64,
    /// The cluster received its start at this time or later. Unlike `unix_ms`, this never runs ahead of the clock.
    pub(super) received_ms: u64,
    /// The date is well after the end of the previous segment, although the media continues it.
    pub(super) date_jumps: bool,
    pub(super) start: MediaTime,
    /// The sequence number and start of its segment in playlists of whole GOPs.
    pub(super) gop: u64,
    pub(super) gop_start: MediaTime,
    /// How many gaps have preceded it in all.
    pub(super) gaps: u64,
    pub(super) init: Arc<Init>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Part {
    pub(super) number: u64,
    pub(super) duration: MediaTime,
    pub(super) independent: bool,
    pub(super) data: Bytes,
}

impl Event {
    /// An event without content, which [`Self::decode`] skips.
    pub const KEEPALIVE: &[u8] = &[0; LENGTH_LEN];

    pub fn encode(&self) -> Bytes {
        let mut out = Self::KEEPALIVE.to_vec();
        self.write(&mut out);
        let len = u32::try_from(out.len() - LENGTH_LEN).unwrap_or(u32::MAX);
        out.as_mut_slice().put_u32(len);
        out.into()
    }

    fn write(&self, out: &mut Vec<u8>) {
        match self {
            Self::Part { header, part, last } => {
                out.extend([PART, (*last).into()]);
                write_part(out, header.as_ref(), part);
            }
            Self::Complete => out.put_u8(COMPLETE),
            Self::End => out.put_u8(END),
            Self::Restore { listed_from, keyframe, keyframe_ms } => {
                out.put_u8(RESTORE);
                out.put_u64(*listed_from);
                put_bytes(out, keyframe);
                out.put_u64(*keyframe_ms);
            }
            Self::Rendition { name, event } => {
                out.put_u8(RENDITION);
                put_bytes(out, rendition_label(*name).as_bytes());
                event.write(out);
            }
            Self::Announce { renditions } => out.extend([ANNOUNCE, *renditions]),
            Self::Cues(index) => {
                out.push(CUES);
                index.write(out);
            }
            Self::Withdraw => out.push(WITHDRAW),
            Self::Latency(latency) => {
                out.push(LATENCY);
                put_bytes(out, latency.as_str().as_bytes());
            }
            Self::Gaps { total } => {
                out.push(GAPS);
                out.put_u64(*total);
            }
            Self::CopyOffer(size) => {
                out.push(COPY_OFFER);
                let (width, height) = size.unwrap_or_default();
                out.put_u32(width);
                out.put_u32(height);
            }
            Self::Bitrate { kbps } => {
                out.push(BITRATE);
                out.put_u32(*kbps);
            }
        }
    }

    /// Takes the next event from `input`. `None` if more input is needed.
    pub fn decode(input: &mut BytesMut) -> Result<Option<Self>, Error> {
        while let Some(len) = input.first_chunk().map(|len| u32::from_be_bytes(*len) as usize) {
            if len > EVENT_LEN_MAX {
                return Err(Error::TooLarge);
            }
            if input.len() < LENGTH_LEN + len {
                break;
            }
            input.advance(LENGTH_LEN);
            let body = &mut input.split_to(len).freeze();
            let event = if body.first() == Some(&RENDITION) { Self::read_rendition(body) } else { Self::read(body) }?;
            if event.is_some() {
                return Ok(event);
            }
        }
        Ok(None)
    }

    fn read_rendition(body: &mut Bytes) -> Result<Option<Self>, Error> {
        body.try_get_u8()?;
        let name = std::str::from_utf8(&bytes(body)?).ok().and_then(parse_rendition);
        match (name, Self::read(body)?) {
            (Some(name), Some(event)) => Ok(Some(Self::Rendition { name, event: Box::new(event) })),
            _ => Ok(None),
        }
    }

    fn read_part(body: &mut Bytes) -> Result<Self, Error> {
        let last = flag(body)?;
        let has_header = flag(body)?;
        let mut header = if has_header { Some(Header::read(body)?) } else { None };
        let part = Part { number: number(body)?, duration: time(body)?, independent: flag(body)?, data: bytes(body)? };
        let date_jumps = flag(body)?;
        if let Some(header) = &mut header {
            header.date_jumps = date_jumps;
            header.received_ms = number(body)?;
            header.gop = number(body)?;
            header.gop_start = time(body)?;
            header.gaps = number(body)?;
            header.init_run = body.try_get_u32()?;
        }
        Ok(Self::Part { header, part, last })
    }

    /// `None` for an unknown kind.
    fn read(body: &mut Bytes) -> Result<Option<Self>, Error> {
        Ok(Some(match body.try_get_u8() {
            Ok(PART) => Self::read_part(body)?,
            Ok(COMPLETE) => Self::Complete,
            Ok(END) => Self::End,
            Ok(RESTORE) => {
                Self::Restore { listed_from: number(body)?, keyframe: detached(body)?, keyframe_ms: number(body)? }
            }
            Ok(CUES) => {
                let index = CueIndex::read(Bytes::copy_from_slice(body));
                Self::Cues(index.ok_or(Error::Malformed)?)
            }
            Ok(WITHDRAW) => Self::Withdraw,
            Ok(LATENCY) => {
                let name = bytes(body)?;
                let latency = std::str::from_utf8(&name).ok().and_then(Latency::parse);
                return Ok(latency.map(Self::Latency));
            }
            Ok(COPY_OFFER) => {
                let size = (body.try_get_u32()?, body.try_get_u32()?);
                Self::CopyOffer(if size == (0, 0) { None } else { Some(size) })
            }
            Ok(GAPS) => Self::Gaps { total: number(body)? },
            Ok(BITRATE) => Self::Bitrate { kbps: body.try_get_u32()? },
            Ok(ANNOUNCE) => Self::Announce { renditions: body.try_get_u8()? },
            _ => return Ok(None),
        }))
    }
}

impl Header {
    /// Whether another segmenter continues `previous` without a discontinuity.
    pub(super) const fn resumes(&self, previous: &Self) -> bool {
        self.run != previous.run && self.init_run == previous.init_run
    }

    /// Every initialization section but the very first follows a discontinuity.
    pub(super) const fn is_discontinuity(&self) -> bool {
        self.init_number == self.sequence && self.discontinuity_sequence > 0
    }

    /// Live playlists also mark a jump in the dates. hls.js aligns playlists by date, and stalls for as long as an unmarked one.
    pub(super) const fn has_discontinuity_tag(&self) -> bool {
        self.is_discontinuity() || (self.date_jumps && self.discontinuity_sequence > 0)
    }

    fn write(&self, out: &mut Vec<u8>) {
        out.put_u32(self.run);
        out.put_u64(self.epoch);
        out.put_u64(self.first_epoch);
        out.put_u64(self.sequence);
        out.put_u64(self.discontinuity_sequence);
        out.put_u64(self.init_number);
        out.put_u64(self.unix_ms);
        out.put_i64(self.start.millis());
        put_bytes(out, &self.init.data);
    }

    fn read(body: &mut Bytes) -> Result<Self, Error> {
        Ok(Self {
            run: body.try_get_u32()?,
            epoch: body.try_get_u64()?,
            first_epoch: body.try_get_u64()?,
            sequence: number(body)?,
            discontinuity_sequence: number(body)?,
            init_number: number(body)?,
            unix_ms: number(body)?,
            received_ms: 0,
            init_run: 0,
            date_jumps: false,
            start: time(body)?,
            gop: 0,
            gaps: 0,
            gop_start: MediaTime::ZERO,
            init: Arc::new(Init::parse(detached(body)?)?),
        })
    }
}

/// Some fields of the header precede the part, and the others follow it.
fn write_part(out: &mut Vec<u8>, header: Option<&Header>, part: &Part) {
    out.put_u8(header.is_some().into());
    if let Some(header) = header {
        header.write(out);
    }
    out.put_u64(part.number);
    out.put_i64(part.duration.millis());
    out.put_u8(part.independent.into());
    put_bytes(out, &part.data);
    let date_jumps = header.is_some_and(|header| header.date_jumps);
    out.put_u8(date_jumps.into());
    if let Some(header) = header {
        out.put_u64(header.received_ms);
        out.put_u64(header.gop);
        out.put_u64(header.gop_start.millis().cast_unsigned());
        out.put_u64(header.gaps);
        out.put_u32(header.init_run);
    }
}

fn put_bytes(out: &mut Vec<u8>, bytes: &[u8]) {
    out.put_u32(bytes.len().try_into().unwrap_or(u32::MAX));
    out.extend_from_slice(bytes);
}

fn flag(body: &mut Bytes) -> Result<bool, Error> {
    Ok(body.try_get_u8()? != 0)
}

fn number(body: &mut Bytes) -> Result<u64, Error> {
    let number = body.try_get_u64()?;
    if number > NUMBER_MAX {
        return Err(Error::Malformed);
    }
    Ok(number)
}

fn time(body: &mut Bytes) -> Result<MediaTime, Error> {
    Ok(ms(number(body)?.cast_signed()))
}

fn bytes(body: &mut Bytes) -> Result<Bytes, Error> {
    let len = body.try_get_u32()? as usize;
    if len > body.len() {
        return Err(Error::Malformed);
    }
    Ok(body.split_to(len))
}

/// Copies a long-lived field, which would otherwise keep the whole input buffer allocated.
fn detached(body: &mut Bytes) -> Result<Bytes, Error> {
    Ok(Bytes::copy_from_slice(&bytes(body)?))
}
