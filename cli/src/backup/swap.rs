//! Replaces the contents of several folders, all or none. Each folder stages its own files, because it may be a separate disk.

use super::layout::names;
use anyhow::{Context as _, bail};
use std::{
    ffi::OsString,
    fs::{self, File, Permissions},
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
};
use supervisor::say;

/// The subfolder in which new files are staged. It cannot collide with a stream's folder: no stream id has a dot.
pub(super) const STAGING: &str = ".restoring";
pub(super) const PREVIOUS_PREFIX: &str = "before-restore-";

/// A folder with a staging subfolder, which is deleted when this is dropped.
pub(super) struct Area {
    folder: PathBuf,
    /// Entries that are moved away even if nothing is staged in their place.
    obsolete: Vec<OsString>,
    /// Receives the replaced entries. It exists only if there were any.
    pub(super) previous: PathBuf,
}

impl Area {
    pub(super) fn create(folder: &Path, obsolete: Vec<OsString>, previous: &str) -> anyhow::Result<Self> {
        let staging = folder.join(STAGING);
        let create = || {
            if staging.exists() {
                fs::remove_dir_all(&staging)?;
            }
            fs::create_dir_all(&staging)?;
            // PostgreSQL may run as another user.
            fs::set_permissions(&staging, Permissions::from_mode(0o711))
        };
        create().with_context(|| format!("{} must be mounted, and writable for this user", folder.display()))?;
        Ok(Self { folder: folder.to_owned(), obsolete, previous: folder.join(previous) })
    }

    fn moves(&self) -> anyhow::Result<Vec<(PathBuf, PathBuf)>> {
        let staging = self.folder.join(STAGING);
        rustix::fs::syncfs(File::open(&staging)?)?;
        let staged = names(&staging)?;
        let old = names(&self.folder)?.into_iter().filter(|name| self.obsolete.contains(name) || staged.contains(name));
        let away = old.map(|name| (self.folder.join(&name), self.previous.join(&name)));
        Ok(away.chain(staged.iter().map(|name| (staging.join(name), self.folder.join(name)))).collect())
    }
}

impl Drop for Area {
    fn drop(&mut self) {
        let staging = self.folder.join(STAGING);
        if let Err(error) = fs::remove_dir_all(&staging) {
            say::note(&format!("Cannot delete {}: {error}", staging.display()));
        }
    }
}

/// Moves the staged entries into place. A failure moves everything back.
pub(super) fn swap(areas: &[Area]) -> anyhow::Result<()> {
    let moves = areas.iter().map(Area::moves).collect::<Result<Vec<_>, _>>()?.concat();
    for (done, (from, to)) in moves.iter().enumerate() {
        if let Err(error) = to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| fs::rename(from, to)) {
            for (from, to) in moves.iter().take(done).rev() {
                fs::rename(to, from)
                    .with_context(|| format!("{error}; move {} back to {}", to.display(), from.display()))?;
            }
            bail!("cannot move {}: {error}. The data is unchanged", from.display());
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn failed_swap_moves_everything_back() {
        let root = tempfile::tempdir().unwrap();
        let paths = ["a/pg", "b/secrets.json"].map(|name| root.path().join(name));
        let areas = paths.each_ref().map(|path| Area::create(path.parent().unwrap(), Vec::new(), "previous").unwrap());
        for path in &paths {
            fs::write(path, "old").unwrap();
            fs::write(path.with_file_name(STAGING).join(path.file_name().unwrap()), "new").unwrap();
        }
        let contents = || paths.each_ref().map(|path| fs::read_to_string(path).unwrap());
        fs::write(&areas[1].previous, "").unwrap();
        assert!(swap(&areas).unwrap_err().to_string().contains("unchanged"));
        assert_eq!(contents(), ["old", "old"]);
        fs::remove_file(&areas[1].previous).unwrap();
        swap(&areas).unwrap();
        assert_eq!(contents(), ["new", "new"]);
        assert_eq!(fs::read_to_string(root.path().join("a/previous/pg")).unwrap(), "old");
    }
}
