//! PostgreSQL connections, configured by URL.

mod libpq;

pub use libpq::libpq_environment;

use crate::{telemetry::chain, tls};
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use proto::version::MinorVersion;
use secrecy::{ExposeSecret as _, SecretString};
use std::{
    net::IpAddr,
    path::PathBuf,
    str::FromStr as _,
    sync::atomic::{AtomicUsize, Ordering},
    time::Duration,
};
use tokio_postgres::{
    Client, Config, Socket,
    config::{Host, SslMode, TargetSessionAttrs},
    error::SqlState,
    tls::MakeTlsConnect,
};
use tokio_postgres_rustls::MakeRustlsConnect;

/// The TLS connector of a URL.
pub type Tls = MakeRustlsConnect;

/// The connect timeout.
pub const CONNECT_MAX: Duration = Duration::from_secs(3);

/// How long a host may take before the next one is tried as well.
const NEXT_HOST_DELAY: Duration = Duration::from_millis(250);

/// Does a client's I/O while it is polled.
pub type Connection = tokio_postgres::Connection<Socket, <Tls as MakeTlsConnect<Socket>>::Stream>;

/// Opens connections to a URL. Of several hosts, it finds the one that accepts writes.
pub struct Connector {
    /// Never empty.
    hosts: Vec<Config>,
    /// The index of the host that was connected to last, which is tried first.
    preferred: AtomicUsize,
    pub tls: Tls,
}

proto::debug_fields!(Connector { preferred });

impl Connector {
    /// Fails with a message for the operator. It omits the URL, which contains a password.
    pub fn new(url: &SecretString) -> Result<Self, String> {
        let (config, tls) = read_url(url)?;
        let count = config.get_hosts().len();
        let mut hosts =
            if count == 1 { vec![config] } else { (0..count).map(|index| candidate(&config, index)).collect() };
        // The driver's default, `prefer`, would send everything in the clear to a server that offers no TLS.
        if !url.expose_secret().contains("sslmode") {
            for host in hosts.iter_mut().filter(|host| !is_local(host)) {
                host.ssl_mode(SslMode::Require);
            }
        }
        Ok(Self { hosts, preferred: AtomicUsize::new(0), tls })
    }

    pub fn application_name(&self) -> &str {
        self.hosts.first().and_then(Config::get_application_name).unwrap_or_default()
    }

    /// Whether connections use TLS up to the server or its pooler. With `sslmode=prefer`, it connects to find out.
    pub async fn uses_tls(mut self) -> bool {
        if self.hosts.iter().all(|host| host.get_ssl_mode() != SslMode::Prefer) {
            return self.hosts.iter().all(|host| host.get_ssl_mode() == SslMode::Require);
        }
        for host in &mut self.hosts {
            host.ssl_mode(SslMode::Require);
        }
        self.connect().await.is_ok()
    }

    pub async fn connect(&self) -> Result<(Client, Connection), tokio_postgres::Error> {
        self.connect_as(self.application_name()).await
    }

    /// The attempts overlap, so that an unresponsive host does not use up the caller's timeout.
    pub async fn connect_as(&self, application_name: &str) -> Result<(Client, Connection), tokio_postgres::Error> {
        // Each host gets one turn, starting with the preferred one.
        let hosts = self.hosts.iter().enumerate().cycle().skip(self.preferred.load(Ordering::Relaxed));
        let mut attempts = FuturesUnordered::new();
        for ((index, host), turn) in hosts.take(self.hosts.len()).zip(0_u32..) {
            attempts.push(async move {
                tokio::time::sleep(NEXT_HOST_DELAY * turn).await;
                let mut host = host.clone();
                host.application_name(application_name);
                let connected = Box::pin(host.connect(self.tls.clone())).await;
                connected.inspect(|_| self.preferred.store(index, Ordering::Relaxed))
            });
        }
        loop {
            let result = attempts.select_next_some().await;
            if result.is_ok() || attempts.is_empty() {
                return result;
            }
        }
    }
}

/// Whether connections stay on this machine.
fn is_local(config: &Config) -> bool {
    let is_loopback = |host: &Host| match host {
        Host::Tcp(name) => name == "localhost" || name.parse().is_ok_and(|ip: IpAddr| ip.is_loopback()),
        Host::Unix(_) => true,
    };
    config.get_hosts().iter().all(is_loopback) && config.get_hostaddrs().iter().all(IpAddr::is_loopback)
}

