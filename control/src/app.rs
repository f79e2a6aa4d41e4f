//! The service: [`App::build`] creates its components, and [`App::run`] runs them. Shutdown has a deadline.

use crate::{
    accounts::Accounts,
    config::Config,
    edge_sessions::EdgeSessions,
    event_bus::EventBus,
    http::{cors, nodes::NodeList, observe, once::Idempotency},
    jobs::{self, Jobs},
    limits::Limits,
    metrics::Metrics,
    monitor::{
        dialback::Dialback,
        drain::Drains,
        enrolment::{self, Enrolments},
        presence::{Heartbeats, Presence},
    },
    nodes::Nodes,
    oidc::Oidc,
    outbox::Outbox,
    outputs::Outputs,
    password::Hasher,
    ports::Ports,
    quotas::AccountQuotas,
    routes,
    secrets::{SecretsError, SharedSecrets, seal::Sealer},
    sessions::{SessionTable, sync},
    sources::Sources,
    srs::Srs,
    store::{cache::Cache, pg::Pg},
    streams::Streams,
    tokens::Tokens,
    webhooks::{self, Webhooks},
};
use actix_web::{
    HttpServer,
    dev::Server,
    middleware::{Condition, from_fn},
    web::{Data, ServiceConfig},
};
use cluster::{
    claims::{Claims, kicks::Kicks},
    hooks::Hooks,
    monitor::Monitor,
    nodes::{controls::Controls, health_table::HealthTable},
    recovery::Reconciler,
};
use futures_util::future::{LocalBoxFuture, select};
use kit::{
    env::unquoted,
    kv::Redis,
    shutdown::{Supervisor, Tasks},
    token::SharedKeys,
};
use parking_lot::Mutex;
use proto::ControlId;
use secrecy::ExposeSecret as _;
use std::{future::Future, net::SocketAddr, sync::Arc, time::Duration};
use tokio_util::sync::CancellationToken;

/// The shutdown timeout for requests and background tasks.
const SHUTDOWN_TIMEOUT: Duration = Duration::from_secs(10);
/// The timeout for receiving a request's headers.
const HEADER_TIMEOUT: Duration = Duration::from_secs(5);

/// The components that handlers extract by type.
#[derive(Debug, Clone)]
pub struct Parts {
    config: Data<Config>,
    /// The stores, the media nodes, and this process's cached state of them.
    pub ports: Data<Ports>,
    pub jobs: Arc<Jobs>,
    /// Signs and verifies users' access tokens.
    pub access: Data<SharedKeys>,
    pub limits: Data<Limits>,
    pub accounts: Data<Accounts>,
    streams: Data<Streams>,
    tokens: Data<Tokens>,
    webhooks: Data<Webhooks>,
    outputs: Data<Outputs>,
    sources: Data<Sources>,
    heartbeats: Data<Heartbeats>,
    nodes: Data<NodeList>,
    edge_sessions: Data<EdgeSessions>,
    idempotency: Data<Idempotency>,
    /// Cancelled at the start of shutdown, to end streaming responses.
    stopping: Data<CancellationToken>,
}

impl Parts {
    fn register(&self, app: &mut ServiceConfig) {
        let Self { ports, jobs, .. } = self;
        app.app_data(self.config.clone())
            .app_data(ports.clone())
            .app_data(Data::new(ports.pg.clone()))
            .app_data(Data::new(ports.kv.clone()))
            .app_data(Data::new(ports.metrics.clone()))
            .app_data(Data::from(Arc::clone(&ports.cache)))
            .app_data(Data::from(Arc::clone(&ports.nodes)))
            .app_data(Data::from(Arc::clone(&ports.health)))
            .app_data(Data::from(Arc::clone(&ports.fleet)))
            .app_data(Data::from(Arc::clone(&ports.sessions)))
            .app_data(Data::from(Arc::clone(&ports.secrets)))
            .app_data(Data::from(Arc::clone(&jobs.claims)))
            .app_data(Data::from(Arc::clone(&jobs.hooks)))
            .app_data(Data::from(Arc::clone(&jobs.quotas)))
            .app_data(Data::from(Arc::clone(&jobs.monitor)))
            .app_data(Data::new(jobs.events.clone()))
            .app_data(self.access.clone())
            .app_data(self.limits.clone())
            .app_data(self.accounts.clone())
            .app_data(self.streams.clone())
            .app_data(self.tokens.clone())
            .app_data(self.webhooks.clone())
            .app_data(self.outputs.clone())
            .app_data(self.sources.clone())
            .app_data(self.heartbeats.clone())
            .app_data(self.nodes.clone())
            .app_data(self.edge_sessions.clone())
            .app_data(self.idempotency.clone())
            .app_data(self.stopping.clone());
    }
}

