//! Moves a batch's segments from the spool to the store, in the container that the recording began with.

use super::{
    Recordings,
    index::{
        Sample, {self},
    },
    legacy::Numbering,
    name::{FileName, SegmentName},
    playlist::{
        Options, {self},
    },
    segments::{Details, Entry, Segments},
    spool::{
        Directory, {self},
    },
    store::{Folder, Listing},
};
use bytes::Bytes;
use futures_util::future::try_join_all;
use media::format::cmaf::{
    Init, {self},
};
use std::io;

/// A partial playlist is rewritten after every upload until it has this many segments.
const PART_SEGMENTS_MAX: usize = 128;

/// The partial playlist that uploads are added to.
#[derive(Clone)]
struct Part {
    id: u64,
    segments: Segments,
    index: String,
}

impl Part {
    fn new() -> Self {
        Self { id: u64::from_be_bytes(kit::random::bytes()), segments: Segments::default(), index: String::new() }
    }
}

/// A spooled segment in the form in which it is stored.
struct Prepared {
    data: Bytes,
    /// The init section and the line of the sample index, unless it is MPEG-TS.
    fmp4: Option<(Bytes, String)>,
}

pub(super) struct Uploader {
    folder: Folder,
    /// Set if the recording is stored as MPEG-TS.
    legacy: Option<Numbering>,
    part: Part,
    saved_init: Option<u32>,
}

impl Uploader {
    pub(super) async fn open(folder: Folder) -> anyhow::Result<Self> {
        let stored = folder.read(Listing::default()).await?.segments;
        let is_ts = stored.all().next().is_some_and(|first| first.name.fmp4.is_none());
        let handover = stored.all().rfind(|entry| entry.details.is_none()).map(|entry| entry.name);
        let handover_ms = match handover {
            Some(name) => folder.modified_ms(name).await?,
            None => None,
        };
        let legacy = is_ts.then(|| Numbering::new(&stored, handover_ms));
        Ok(Self { folder, legacy, part: Part::new(), saved_init: None })
    }

    /// Stores the segments, and then a playlist that names them. After an error, the call can be repeated.
    pub(super) async fn upload(
        &mut self,
        shared: &Recordings,
        directory: &Directory,
        entries: &[Entry],
        has_lease: bool,
    ) -> anyhow::Result<()> {
        // Without the lease, another edge may complete the recording at any time, and delete a part that holds no index.
        let is_closed =
            self.part.segments.all().len() >= PART_SEGMENTS_MAX || (!has_lease && self.part.index.is_empty());
        let mut part = if is_closed { Part::new() } else { self.part.clone() };
        let (mut files, mut saved_init, mut lost) = (Vec::new(), self.saved_init, 0);
        for spooled in entries {
            let converted = self.legacy.as_mut().map_or(Some(*spooled), |numbering| numbering.convert(*spooled));
            let Some(mut entry) = converted else { continue };
            let prepared = match tokio::fs::read(directory.path_of(spooled)).await {
                Err(error) if error.kind() == io::ErrorKind::NotFound => None,
                content => prepare(content?.into(), spooled.name, entry.name),
            };
            if let Some(Prepared { data, fmp4 }) = prepared {
                files.push((FileName::Segment(entry.name), data));
                if let Some((checksum, (init, line))) = entry.name.init().zip(fmp4) {
                    if saved_init.replace(checksum) != Some(checksum) {
                        files.push((FileName::Init(checksum), init));
                    }
                    part.index.push_str(&line);
                    entry.details = entry.details.map(|details| Details { part: Some(part.id), ..details });
                }
            } else {
                tracing::warn!(folder = %self.folder, segment = %spooled.name, "a spooled segment is missing or damaged");
                lost += 1;
            }
            // A lost segment is listed too: completing the recording turns it into a gap.
            part.segments.add([entry]);
        }
        let bytes: usize = files.iter().map(|(_, body)| body.len()).sum();
        try_join_all(files.into_iter().map(|(name, body)| self.folder.save(name, body))).await?;
        let text = playlist::render(&part.segments, Options { prefix: "../", ..Options::default() });
        self.folder.save_part(part.id, text + &part.index).await?;
        (self.part, self.saved_init) = (part, saved_init);
        shared.metrics.recordings.bytes.inc_by(bytes as u64);
        shared.storage_metrics.lost.inc_by(lost);
        Ok(())
    }
}

/// `None` if the content is damaged.
fn prepare(content: Bytes, spooled: SegmentName, stored: SegmentName) -> Option<Prepared> {
    let Some(checksums) = spooled.fmp4 else { return Some(Prepared { data: content, fmp4: None }) };
    let (init, data) = spool::split(content, checksums)?;
    let parsed = Init::parse(init.clone()).ok()?;
    if stored.fmp4.is_none() {
        return Some(Prepared { data: cmaf::to_mpegts(&parsed, &data).ok()?, fmp4: None });
    }
    let line = index::line(stored, cmaf::samples(&parsed, &data).ok()?.iter().map(Sample::from));
    Some(Prepared { data, fmp4: Some((init, line)) })
}
