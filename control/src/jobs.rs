//! Background jobs. Each is safe to run on several control-apis at once; leases only avoid duplicate work.

mod audience;
mod backlogs;
mod checkpoints;
pub mod events;
pub mod prune;
pub mod recordings;
pub mod samples;
mod turns;
mod usage;
mod views;

use crate::{
    config::Config,
    event_bus::EventBus,
    monitor::{dialback::Dialback, drain::Drains, enrolment::Enrolments, presence::Presence},
    outbox::Outbox,
    outputs::Outputs,
    ports::Ports,
    quotas::AccountQuotas,
    secrets::{SecretsError, publish, reseal},
    store::{
        copies,
        pg::{self, claims, retention, streams, webhooks},
    },
    streams::Streams,
    webhooks::Webhooks,
};
use cluster::{
    Failure,
    claims::{
        Claims, SessionSelector,
        kicks::{self, Kicks},
        ports::Leases as _,
    },
    hooks::Hooks,
    monitor::Monitor,
    recovery::Reconciler,
    sessions::Leases,
};
use futures_util::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use kit::{
    clock,
    kv::Cmd,
    loss::Target,
    shutdown::{Tasks, contain, needs_restart},
};
use parking_lot::Mutex;
use proto::{
    EdgeId,
    api::EventType,
    fleet::EdgeInfo,
    keys,
    node::{Member, NodeState},
    session::EndReason,
};
use std::{collections::BTreeMap, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;
use turns::Turns;

/// How often enrolments are reloaded without a change notification.
const ENROLMENTS_INTERVAL: Duration = Duration::from_secs(5);
/// The minimum time between reloads, however many notifications arrive.
const ENROLMENTS_INTERVAL_MIN: Duration = Duration::from_millis(100);

/// How often secrets are read from Postgres and published to Redis.
const SECRETS_INTERVAL: Duration = Duration::from_secs(10);
/// The interval until the first successful read.
const SECRETS_RETRY: Duration = Duration::from_secs(1);

/// A connection to PostgreSQL is closed after this time without use.
const CONNECTION_IDLE_MAX: Duration = Duration::from_secs(30);

/// One control-api at a time runs each of these jobs. A lease is shorter than its job's interval, so that any can take the next run.
const EDGES_LEASE: Duration = Duration::from_millis(1_500);
const PRIVATE_LEASE: Duration = Duration::from_millis(4_500);
const NODE_EVENTS_LEASE: Duration = Duration::from_millis(1_500);
const QUOTAS_LEASE: Duration = Duration::from_millis(1_500);

#[derive(Debug)]
pub struct Jobs {
    pub(crate) ports: Ports,
    pub claims: Arc<Claims<Ports>>,
    pub(crate) kicks: Arc<Kicks<Ports>>,
    pub(crate) hooks: Arc<Hooks<Ports>>,
    pub reconciler: Arc<Reconciler<Ports>>,
    pub(crate) monitor: Arc<Monitor<Ports>>,
    pub(crate) drains: Arc<Drains>,
    pub enrolments: Arc<Enrolments>,
    pub(crate) presence: Presence,
    pub(crate) dialback: Dialback,
    pub events: EventBus,
    pub webhooks: Arc<Webhooks>,
    /// `None` without a mail server.
    pub outbox: Option<Arc<Outbox>>,
    pub outputs: Arc<Outputs>,
    pub streams: Arc<Streams>,
    pub quotas: Arc<AccountQuotas>,
    pub(crate) config: Arc<Config>,
    /// When each edge with sessions was last seen alive.
    pub(crate) edges: Mutex<Leases>,
}

impl Jobs {
    pub async fn report_problems(&self) -> Result<(), Failure> {
        Ok(crate::problems::report(&self.ports, &self.config).await?)
    }
}

type Turn = for<'a> fn(&'a Jobs) -> BoxFuture<'a, Result<(), Failure>>;

