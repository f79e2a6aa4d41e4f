//! Where PostgreSQL and Redis keep their files. Under root they run as their own users, who cannot enter a folder such as `/root`.

use super::{DataDir, DataError, at, remove};
use crate::{
    say,
    users::{of_store, our_uid},
};
use std::{
    fs::{self, File, Permissions},
    io::{self, ErrorKind},
    os::unix::fs::{MetadataExt as _, PermissionsExt as _, symlink},
    path::{Path, PathBuf},
    process::Command,
};

/// Links to the folder of PostgreSQL and Redis, if that is not the data directory.
pub const STORES_LINK: &str = "stores";
/// Followed by the cluster's ID.
const ELSEWHERE: &str = "/var/lib/keystone-";
/// Where versions before 0.6 kept that folder. Some systems clean it.
const TEMPORARY: &str = "/var/tmp/keystone-";

impl DataDir {
    /// The cluster's ID according to [`STORES_LINK`], for when its secrets are lost.
    pub fn linked_cluster(&self) -> Option<String> {
        let target = self.join(STORES_LINK).read_link().ok()?;
        [ELSEWHERE, TEMPORARY].iter().find_map(|prefix| target.to_str()?.strip_prefix(prefix)).map(str::to_owned)
    }

    /// The folder for PostgreSQL and Redis: this one, or one in `/var/lib` if their users cannot reach it. An existing
    /// database stays in use when permissions change.
    pub fn stores(&self, cluster: &str) -> Result<PathBuf, DataError> {
        let link = self.join(STORES_LINK);
        let barrier = ["postgres", "redis"].iter().find_map(|store| of_store(store).inaccessible_ancestor(&self.root));
        match (barrier, self.join("pg").exists(), link.exists()) {
            (None, true, _) | (None, false, false) => return Ok(self.root.clone()),
            (Some(barrier), true, false) => return Err(DataError::Unreachable { dir: self.root.clone(), barrier }),
            (None, false, true) | (Some(_), false, _) | (Some(_), true, true) => {}
        }
        let elsewhere = PathBuf::from(format!("{ELSEWHERE}{cluster}"));
        let temporary = PathBuf::from(format!("{TEMPORARY}{cluster}"));
        let is_unused = fs::read_dir(&elsewhere).map_or(true, |mut entries| entries.next().is_none());
        if is_unused && temporary.exists() {
            // Anyone can create a folder there.
            require_own(&temporary)?;
            move_folder(&temporary, &elsewhere).map_err(at(&elsewhere))?;
            say::note(&format!("Moved the database from {} to {}.", temporary.display(), elsewhere.display()));
        }
        fs::create_dir_all(&elsewhere).map_err(at(&elsewhere))?;
        require_own(&elsewhere)?;
        fs::set_permissions(&elsewhere, Permissions::from_mode(0o755)).map_err(at(&elsewhere))?;
        if !link.read_link().is_ok_and(|target| target == elsewhere) {
            remove(&link)?;
            symlink(&elsewhere, &link).map_err(at(&link))?;
        }
        Ok(elsewhere)
    }
}

fn require_own(folder: &Path) -> Result<(), DataError> {
    let meta = folder.symlink_metadata().map_err(at(folder))?;
    if meta.is_dir() && meta.uid() == our_uid() {
        return Ok(());
    }
    Err(DataError::Foreign { path: folder.to_owned(), owner: meta.uid(), us: our_uid() })
}

/// `to` is missing or empty. However this is interrupted, it stays so or is complete, and `from` is deleted only afterwards.
fn move_folder(from: &Path, to: &Path) -> io::Result<()> {
    match fs::rename(from, to) {
        Err(error) if error.kind() == ErrorKind::CrossesDevices => {}
        renamed => return renamed,
    }
    let copy = to.with_extension("new");
    if copy.exists() {
        fs::remove_dir_all(&copy)?;
    }
    let copied = Command::new("cp").arg("-a").arg(from).arg(&copy).output()?;
    if !copied.status.success() {
        fs::remove_dir_all(&copy).ok();
        return Err(io::Error::other(String::from_utf8_lossy(&copied.stderr).trim().to_owned()));
    }
    let disk = File::open(&copy)?;
    rustix::fs::syncfs(&disk)?;
    fs::rename(&copy, to)?;
    rustix::fs::syncfs(&disk)?;
    fs::remove_dir_all(from)
}
