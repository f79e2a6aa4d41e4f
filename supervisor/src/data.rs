//! A cluster's data directory; `paths::default_data_dir` chooses the default. One process at a time can lock it.
//!
//! Its entries include `lock` (with the pid), `version`, `secrets.json`, `admin.json`, `pg/`, `redis/`, `node-*/`,
//! `caddy/` and `log/`. The files of `make setup` (`venv/`, `bin/`) are left alone.

mod stores;

pub use stores::STORES_LINK;

use crate::{template::TemplateError, users::our_uid};
use std::{
    fs::{File, OpenOptions},
    io::{Read, Seek, Write},
    os::unix::fs::{MetadataExt, OpenOptionsExt, PermissionsExt},
    path::{Path, PathBuf},
};

/// The layout version. Increment it for a change that an older or newer program cannot read.
const LAYOUT: &str = "1";
/// Entries that only a cluster creates. Without a `version`, they indicate an interrupted start or an unrelated folder.
const CONTENT: [&str; 3] = ["pg", "redis", "secrets.json"];
/// Logs have viewers' addresses and the nodes' secrets, and recordings may be private.
const PRIVATE_FOLDERS: [&str; 3] = ["log", "recordings", "recordings-waiting"];
const RECOVER: &str = "restore a backup with `keystone restore`, or start a new cluster with another --data";

/// Why a data directory cannot be used. Each message includes a remedy.
#[derive(Debug, thiserror::Error)]
pub enum DataError {
    #[error("{} is in use by process {pid}: stop it (Ctrl-C in its terminal, or `kill {pid}`), or use another folder with --data", dir.display())]
    InUse { dir: PathBuf, pid: String },
    /// It belongs to another user.
    #[error("{} belongs to user id {owner}, not to the current user ({us}): run as that user (`sudo -u '#{owner}' keystone …`), or use another folder with --data", path.display())]
    Foreign { path: PathBuf, owner: u32, us: u32 },
    /// Made by a program with another layout.
    #[error("{} was made by another version of keystone (layout {found}, this one reads {LAYOUT}): move it away and start again", dir.display())]
    Layout { dir: PathBuf, found: String },
    /// There is content without a version.
    #[error("{} is not a complete cluster folder ({what} is there, `version` is not): {RECOVER}", dir.display())]
    HalfMade { dir: PathBuf, what: &'static str },
    #[error("PostgreSQL and Redis run as their own users, who cannot reach their files in {}: run `chmod o+x {}`", dir.display(), barrier.display())]
    Unreachable { dir: PathBuf, barrier: PathBuf },
    /// A file cannot be parsed.
    #[error("{} is damaged ({why}): {RECOVER}", path.display())]
    Damaged { path: PathBuf, why: String },
    #[error(transparent)]
    Template(#[from] TemplateError),
    /// A file system error.
    #[error("{}: {source}: it must exist or be creatable, and be readable and writable for the current user", path.display())]
    Io { path: PathBuf, source: std::io::Error },
}

/// A data directory that stays locked until this is dropped.
#[derive(Debug)]
pub struct DataDir {
    root: PathBuf,
    _lock: File,
}

/// Names `path` in an I/O error.
pub(crate) fn at(path: &Path) -> impl FnOnce(std::io::Error) -> DataError + '_ {
    move |source| DataError::Io { path: path.to_path_buf(), source }
}

impl DataDir {
    /// Locks `root`, creating it if necessary.
    pub fn open(root: &Path) -> Result<Self, DataError> {
        Self::open_with(root, check_layout)
    }

    /// Like [`Self::open`], but accepts a lost `version` file. [`Self::write_layout`] replaces it.
    pub fn open_for_restore(root: &Path) -> Result<Self, DataError> {
        Self::open_with(root, |root| match check_layout(root) {
            Err(DataError::HalfMade { .. }) => Ok(()),
            Err(DataError::Layout { found, .. }) if found.parse::<u32>().is_err() => Ok(()),
            result => result,
        })
    }

    pub fn write_layout(&self) -> Result<(), DataError> {
        write_private(&self.join("version"), LAYOUT.as_bytes())
    }

    fn open_with(root: &Path, check: fn(&Path) -> Result<(), DataError>) -> Result<Self, DataError> {
        std::fs::create_dir_all(root).map_err(at(root))?;
        let root = root.canonicalize().map_err(at(root))?;
        let owner = root.metadata().map_err(at(&root))?.uid();
        if owner != our_uid() {
            return Err(DataError::Foreign { path: root, owner, us: our_uid() });
        }
        let lock = lock(&root)?;
        check(&root)?;
        // The directory itself stays open, because PostgreSQL and Redis may run as other users.
        for folder in PRIVATE_FOLDERS.map(|name| root.join(name)) {
            make_private(&folder).map_err(at(&folder))?;
        }
        Ok(Self { root, _lock: lock })
    }

    pub fn root(&self) -> &Path {
        &self.root
    }

    pub fn join(&self, name: &str) -> PathBuf {
        self.root.join(name)
    }

