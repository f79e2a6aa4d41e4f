//! The harness of system tests, trials and benchmarks: a cluster of their own, accounts with streams, a report, and an exit code.

pub(crate) mod limits;
mod logs;
pub(crate) mod namespaces;
pub(crate) mod usage;

use crate::expected::Results;
use anyhow::Context as _;
use proto::{
    api::{CreateStream, NewStream},
    stream::Visibility,
};
use std::{
    path::{Path, PathBuf},
    process::ExitCode,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
    time::Duration,
};
use supervisor::{
    api::{Api, ApiError},
    cluster::Cluster,
    config::Config,
    paths::repository,
    plan::{ClusterError, Options, PortBase},
    say,
    secrets::random_text,
    up::{cancel_on_signal, finish},
};
use tokio::{
    runtime::{Builder, Runtime},
    task::JoinHandle,
    time::Instant,
};
use tokio_util::sync::CancellationToken;

/// The interval at which scheduling delay is sampled.
const STALL_INTERVAL: Duration = Duration::from_millis(50);

/// A temporary folder, removed when dropped. A panic or an internal error in one of its logs then fails the test.
#[derive(Debug)]
pub struct Scratch(PathBuf);

impl Scratch {
    /// # Panics
    /// If the system's temporary folder is not writable.
    pub fn new(name: &str) -> Self {
        let dir = std::env::temp_dir().join(format!("keystone-{name}-{:08x}", uuid::Uuid::new_v4().as_fields().0));
        std::fs::create_dir(&dir).unwrap_or_else(|error| panic!("{}: {error}", dir.display()));
        Self(dir)
    }

    pub fn path(&self) -> &Path {
        &self.0
    }

    /// Leaves the folder in place.
    pub fn keep(self) -> PathBuf {
        std::mem::take(&mut std::mem::ManuallyDrop::new(self).0)
    }
}

impl Drop for Scratch {
    fn drop(&mut self) {
        let faults = logs::faults(&self.0);
        if faults.is_empty() && !std::thread::panicking() {
            drop(std::fs::remove_dir_all(&self.0));
            return;
        }
        say::note(&format!("the logs of the failed test are kept in {}", self.0.display()));
        assert!(std::thread::panicking(), "{}", faults.join("\n"));
    }
}

/// Where a test starts its clusters.
#[derive(Debug, Clone)]
pub struct Place {
    /// The repository.
    pub root: PathBuf,
    /// The folder of its clusters.
    pub data: PathBuf,
    pub config: Config,
    pub cancel: CancellationToken,
}

const MEDIAMTX_VERSION: &str = "1.17.1";

/// The program that `scripts/setup.sh mediamtx` installs in the repository `root`.
pub fn mediamtx(root: &Path) -> anyhow::Result<PathBuf> {
    let program = root.join(format!(".keystone/mediamtx-{MEDIAMTX_VERSION}/bin/mediamtx"));
    anyhow::ensure!(program.exists(), "MediaMTX is missing: run `scripts/setup.sh mediamtx`");
    Ok(program)
}

impl Place {
    /// With the data in `dir`, and further environment variables for the services.
    pub fn new(dir: &Scratch, settings: &[(&str, &str)]) -> anyhow::Result<Self> {
        let mut config = Config::from_process()?;
        config.passed_on.extend(settings.iter().map(|(name, value)| (name.into(), value.into())));
        let root = repository(&std::env::current_dir()?);
        Ok(Self { root, data: dir.path().join("data"), config, cancel: CancellationToken::new() })
    }

    /// For clusters on free ports, without limits by address: the whole crowd has the same one.
    pub fn options(&self) -> Options {
        Options {
            ports: PortBase::Free,
            data: self.data.clone(),
            rate_limits: false,
            ..Options::in_repository(&self.root)
        }
    }

    /// `options` are [`Self::options`], changed as needed.
    pub async fn start(&self, options: Options) -> Result<Cluster, ClusterError> {
        // Tests register their accounts, whatever address the cluster has.
        let mut config = self.config.clone();
        config.settings.entry("REGISTRATION".to_owned()).or_insert_with(|| "open".to_owned());
        Cluster::start(options, &config, &self.cancel).await
    }

    /// Runs `work` on a new cluster, and stops it. Also returns the name of its media nodes.
    pub async fn with_cluster<T>(
        &self,
        options: Options,
        work: impl AsyncFnOnce(&mut Cluster) -> anyhow::Result<T>,
    ) -> anyhow::Result<(T, String)> {
        let mut cluster = self.start(options).await?;
        let done = self.cancel.run_until_cancelled(work(&mut cluster)).await;
        let media = cluster.plan().media.to_string();
        finish(cluster).await;
        Ok((done.unwrap_or_else(|| Err(ClusterError::Cancelled.into()))?, media))
    }
}

