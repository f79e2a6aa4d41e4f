//! Where a cluster keeps its data, according to its settings.

use super::swap::{PREVIOUS_PREFIX, STAGING};
use anyhow::{Context as _, ensure};
use kit::env::read_secret_files;
use std::{
    ffi::OsString,
    fs,
    io::{self, ErrorKind},
    path::{Path, PathBuf},
};
use supervisor::{env_file::EnvFile, secrets::Secrets, services::DOCTOR_FILE, settings::Vars};
use url::Url;

/// The names of the spool and the store in a backup and, by default, in the data directory.
pub(super) const SPOOL: &str = "recordings-waiting";
pub(super) const STORE: &str = "recordings";
/// The file that identifies a store.
pub(super) const MARKER: &str = ".keystone/marker";

/// Receives a file's name in the backup, and its path.
type Visitor<'a> = &'a mut dyn FnMut(&Path, &Path) -> anyhow::Result<()>;

pub(super) struct Layout {
    pub(super) root: PathBuf,
    pub(super) spool: PathBuf,
    /// `None` for a bucket.
    pub(super) store: Option<PathBuf>,
    settings: Vars,
}

impl Layout {
    pub(super) fn new(root: &Path, mut settings: Vars) -> anyhow::Result<Self> {
        settings.retain(|_, value| !value.is_empty());
        let mistakes = read_secret_files(&mut settings);
        ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
        let store = match settings.get("RECORDINGS_URL").filter(|url| *url != "off").map(|url| Url::parse(url)) {
            None => Some(root.join(STORE)),
            Some(Ok(url)) if url.scheme() != "file" => None,
            Some(url) => Some(url.ok().and_then(|url| url.to_file_path().ok()).context("RECORDINGS_URL is invalid")?),
        };
        let spool = root.join(settings.get("RECORDINGS_SPOOL").map_or(SPOOL, String::as_str));
        Ok(Self { root: root.to_owned(), spool, store, settings })
    }

    pub(super) fn of_file(root: &Path, path: &Path) -> anyhow::Result<Self> {
        let file = EnvFile::read(path)?;
        ensure!(file.errors.is_empty(), "{}", file.error_messages(path).join("\n"));
        Self::new(root, file.entries.into_iter().map(|entry| (entry.name, entry.value)).collect())
    }

    /// A directory whose services have never run has the defaults.
    pub(super) fn of_last_start(root: &Path) -> anyhow::Result<Self> {
        let path = root.join(DOCTOR_FILE);
        if path.exists() { Self::of_file(root, &path) } else { Self::new(root, Vars::new()) }
    }

    pub(super) fn setting(&self, name: &str) -> Option<&str> {
        self.settings.get(name).map(String::as_str)
    }

    /// The database's URL, unless it is the one in the data directory.
    pub(super) fn external_database(&self, secrets: &Secrets) -> Option<&str> {
        self.setting("DATABASE_URL").filter(|url| !url.contains(&secrets.postgres))
    }

    /// The spool is first: a segment that is uploaded during a backup is then in at least one of them.
    pub(super) fn folders(&self) -> impl Iterator<Item = (&'static str, &Path)> {
        [(SPOOL, self.spool.as_path())].into_iter().chain(self.store.as_deref().map(|store| (STORE, store)))
    }

    /// The entries of the spool or the store, without those of the file system, a restore, or another folder of the cluster.
    pub(super) fn entries(&self, folder: &Path) -> anyhow::Result<Vec<OsString>> {
        let resolved = |path: &Path| path.canonicalize().unwrap_or_else(|_| path.to_owned());
        let own: Vec<_> = self.folders().map(|(_, path)| path).chain([self.root.as_path()]).map(resolved).collect();
        let folder = resolved(folder);
        ensure!(
            own.iter().filter(|path| **path == folder).count() == 1,
            "the data directory, the spool and the store must be different folders"
        );
        let is_data = |name: &OsString| {
            let text = name.to_string_lossy();
            let is_reserved = ["lost+found", STAGING].contains(&&*text)
                || text.strip_prefix('.').is_some_and(|rest| rest.starts_with(PREVIOUS_PREFIX));
            !is_reserved && !own.iter().any(|path| path.starts_with(folder.join(name)))
        };
        Ok(names(&folder)?.into_iter().filter(is_data).collect())
    }

    /// Visits every file of the spool and the store. A running cluster may delete one at any time.
    pub(super) fn walk(&self, visit: Visitor<'_>) -> anyhow::Result<()> {
        for (prefix, folder) in self.folders() {
            for name in self.entries(folder)? {
                walk(&Path::new(prefix).join(&name), &folder.join(&name), visit)?;
            }
        }
        Ok(())
    }
}

fn walk(name: &Path, path: &Path, visit: Visitor<'_>) -> anyhow::Result<()> {
    if !path.is_dir() {
        return visit(name, path);
    }
    names(path)?.iter().try_for_each(|child| walk(&name.join(child), &path.join(child), visit))
}

/// A missing folder is empty.
pub(super) fn names(folder: &Path) -> anyhow::Result<Vec<OsString>> {
    let list = || -> io::Result<_> {
        existing(fs::read_dir(folder))?.into_iter().flatten().map(|entry| Ok(entry?.file_name())).collect()
    };
    list().with_context(|| format!("cannot read {}", folder.display()))
}

pub(super) fn existing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn with(root: &Path, name: &str, value: &str) -> anyhow::Result<Layout> {
        Layout::new(root, [(name.to_owned(), value.to_owned())].into())
    }

    #[test]
    fn settings_select_the_store_and_the_database() {
        let root = Path::new("/data");
        let store = |url| with(root, "RECORDINGS_URL", url).map(|layout| layout.store).ok();
        assert_eq!(store(""), Some(Some("/data/recordings".into())));
        assert_eq!(store("file:///mnt/big%20disk"), Some(Some("/mnt/big disk".into())));
        assert_eq!([store("s3://bucket"), store("/mnt"), store("file://host/a")], [Some(None), None, None]);
        let secrets = Secrets::generate();
        let is_external = |url: &str| with(root, "DATABASE_URL", url).unwrap().external_database(&secrets).is_some();
        assert!(is_external("postgres://a:b@db/c"));
        assert!(!is_external(&format!("postgres://keystone:{}@127.0.0.1/keystone", secrets.postgres)));
    }

    #[test]
    fn nested_spool_and_leftovers_are_not_part_of_the_store() {
        let root = tempfile::tempdir().unwrap();
        let store = root.path().join(STORE);
        for folder in ["cam", "spool", "lost+found", STAGING, ".before-restore-1"] {
            fs::create_dir_all(store.join(folder)).unwrap();
            fs::write(store.join(folder).join("file"), "").unwrap();
        }
        let mut found = Vec::new();
        let mut visit = |name: &Path, _: &Path| {
            found.push(name.display().to_string());
            Ok(())
        };
        with(root.path(), "RECORDINGS_SPOOL", store.join("spool").to_str().unwrap()).unwrap().walk(&mut visit).unwrap();
        assert_eq!(found, ["recordings-waiting/file", "recordings/cam/file"]);
    }
}
