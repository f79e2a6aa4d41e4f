//! `keystone restore`. It builds the new data beside the old, and swaps them only when all of it is on disk.

use super::{
    archive::{FOLDERS, Manifest, Reader},
    database::Database,
};
use crate::cli::Restore;
use anyhow::{Context as _, bail, ensure};
use local::{
    cluster::{ADMIN_FILE, Admin},
    config::Config,
    data::{DataDir, write_private},
    say,
    secrets::{FILE as SECRETS_FILE, Secrets},
    services::DOCTOR_FILE,
    up::cancel_on_signal,
};
use std::{
    fs::{self, File, Permissions},
    io::IsTerminal as _,
    os::unix::fs::PermissionsExt as _,
    path::{Path, PathBuf},
    process::ExitCode,
};

const STAGING: &str = "restoring";

/// `keystone restore`.
pub async fn restore(args: Restore, config: Config) -> anyhow::Result<ExitCode> {
    let mut backup = Reader::open(&args.file)?;
    let Manifest { version, created_at, recordings, .. } = &backup.manifest;
    let (contents, recordings) = (backup.manifest.contents(), *recordings);
    let (date, (hour, minute, _)) = (created_at.date(), created_at.to_hms());
    say::out(&format!(
        "The backup is intact. It has {contents} of {date} {hour:02}:{minute:02} UTC, from Keystone {version}."
    ));
    ensure!(!args.data.is_file(), "{} is a file, not a data directory", args.data.display());
    let data = DataDir::open(&args.data)?;
    let own = Secrets::load(&data, std::iter::empty())?;
    let (root, stores) = (data.root(), data.stores(&own.cluster)?);
    let is_occupied = stores.join("pg").exists() || (recordings && root.join("recordings").exists());
    if is_occupied && !args.yes {
        confirm(&format!("This replaces {contents} in {}", root.display()))?;
    }
    // The stores are in another file system if their users cannot reach the data directory.
    let mut parents = vec![root, &stores];
    parents.dedup();
    let _staging = parents.iter().map(|parent| Staging::create(parent)).collect::<Result<Vec<_>, _>>()?;
    let unchanged = || format!("the restore failed, and the data in {} is unchanged", root.display());
    stage(&mut backup, &data, &stores, own, &config).await.with_context(unchanged)?;

    // Redis is repopulated from the database.
    let mut replaced = vec![stores.join("pg"), stores.join("redis")];
    replaced.extend([SECRETS_FILE, ADMIN_FILE, DOCTOR_FILE].map(|name| root.join(name)));
    replaced.extend(FOLDERS.iter().filter(|_| recordings).map(|name| root.join(name)));
    let previous = format!("before-restore-{}", kit::clock::unix_ms());
    // From here on, signals are ignored.
    cancel_on_signal()?;
    swap(&replaced, &previous)?;
    say::out(&format!("Restored into {}. Start `keystone up` with the same --data.", root.display()));
    for kept in parents.iter().map(|parent| parent.join(&previous)) {
        if is_occupied {
            say::out(&format!("The replaced data is in {}. Delete it when you no longer need it.", kept.display()));
        } else {
            fs::remove_dir_all(&kept).with_context(|| kept.display().to_string())?;
        }
    }
    Ok(ExitCode::SUCCESS)
}

fn confirm(consequence: &str) -> anyhow::Result<()> {
    ensure!(std::io::stdin().is_terminal(), "{consequence}. To confirm, add --yes");
    say::ask(&format!("{consequence}. Type yes to continue: "));
    let mut answer = String::new();
    std::io::stdin().read_line(&mut answer)?;
    ensure!(answer.trim() == "yes", "cancelled; nothing was changed");
    Ok(())
}

/// A folder for the new data, deleted when dropped.
struct Staging(PathBuf);

impl Staging {
    fn create(parent: &Path) -> anyhow::Result<Self> {
        let path = parent.join(STAGING);
        let create = || {
            if path.exists() {
                fs::remove_dir_all(&path)?;
            }
            fs::create_dir(&path)?;
            // PostgreSQL may run as another user.
            fs::set_permissions(&path, Permissions::from_mode(0o711))
        };
        create().with_context(|| path.display().to_string())?;
        Ok(Self(path))
    }
}

impl Drop for Staging {
    fn drop(&mut self) {
        if let Err(error) = fs::remove_dir_all(&self.0) {
            say::note(&format!("Cannot delete {}: {error}", self.0.display()));
        }
    }
}

/// The target keeps its own ID and store passwords, so that it shares nothing with the backed-up cluster on the same machine.
async fn stage(
    backup: &mut Reader,
    data: &DataDir,
    stores: &Path,
    own: Secrets,
    config: &Config,
) -> anyhow::Result<()> {
    let (staging, Manifest { jwt_secret, admin_password, node_secrets, .. }) = (data.join(STAGING), &backup.manifest);
    let mut secrets = Secrets { jwt: jwt_secret.clone(), nodes: node_secrets.clone(), ..own };
    if let Some(password) = admin_password {
        secrets.admin.clone_from(password);
        write_private(&staging.join(ADMIN_FILE), &serde_json::to_vec_pretty(&Admin::before_start(password))?)?;
    }
    write_private(&staging.join(SECRETS_FILE), &serde_json::to_vec_pretty(&secrets)?)?;
    let database = Database::start(data, stores.join(STAGING), &secrets, config).await?;
    let loaded = backup.database().and_then(|dump| database.load(dump));
    database.stop().await?;
    loaded?;
    backup.extract_folders(&staging)?;
    Ok(rustix::fs::syncfs(File::open(staging)?)?)
}

/// Moves each path into the folder `previous` beside it, and its staged replacement into its place. A failure moves everything back.
fn swap(paths: &[PathBuf], previous: &str) -> anyhow::Result<()> {
    let within = |folder: &str, path: &Path| path.with_file_name(folder).join(path.file_name().unwrap_or_default());
    let moves =
        paths.iter().flat_map(|path| [(path.clone(), within(previous, path)), (within(STAGING, path), path.clone())]);
    let mut done: Vec<(PathBuf, PathBuf)> = Vec::new();
    for (from, to) in moves {
        let moved = to.parent().map_or(Ok(()), fs::create_dir_all).and_then(|()| match from.symlink_metadata() {
            Ok(_) => fs::rename(&from, &to).map(|()| true),
            Err(_) => Ok(false),
        });
        match moved {
            Ok(is_moved) => done.extend(is_moved.then_some((from, to))),
            Err(error) => {
                for (from, to) in done.iter().rev() {
                    fs::rename(to, from)
                        .with_context(|| format!("{error}; move {} back to {}", to.display(), from.display()))?;
                }
                bail!("cannot move {}: {error}. The data is unchanged", from.display());
            }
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
        for path in &paths {
            fs::create_dir_all(path.with_file_name(STAGING)).unwrap();
            fs::write(path, "old").unwrap();
            fs::write(path.with_file_name(STAGING).join(path.file_name().unwrap()), "new").unwrap();
        }
        let contents = || paths.each_ref().map(|path| fs::read_to_string(path).unwrap());
        fs::write(root.path().join("b/blocked"), "").unwrap();
        assert!(swap(&paths, "blocked").unwrap_err().to_string().contains("unchanged"));
        assert_eq!(contents(), ["old", "old"]);
        swap(&paths, "previous").unwrap();
        assert_eq!(contents(), ["new", "new"]);
        assert_eq!(fs::read_to_string(root.path().join("a/previous/pg")).unwrap(), "old");
    }
}
