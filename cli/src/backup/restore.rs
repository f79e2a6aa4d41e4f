//! `keystone restore`. It builds the new data beside the old, and swaps them only when all of it is on disk.

use super::{
    STDIO,
    archive::{ArchiveReader, Manifest},
    database::Database,
    inventory::{forget_store, pause_expiry},
    layout::{Layout, MARKER},
    revocations,
    swap::{Area, PREVIOUS_PREFIX, STAGING, swap},
};
use crate::cli::Restore;
use anyhow::{Context as _, ensure};
use serde_json::json;
use std::{
    ffi::OsString,
    fs::{self, File},
    io::{self, IsTerminal as _},
    os::fd::AsFd as _,
    path::{Path, PathBuf},
    process::ExitCode,
};
use supervisor::{
    admin::{self, Admin},
    config::Config,
    data::{DataDir, DataError, write_private},
    restored, say,
    secrets::{FILE as SECRETS_FILE, Secrets},
    services::DOCTOR_FILE,
    settings::Vars,
    up::cancel_on_signal,
};

/// The entries of the data directory that a restore replaces. Redis stays unless it is damaged, because it knows revocations.
const REPLACED: [&str; 4] = ["pg", SECRETS_FILE, admin::FILE, DOCTOR_FILE];

/// `keystone restore`.
pub async fn restore(args: Restore, config: Config) -> anyhow::Result<ExitCode> {
    ensure!(!args.data.is_file(), "{} is a file, not a data directory", args.data.display());
    let mut backup = open(&args)?;
    let manifest = backup.manifest.clone();
    let contents = manifest.contents();
    let version = &manifest.version;
    let date = manifest.created_at.date();
    let (hour, minute, _) = manifest.created_at.to_hms();
    let print = if args.json { say::note } else { say::out };
    print(&format!(
        "The backup is intact. It has {contents} of {date} {hour:02}:{minute:02} UTC, from Keystone {version}."
    ));
    let data = DataDir::open_for_restore(&args.data)?;
    let own = own_secrets(&data)?;
    let root = data.root();
    let stores = data.stores(&own.cluster)?;
    // Not the last start's settings: in a copy of a data directory, those name the original's folders.
    let layout = match &args.env_file {
        Some(file) => Layout::of_file(root, file)?,
        None => Layout::new(root, Vars::new())?,
    };
    check_settings(&manifest, &layout, args.env_file.is_some())?;
    let mut warnings: Vec<String> = warnings(&manifest, &layout, &own).into_iter().map(Into::into).collect();
    warnings.iter().for_each(|warning| say::note(warning));
    if !args.yes && is_occupied(&manifest, &layout, &stores)? {
        confirm(&format!("This replaces {contents} in {}", root.display()))?;
    }

    let Existing { revocations, obsolete, problems } = examine(&manifest, &data, &stores, &own, &config).await;
    problems.iter().for_each(|problem| say::note(problem));
    warnings.extend(problems);
    let previous = format!("{PREVIOUS_PREFIX}{}", kit::clock::unix_ms());
    let unchanged = || format!("the restore failed, and the data in {} is unchanged", root.display());
    // The stores are in another file system if their users cannot reach the data directory.
    let mut parents = vec![root, &stores];
    parents.dedup();
    let area = |parent| Area::create(parent, obsolete.clone(), &previous);
    let mut areas = parents.into_iter().map(area).collect::<Result<Vec<_>, _>>()?;
    stage_cluster(&mut backup, &data, &stores, own, &config).await.with_context(unchanged)?;
    areas.extend(stage_recordings(&mut backup, &layout, &format!(".{previous}")).with_context(unchanged)?);
    // From here on, signals are ignored.
    cancel_on_signal()?;
    data.write_layout()?;
    write_private(&data.join(restored::FILE), &revocations)?;
    swap(&areas)?;

    let kept = collect_replaced(&areas, &layout, &previous);
    advice(&manifest, root, &kept, &revocations).iter().for_each(|line| print(line));
    if args.json {
        let replaced: Vec<_> = kept.iter().map(|folder| folder.to_string_lossy()).collect();
        let result = json!({
            "data": root.to_string_lossy(), "version": version, "database": !manifest.external_database,
            "recordings": manifest.recordings, "replaced": replaced, "warnings": warnings,
        });
        say::out(&format!("{result:#}"));
    }
    Ok(ExitCode::SUCCESS)
}

