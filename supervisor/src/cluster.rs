//! A whole cluster on one machine: the entry point for `keystone up`, the demo, trials and system tests.

use crate::{
    admin::{self, Admin},
    caddy,
    child::Spec,
    children::{Supervisor, run_once},
    config::Config,
    data::{at, write_private},
    plan::{ClusterError, Options, Plan, PortBase, Programs},
    postgres::PostgresError,
    public::Public,
    restored, say,
    services::{self, DATABASE, DOCTOR_FILE, control_command, control_spec, edge_spec},
};
use std::{path::PathBuf, time::Duration};
use tokio_util::sync::CancellationToken;

/// Nodes send a heartbeat every 2 s.
const NODES_UP_TIMEOUT: Duration = Duration::from_secs(30);
/// Attempts to pick free ports. Another program may take one before the child binds it.
const PORT_ATTEMPTS_MAX: usize = 5;
/// The folder in the data directory for the backups before upgrades.
pub const BACKUPS: &str = "backups";
const BACKUP_TIMEOUT: Duration = Duration::from_secs(3_600);
/// How often the list of nodes is polled.
const POLL_INTERVAL: Duration = Duration::from_millis(200);

/// A running cluster. [`Cluster::stop`] shuts it down in order. Dropping it stops all children at once.
#[derive(Debug)]
pub struct Cluster {
    plan: Plan,
    supervisor: Supervisor,
}

impl Cluster {
    /// Starts everything, and returns when the stores and services are ready, the API responds through Caddy, and every
    /// media node has reported to control-api.
    ///
    /// A public cluster does not wait for every node, and `Scope::Deps` starts only the stores and the nodes.
    ///
    /// Call it on a task or thread that lives as long as the cluster (see [`Supervisor::start`]). `cancel` stops
    /// whatever has been started.
    ///
    /// # Errors
    ///
    /// [`ClusterError`]. No child is left running.
    pub async fn start(options: Options, config: &Config, cancel: &CancellationToken) -> Result<Self, ClusterError> {
        for _ in 1..PORT_ATTEMPTS_MAX {
            match Self::start_once(options.clone(), config, cancel).await {
                Err(error) if options.ports == PortBase::Free && error.is_port_taken() => {}
                started => return started,
            }
        }
        Self::start_once(options, config, cancel).await
    }

    async fn start_once(options: Options, config: &Config, cancel: &CancellationToken) -> Result<Self, ClusterError> {
        let plan = Plan::make(options, config)?;
        let mut supervisor = Supervisor::default();
        if plan.options.public.is_some() {
            supervisor.log_to_stdout();
        }
        let started = tokio::select! {
            started = bring_up(&plan, &mut supervisor) => started,
            () = cancel.cancelled() => Err(ClusterError::Cancelled),
        };
        match started {
            Ok(()) => Ok(Self { plan, supervisor }),
            Err(error) => {
                supervisor.stop().await;
                Err(error)
            }
        }
    }

    /// What runs and where.
    pub fn plan(&self) -> &Plan {
        &self.plan
    }

    /// The address for browsers and tools, e.g. `http://127.0.0.1:8880`.
    pub fn origin(&self) -> String {
        self.plan.origin()
    }

    pub fn admin(&self) -> Admin {
        admin_of(&self.plan)
    }

    /// The supervisor, which kills, restarts and lists child processes.
    pub fn children(&mut self) -> &mut Supervisor {
        &mut self.supervisor
    }

    /// Ends everything, and returns the names of children that had to be killed. Edges stop first, because they need the media nodes and
    /// control-api to save the end of their recordings.
    pub async fn stop(mut self) -> Vec<String> {
        let killed = self.supervisor.stop_some("edge-").await;
        [killed, self.supervisor.stop().await].concat()
    }
}

fn control_url(plan: &Plan) -> String {
    format!("http://127.0.0.1:{}", plan.ports.control(0))
}