/// A service that is bound but does not run yet.
pub struct App {
    parts: Parts,
    server: Server,
    address: SocketAddr,
}

proto::debug_fields!(App { address });

/// Its futures are boxed, because an `async fn` and all that it awaits would be compiled again in each program and test that calls it.
impl App {
    /// Binds and connects. An unavailable store is not an error; the readiness check reports it until it recovers.
    pub fn build(config: Config) -> LocalBoxFuture<'static, anyhow::Result<Self>> {
        Box::pin(Self::assemble(config))
    }

    async fn assemble(config: Config) -> anyhow::Result<Self> {
        kit::process::raise_file_limit();
        let listener = std::net::TcpListener::bind(config.listen)?;
        let address = listener.local_addr()?;
        let url = config.advertised(address);
        let config = Arc::new(config);
        let company = config.oidc.clone().map(Oidc::new).transpose()?;
        let parts = parts(jobs(ports(&config).await?, &config, url)?, company, config);
        if let Err(error) = parts.ports.secrets.load().await {
            match error {
                SecretsError::Store(error) => {
                    let cause = kit::telemetry::chain(&error);
                    tracing::warn!(cause, "cannot load the cluster's secrets; not ready until they are loaded");
                }
                fatal @ (SecretsError::Version(_) | SecretsError::Seal(_) | SecretsError::Damaged { .. }) => {
                    return Err(fatal.into());
                }
            }
        }
        if let Err(error) = parts.jobs.enrolments.load().await {
            let cause = kit::telemetry::chain(&error);
            tracing::warn!(cause, "cannot load the enrolled nodes; using NODES_BOOTSTRAP until they are loaded");
        }
        crate::clock::check(&parts.ports.kv).await;
        let server = serve(parts.clone(), listener)?;
        Ok(Self { parts, server, address })
    }

    pub const fn port(&self) -> u16 {
        self.address.port()
    }

    pub const fn parts(&self) -> &Parts {
        &self.parts
    }

    /// Serves until `shutdown` is done or a task fails, then drains.
    pub fn run<'a>(self, shutdown: impl Future<Output = ()> + 'a) -> LocalBoxFuture<'a, std::io::Result<()>> {
        self.run_boxed(Box::pin(shutdown))
    }

    fn run_boxed(self, shutdown: LocalBoxFuture<'_, ()>) -> LocalBoxFuture<'_, std::io::Result<()>> {
        Box::pin(self.serve(shutdown))
    }

    async fn serve(self, shutdown: LocalBoxFuture<'_, ()>) -> std::io::Result<()> {
        let Ports { id, sessions, secrets, supervisor, .. } = self.parts.ports.as_ref().clone();
        let mut tasks = Tasks::new(&supervisor);
        tracing::info!(address = %self.address, control = %id, "control-api is listening");
        jobs::start(&mut tasks, &self.parts.jobs);
        tasks.spawn("gossip", sync::run(sessions, secrets, id, tasks.token()));
        let handle = self.server.handle();
        let mut server = std::pin::pin!(self.server);
        let ended = tokio::select! {
            ended = &mut server => ended,
            _ = select(shutdown, Box::pin(supervisor.failed())) => {
                tracing::info!("control-api is stopping");
                self.parts.stopping.cancel();
                let stopped = async { tokio::join!(handle.stop(true), &mut server).1 };
                tokio::time::timeout(SHUTDOWN_TIMEOUT, stopped).await.unwrap_or(Ok(()))
            }
        };
        tasks.stop(SHUTDOWN_TIMEOUT).await;
        let ports = &self.parts.ports;
        let listed = Duration::from_millis(cluster::problems::LOST_LISTED_MS);
        let sign_off = kit::kv::Cmd::set(&proto::keys::control_stopped(&ports.id), "true", Some(listed));
        if let Err(error) = ports.kv.one(sign_off).await {
            tracing::warn!(%error, "cannot sign off; this control-api will be listed as lost");
        }
        supervisor.result().map_err(std::io::Error::other).and(ended)
    }
}