/// Spawns all periodic jobs and background loops of this process.
pub fn start(tasks: &mut Tasks, jobs: &Arc<Jobs>) {
    let turns = Turns::default();
    let mut every = |ms: u64, name: &'static str, turn: Turn| {
        let period = Duration::from_millis(ms);
        tasks.spawn(name, repeat(Arc::clone(jobs), turns.clone(), tasks.token(), name, period, turn));
    };
    every(1_000, "expire", |jobs| Box::pin(expire(&jobs.ports)));
    every(1_000, "reconnects", |jobs| Box::pin(jobs.claims.expire_windows().err_into()));
    every(1_000, "nodes", |jobs| Box::pin(jobs.presence.run_once()));
    every(1_000, "drain", |jobs| Box::pin(jobs.drains.run_once()));
    every(5_000, "reconcile", |jobs| Box::pin(jobs.reconciler.compare_all()));
    every(2_000, "edges", |jobs| Box::pin(end_edges(&jobs.ports, &jobs.edges)));
    // Conflicting publishers of a stream are resolved within this time after PostgreSQL recovers.
    every(500, "journal", |jobs| Box::pin(jobs.hooks.write_journal()));
    every(5_000, "homes", |jobs| Box::pin(jobs.reconciler.compare_placements()));
    every(1_000, "rebuild", |jobs| Box::pin(jobs.reconciler.refill_redis()));
    every(60_000, "copies", |jobs| Box::pin(copies::compare_all(&jobs.ports.pg, &jobs.ports.kv)));
    every(1_000, "refusals", |jobs| Box::pin(crate::problems::share_refusals(&jobs.ports, &jobs.presence.url).map(Ok)));
    every(5_000, "private", |jobs| Box::pin(end_private_viewers(&jobs.ports, &jobs.claims)));
    every(2_000, "rehearsals", |jobs| Box::pin(audience::clear_rehearsals(&jobs.ports, &jobs.claims)));
    every(60_000, "audience", |jobs| Box::pin(audience::revoke_lapsed(&jobs.ports, &jobs.claims)));
    every(10_000, "samples", |jobs| Box::pin(samples::run_once(&jobs.ports)));
    every(5_000, "views", |jobs| Box::pin(views::store_queued(jobs)));
    every(15_000, "open views", |jobs| Box::pin(views::save_open(jobs)));
    every(1_000, "recordings", |jobs| Box::pin(recordings::maintain(jobs).err_into()));
    every(5_000, "recording retention", |jobs| Box::pin(recordings::expire(jobs).err_into()));
    every(60_000, "disk forecast", |jobs| Box::pin(recordings::forecast(jobs).err_into()));
    every(2_000, "node events", |jobs| Box::pin(node_events(&jobs.ports)));
    every(2_000, "quotas", |jobs| Box::pin(enforce_quotas(jobs)));
    every(5_000, "account limits", |jobs| Box::pin(usage::update_limits(jobs)));
    every(60_000, "stored bytes", |jobs| Box::pin(usage::note_storage(&jobs.ports)));
    every(5_000, "scaling", |jobs| Box::pin(crate::scaling::update(&jobs.ports, &jobs.config.scaling).err_into()));
    every(10_000, "reseal", |jobs| Box::pin(renew_seals(&jobs.ports)));
    every(10_000, "problems", |jobs| Box::pin(jobs.report_problems()));
    every(15_000, "backlogs", |jobs| Box::pin(backlogs::measure(&jobs.ports)));
    every(3_600_000, "prune", |jobs| Box::pin(prune::run_once(&jobs.ports, &jobs.config).err_into()));
    every(5_000, "erase", |jobs| Box::pin(retention::erase_deleted_streams(&jobs.ports.pg).err_into()));
    if jobs.outbox.is_some() {
        every(1_000, "mail", |jobs| Box::pin(send_mail(jobs)));
    }
    tasks.spawn("kicks", kick(Arc::clone(jobs), tasks.token()));
    // These can be cancelled at any point.
    let mut spawn_loop = |name: &'static str, run: for<'a> fn(&'a Jobs) -> BoxFuture<'a, ()>| {
        let jobs = Arc::clone(jobs);
        let stop = tasks.token();
        tasks.spawn(name, async move { stop.run_until_cancelled(run(&jobs)).map(drop).await });
    };
    spawn_loop("clock", |jobs| Box::pin(keep_time(&jobs.ports)));
    spawn_loop("idle connections", |jobs| Box::pin(close_idle_connections(&jobs.ports)));
    spawn_loop("packet loss", |jobs| Box::pin(monitor_loss(jobs)));
    spawn_loop("health", |jobs| Box::pin(jobs.monitor.run()));
    spawn_loop("dialback", |jobs| Box::pin(jobs.dialback.run()));
    spawn_loop("enrolments", |jobs| Box::pin(enrol(jobs)));
    spawn_loop("publish secrets", |jobs| Box::pin(publish_secrets(&jobs.ports)));
    spawn_loop("events", |jobs| Box::pin(events::run(jobs)));
    spawn_loop("webhooks", |jobs| Box::pin(deliver_webhooks(jobs)));
}

