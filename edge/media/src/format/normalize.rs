//! Brings what an encoder sends into the one form that everything after ingest relies on.
//!
//! Video has NAL units with 4-byte lengths, a sequence header before its first frame, and keyframe flags that follow the bitstream. AAC has one raw
//! frame per tag, after a configuration that matches it. A tag that already has this form is passed on unchanged.

mod aac;
mod enhanced;
mod video;

pub(crate) use video::Video;

use crate::{
    codec::{Codec, nal::Syntax},
    format::flv::Tag,
};

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Normalized {
    Tag(Tag),
    /// A frame that cannot be decoded, because it is damaged or its configuration is missing.
    Unusable(Tag),
    /// Media of a further track.
    OtherTrack,
}

/// Normalizes the tags of one RTMP publisher.
#[derive(Debug, Default)]
pub struct Normalizer {
    tracks: enhanced::Tracks,
    video: Option<Video>,
    aac: aac::Aac,
}

impl Normalizer {
    pub fn push(&mut self, tag: Tag, out: &mut Vec<Normalized>) {
        let Some(tag) = self.tracks.unwrap(tag, out) else { return };
        let syntax = match tag.packet().map(|packet| packet.codec) {
            Some(Codec::H264) => Syntax::H264,
            Some(Codec::HEVC) => Syntax::H265,
            Some(Codec::Aac) => return self.aac.push(tag, out),
            _ => {
                // A converter announces its own configuration, which the next H.264 must replace.
                self.video.take_if(|_| tag.packet().is_some_and(|packet| packet.track == crate::TrackKind::Video));
                return out.push(Normalized::Tag(tag));
            }
        };
        self.video.take_if(|video| video.syntax != syntax);
        self.video.get_or_insert_with(|| Video::new(syntax)).push_tag(tag, out);
    }
}