fn admin_of(plan: &Plan) -> Admin {
    let api = match &plan.options.public {
        // The certificate of a public name may not be there yet.
        Some(_) => control_url(plan),
        None => format!("{}/api", plan.origin()),
    };
    let token = Some(plan.local_token.clone());
    let web = Some(plan.web_origin());
    Admin { api, token, web, ..Admin::before_start(&plan.secrets.admin) }
}

async fn bring_up(plan: &Plan, supervisor: &mut Supervisor) -> Result<(), ClusterError> {
    start_stores(plan, supervisor).await?;
    for node in &plan.nodes {
        node.prepare(&plan.data, &plan.media)?;
    }
    let nodes = plan.nodes.iter().map(|node| node.spec(&plan.media, plan.spec(&node.id())));
    let Some(programs) = &plan.programs else {
        return Ok(supervisor.start(nodes.collect()).await?);
    };
    write_private(&plan.data.join(DOCTOR_FILE), services::for_doctor(plan).as_bytes())?;
    back_up_before_upgrade(plan, programs).await?;
    migrate(plan).await?;
    restored::complete(plan, programs).await?;
    let shape = plan.options.shape;
    supervisor.start((0..shape.controls).map(|i| control_spec(plan, programs, i)).collect()).await?;
    // Only now: control-api does not start on a database with other secrets, whose administrator must stay as it is.
    make_admin(plan, programs).await?;
    let edges = (0..shape.edges).map(|i| edge_spec(plan, programs, i));
    let caddy = caddy::prepare(plan, &programs.caddy)?;
    // Together: the first heartbeats of the nodes go through Caddy.
    supervisor.start(nodes.chain(edges).chain([caddy]).collect()).await?;
    if plan.options.public.is_some() {
        // The edges are ready, so a node is up. A server should not stay down for another one.
        return Ok(());
    }
    nodes_up(plan).await
}

/// Saves a database of an older minor version, which cannot run on it after the migration.
async fn back_up_before_upgrade(plan: &Plan, programs: &Programs) -> Result<(), ClusterError> {
    let elsewhere = plan.options.public.clone().unwrap_or_default();
    // The operator has the backup that was just restored, and it must not replace that of an earlier upgrade.
    if !elsewhere.has_postgres() && plan.data.join(restored::FILE).exists() {
        return Ok(());
    }
    let (client, _) = connect(plan, &elsewhere).await?;
    let version = kit::pg::cluster_version(&client).await.map_err(PostgresError::from)?;
    if !version.is_some_and(|version| version.is_older()) {
        return Ok(());
    }
    say::note("The database is of an older version. It is backed up first, and migrated only if that succeeds.");
    let folder = plan.data.join(BACKUPS);
    let backup = Spec {
        program: programs.control.with_file_name("keystone"),
        args: vec!["backup".into(), "--before-upgrade".into(), folder.into(), "--data".into(), plan.data.root().into()],
        // Relative paths in settings are relative to the operator's working directory.
        dir: ".".into(),
        ready_within: BACKUP_TIMEOUT,
        ..plan.spec("backup")
    };
    run_once(&backup, "").await?;
    std::fs::read_to_string(&backup.log).map_err(at(&backup.log))?.lines().for_each(say::note);
    Ok(())
}

async fn migrate(plan: &Plan) -> Result<(), ClusterError> {
    if let Some(programs) = &plan.programs {
        run_once(&control_command(plan, programs, "migrate", &["migrate"]), "").await?;
    }
    Ok(())
}

