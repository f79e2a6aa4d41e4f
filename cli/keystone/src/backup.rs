//! `keystone backup` and `keystone restore`, for the data directory of `keystone up`.

mod archive;
mod database;
mod restore;

pub use restore::restore;

use crate::cli::Backup;
use anyhow::{Context as _, bail, ensure};
use archive::{FOLDERS, INTERRUPTED, Manifest, Writer};
use database::Database;
use kit::env::read_secret_files;
use local::{
    cluster::ADMIN_FILE,
    config::Config,
    data::{DataDir, DataError},
    env_file::EnvFile,
    paths::default_data_dir,
    say,
    secrets::{FILE as SECRETS_FILE, Secrets},
    services::DOCTOR_FILE,
    up::cancel_on_signal,
};
use std::{collections::BTreeMap, io::ErrorKind, path::Path, process::ExitCode};

/// `keystone backup`. The cluster may be running or stopped.
pub async fn backup(args: Backup, config: Config) -> anyhow::Result<ExitCode> {
    let root = args.data.unwrap_or(default_data_dir(&std::env::current_dir()?, &config));
    ensure!(
        root.join(SECRETS_FILE).exists(),
        "{} holds no cluster: name its data directory with --data",
        root.display()
    );
    let root = root.canonicalize()?;
    let stopped = match DataDir::open(&root) {
        Ok(data) => Some(data),
        Err(DataError::InUse { .. }) => None,
        Err(DataError::Foreign { owner, .. }) => {
            bail!("{} belongs to user id {owner}: run as that user", root.display())
        }
        Err(error) => return Err(error.into()),
    };
    let secrets = Secrets::read(&root)?.context("the secrets have disappeared")?;
    let manifest = manifest(&root, &secrets, &last_settings(&root)?, args.recordings)?;
    // A signal must not leave a partial file with secrets behind.
    let cancel = cancel_on_signal()?;
    let mut writer = Writer::create(&args.file, &manifest)?;
    let database = match &stopped {
        Some(data) => Database::start_existing(data, &secrets, &config).await?,
        None => Database::running(&root, &secrets, &config)?,
    };
    let dumped = writer.database().and_then(|entry| database.dump(entry));
    database.stop().await?;
    dumped?;
    // After the database, so that the backup has the files of every recording that it lists.
    for folder in FOLDERS.into_iter().filter(|_| args.recordings) {
        writer.add_folder(&root, Path::new(folder), &|| cancel.is_cancelled())?;
    }
    ensure!(!cancel.is_cancelled(), INTERRUPTED);
    let megabytes = writer.finish()? as f64 / 1e6;
    say::out(&format!(
        "Saved {} of {} to {} ({megabytes:.1} MB).",
        manifest.contents(),
        root.display(),
        args.file.display()
    ));
    say::out(
        "The file is not encrypted and contains secrets. Keep it private, and keep a copy of your settings with it.",
    );
    Ok(ExitCode::SUCCESS)
}

/// The services' settings at the last start. A directory that has only run the stores has none.
fn last_settings(root: &Path) -> anyhow::Result<BTreeMap<String, String>> {
    let path = root.join(DOCTOR_FILE);
    let entries = match EnvFile::read(&path) {
        Ok(file) => file.entries,
        Err(error) if error.kind() == ErrorKind::NotFound => Vec::new(),
        Err(error) => return Err(error).context(path.display().to_string()),
    };
    let mut settings = entries.into_iter().map(|entry| (entry.name, entry.value)).collect();
    let mistakes = read_secret_files(&mut settings);
    ensure!(mistakes.is_empty(), "{}", mistakes.join("\n"));
    Ok(settings)
}

/// Refuses a cluster whose data is not in its directory, because that backup would restore nothing.
fn manifest(
    root: &Path,
    secrets: &Secrets,
    settings: &BTreeMap<String, String>,
    recordings: bool,
) -> anyhow::Result<Manifest> {
    ensure!(
        settings.get("DATABASE_URL").is_none_or(|url| url.contains(&secrets.postgres)),
        "this cluster's database is at DATABASE_URL: back it up with pg_dump, and keep JWT_SECRET (docs/operations.md)"
    );
    let is_own_store =
        |url: &String| url.strip_prefix("file://").is_some_and(|path| Path::new(path) == root.join("recordings"));
    ensure!(
        !recordings || settings.get("RECORDINGS_URL").is_none_or(is_own_store),
        "this cluster's recordings are at RECORDINGS_URL: back up that store itself, and leave out --recordings"
    );
    Ok(Manifest {
        version: kit::VERSION.to_owned(),
        created_at: time::OffsetDateTime::now_utc().truncate_to_second(),
        recordings,
        jwt_secret: settings.get("JWT_SECRET").unwrap_or(&secrets.jwt).clone(),
        admin_password: root.join(ADMIN_FILE).exists().then(|| secrets.admin.clone()),
        node_secrets: secrets.nodes.clone(),
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backup_follows_the_settings_in_effect() {
        let json = r#"{"cluster":"c","jwt":"drawn","postgres":"own-password","redis":"r","admin":"a","nodes":{}}"#;
        let secrets = serde_json::from_str(json).unwrap();
        let with = |name: &str, value: &str, recordings| {
            let settings = BTreeMap::from([(name.to_owned(), value.to_owned())]);
            manifest(Path::new("/data"), &secrets, &settings, recordings).map(|manifest| manifest.jwt_secret)
        };
        assert_eq!(with("JWT_SECRET", "given", true).unwrap(), "given");
        assert_eq!(with("RECORDINGS_URL", "file:///data/recordings", true).unwrap(), "drawn");
        assert_eq!(with("RECORDINGS_URL", "s3://bucket", false).unwrap(), "drawn");
        assert!(with("RECORDINGS_URL", "s3://bucket", true).unwrap_err().to_string().contains("--recordings"));
        assert!(with("DATABASE_URL", "postgres://a:b@db/c", false).unwrap_err().to_string().contains("pg_dump"));
    }
}
