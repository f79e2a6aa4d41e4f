//! The spool holds segments on the edge's disk until the store has them. All functions block.
//!
//! | path | holds |
//! |---|---|
//! | `{stream}.{recording}.{batch}/lock` | locked by the process that uploads this directory, so edges can share a spool. It holds the [`version`] |
//! | `{stream}.{recording}.{batch}/{duration}-{flags}-{name}@{details}` | a fragmented MP4 segment, after its init section |
//! | `{stream}.{recording}.{batch}/{duration}-{flags}-{name}` | an MPEG-TS segment |

use super::{
    name::{Checksums, SegmentName, checksum},
    segments::{Details, Entry},
    version,
};
use bytes::{Buf as _, Bytes};
use parking_lot::Mutex;
use proto::{RecordingId, StreamId};
use std::{
    fs::{
        DirBuilder, File, TryLockError, {self},
    },
    io::{
        Read as _, Write as _, {self},
    },
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};

const LOCK: &str = "lock";
const LOCK_LEN_MAX: u64 = 1_024;
/// A segment has this name until all of it is on disk.
const PARTIAL: &str = "partial";

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct BatchKey {
    pub(super) stream: StreamId,
    pub(super) recording: RecordingId,
    pub(super) batch: u32,
}

impl BatchKey {
    fn parse(name: &str) -> Option<Self> {
        let (stream, rest) = name.split_once('.')?;
        let (recording, batch) = rest.split_once('.')?;
        Some(Self { stream: stream.parse().ok()?, recording: recording.parse().ok()?, batch: batch.parse().ok()? })
    }
}

pub(super) fn entry_name(entry: &Entry) -> String {
    let flags = u8::from(entry.discontinuity) | (u8::from(entry.follows_loss) << 1);
    let details = entry.details.map(|details| format!("@{details}")).unwrap_or_default();
    format!("{}-{flags}-{}{details}", entry.duration_ms, entry.name)
}

pub(super) fn parse_entry(name: &str) -> Option<Entry> {
    let (name, details) = match name.split_once('@') {
        Some((name, details)) => (name, Some(Details::parse(details)?)),
        None => (name, None),
    };
    let mut parts = name.splitn(3, '-');
    let duration_ms: u64 = parts.next()?.parse().ok()?;
    let flags: u8 = parts.next()?.parse().ok()?;
    let name = SegmentName::parse(parts.next()?)?;
    Some(Entry { name, duration_ms, discontinuity: flags & 1 != 0, follows_loss: flags & 2 != 0, details })
}

/// The content of a fragmented MP4 segment's file.
pub(super) fn join(init: &[u8], data: &[u8]) -> Bytes {
    [&(init.len() as u64).to_be_bytes()[..], init, data].concat().into()
}

/// Reverses [`join`]; `None` if the content is damaged.
pub(super) fn split(mut content: Bytes, expected: Checksums) -> Option<(Bytes, Bytes)> {
    let len = usize::try_from(content.try_get_u64().ok()?).ok()?;
    let init = content.split_to(len.min(content.len()));
    (Checksums { init: checksum(&init), data: checksum(&content), cut: None } == expected).then_some((init, content))
}

/// Runs spool I/O off the async threads.
pub(super) async fn blocking<T: Send + 'static>(
    work: impl FnOnce() -> io::Result<T> + Send + 'static,
) -> io::Result<T> {
    tokio::task::spawn_blocking(work).await?
}

/// The directory of one batch, locked until this is dropped or the process ends.
#[derive(Debug)]
pub(super) struct Directory {
    path: PathBuf,
    _lock: File,
    /// Held while [`PARTIAL`] is in use.
    writing: Mutex<()>,
}

impl Directory {
    pub(super) fn create(spool: &Path, key: &BatchKey) -> io::Result<Self> {
        let name = format!("{}.{}.{}", key.stream, key.recording, key.batch);
        // Other edges must not find it before it is locked.
        let hidden = spool.join(format!(".{name}"));
        let path = spool.join(name);
        DirBuilder::new().recursive(true).mode(0o700).create(&hidden)?;
        let mut lock = File::create(hidden.join(LOCK))?;
        lock.try_lock()?;
        lock.write_all(version::mark().as_bytes())?;
        lock.sync_all()?;
        fs::rename(hidden, &path)?;
        File::open(spool)?.sync_all()?;
        Ok(Self { path, _lock: lock, writing: Mutex::default() })
    }

