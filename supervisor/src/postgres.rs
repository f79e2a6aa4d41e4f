//! PostgreSQL as a child process: created once by `initdb`, listening on 127.0.0.1, with password authentication.

use crate::{
    child::{ChildError, Env, Spec},
    children::run_once,
    config::{Config, is_executable},
    data::{DataDir, DataError, at, remove},
    ready::Ready,
    secrets::Secrets,
    tools::{ToolError, postgres_bin},
    users::{RunAs, of_store},
};
use rustix::fs::{CWD, RenameFlags, renameat_with};
use std::{
    ffi::OsString,
    path::{Path, PathBuf},
    time::Duration,
};

pub use crate::ready::connect;

/// The superuser that `initdb` makes.
pub const USER: &str = "keystone";
/// Two services with their pools, tests, and a few `psql`.
const CONNECTIONS_MAX: u32 = 200;
/// `initdb` writes some 40 MiB and waits for the disk.
const INIT_TIMEOUT: Duration = Duration::from_secs(120);
/// It copies every file of the database.
const UPGRADE_TIMEOUT: Duration = Duration::from_secs(3600);
/// After a kill it replays its log first.
const READY_TIMEOUT: Duration = Duration::from_secs(60);
/// A server that was killed with its `keystone` is gone as soon as the system has reaped it.
const OLD_SERVER_TIMEOUT: Duration = Duration::from_secs(10);
/// How often to check whether the old server has exited.
const POLL_INTERVAL: Duration = Duration::from_millis(50);

