//! Settings of Redis: `REDIS_URL`, or `REDIS_ADDR` with `REDIS_PASSWORD`.

use crate::{env::Env, loss::Target};
use fred::types::config::{ClusterDiscoveryPolicy, Config, Server, ServerConfig, TlsConnector};
use secrecy::ExposeSecret as _;
use std::{fmt, path::PathBuf};
use url::Url;

const DEFAULT_PORT: u16 = 6379;

#[derive(Clone)]
enum Topology {
    Single,
    /// The primary's name, and the credentials of the Sentinels themselves.
    Sentinel {
        name: String,
        username: Option<String>,
        password: Option<String>,
    },
    Cluster,
}

/// Redis connection settings.
#[derive(Clone)]
pub struct RedisConfig {
    topology: Topology,
    /// Never empty.
    nodes: Vec<Server>,
    tls: bool,
    /// User, password, database and TLS connector. Its server is replaced for each connection.
    client: Config,
    /// Added to the timeout of a round trip.
    pub margin: std::time::Duration,
}

impl fmt::Debug for RedisConfig {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.nodes.iter().map(Server::to_string)).finish()
    }
}

impl RedisConfig {
    /// Reads `REDIS_URL` or `REDIS_ADDR`, and the other `REDIS_*` settings of docs/config.md.
    pub fn read(env: &mut Env) -> Self {
        let secret = |env: &mut Env, name| env.secret(name).map(|secret| secret.expose_secret().to_owned());
        let from_url = env.read("REDIS_URL", |url| {
            Self::parse(url).ok_or_else(|| "is not a Redis URL like redis://:password@host:6379".to_owned())
        });
        let mut config = from_url.unwrap_or_else(|| {
            let address = env.read("REDIS_ADDR", |raw| {
                address(raw).ok_or_else(|| "must be host:port, with a port below 65536".to_owned())
            });
            let nodes = vec![address.unwrap_or_else(|| Server::new("127.0.0.1", DEFAULT_PORT))];
            Self {
                margin: std::time::Duration::ZERO,
                topology: Topology::Single,
                nodes,
                tls: false,
                client: Config::default(),
            }
        });
        config.client.password = config.client.password.or(secret(env, "REDIS_PASSWORD"));
        match (&mut config.topology, env.text("REDIS_SENTINEL_USERNAME"), secret(env, "REDIS_SENTINEL_PASSWORD")) {
            (_, None, None) => {}
            (_, Some(_), None) => env.mistake("REDIS_SENTINEL_USERNAME", "needs REDIS_SENTINEL_PASSWORD"),
            (Topology::Sentinel { username, password, .. }, user, secret) => {
                *username = user;
                *password = secret;
            }
            (_, _, Some(_)) => env.mistake("REDIS_SENTINEL_PASSWORD", "needs a REDIS_URL with redis-sentinel://"),
        }
        let authority = env.text("REDIS_CA_FILE").map(PathBuf::from);
        if config.tls {
            let hosts: Vec<&str> = config.nodes.iter().map(|node| &*node.host).collect();
            let tls = if config.is_cluster() {
                crate::tls::cluster_client_config(authority.as_deref(), &hosts)
            } else {
                crate::tls::client_config(authority.as_deref())
            };
            match tls {
                Ok(verifying) => config.client.tls = Some(TlsConnector::from(verifying).into()),
                Err(why) => env.mistake("REDIS_CA_FILE", &why),
            }
        } else if authority.is_some() {
            env.mistake("REDIS_CA_FILE", "is set, but REDIS_URL does not use TLS (rediss://)");
        }
        config
    }

    /// `redis[s][-sentinel|-cluster]://[user][:password]@host:port[/database][?node=host:port][&sentinelServiceName=name]`.
    fn parse(text: &str) -> Option<Self> {
        let (scheme, rest) = text.split_once("://")?;
        let (plain, kind) = scheme.split_once('-').unwrap_or((scheme, ""));
        if !["redis", "rediss"].contains(&plain) {
            return None;
        }
        let url = Url::parse(&format!("redis://{rest}")).ok()?;
        let values = |name: &str| {
            let pairs = url.query_pairs().filter(|(key, _)| key == name);
            pairs.map(|(_, value)| value.into_owned()).collect::<Vec<_>>()
        };
        let topology = match kind {
            "" => Topology::Single,
            "sentinel" => {
                Topology::Sentinel { name: values("sentinelServiceName").pop()?, username: None, password: None }
            }
            "cluster" => Topology::Cluster,
            _ => return None,
        };
        let mut nodes = vec![Server::new(url.host_str()?.trim_matches(['[', ']']), url.port().unwrap_or(DEFAULT_PORT))];
        for node in values("node") {
            nodes.push(address(&node)?);
        }
        let mut client = Config::from_url_centralized(url.as_str()).ok()?;
        // Redis Cluster and some proxies reject SELECT.
        client.database = client.database.filter(|database| *database != 0);
        Some(Self { margin: std::time::Duration::ZERO, topology, nodes, tls: plain == "rediss", client })
    }

