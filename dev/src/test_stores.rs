//! `keystone-dev test-stores -- COMMAND`: one PostgreSQL for a whole test run.

use crate::cli::TestStores;
use std::{
    net::{Ipv4Addr, TcpListener},
    path::{Path, PathBuf},
    process::ExitCode,
};
use supervisor::{
    child::ChildError, children::Supervisor, config::Config, postgres::Postgres, secrets::random_text, tools,
    up::cancel_on_signal, users,
};
use tokio::process::Command;

/// Ports tried: somebody may take one between our look and the server's bind.
const PORTS_TRIED: usize = 5;

/// Runs the command; its exit code becomes ours.
///
/// # Errors
/// What kept the database from starting, or the command from being run.
pub async fn run(args: TestStores, config: Config) -> anyhow::Result<ExitCode> {
    let cancel = cancel_on_signal()?;
    let dir = TempDir::make()?;
    let mut supervisor = Supervisor::default();
    let result = tokio::select! {
        result = with_database(&args, &config, dir.path(), &mut supervisor) => result,
        () = cancel.cancelled() => Ok(ExitCode::from(130)),
    };
    supervisor.stop().await;
    result
}

async fn with_database(
    args: &TestStores,
    config: &Config,
    dir: &Path,
    supervisor: &mut Supervisor,
) -> anyhow::Result<ExitCode> {
    let url = start_postgres(config, dir, supervisor).await?;
    let mut words = args.command.iter();
    let program = words.next().ok_or_else(|| anyhow::anyhow!("no command given"))?;
    let status = Command::new(program).args(words).env("TEST_DATABASE_URL", url).kill_on_drop(true).status().await;
    let status = status.map_err(|error| anyhow::anyhow!("cannot run {}: {error}", program.display()))?;
    Ok(match status.code().map(u8::try_from) {
        Some(Ok(code)) => ExitCode::from(code),
        Some(Err(_)) | None => ExitCode::FAILURE,
    })
}

async fn start_postgres(config: &Config, dir: &Path, supervisor: &mut Supervisor) -> anyhow::Result<String> {
    let mut postgres = Postgres {
        bin: tools::postgres_bin(config)?,
        stores: dir.to_path_buf(),
        user: users::of_store("postgres"),
        port: 0,
        password: random_text(),
        log: dir.join("postgres.log"),
        env: config.passed_on.clone(),
        durable: false,
    };
    postgres.prepare().await?;
    let mut last = None;
    for _ in 0..PORTS_TRIED {
        postgres.port = free_port()?;
        match supervisor.start(vec![postgres.spec()]).await {
            Ok(()) => return Ok(postgres.url("postgres")),
            Err(error @ ChildError::Ended { .. }) => last = Some(error),
            Err(error) => return Err(error.into()),
        }
    }
    Err(last.map_or_else(|| anyhow::anyhow!("no port was tried"), anyhow::Error::from))
}

fn free_port() -> std::io::Result<u16> {
    Ok(TcpListener::bind((Ipv4Addr::LOCALHOST, 0))?.local_addr()?.port())
}

/// A temporary directory that PostgreSQL's system user can traverse. It is removed on drop.
struct TempDir(PathBuf);

impl TempDir {
    fn make() -> std::io::Result<Self> {
        let dir = PathBuf::from(format!(
            "/var/tmp/keystone-tests-{}-{}",
            std::process::id(),
            random_text().get(..8).unwrap_or_default()
        ));
        std::fs::create_dir(&dir)?;
        Ok(Self(dir))
    }

    fn path(&self) -> &Path {
        &self.0
    }
}

impl Drop for TempDir {
    fn drop(&mut self) {
        drop(std::fs::remove_dir_all(&self.0));
    }
}