/// Runs a trial, which returns its report and its results. The exit code is 1 if a check failed.
pub(crate) async fn command(
    name: &str,
    (data, write): (Option<PathBuf>, Option<&Path>),
    config: Config,
    run: impl AsyncFnOnce(&Place) -> anyhow::Result<(String, Results)>,
) -> anyhow::Result<ExitCode> {
    let scratch = std::env::temp_dir().join(format!("keystone-{name}-{}", std::process::id()));
    let keep = data.is_some();
    let root = repository(&std::env::current_dir()?);
    let cancel = cancel_on_signal()?;
    let place = Place { root, data: data.unwrap_or(scratch), config, cancel };
    let (page, mut results) = match run(&place).await {
        Err(error) if matches!(error.downcast_ref(), Some(ClusterError::Cancelled)) => {
            say::note(&format!("{name}: interrupted; all processes were stopped"));
            if !keep && place.data.exists() {
                std::fs::remove_dir_all(&place.data)?;
            }
            return Ok(ExitCode::FAILURE);
        }
        made => made?,
    };
    results.failed.extend(logs::faults(&place.data));
    results.lines().iter().for_each(|line| say::out(line));
    say::out(&serde_json::to_string(&results)?);
    if let Some(file) = write {
        std::fs::write(file, page).with_context(|| file.display().to_string())?;
    }
    if !results.failed.is_empty() {
        say::note(&format!("{name}: logs are in {}", place.data.display()));
        return Ok(ExitCode::FAILURE);
    }
    if !keep {
        std::fs::remove_dir_all(&place.data)?;
    }
    Ok(ExitCode::SUCCESS)
}

/// The selected cases, or all if none is selected.
pub(crate) fn chosen<T: clap::ValueEnum>(only: &[T]) -> &[T] {
    if only.is_empty() { T::value_variants() } else { only }
}

/// Signs in as the cluster's administrator.
pub async fn admin(cluster: &Cluster) -> Result<Api, ApiError> {
    let admin = cluster.admin();
    Api::new(&admin.api).sign_in(&admin.email, &admin.password).await
}

/// A new user of a cluster.
pub async fn account(cluster: &Cluster) -> Result<Api, ApiError> {
    let anyone = Api::new(&cluster.admin().api);
    let email = format!("{}@keystone.local", uuid::Uuid::new_v4().simple());
    let password = random_text();
    anyone.register(&email, &password, "Trial").await?;
    anyone.sign_in(&email, &password).await
}

/// A stream that anybody may watch.
pub async fn stream(owner: &Api, title: &str) -> Result<NewStream, ApiError> {
    owner
        .create_stream(&CreateStream {
            title: title.to_owned(),
            visibility: Visibility::Public,
            ..CreateStream::default()
        })
        .await
}

/// A table in Markdown.
pub(crate) fn table(head: &[&str], rows: impl IntoIterator<Item = Vec<String>>) -> String {
    let line = |cells: Vec<String>| format!("| {} |\n", cells.join(" | "));
    let head = [line(head.iter().map(ToString::to_string).collect()), line(vec!["---".to_owned(); head.len()])];
    head.into_iter().chain(rows.into_iter().map(line)).collect()
}

/// A list in Markdown, or a word for none.
pub(crate) fn list(lines: &[String], none: &str) -> String {
    if lines.is_empty() { format!("{none}\n") } else { lines.iter().map(|line| format!("- {line}\n")).collect() }
}

/// A row for a terminal, one line a column.
pub(crate) fn row_as_lines(head: &[&str], cells: Vec<String>) -> Vec<String> {
    let width = head.iter().map(|head| head.chars().count()).max().unwrap_or(0);
    head.iter().zip(cells).map(|(head, cell)| format!("{head:width$}  {cell}")).collect()
}

/// The samples that a task collects until this is dropped.
pub(crate) struct Collector<T> {
    samples: Arc<Mutex<T>>,
    task: JoinHandle<()>,
}

impl<T> Drop for Collector<T> {
    fn drop(&mut self) {
        self.task.abort();
    }
}

impl<T: Default + Send + 'static> Collector<T> {
    pub(crate) fn start<F: Future<Output = ()> + Send + 'static>(work: impl FnOnce(Arc<Mutex<T>>) -> F) -> Self {
        let samples = Arc::new(Mutex::new(T::default()));
        let task = tokio::spawn(work(Arc::clone(&samples)));
        Self { samples, task }
    }

    pub(crate) fn read(&self) -> MutexGuard<'_, T> {
        locked(&self.samples)
    }
}

pub(crate) fn locked<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Threads for clients, which in reality have computers of their own.
pub(crate) fn client_runtime(threads: usize) -> Runtime {
    Builder::new_multi_thread().worker_threads(threads).enable_all().build().expect("a thread can be started")
}

/// This process's longest scheduling delay. On an overloaded machine, the clients themselves drop media.
pub(crate) fn stall() -> Collector<Duration> {
    Collector::start(async |longest| {
        loop {
            let asleep = Instant::now();
            tokio::time::sleep(STALL_INTERVAL).await;
            let late = asleep.elapsed().saturating_sub(STALL_INTERVAL);
            let mut longest = locked(&longest);
            *longest = late.max(*longest);
        }
    })
}
