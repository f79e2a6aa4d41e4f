//! Where a backup is written: a new file or standard output. It leaves the free space that running recordings need.

use super::{
    STDIO,
    layout::{Layout, existing},
};
use anyhow::{Context as _, ensure};
use rustix::fs::fstatvfs;
use std::{
    fs::{File, Permissions},
    io::{self, IsTerminal as _, Write},
    os::{
        fd::AsFd as _,
        unix::fs::{MetadataExt as _, PermissionsExt as _},
    },
    path::{Path, PathBuf},
    rc::{Rc, Weak},
};
use supervisor::say;
use tempfile::{NamedTempFile, TempPath};

/// Recordings keep growing until the backup is moved away, so a backup that includes them leaves a second reserve of
/// free space, of at most this size.
const HEADROOM_BYTES_MAX: u64 = 1 << 30;
/// An upper estimate of a file's ZIP headers, which hold its name twice.
const ENTRY_OVERHEAD_BYTES: u64 = 512;

/// The name that a file has while it is written, and its final one.
struct Rename {
    temporary: TempPath,
    path: PathBuf,
}

pub(super) struct Output {
    file: Rc<File>,
    /// A file has mode 0600, and gets its name only when it is complete.
    rename: Option<Rename>,
    /// The bytes that must stay free on its disk. `None` for a pipe.
    keep_free: Option<u64>,
}

impl Output {
    /// With `recordings`, fails at once if they do not fit.
    pub(super) fn create(path: &Path, layout: &Layout, recordings: bool) -> anyhow::Result<Self> {
        let (file, rename) = open(path)?;
        let own = file.metadata()?;
        let keep_free = if own.is_file() { Some(keep_free(&file, layout, recordings)?) } else { None };
        if recordings && let Some(keep_free) = keep_free {
            let mut bytes = 0;
            layout.walk(&mut |_, path| {
                let Some(source) = existing(path.metadata())? else { return Ok(()) };
                let is_other = (source.dev(), source.ino()) != (own.dev(), own.ino());
                ensure!(is_other, "the backup would contain itself: save it outside the recordings");
                bytes += source.len() + ENTRY_OVERHEAD_BYTES;
                Ok(())
            })?;
            check_room(&file, bytes, keep_free)?;
        }
        Ok(Self { file: Rc::new(file), rename, keep_free })
    }

    pub(super) fn sink(&self) -> Sink {
        Sink { file: Rc::downgrade(&self.file), keep_free: self.keep_free, written: 0 }
    }

    pub(super) fn commit(self) -> anyhow::Result<()> {
        if self.file.metadata()?.is_file() {
            self.file.sync_all()?;
        }
        let Some(Rename { temporary, path }) = self.rename else { return Ok(()) };
        temporary.persist_noclobber(&path).with_context(|| path.display().to_string())
    }
}

/// Discards what is written after its [`Output`] is dropped. A dropped ZIP writer appends its index, which would make a failed backup look complete.
pub(super) struct Sink {
    file: Weak<File>,
    keep_free: Option<u64>,
    pub(super) written: u64,
}

impl Write for Sink {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let Some(file) = self.file.upgrade() else { return Ok(bytes.len()) };
        if let Some(keep_free) = self.keep_free {
            check_room(&file, bytes.len() as u64, keep_free)?;
        }
        let count = (&*file).write(bytes)?;
        self.written += count as u64;
        Ok(count)
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

fn open(path: &Path) -> anyhow::Result<(File, Option<Rename>)> {
    if path == Path::new(STDIO) {
        ensure!(!io::stdout().is_terminal(), "standard output is a terminal: redirect it to a file or a program");
        let file = io::stdout().as_fd().try_clone_to_owned()?.into();
        if let Err(error) = make_private(&file) {
            say::note(&format!(
                "Other users can read this backup, which has every secret ({error}). Run `chmod 600` on it."
            ));
        }
        return Ok((file, None));
    }
    let is_folder = path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
    ensure!(!is_folder, "{} is a folder: name a file, such as keystone.zip", path.display());
    ensure!(!path.exists(), "{} already exists: choose another file name", path.display());
    let path = std::path::absolute(path)?;
    let folder = path.parent().unwrap_or(&path);
    let created = NamedTempFile::with_prefix_in(".keystone-backup-", folder);
    let (file, temporary) = created.with_context(|| format!("cannot write to {}", folder.display()))?.into_parts();
    Ok((file, Some(Rename { temporary, path })))
}

/// The shell creates the file of a redirection with its own umask.
fn make_private(file: &File) -> io::Result<()> {
    let meta = file.metadata()?;
    if meta.is_file() && meta.mode() & 0o077 != 0 {
        file.set_permissions(Permissions::from_mode(0o600))?;
    }
    Ok(())
}

/// The free and total bytes of a file's disk.
struct DiskSpace {
    free: u64,
    size: u64,
}

fn space(file: &File) -> io::Result<DiskSpace> {
    let stats = fstatvfs(file)?;
    Ok(DiskSpace {
        free: stats.f_bavail.saturating_mul(stats.f_frsize),
        size: stats.f_blocks.saturating_mul(stats.f_frsize),
    })
}

fn keep_free(file: &File, layout: &Layout, recordings: bool) -> anyhow::Result<u64> {
    let device = file.metadata()?.dev();
    if !layout.folders().any(|(_, folder)| folder.metadata().is_ok_and(|folder| folder.dev() == device)) {
        return Ok(0);
    }
    let DiskSpace { free, size } = space(file)?;
    let reserve = match layout.setting("RECORDINGS_MIN_FREE_MB") {
        Some(megabytes) => u64::from(megabytes.parse::<u32>().context("RECORDINGS_MIN_FREE_MB")?) << 20,
        None => kit::env::default_min_free_bytes(size),
    };
    Ok(match recordings {
        true => reserve + reserve.min(HEADROOM_BYTES_MAX),
        // Recordings have stopped already, and the database is still worth saving.
        false if free < reserve => 0,
        false => reserve,
    })
}

fn check_room(file: &File, bytes: u64, keep_free: u64) -> io::Result<()> {
    let DiskSpace { free, size } = space(file)?;
    // Some network file systems report no size.
    if size == 0 || free >= bytes.saturating_add(keep_free) {
        return Ok(());
    }
    let bytes = bytes.div_ceil(1_000_000);
    let free = free.div_ceil(1_000_000);
    let keep_free = keep_free.div_ceil(1_000_000);
    let reserved = if keep_free > 0 { format!(", of which recordings need {keep_free} MB") } else { String::new() };
    Err(io::Error::other(format!(
        "not enough space for another {bytes} MB: the disk has {free} MB free{reserved}. Save to another disk, pipe `keystone backup -` to another machine, or add --no-recordings"
    )))
}
