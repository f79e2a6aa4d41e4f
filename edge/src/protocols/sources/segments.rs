//! Demuxes what a source has fetched into [`Item`]s: transport streams, fragmented MP4 and packed audio.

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
        Self {
            aligner: Aligner::default(),
            demuxer: Demuxer::new(TrackSelection::default()),
            tracks: PerTrack::default(),
            has_other_tracks: false,
            started: Instant::now(),
        }
    }
}

impl TransportStream {
    pub(super) fn push(&mut self, data: &[u8]) -> Result<Vec<Item>, Error> {
        let packets = self.aligner.push(data).map_err(|_| pull::Error::Unreadable("MPEG-TS"))?;
        let now = self.started.elapsed();
        let demuxed = limited(&packets, |piece, out| self.demuxer.push(now, piece, out))?;
        let mut items = Vec::with_capacity(demuxed.len());
        let tracks = self.demuxer.tracks();
        if tracks != self.tracks {
            self.tracks = tracks;
            items.push(Item::Expect(tracks));
        }
        if self.demuxer.has_other_tracks() && !self.has_other_tracks {
            self.has_other_tracks = true;
            items.push(Item::Demuxed(Demuxed::OtherTrack));
        }
        items.extend(demuxed.into_iter().map(Item::Demuxed));
        Ok(items)
    }

    /// Flushes the frames that the demuxer still holds, and resets it for another stream.
    pub(super) fn finish(&mut self) -> Vec<Item> {
        let mut demuxed = Vec::new();
        std::mem::take(self).demuxer.finish(&mut demuxed);
        demuxed.into_iter().map(Item::Demuxed).collect()
    }

    /// Takes a whole segment that continues the stream.
    pub(super) fn segment(&mut self, data: &[u8]) -> Result<Vec<Item>, Error> {
        self.demuxer.next_segment();
        self.push(data)
    }

    /// Ends the previous stream, and takes the first segment of another.
    pub(super) fn first_segment(&mut self, data: &[u8]) -> Result<Vec<Item>, Error> {
        let mut items = self.finish();
        items.extend(self.segment(data)?);
        Ok(items)
    }
}

/// The frames of a recording's segment in decoding order, after their configurations if `is_first`.
pub(super) fn fmp4(init: &Init, data: &Bytes, is_first: bool) -> Result<Vec<Item>, Error> {
    let frames = cmaf::frames(init, data).map_err(|_| Error::Unsupported("this kind of fragmented MP4"))?;
    let announce = |track: &cmaf::InitTrack| Demuxed::Track(track.format.to_track(TrackId::main(track.format.kind())));
    let tracks: Vec<_> = init.iter().filter(|_| is_first).map(announce).collect();
    Ok(tracks.into_iter().chain(frames.into_iter().map(Demuxed::Frame)).map(Item::Demuxed).collect())
}

/// Demuxes piece by piece, to limit the number of frames.
fn limited(data: &[u8], mut demux: impl FnMut(&[u8], &mut Vec<Demuxed>)) -> Result<Vec<Demuxed>, Error> {
    const PIECE_LEN: usize = 256 * media::format::mpegts::PACKET_LEN;
    let mut demuxed = Vec::new();
    // Without data, a demuxer still has to see the time pass.
    for piece in data.chunks(PIECE_LEN).chain(data.is_empty().then_some(data)) {
        demux(piece, &mut demuxed);
        if demuxed.len() > pull::SEGMENT_FRAMES_MAX {
            return Err(Error::Unsupported("a segment with this many frames"));
        }
    }
    Ok(demuxed)
}

/// Fragmented MP4 of another server.
pub(super) struct Fragmented {
    demuxer: pull::mp4::Demuxer,
    is_announced: bool,
}

impl Fragmented {
    pub(super) fn new(init: &[u8]) -> Result<Self, Error> {
        Ok(Self {
            demuxer: pull::mp4::Demuxer::new(init).ok_or(pull::Error::Unreadable("fragmented MP4"))?,
            is_announced: false,
        })
    }

    pub(super) fn push(&mut self, data: &[u8]) -> Vec<Item> {
        let frames = self.demuxer.frames(data);
        let mut items = Vec::new();
        if !frames.is_empty() && !self.is_announced {
            self.is_announced = true;
            items.extend(self.demuxer.tracks().map(Demuxed::Track).map(Item::Demuxed));
        }
        items.extend(frames.into_iter().map(Demuxed::Frame).map(Item::Demuxed));
        items
    }
}

/// ADTS or MPEG audio without a container.
#[derive(Default)]
pub(super) struct PackedAudio {
    framer: AudioFramer,
    has_frames: bool,
}

impl PackedAudio {
    /// Without a timestamp in an ID3 tag, it continues the previous data.
    pub(super) fn push(&mut self, data: &[u8]) -> Result<Vec<Item>, Error> {
        let (time, frames) = pull::http::split_id3(data);
        let track = Track::new(TrackId::AUDIO, Codec::Aac, Bytes::new());
        let mut time = if time.is_none() && !self.has_frames { Some(MediaTime::ZERO) } else { time };
        let demuxed = limited(frames, |piece, out| self.framer.push(&track, time.take(), piece, out))?;
        self.has_frames |= !demuxed.is_empty();
        Ok(demuxed.into_iter().map(Item::Demuxed).collect())
    }
}

#[cfg(test)]
mod tests {
    #[test]
    fn a_segment_of_tiny_frames_is_refused() {
        let demux = |count| {
            super::PackedAudio::default()
                .push(&b"\xFF\xF1\x60\x40\x01\x1F\xFCa".repeat(count))
                .ok()
                .map(|items| items.len())
        };
        assert_eq!([demux(10_000), demux(1_000_000)], [Some(10_000), None]);
    }
}