    /// Locks a directory and lists its segments; `None` if a process has it.
    fn adopt(path: PathBuf) -> io::Result<Option<(Self, Vec<Entry>)>> {
        let lock = File::options().read(true).write(true).open(path.join(LOCK))?;
        match lock.try_lock() {
            Ok(()) => {}
            Err(TryLockError::WouldBlock) => return Ok(None),
            Err(TryLockError::Error(error)) => return Err(error),
        }
        let mut mark = Vec::new();
        let mut entries = Vec::new();
        (&lock).take(LOCK_LEN_MAX).read_to_end(&mut mark)?;
        version::check(&String::from_utf8_lossy(&mark)).map_err(io::Error::other)?;
        for item in fs::read_dir(&path)? {
            let name = item?.file_name();
            if name != LOCK && name != PARTIAL {
                // It may be a newer version's, which must find it again.
                let unknown = || io::Error::other(format!("unknown file {}", name.display()));
                entries.push(name.to_str().and_then(parse_entry).ok_or_else(unknown)?);
            }
        }
        entries.sort_by_key(Entry::order);
        Ok(Some((Self { path, _lock: lock, writing: Mutex::default() }, entries)))
    }

    pub(super) fn write(&self, entry: &Entry, body: &[u8]) -> io::Result<()> {
        let _writing = self.writing.lock();
        let mut partial = File::create(self.path.join(PARTIAL))?;
        partial.write_all(body)?;
        partial.sync_all()?;
        fs::rename(self.path.join(PARTIAL), self.path_of(entry))?;
        File::open(&self.path)?.sync_all()
    }

    pub(super) fn path_of(&self, entry: &Entry) -> PathBuf {
        self.path.join(entry_name(entry))
    }

    pub(super) fn remove(&self) -> io::Result<()> {
        fs::remove_dir_all(&self.path)
    }
}

/// The directories that no process has.
#[derive(Debug, Default)]
pub(super) struct Abandoned {
    pub(super) batches: Vec<(BatchKey, Directory, Vec<Entry>)>,
    /// These are left as they are.
    pub(super) unreadable: Vec<(PathBuf, io::Error)>,
}

/// Locks up to `limit` directories that no process has.
pub(super) fn abandoned(spool: &Path, limit: usize) -> io::Result<Abandoned> {
    let mut found = Abandoned::default();
    for item in fs::read_dir(spool)?.flatten() {
        if found.batches.len() >= limit {
            break;
        }
        let Some(key) = item.file_name().to_str().and_then(BatchKey::parse) else { continue };
        match Directory::adopt(item.path()) {
            Ok(adopted) => found.batches.extend(adopted.map(|(directory, entries)| (key, directory, entries))),
            // Its owner is removing it.
            Err(error) if error.kind() == io::ErrorKind::NotFound => {}
            Err(error) => found.unreadable.push((item.path(), error)),
        }
    }
    Ok(found)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::recordings::segments::tests::{fmp4, legacy};

    #[test]
    fn a_directory_is_adopted_once_its_owner_is_gone_without_the_half_written_segment() {
        let spool = std::env::temp_dir().join(format!("edge-spool-{}", kit::random::letters(8)));
        let key = BatchKey { stream: "my-cam".parse().unwrap(), recording: RecordingId::from_bytes([1; 16]), batch: 7 };
        let entries = [Entry { discontinuity: true, ..legacy(1, 9) }, Entry { follows_loss: true, ..fmp4(1, 10) }];
        let directory = Directory::create(&spool, &key).unwrap();
        entries.iter().for_each(|entry| directory.write(entry, b"segment").unwrap());
        fs::write(directory.path.join(PARTIAL), "seg").unwrap();
        assert!(abandoned(&spool, 9).unwrap().batches.is_empty());
        drop(directory);
        let (found, directory, listed) = abandoned(&spool, 9).unwrap().batches.remove(0);
        assert_eq!((found, listed), (key, entries.to_vec()));
        assert_eq!(fs::read(directory.path_of(&entries[1])).unwrap(), b"segment");
        assert!(abandoned(&spool, 9).unwrap().batches.is_empty());
        fs::remove_dir_all(spool).unwrap();
    }

    #[test]
    fn an_unmarked_directory_is_adopted_and_a_newer_one_is_left() {
        let spool = std::env::temp_dir().join(format!("edge-spool-{}", kit::random::letters(8)));
        let key = BatchKey { stream: "cam".parse().unwrap(), recording: RecordingId::from_bytes([1; 16]), batch: 7 };
        let directory = Directory::create(&spool, &key).unwrap();
        directory.write(&fmp4(1, 1), b"segment").unwrap();
        let path = directory.path.clone();
        drop(directory);
        assert_eq!(fs::read_to_string(path.join(LOCK)).unwrap(), "#KEYSTONE-VERSION:1\n");
        assert_eq!(fs::read_dir(&path).unwrap().count(), 2, "older releases know only the lock and segments");

        fs::write(path.join(LOCK), "#KEYSTONE-VERSION:2\n").unwrap();
        let Abandoned { batches, unreadable } = abandoned(&spool, 9).unwrap();
        assert!(batches.is_empty() && unreadable[0].1.to_string().contains("a newer release"), "{unreadable:?}");
        fs::write(path.join(LOCK), "").unwrap();
        assert_eq!(abandoned(&spool, 9).unwrap().batches[0].2, [fmp4(1, 1)]);
        fs::remove_dir_all(spool).unwrap();
    }
}
