//! Demuxes transport streams and fragmented MP4, and plays segments in real time.

use super::{
    error::Error,
    sink::{Item, Sink},
};
use bytes::Bytes;
use media::{
    Demuxed, MediaTime, PerTrack, TrackId,
    format::{
        cmaf::{self, Init},
        mpegts::{Aligner, Demuxer},
    },
    pulled::Playout,
};
use proto::wire::srt::TrackSelection;
use std::collections::VecDeque;
use tokio::{
    sync::mpsc,
    time::{Instant, sleep},
};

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

fn timestamp(item: &Item) -> Option<MediaTime> {
    if let Item::Demuxed(Demuxed::Frame(frame)) = item { Some(frame.dts) } else { None }
}

/// Merges the segments of one or two playlists by their timestamps. Returns when all have ended.
pub(super) async fn play(playlists: Vec<mpsc::Receiver<Vec<Item>>>, sink: &mut Sink) -> Result<(), Error> {
    let mut playlists: Vec<_> = playlists.into_iter().map(|segments| (segments, VecDeque::new())).collect();
    let (mut playout, started) = (Playout::default(), Instant::now());
    loop {
        for (segments, items) in &mut playlists {
            while items.is_empty()
                && let Some(next) = segments.recv().await
            {
                *items = next.into();
            }
        }
        let waiting = playlists.iter_mut().map(|(_, items)| items).filter(|items| !items.is_empty());
        let Some(item) = waiting.min_by_key(|items| items.front().and_then(timestamp)).and_then(VecDeque::pop_front)
        else {
            return Ok(());
        };
        if let Some(time) = timestamp(&item) {
            sleep(playout.delay(started.elapsed(), time)).await;
        }
        sink.send(item).await?;
    }
}
