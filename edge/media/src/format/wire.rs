//! Catalogs and frames as they travel between edges.
//!
//! A record is its type and its body. Numbers are in network order, and a field of variable length follows that length as 4 bytes. A frame has
//! the catalog that was sent last. Readers skip records of unknown types.

use crate::{
    Catalog, Frame, Language, MediaTime, Sample, Track, TrackId, TrackKind, codec::Codec, cue::Cue, opus,
    time::TIMESCALE,
};
use bytes::{Buf as _, BufMut as _, Bytes, BytesMut};
use proto::api::Rendition;
use std::{sync::Arc, time::Duration};

const CATALOG: u8 = 1;
const FRAME: u8 = 2;
const STATUS: u8 = 3;
const CUE: u8 = 4;
/// It belongs to the frame that follows.
const STAMP: u8 = 5;
const OPUS: u8 = 6;
const RECORD_LEN_MAX: usize = 32 * 1024 * 1024;
/// The codecs that ingest passes on. Their positions are their numbers, so new ones go at the end.
const CODECS: [Codec; 6] = [Codec::H264, Codec::Aac, Codec::Mp3, Codec::Hevc, Codec::Av1, Codec::Vp9];

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Message {
    /// `delay` is how long ago the edge had the publisher's frame of the same time.
    Frame { frame: Frame, delay: Duration },
    /// `converting`: WebRTC viewers are to wait for the H.264 copy instead of starting with the original.
    Status { converting: bool },
}

impl From<Frame> for Message {
    fn from(frame: Frame) -> Self {
        Self::Frame { frame, delay: Duration::ZERO }
    }
}

#[derive(Debug, Default)]
pub struct WireWriter {
    catalog: Arc<Catalog>,
}

impl WireWriter {
    pub fn write(&mut self, message: &Message, out: &mut Vec<u8>) {
        let (frame, delay) = match message {
            Message::Status { converting } => return put_record(out, STATUS, &[&[u8::from(*converting)]]),
            Message::Frame { frame, .. } if frame.track == TrackId::CUES => {
                return put_record(out, CUE, &[&frame.pts.ticks(TIMESCALE).to_be_bytes(), frame.data()]);
            }
            Message::Frame { frame, .. } if frame.track == TrackId::OPUS => {
                return put_record(out, OPUS, &[&frame.pts.ticks(TIMESCALE).to_be_bytes(), frame.data()]);
            }
            Message::Frame { frame, delay } => (frame, delay),
        };
        if self.catalog != frame.payload.catalog {
            self.catalog = frame.payload.catalog.clone();
            put_record(out, CATALOG, &[&write_catalog(&self.catalog)]);
        }
        if let Some(stamp) = frame.write_stamp() {
            put_record(out, STAMP, &[&stamp]);
        }
        let [dts, pts] = [frame.dts, frame.pts].map(|time| time.ticks(TIMESCALE).to_be_bytes());
        let delay = u32::try_from(delay.as_millis()).unwrap_or(u32::MAX).to_be_bytes();
        put_record(out, FRAME, &[&write_id(frame.track), &[frame.keyframe.into()], &dts, &pts, &delay, frame.data()]);
    }
}

fn put_record(out: &mut Vec<u8>, record_type: u8, parts: &[&[u8]]) {
    out.push(record_type);
    put_field(out, parts);
}

fn put_field(out: &mut Vec<u8>, parts: &[&[u8]]) {
    out.put_u32(parts.iter().map(|part| part.len()).sum::<usize>().try_into().unwrap_or(u32::MAX));
    parts.iter().for_each(|part| out.extend_from_slice(part));
}

const fn write_id(id: TrackId) -> [u8; 2] {
    [id.kind as u8, id.index]
}

