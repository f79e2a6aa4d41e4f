//! Serves the start of a recording with a track that begins only later. FFmpeg ignores any that the first segment lacks.

use super::{Playable, Recordings, name::FileName, reader::DAMAGED, segments::Entry, variants::INSPECTED_INITS_MAX};
use crate::error::ApiError;
use bytes::Bytes;
use media::{
    MediaTime, TrackKind,
    format::cmaf::{self, Init, Selection},
    hls::{self, Variant},
};

pub(super) fn adds_track(init: &Init, later: &Init) -> bool {
    TrackKind::ALL.into_iter().any(|kind| init.tracks[kind].is_none() && later.tracks[kind].is_some())
}

/// A segment and its init section.
type Described = (Entry, Init);

impl Recordings {
    pub(crate) async fn padded_file(&self, of: &Playable, variant: Variant, name: &str) -> Result<Bytes, ApiError> {
        let file = FileName::parse(name).ok_or(ApiError::SegmentNotFound)?;
        let reader = self.reader_of(of).await?;
        let Some([own, later]) = Box::pin(self.find_later(of, file)).await? else {
            return Box::pin(self.variant_file(of, variant, name)).await;
        };
        let data = reader.file(FileName::Segment(own.0.name)).await?;
        let template = reader.file(FileName::Segment(later.0.name)).await?;
        let start = MediaTime::from_millis(own.0.details.ok_or(DAMAGED)?.start_ms);
        let span = start..start + MediaTime::from_millis(own.0.duration_ms.cast_signed());
        let (init, data) =
            hls::pad((&own.1, &data), span, (&later.1, &template), variant.tracks).map_err(|_| DAMAGED)?;
        let video = match file {
            FileName::Init(_) => return Ok(init.data),
            FileName::Segment(_) => return Ok(data),
            FileName::MpegTs(_) if !variant.is_copy() => None,
            FileName::MpegTs(name) if own.1.tracks.video.is_some() => {
                Box::pin(self.converted(of, &own.1, name)).await?
            }
            FileName::MpegTs(_) => {
                let frames = Box::pin(self.converted(of, &later.1, later.0.name)).await?;
                frames.map(|frames| frames.iter().take(1).map(|first| first.clone().at(start)).collect())
            }
        };
        let body = match video {
            Some(frames) => cmaf::with_video(&init, &data, Selection::Stored, &frames),
            None if init.fits_mpegts() => cmaf::to_mpegts(&init, &data),
            None => return Err(ApiError::SegmentNotFound),
        };
        body.map_err(|_| DAMAGED)
    }

    /// The file's segment, and the next one that has a track which it lacks.
    async fn find_later(&self, of: &Playable, file: FileName) -> Result<Option<[Described; 2]>, ApiError> {
        let (reader, listing) = self.open(of).await?;
        let is_own =
            |entry: &Entry| file.segment() == Some(entry.name) || entry.name.init().map(FileName::Init) == Some(file);
        let mut previous = None;
        let changes = listing.segments.all().skip_while(|entry| !is_own(entry)).filter_map(|entry| {
            entry.name.init().filter(|init| previous.replace(*init) != Some(*init)).map(|init| (*entry, init))
        });
        let changes = Vec::from_iter(changes.take(INSPECTED_INITS_MAX));
        let Some(((own, checksum), rest)) = changes.split_first().filter(|((first, _), _)| is_own(first)) else {
            return Ok(None);
        };
        let init = reader.init(*checksum).await?;
        for (entry, checksum) in if init.iter().count() < TrackKind::ALL.len() { rest } else { &[] } {
            let later = reader.init(*checksum).await?;
            if adds_track(&init, &later) {
                return Ok(Some([(*own, init), (*entry, later)]));
            }
        }
        Ok(None)
    }
}
