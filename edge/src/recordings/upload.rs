//! Moves a batch's segments from the spool to the store.

use super::{
    Recordings, cues,
    name::FileName,
    segments::{Entry, Segments},
    spool::{self, Directory},
    store::{Folder, Listing, Part, UNLISTED_MAX, index_line, is_in_tail},
};
use futures_util::future::try_join_all;
use std::io;

/// A partial playlist is rewritten until it has this many segments.
const PART_SEGMENTS_MAX: usize = 128;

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
    /// Also returns the segments that the recording has so far.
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
        directory: &Directory,
        entries: &[Entry],
        has_lease: bool,
    ) -> anyhow::Result<Vec<Entry>> {
        let is_full = self.part.len() >= PART_SEGMENTS_MAX && self.unlisted == 0;
        // Without the lease, another edge may complete the recording at any time, and delete a part that holds no index.
        let mut part = if is_full || !(has_lease || self.part.has_index()) { Part::new() } else { self.part.clone() };
        let (mut stored, mut uploads, mut bytes) = (Vec::new(), Vec::new(), 0);
        // Readers find captions and markers only in playlists.
        let mut has_cues = false;
        for entry in entries {
            let content = match tokio::fs::read(directory.path_of(entry)).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                content => Some(content?.into()),
            };
            let prepared = content.and_then(|content| {
                let Some(checksums) = entry.name.fmp4 else { return Some((content, None, None)) };
                let (init, data) = spool::split(content, checksums)?;
                let line = index_line(entry.name, init.clone(), &data)?;
                Some((data, Some((checksums.init, init)), Some(line)))
            });
            let Some((data, init, line)) = prepared else {
                tracing::warn!(folder = %self.folder, segment = %entry.name, "a spooled segment is missing or damaged");
                // Completing the recording turns it into a gap.
                part.add(*entry, None);
                continue;
            };
            if let Some((checksum, init)) = init.filter(|(checksum, _)| self.saved_init != Some(*checksum)) {
                bytes += init.len();
                self.folder.save(FileName::Init(checksum), init).await?;
                self.saved_init = Some(checksum);
            }
            bytes += data.len();
            has_cues |= line.as_deref().is_some_and(cues::is_in);
            part.add(*entry, line);
            stored.push(*entry);
            uploads.push(self.folder.save_segment(entry, data));
        }
        try_join_all(uploads).await?;
        let lost = entries.len() - stored.len();
        if has_lease && lost == 0 && !has_cues && self.may_stay_unlisted(entries).await? {
            self.unlisted += entries.len();
        } else {
            self.folder.save_part(&part).await?;
            self.unlisted = 0;
        }
        (self.part, self.last) = (part, entries.last().copied());
        shared.metrics.recordings.bytes.inc_by(bytes as u64);
        shared.storage_metrics.lost.inc_by(lost as u64);
        Ok(stored)
    }

    async fn may_stay_unlisted(&mut self, entries: &[Entry]) -> anyhow::Result<bool> {
        let (Some(last), Some(first)) = (&self.last, entries.first()) else { return Ok(false) };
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

    /// Lists the tail of a recording that goes on, because an edge of 0.3 may continue it.
    pub(super) async fn close(&self) -> anyhow::Result<()> {
        if self.unlisted > 0 && self.folder.is_current(&Listing::default()).await? {
            self.folder.save_part(&self.part).await?;
        }
        Ok(())
    }
}