fn write_catalog(catalog: &Catalog) -> Vec<u8> {
    let mut out = Vec::new();
    put_field(&mut out, catalog.metadata.as_deref().as_slice());
    for track in catalog.tracks() {
        out.extend(write_id(track.id));
        out.push((0..).zip(CODECS).find(|(_, codec)| *codec == track.codec).map_or(u8::MAX, |(number, _)| number));
        put_field(&mut out, &[&track.config]);
        put_field(&mut out, track.language.as_ref().map(|language| language.as_str().as_bytes()).as_slice());
        put_field(&mut out, track.rendition.map(|name| name.as_str().as_bytes()).as_slice());
        put_field(&mut out, &[track.derived_from.map(write_id).as_slice().as_flattened()]);
    }
    out
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a record exceeds {RECORD_LEN_MAX} bytes")]
pub struct Oversized;

#[derive(Debug, Default)]
pub struct WireReader {
    pub(super) catalog: Arc<Catalog>,
    /// Its size, until a frame has been charged for it.
    catalog_size: usize,
    stamp: Option<Bytes>,
}

impl WireReader {
    /// Removes the next message from a stream's input. `None` until it is complete.
    pub fn split_from(&mut self, input: &mut BytesMut) -> Result<Option<Message>, Oversized> {
        while let Some(&[_, ref len @ ..]) = input.first_chunk::<5>() {
            let len =
                Some(u32::from_be_bytes(*len) as usize).filter(|len| *len <= RECORD_LEN_MAX).ok_or(Oversized)? + 5;
            // Copying keeps a small buffered frame from holding the whole input in memory.
            let Some(record) = input.get(..len).map(Bytes::copy_from_slice) else { break };
            input.advance(len);
            if let Some(message) = self.read(record) {
                return Ok(Some(message));
            }
        }
        Ok(None)
    }

    /// The first message in whole records. A frame of a track that the catalog lacks is left out.
    pub(super) fn read(&mut self, mut records: Bytes) -> Option<Message> {
        loop {
            let record_type = records.try_get_u8().ok()?;
            let mut body = field(&mut records)?;
            match record_type {
                CATALOG => {
                    self.catalog = Arc::new(read_catalog(body)?);
                    self.catalog_size = self.catalog.size();
                }
                STAMP => self.stamp = Some(body),
                FRAME => return self.read_frame(body),
                CUE => {
                    let pts = MediaTime::from_ticks(body.try_get_i64().ok()?, TIMESCALE);
                    return Some(Cue::read(&mut body)?.to_frame(pts).into());
                }
                OPUS => {
                    let pts = MediaTime::from_ticks(body.try_get_i64().ok()?, TIMESCALE);
                    return opus::to_frame(pts, body).map(Message::from);
                }
                STATUS => return Some(Message::Status { converting: body.try_get_u8().ok()? != 0 }),
                _ => {}
            }
        }
    }

    fn read_frame(&mut self, mut data: Bytes) -> Option<Message> {
        let stamp = self.stamp.take();
        let track = self.catalog.get(read_id(&mut data)?)?.id;
        let keyframe = data.try_get_u8().ok()? != 0 && track.kind == TrackKind::Video;
        let mut time = || Some(MediaTime::from_ticks(data.try_get_i64().ok()?, TIMESCALE));
        let dts = time()?;
        let pts = time()?;
        let delay = Duration::from_millis(data.try_get_u32().ok()?.into());
        let payload =
            Sample { catalog_size: std::mem::take(&mut self.catalog_size), ..Sample::new(self.catalog.clone(), data) };
        let mut frame = Frame { track, dts, pts, keyframe, payload };
        if let Some(stamp) = stamp {
            frame.read_stamp(&stamp);
        }
        Some(Message::Frame { frame, delay })
    }
}

fn field(input: &mut Bytes) -> Option<Bytes> {
    let len = input.try_get_u32().ok()? as usize;
    (len <= input.len()).then(|| input.split_to(len))
}

fn read_id(input: &mut Bytes) -> Option<TrackId> {
    let [kind, index] = input.try_get_u16().ok()?.to_be_bytes();
    Some(TrackId { kind: *TrackKind::ALL.get(usize::from(kind))?, index })
}

/// Tracks of a kind or codec that this version does not know are left out.
fn read_catalog(body: Bytes) -> Option<Catalog> {
    // The catalog outlives the frame that it has arrived with.
    let mut catalog = Catalog::default();
    let body = &mut Bytes::copy_from_slice(&body);
    catalog.metadata = Some(field(body)?).filter(|metadata| !metadata.is_empty());
    for _ in 0..u8::MAX {
        if body.is_empty() {
            return Some(catalog);
        }
        let id = read_id(body);
        let codec = CODECS.get(usize::from(body.try_get_u8().ok()?));
        let config = field(body)?;
        let language = Language::parse(str::from_utf8(&field(body)?).ok()?);
        let rendition = Rendition::parse(str::from_utf8(&field(body)?).ok()?);
        let derived_from = read_id(&mut field(body)?);
        if let (Some(id), Some(&codec)) = (id, codec) {
            catalog.insert(Track { id, codec, config, language, rendition, derived_from });
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Cataloger, Demuxed};

    #[test]
    fn messages_round_trip_in_any_pieces() {
        let copy = Track::new(TrackId::derived(Rendition::P360), Codec::H264, "record");
        let copy = Track { rendition: Some(Rendition::P360), derived_from: Some(TrackId::VIDEO), ..copy };
        let audio = Track { language: Language::parse("de"), ..Track::new(TrackId::audio(3), Codec::Mp3, "") };
        let mut cataloger = Cataloger::default();
        let times = [-1, 3_003].map(|ticks| MediaTime::from_ticks(ticks, 90_000));
        cataloger.push(Demuxed::Metadata("metadata".into()));
        let frames =
            [&copy, &audio, &copy].map(|track| cataloger.attach(Frame::new(track, times.into(), true, "data")));
        let mut messages = vec![Message::Status { converting: true }];
        messages.extend(frames.map(|frame| Message::Frame { frame, delay: Duration::from_millis(70) }));
        let mut writer = WireWriter::default();
        let mut bytes = vec![99, 0, 0, 0, 1, 0];
        messages.iter().for_each(|message| writer.write(message, &mut bytes));
        let mut reader = WireReader::default();
        let mut input = BytesMut::new();
        let mut read = Vec::new();
        for byte in bytes {
            input.extend([byte]);
            read.extend(reader.split_from(&mut input).unwrap());
        }
        assert_eq!(read, messages);
        assert_eq!(reader.split_from(&mut BytesMut::from(&[0xFF; 5][..])), Err(Oversized));
    }
}