fn advice(manifest: &Manifest, root: &Path, kept: &[PathBuf], revocations: &[u8]) -> Vec<String> {
    let mut lines = vec![format!("Restored into {}. Start `keystone up` with the same --data.", root.display())];
    if !manifest.external_database {
        let expiry = "No recording expires until you run `keystone recordings resume-expiry`. Check their limits and which to keep first.";
        lines.push(expiry.to_owned());
        if revocations.is_empty() {
            let unknown = "No database here knows what was revoked after the backup. After the start, run `keystone tokens revoke-all --yes` (docs/backups.md).";
            lines.push(unknown.to_owned());
        }
    }
    let replaced = |folder: &PathBuf| {
        format!("The replaced data is in {}. Delete it when you no longer need it.", folder.display())
    };
    lines.extend(kept.iter().map(replaced));
    lines
}

/// What the target's stores contribute to the restore.
struct Existing {
    /// From the database that is replaced.
    revocations: Vec<u8>,
    /// The entries to move away.
    obsolete: Vec<OsString>,
    problems: Vec<String>,
}

/// A damaged store does not prevent the restore, because it may be the reason for it.
async fn examine(manifest: &Manifest, data: &DataDir, stores: &Path, own: &Secrets, config: &Config) -> Existing {
    let mut existing =
        Existing { revocations: Vec::new(), obsolete: REPLACED.map(Into::into).into(), problems: Vec::new() };
    if !manifest.external_database {
        match revocations::read(data, stores, own, config).await {
            Ok(saved) => existing.revocations = saved,
            Err(error) => {
                existing.problems.push(format!("The replaced database's revocations cannot be read: {error:#}"))
            }
        }
    }
    if stores.join("redis").exists()
        && let Err(error) = revocations::check_redis(data, stores, own, config).await
    {
        existing.obsolete.push("redis".into());
        existing
            .problems
            .push(format!("Redis does not start, so it is replaced and its revocations are lost: {error:#}"));
    }
    existing
}

fn open(args: &Restore) -> anyhow::Result<ArchiveReader> {
    if args.file != Path::new(STDIO) {
        return ArchiveReader::open(&args.file);
    }
    ensure!(!io::stdin().is_terminal(), "standard input is a terminal: redirect the backup to it");
    let mut file = File::from(io::stdin().as_fd().try_clone_to_owned()?);
    if !file.metadata()?.is_file() {
        // A ZIP archive is read from its end.
        let mut copy = tempfile::tempfile_in(DataDir::open_for_restore(&args.data)?.root())?;
        io::copy(&mut file, &mut copy).with_context(|| format!("cannot copy the backup to {}", args.data.display()))?;
        file = copy;
    }
    ArchiveReader::verify(file).context("standard input is not a usable backup")
}

/// The target's secrets, or new ones if they are missing or damaged.
fn own_secrets(data: &DataDir) -> Result<Secrets, DataError> {
    match Secrets::read(data.root()) {
        Ok(Some(secrets)) => Ok(secrets),
        Ok(None) | Err(DataError::Damaged { .. }) => {
            let new = Secrets::generate();
            Ok(Secrets { cluster: data.linked_cluster().unwrap_or(new.cluster), ..new })
        }
        Err(error) => Err(error),
    }
}

/// Refuses settings with which the cluster would not use the restored data.
fn check_settings(manifest: &Manifest, layout: &Layout, are_known: bool) -> anyhow::Result<()> {
    ensure!(
        !manifest.recordings || layout.store.is_some(),
        "RECORDINGS_URL names a bucket: restore without --env-file, then copy the data directory's `recordings` into it"
    );
    let is_external = layout.setting("DATABASE_URL").is_some();
    ensure!(
        !is_external || manifest.external_database,
        "the backup has a database, which is restored into the data directory: remove DATABASE_URL from the settings"
    );
    ensure!(
        is_external || !manifest.external_database || !are_known,
        "the backup has no database: add the cluster's DATABASE_URL to the settings"
    );
    let current = layout.setting("JWT_SECRET");
    let previous = layout.setting("JWT_SECRET_PREVIOUS");
    ensure!(
        current.is_none() || [current, previous].contains(&Some(manifest.jwt_secret.as_str())),
        "JWT_SECRET in the settings cannot decrypt the backup's keys: remove it, so that the backup's own is used"
    );
    Ok(())
}

fn warnings(manifest: &Manifest, layout: &Layout, own: &Secrets) -> Vec<&'static str> {
    // The last start's settings may be damaged too.
    let last = Layout::of_last_start(&layout.root).ok();
    let was_external = last.as_ref().is_some_and(|last| last.external_database(own).is_some());
    let all = [
        (manifest.external_database, "The backup has no database. Start the cluster with its DATABASE_URL."),
        (!manifest.recordings, "The backup has no recordings. Earlier ones play only if their store still has them."),
        (
            was_external && !manifest.external_database && !layout.root.join("pg").exists(),
            "This cluster used DATABASE_URL. Remove that setting: its database needs the secrets that are being replaced.",
        ),
        (
            manifest.recordings && last.is_some_and(|last| last.store != layout.store),
            "This cluster used another RECORDINGS_URL. To restore the recordings there, name its settings with --env-file.",
        ),
    ];
    all.into_iter().filter_map(|(applies, text)| applies.then_some(text)).collect()
}