async fn repeat(
    jobs: Arc<Jobs>,
    turns: Turns,
    stop: CancellationToken,
    name: &'static str,
    period: Duration,
    turn: Turn,
) {
    let mut clock = tokio::time::interval(period);
    clock.set_missed_tick_behavior(tokio::time::MissedTickBehavior::Delay);
    let mut taker = turns.join(period);
    let mut failing = false;
    loop {
        tokio::select! {
            () = stop.cancelled() => return,
            _ = clock.tick() => {}
        }
        // A row that makes a job panic must not stop one control-api after another.
        let done = taker.run(contain(name, pg::periodic(turn(&jobs)))).await;
        report(&jobs.ports, name, &mut failing, done.unwrap_or_else(|failure| Err(failure.into())));
    }
}

/// Records a run. Only the first of consecutive failures is logged as a warning.
fn report(ports: &Ports, name: &'static str, failing: &mut bool, done: Result<(), Failure>) {
    match done {
        Ok(()) => {
            ports.metrics.media.job_ran(name, clock::unix());
            if std::mem::take(failing) {
                tracing::info!(job = name, "job recovered");
            }
        }
        Err(error) if *failing => tracing::debug!(job = name, %error, "job failed again"),
        Err(error) => {
            tracing::warn!(job = name, error = %kit::telemetry::chain(&*error), "job failed; retrying");
            *failing = true;
        }
    }
}

/// Executes kicks: immediately when woken or while more than a batch is pending, again when those of rejected clients are due, and
/// periodically for those left by other control-apis.
async fn kick(jobs: Arc<Jobs>, stop: CancellationToken) {
    let mut failing = false;
    let mut again = kicks::POLL_INTERVAL;
    loop {
        let woken = tokio::select! {
            () = stop.cancelled() => return,
            woken = jobs.kicks.wait(again) => woken,
        };
        let done;
        (again, done) = pg::periodic(jobs.kicks.run_once(woken)).await;
        report(&jobs.ports, "kicks", &mut failing, done.map_err(Failure::from));
    }
}

/// It reads the responses of users' servers, so its panic must not stop the service.
async fn deliver_webhooks(jobs: &Jobs) {
    while needs_restart("webhooks", jobs.webhooks.run()).await {}
}

async fn keep_time(ports: &Ports) {
    loop {
        tokio::time::sleep(clock::CHECK_INTERVAL).await;
        crate::clock::check(&ports.kv).await;
    }
}

async fn close_idle_connections(ports: &Ports) {
    loop {
        tokio::time::sleep(CONNECTION_IDLE_MAX / 3).await;
        ports.pg.close_idle(CONNECTION_IDLE_MAX);
    }
}

async fn monitor_loss(Jobs { ports, config, .. }: &Jobs) {
    let target = |node: &proto::NodeId| Target::at_url(format!("node {node}"), &ports.nodes.api(node)?);
    let targets = || {
        let membership = ports.fleet.membership();
        membership.members.iter().filter_map(|member| target(&member.id)).chain(config.redis.loss_targets()).collect()
    };
    ports.lossy.monitor(targets).await;
}

async fn enrol(jobs: &Jobs) {
    let mut failing = false;
    loop {
        tokio::time::timeout(ENROLMENTS_INTERVAL, jobs.ports.nodes.wait()).await.ok();
        let done = pg::periodic(jobs.enrolments.load()).await.map_err(Failure::from);
        report(&jobs.ports, "enrolments", &mut failing, done);
        tokio::time::sleep(ENROLMENTS_INTERVAL_MIN).await;
    }
}

async fn expire(ports: &Ports) -> Result<(), Failure> {
    let expired = claims::expire(&ports.pg).await?;
    ports.metrics.media.claims.with_label_values(&["expired"]).inc_by(expired);
    Ok(())
}

/// Stores an event when a media node comes up or fails, unless another control-api has already done so.
async fn node_events(ports: &Ports) -> Result<(), Failure> {
    let event = |member: &Member| match member.state {
        NodeState::Up => Some((member.id.clone(), EventType::NodeUp)),
        NodeState::Down => Some((member.id.clone(), EventType::NodeDown)),
        NodeState::Joining | NodeState::Suspect => None,
    };
    let states: Vec<_> = ports.fleet.membership().members.iter().filter_map(event).collect();
    if !states.is_empty() && ports.lease("node-events", NODE_EVENTS_LEASE).await {
        webhooks::nodes(&ports.pg, &states).await?;
    }
    Ok(())
}

