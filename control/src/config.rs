//! Every setting of control-api, its variable, default and unit. Nothing else reads the environment.

mod mail;
mod oidc;
mod site;
pub(crate) mod srt;

use crate::{domain::account::Email, mail::Mailer};
use kit::{
    env::{Env, EnvError},
    kv::RedisConfig,
    net::{Networks, TrustedProxies},
    otlp::Otlp,
    telemetry::LogFormat,
};
use proto::{NodeId, api::Quotas, internal::RECONNECT_WINDOW_DEFAULT};
use secrecy::{ExposeSecret as _, SecretString};
use std::{
    collections::BTreeMap,
    net::{Ipv4Addr, SocketAddr},
    num::{NonZeroU32, NonZeroUsize},
    time::Duration,
};
use url::Url;

pub use oidc::OidcConfig;
pub use site::SiteConfig;

/// A century. Longer periods mean the same, and would overflow PostgreSQL's timestamps.
const DAYS_MAX: NonZeroU32 = NonZeroU32::new(36_500).expect("not zero");
const JWT_SECRET_BYTES_MIN: usize = 32;
const EDGE_SECRET_BYTES_MIN: usize = 16;
/// Sessions start at an edge, which creates their root spans.
const BEGINS_TRACES: bool = false;
const NODE_SECRET_BYTES_MIN: usize = 8;

/// A secret and, during a rotation, its predecessor.
#[derive(Debug, Clone)]
pub struct Rotating {
    pub current: SecretString,
    /// Used only to verify and decrypt.
    pub previous: Option<SecretString>,
}

/// The cluster's public URLs. Those that are `None` are derived from the request.
#[derive(Debug, Clone, Default)]
pub struct BaseUrls {
    /// Origin of the edges' HTTP. `EDGE_BASE_URL`.
    pub edge: Option<Url>,
    /// Origin of HLS and HTTP-FLV. `HLS_BASE_URL`, default `EDGE_BASE_URL`.
    pub hls: Option<Url>,
    /// RTMP without application. `RTMP_BASE_URL`, e.g. `rtmp://live.example.com:1935`.
    pub rtmp: Option<Url>,
    /// SRT. `SRT_BASE_URL`, e.g. `srt://live.example.com:10080`.
    pub srt: Option<Url>,
}