/// A problem with the database's files or connection.
#[derive(Debug, thiserror::Error)]
pub enum PostgresError {
    /// The files were written by another major version.
    #[error("{} was made by PostgreSQL {found} and this machine has {here}: install PostgreSQL {found} too, and start again; or remove it (its users and streams go with it)", dir.display())]
    Version { dir: PathBuf, found: String, here: String },
    #[error("PostgreSQL: {0}")]
    Sql(#[from] tokio_postgres::Error),
    /// `initdb` or a step of an upgrade failed.
    #[error(transparent)]
    Child(#[from] ChildError),
    /// A file system error.
    #[error(transparent)]
    Data(#[from] DataError),
}

/// One server: where its programs and files are, and how it is reached.
#[derive(Clone)]
pub struct Postgres {
    /// Folder of `postgres` and `initdb`.
    pub bin: PathBuf,
    /// The parent of `pg/`. `user` must be able to traverse all its ancestors.
    pub stores: PathBuf,
    pub user: RunAs,
    /// TCP port on 127.0.0.1.
    pub port: u16,
    /// Password of [`USER`].
    pub password: String,
    pub log: PathBuf,
    pub env: Env,
    /// Whether its data survives a power cut. Tests turn this off and run several times faster.
    pub durable: bool,
}

proto::debug_fields!(Postgres { stores, port });

impl Postgres {
    /// The server of a data directory, with its files in `stores`.
    pub fn of_cluster(
        data: &DataDir,
        stores: PathBuf,
        secrets: &Secrets,
        port: u16,
        config: &Config,
    ) -> Result<Self, ToolError> {
        Ok(Self {
            bin: postgres_bin(config)?,
            stores,
            user: of_store("postgres"),
            port,
            password: secrets.postgres.clone(),
            log: data.log("postgres"),
            env: config.passed_on.clone(),
            durable: true,
        })
    }

    pub fn dir(&self) -> PathBuf {
        self.stores.join("pg")
    }

    /// The folder alone may be an empty mount point.
    pub fn exists(&self) -> bool {
        self.dir().join("PG_VERSION").exists()
    }

    /// Creates the database's folder if it is missing, or upgrades one of an older major version.
    ///
    /// It is created under another name and then renamed, so an interrupted start leaves nothing that looks complete.
    pub async fn prepare(&self) -> Result<(), PostgresError> {
        if self.exists() {
            let found = self.other_version()?;
            self.old_server_gone().await?;
            if let Some(found) = found {
                self.upgrade(&found).await?;
            }
            return Ok(());
        }
        let fresh = self.init().await?;
        Ok(std::fs::rename(&fresh, self.dir()).map_err(at(&fresh))?)
    }

    /// An empty database in `pg.new`.
    async fn init(&self) -> Result<PathBuf, PostgresError> {
        let fresh = self.stores.join("pg.new");
        if fresh.exists() {
            std::fs::remove_dir_all(&fresh).map_err(at(&fresh))?;
        }
        self.user.make_dir(&fresh).map_err(at(&fresh))?;
        let password_file = self.stores.join("pg-password");
        crate::data::write_private(&password_file, self.password.as_bytes())?;
        self.user.own(&password_file).map_err(at(&password_file))?;
        let made = run_once(&self.init_spec(&fresh, &password_file), "").await;
        std::fs::remove_file(&password_file).map_err(at(&password_file))?;
        made?;
        Ok(fresh)
    }

    /// Upgrades the files of PostgreSQL `found`. The old ones are kept for a rollback, for example as `pg-15`.
    async fn upgrade(&self, found: &str) -> Result<(), PostgresError> {
        let dir = self.dir();
        let fresh = self.init().await?;
        // `pg_upgrade` requires a clean shutdown, so a killed server must run once more.
        run_once(&self.single_user(&self.bin_of(found)), "").await?;
        let mut env = self.env.clone();
        env.push(("PGPASSWORD".into(), self.password.clone().into()));
        let options = [
            ("--old-bindir", self.bin_of(found)),
            ("--new-bindir", self.bin.clone()),
            ("--old-datadir", dir.clone()),
            ("--new-datadir", fresh.clone()),
            ("--username", USER.into()),
        ];
        let spec = Spec {
            name: "pg_upgrade".to_owned(),
            program: self.bin.join("pg_upgrade"),
            args: options.into_iter().flat_map(|(name, value)| [name.into(), value.into()]).collect(),
            env,
            // It keeps its socket there.
            dir: fresh.clone(),
            log: self.log.with_file_name("pg_upgrade.log"),
            ready_within: UPGRADE_TIMEOUT,
            ..self.spec()
        };
        run_once(&spec, "").await?;
        // An atomic swap, so that a complete database exists at all times.
        renameat_with(CWD, &fresh, CWD, &dir, RenameFlags::EXCHANGE).map_err(|error| at(&dir)(error.into()))?;
        let old = self.stores.join(format!("pg-{found}"));
        Ok(std::fs::rename(&fresh, &old).map_err(at(&old))?)
    }

    /// Gives the existing database of a stopped server this password, whichever it had.
    pub async fn reset_password(&self) -> Result<(), PostgresError> {
        self.other_version()?;
        self.prepare().await?;
        let statement = format!("ALTER ROLE {USER} PASSWORD '{}'\n", self.password);
        Ok(run_once(&self.single_user(&self.bin), &statement).await?)
    }

    /// Runs the statements on standard input without a login. They stay out of the log.
    fn single_user(&self, bin: &Path) -> Spec {
        let options = ["--single", "-c", "exit_on_error=on", "-c", "log_min_error_statement=panic", "-D"];
        Spec {
            name: "postgres-single".to_owned(),
            program: bin.join("postgres"),
            args: options.into_iter().map(Into::into).chain([self.dir().into(), "postgres".into()]).collect(),
            log: self.log.with_file_name("postgres-single.log"),
            ready_within: UPGRADE_TIMEOUT,
            ..self.spec()
        }
    }

    /// Where Debian keeps the programs of another major version.
    fn bin_of(&self, version: &str) -> PathBuf {
        self.bin.join("../..").join(version).join("bin")
    }

    /// The major version that wrote the files, if it differs from the current one and is installed.
    fn other_version(&self) -> Result<Option<String>, PostgresError> {
        use std::os::unix::fs::MetadataExt;
        let dir = self.dir();
        let owner = dir.metadata().map_err(at(&dir))?.uid();
        if owner != self.user.uid() {
            return Err(DataError::Foreign { path: dir, owner, us: self.user.uid() }.into());
        }
        let file = dir.join("PG_VERSION");
        let found = std::fs::read_to_string(&file).map_err(at(&file))?.trim().to_owned();
        let here = major(&self.bin).unwrap_or_default();
        if found == here {
            Ok(None)
        } else if is_executable(&self.bin_of(&found).join("postgres")) {
            Ok(Some(found))
        } else {
            Err(PostgresError::Version { dir, found, here })
        }
    }

    /// Waits for the previous run's server to exit. The data directory is locked, so no other can start. If it keeps
    /// running, the new server reports that.
    async fn old_server_gone(&self) -> Result<(), DataError> {
        let file = self.dir().join("postmaster.pid");
        let pid_file = std::fs::read_to_string(&file).unwrap_or_default();
        let Some(Ok(pid)) = pid_file.lines().next().map(str::parse::<u32>) else { return Ok(()) };
        let name_file = format!("/proc/{pid}/comm");
        let deadline = tokio::time::Instant::now() + OLD_SERVER_TIMEOUT;
        let runs = || std::fs::read_to_string(&name_file).is_ok_and(|name| name.trim() == "postgres");
        while runs() && tokio::time::Instant::now() < deadline {
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        if runs() {
            return Ok(());
        }
        // Containers reuse pids quickly, and the new server would mistake another process for the old one.
        remove(&file)
    }

    fn init_spec(&self, fresh: &Path, password_file: &Path) -> Spec {
        let mut args: Vec<OsString> =
            ["--username", USER, "--auth", "scram-sha-256", "--encoding", "UTF8", "--locale", "C"]
                .map(Into::into)
                .into();
        args.extend([
            "--no-instructions".into(),
            // The default of PostgreSQL 18. An upgrade requires the same setting on both sides.
            "--data-checksums".into(),
            "--pwfile".into(),
            password_file.into(),
            "--pgdata".into(),
            fresh.into(),
        ]);
        if !self.durable {
            args.push("--no-sync".into());
        }
        Spec {
            name: "initdb".to_owned(),
            program: self.bin.join("initdb"),
            args,
            log: self.log.with_file_name("initdb.log"),
            ready_within: INIT_TIMEOUT,
            ..self.spec()
        }
    }

    /// The server as a child.
    pub fn spec(&self) -> Spec {
        let mut settings = vec![
            "listen_addresses=127.0.0.1".to_owned(),
            format!("port={}", self.port),
            "unix_socket_directories=".to_owned(),
            format!("max_connections={CONNECTIONS_MAX}"),
            // Compiling the retention query takes far longer than running it, and loads LLVM into each backend.
            "jit=off".to_owned(),
        ];
        if !self.durable {
            settings.extend(["fsync=off", "synchronous_commit=off", "full_page_writes=off"].map(str::to_owned));
        }
        let mut args: Vec<OsString> = vec!["-D".into(), self.dir().into()];
        args.extend(settings.into_iter().flat_map(|setting| ["-c".into(), setting.into()]));
        Spec {
            name: "postgres".to_owned(),
            program: self.bin.join("postgres"),
            args,
            env: self.env.clone(),
            dir: self.stores.clone(),
            user: self.user.clone(),
            niceness: 0,
            log: self.log.clone(),
            secret: None,
            ready: Ready::Postgres { url: self.url("postgres") },
            ready_within: READY_TIMEOUT,
            stop_within: Duration::from_secs(20),
            // "Fast": sessions are ended, everything is written. TERM would wait for clients to leave.
            stop: rustix::process::Signal::INT,
        }
    }

    /// `postgres://…` of one database, with the password.
    pub fn url(&self, database: &str) -> String {
        url(&self.password, self.port, database)
    }

    /// Creates an empty database unless it exists.
    pub async fn ensure_database(&self, name: &'static str) -> Result<(), PostgresError> {
        let client = connect(&self.url("postgres")).await?;
        if client.query_opt("select 1 from pg_database where datname = $1", &[&name]).await?.is_none() {
            client.batch_execute(&format!("create database \"{name}\"")).await?;
        }
        Ok(())
    }
}

/// The URL of a database of the server on `port`.
pub fn url(password: &str, port: u16, database: &str) -> String {
    format!("postgres://{USER}:{password}@127.0.0.1:{port}/{database}")
}

/// `15` of `postgres (PostgreSQL) 15.18 (Debian …)`.
fn major(bin: &Path) -> Option<String> {
    let output = std::process::Command::new(bin.join("postgres")).arg("--version").output().ok()?;
    major_in(&String::from_utf8_lossy(&output.stdout))
}

fn major_in(text: &str) -> Option<String> {
    let digits: String = text.split_once(") ")?.1.chars().take_while(char::is_ascii_digit).collect();
    (!digits.is_empty()).then_some(digits)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_major_version_is_parsed() {
        assert_eq!(major_in("postgres (PostgreSQL) 15.18 (Debian 15.18-0+deb12u1)\n").as_deref(), Some("15"));
        assert_eq!(major_in("postgres (PostgreSQL) 18beta1").as_deref(), Some("18"));
        assert_eq!(major_in("nonsense"), None);
    }
}
