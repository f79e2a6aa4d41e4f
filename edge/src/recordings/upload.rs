//! Moves a batch's segments to the store.

use super::{
    Recordings,
    name::FileName,
    segments::{Entry, Segments},
    spool::{self, Directory},
    store::{Folder, Listing, Part, UNLISTED_MAX, index_line, is_in_tail},
};
use bytes::Bytes;
use futures_util::future::try_join_all;
use std::{io, sync::Arc};

/// A partial playlist grows until it has this many segments.
const PART_SEGMENTS_MAX: usize = 128;

/// The content of a segment.
#[derive(Debug)]
pub(super) struct Media {
    /// Empty for MPEG-TS.
    pub(super) init: Bytes,
    pub(super) data: Bytes,
    /// Its lines of the sample index. `None` for MPEG-TS, and if it cannot be parsed.
    pub(super) index: Option<String>,
}

impl Media {
    /// `None` if the spooled file is missing or damaged.
    pub(super) async fn read(directory: &Directory, entry: &Entry) -> io::Result<Option<Self>> {
        let content = match tokio::fs::read(directory.path_of(entry)).await {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            content => Bytes::from(content?),
        };
        let Some(checksums) = entry.name.fmp4 else {
            return Ok(Some(Self { init: Bytes::new(), data: content, index: None }));
        };
        let Some((init, data)) = spool::split(content, checksums) else { return Ok(None) };
        let index = index_line(entry.name, init.clone(), &data);
        Ok(Some(Self { init, data, index }))
    }
}

/// A segment that is about to be stored.
pub(super) struct Upload {
    pub(super) entry: Entry,
    /// `None` if the spool has lost it.
    pub(super) media: Option<Arc<Media>>,
}

pub(super) struct Uploader {
    folder: Folder,
    part: Part,
    saved_init: Option<u32>,
    last: Option<Entry>,
    /// Segments of `part` that its stored version lacks.
    unlisted: usize,
    /// Whether the store returns the metadata of segments. Folders and some S3 servers do not.
    keeps_metadata: Option<bool>,
}

impl Uploader {
    /// Opens a recording for uploads, and returns the segments that it has so far too.
    pub(super) async fn open(folder: Folder) -> anyhow::Result<(Self, Segments)> {
        let mut stored = folder.read(Listing::default()).await?.segments;
        // Readers would lose sight of the previous edge's tail once later segments are listed.
        folder.list_unlisted(&mut stored).await?;
        Ok((
            Self { folder, part: Part::new(), saved_init: None, last: None, unlisted: 0, keeps_metadata: None },
            stored,
        ))
    }

    /// Stores the segments and, unless readers find them without it, a playlist that names them. Returns those that were intact.
    ///
    /// After an error, the call can be repeated.
    pub(super) async fn upload(
        &mut self,
        shared: &Recordings,
        uploads: &[Upload],
        has_lease: bool,
    ) -> anyhow::Result<Vec<Entry>> {
        let is_full = self.part.len() >= PART_SEGMENTS_MAX && self.unlisted == 0;
        // Without the lease, another edge may complete the recording at any time, and delete a part that holds no index.
        if is_full || !(has_lease || self.part.has_index()) {
            self.part = Part::new();
        }
        let mut added = self.part.continuation();
        let mut segments = Vec::new();
        for Upload { entry, media } in uploads {
            let Some(media) = media.as_ref().filter(|media| media.index.is_some() || entry.name.fmp4.is_none()) else {
                tracing::warn!(folder = %self.folder, segment = %entry.name, "a spooled segment is missing or damaged");
                // Completing the recording turns it into a gap.
                added.add(*entry, None);
                continue;
            };
            if let Some(checksum) = entry.name.init().filter(|checksum| self.saved_init != Some(*checksum)) {
                self.folder.save(FileName::Init(checksum), media.init.clone()).await?;
                self.saved_init = Some(checksum);
                shared.metrics.recordings.bytes.inc_by(media.init.len() as u64);
            }
            added.add(*entry, media.index.clone());
            segments.push((*entry, media.data.clone()));
        }
        let stored = Vec::from_iter(segments.iter().map(|(entry, _)| *entry));
        let bytes: usize = segments.iter().map(|(_, data)| data.len()).sum();
        let lost = uploads.len() - stored.len();
        if shared.store.folder().is_some() {
            // A write that has timed out can still happen, so the next attempt uses another playlist.
            self.write_to_folder(segments, &added).await.inspect_err(|_| self.part = Part::new())?;
        } else {
            self.save_segments(&segments).await?;
            // Readers find captions and markers only in playlists.
            if has_lease && lost == 0 && !added.has_cues() && self.may_stay_unlisted(&stored).await? {
                self.unlisted += stored.len();
            } else {
                self.rewrite_part(&added).await?;
                self.unlisted = 0;
            }
        }
        self.part.extend(&added);
        self.last = uploads.last().map(|upload| upload.entry);
        shared.metrics.recordings.bytes.inc_by(bytes as u64);
        shared.storage_metrics.lost.inc_by(lost as u64);
        Ok(stored)
    }

    async fn write_to_folder(&self, segments: Vec<(Entry, Bytes)>, added: &Part) -> anyhow::Result<()> {
        // Readers can see half of an append. They would refuse half a header, and remember half a line of cues.
        if self.part.has_index() && !added.has_cues() {
            return Ok(self.folder.append(segments, added).await?);
        }
        self.save_segments(&segments).await?;
        self.rewrite_part(added).await
    }

    async fn save_segments(&self, segments: &[(Entry, Bytes)]) -> anyhow::Result<()> {
        try_join_all(segments.iter().map(|(entry, data)| self.folder.save_segment(entry, data.clone()))).await?;
        Ok(())
    }

    async fn rewrite_part(&self, added: &Part) -> anyhow::Result<()> {
        let mut part = self.part.clone();
        part.extend(added);
        Ok(self.folder.save_part(&part).await?)
    }

    async fn may_stay_unlisted(&mut self, entries: &[Entry]) -> anyhow::Result<bool> {
        let Some(last) = &self.last else { return Ok(false) };
        let Some(first) = entries.first() else { return Ok(false) };
        let mut pairs = std::iter::once(last).chain(entries).zip(entries);
        if self.unlisted + entries.len() > UNLISTED_MAX
            || !pairs.all(|(previous, entry)| is_in_tail(entry.name, previous.name))
        {
            return Ok(false);
        }
        if self.keeps_metadata.is_none() {
            self.keeps_metadata = Some(self.folder.describe(first.name).await?.is_some());
        }
        Ok(self.keeps_metadata == Some(true))
    }
}
