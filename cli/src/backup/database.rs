//! Runs `pg_dump` and `pg_restore` against a data directory's PostgreSQL, and `pg_dump` against an external one.

use anyhow::{Context as _, ensure};
use secrecy::SecretString;
use std::{
    io::{self, Read, Write},
    path::{Path, PathBuf},
    process::{Child, Command, Stdio},
};
use supervisor::{
    children::Supervisor,
    config::Config,
    data::{DataDir, STORES_LINK},
    ports::{Reservation, Shape, free_shift},
    postgres::{self, Postgres, USER},
    secrets::Secrets,
    services::DATABASE,
    tools,
};

pub(super) const PORT_STEP: u16 = 20;
/// The index of the port's line in `postmaster.pid`.
const PID_FILE_PORT_LINE: usize = 3;

pub(super) struct Database {
    bin: PathBuf,
    port: u16,
    password: String,
    url: String,
    /// The server, if this command has started it.
    server: Option<(Supervisor, Reservation)>,
}

impl Database {
    /// The server of a running cluster.
    pub(super) fn running(root: &Path, secrets: &Secrets, config: &Config) -> anyhow::Result<Self> {
        let stores = Some(root.join(STORES_LINK)).filter(|link| link.exists()).unwrap_or_else(|| root.to_owned());
        let pid_file = std::fs::read_to_string(stores.join("pg/postmaster.pid")).ok();
        let port = pid_file.and_then(|text| text.lines().nth(PID_FILE_PORT_LINE)?.parse().ok());
        let port = port.context("the data directory is in use, but its PostgreSQL is not running: try again")?;
        let url = postgres::url(&secrets.postgres, port, DATABASE);
        Ok(Self { bin: tools::postgres_bin(config)?, port, password: secrets.postgres.clone(), url, server: None })
    }

    /// Starts the server of a stopped cluster.
    pub(super) async fn start_existing(data: &DataDir, secrets: &Secrets, config: &Config) -> anyhow::Result<Self> {
        let stores = data.stores(&secrets.cluster)?;
        ensure!(stores.join("pg").exists(), "{} has no database", data.root().display());
        Self::start(data, stores, secrets, config).await
    }

    /// Starts a server in `stores/pg` on a free port, with an empty database if there is none.
    pub(super) async fn start(
        data: &DataDir,
        stores: PathBuf,
        secrets: &Secrets,
        config: &Config,
    ) -> anyhow::Result<Self> {
        let (ports, reservation) = free_shift(PORT_STEP, |ports| ports.of_deps(Shape::default()))?;
        let postgres = Postgres::of_cluster(data, stores, secrets, ports.postgres(), config)?;
        postgres.prepare().await?;
        let mut supervisor = Supervisor::default();
        supervisor.start(vec![postgres.spec()]).await?;
        postgres.ensure_database(DATABASE).await?;
        let url = postgres.url(DATABASE);
        let Postgres { bin, port, password, .. } = postgres;
        Ok(Self { bin, port, password, url, server: Some((supervisor, reservation)) })
    }

    pub(super) fn url(&self) -> &str {
        &self.url
    }

    pub(super) async fn stop(self) -> anyhow::Result<()> {
        if let Some((supervisor, _reservation)) = self.server {
            ensure!(supervisor.stop().await.is_empty(), "PostgreSQL did not stop in time");
        }
        Ok(())
    }

    pub(super) fn dump(&self, to: &mut dyn Write) -> anyhow::Result<()> {
        dump(self.command("pg_dump"), to)
    }

    pub(super) fn load(&self, mut from: impl Read) -> anyhow::Result<()> {
        let flags = ["--no-owner", "--no-privileges", "--single-transaction"];
        let mut child = self.command("pg_restore").args(flags).stdin(Stdio::piped()).spawn().context("pg_restore")?;
        let copied = io::copy(&mut from, &mut child.stdin.take().context("pg_restore has no input")?);
        wait("pg_restore", child)?;
        copied.map(drop).context("cannot read the backup")
    }

    /// The caller's `PG…` variables must not redirect it to another server.
    fn command(&self, program: &str) -> Command {
        let mut command = Command::new(self.bin.join(program));
        command.env_clear().env("PGPASSWORD", &self.password).stderr(Stdio::piped());
        command.args(["--host=127.0.0.1", "--no-password", "--username", USER, "--dbname", DATABASE]);
        command.arg(format!("--port={}", self.port));
        command
    }
}

pub(super) async fn dump_external(url: &SecretString, config: &Config, to: &mut dyn Write) -> anyhow::Result<()> {
    let program = match tools::postgres_bin(config) {
        Ok(bin) => bin.join("pg_dump"),
        // A machine without a server may have the client.
        Err(_) => tools::system(config, "pg_dump", "postgresql-client")?,
    };
    let environment = kit::pg::libpq_environment(url).await.map_err(anyhow::Error::msg)?;
    let mut command = Command::new(program);
    command.env_clear().envs(environment).arg("--no-password").stderr(Stdio::piped());
    dump(command, to)
}

fn dump(mut pg_dump: Command, to: &mut dyn Write) -> anyhow::Result<()> {
    let mut child = pg_dump.arg("--format=custom").stdout(Stdio::piped()).spawn().context("pg_dump")?;
    let copied = io::copy(&mut child.stdout.take().context("pg_dump has no output")?, to);
    let exited = wait("pg_dump", child);
    copied.context("cannot write the backup").and(exited)
}

fn wait(program: &str, child: Child) -> anyhow::Result<()> {
    let output = child.wait_with_output()?;
    ensure!(output.status.success(), "{program} failed: {}", String::from_utf8_lossy(&output.stderr).trim());
    Ok(())
}