/// The settings for one of several hosts. tokio-postgres cannot remove hosts from a [`Config`].
fn candidate(all: &Config, index: usize) -> Config {
    let mut one = Config::new();
    // Each `map` copies a setting to `one` if the URL has it.
    all.get_hosts().get(index).map(|host| match host {
        Host::Tcp(name) => one.host(name),
        Host::Unix(path) => one.host_path(path),
    });
    all.get_hostaddrs().get(index).map(|address| one.hostaddr(*address));
    all.get_ports().get(index).or(all.get_ports().first()).map(|port| one.port(*port));
    all.get_user().map(|user| one.user(user));
    all.get_password().map(|password| one.password(password));
    all.get_dbname().map(|name| one.dbname(name));
    all.get_options().map(|options| one.options(options));
    all.get_application_name().map(|name| one.application_name(name));
    all.get_tcp_user_timeout().map(|timeout| one.tcp_user_timeout(*timeout));
    all.get_keepalives_interval().map(|interval| one.keepalives_interval(interval));
    all.get_keepalives_retries().map(|retries| one.keepalives_retries(retries));
    one.ssl_mode(all.get_ssl_mode())
        .ssl_negotiation(all.get_ssl_negotiation())
        .channel_binding(all.get_channel_binding())
        .keepalives(all.get_keepalives())
        .keepalives_idle(all.get_keepalives_idle())
        .connect_timeout(CONNECT_MAX)
        .target_session_attrs(TargetSessionAttrs::ReadWrite);
    one
}

/// One connection outside any pool, for migrations and advisory locks (`DATABASE_URL_DIRECT`).
pub async fn direct(url: &SecretString) -> Result<Client, String> {
    let (client, connection) = Connector::new(url)?.connect().await.map_err(|error| {
        let cause = tls_advice(&error).unwrap_or_else(|| chain(&error));
        format!("cannot connect to Postgres: {cause}")
    })?;
    tokio::spawn(async move {
        if let Err(error) = connection.await {
            tracing::warn!(%error, "the direct connection to Postgres broke");
        }
    });
    Ok(client)
}

/// Selects the minor version that a database is migrated for, with the schema of any release.
///
/// Each minor version after 0.5 has a migration with its name, such as `version_0_6`. A database without one is older, unless it has
/// no account: then its first migration may still be running.
pub const VERSION_SQL: &str = "SELECT coalesce(
    (SELECT replace(substr(name, 9), '_', '.') FROM refinery_schema_history WHERE name ~ '^version_' ORDER BY version DESC LIMIT 1),
    (SELECT '0.5' FROM users LIMIT 1)) AS version";

/// The result of [`VERSION_SQL`]. `None` for a new database.
pub async fn cluster_version(client: &Client) -> Result<Option<MinorVersion>, tokio_postgres::Error> {
    match client.query_typed_one(VERSION_SQL, &[]).await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Ok(None),
        row => Ok(row?.try_get::<_, Option<&str>>(0)?.map(MinorVersion::of)),
    }
}

