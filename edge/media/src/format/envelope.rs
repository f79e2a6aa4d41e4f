//! Takes any track through a media node that reads only one H.264 and one audio track.
//!
//! Every other frame becomes [`wire`](super::wire) records in NAL units of the unspecified type 31, which the node forwards as H.264. Only the
//! push and the pull know this format, and ingest removes that type from encoders' video.
//!
//! Cues go as [`sei`] in the main video or its envelope, as those of a WHIP publisher must. The node's cache then has them with their frame.
//! The [`stamp`] of an H.264 keyframe goes the same way.

use super::wire::{Message, WireReader, WireWriter};
use crate::{
    Catalog, Demuxed, Frame, MediaTime, Track, TrackId,
    codec::{
        Codec,
        h264::{unit_type, user_data},
    },
    cue::{Embedder, sei},
    stamp,
    time::ms,
};
use bytes::Bytes;
use std::sync::Arc;

const UNIT_TYPE: u8 = 31;
/// A first unit with the format's version. SRS would take a length of 256 to 511 in this place for a start code.
const PREFIX: [u8; 6] = [0, 0, 0, 2, UNIT_TYPE, 1];
/// That, and the length and type of the unit with the records.
const HEADER_LEN: usize = PREFIX.len() + 5;
/// The configuration of a stream without H.264. SRS logs every video frame that has none.
const PLACEHOLDER: &[u8] = b"\x01\x42\xc0\x1e\xff\xe1\0\x19\
    \x67\x42\xc0\x1e\xd9\0\xa0\x2f\xf9\x70\x11\0\0\x03\0\x01\0\0\x03\0\x3c\x0f\x16\x2e\x48\x01\0\x0c\x68\xce\x3c\x80envelope";
/// The catalog is repeated this often, and wherever the node's cache starts.
const CATALOG_INTERVAL: MediaTime = ms(1_000);

/// Whether only an edge may write this NAL unit.
pub(crate) fn is_reserved(unit: &[u8]) -> bool {
    unit_type(unit) == UNIT_TYPE || sei::read(unit).is_some() || user_data::read(stamp::SEI_UUID, unit).is_some()
}

const fn is_native(track: &Track) -> bool {
    track.id.is_main() && track.codec.is_universal()
}

#[derive(Debug, Default)]
pub struct Wrapper {
    /// The publisher's catalog, and the node's.
    catalogs: [Arc<Catalog>; 2],
    writer: WireWriter,
    cues: Embedder,
    repeated_at: MediaTime,
}

impl Wrapper {
    /// The frame as the node gets it.
    pub fn wrap(&mut self, frame: &Frame) -> Option<Frame> {
        if frame.track == TrackId::CUES {
            self.cues.push(frame);
            return None;
        }
        let [source, own] = &mut self.catalogs;
        if frame.track == TrackId::OPUS {
            // A stream without video would get a video track at the node only for this.
            source.get(TrackId::VIDEO)?;
        } else if !Arc::ptr_eq(source, &frame.payload.catalog) {
            *source = frame.payload.catalog.clone();
            *own = frame.payload.catalog.clone();
            let own = Arc::make_mut(own);
            own.retain(is_native);
            if own.get(TrackId::VIDEO).is_none() && !source.tracks().all(is_native) {
                own.insert(Track::new(TrackId::VIDEO, Codec::H264, PLACEHOLDER));
            }
        }
        // SRS empties its cache at each keyframe.
        let keyframe = (frame.track == TrackId::VIDEO && frame.keyframe) || source.get(TrackId::VIDEO).is_none();
        if keyframe || frame.dts - self.repeated_at >= CATALOG_INTERVAL {
            self.writer = WireWriter::default();
            self.repeated_at = frame.dts;
        }
        let mut wrapped = frame.clone();
        if let Some(stamp) = &mut wrapped.payload.stamp {
            // RTMP rounds the frame's own timestamp like this.
            stamp.dts = ms(stamp.dts.millis());
        }
        if is_native(frame.format()?) {
            // Video without a configuration is passed on unparsed.
            if let Some(stamp) = wrapped.write_stamp()
                && !frame.config().is_empty()
            {
                let unit = user_data::write(stamp::SEI_UUID, &stamp);
                wrapped.payload.data = user_data::insert(frame.data(), &unit).into();
            }
        } else {
            let mut data = [&PREFIX[..], &[0, 0, 0, 0, UNIT_TYPE]].concat();
            self.writer.write(&wrapped.into(), &mut data);
            let len = u32::try_from(data.len() - HEADER_LEN + 1).ok()?;
            *data.get_mut(PREFIX.len()..)?.first_chunk_mut()? = len.to_be_bytes();
            wrapped = Frame { track: TrackId::VIDEO, pts: frame.dts, keyframe, ..frame.with_data(data) };
        }
        if frame.track == TrackId::VIDEO
            && let Some(unit) = self.cues.unit(frame, || 0)
        {
            wrapped.payload.data = sei::insert(wrapped.data(), &unit).into();
        }
        wrapped.payload.catalog = own.clone();
        Some(wrapped)
    }
}

#[derive(Debug, Default)]
pub struct Unwrapper {
    reader: WireReader,
}