/// The stores, the media nodes, and this process's cached state of them.
async fn ports(config: &Config) -> anyhow::Result<Ports> {
    let operator = |setting: &'static str| move |why: String| anyhow::anyhow!("{setting}: {why}");
    let pg = Pg::new(&config.database_url, config.pool_size.get()).map_err(operator("DATABASE_URL"))?;
    let pg = pg.with_reconnect_window(config.reconnect_window);
    let kv = Redis::connect(&config.redis).await.map_err(operator("REDIS_URL"))?;
    let id = ControlId::parse(&format!("c-{}", kit::random::letters(10)))?;
    let metrics = Metrics::default();
    routes::table().iter().for_each(|row| metrics.add_route(row.path, row.method.as_str()));
    Ok(Ports {
        srs: Srs::new()?,
        nodes: Arc::new(Nodes::new(enrolment::bootstrap(config))),
        health: Arc::new(HealthTable::new(Controls::new(id.clone()))),
        fleet: Arc::default(),
        lossy: Default::default(),
        refusals: Arc::default(),
        supervisor: Supervisor::default(),
        secrets: Arc::new(SharedSecrets::new(pg.clone(), Sealer::of(&config.jwt), config.edge_secret.clone())),
        cache: Arc::new(Cache::new(kv.clone(), metrics.clone()).with_copies(pg.clone())),
        sessions: Arc::new(SessionTable::new(&id, kv.clone(), &metrics)),
        pg,
        kv,
        metrics,
        id,
    })
}

/// The cluster's coordination and background jobs. `url` is how edges reach this process.
fn jobs(ports: Ports, config: &Arc<Config>, url: String) -> Result<Jobs, reqwest::Error> {
    let health = &ports.health;
    let fleet = &ports.fleet;
    let journal = Arc::default();
    let kicks = Arc::new(Kicks::new(ports.clone()));
    let claims = Arc::new(Claims::new(ports.clone(), Arc::clone(&kicks)));
    let hooks = Hooks::new(ports.clone(), Arc::clone(&claims), Arc::clone(health), Arc::clone(&journal));
    let monitor = Arc::new(Monitor::new(
        ports.clone(),
        Arc::clone(&claims),
        Arc::clone(health),
        Arc::clone(fleet),
        Arc::clone(&journal),
    ));
    let enrolments = Arc::new(Enrolments {
        ports: ports.clone(),
        claims: Arc::clone(&claims),
        config: Arc::clone(config),
        url: url.clone(),
    });
    let webhooks = Arc::new(Webhooks {
        pg: ports.pg.clone(),
        secrets: Arc::clone(&ports.secrets),
        metrics: ports.metrics.clone(),
        client: webhooks::Client::for_installation(config.webhook_networks.clone())?,
        account_client: webhooks::Client::for_accounts(config.webhook_networks_for_users.clone())?,
    });
    let quotas = Arc::new(AccountQuotas {
        pg: ports.pg.clone(),
        claims: Arc::clone(&claims),
        defaults: config.quotas,
        cache: Arc::clone(&ports.cache),
        sessions: Arc::clone(&ports.sessions),
        mailer: config.mail.clone(),
    });
    let outputs =
        Arc::new(Outputs { quotas: Arc::clone(&quotas), pg: ports.pg.clone(), secrets: Arc::clone(&ports.secrets) });
    let outbox = |mailer| Arc::new(Outbox { pg: ports.pg.clone(), secrets: Arc::clone(&ports.secrets), mailer });
    Ok(Jobs {
        outbox: config.mail.clone().map(outbox),
        streams: Arc::new(Streams::new(&ports, &claims, config)),
        quotas,
        webhooks,
        outputs,
        config: Arc::clone(config),
        hooks: Arc::new(hooks),
        reconciler: Arc::new(Reconciler::new(ports.clone(), Arc::clone(&claims), journal)),
        drains: Arc::new(Drains {
            ports: ports.clone(),
            claims: Arc::clone(&claims),
            kicks: Arc::clone(&kicks),
            enrolments: Arc::clone(&enrolments),
        }),
        presence: Presence { ports: ports.clone(), monitor: Arc::clone(&monitor), url },
        dialback: Dialback { ports: ports.clone(), allow_unknown_srs: config.allow_unknown_srs },
        events: EventBus::new(ports.metrics.clone()),
        edges: Mutex::default(),
        claims,
        kicks,
        monitor,
        enrolments,
        ports,
    })
}