/// Starts PostgreSQL and Redis, unless a public cluster uses external ones.
async fn start_stores(plan: &Plan, supervisor: &mut Supervisor) -> Result<(), ClusterError> {
    let elsewhere = plan.options.public.clone().unwrap_or_default();
    let mut specs = Vec::new();
    if !elsewhere.has_postgres() {
        if admin_file(plan).exists() && !plan.postgres.exists() {
            return Err(database_missing(plan, plan.postgres.dir().display().to_string()));
        }
        plan.postgres.prepare().await?;
        specs.push(plan.postgres.spec());
    }
    if !elsewhere.has_redis() {
        plan.redis.prepare()?;
        specs.push(plan.redis.spec(plan.spec("redis")));
    }
    supervisor.start(specs).await?;
    if !elsewhere.has_postgres() {
        plan.postgres.ensure_database(DATABASE).await?;
    }
    if !elsewhere.has_redis() {
        plan.redis.delete_membership().await.map_err(ClusterError::Redis)?;
    }
    if admin_file(plan).exists() {
        require_tables(plan, &elsewhere).await?;
    }
    Ok(())
}

/// An empty database would be migrated, and the cluster would start without its users and streams.
async fn require_tables(plan: &Plan, elsewhere: &Public) -> Result<(), ClusterError> {
    let (client, place) = connect(plan, elsewhere).await?;
    let tables = client.query_typed("SELECT 1 WHERE to_regclass('users') IS NOT NULL", &[]).await;
    if tables.map_err(PostgresError::from)?.is_empty() { Err(database_missing(plan, place)) } else { Ok(()) }
}

/// Also returns where the database is, for messages.
async fn connect(plan: &Plan, elsewhere: &Public) -> Result<(tokio_postgres::Client, String), ClusterError> {
    let mut settings = elsewhere.settings.clone();
    if let Some(mistake) = kit::env::read_secret_files(&mut settings).pop() {
        return Err(ClusterError::Database(mistake));
    }
    let (url, place) = match settings.remove("DATABASE_URL") {
        Some(url) => (url, "the database at DATABASE_URL".to_owned()),
        None => (plan.postgres.url(DATABASE), plan.postgres.dir().display().to_string()),
    };
    Ok((kit::pg::direct(&url.into()).await.map_err(ClusterError::Database)?, place))
}

fn database_missing(plan: &Plan, place: String) -> ClusterError {
    ClusterError::DatabaseMissing { place, marker: admin_file(plan) }
}

fn admin_file(plan: &Plan) -> PathBuf {
    plan.data.join(admin::FILE)
}

/// Creates the administrator once, then writes the file. Each start rewrites it, because the address may have changed.
async fn make_admin(plan: &Plan, programs: &Programs) -> Result<(), ClusterError> {
    let admin = admin_of(plan);
    let file = admin_file(plan);
    if !file.exists() {
        let args = ["admin", "create", "--email", &admin.email, "--password-stdin"];
        run_once(&control_command(plan, programs, "admin-create", &args), &admin.password).await?;
        if plan.options.prints_link {
            // Caddy has not started yet.
            let direct = Admin { api: control_url(plan), ..admin.clone() };
            // A server's log is its standard output. Elsewhere that may be JSON.
            let print = if plan.options.public.is_some() { say::out } else { say::note };
            print(&format!("administrator (the link works once, within a day): {}", direct.password_link().await?));
        }
    }
    let text = serde_json::to_vec_pretty(&admin).expect("a struct of texts has a JSON form");
    Ok(write_private(&file, &text)?)
}

/// Waits until every node has reported to control-api, so that publishers can be placed.
async fn nodes_up(plan: &Plan) -> Result<(), ClusterError> {
    let api = admin_of(plan).connect().await?;
    let deadline = tokio::time::Instant::now() + NODES_UP_TIMEOUT;
    loop {
        let known = api.nodes().await?.items;
        let is_up = |id: &str| known.iter().any(|node| node.id == id && node.state == "up");
        if plan.nodes.iter().all(|node| is_up(&node.id())) {
            return Ok(());
        }
        if tokio::time::Instant::now() >= deadline {
            let states = known.iter().map(|node| format!("{} {}", node.id, node.state)).collect::<Vec<_>>().join(", ");
            return Err(ClusterError::NodesSilent { within: NODES_UP_TIMEOUT, states, logs: plan.data.join("log") });
        }
        tokio::time::sleep(POLL_INTERVAL).await;
    }
}
