//! Brings what an encoder sends into the one form that everything after ingest relies on.
//!
//! NAL units have 4-byte lengths, and captions precede slices. Video has a configuration from its first frame on, and keyframe flags that follow the bitstream. AAC has raw
//! frames with a configuration that matches them. Bytes that already have this form are not copied.

mod aac;
mod video;
mod whole;

use crate::{
    Demuxed, Frame, Track, TrackId,
    codec::{
        Codec,
        carriage::{Audio, Bitstream, Carriage},
    },
};
use aac::Aac;
use std::collections::BTreeMap;
use video::Video;
use whole::Whole;

/// A longer configuration is ignored. Every reader gets it again with each change of the catalog.
const CONFIG_LEN_MAX: usize = 32 * 1024;

#[derive(Debug)]
enum Repair {
    Nal(Box<Video>),
    Aac(Aac),
    Whole(Whole),
    None,
}

impl Repair {
    fn new(codec: Codec) -> Self {
        match codec.carriage() {
            Carriage::Video(video) => match video.bitstream {
                Bitstream::Units(syntax) => Self::Nal(Box::new(Video::new(syntax))),
                Bitstream::Whole(codec) => Self::Whole(Whole::new(codec)),
            },
            Carriage::Audio(Audio::Aac) => Self::Aac(Aac::default()),
            Carriage::Audio(Audio::Mp3) | Carriage::Converted => Self::None,
        }
    }
}

/// Normalizes the tracks of one publisher.
#[derive(Debug, Default)]
pub struct Normalizer {
    /// Each track as the encoder has described it.
    tracks: BTreeMap<TrackId, (Track, Repair)>,
}

impl Normalizer {
    pub fn push(&mut self, item: Demuxed, out: &mut Vec<Demuxed>) {
        match item {
            Demuxed::Track(Track { id, .. }) | Demuxed::Frame(Frame { track: id, .. }) if !id.is_published() => {
                out.push(Demuxed::OtherTrack)
            }
            Demuxed::Track(track) => self.configure(track, out),
            Demuxed::Frame(frame) => self.frame(frame, out),
            Demuxed::Cue(..) | Demuxed::Metadata(_) | Demuxed::Unusable(_) | Demuxed::Loss | Demuxed::OtherTrack => {
                out.push(item)
            }
        }
    }

    fn configure(&mut self, track: Track, out: &mut Vec<Demuxed>) {
        let known = self.tracks.remove(&track.id).filter(|(known, _)| known.codec == track.codec);
        let mut repair = known.map_or_else(|| Repair::new(track.codec), |(_, repair)| repair);
        match &mut repair {
            _ if track.config.len() > CONFIG_LEN_MAX => {}
            Repair::Nal(video) => video.configure(&track, out),
            Repair::Aac(aac) => aac.configure(&track, out),
            Repair::Whole(video) => video.configure(&track, out),
            Repair::None => {}
        }
        self.tracks.insert(track.id, (track, repair));
    }

    fn frame(&mut self, frame: Frame, out: &mut Vec<Demuxed>) {
        let known = self.tracks.get(&frame.track).map(|(track, _)| track);
        if let Some(track) = frame.format().filter(|track| Some(*track) != known) {
            self.configure(track.clone(), out);
        }
        match self.tracks.get_mut(&frame.track) {
            Some((track, Repair::Nal(video))) => video.push(track, frame, out),
            Some((track, Repair::Aac(aac))) => aac.push(track, frame, out),
            Some((track, Repair::Whole(video))) => out.push(video.repair(track, frame)),
            Some((_, Repair::None)) | None => out.push(Demuxed::Frame(frame)),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        format::flv::{Parser, Tag},
        time::ms,
    };
    use std::sync::Arc;

    #[test]
    fn frames_share_their_catalog_until_the_format_changes() {
        let mut parser = Parser::default();
        let mut parsed = Vec::new();
        for config in [[0x11, 0x90], [0x12, 0x10]] {
            parser.push(Tag::aac_config(ms(0), &config), &mut parsed);
            for at in [0, 21] {
                parser.push(Tag::aac_frame(ms(at), &[0x20, 0, 0, 0, 0, 0, 0x0E]), &mut parsed);
            }
        }
        let mut normalizer = Normalizer::default();
        let mut normalized = Vec::new();
        parsed.iter().for_each(|item| normalizer.push(item.clone(), &mut normalized));
        for items in [parsed, normalized] {
            let frames: Vec<_> = items.iter().filter_map(Demuxed::frame).collect();
            let shared = frames.windows(2).map(|pair| Arc::ptr_eq(&pair[0].payload.catalog, &pair[1].payload.catalog));
            assert_eq!(shared.collect::<Vec<_>>(), [true, false, true]);
            assert_eq!(frames[2].config(), [0x12, 0x10]);
        }
    }
}
