//! Brings what an encoder sends into the one form that everything after ingest relies on.
//!
//! Video has NAL units with 4-byte lengths, a configuration from its first frame on, and keyframe flags that follow the bitstream. AAC has raw
//! frames with a configuration that matches them. Bytes that already have this form are not copied.

mod aac;
mod video;

use crate::{Demuxed, Frame, Track, TrackId, codec::Codec};
use aac::Aac;
use std::collections::BTreeMap;
use video::Video;

/// A longer configuration is ignored. Every reader gets it again with each change of the catalog.
const CONFIG_LEN_MAX: usize = 32 * 1024;

#[derive(Debug)]
enum Repair {
    Nal(Box<Video>),
    Aac(Aac),
    None,
}

impl Repair {
    fn new(codec: Codec) -> Self {
        match codec.syntax() {
            Some(syntax) => Self::Nal(Box::new(Video::new(syntax))),
            None if codec == Codec::Aac => Self::Aac(Aac::default()),
            None => Self::None,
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
            Demuxed::Metadata(_) | Demuxed::Unusable(_) | Demuxed::Loss | Demuxed::OtherTrack => out.push(item),
        }
    }

    fn configure(&mut self, track: Track, out: &mut Vec<Demuxed>) {
        let known = self.tracks.remove(&track.id).filter(|(known, _)| known.codec == track.codec);
        let mut repair = known.map_or_else(|| Repair::new(track.codec), |(_, repair)| repair);
        match &mut repair {
            _ if track.config.len() > CONFIG_LEN_MAX => {}
            Repair::Nal(video) => video.configure(&track, out),
            Repair::Aac(aac) => aac.configure(&track, out),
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
            Some((_, Repair::None)) | None => out.push(Demuxed::Frame(frame)),
        }
    }
}
