//! Serves the start of a recording with a track that begins only later. FFmpeg ignores any that the first segment lacks.
//!
//! A segment that lacks the track is padded with it, in the format of the first later segment that has it.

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
struct Described {
    entry: Entry,
    init: Init,
}

impl Recordings {
    pub(crate) async fn padded_file(&self, of: &Playable, variant: Variant, name: &str) -> Result<Bytes, ApiError> {
        let file = FileName::parse(name).ok_or(ApiError::SegmentNotFound)?;
        let reader = self.reader_of(of).await?;
        let Some([own, later]) = Box::pin(self.find_later(of, file)).await? else {
            return Box::pin(self.variant_file(of, variant, name)).await;
        };
        let data = reader.file(FileName::Segment(own.entry.name)).await?;
        let template = reader.file(FileName::Segment(later.entry.name)).await?;
        let start = MediaTime::from_millis(own.entry.details.ok_or(DAMAGED)?.start_ms);
        let span = start..start + MediaTime::from_millis(own.entry.duration_ms.cast_signed());
        let (init, data) =
            hls::pad((&own.init, &data), span, (&later.init, &template), variant.tracks).map_err(|_| DAMAGED)?;
        let video = match file {
            FileName::Init(_) => return Ok(init.data),
            FileName::Segment(_) => return Ok(data),
            FileName::MpegTs(_) if !variant.is_copy() => None,
            FileName::MpegTs(name) if own.init.tracks.video.is_some() => {
                Box::pin(self.converted(of, &own.init, name)).await?
            }
            FileName::MpegTs(_) => {
                let frames = Box::pin(self.converted(of, &later.init, later.entry.name)).await?;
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
        // These are the first segments of each init section, from the file's own segment on.
        let mut changes: Vec<(Entry, u32)> = Vec::new();
        for entry in listing.segments.all().skip_while(|entry| !is_own(entry)) {
            if let Some(checksum) = entry.name.init()
                && changes.last().is_none_or(|(_, previous)| *previous != checksum)
            {
                changes.push((*entry, checksum));
            }
            if changes.len() == INSPECTED_INITS_MAX {
                break;
            }
        }
        let Some(((own, checksum), rest)) = changes.split_first() else { return Ok(None) };
        if !is_own(own) {
            return Ok(None);
        }
        let init = reader.init(*checksum).await?;
        let has_all_tracks = init.iter().count() >= TrackKind::ALL.len();
        if has_all_tracks {
            return Ok(None);
        }
        for (entry, checksum) in rest {
            let later = reader.init(*checksum).await?;
            if adds_track(&init, &later) {
                return Ok(Some([Described { entry: *own, init }, Described { entry: *entry, init: later }]));
            }
        }
        Ok(None)
    }
}
