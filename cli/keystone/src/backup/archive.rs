//! The backup file: an uncompressed ZIP archive with `manifest.json`, `database.dump` (the custom format of `pg_dump`) and, optionally, [`FOLDERS`].

use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufReader, BufWriter, ErrorKind, Read, Write},
    path::{Path, PathBuf},
};
use tempfile::{NamedTempFile, TempPath};
use time::OffsetDateTime;
use zip::{ZipArchive, ZipWriter, write::SimpleFileOptions};

/// A change that older programs cannot restore takes the next number.
const FORMAT: u64 = 1;
const MANIFEST: &str = "manifest.json";
const MANIFEST_BYTES_MAX: u64 = 1024 * 1024;
const DATABASE: &str = "database.dump";
pub(super) const INTERRUPTED: &str = "interrupted; no backup was saved";
/// The spool is first: a segment that is uploaded during the backup is then in at least one of them.
pub(super) const FOLDERS: [&str; 2] = ["recordings-waiting", "recordings"];

#[derive(Serialize, Deserialize)]
pub(super) struct Manifest {
    /// The version of Keystone that wrote the backup.
    pub(super) version: String,
    #[serde(with = "time::serde::rfc3339")]
    pub(super) created_at: OffsetDateTime,
    pub(super) recordings: bool,
    pub(super) jwt_secret: String,
    /// The first administrator's initial password, if that account has been created.
    pub(super) admin_password: Option<String>,
    pub(super) node_secrets: BTreeMap<String, String>,
}

impl Manifest {
    pub(super) const fn contents(&self) -> &'static str {
        if self.recordings { "the database, secrets and recordings" } else { "the database and secrets" }
    }
}

/// Writes a file of mode 0600, which gets its name only when it is complete.
pub(super) struct Writer {
    zip: ZipWriter<BufWriter<File>>,
    temporary: TempPath,
    path: PathBuf,
}

impl Writer {
    pub(super) fn create(path: &Path, manifest: &Manifest) -> anyhow::Result<Self> {
        let is_folder = path.is_dir() || path.as_os_str().as_encoded_bytes().ends_with(b"/");
        ensure!(!is_folder, "{} is a folder: name a file, such as keystone.zip", path.display());
        ensure!(!path.exists(), "{} already exists: choose another file name", path.display());
        let path = std::path::absolute(path)?;
        let folder = path.parent().unwrap_or(&path);
        let created = NamedTempFile::with_prefix_in(".keystone-backup-", folder);
        let (file, temporary) = created.with_context(|| format!("cannot write to {}", folder.display()))?.into_parts();
        let mut writer = Self { zip: ZipWriter::new(BufWriter::new(file)), temporary, path };
        let mut json = serde_json::to_value(manifest)?;
        json["format"] = FORMAT.into();
        serde_json::to_writer_pretty(writer.entry(MANIFEST)?, &json)?;
        Ok(writer)
    }

    fn entry(&mut self, name: &str) -> anyhow::Result<&mut dyn Write> {
        self.zip.start_file(name, SimpleFileOptions::default().large_file(true).unix_permissions(0o600))?;
        Ok(&mut self.zip)
    }

    pub(super) fn database(&mut self) -> anyhow::Result<&mut dyn Write> {
        self.entry(DATABASE)
    }

    /// Adds the files below `root/folder`, except those that a running cluster deletes meanwhile.
    pub(super) fn add_folder(
        &mut self,
        root: &Path,
        folder: &Path,
        is_cancelled: &dyn Fn() -> bool,
    ) -> anyhow::Result<()> {
        let destination = self.path.parent().map(Path::canonicalize).transpose()?;
        ensure!(
            destination != root.join(folder).canonicalize().ok(),
            "the backup would contain itself: save it outside {}",
            root.join(folder).display()
        );
        let cannot_copy = |path: &Path| format!("cannot copy {}", root.join(path).display());
        for entry in
            existing(fs::read_dir(root.join(folder))).with_context(|| cannot_copy(folder))?.into_iter().flatten()
        {
            let entry = entry.with_context(|| cannot_copy(folder))?;
            let name = folder.join(entry.file_name());
            ensure!(!is_cancelled(), INTERRUPTED);
            if entry.path().is_dir() {
                self.add_folder(root, &name, is_cancelled)?;
            } else if let Some(mut file) = existing(File::open(entry.path())).with_context(|| cannot_copy(&name))? {
                io::copy(&mut file, self.entry(&name.to_string_lossy())?).with_context(|| cannot_copy(&name))?;
            }
        }
        Ok(())
    }

    /// Returns the file's size.
    pub(super) fn finish(self) -> anyhow::Result<u64> {
        let file = self.zip.finish()?.into_inner()?;
        file.sync_all()?;
        self.temporary.persist_noclobber(&self.path).with_context(|| self.path.display().to_string())?;
        Ok(file.metadata()?.len())
    }
}

fn existing<T>(result: io::Result<T>) -> io::Result<Option<T>> {
    match result {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(None),
        result => result.map(Some),
    }
}

/// A backup whose names and checksums have been verified.
pub(super) struct Reader {
    zip: ZipArchive<BufReader<File>>,
    pub(super) manifest: Manifest,
}

