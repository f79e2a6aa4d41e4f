//! `keystone backup` and `keystone restore`, for the data directory of `keystone up`.

mod archive;
mod database;
mod inventory;
mod layout;
mod output;
mod restore;
mod revocations;
mod swap;
mod upgrade;

pub use restore::restore;

use crate::cli::Backup;
use anyhow::{Context as _, bail, ensure};
use archive::{ArchiveWriter, Manifest};
use database::Database;
use inventory::Inventory;
use layout::Layout;
use output::Output;
use serde_json::json;
use std::{path::Path, process::ExitCode};
use supervisor::{
    admin,
    config::Config,
    data::{DataDir, DataError},
    paths::default_data_dir,
    say,
    secrets::{FILE as SECRETS_FILE, Secrets},
    up::cancel_on_signal,
};

/// The file name that stands for standard input or output.
const STDIO: &str = "-";
const INTERRUPTED: &str = "interrupted; no backup was saved";
const MISSING_NAMED_MAX: usize = 10;

/// `keystone backup`. The cluster may be running or stopped.
pub async fn backup(args: Backup, config: Config) -> anyhow::Result<ExitCode> {
    if args.before_upgrade {
        Box::pin(upgrade::back_up(args, config)).await?;
    } else {
        save(args, config).await?;
    }
    Ok(ExitCode::SUCCESS)
}

async fn save(args: Backup, config: Config) -> anyhow::Result<()> {
    ensure!(!args.json || args.file != Path::new(STDIO), "--json needs a file name, because it uses standard output");
    let root = args.data.clone().unwrap_or(default_data_dir(&std::env::current_dir()?, &config));
    let exists = root.join(SECRETS_FILE).try_exists();
    ensure!(
        exists.with_context(|| format!("cannot read {}: run as the cluster's user", root.display()))?,
        "{} holds no cluster: name its data directory with --data",
        root.display()
    );
    let root = root.canonicalize()?;
    let stopped = match DataDir::open(&root) {
        Ok(data) => Some(data),
        Err(DataError::InUse { .. }) => None,
        Err(error) => return Err(error.into()),
    };
    let secrets = Secrets::read(&root)?.context("the secrets have disappeared")?;
    let layout = Layout::of_last_start(&root)?;
    ensure!(
        !args.recordings || layout.store.is_some(),
        "this cluster's recordings are at RECORDINGS_URL: back up that store itself, and leave out --recordings"
    );
    let recordings = !args.no_recordings && layout.store.is_some();
    // A signal must not leave a partial file with secrets behind.
    let cancel = cancel_on_signal()?;
    let output = Output::create(&args.file, &layout, recordings)?;
    let database = match (layout.external_database(&secrets), args.no_database, &stopped) {
        (Some(_), true, _) => None,
        (Some(_), false, _) => bail!(
            "this cluster's database is at DATABASE_URL: back it up with pg_dump, and add --no-database to save the rest (docs/backups.md)"
        ),
        (None, true, _) => bail!("this cluster's database is in its data directory: leave out --no-database"),
        (None, false, Some(data)) => Some(Database::start_existing(data, &secrets, &config).await?),
        (None, false, None) => Some(Database::running(&root, &secrets, &config)?),
    };
    let started = start(output, &layout, &secrets, database.as_ref(), recordings).await;
    if let Some(database) = database {
        database.stop().await?;
    }
    let (mut writer, manifest, missing) = started?;
    // After the database, so that the backup has the files of every recording that it lists.
    if recordings {
        layout.walk(&mut |name, path| {
            ensure!(!cancel.is_cancelled(), INTERRUPTED);
            writer.add_file(name, path)
        })?;
    }
    ensure!(!cancel.is_cancelled(), INTERRUPTED);
    report(&args, &root, &manifest, writer.finish()?, &missing);
    Ok(())
}

/// Writes the manifest and the dump. Also returns the recordings that have no files.
async fn start(
    output: Output,
    layout: &Layout,
    secrets: &Secrets,
    database: Option<&Database>,
    recordings: bool,
) -> anyhow::Result<(ArchiveWriter, Manifest, Vec<String>)> {
    let mut store_marker = None;
    let mut missing = Vec::new();
    if let Some(store) = &layout.store {
        let url = database.map(Database::url).or(layout.external_database(secrets)).context("there is no database")?;
        let inventory = Inventory::open(url, store).await?;
        store_marker = inventory.confirmed_marker();
        if recordings {
            missing = inventory.missing().await?;
        }
    }
    let manifest = Manifest {
        version: kit::VERSION.to_owned(),
        created_at: time::OffsetDateTime::now_utc().truncate_to_second(),
        recordings,
        external_database: database.is_none(),
        store_marker,
        registration_closed: true,
        jwt_secret: layout.setting("JWT_SECRET").unwrap_or(&secrets.jwt).to_owned(),
        admin_password: layout.root.join(admin::FILE).exists().then(|| secrets.admin.clone()),
        node_secrets: secrets.nodes.clone(),
    };
    let mut writer = ArchiveWriter::new(output, &manifest)?;
    if let Some(database) = database {
        database.dump(writer.database()?)?;
    }
    Ok((writer, manifest, missing))
}

fn report(args: &Backup, root: &Path, manifest: &Manifest, bytes: u64, missing: &[String]) {
    if !missing.is_empty() {
        let named: Vec<_> = missing.iter().take(MISSING_NAMED_MAX).map(String::as_str).collect();
        say::note(&format!(
            "Warning: the store, and so this backup, lacks {} of the database's recordings, including {}.",
            missing.len(),
            named.join(", ")
        ));
    }
    let file = args.file.to_string_lossy();
    if args.json {
        let result = json!({
            "file": file, "bytes": bytes, "database": !manifest.external_database, "recordings": manifest.recordings,
            "missing_recordings": missing,
        });
        return say::out(&format!("{result:#}"));
    }
    let print: fn(&str) = if file == STDIO { say::note } else { say::out };
    let target: &str = if file == STDIO { "standard output" } else { &file };
    print(&format!("Saved {} of {} to {target} ({:.1} MB).", manifest.contents(), root.display(), bytes as f64 / 1e6));
    if !manifest.recordings && !args.no_recordings {
        print("The recordings stay in the bucket at RECORDINGS_URL, where a restored cluster finds them.");
    }
    print("The file is not encrypted and contains secrets. Keep it private, and keep a copy of your settings with it.");
}