    /// The servers to probe for packet loss.
    ///
    /// Empty with TLS, because Redis then logs a warning for each connection without a TLS handshake.
    pub fn loss_targets(&self) -> Vec<Target> {
        let target =
            |node: &Server| Target { name: format!("Redis at {node}"), host: node.host.to_string(), port: node.port };
        self.nodes.iter().filter(|_| !self.tls).map(target).collect()
    }

    /// Fails if TLS was asked for and could not be set up, so that no password is sent in the clear.
    pub(super) fn validate(&self) -> Result<(), String> {
        if self.tls && self.client.tls.is_none() { Err("REDIS_CA_FILE cannot be used".to_owned()) } else { Ok(()) }
    }

    pub(super) const fn is_cluster(&self) -> bool {
        matches!(self.topology, Topology::Cluster)
    }

    /// Settings of a connection for commands. Each attempt starts at another node, because one that hangs uses up the whole timeout.
    pub(super) fn for_commands(&self, attempt: usize) -> Config {
        let mut hosts = self.nodes.clone();
        hosts.rotate_left(attempt % self.nodes.len());
        let server = match self.topology.clone() {
            Topology::Single => ServerConfig::Centralized { server: self.nodes[0].clone() },
            Topology::Sentinel { name, username, password } => {
                ServerConfig::Sentinel { hosts, service_name: name, username, password }
            }
            Topology::Cluster => ServerConfig::Clustered { hosts, policy: ClusterDiscoveryPolicy::UseCache },
        };
        Config { server, fail_fast: true, ..self.client.clone() }
    }

    /// Settings of a subscriber. Any one node of a cluster delivers all messages.
    pub(super) fn for_messages(&self, attempt: usize) -> Config {
        let mut config = self.for_commands(attempt);
        if self.is_cluster() {
            config.server = ServerConfig::Centralized { server: self.nodes[attempt % self.nodes.len()].clone() };
        }
        config
    }
}

fn address(text: &str) -> Option<Server> {
    let (host, port) = text.rsplit_once(':')?;
    Some(Server::new(host.trim_matches(['[', ']']), port.parse().ok()?))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parsed(url: &str) -> Option<String> {
        let config = RedisConfig::parse(url)?;
        let kind = match &config.topology {
            Topology::Single => "one".to_owned(),
            Topology::Sentinel { name, .. } => format!("sentinel {name}"),
            Topology::Cluster => "cluster".to_owned(),
        };
        let login = &config.client;
        let login = format!("{:?} {:?} {}", login.username, login.password, login.database.unwrap_or(0));
        Some(format!("{kind} {config:?} {login} {}", if config.tls { "tls" } else { "plain" }))
    }

    #[test]
    fn urls_name_one_server_or_several() {
        let expected = r#"one ["h:1"] Some("u") Some("p w") 2 plain"#;
        assert_eq!(parsed("redis://u:p%20w@h:1/2").as_deref(), Some(expected));
        let expected = r#"sentinel ks ["a:1", "b:2"] None Some("p") 0 tls"#;
        assert_eq!(parsed("rediss-sentinel://:p@a:1?sentinelServiceName=ks&node=b:2").as_deref(), Some(expected));
        assert_eq!(
            parsed("redis-cluster://a:1?node=[::1]:2").as_deref(),
            Some(r#"cluster ["a:1", "::1:2"] None None 0 plain"#)
        );
        assert_eq!(parsed("redis://[::1]/").as_deref(), Some(r#"one ["::1:6379"] None None 0 plain"#));
        for wrong in ["redis-sentinel://a:1", "http://a:1", "redis-other://a:1", "redis-cluster://a:1?node=b", "a:1"] {
            assert_eq!(parsed(wrong), None, "{wrong}");
        }
    }

    #[test]
    fn redis_password_applies_only_if_the_url_has_none() {
        let read = |url: &str| {
            let vars = [("REDIS_URL", url), ("REDIS_PASSWORD", "other")].map(|(k, v)| (k.to_owned(), v.to_owned()));
            let config = RedisConfig::read(&mut Env::new(vars));
            assert!(!format!("{config:?}").contains("other"));
            config.client.password
        };
        assert_eq!((read("redis://h:1").as_deref(), read("redis://:own@h:1").as_deref()), (Some("other"), Some("own")));
    }
}
