//! Demuxes transport streams, fragmented MP4 and packed audio.

use super::{error::Error, sink::Item};
use bytes::Bytes;
use media::{
    Demuxed, MediaTime, PerTrack, Track, TrackId,
    codec::Codec,
    format::{
        cmaf::{self, Init},
        mpegts::{Aligner, AudioFramer, Demuxer},
    },
};
use proto::wire::srt::TrackSelection;
use tokio::time::Instant;

/// Segments that wait for their turn, besides the one being played and the one being read.
pub(super) const PREFETCHED: usize = 1;

pub(super) struct TransportStream {
    aligner: Aligner,
    demuxer: Demuxer,
    tracks: PerTrack<bool>,
    has_other_tracks: bool,
    started: Instant,
}

impl Default for TransportStream {
    fn default() -> Self {
        let (aligner, tracks, has_other_tracks) = Default::default();
        Self {
            aligner,
            demuxer: Demuxer::new(TrackSelection::default()),
            tracks,
            has_other_tracks,
            started: Instant::now(),
        }
    }
}

impl TransportStream {
    pub(super) fn push(&mut self, data: &[u8]) -> Result<Vec<Item>, Error> {
        let packets = self
            .aligner
            .push(data)
            .map_err(|_| Error::Unsupported("media that is neither MPEG-TS nor fragmented MP4"))?;
        let mut demuxed = Vec::new();
        self.demuxer.push(self.started.elapsed(), &packets, &mut demuxed);
        let (tracks, has_others) = (self.demuxer.tracks(), self.demuxer.has_other_tracks());
        let expect = (std::mem::replace(&mut self.tracks, tracks) != tracks).then_some(Item::Expect(tracks));
        let notice = (has_others && !std::mem::replace(&mut self.has_other_tracks, has_others))
            .then_some(Item::Demuxed(Demuxed::OtherTrack));
        Ok(expect.into_iter().chain(notice).chain(demuxed.into_iter().map(Item::Demuxed)).collect())
    }

    /// The frames that were waiting for their end. What follows is another stream.
    pub(super) fn finish(&mut self) -> Vec<Item> {
        let mut demuxed = Vec::new();
        std::mem::take(self).demuxer.finish(&mut demuxed);
        demuxed.into_iter().map(Item::Demuxed).collect()
    }

    /// Takes a whole segment.
    pub(super) fn segment(&mut self, data: &[u8], is_discontinuous: bool) -> Result<Vec<Item>, Error> {
        let mut items = if is_discontinuous { self.finish() } else { Vec::new() };
        self.demuxer.next_segment();
        items.extend(self.push(data)?);
        Ok(items)
    }
}

/// The frames of a segment in decoding order, after their configurations if `is_first`.
pub(super) fn fmp4(init: &Init, data: &Bytes, is_first: bool) -> Result<Vec<Item>, Error> {
    let frames = cmaf::frames(init, data).map_err(|_| Error::Unsupported("this kind of fragmented MP4"))?;
    let announce = |track: &cmaf::Track| Demuxed::Track(track.format.to_track(TrackId::main(track.format.kind())));
    let tracks: Vec<_> = init.iter().filter(|_| is_first).map(announce).collect();
    Ok(tracks.into_iter().chain(frames.into_iter().map(Demuxed::Frame)).map(Item::Demuxed).collect())
}

pub(super) fn init(data: Bytes) -> Result<Init, Error> {
    Init::parse(data).map_err(|_| {
        Error::Unsupported("MP4 that is not fragmented, or has codecs other than H.264, HEVC, AV1, VP9, AAC and MP3")
    })
}

/// ADTS or MPEG audio without a container.
#[derive(Default)]
pub(super) struct PackedAudio {
    framer: AudioFramer,
    has_frames: bool,
}

impl PackedAudio {
    /// Without a timestamp in an ID3 tag, it continues the previous data.
    pub(super) fn push(&mut self, data: &[u8]) -> Vec<Item> {
        let ((time, frames), mut demuxed) = (pull::http::split_id3(data), Vec::new());
        let time = time.or((!self.has_frames).then_some(MediaTime::ZERO));
        self.framer.push(&Track::new(TrackId::AUDIO, Codec::Aac, Bytes::new()), time, frames, &mut demuxed);
        self.has_frames |= !demuxed.is_empty();
        demuxed.into_iter().map(Item::Demuxed).collect()
    }
}
