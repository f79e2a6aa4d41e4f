//! Saves the revocations that a restore would undo. [`supervisor::restored`] applies them at the next start.

use super::{
    database::{Database, PORT_STEP},
    layout::existing,
};
use anyhow::{Context as _, ensure};
use std::{fs, path::Path, process::Command};
use supervisor::{
    child::Spec,
    children::Supervisor,
    config::Config,
    data::DataDir,
    ports::{Shape, free_shift},
    postgres::Postgres,
    redis::Redis,
    restored,
    secrets::Secrets,
    tools, users,
};

/// Reads the database in `stores`, which is about to be replaced. Empty if there is none.
pub(super) async fn read(data: &DataDir, stores: &Path, secrets: &Secrets, config: &Config) -> anyhow::Result<Vec<u8>> {
    // No start has followed the last restore, so the database lacks the revocations that this file has.
    if let Some(pending) = existing(fs::read(data.join(restored::FILE)))?.filter(|saved| !saved.is_empty()) {
        return Ok(pending);
    }
    if !stores.join("pg").exists() {
        return Ok(Vec::new());
    }
    let program = tools::ours(config, "control-api")?;
    // Its password may have been lost with the secrets.
    Postgres::of_cluster(data, stores.to_owned(), secrets, 0, config)?.reset_password().await?;
    let database = Database::start(data, stores.to_owned(), secrets, config).await?;
    let settings = [("DATABASE_URL", database.url()), ("JWT_SECRET", &secrets.jwt), ("RUST_LOG", "off")];
    let mut command = Command::new(program);
    command.args(["revocations", "save"]).env_clear().envs(config.passed_on.clone()).envs(settings);
    let output = command.output();
    database.stop().await?;
    let output = output.context("control-api")?;
    ensure!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(output.stdout)
}

/// Fails unless Redis starts on its files in `stores`.
pub(super) async fn check_redis(
    data: &DataDir,
    stores: &Path,
    secrets: &Secrets,
    config: &Config,
) -> anyhow::Result<()> {
    let (ports, _reservation) = free_shift(PORT_STEP, |ports| ports.of_deps(Shape::default()))?;
    let redis = Redis {
        program: tools::system(config, "redis-server", "redis-server")?,
        dir: stores.join("redis"),
        user: users::of_store("redis"),
        port: ports.redis(),
        password: secrets.redis.clone(),
    };
    redis.prepare()?;
    let base =
        Spec { name: "redis".to_owned(), env: config.passed_on.clone(), log: data.log("redis"), ..Spec::default() };
    let mut supervisor = Supervisor::default();
    let started = supervisor.start(vec![redis.spec(base)]).await;
    supervisor.stop().await;
    Ok(started?)
}
