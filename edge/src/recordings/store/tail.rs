//! Finds the *tail* of a recording in a bucket: its newest segments, which no partial playlist lists yet.
//!
//! Buckets bill each PUT, so playlists are written only now and then. Instead, a segment carries its playlist entry as object metadata. It therefore
//! plays as soon as it is stored, and survives the loss of its edge and spool.

use super::{Folder, Part, READ_TIMEOUT, StoreResult, found, index_line};
use crate::recordings::{
    name::{FileName, SegmentName},
    segments::{Entry, Segments},
    spool::{entry_name, parse_entry},
};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use object_store::{Attribute, GetOptions, PutOptions};
use std::borrow::Cow;

/// With a playlist after so many segments, a segment costs 1.06 PUT requests.
pub(crate) const UNLISTED_MAX: usize = 15;
const ENTRY: Attribute = Attribute::Metadata(Cow::Borrowed("entry"));

/// Whether a segment can follow another in a tail. It must come next in the bucket's order of keys too.
pub(crate) fn is_in_tail(name: SegmentName, previous: SegmentName) -> bool {
    name.fmp4.is_some()
        && name.epoch == previous.epoch
        && name.follows(previous)
        && name.to_string() > previous.to_string()
}

impl Folder {
    pub(crate) async fn save_segment(&self, entry: &Entry, body: Bytes) -> StoreResult<()> {
        let mut options = PutOptions::default();
        options.attributes.insert(ENTRY, entry_name(entry).into());
        self.store.put(self.child(&entry.name.to_string()), body, options).await
    }

    /// The entry in a segment's metadata.
    pub(crate) async fn describe(&self, name: SegmentName) -> StoreResult<Option<Entry>> {
        if self.store.folder().is_some() {
            return Ok(None);
        }
        let path = self.child(&name.to_string());
        let options = GetOptions { head: true, ..GetOptions::default() };
        let head = self.store.call(path, READ_TIMEOUT, |objects, path| async move {
            Ok(found(objects.get_opts(&path, options).await)?.map(|object| object.attributes))
        });
        let entry = head.await?.and_then(|attributes| parse_entry(attributes.get(&ENTRY)?));
        Ok(entry.filter(|entry| entry.name == name).map(|entry| entry.in_part(name.own_part())))
    }

    pub(super) async fn add_described(&self, segments: &mut Segments, names: Vec<SegmentName>) -> StoreResult<()> {
        let entries = stream::iter(names).map(|name| self.describe(name)).buffered(UNLISTED_MAX);
        segments.add(entries.try_collect::<Vec<_>>().await?.into_iter().flatten());
        Ok(())
    }

    /// Adds the segments that follow the last one without a gap. Concurrent uploads can finish in any order.
    pub(super) async fn read_tail(&self, segments: &mut Segments) -> StoreResult<()> {
        let last = segments.all().next_back().map(|entry| entry.name);
        let Some(mut last) = last else { return Ok(()) };
        if self.store.folder().is_some() {
            return Ok(());
        }
        let prefix = self.path.clone();
        let offset = self.child(&last.to_string());
        let later = self.store.call(prefix, READ_TIMEOUT, |objects, prefix| async move {
            objects.list_with_offset(Some(&prefix), &offset).take(2 * UNLISTED_MAX).try_collect::<Vec<_>>().await
        });
        let mut names = Vec::new();
        for name in later.await?.iter().filter_map(|object| SegmentName::parse(object.location.filename()?)) {
            if is_in_tail(name, last) {
                names.push(name);
                last = name;
            }
        }
        self.add_described(segments, names).await
    }

    /// Reads the sample index from the segment itself; `None` if that is missing or damaged.
    pub(crate) async fn read_index_line(&self, name: SegmentName) -> StoreResult<Option<String>> {
        let Some(init) = name.init() else { return Ok(None) };
        let (init, data) = tokio::try_join!(self.file(FileName::Init(init)), self.file(FileName::Segment(name)))?;
        Ok(init.zip(data).and_then(|(init, data)| index_line(name, init, &data)))
    }

    /// Writes a partial playlist for those of the segments that are known only by their metadata, and returns their index.
    pub(crate) async fn list_unlisted(&self, segments: &mut Segments) -> StoreResult<String> {
        let unlisted = Vec::from_iter(segments.all().filter(|entry| entry.is_unlisted()).copied());
        let mut part = Part::new();
        for entry in unlisted {
            if let Some(line) = self.read_index_line(entry.name).await? {
                part.add(entry, Some(line));
            }
        }
        if part.has_index() {
            self.save_part(&part).await?;
            segments.add(part.segments.all().copied());
        }
        Ok(part.index)
    }
}