#[derive(Debug, Clone)]
pub struct Config {
    /// Postgres, pooled. `DATABASE_URL`, required.
    pub database_url: SecretString,
    /// Postgres without a pooler in between, for migrations. `DATABASE_URL_DIRECT`, default `DATABASE_URL`.
    pub database_url_direct: SecretString,
    /// The maximum number of connections to Postgres. `DATABASE_POOL_SIZE`, default 16.
    pub pool_size: NonZeroUsize,
    /// Redis. `REDIS_ADDR`, `REDIS_PASSWORD`, `REDIS_URL`.
    pub redis: RedisConfig,
    /// Signs users' access tokens and seals the secrets stored in PostgreSQL. `JWT_SECRET` (required, ≥ 32 bytes), `JWT_SECRET_PREVIOUS`.
    pub jwt: Rotating,
    /// Overrides the cluster secret that `migrate` generated. `EDGE_SECRET` (≥ 16 bytes), `EDGE_SECRET_PREVIOUS`, default none.
    pub edge_secret: Option<Rotating>,
    /// HTTP listen address. `CONTROL_LISTEN`, default `0.0.0.0:8081`.
    pub listen: SocketAddr,
    /// How edges reach this process. `CONTROL_ADVERTISE_URL`, default the listen address, or this machine's own when that is a wildcard.
    pub advertise: Option<Url>,
    /// HTTP worker threads. `CONTROL_WORKERS`, default one per core.
    pub workers: NonZeroUsize,
    /// Nodes that are enrolled from the start. `NODES_BOOTSTRAP` (`id:secret[,…]`), default none.
    pub nodes: BTreeMap<NodeId, SecretString>,
    /// Whether `EDGE_SRT_REQUIRE_ENCRYPTION` is set, which a database with encrypted media nodes needs to be migrated.
    pub is_srt_encryption_decided: bool,
    /// The allowed networks for nodes enrolled without addresses. `NODES_CIDR` (CIDR list), default loopback and private networks.
    pub nodes_cidr: Networks,
    /// Private networks that administrators' webhooks may be sent to. `WEBHOOK_NETWORKS` (CIDR list), default none.
    pub webhook_networks: Networks,
    /// The same for ordinary accounts. `WEBHOOK_NETWORKS_FOR_USERS` (CIDR list), default none.
    pub webhook_networks_for_users: Networks,
    /// How long a broadcast waits for a lost encoder. `RECONNECT_WINDOW_SECONDS`, default 20.
    pub reconnect_window: Duration,
    /// After how many days recordings expire. `RECORDING_DAYS`, default never.
    pub recording_days: Option<NonZeroU32>,
    /// How long an expired recording can be restored. `RECORDING_GRACE_HOURS`, default 72.
    pub recording_grace_hours: u32,
    pub rollover: RolloverPeriods,
    /// Retention of views. `VIEW_DAYS`, default 30; `0` keeps nothing.
    pub view_days: u32,
    /// `SOURCES_FOR_USERS`: every owner of a stream may set its source; default false.
    pub sources_for_users: bool,
    /// Retention of audit log entries. `AUDIT_DAYS`, default unlimited.
    pub audit_days: Option<u32>,
    /// Retention of ended broadcasts. `BROADCAST_DAYS`, default unlimited.
    pub broadcast_days: Option<u32>,
    /// Retention of the ids of deleted streams, which cannot be reused meanwhile. `DELETED_STREAM_DAYS`, default unlimited.
    pub deleted_stream_days: Option<u32>,
    /// Retention of viewer and bitrate history. `SAMPLE_DAYS`, default 30.
    pub sample_days: u32,
    /// Retention of webhook events and their deliveries. `EVENT_DAYS`, default 30.
    pub event_days: u32,
    /// Retention of expired tokens and stream keys. `TOKEN_DAYS`, default 30.
    pub token_days: u32,
    /// Whether an untested major version of SRS may join. `ALLOW_UNKNOWN_SRS` (`1`, `0`), default no.
    pub allow_unknown_srs: bool,
    /// The owner of streams that are created by publishing to an edge with `EDGE_AUTH=open`. `OPEN_STREAMS_OWNER` (an account's email). By
    /// default, publishers of unknown streams are rejected.
    pub open_streams_owner: Option<Email>,
    /// Whether anybody may register, or only admins make accounts. `REGISTRATION` (`open`, `closed`), default `closed`:
    /// even on loopback, a proxy may publish this process.
    pub registration_open: bool,
    /// A bearer token that acts as an administrator. `KEYSTONE_LOCAL_TOKEN`, which `keystone up` sets.
    pub local_token: Option<SecretString>,
    /// Default limits per account. `QUOTA_*`, default unlimited.
    pub quotas: Quotas,
    pub scaling: cluster::scaling::Settings,
    pub oidc: Option<OidcConfig>,
    pub urls: BaseUrls,
    /// The path at which a proxy serves this API. `PUBLIC_API_PATH`, default `/api`; cookies and the OpenAPI server carry it.
    pub public_path: String,
    /// Origins whose pages may call the API. `CONTROL_API_CORS_ORIGINS` (comma list), default none.
    pub cors_origins: Vec<String>,
    /// Proxies whose `X-Forwarded-*` headers are trusted. `TRUSTED_PROXIES` (CIDR list), default loopback.
    pub trusted_proxies: TrustedProxies,
    pub site: SiteConfig,
    /// Origin of the web UI. `SITE_URL`.
    pub site_url: Option<Url>,
    /// `SMTP_URL`, `SMTP_FROM`, `SMTP_CA_FILE`; default none.
    pub mail: Option<Mailer>,
    /// `PROBLEM_MAIL_TO`; default nobody.
    pub problem_mail_to: Vec<String>,
    /// The log format. `LOG_FORMAT` (`json`, `text`), default `json`.
    pub log_format: LogFormat,
    /// Log filter. `RUST_LOG`, default `info` for our own crates.
    pub log_filter: Option<String>,
    /// Where session traces are exported.
    pub otlp: Option<Otlp>,
}

impl Config {
    pub fn recording_grace(&self) -> time::Duration {
        time::Duration::hours(self.recording_grace_hours.into())
    }

