//! The settings with which PostgreSQL's own programs reach the database of a URL.

use super::{Connector, normalise};
use crate::telemetry::chain;
use secrecy::{ExposeSecret as _, SecretString};
use std::{ffi::OsString, os::unix::ffi::OsStringExt as _, sync::atomic::Ordering};
use tokio_postgres::{
    Config,
    config::{Host, SslMode},
};

/// libpq before version 16 knows no system store of certificates.
const SYSTEM_CERTIFICATES: &str = "/etc/ssl/certs/ca-certificates.crt";

type Environment = Vec<(&'static str, OsString)>;

/// The variables for `pg_dump`. As an argument, the URL would show its password to every user.
///
/// It connects, to find the host that accepts writes.
pub async fn libpq_environment(url: &SecretString) -> Result<Environment, String> {
    let connector = Connector::new(url)?;
    drop(connector.connect().await.map_err(|error| format!("cannot connect to Postgres: {}", chain(&error)))?);
    let host = connector.hosts.get(connector.preferred.load(Ordering::Relaxed));
    environment(url, host.ok_or("the Postgres URL names no host")?)
}

fn environment(url: &SecretString, config: &Config) -> Result<Environment, String> {
    let tls = normalise(url.expose_secret())?;
    let mode = if config.get_ssl_mode() == SslMode::Disable {
        "disable"
    } else if config.get_ssl_mode() == SslMode::Prefer {
        "prefer"
    } else if tls.chain_only && tls.ca_file.is_some() {
        "verify-ca"
    } else {
        "verify-full"
    };
    let host = config.get_hosts().first().map(|host| match host {
        Host::Tcp(name) => name.into(),
        Host::Unix(path) => path.into(),
    });
    let values: [(_, Option<OsString>); 9] = [
        ("PGHOST", host),
        ("PGHOSTADDR", config.get_hostaddrs().first().map(|address| address.to_string().into())),
        ("PGPORT", config.get_ports().first().map(|port| port.to_string().into())),
        ("PGUSER", config.get_user().map(Into::into)),
        ("PGPASSWORD", config.get_password().map(|password| OsString::from_vec(password.to_vec()))),
        ("PGDATABASE", config.get_dbname().map(Into::into)),
        ("PGOPTIONS", config.get_options().map(Into::into)),
        ("PGSSLMODE", Some(mode.into())),
        ("PGSSLROOTCERT", Some(tls.ca_file.map_or_else(|| SYSTEM_CERTIFICATES.into(), Into::into))),
    ];
    Ok(values.into_iter().filter_map(|(name, value)| Some((name, value?))).collect())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(url: &str) -> String {
        crate::tls::install_provider();
        let url = url.into();
        let found = environment(&url, &Connector::new(&url).unwrap().hosts[0]).unwrap();
        Vec::from_iter(found.iter().map(|(name, value)| format!("{name}={}", value.display()))).join(" ")
    }

    #[test]
    fn pg_dump_gets_the_login_and_verifies_the_server_as_the_services_do() {
        let remote = variables("postgres://u:p%40ss@db.example.com:6543/ks?pgbouncer=true");
        let expected =
            "PGHOST=db.example.com PGPORT=6543 PGUSER=u PGPASSWORD=p@ss PGDATABASE=ks PGSSLMODE=verify-full ";
        assert!(remote.starts_with(expected), "{remote}");
        assert!(variables("postgres://u@db.example.com/ks?sslmode=require").contains("PGSSLMODE=verify-full"));
        assert!(variables("postgres://u@db.example.com/ks?sslmode=disable").contains("PGSSLMODE=disable"));
        assert!(
            variables("host=/run/postgresql user=u").starts_with("PGHOST=/run/postgresql PGUSER=u PGSSLMODE=prefer")
        );
    }
}
