//! Names an encoder's further video tracks as renditions.
//!
//! An encoder may send the same video in several sizes. Each track that is smaller than the main one gets the name of
//! the nearest preset, such as `480p`, or of a neighbour if two tracks would share a name.

use crate::{Frame, MediaTime, Track, TrackId, codec::Codec};
use proto::api::{Rendition, RenditionInfo};
use std::collections::BTreeMap;

/// A width and a height in pixels.
type Size = (u32, u32);

/// The preset whose shorter side is nearest to that of a video.
pub fn nearest_rendition((width, height): Size) -> Rendition {
    let distance = |name: &Rendition| name.short_side().map_or(u32::MAX, |side| side.abs_diff(width.min(height)));
    Rendition::ALL.into_iter().min_by_key(distance).unwrap_or(Rendition::P144)
}

/// One of the encoder's video tracks.
#[derive(Debug, Default)]
struct Rung {
    size: Size,
    /// `None` for the main track, and for one that is not smaller.
    name: Option<Rendition>,
    newest: Option<MediaTime>,
    /// It has B-frames or is not H.264, so WebRTC viewers cannot get it.
    is_hls_only: bool,
}

#[derive(Debug, Default)]
pub struct EncoderLadder {
    rungs: BTreeMap<TrackId, Rung>,
}

impl EncoderLadder {
    /// Takes a video track before its frames. Encoders announce all of them first, so no name has to change later.
    pub fn announce(&mut self, track: &Track) {
        let keyframe = true;
        self.measure(&Frame::new(track, Default::default(), keyframe, ""));
    }

    /// Labels a frame of a further video track with its rendition. `None` if the track has no rendition, as when it is
    /// not smaller than the main one.
    pub fn label(&mut self, frame: Frame) -> Option<Frame> {
        self.measure(&frame);
        let rung = self.rungs.get_mut(&frame.track).filter(|rung| rung.name.is_some())?;
        let is_reordered = rung.newest.is_some_and(|newest| newest > frame.pts);
        rung.newest = Some(frame.pts);
        rung.is_hls_only |= is_reordered || frame.codec() != Codec::H264;
        Some(frame.with_format(|track| track.rendition = rung.name))
    }

    /// A track's rendition, if WebRTC viewers can get it.
    pub fn for_webrtc(&self, track: TrackId) -> Option<RenditionInfo> {
        let Rung { size: (width, height), name, .. } = *self.rungs.get(&track).filter(|rung| !rung.is_hls_only)?;
        Some(RenditionInfo { name: name?, width, height })
    }

    /// Takes any frame, and learns the size of video from its keyframes.
    pub fn measure(&mut self, frame: &Frame) {
        if let Some(size) = frame.dimensions() {
            self.set_size(frame.track, size);
        }
    }

    /// Names keep the order of sizes, because viewers step down by them.
    fn set_size(&mut self, track: TrackId, size: Size) {
        self.rungs.entry(track).or_default().size = size;
        let area = |rung: &Rung| u64::from(rung.size.0) * u64::from(rung.size.1);
        let main = self.rungs.get(&TrackId::VIDEO).map_or(u64::MAX, area);
        self.rungs.values_mut().for_each(|rung| rung.name = None);
        let mut smaller: Vec<_> = self.rungs.values_mut().filter(|rung| area(rung) < main).collect();
        smaller.sort_by_key(|rung| std::cmp::Reverse(area(rung)));
        let mut position = 0;
        let mut remaining = smaller.len();
        for rung in smaller {
            let nearest = nearest_rendition(rung.size) as usize;
            // Each of the remaining tracks needs a name after this one.
            let last_possible = Rendition::ALL.len().saturating_sub(remaining);
            position = nearest.min(last_possible).max(position + 1);
            rung.name = Rendition::ALL.get(position).copied();
            remaining -= 1;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn names_are_distinct_and_in_the_order_of_sizes() {
        let names = |heights: &[u32]| {
            let mut ladder = EncoderLadder::default();
            (0..)
                .zip(heights)
                .for_each(|(index, height)| ladder.set_size(TrackId::video(index), (height * 16 / 9, *height)));
            ladder.rungs.values().skip(1).map(|rung| rung.name.map_or("none", Rendition::as_str)).collect::<Vec<_>>()
        };
        assert_eq!(names(&[1_080, 360, 720, 540]), ["360p", "720p", "480p"]);
        assert_eq!(names(&[180, 144, 90]), ["240p", "144p"]);
        assert_eq!(names(&[2_160, 1_440, 1_080]), ["1080p", "720p"]);
        assert_eq!(names(&[720, 720, 1_080, 480]), ["none", "none", "480p"]);
    }
}