    pub fn log(&self, child: &str) -> PathBuf {
        self.root.join("log").join(format!("{child}.log"))
    }
}

/// Creates a folder, or closes an existing one to other users. A link, or a mount of another owner, is the operator's own arrangement.
fn make_private(folder: &Path) -> std::io::Result<()> {
    if folder.is_symlink() {
        return Ok(());
    }
    std::fs::create_dir_all(folder)?;
    let meta = folder.metadata()?;
    if meta.uid() == our_uid() && meta.mode() & 0o077 != 0 {
        std::fs::set_permissions(folder, std::fs::Permissions::from_mode(0o700))?;
    }
    Ok(())
}

fn lock(root: &Path) -> Result<File, DataError> {
    let path = root.join("lock");
    let mut file =
        OpenOptions::new().read(true).write(true).create(true).truncate(false).open(&path).map_err(at(&path))?;
    match file.try_lock() {
        Ok(()) => {}
        Err(std::fs::TryLockError::WouldBlock) => {
            let mut pid = String::new();
            file.read_to_string(&mut pid).map_err(at(&path))?;
            return Err(DataError::InUse { dir: root.to_path_buf(), pid: pid.trim().to_owned() });
        }
        Err(std::fs::TryLockError::Error(source)) => return Err(DataError::Io { path, source }),
    }
    file.set_len(0)
        .and_then(|()| file.rewind())
        .and_then(|()| writeln!(file, "{}", std::process::id()))
        .map_err(at(&path))?;
    Ok(file)
}

fn check_layout(root: &Path) -> Result<(), DataError> {
    let path = root.join("version");
    match std::fs::read_to_string(&path) {
        Ok(found) if found.trim() == LAYOUT => Ok(()),
        Ok(found) => Err(DataError::Layout { dir: root.to_path_buf(), found: found.trim().chars().take(20).collect() }),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => {
            if let Some(what) = CONTENT.into_iter().find(|name| root.join(name).exists()) {
                return Err(DataError::HalfMade { dir: root.to_path_buf(), what });
            }
            write_private(&path, LAYOUT.as_bytes())
        }
        Err(source) => Err(DataError::Io { path, source }),
    }
}

/// Removes a file that may not be there.
pub(crate) fn remove(path: &Path) -> Result<(), DataError> {
    match std::fs::remove_file(path) {
        Err(error) if error.kind() != std::io::ErrorKind::NotFound => Err(at(path)(error)),
        Ok(()) | Err(_) => Ok(()),
    }
}

/// Atomically writes a file with mode 0600.
pub fn write_private(path: &Path, bytes: &[u8]) -> Result<(), DataError> {
    let mut fresh = path.as_os_str().to_owned();
    fresh.push(".new");
    let fresh = PathBuf::from(fresh);
    let mut file =
        OpenOptions::new().write(true).create(true).truncate(true).mode(0o600).open(&fresh).map_err(at(&fresh))?;
    // A file left by an earlier try keeps its old mode.
    file.set_permissions(std::fs::Permissions::from_mode(0o600)).map_err(at(&fresh))?;
    file.write_all(bytes).and_then(|()| file.sync_all()).map_err(at(&fresh))?;
    std::fs::rename(&fresh, path).map_err(at(path))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn scratch(name: &str) -> PathBuf {
        let dir = std::env::temp_dir().join(format!("keystone-data-{}-{name}", std::process::id()));
        drop(std::fs::remove_dir_all(&dir));
        dir
    }

    #[test]
    fn the_directory_is_locked_until_dropped() {
        let dir = scratch("lock");
        let first = DataDir::open(&dir).unwrap();
        let error = DataDir::open(&dir).unwrap_err();
        assert!(matches!(&error, DataError::InUse { pid, .. } if *pid == std::process::id().to_string()), "{error}");
        drop(first);
        DataDir::open(&dir).unwrap();
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn another_layout_and_an_incomplete_directory_are_distinguished() {
        let dir = scratch("layout");
        drop(DataDir::open(&dir).unwrap());
        std::fs::write(dir.join("version"), "7\n").unwrap();
        assert!(matches!(DataDir::open(&dir), Err(DataError::Layout { found, .. }) if found == "7"));
        std::fs::remove_file(dir.join("version")).unwrap();
        std::fs::create_dir(dir.join("venv")).unwrap();
        drop(DataDir::open(&dir).unwrap());
        std::fs::remove_file(dir.join("version")).unwrap();
        std::fs::create_dir(dir.join("pg")).unwrap();
        let error = DataDir::open(&dir).unwrap_err().to_string();
        assert!(error.contains("pg is there") && error.ends_with(RECOVER), "{error}");
        DataDir::open_for_restore(&dir).unwrap().write_layout().unwrap();
        drop(DataDir::open(&dir).unwrap());
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn a_file_in_the_way_is_named() {
        let dir = scratch("file");
        std::fs::write(&dir, "x").unwrap();
        assert!(matches!(DataDir::open(&dir), Err(DataError::Io { path, .. }) if path == dir));
        std::fs::remove_file(&dir).unwrap();
    }

    #[test]
    fn logs_and_recordings_are_closed_to_other_users_also_in_an_existing_directory() {
        let dir = scratch("folders");
        for _ in 0..2 {
            drop(DataDir::open(&dir).unwrap());
            for folder in ["log", "recordings", "recordings-waiting"].map(|name| dir.join(name)) {
                assert_eq!(folder.metadata().unwrap().mode() & 0o777, 0o700, "{}", folder.display());
                std::fs::set_permissions(&folder, std::fs::Permissions::from_mode(0o755)).unwrap();
            }
        }
        std::fs::remove_dir_all(&dir).unwrap();
    }

    #[test]
    fn private_files_are_private() {
        let dir = scratch("private");
        std::fs::create_dir_all(&dir).unwrap();
        write_private(&dir.join("a.json"), b"1").unwrap();
        write_private(&dir.join("a.json"), b"2").unwrap();
        assert_eq!(std::fs::read(dir.join("a.json")).unwrap(), b"2");
        assert_eq!(dir.join("a.json").metadata().unwrap().mode() & 0o777, 0o600);
        std::fs::remove_dir_all(&dir).unwrap();
    }
}