    /// Reads and checks all settings. Names every missing or malformed variable at once.
    pub fn from_env(mut env: Env) -> Result<Self, EnvError> {
        let database_url =
            SecretString::from(env.required("DATABASE_URL", "a URL like postgres://user:password@host:5432/db"));
        let cores = std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        let urls = base_urls(&mut env);
        let site = site::read(&mut env);
        let site_url = env.read("SITE_URL", origin);
        let config = Self {
            mail: mail::read(&mut env, &site.site.name, site_url.as_ref().or(urls.edge.as_ref())),
            problem_mail_to: mail::problem_recipients(&mut env),
            database_url_direct: env.secret("DATABASE_URL_DIRECT").unwrap_or_else(|| database_url.clone()),
            database_url,
            pool_size: env.read("DATABASE_POOL_SIZE", positive).unwrap_or(NonZeroUsize::MIN.saturating_add(15)),
            redis: RedisConfig::read(&mut env),
            jwt: jwt(&mut env),
            edge_secret: rotating(&mut env, "EDGE_SECRET", "EDGE_SECRET_PREVIOUS", EDGE_SECRET_BYTES_MIN),
            listen: env.or("CONTROL_LISTEN", SocketAddr::from((Ipv4Addr::UNSPECIFIED, 8081))),
            advertise: env.read("CONTROL_ADVERTISE_URL", |raw| url(raw, &["http", "https"])),
            workers: env.read("CONTROL_WORKERS", positive).unwrap_or(cores),
            nodes: env.read("NODES_BOOTSTRAP", nodes).unwrap_or_default(),
            is_srt_encryption_decided: srt::is_encryption_decided(&mut env),
            nodes_cidr: env.or("NODES_CIDR", Networks::private()),
            webhook_networks_for_users: env.or("WEBHOOK_NETWORKS_FOR_USERS", Networks::default()),
            webhook_networks: env.or("WEBHOOK_NETWORKS", Networks::default()),
            oidc: oidc::read(&mut env),
            quotas: quotas(&mut env),
            scaling: scaling(&mut env),
            reconnect_window: env
                .read("RECONNECT_WINDOW_SECONDS", reconnect_window)
                .unwrap_or(RECONNECT_WINDOW_DEFAULT),
            recording_days: env.read("RECORDING_DAYS", days),
            recording_grace_hours: env.read("RECORDING_GRACE_HOURS", count).unwrap_or(72).min(24 * DAYS_MAX.get()),
            rollover: RolloverPeriods::read(&mut env),
            sources_for_users: env.or("SOURCES_FOR_USERS", false),
            view_days: env.read("VIEW_DAYS", count).unwrap_or(30).min(DAYS_MAX.get()),
            audit_days: env.read("AUDIT_DAYS", days).map(NonZeroU32::get),
            broadcast_days: env.read("BROADCAST_DAYS", days).map(NonZeroU32::get),
            deleted_stream_days: env.read("DELETED_STREAM_DAYS", days).map(NonZeroU32::get),
            sample_days: env.read("SAMPLE_DAYS", days).map_or(30, NonZeroU32::get),
            event_days: env.read("EVENT_DAYS", days).map_or(30, NonZeroU32::get),
            token_days: env.read("TOKEN_DAYS", days).map_or(30, NonZeroU32::get),
            allow_unknown_srs: env.read("ALLOW_UNKNOWN_SRS", |raw| either(raw, "1", "0")).unwrap_or_default(),
            open_streams_owner: env
                .read("OPEN_STREAMS_OWNER", |raw| Email::parse(raw).map_err(|bad| bad.rule.to_owned())),
            registration_open: env.read("REGISTRATION", |raw| either(raw, "open", "closed")).unwrap_or(false),
            local_token: env.read("KEYSTONE_LOCAL_TOKEN", local_token),
            urls,
            public_path: env.read("PUBLIC_API_PATH", public_path).unwrap_or_else(|| "/api".to_owned()),
            cors_origins: env.read("CONTROL_API_CORS_ORIGINS", origins).unwrap_or_default(),
            trusted_proxies: env.or("TRUSTED_PROXIES", TrustedProxies::default()),
            site,
            site_url,
            log_format: env.or("LOG_FORMAT", LogFormat::default()),
            log_filter: env.text("RUST_LOG"),
            otlp: Otlp::read(&mut env, "control-api", BEGINS_TRACES),
        };
        env.finish(config)
    }

