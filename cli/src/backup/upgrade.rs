//! `keystone backup --before-upgrade`, which `keystone up` and the package's unit run before they migrate.

use super::{
    database,
    layout::{Layout, existing},
    output::Output,
};
use crate::cli::Backup;
use anyhow::Context as _;
use secrecy::SecretString;
use std::{
    fs::{self, DirBuilder},
    os::unix::fs::DirBuilderExt as _,
    path::{Path, PathBuf},
};
use supervisor::{config::Config, say, secrets::Secrets, settings::Vars};

/// Saves the database into the folder `args.file`, if it is of an older minor version. Migrations change no recording.
pub(super) async fn back_up(args: Backup, config: Config) -> anyhow::Result<()> {
    let layout = match &args.data {
        Some(root) => Layout::of_last_start(root)?,
        None => Layout::new(&args.file, database_settings(&config))?,
    };
    let url = layout.setting("DATABASE_URL_DIRECT").or(layout.setting("DATABASE_URL"));
    let url = SecretString::from(url.context("set DATABASE_URL, or name a running cluster with --data")?);
    let client = kit::pg::direct(&url).await.map_err(anyhow::Error::msg)?;
    if !kit::pg::cluster_version(&client).await?.is_some_and(|version| version.is_older()) {
        return Ok(());
    }
    let schema = client.query_typed_one("SELECT max(version) FROM refinery_schema_history", &[]).await?.try_get(0)?;
    let secrets = args.data.as_deref().map(Secrets::read).transpose()?.flatten();
    if secrets.is_some_and(|secrets| layout.external_database(&secrets).is_none()) {
        let file = vacant_file(&args.file, schema, "zip")?;
        return super::save(Backup { file, no_recordings: true, ..args }, config).await;
    }
    let file = vacant_file(&args.file, schema, "dump")?;
    let output = Output::create(&file, &layout, false)?;
    database::dump_external(&url, &config, &mut output.sink()).await.context(
        "cannot back up the database before its upgrade. Install a pg_dump as new as the server (postgresql-client), or back up \
         yourself and run `control-api migrate` (docs/upgrade.md)",
    )?;
    output.commit()?;
    say::out(&format!("Saved the database to {}, for pg_restore. Keep the file private.", file.display()));
    Ok(())
}

fn database_settings(config: &Config) -> Vars {
    let texts = config.all.iter().filter_map(|(name, value)| name.to_str().zip(value.to_str()));
    let settings = texts.filter(|(name, _)| name.starts_with("DATABASE_URL"));
    settings.map(|(name, value)| (name.to_owned(), value.to_owned())).collect()
}

/// The name has the schema's number. A repeated attempt replaces its backup, so that it cannot fill the disk, but a half-migrated
/// database does not replace the original's.
fn vacant_file(folder: &Path, schema: i32, extension: &str) -> anyhow::Result<PathBuf> {
    let file = folder.join(format!("before-upgrade-schema-{schema}.{extension}"));
    let created = DirBuilder::new().recursive(true).mode(0o700).create(folder);
    created
        .and_then(|()| existing(fs::remove_file(&file)))
        .with_context(|| format!("cannot write {}", file.display()))?;
    Ok(file)
}
