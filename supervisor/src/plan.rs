//! A cluster's programs, ports, folders and secrets, determined before anything is started.

use crate::{
    authority,
    child::{ChildError, Env, Spec},
    config::{Config, Media},
    data::{DataDir, DataError},
    node::{self, Node},
    paths::{EMBEDDED_WEB_UI, EmbeddedWebUi},
    ports::{PortError, Ports, Reservation, Shape, first_taken, free_shift},
    postgres::{Postgres, PostgresError},
    proxy,
    public::Public,
    redis::Redis,
    say,
    secrets::{Secrets, random_text},
    tools::{self, MediaChoice, ToolError},
    users::{self, RunAs},
};
use std::{
    collections::BTreeMap,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
};

/// [`PortBase::Free`] tries multiples of this, which keeps clusters apart.
const FREE_STEP: u16 = 20;

/// How much of a cluster is started.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub enum Scope {
    #[default]
    All,
    /// PostgreSQL, Redis and the media nodes: what a developer who runs the services from a terminal needs.
    Deps,
}

/// Where the ports begin.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PortBase {
    /// The default ports plus this offset.
    Shift(u16),
    /// The first offset above 0 whose ports are all free.
    Free,
    /// The defaults, even if they are in use: the plan describes a cluster that something else has started.
    AsIs,
}

/// The requested cluster.
#[derive(Debug, Clone)]
pub struct Options {
    pub shape: Shape,
    pub ports: PortBase,
    /// Base of every URL, and where media of edges listens.
    pub host: IpAddr,
    /// Which media nodes; `None` leaves it to the configuration.
    pub media: Option<Media>,
    pub data: PathBuf,
    pub web_root: PathBuf,
    /// Served instead of `web_root`.
    pub embedded_web_ui: Option<EmbeddedWebUi>,
    pub scope: Scope,
    /// Whether edges limit requests by address. A harness whose clients share one address turns this off.
    pub rate_limits: bool,
    /// Whether PostgreSQL syncs to disk. Tests turn it off, which saves seconds at each start and stop.
    pub durable: bool,
    /// How other machines reach it (`keystone up --public`).
    pub public: Option<Public>,
    /// Whether Caddy also serves HTTPS, with a CA of its own (`keystone up --https`).
    pub https: bool,
    /// Whether a first start prints a link that sets the administrator's password.
    pub prints_link: bool,
}

impl Options {
    /// The defaults of `keystone up`, with everything of the repository at `root`.
    pub fn in_repository(root: &Path) -> Self {
        Self {
            shape: Shape::default(),
            ports: PortBase::Shift(0),
            host: IpAddr::V4(Ipv4Addr::LOCALHOST),
            media: None,
            data: root.join(".keystone"),
            web_root: root.join("web/dist"),
            embedded_web_ui: None,
            scope: Scope::All,
            rate_limits: true,
            durable: true,
            public: None,
            https: false,
            prints_link: false,
        }
    }

    /// The origin for browsers and tools. Media URLs use it regardless of how the page was opened.
    pub fn origin(&self, ports: Ports) -> String {
        match &self.public {
            Some(public) => public.origin(),
            None => format!("http://{}", SocketAddr::new(self.host, ports.caddy())),
        }
    }

    /// The second origin of `--https`.
    pub fn https_origin(&self, ports: Ports) -> Option<String> {
        self.https.then(|| format!("https://{}", SocketAddr::new(self.host, ports.https())))
    }
}

