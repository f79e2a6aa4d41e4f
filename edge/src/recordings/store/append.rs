//! Adds segments to a recording in a folder, in one blocking call and without rewriting its partial playlist.

use super::{Folder, Part, StoreResult, WRITE_TIMEOUT};
use crate::recordings::{segments::Entry, spool::blocking};
use bytes::Bytes;
use futures_util::TryFutureExt as _;
use std::{
    fs::{self, File},
    io::{self, Write as _},
    path::Path,
};

impl Folder {
    /// Stores the segments, and appends `continuation` to its playlist, which must exist.
    ///
    /// After an error, the playlist may end in the middle of a line.
    pub(crate) async fn append(&self, segments: Vec<(Entry, Bytes)>, continuation: &Part) -> StoreResult<()> {
        let mount = self.store.local.clone().ok_or(io::Error::from(io::ErrorKind::Unsupported))?;
        let directory = mount.root.join(self.path.as_ref());
        let playlist = mount.root.join(self.part_path(continuation.id).as_ref());
        let lines = continuation.render_continuation();
        let write = blocking(move || {
            mount.check()?;
            let mut playlist = File::options().append(true).open(playlist)?;
            for (entry, data) in &segments {
                write_segment(&directory, entry, data)?;
            }
            playlist.write_all(lines.as_bytes())?;
            // In this order, a journal commits the names and the playlist together.
            playlist.sync_data()?;
            File::open(directory)?.sync_all()?;
            mount.check()
        });
        self.store.call_unchecked(WRITE_TIMEOUT, write.err_into()).await
    }
}

/// The file gets its name once it is on disk, because another edge may have listed that name already.
fn write_segment(directory: &Path, entry: &Entry, data: &[u8]) -> io::Result<()> {
    // Listings of the store skip names that end in `#` and digits.
    let staged = directory.join(format!("{}#{}", entry.name, u32::from_be_bytes(kit::random::bytes())));
    let mut file = File::create_new(&staged)?;
    let written = file.write_all(data).and_then(|()| file.sync_data());
    // Some network file systems upload a file when it is closed.
    drop(file);
    let result = written.and_then(|()| fs::rename(&staged, directory.join(entry.name.to_string())));
    result.inspect_err(|_| drop(fs::remove_file(&staged)))
}