    /// The address advertised to edges: the setting, or `bound`, with this machine's own address in place of a wildcard.
    pub fn advertised(&self, bound: SocketAddr) -> String {
        match &self.advertise {
            Some(url) => url.as_str().trim_end_matches('/').to_owned(),
            None if bound.ip().is_unspecified() => {
                format!("http://{}", SocketAddr::new(kit::net::own_address(), bound.port()))
            }
            None => format!("http://{bound}"),
        }
    }
}

fn quotas(env: &mut Env) -> Quotas {
    Quotas {
        stored_bytes: env.read("QUOTA_STORAGE_GB", count::<u64>).map(|gb| gb.saturating_mul(1_000_000_000)),
        live_streams: env.read("QUOTA_LIVE_STREAMS", count),
        ingest_kbps: env.read("QUOTA_INGEST_KBPS", count),
        restreams: env.read("QUOTA_RESTREAMS", count),
        transcoded_streams: env.read("QUOTA_TRANSCODED_STREAMS", count),
        max_viewers: env.read("QUOTA_MAX_VIEWERS", count),
        monthly_sent_bytes: env.read("QUOTA_MONTHLY_SENT_GB", count::<u64>).map(|gb| gb.saturating_mul(1_000_000_000)),
    }
}

fn scaling(env: &mut Env) -> cluster::scaling::Settings {
    let default = cluster::scaling::Settings::default();
    let positive = |raw: &str| positive(raw).map(|count| count.get() as u64);
    cluster::scaling::Settings {
        edges_max: env.read("SCALE_EDGES_MAX", positive).unwrap_or(default.edges_max),
        lead_seconds: env.read("SCALE_LEAD_SECONDS", count::<u32>).map_or(default.lead_seconds, u64::from),
        viewers_per_edge: env.read("SCALE_VIEWERS_PER_EDGE", positive).unwrap_or(default.viewers_per_edge),
        waiting_max: env.read("SCALE_WAITING_MAX", count).unwrap_or(default.waiting_max),
    }
}

fn count<T: std::str::FromStr>(raw: &str) -> Result<T, String> {
    raw.trim().parse().map_err(|_| "must be a whole number without a unit, like 30".to_owned())
}

fn positive(raw: &str) -> Result<NonZeroUsize, String> {
    raw.trim().parse().map_err(|_| "must be a whole number of 1 or more".to_owned())
}

/// The length at which a recording ends and the next one starts.
#[derive(Debug, Clone, Copy)]
pub struct RolloverPeriods {
    /// `RECORDING_SOURCE_ROLLOVER_SECONDS`, for always-on sources.
    pub source_seconds: u32,
    /// `RECORDING_ROLLOVER_SECONDS`.
    pub default_seconds: u32,
}

impl RolloverPeriods {
    fn read(env: &mut Env) -> Self {
        let seconds = |raw: &str| {
            let seconds = raw.trim().parse().ok().filter(|seconds| (1..=604_800).contains(seconds));
            seconds.ok_or_else(|| "must be 1 to 604800 seconds, like 3600".to_owned())
        };
        Self {
            source_seconds: env.read("RECORDING_SOURCE_ROLLOVER_SECONDS", seconds).unwrap_or(3_600),
            default_seconds: env.read("RECORDING_ROLLOVER_SECONDS", seconds).unwrap_or(43_200),
        }
    }
}

fn days(raw: &str) -> Result<NonZeroU32, String> {
    let days = raw.trim().parse::<NonZeroU32>().map(|days| days.min(DAYS_MAX));
    days.map_err(|_| "must be a number of days, 1 or more, like 30; leave it unset for the default".to_owned())
}

fn reconnect_window(raw: &str) -> Result<Duration, String> {
    const SECONDS_MAX: u64 = 300;
    let seconds = raw.trim().parse().ok().filter(|seconds| *seconds <= SECONDS_MAX);
    seconds.map(Duration::from_secs).ok_or_else(|| format!("must be a number of seconds from 0 to {SECONDS_MAX}"))
}