/// A cluster startup error. Each message suggests a fix.
#[derive(Debug, thiserror::Error)]
pub enum ClusterError {
    #[error(transparent)]
    Port(#[from] PortError),
    #[error(transparent)]
    Data(#[from] DataError),
    #[error(transparent)]
    Tool(#[from] ToolError),
    #[error(transparent)]
    Postgres(#[from] PostgresError),
    #[error(transparent)]
    Child(#[from] ChildError),
    /// An API request failed.
    #[error(transparent)]
    Api(#[from] crate::api::ApiError),
    /// `--host` is an address that cannot be a base of URLs.
    #[error("--host {0} is not usable: specify an address of this machine, not 0.0.0.0")]
    Host(IpAddr),
    #[error(
        "--https needs a private address such as 192.168.1.20, not {0}: its CA certifies no other. For a public server, use --public"
    )]
    PublicHttpsHost(IpAddr),
    /// The data directory belongs to a cluster that has had a database.
    #[error(
        "this cluster's database is missing: {place} has none. Put it back (mount its disk, or correct DATABASE_URL), or restore a backup with `keystone restore`. To start without its users, streams and recordings, delete {}",
        marker.display()
    )]
    DatabaseMissing { place: String, marker: PathBuf },
    #[error("{0}")]
    Database(String),
    /// Media nodes are running, but control-api does not report them as up.
    #[error("media nodes did not report to control-api within {within:?} ({states}); see {}", logs.display())]
    NodesSilent {
        within: std::time::Duration,
        /// Each node's state according to control-api.
        states: String,
        logs: PathBuf,
    },
    #[error("cannot delete the previous run's media nodes from Redis: {0}")]
    Redis(String),
    /// The caller cancelled the startup.
    #[error("interrupted during startup")]
    Cancelled,
}

impl ClusterError {
    /// Whether a child's log shows that another process took its port after it was chosen.
    pub fn is_port_taken(&self) -> bool {
        matches!(self, Self::Child(ChildError::Ended { log, .. }) if log.contains("ddress already in use"))
    }
}

/// Everything that is decided before the first child starts.
pub struct Plan {
    pub options: Options,
    pub ports: Ports,
    /// Reserves the ports against other clusters; `None` with [`PortBase::AsIs`].
    pub reservation: Option<Reservation>,
    /// Locked for the lifetime of the plan.
    pub data: DataDir,
    pub secrets: Secrets,
    /// The credential of commands on this machine, for this run only.
    pub local_token: String,
    /// Which media nodes, and why.
    pub media: MediaChoice,
    pub postgres: Postgres,
    pub redis: Redis,
    pub nodes: Vec<Node>,
    /// `None` with [`Scope::Deps`].
    pub programs: Option<Programs>,
    /// The variables that every child inherits.
    pub env: Env,
    /// The whole environment.
    pub environment: Env,
    /// The operator's settings for the services.
    pub settings: BTreeMap<String, String>,
}

// The environment and the settings may hold secrets.
proto::debug_fields!(Plan { options, ports, data, media });

/// The services and their reverse proxy.
#[derive(Debug)]
pub struct Programs {
    /// `control-api`.
    pub control: PathBuf,
    /// `edge-gateway`.
    pub edge: PathBuf,
    pub caddy: PathBuf,
}

impl Plan {
    /// Computes the plan and locks the data directory. Nothing is started.
    pub fn make(mut options: Options, config: &Config) -> Result<Self, ClusterError> {
        let shape = options.shape.check()?;
        if options.host.is_unspecified() || options.host.is_multicast() {
            return Err(ClusterError::Host(options.host));
        }
        if options.https && !authority::certifies(options.host) {
            return Err(ClusterError::PublicHttpsHost(options.host));
        }
        check_prerequisites(config, &options)?;
        let media = choose_media(&options, config)?;
        let redis = tools::system(config, "redis-server", "redis-server")?;
        let programs = match options.scope {
            Scope::All => Some(Programs {
                control: tools::ours(config, "control-api")?,
                edge: tools::ours(config, "edge-gateway")?,
                caddy: tools::system(config, "caddy", "caddy")?,
            }),
            Scope::Deps => None,
        };
        let data = DataDir::open(&options.data)?;
        if let Some(web_ui) = options.embedded_web_ui {
            options.web_root = data.join(EMBEDDED_WEB_UI);
            web_ui.unpack(&options.web_root)?;
        }
        let (ports, reservation) = choose_ports(&options)?;
        let secrets = Secrets::load(&data, (0..shape.nodes).map(node::id))?;
        let stores = data.stores(&secrets.cluster)?;
        let postgres = Postgres::of_cluster(&data, stores.clone(), &secrets, ports.postgres(), config)?;
        let postgres = Postgres { durable: options.durable, ..postgres };
        let redis = Redis {
            program: redis,
            dir: stores.join("redis"),
            user: users::of_store("redis"),
            port: ports.redis(),
            password: secrets.redis.clone(),
        };
        let node = |index| Node {
            index,
            ports,
            secret: secrets.nodes[&node::id(index)].clone(),
            hooks: match options.scope {
                // Outlives any one process that takes hooks.
                Scope::All => ports.hooks(),
                // A developer runs one, by `make run-control`.
                Scope::Deps => ports.control(0),
            },
        };
        Ok(Self {
            nodes: (0..shape.nodes).map(node).collect(),
            options,
            ports,
            reservation,
            data,
            secrets,
            local_token: random_text(),
            media,
            postgres,
            redis,
            programs,
            env: config.passed_on.clone(),
            environment: config.all.clone(),
            settings: config.settings.clone(),
        })
    }

    /// The address for browsers and tools, e.g. `http://127.0.0.1:8880`.
    pub fn origin(&self) -> String {
        self.options.origin(self.ports)
    }

    /// The origin of the URLs that clients are given: that of a reverse proxy, or else [`Self::origin`].
    pub fn site_origin(&self) -> String {
        proxy::site_origin(self.options.public.as_ref(), &self.settings).unwrap_or_else(|| self.origin())
    }

    /// Where to open the web UI. A public cluster without a domain has no fixed origin.
    pub fn web_origin(&self) -> String {
        let origin = self.site_origin();
        if origin.is_empty() { "http://localhost".to_owned() } else { origin }
    }

    /// A child with a folder and a log of its name.
    pub fn spec(&self, name: &str) -> Spec {
        Spec {
            name: name.to_owned(),
            env: self.env.clone(),
            dir: self.data.join(name),
            log: self.data.log(name),
            ..Spec::default()
        }
    }
}

fn choose_media(options: &Options, config: &Config) -> Result<MediaChoice, ToolError> {
    match (options.media.unwrap_or(config.media), &options.public) {
        (media, None) => tools::media(config, media),
        (Media::Builtin, Some(_)) => {
            Err(ToolError::PublicNeedsSrs { why: "the built-in node was selected".to_owned() })
        }
        (Media::Auto | Media::Srs, Some(_)) => tools::srs(config).map_err(|why| ToolError::PublicNeedsSrs { why }),
    }
}

/// Reports all missing system programs and libraries at once.
fn check_prerequisites(config: &Config, options: &Options) -> Result<(), ToolError> {
    let mut lookups = vec![
        tools::postgres_bin(config),
        tools::system(config, "redis-server", "redis-server"),
        tools::system(config, "setpriv", "util-linux"),
    ];
    if options.scope == Scope::All {
        lookups.push(tools::system(config, "caddy", "caddy"));
    }
    if needs_system_libsrt(config, options) {
        lookups.extend(tools::libsrt(config));
    }
    tools::require_all(lookups)
}

/// The settings can turn SRT off. Public edges inherit the whole environment, which can also add library directories.
fn needs_system_libsrt(config: &Config, options: &Options) -> bool {
    let is_overridden = options.public.is_some()
        && config
            .all
            .iter()
            .any(|(name, value)| name == "LD_LIBRARY_PATH" || (name == "EDGE_SRT_LISTEN" && value == "off"));
    let is_off = config.settings.get("EDGE_SRT_LISTEN").is_some_and(|listen| listen == "off");
    options.scope == Scope::All && !is_off && !is_overridden
}

fn choose_ports(options: &Options) -> Result<(Ports, Option<Reservation>), PortError> {
    let external = options.public.clone().unwrap_or_default();
    let wanted = |ports: Ports| {
        let mut all = match options.scope {
            Scope::All => ports.of_all(options.shape),
            Scope::Deps => ports.of_deps(options.shape),
        };
        if options.https {
            all.push(ports.of_https());
        }
        if external.has_postgres() {
            all.retain(|port| port.number != ports.postgres());
        }
        if external.has_redis() {
            all.retain(|port| port.number != ports.redis());
        }
        all
    };
    match options.ports {
        PortBase::Free => free_shift(FREE_STEP, wanted).map(|(ports, reservation)| (ports, Some(reservation))),
        PortBase::AsIs => Ok((Ports::new(0)?, None)),
        PortBase::Shift(shift) => {
            let usual = Ports::new(shift)?;
            let ports = if external.has_postgres() { usual } else { usual.avoiding_outgoing_connections() };
            if ports != usual {
                let taken = usual.postgres();
                let spare = ports.postgres();
                say::note(&format!("An outgoing connection occupies port {taken}, so PostgreSQL uses port {spare}."));
            }
            let other = || free_shift(FREE_STEP, wanted).map(|(ports, _)| ports.shift());
            if let Some(port) = first_taken(&wanted(ports)) {
                return Err(PortError::Taken { port: port.number, what: port.what.clone(), other: other()? });
            }
            match Reservation::of(&wanted(ports)) {
                Some(reservation) => Ok((ports, Some(reservation))),
                None => Err(PortError::Reserved { shift, other: other()? }),
            }
        }
    }
}

/// The system users that PostgreSQL and Redis run as, unless that is the current one. For the table of `up`.
pub fn store_users(plan: &Plan) -> Vec<String> {
    [&plan.postgres.user, &plan.redis.user]
        .into_iter()
        .filter_map(|user| match user {
            RunAs::Us => None,
            RunAs::Other { name, .. } => Some(name.clone()),
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn libsrt_is_required_only_for_edges_with_srt() {
        let local = Options::in_repository(Path::new("/"));
        let public = Options { public: Some(Public::default()), ..local.clone() };
        let off = Config::read(&[("EDGE_SRT_LISTEN".into(), "off".into())].into()).unwrap();
        assert!(needs_system_libsrt(&Config::default(), &public) && needs_system_libsrt(&off, &local));
        assert!(!needs_system_libsrt(&off, &public));
        assert!(!needs_system_libsrt(&Config::default(), &Options { scope: Scope::Deps, ..local }));
    }

    #[test]
    fn public_cluster_requires_srs() {
        for media in [None, Some(Media::Builtin)] {
            let options = Options { media, public: Some(Public::default()), ..Options::in_repository(Path::new("/")) };
            assert!(matches!(choose_media(&options, &Config::default()), Err(ToolError::PublicNeedsSrs { .. })));
        }
    }
}
