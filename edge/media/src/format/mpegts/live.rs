//! Writes frames as one continuous transport stream, for an SRT receiver.
//!
//! The program tables are repeated before each keyframe and at an interval, so that a decoder can start there.

use super::{AccessUnit, Codec, Framing, TIMESCALE, muxer::Packetizer};
use crate::{Catalog, Frame, MediaTime, PerTrack, Track, codec, time::ms};
use std::sync::Arc;

const TABLE_INTERVAL: MediaTime = ms(100);
/// The timestamp of the first frame. It leaves room for the program clock, and for audio that lags behind video.
const START: MediaTime = ms(10_000);

#[derive(Debug, Default)]
pub struct LiveMuxer {
    packetizer: Packetizer,
    catalog: Arc<Catalog>,
    tracks: PerTrack<Option<(Codec, Framing)>>,
    origin: Option<MediaTime>,
    tables_at: Option<MediaTime>,
    has_keyframe: bool,
}

impl LiveMuxer {
    /// Appends a frame of a main track. Video before the first keyframe, and codecs that MPEG-TS does not carry here, are left out.
    pub fn push(&mut self, frame: &Frame, out: &mut Vec<u8>) {
        if !Arc::ptr_eq(&self.catalog, &frame.payload.catalog) {
            self.catalog = frame.payload.catalog.clone();
            self.tracks = PerTrack::from_fn(|kind| self.catalog.main(kind).and_then(framing));
            self.tables_at = None;
        }
        self.has_keyframe |= frame.keyframe;
        if !self.has_keyframe && !frame.is_independent() {
            return;
        }
        let Some((codec, framing)) = &self.tracks[frame.kind()] else { return };
        let Some(data) = framing.apply(frame.data(), frame.keyframe) else { return };
        let codecs: Vec<_> =
            [&self.tracks.video, &self.tracks.audio].into_iter().flatten().map(|(codec, _)| *codec).collect();
        if frame.keyframe || self.tables_at.is_none_or(|at| frame.dts - at >= TABLE_INTERVAL) {
            self.tables_at = Some(frame.dts);
            self.packetizer.write_tables(&codecs, out);
        }
        let offset = START - *self.origin.get_or_insert(frame.dts);
        let [dts, pts] = [frame.dts, frame.pts].map(|time| (time + offset).ticks(TIMESCALE));
        let unit = AccessUnit { codec: *codec, dts, pts, keyframe: frame.is_independent(), data };
        let has_pcr = codecs.first() == Some(codec);
        self.packetizer.write(&unit, has_pcr, out);
    }
}

fn framing(track: &Track) -> Option<(Codec, Framing)> {
    let all = [
        (codec::Codec::H264, Codec::H264),
        (codec::Codec::Hevc, Codec::H265),
        (codec::Codec::Aac, Codec::Aac),
        (codec::Codec::Mp3, Codec::Mp3),
    ];
    let (_, codec) = all.into_iter().find(|(known, _)| *known == track.codec)?;
    Some((codec, Framing::new(codec, &track.config)?))
}