fn either(raw: &str, yes: &str, no: &str) -> Result<bool, String> {
    if raw == yes || raw == no { Ok(raw == yes) } else { Err(format!("must be {yes} or {no}")) }
}

fn local_token(raw: &str) -> Result<SecretString, String> {
    const BYTES_MIN: usize = 32;
    if raw.len() < BYTES_MIN { Err(format!("is shorter than {BYTES_MIN} bytes")) } else { Ok(raw.into()) }
}

fn jwt(env: &mut Env) -> Rotating {
    const WHAT: &str = "at least 32 random bytes, e.g. from `openssl rand -base64 48`";
    let missing = env.text("JWT_SECRET").is_none();
    let read = rotating(env, "JWT_SECRET", "JWT_SECRET_PREVIOUS", JWT_SECRET_BYTES_MIN);
    if missing {
        env.mistake("JWT_SECRET", &format!("is not set; it must be {WHAT}"));
    }
    read.unwrap_or_else(|| Rotating { current: SecretString::default(), previous: None })
}

fn rotating(env: &mut Env, current: &'static str, previous: &'static str, bytes_min: usize) -> Option<Rotating> {
    let read = Rotating { current: env.secret(current)?, previous: env.secret(previous) };
    let texts = [(current, Some(&read.current)), (previous, read.previous.as_ref())];
    for (name, text) in texts {
        if text.is_some_and(|text| text.expose_secret().len() < bytes_min) {
            env.mistake(name, &format!("is shorter than {bytes_min} bytes"));
        }
    }
    Some(read)
}

fn origin(raw: &str) -> Result<Url, String> {
    let base = url(raw, &["http", "https"])?;
    if base.path() == "/" { Ok(base) } else { Err("must be an origin without a path (no /rtc)".to_owned()) }
}

fn base_urls(env: &mut Env) -> BaseUrls {
    let edge = env.read("EDGE_BASE_URL", origin);
    BaseUrls {
        hls: env.read("HLS_BASE_URL", |raw| url(raw, &["http", "https"])).or_else(|| edge.clone()),
        rtmp: env.read("RTMP_BASE_URL", |raw| url(raw, &["rtmp", "rtmps"])),
        srt: env.read("SRT_BASE_URL", |raw| url(raw, &["srt"])),
        edge,
    }
}

fn url(raw: &str, schemes: &[&str]) -> Result<Url, String> {
    let read = Url::parse(raw).map_err(|_| format!("must be a URL like {}://host", schemes.join(":// or ")))?;
    if !schemes.contains(&read.scheme()) || read.host().is_none() {
        return Err(format!("must start with {}:// and name a host", schemes.join(":// or ")));
    }
    if read.query().is_some() || read.fragment().is_some() || read.password().is_some() {
        return Err("must have no query, fragment or password".to_owned());
    }
    Ok(read)
}

fn nodes(raw: &str) -> Result<BTreeMap<NodeId, SecretString>, String> {
    let mut nodes = BTreeMap::new();
    for part in raw.split(',').map(str::trim).filter(|part| !part.is_empty()) {
        let (id, secret) = part.split_once(':').ok_or("each node must be id:secret")?;
        let id = NodeId::parse(id).map_err(|e| e.to_string())?;
        // The secret is sent in a URL path, so it must be URL-safe.
        let plain = secret.bytes().all(|b| b.is_ascii_alphanumeric() || b == b'-' || b == b'_');
        if secret.len() < NODE_SECRET_BYTES_MIN || !plain {
            return Err(format!("the secret of {id} must be at least {NODE_SECRET_BYTES_MIN} letters, digits, - or _"));
        }
        if nodes.insert(id.clone(), SecretString::from(secret.to_owned())).is_some() {
            return Err(format!("{id} is named twice"));
        }
    }
    Ok(nodes)
}

fn public_path(raw: &str) -> Result<String, String> {
    let path = raw.trim_end_matches('/');
    let plain = path.bytes().all(|b| b.is_ascii_alphanumeric() || matches!(b, b'/' | b'-' | b'_' | b'.'));
    if plain && (path.is_empty() || path.starts_with('/')) {
        Ok(path.to_owned())
    } else {
        Err("must be a path like /api, or / for none".to_owned())
    }
}