/// Secrets alone count as data, because an external database is unusable without them.
fn is_occupied(manifest: &Manifest, layout: &Layout, stores: &Path) -> anyhow::Result<bool> {
    let mut found = REPLACED.iter().any(|name| layout.root.join(name).exists() || stores.join(name).exists());
    if manifest.recordings {
        for (_, folder) in layout.folders() {
            found |= !layout.entries(folder)?.is_empty();
        }
    }
    Ok(found)
}

fn confirm(consequence: &str) -> anyhow::Result<()> {
    ensure!(io::stdin().is_terminal(), "{consequence}. To confirm, add --yes");
    say::ask(&format!("{consequence}. Type yes to continue: "));
    let mut answer = String::new();
    io::stdin().read_line(&mut answer)?;
    ensure!(answer.trim() == "yes", "cancelled; nothing was changed");
    Ok(())
}

/// The target keeps its own ID and store passwords, so that it shares nothing with the backed-up cluster on the same machine.
async fn stage_cluster(
    backup: &mut ArchiveReader,
    data: &DataDir,
    stores: &Path,
    own: Secrets,
    config: &Config,
) -> anyhow::Result<()> {
    let Manifest { jwt_secret, admin_password, node_secrets, .. } = backup.manifest.clone();
    let staging = data.join(STAGING);
    let mut secrets = Secrets { jwt: jwt_secret, nodes: node_secrets, ..own };
    if let Some(password) = admin_password {
        write_private(&staging.join(admin::FILE), &serde_json::to_vec_pretty(&Admin::before_start(&password))?)?;
        secrets.admin = password;
    }
    write_private(&staging.join(SECRETS_FILE), &serde_json::to_vec_pretty(&secrets)?)?;
    if backup.manifest.external_database {
        return Ok(());
    }
    let database = Database::start(data, stores.join(STAGING), &secrets, config).await?;
    let loaded = async {
        database.load(backup.database()?)?;
        forget_store(database.url()).await?;
        pause_expiry(database.url()).await
    };
    let loaded = loaded.await;
    database.stop().await?;
    loaded
}

/// Without recordings, a folder store still gets the old marker: an external database expects it, and so do recordings that are copied in later.
fn stage_recordings(backup: &mut ArchiveReader, layout: &Layout, previous: &str) -> anyhow::Result<Vec<Area>> {
    let mut areas = Vec::new();
    if backup.manifest.recordings {
        for (name, folder) in layout.folders() {
            areas.push(Area::create(folder, layout.entries(folder)?, previous)?);
            backup.extract(name, &folder.join(STAGING))?;
        }
    } else if let (Some(store), Some(marker)) = (&layout.store, &backup.manifest.store_marker)
        && !fs::read_to_string(store.join(MARKER)).is_ok_and(|found| found == *marker)
    {
        areas.push(Area::create(store, Vec::new(), previous)?);
        let path = store.join(STAGING).join(MARKER);
        fs::create_dir_all(path.parent().unwrap_or(store))?;
        fs::write(&path, marker).with_context(|| path.display().to_string())?;
    }
    Ok(areas)
}

/// Moves replaced recordings to the other replaced data, and returns the folders that hold any.
fn collect_replaced(areas: &[Area], layout: &Layout, previous: &str) -> Vec<PathBuf> {
    for (name, folder) in layout.folders() {
        // This fails across disks. The folder then stays where it is, and is listed.
        fs::rename(folder.join(format!(".{previous}")), layout.root.join(previous).join(name)).ok();
    }
    areas.iter().map(|area| area.previous.clone()).filter(|folder| folder.exists()).collect()
}

#[cfg(test)]
mod tests {
    use super::{super::archive::tests::manifest, *};

    #[test]
    fn settings_that_would_ignore_the_restored_data_are_refused() {
        let is_accepted = |external_database, pairs: &[(&str, &str)]| {
            let settings = pairs.iter().map(|(name, value)| ((*name).to_owned(), (*value).to_owned())).collect();
            let layout = Layout::new(Path::new("/data"), settings).unwrap();
            check_settings(&Manifest { external_database, ..manifest() }, &layout, true).is_ok()
        };
        let database = ("DATABASE_URL", "postgres://db");
        let rotated = ("JWT_SECRET", "newer");
        assert!(is_accepted(false, &[]) && is_accepted(true, &[database]));
        assert!(!is_accepted(true, &[]) && !is_accepted(false, &[database]));
        assert!(!is_accepted(false, &[("RECORDINGS_URL", "s3://bucket")]));
        assert!(!is_accepted(false, &[rotated]) && is_accepted(false, &[rotated, ("JWT_SECRET_PREVIOUS", "secret")]));
    }
}