/// The error with its remedy, if the server has no TLS or its certificate was rejected.
pub fn tls_advice(error: &(dyn std::error::Error + 'static)) -> Option<String> {
    let cause = chain(error);
    if cause.contains("server does not support TLS") {
        return Some(format!("{cause}; turn on TLS at the server, or set sslmode=disable on a private network"));
    }
    let remedy = if cause.contains("not valid for name") {
        "connect by a name in the certificate, or set sslmode=verify-ca with sslrootcert=FILE"
    } else {
        "certificates are verified in every sslmode: set sslrootcert=FILE for a private authority, or sslmode=disable on a private network"
    };
    cause.contains("invalid peer certificate").then(|| format!("{cause}; {remedy}"))
}

/// A URL that tokio-postgres accepts, and the TLS options that it does not support.
#[derive(Debug, PartialEq, Eq)]
struct Normalised {
    url: String,
    ca_file: Option<PathBuf>,
    /// `sslmode=verify-ca`: the certificate need not name the host.
    chain_only: bool,
}

/// Managed services hand out URLs that tokio-postgres rejects: `sslmode=verify-full`, `sslrootcert=`, `pgbouncer=true`.
///
/// TLS always verifies the server here, so `verify-*` becomes `require`. The certificate file is loaded separately.
fn normalise(url: &str) -> Result<Normalised, String> {
    let Some((base, query)) = split_query(url) else {
        // `host=... user=...` is fine for tokio-postgres as it is.
        return Ok(Normalised { url: url.to_owned(), ca_file: None, chain_only: false });
    };
    let mut url = base;
    let pairs = url::form_urlencoded::parse(query.as_bytes());
    let mut ca_file = None;
    let mut kept = Vec::new();
    for (name, value) in pairs {
        match (&*name, &*value) {
            ("sslrootcert", "system") | ("pgbouncer", _) => {}
            ("sslrootcert", path) => ca_file = Some(PathBuf::from(path)),
            ("sslmode", "verify-ca" | "verify-full") => kept.push(("sslmode".to_owned(), "require".to_owned())),
            ("sslmode", "allow") => kept.push(("sslmode".to_owned(), "prefer".to_owned())),
            ("sslcert" | "sslkey", _) => {
                return Err("client certificates (sslcert, sslkey) are not supported".to_owned());
            }
            _ => kept.push((name.into_owned(), value.into_owned())),
        }
    }
    let chain_only = pairs.into_iter().any(|(name, value)| name == "sslmode" && value == "verify-ca");
    if !kept.is_empty() {
        // The form encoding writes a space as `+`, which tokio-postgres takes literally.
        let query = url::form_urlencoded::Serializer::new(String::new()).extend_pairs(&kept).finish();
        url = format!("{url}?{}", query.replace('+', "%20"));
    }
    Ok(Normalised { url, ca_file, chain_only })
}

/// A URL without its query, and the query.
fn split_query(text: &str) -> Option<(String, String)> {
    if let Ok(url) = url::Url::parse(text) {
        return Some((url[..url::Position::AfterPath].to_owned(), url.query().unwrap_or_default().to_owned()));
    }
    // The `url` crate rejects a list of hosts with ports. A `?` before an `@` belongs to the user or password.
    let (base, query) = text.rsplit_once('?').filter(|(base, query)| base.contains("://") && !query.contains('@'))?;
    Some((base.to_owned(), query.to_owned()))
}

fn read_url(url: &SecretString) -> Result<(Config, MakeRustlsConnect), String> {
    let normalised = normalise(url.expose_secret())?;
    let mut config = Config::from_str(&normalised.url)
        .map_err(|_| "not a Postgres URL; it looks like postgres://user:password@host:5432/database".to_owned())?;
    if config.get_hosts().is_empty() {
        return Err("the Postgres URL names no host".to_owned());
    }
    config.connect_timeout(CONNECT_MAX).keepalives_idle(Duration::from_secs(30));
    if config.get_application_name().is_none() {
        config.application_name("keystone");
    }
    if config.get_ssl_mode() == SslMode::Disable {
        tracing::debug!("connecting to Postgres without TLS (sslmode=disable)");
    }
    let tls = match normalised.ca_file.as_deref() {
        // Only with a private authority: public ones issue certificates to everybody.
        Some(ca_file) if normalised.chain_only => tls::chain_only_client_config(ca_file)?,
        ca_file => tls::client_config(ca_file)?,
    };
    Ok((config, MakeRustlsConnect::new(tls)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn urls_of_managed_services_are_read() {
        let given =
            "postgres://u:p%40ss@db.example.com:5432/ks?sslmode=verify-full&sslrootcert=/etc/ca.pem&pgbouncer=true";
        let got = normalise(given).unwrap();
        assert_eq!(got.url, "postgres://u:p%40ss@db.example.com:5432/ks?sslmode=require");
        assert_eq!(got.ca_file, Some(PathBuf::from("/etc/ca.pem")));
        let config = Config::from_str(&got.url).unwrap();
        assert_eq!(config.get_ssl_mode(), SslMode::Require);
        assert_eq!(config.get_password(), Some(&b"p@ss"[..]));
    }

    #[test]
    fn each_of_several_hosts_gets_all_settings_and_must_accept_writes() {
        let url = |hosts, more| {
            format!("postgres://u:p@{hosts}/d?sslmode=verify-full&channel_binding=require&options=x{more}").into()
        };
        let single = |host| read_url(&url(host, "&target_session_attrs=read-write")).unwrap().0;
        assert_eq!(Connector::new(&url("a:1,[::1]:2,c", "")).unwrap().hosts, ["a:1", "[::1]:2", "c"].map(single));
    }

    #[test]
    fn a_host_on_another_machine_needs_tls_unless_the_url_names_a_mode() {
        use SslMode::{Disable, Prefer, Require};
        for (url, expected) in [
            ("postgres://u@db.example.com/d", &[Require][..]),
            ("postgres://u@10.0.0.5,postgres,[fd00::1]/d?application_name=x", &[Require; 3]),
            ("postgres://u@localhost,127.0.0.2,[::1],%2Frun,db/d", &[Prefer, Prefer, Prefer, Prefer, Require]),
            ("host=localhost hostaddr=10.0.0.5", &[Require]),
            ("host=db sslmode=disable", &[Disable]),
            ("postgres://u@db/d?sslmode=prefer", &[Prefer]),
        ] {
            let hosts = Connector::new(&url.into()).unwrap().hosts;
            assert_eq!(Vec::from_iter(hosts.iter().map(Config::get_ssl_mode)), expected, "{url}");
        }
    }

    #[tokio::test]
    async fn a_remote_server_without_tls_gets_no_login_and_the_error_has_the_remedy() {
        use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};
        let listener = tokio::net::TcpListener::bind("127.0.0.1:0").await.unwrap();
        let url = format!("host=db hostaddr=127.0.0.1 port={} user=u", listener.local_addr().unwrap().port()).into();
        let decline_tls = async {
            let mut socket = listener.accept().await.unwrap().0;
            socket.read_u64().await.unwrap();
            socket.write_all(b"N").await.unwrap();
            socket.read(&mut [0; 64]).await.unwrap()
        };
        let (connected, received) = tokio::join!(direct(&url), decline_tls);
        assert_eq!(received, 0);
        let error = connected.unwrap_err();
        assert!(error.contains("sslmode=disable"), "{error}");
    }

    #[test]
    fn options_keep_their_spaces() {
        let got = normalise("postgres://u@h/d?options=-c%20search_path%3Dx").unwrap();
        assert_eq!(Config::from_str(&got.url).unwrap().get_options(), Some("-c search_path=x"));
    }

    #[test]
    fn a_bad_url_is_refused_without_showing_it() {
        let error = read_url(&SecretString::from("mysql://u:hunter2@h/d")).err().unwrap();
        assert!(error.contains("postgres://user") && !error.contains("hunter2"), "{error}");
    }
}
