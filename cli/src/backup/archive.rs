//! The backup file: an uncompressed ZIP archive.
//!
//! It holds `manifest.json`, `database.dump` (the custom format of `pg_dump`) unless the database is external, and
//! optionally the spool and the store of the recordings.

use super::{
    layout::{SPOOL, STORE, existing},
    output::{Output, Sink},
};
use anyhow::{Context as _, ensure};
use serde::{Deserialize, Serialize};
use serde_json::Value;
use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, BufReader, BufWriter, Read, Write},
    path::Path,
};
use time::OffsetDateTime;
use zip::{
    ZipArchive, ZipWriter,
    write::{SimpleFileOptions, StreamWriter},
};

/// A change that older programs cannot restore takes the next number.
const FORMAT: u64 = 1;
const FORMAT_WITHOUT_DATABASE: u64 = 2;
const MANIFEST: &str = "manifest.json";
const MANIFEST_BYTES_MAX: u64 = 1024 * 1024;
const DATABASE: &str = "database.dump";
const WRITE_BUFFER_BYTES: usize = 1 << 20;

#[derive(Clone, Serialize, Deserialize)]
pub(super) struct Manifest {
    /// The version of Keystone that wrote the backup.
    pub(super) version: String,
    #[serde(with = "time::serde::rfc3339")]
    pub(super) created_at: OffsetDateTime,
    pub(super) recordings: bool,
    /// The backup has no dump.
    #[serde(default)]
    pub(super) external_database: bool,
    /// The marker of a folder store.
    pub(super) store_marker: Option<String>,
    /// Always true. Without it, going back to 0.5 with this backup would open a server's registration.
    #[serde(skip_deserializing)]
    pub(super) registration_closed: bool,
    pub(super) jwt_secret: String,
    /// The first administrator's initial password, if that account has been created.
    pub(super) admin_password: Option<String>,
    pub(super) node_secrets: BTreeMap<String, String>,
}

impl Manifest {
    pub(super) const fn contents(&self) -> &'static str {
        match (self.external_database, self.recordings) {
            (false, true) => "the database, secrets and recordings",
            (false, false) => "the database and secrets",
            (true, true) => "the secrets and recordings",
            (true, false) => "the secrets",
        }
    }
}

pub(super) struct ArchiveWriter {
    /// Must be dropped before `zip`: see [`Sink`].
    output: Output,
    zip: ZipWriter<StreamWriter<BufWriter<Sink>>>,
}

impl ArchiveWriter {
    pub(super) fn new(output: Output, manifest: &Manifest) -> anyhow::Result<Self> {
        let zip = ZipWriter::new_stream(BufWriter::with_capacity(WRITE_BUFFER_BYTES, output.sink()));
        let mut writer = Self { output, zip };
        let mut json = serde_json::to_value(manifest)?;
        json["format"] = if manifest.external_database { FORMAT_WITHOUT_DATABASE } else { FORMAT }.into();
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

    /// Skips a file that a running cluster has deleted meanwhile.
    pub(super) fn add_file(&mut self, name: &Path, path: &Path) -> anyhow::Result<()> {
        let cannot_copy = || format!("cannot copy {}", path.display());
        if let Some(mut file) = existing(File::open(path)).with_context(cannot_copy)? {
            io::copy(&mut file, self.entry(&name.to_string_lossy())?).with_context(cannot_copy)?;
        }
        Ok(())
    }

    /// Returns the backup's size.
    pub(super) fn finish(self) -> anyhow::Result<u64> {
        let mut buffer = self.zip.finish()?.into_inner();
        buffer.flush().context("cannot write the backup")?;
        self.output.commit()?;
        Ok(buffer.get_ref().written)
    }
}

/// A backup whose names and checksums have been verified.
pub(super) struct ArchiveReader {
    zip: ZipArchive<BufReader<File>>,
    pub(super) manifest: Manifest,
}

impl ArchiveReader {
    pub(super) fn open(path: &Path) -> anyhow::Result<Self> {
        ensure!(!path.is_dir(), "{} is a folder, not a backup", path.display());
        let file = File::open(path).with_context(|| format!("cannot read {}", path.display()))?;
        Self::verify(file).with_context(|| format!("{} is not a usable backup", path.display()))
    }

    pub(super) fn verify(file: File) -> anyhow::Result<Self> {
        let mut zip =
            ZipArchive::new(BufReader::new(file)).context("it is incomplete, or not from `keystone backup`")?;
        let json: Value = serde_json::from_reader(zip.by_name(MANIFEST).context(MANIFEST)?.take(MANIFEST_BYTES_MAX))
            .context("its manifest is damaged")?;
        ensure!(
            json["format"] == FORMAT || json["format"] == FORMAT_WITHOUT_DATABASE,
            "it has format {}, which needs Keystone {}",
            json["format"],
            json["version"]
        );
        // The parser's error could quote a secret.
        let manifest: Manifest = serde_json::from_value(json).ok().context("its manifest is incomplete")?;
        if !manifest.external_database {
            zip.by_name(DATABASE).context(DATABASE)?;
        }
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

    /// Writes the contents of `folder` below `root`, as regular files only.
    pub(super) fn extract(&mut self, folder: &str, root: &Path) -> anyhow::Result<()> {
        for index in 0..self.zip.len() {
            let mut entry = self.zip.by_index(index)?;
            let name = entry.name()?.into_owned();
            if let Ok(name) = Path::new(&name).strip_prefix(folder) {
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
    name.split_once('/').is_some_and(|(folder, rest)| [SPOOL, STORE].contains(&folder) && rest.split('/').all(is_plain))
}

#[cfg(test)]
pub(super) mod tests {
    use super::{super::layout::Layout, *};

    pub(in crate::backup) fn manifest() -> Manifest {
        Manifest {
            version: "1.0.0".to_owned(),
            created_at: OffsetDateTime::UNIX_EPOCH,
            recordings: true,
            external_database: false,
            store_marker: None,
            registration_closed: true,
            jwt_secret: "secret".to_owned(),
            admin_password: None,
            node_secrets: BTreeMap::new(),
        }
    }

    fn output(root: &Path, path: &Path) -> anyhow::Result<Output> {
        let settings = [("RECORDINGS_MIN_FREE_MB".to_owned(), "0".to_owned())];
        Output::create(path, &Layout::new(root, settings.into())?, true)
    }

    fn writer(path: &Path) -> ArchiveWriter {
        ArchiveWriter::new(output(path.parent().unwrap(), path).unwrap(), &manifest()).unwrap()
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

    fn open(folder: &Path, bytes: &[u8]) -> anyhow::Result<ArchiveReader> {
        fs::write(folder.join("read.zip"), bytes).unwrap();
        ArchiveReader::open(&folder.join("read.zip"))
    }

    #[test]
    fn truncated_or_changed_data_is_refused() {
        let folder = tempfile::tempdir().unwrap();
        let whole = backup(folder.path(), "recordings/a/1.m4s#1");
        open(folder.path(), &whole).unwrap().extract(STORE, &folder.path().join(STORE)).unwrap();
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
        let root = root.path();
        fs::create_dir_all(root.join("recordings/a")).unwrap();
        let error = output(root, &root.join("recordings/a/in.zip")).err().unwrap();
        assert!(error.to_string().contains("contain itself"), "{error}");
        drop(writer(&root.join("out.zip")));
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
