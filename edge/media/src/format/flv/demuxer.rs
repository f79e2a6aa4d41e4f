//! Turns FLV tags into frames.
//!
//! The [`Parser`] remembers each track's sequence header, numbers the tracks in the order of the encoder's IDs, and finds
//! their languages in the metadata. The [`Demuxer`] also gives each frame the catalog of all tracks.

use super::{Content, Packet, Tag, enhanced, file_header};
use crate::{
    Cataloger, Demuxed, Frame, FrameMaker, Language, MediaTime, PerTrack, Track, TrackId, TrackKind,
    codec::{Codec, nal::starts_with_code},
    time::ms,
};
use bytes::Bytes;
use proto::wire::rtmp::amf0::{self, Value};
use std::collections::BTreeMap;

/// Yields the frames of all tracks, each with its latest sequence header.
#[derive(Debug, Default)]
pub struct Parser {
    /// The codec and configuration by the encoder's track ID. The lowest ID is the main track.
    formats: PerTrack<BTreeMap<u8, (Codec, Bytes)>>,
    makers: BTreeMap<TrackId, FrameMaker>,
    previous: Option<MediaTime>,
    /// The properties of `onMetaData`.
    metadata: Option<Value>,
    /// The languages of the audio tracks in order, separated by commas. They override those of the metadata.
    languages: Option<String>,
    /// The language that follows from `metadata` and `languages`, by the encoder's track ID and the track's index.
    resolved: BTreeMap<(u8, u8), Option<Language>>,
}

impl Parser {
    pub fn with_languages(languages: Option<String>) -> Self {
        Self { languages, ..Self::default() }
    }

    /// Returns false for a malformed tag. An end of sequence is ignored, because the stream continues when the encoder reconnects.
    pub fn push(&mut self, tag: Tag, out: &mut Vec<Demuxed>) -> bool {
        if tag.track().is_none() {
            self.metadata = amf0::read_first(&tag.body, 2).ok().and_then(|mut values| values.pop());
            self.resolved.clear();
            out.push(Demuxed::Metadata(tag.body));
            return true;
        }
        enhanced::unwrap(&tag, |number, tag| out.extend(self.read(number, tag))).is_some()
    }

    fn read(&mut self, number: u8, tag: &Tag) -> Option<Demuxed> {
        let Packet { track: kind, codec, content, data } = tag.packet()?;
        // This is `None` for a tag that has only a configuration.
        let keyframe = match content {
            Content::EndOfSequence => return None,
            // Parameter sets with start codes may be followed by a slice.
            Content::SequenceHeader => (codec.syntax().is_some() && starts_with_code(data)).then_some(true),
            Content::Frame { keyframe } => Some(keyframe),
        };
        let formats = &mut self.formats[kind];
        let id = TrackId { kind, index: formats.range(..number).count().try_into().ok()? };
        if !id.is_published() {
            return Some(Demuxed::OtherTrack);
        }
        let config = match (codec, keyframe) {
            (Codec::Flash(_), _) if kind == TrackKind::Video => vec![tag.body.first()? & 0x0F].into(),
            (Codec::Flash(_), _) => vec![*tag.body.first()?].into(),
            (_, None) => tag.body.slice_ref(data),
            (_, Some(_)) => match formats.get(&number) {
                Some((known_codec, config)) if *known_codec == codec => config.clone(),
                Some(_) | None => Bytes::new(),
            },
        };
        formats.insert(number, (codec, config.clone()));
        if formats.len() > TrackId::PUBLISHED_MAX[kind].into() {
            formats.pop_last();
        }
        let language = if kind == TrackKind::Audio { self.language(number, id.index) } else { None };
        let track = Track { language, ..Track::new(id, codec, config) };
        let Some(keyframe) = keyframe else { return Some(Demuxed::Track(track)) };
        let dts = self.time(tag);
        let pts = dts + tag.composition_time();
        let maker = self.makers.entry(id).or_default();
        Some(Demuxed::Frame(maker.make(&track, (dts, pts), keyframe, tag.body.slice_ref(data))))
    }

    fn language(&mut self, number: u8, index: u8) -> Option<Language> {
        let property = |name| self.metadata.as_ref()?.get(name);
        let listed =
            || self.languages.as_deref().or_else(|| property("languages")?.text())?.split(',').nth(index.into());
        let own = || property("audioTrackIdInfoMap")?.get(&number.to_string())?.get("language")?.text();
        let default = || property("language").filter(|_| index == 0)?.text();
        *self
            .resolved
            .entry((number, index))
            .or_insert_with(|| Language::parse(listed().or_else(own).or_else(default)?))
    }

    /// The timestamp without wraps.
    fn time(&mut self, tag: &Tag) -> MediaTime {
        let timestamp = ms(tag.timestamp.into());
        let unwrapped = timestamp.unwrap_near(self.previous.unwrap_or(timestamp), ms(1 << 32));
        self.previous = Some(unwrapped);
        unwrapped
    }
}

/// For FLV that needs no repair and has one frame per tag, such as ffmpeg's. Each frame has the whole catalog.
#[derive(Debug, Default)]
pub struct Demuxer {
    parser: Parser,
    cataloger: Cataloger,
    /// Empty between calls.
    items: Vec<Demuxed>,
}

impl Demuxer {
    pub fn push(&mut self, tag: Tag) -> Option<Frame> {
        self.parser.push(tag, &mut self.items);
        self.items.drain(..).find_map(|item| self.cataloger.push(item))
    }
}

/// The frames of a whole FLV file that needs no repair.
pub fn read_file(file: &[u8]) -> Vec<Frame> {
    let mut demuxer = Demuxer::default();
    let mut rest = file.get(file_header(PerTrack { audio: true, video: true }).len()..).unwrap_or_default();
    let tags = std::iter::from_fn(|| Tag::take(&mut rest));
    tags.filter_map(|tag| demuxer.push(Tag::new(tag.tag_type, tag.timestamp, tag.body.to_vec()))).collect()
}