fn parts(jobs: Jobs, company: Option<Oidc>, config: Arc<Config>) -> Parts {
    let Jobs { ports, claims, monitor, drains, .. } = &jobs;
    let Ports { pg, kv, cache, secrets, sessions, metrics, .. } = ports;
    let previous = config.jwt.previous.as_ref().map(|secret| unquoted(secret.expose_secret()));
    let access = SharedKeys::new(unquoted(config.jwt.current.expose_secret()), previous);
    let limits = Limits::new(kv.clone(), metrics.clone());
    let streams = Arc::clone(&jobs.streams);
    Parts {
        accounts: Data::new(Accounts {
            pg: pg.clone(),
            access: access.clone(),
            hasher: Hasher::new(config.workers),
            limits: limits.clone(),
            cache: Arc::clone(cache),
            claims: Arc::clone(claims),
            streams: Arc::clone(&streams),
            metrics: metrics.clone(),
            quotas: Arc::clone(&jobs.quotas),
            registration_open: config.registration_open,
            company,
            outbox: jobs.outbox.clone(),
        }),
        streams: Data::from(streams),
        tokens: Data::new(Tokens {
            pg: pg.clone(),
            cache: Arc::clone(cache),
            claims: Arc::clone(claims),
            secrets: Arc::clone(secrets),
            metrics: metrics.clone(),
        }),
        edge_sessions: Data::new(EdgeSessions {
            pg: pg.clone(),
            kv: kv.clone(),
            claims: Arc::clone(claims),
            sessions: Arc::clone(sessions),
        }),
        webhooks: Data::from(Arc::clone(&jobs.webhooks)),
        outputs: Data::from(Arc::clone(&jobs.outputs)),
        sources: Data::new(Sources { ports: jobs.ports.clone(), claims: Arc::clone(claims) }),
        idempotency: Data::new(Idempotency { kv: kv.clone(), cache: Arc::clone(cache), secrets: Arc::clone(secrets) }),
        heartbeats: Data::new(Heartbeats {
            ports: ports.clone(),
            monitor: Arc::clone(monitor),
            config: Arc::clone(&config),
        }),
        nodes: Data::new(NodeList {
            ports: ports.clone(),
            drains: Arc::clone(drains),
            allow_unknown_srs: config.allow_unknown_srs,
        }),
        access: Data::new(access),
        limits: Data::new(limits),
        stopping: Data::new(CancellationToken::new()),
        ports: Data::new(ports.clone()),
        config: Data::from(config),
        jobs: Arc::new(jobs),
    }
}

fn serve(parts: Parts, listener: std::net::TcpListener) -> anyhow::Result<Server> {
    kit::net::close_when_stalled(&listener, kit::net::STALL_TIMEOUT)?;
    let workers = parts.config.workers.get();
    let app = move || {
        let origins = &parts.config.cors_origins;
        actix_web::App::new()
            .configure(|app| parts.register(app))
            .configure(routes::configure)
            .wrap(from_fn(observe::observe))
            .wrap(Condition::new(!origins.is_empty(), cors::for_origins(origins)))
            .wrap(from_fn(cors::for_players))
    };
    let server = HttpServer::new(app)
        .workers(workers)
        .client_request_timeout(HEADER_TIMEOUT)
        .shutdown_timeout(SHUTDOWN_TIMEOUT.as_secs())
        .disable_signals()
        .listen(listener)?;
    Ok(server.run())
}