impl Reader {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        ensure!(!path.is_dir(), "{} is a folder, not a backup", path.display());
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        Self::verify(file).with_context(|| format!("{} is not a usable backup", path.display()))
    }

    fn verify(file: File) -> anyhow::Result<Self> {
        let mut zip =
            ZipArchive::new(BufReader::new(file)).context("it is incomplete, or not from `keystone backup`")?;
        let json: Value = serde_json::from_reader(zip.by_name(MANIFEST).context(MANIFEST)?.take(MANIFEST_BYTES_MAX))
            .context("its manifest is damaged")?;
        ensure!(json["format"] == FORMAT, "it has format {}, which needs Keystone {}", json["format"], json["version"]);
        // The parser's error could quote a secret.
        let manifest = serde_json::from_value(json).ok().context("its manifest is incomplete")?;
        zip.by_name(DATABASE).context(DATABASE)?;
        for index in 0..zip.len() {
            let mut entry = zip.by_index(index)?;
            let name = entry.name()?.into_owned();
            let is_known = [MANIFEST, DATABASE].contains(&name.as_str()) || is_in_folders(&name);
            ensure!(is_known, "it contains the unexpected file {name:?}");
            io::copy(&mut entry, &mut io::sink()).with_context(|| format!("{name:?} is damaged"))?;
        }
        Ok(Self { zip, manifest })
    }

    pub(super) fn database(&mut self) -> anyhow::Result<impl Read> {
        Ok(self.zip.by_name(DATABASE)?)
    }

    /// Writes [`FOLDERS`] below `root`, as regular files only.
    pub(super) fn extract_folders(&mut self, root: &Path) -> anyhow::Result<()> {
        for index in 0..self.zip.len() {
            let mut entry = self.zip.by_index(index)?;
            let name = entry.name()?.into_owned();
            if is_in_folders(&name) {
                let path = root.join(name);
                fs::create_dir_all(path.parent().unwrap_or(root))
                    .and_then(|()| io::copy(&mut entry, &mut File::create_new(&path)?))
                    .with_context(|| format!("cannot write {}", path.display()))?;
            }
        }
        Ok(())
    }
}

fn is_in_folders(name: &str) -> bool {
    let is_plain = |part: &str| !["", ".", ".."].contains(&part);
    name.split_once('/').is_some_and(|(folder, rest)| FOLDERS.contains(&folder) && rest.split('/').all(is_plain))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn writer(path: &Path) -> Writer {
        let manifest = Manifest {
            version: "1.0.0".to_owned(),
            created_at: OffsetDateTime::UNIX_EPOCH,
            recordings: true,
            jwt_secret: "secret".to_owned(),
            admin_password: None,
            node_secrets: BTreeMap::new(),
        };
        Writer::create(path, &manifest).unwrap()
    }

    fn backup(folder: &Path, file: &str) -> Vec<u8> {
        let path = folder.join("written.zip");
        let mut writer = writer(&path);
        writer.database().unwrap().write_all(b"ROWS").unwrap();
        writer.entry(file).unwrap().write_all(b"FRAMES").unwrap();
        writer.finish().unwrap();
        let bytes = fs::read(&path).unwrap();
        fs::remove_file(path).unwrap();
        bytes
    }

    fn open(folder: &Path, bytes: &[u8]) -> anyhow::Result<Reader> {
        fs::write(folder.join("read.zip"), bytes).unwrap();
        Reader::open(&folder.join("read.zip"))
    }

    #[test]
    fn truncated_or_changed_data_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let whole = backup(folder.path(), "recordings/a/1.m4s#1");
        open(folder.path(), &whole).unwrap().extract_folders(folder.path()).unwrap();
        assert_eq!(fs::read(folder.path().join("recordings/a/1.m4s#1")).unwrap(), b"FRAMES");
        assert!((0..whole.len()).all(|len| open(folder.path(), &whole[..len]).is_err()));
        for text in [&b"ROWS"[..], b"FRAMES", b"1.0.0"] {
            let mut changed = whole.clone();
            changed[whole.windows(text.len()).position(|window| window == text).unwrap()] ^= 1;
            assert!(format!("{:#}", open(folder.path(), &changed).err().unwrap()).contains("damaged"));
        }
    }

    #[test]
    fn backup_inside_its_source_or_interrupted_leaves_no_file() {
        let root = tempfile::tempdir().unwrap();
        let (root, folder) = (root.path(), Path::new("recordings"));
        fs::create_dir_all(root.join("recordings/a")).unwrap();
        let error = writer(&root.join("recordings/a/in.zip")).add_folder(root, folder, &|| false).unwrap_err();
        assert!(error.to_string().contains("contain itself"), "{error}");
        let error = writer(&root.join("out.zip")).add_folder(root, folder, &|| true).unwrap_err();
        assert_eq!(error.to_string(), INTERRUPTED);
        assert_eq!(["", "recordings/a"].map(|name| fs::read_dir(root.join(name)).unwrap().count()), [1, 0]);
    }

    #[test]
    fn files_outside_the_recording_folders_are_refused() {
        let folder = tempfile::tempdir().unwrap();
        for name in
            ["recordings/../secrets.json", "/recordings/a", "recordings//etc/a", "pg/postgresql.conf", "recordings"]
        {
            let error = open(folder.path(), &backup(folder.path(), name)).err().unwrap();
            assert!(format!("{error:#}").contains("unexpected file"), "{name}: {error:#}");
        }
    }
}