fn origins(raw: &str) -> Result<Vec<String>, String> {
    let parts = raw.split(',').map(str::trim).filter(|part| !part.is_empty());
    parts
        .map(|part| {
            let origin = url(part, &["http", "https"])?;
            if origin.path() != "/" {
                return Err("each must be an origin like https://app.example.com, without a path".to_owned());
            }
            Ok(origin.origin().ascii_serialization())
        })
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn read(vars: &[(&str, &str)]) -> Result<Config, EnvError> {
        Config::from_env(Env::new(vars.iter().map(|(n, v)| ((*n).to_owned(), (*v).to_owned()))))
    }

    const GOOD: [(&str, &str); 2] =
        [("DATABASE_URL", "postgres://u@h/d"), ("JWT_SECRET", "0123456789abcdef0123456789abcdef")];

    #[test]
    fn documented_defaults_are_the_defaults() {
        use kit::settings::{ReadBy, defaults};
        let unset = format!("{:?}", read(&GOOD).unwrap());
        for default in defaults(&[ReadBy::Control, ReadBy::Both]) {
            assert_eq!(format!("{:?}", read(&[&GOOD[..], &[default]].concat()).unwrap()), unset, "{default:?}");
        }
    }

    #[test]
    fn two_settings_are_enough() {
        let config = read(&GOOD).unwrap();
        assert_eq!(config.listen.to_string(), "0.0.0.0:8081");
        assert_eq!(config.public_path, "/api");
        assert_eq!(config.database_url_direct.expose_secret(), "postgres://u@h/d");
        assert!(config.edge_secret.is_none() && config.nodes.is_empty() && config.cors_origins.is_empty());
        assert!(!config.advertised(config.listen).contains("0.0.0.0"));
        assert!(!format!("{config:?}").contains("0123456789abcdef"), "debug output shows a secret");
    }

    #[test]
    fn every_mistake_is_reported_at_once_without_values() {
        let error = read(&[
            ("JWT_SECRET", "hunter2"),
            ("EDGE_SECRET", "hunter3"),
            ("EDGE_BASE_URL", "https://h/rtc"),
            ("RTMP_BASE_URL", "http://h"),
            ("NODES_BOOTSTRAP", "n1:short"),
            ("NODES_CIDR", "everywhere"),
            ("WEBHOOK_NETWORKS", "everywhere"),
            ("ALLOW_UNKNOWN_SRS", "perhaps"),
            ("OPEN_STREAMS_OWNER", "hunter2"),
            ("CONTROL_LISTEN", "nowhere"),
            ("CONTROL_API_CORS_ORIGINS", "https://a.example/path"),
            ("PUBLIC_API_PATH", "a b"),
        ])
        .unwrap_err();
        assert_eq!(error.lines().len(), 13, "{error}");
        assert!(!error.to_string().contains("hunter") && !error.to_string().contains("n1:short"), "{error}");
    }

    #[test]
    fn the_list_of_encrypted_nodes_is_refused_without_its_replacement() {
        let removed = ("NODES_SRT_ENCRYPTED", "n1");
        let error = read(&[&GOOD[..], &[removed]].concat()).unwrap_err();
        assert!(error.to_string().contains("EDGE_SRT_REQUIRE_ENCRYPTION=true"), "{error}");
        read(&[&GOOD[..], &[removed, ("EDGE_SRT_REQUIRE_ENCRYPTION", "true")]].concat()).unwrap();
    }

    #[test]
    fn nodes_urls_and_origins_are_read() {
        let mut vars = GOOD.to_vec();
        vars.extend([
            ("NODES_BOOTSTRAP", "n1:secret-one, n2:secret-two"),
            ("EDGE_BASE_URL", "https://live.example.com"),
            ("CONTROL_API_CORS_ORIGINS", "https://a.example, http://localhost:5173/"),
            ("CONTROL_ADVERTISE_URL", "http://10.0.0.4:8081/"),
            ("PUBLIC_API_PATH", "/"),
        ]);
        let config = read(&vars).unwrap();
        assert_eq!(config.nodes.len(), 2);
        assert_eq!(config.urls.hls, config.urls.edge);
        assert_eq!(config.cors_origins, ["https://a.example", "http://localhost:5173"]);
        assert_eq!(config.advertised(config.listen), "http://10.0.0.4:8081");
        assert_eq!(config.public_path, "");
    }
}