impl Unwrapper {
    /// Appends the cues in this item of a node, and then the result of [`Self::unwrap`].
    pub fn push(&mut self, mut item: Demuxed, out: &mut Vec<Demuxed>) {
        let cues = if let Demuxed::Frame(frame) = &mut item { sei::extract(frame) } else { None };
        let Some(item) = self.unwrap(item) else { return };
        if let Some((cues, frame)) = cues.zip(item.frame()) {
            out.extend(cues.iter().map(|(age, cue)| Demuxed::Frame(cue.to_frame(frame.pts - *age))));
        }
        out.push(item);
    }

    /// What the publisher has sent in place of this item of a node.
    pub fn unwrap(&mut self, item: Demuxed) -> Option<Demuxed> {
        let mut frame = match item {
            Demuxed::Track(track) if track.config == PLACEHOLDER => return None,
            Demuxed::Frame(frame) => frame,
            Demuxed::Cue(..)
            | Demuxed::Track(_)
            | Demuxed::Metadata(_)
            | Demuxed::Unusable(_)
            | Demuxed::Loss
            | Demuxed::OtherTrack => {
                return Some(item);
            }
        };
        let Some(records) = records(&frame) else {
            if let Some(stamp) = user_data::extract(stamp::SEI_UUID, &mut frame) {
                frame.read_stamp(&stamp);
            }
            let language = self.reader.catalog.get(frame.track).and_then(|track| track.language);
            return Some(Demuxed::Frame(if language.is_some() {
                frame.with_format(|track| track.language = language)
            } else {
                frame
            }));
        };
        let Message::Frame { frame: inner, .. } = self.reader.read(records)? else { return None };
        // The packets of a WHIP publisher reach the node without ingest.
        let is_valid =
            inner.payload.catalog.tracks().all(|track| track.id.is_published() && track.derived_from.is_none());
        (is_valid || inner.track == TrackId::OPUS).then(|| Demuxed::Frame(inner.at(frame.dts)))
    }
}

fn records(frame: &Frame) -> Option<Bytes> {
    let is_envelope =
        frame.codec() == Codec::H264 && frame.data().starts_with(&PREFIX) && frame.data().len() >= HEADER_LEN;
    is_envelope.then(|| frame.shared_data().slice(HEADER_LEN..))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        Cataloger, Language,
        codec::h264::{DecoderConfig, length_prefixed},
        format::flv::{Muxer, Parser, Tag},
    };

    fn stream(video: Codec) -> Vec<Frame> {
        let audio = |index, tag| Track {
            language: Language::parse(tag),
            ..Track::new(TrackId::audio(index), Codec::Aac, "config")
        };
        let tracks = [
            Track::new(TrackId::VIDEO, video, "main"),
            Track::new(TrackId::video(1), video, "small"),
            audio(0, "en"),
            audio(1, "de"),
        ];
        let mut cataloger = Cataloger::default();
        tracks.iter().for_each(|track| cataloger.announce(track));
        let frame = |at: i64, track| Frame::new(track, (ms(at), ms(at)), at % 400 == 0, at.to_string());
        let frames = (0..800).step_by(40).flat_map(|at| tracks.iter().map(move |track| frame(at, track)));
        frames.map(|frame| cataloger.attach(frame)).collect()
    }

    fn push(frames: &[Frame]) -> Vec<Tag> {
        let mut wrapper = Wrapper::default();
        let mut muxer = Muxer::absolute();
        let mut tags = Vec::new();
        frames.iter().filter_map(|frame| wrapper.wrap(frame)).for_each(|frame| assert!(muxer.push(&frame, &mut tags)));
        tags.into_iter().map(Into::into).collect()
    }

    #[test]
    fn a_pull_that_starts_at_the_cached_gop_gets_every_track_unchanged() {
        for sent in [Codec::H264, Codec::Hevc, Codec::Av1, Codec::Vp9].map(stream) {
            let tags = push(&sent);
            assert!(tags.iter().all(|tag| tag.packet().unwrap().codec.is_universal()));
            let mut parser = Parser::default();
            let mut unwrapper = Unwrapper::default();
            let mut items = Vec::new();
            let cached = &tags[tags.iter().rposition(Tag::is_keyframe).unwrap()..];
            tags.iter()
                .filter(|tag| tag.is_header())
                .chain(cached)
                .for_each(|tag| assert!(parser.push(tag.clone(), &mut items)));
            let pulled = items.into_iter().filter_map(|item| unwrapper.unwrap(item)?.frame().cloned());
            let alone = |frame: Frame| frame.with_format(|_| {});
            assert!(pulled.map(alone).eq(sent[40..].iter().cloned().map(alone)));
        }
    }

    #[test]
    fn a_node_sees_well_formed_h264() {
        assert_eq!(DecoderConfig::parse(PLACEHOLDER).unwrap().dimensions(), Some((640, 360)));
        let wrapped = Wrapper::default().wrap(&stream(Codec::Hevc)[0]).unwrap();
        assert_eq!(length_prefixed(wrapped.data(), 4).map(|unit| 4 + unit.len()).sum::<usize>(), wrapped.data().len());
    }
}