async fn send_mail(jobs: &Jobs) -> Result<(), Failure> {
    if let Some(outbox) = &jobs.outbox {
        outbox.send_due().await?;
    }
    Ok(())
}

async fn enforce_quotas(jobs: &Jobs) -> Result<(), Failure> {
    if jobs.ports.lease("quotas", QUOTAS_LEASE).await {
        jobs.quotas.enforce().await?;
    }
    Ok(())
}

/// Re-encrypts stored secrets under the current `JWT_SECRET`. It runs for the whole rotation, because a control-api
/// that was not restarted yet still writes old seals.
async fn renew_seals(ports: &Ports) -> Result<(), Failure> {
    if ports.secrets.sealer.is_rotating() {
        let found = reseal::scan(&ports.pg, &ports.secrets.sealer, reseal::Mode::Renew).await?;
        if found.stale > 0 {
            tracing::info!(
                values = found.stale,
                unreadable = found.unreadable,
                "resealed under the current JWT_SECRET"
            );
        }
    }
    Ok(())
}

/// Ends the sessions of lost edges. Every control-api monitors edges; the lease only avoids duplicate announcements. No edge is declared
/// lost while Redis is unavailable or this host is isolated.
async fn end_edges(ports: &Ports, seen: &Mutex<Leases>) -> Result<(), Failure> {
    let holding = ports.sessions.edges();
    let signs = match signs(ports).await {
        Ok(signs) => signs,
        Err(error) => {
            seen.lock().restart_all(clock::unix_ms());
            return Err(error);
        }
    };
    if ports.health.is_isolated(clock::unix_ms()) {
        seen.lock().restart_all(clock::unix_ms());
    }
    let gone = seen.lock().lost_edges(&holding, &signs, clock::unix_ms());
    if gone.is_empty() || !ports.lease("edges", EDGES_LEASE).await {
        return Ok(());
    }
    for edge in gone {
        let count = ports.sessions.lose_edge(&edge);
        tracing::warn!(%edge, count, "edge lost; its sessions were ended");
    }
    Ok(())
}

async fn signs(ports: &Ports) -> Result<BTreeMap<EdgeId, u64>, Failure> {
    let all = ports.kv.one(Cmd::hgetall(keys::EDGES)).await?.map()?;
    let infos = all.values().filter_map(|json| serde_json::from_slice::<EdgeInfo>(json).ok());
    Ok(infos.map(|info| (info.id, info.seen_at_ms)).collect())
}

/// Disconnects tokenless viewers of streams that have become private. The request that makes the change does this too, but its process may
/// have died, Redis may have missed the change, or a viewer may have been connecting.
async fn end_private_viewers(ports: &Ports, claims: &Claims<Ports>) -> Result<(), Failure> {
    let watched = ports.sessions.streams_with_anonymous_viewers();
    if watched.is_empty() || !ports.lease("private", PRIVATE_LEASE).await {
        return Ok(());
    }
    let private = streams::private_of(&ports.pg, &watched).await?;
    for facts in private {
        ports.cache.stream_changed(&facts).await;
        let ended = claims.end_sessions(&SessionSelector::Visibility(facts.id.clone()), EndReason::Revoked).await?;
        tracing::info!(stream = %facts.id, ended, "a private stream had viewers without a token");
    }
    Ok(())
}

/// Periodically reloads the cluster's secrets from PostgreSQL, and publishes them to Redis for the edges.
async fn publish_secrets(ports: &Ports) {
    let mut readable = ports.secrets.get().is_ok();
    loop {
        if let Ok(secrets) = ports.secrets.get()
            && publish(&ports.kv, &secrets).await.is_err()
        {
            ports.cache.skipped("secrets");
        }
        ports.cache.catch_up().await;
        let pause = if ports.secrets.get().is_ok() { SECRETS_INTERVAL } else { SECRETS_RETRY };
        tokio::time::sleep(pause).await;
        let read = ports.secrets.load().await;
        if let Err(SecretsError::Version(error)) = &read {
            ports.supervisor.fail("publish secrets", error);
            // These secrets must not be published again. The shutdown cancels this task.
            return std::future::pending().await;
        }
        if let (Err(error), true) = (&read, readable) {
            tracing::warn!(cause = %kit::telemetry::chain(error), "cannot reload the secrets; keeping the loaded ones");
        }
        readable = read.is_ok();
    }
}
