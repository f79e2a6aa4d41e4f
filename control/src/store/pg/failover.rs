//! Moves the pool to a new primary, and tells when the server hangs.
//!
//! A primary that has lost power or its network closes no connection. So every new connection reports which server it has reached, and when
//! that is a new primary, all connections to other servers are closed. A slow server loses none.
//!
//! A new connection also finds out whether a pooler is in between. It connects with a random `application_name`. Only a server process that
//! was started for this connection has that name as its default: a pooler applies it with `SET`.

use futures_util::{FutureExt as _, future::BoxFuture};
use kit::pg::{CONNECT_MAX, Connector, Tls};
use parking_lot::Mutex;
use std::{
    convert::Infallible,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use time::OffsetDateTime;
use tokio::{
    sync::watch,
    task::JoinHandle,
    time::{Instant, sleep, sleep_until, timeout},
};
use tokio_postgres::{Client, Config, Error, types::Type};

/// How often a new primary is looked for while the server does not respond.
const PROBE_INTERVAL: Duration = Duration::from_secs(1);
/// Servers are identified by their start time, because they can share an address behind a proxy.
const IDENTIFY: &str = "SELECT pg_postmaster_start_time(), current_setting('transaction_read_only') = 'off',
    EXISTS (SELECT FROM pg_settings WHERE name = 'application_name' AND reset_val = $1)";
const RENAME: &str = "SELECT set_config('application_name', $1, false)";

/// Opens the pool's connections. Clones share their state.
#[derive(Clone)]
pub(super) struct Failover {
    connector: Arc<Connector>,
    /// The start time of the writable server that was reached last.
    primary: watch::Sender<Option<OffsetDateTime>>,
    contact: Arc<Mutex<Contact>>,
    has_pooler: Arc<AtomicBool>,
}

struct Contact {
    /// The time of the last probe or response.
    checked_at: Instant,
    responded_at: Instant,
    /// A probe has timed out, and no connection has had a response since it started.
    is_silent: bool,
}

impl Contact {
    fn now() -> Self {
        let now = Instant::now();
        Self { checked_at: now, responded_at: now, is_silent: false }
    }
}

impl Failover {
    pub(super) fn new(connector: Connector) -> Self {
        Self {
            connector: Arc::new(connector),
            primary: watch::Sender::new(None),
            contact: Arc::new(Mutex::new(Contact::now())),
            has_pooler: Arc::default(),
        }
    }

    pub(super) fn tls(&self) -> Tls {
        self.connector.tls.clone()
    }

    /// Whether any connection so far has led through a pooler.
    pub(super) fn has_pooler(&self) -> bool {
        self.has_pooler.load(Ordering::Relaxed)
    }

    /// Whether the server hangs. No statement is sent meanwhile, so asking starts the next probe.
    pub(super) fn is_silent(&self) -> bool {
        let is_silent = self.contact.lock().is_silent;
        if is_silent {
            self.probe_if_due();
        }
        is_silent
    }

    /// Awaits a response of the server, and looks for a new primary if that takes long.
    ///
    /// A server that responds on any connection is only slow, and probes would add to its load.
    pub(super) async fn monitor<T>(&self, response: impl Future<Output = Result<T, Error>>) -> Result<T, Error> {
        let has_primary = self.primary.borrow().is_some();
        let output = tokio::select! {
            biased;
            result = response => result?,
            never = self.keep_probing(), if has_primary => match never {},
        };
        *self.contact.lock() = Contact::now();
        Ok(output)
    }

    /// Probes connect outside the pool, which stalled statements may have exhausted.
    async fn keep_probing(&self) -> Infallible {
        sleep(PROBE_INTERVAL).await;
        loop {
            sleep_until(self.probe_if_due()).await;
        }
    }

    /// Returns when the next one is due.
    fn probe_if_due(&self) -> Instant {
        let mut contact = self.contact.lock();
        if contact.checked_at.elapsed() >= PROBE_INTERVAL {
            contact.checked_at = Instant::now();
            tokio::spawn(self.clone().probe());
        }
        contact.checked_at + PROBE_INTERVAL
    }

    /// A refusal counts as a response, because statements then fail at once by themselves.
    async fn probe(self) {
        let started = Instant::now();
        drop(timeout(CONNECT_MAX, self.open()).await);
        let mut contact = self.contact.lock();
        if started.elapsed() < CONNECT_MAX {
            contact.responded_at = Instant::now();
        }
        contact.is_silent = contact.responded_at < started;
    }

    async fn open(&self) -> Result<(Client, JoinHandle<()>), Error> {
        let name = self.connector.application_name();
        if !self.has_pooler() {
            let (client, task) = self.open_as(&format!("keystone-{}", kit::random::letters(16))).await?;
            if !self.has_pooler() {
                client.query_typed(RENAME, &[(&name, Type::TEXT)]).await?;
                return Ok((client, task));
            }
        }
        self.open_as(name).await
    }

    async fn open_as(&self, name: &str) -> Result<(Client, JoinHandle<()>), Error> {
        let (client, connection) = self.connector.connect_as(name).await?;
        // Fusing drops a connection that has ended, which fails its statements.
        let mut connection = Box::pin(connection.fuse());
        let row = tokio::select! {
            row = async { client.query_typed_one(IDENTIFY, &[(&name, Type::TEXT)]).await } => row?,
            Err(error) = &mut connection => return Err(error),
        };
        let server: OffsetDateTime = row.try_get(0)?;
        let is_writable: bool = row.try_get(1)?;
        let is_direct: bool = row.try_get(2)?;
        if !is_direct && !self.has_pooler.swap(true, Ordering::Relaxed) {
            tracing::info!("PostgreSQL is behind a pooler, so statements are not prepared");
        }
        let mut primary = self.primary.subscribe();
        if is_writable && self.primary.send_replace(Some(server)).is_some_and(|previous| previous != server) {
            tracing::warn!("PostgreSQL has failed over or restarted; closing the connections to the previous server");
        }
        let replaced = async move { while primary.changed().await.is_ok() && *primary.borrow() == Some(server) {} };
        let task = tokio::spawn(async move {
            tokio::select! {
                () = replaced => {}
                result = connection => if let Err(error) = result {
                    tracing::warn!(%error, "a connection to PostgreSQL broke");
                },
            }
        });
        Ok((client, task))
    }
}

impl deadpool_postgres::Connect for Failover {
    fn connect(&self, _: &Config) -> BoxFuture<'_, Result<(Client, JoinHandle<()>), Error>> {
        Box::pin(async {
            let mut primary = self.primary.subscribe();
            let known = *self.primary.borrow();
            let replaced = primary.wait_for(|now| known.is_some() && *now != known).map(drop);
            // An attempt at the previous primary would hold its place in the pool until it times out.
            let connected = tokio::select! {
                biased;
                result = self.monitor(self.open()) => result,
                () = replaced => self.open().await,
            };
            connected.inspect_err(|error| super::connection::refusals::record("a connection", error))
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::future::{pending, ready};

    /// Returns how often a stalled statement starts a probe in five seconds.
    async fn probes(primary: Option<OffsetDateTime>, others_respond: bool) -> usize {
        let failover = Failover::new(Connector::new(&"host=/nonexistent user=u".into()).unwrap());
        failover.primary.send_replace(primary);
        let mut stalled = Box::pin(failover.monitor(pending::<Result<(), Error>>()));
        let mut count = 0;
        for _ in 0..18 {
            let before = failover.contact.lock().checked_at;
            timeout(Duration::from_millis(300), &mut stalled).await.unwrap_err();
            count += usize::from(failover.contact.lock().checked_at != before);
            if others_respond {
                failover.monitor(ready(Ok(()))).await.unwrap();
            }
        }
        count
    }

    #[tokio::test(start_paused = true)]
    async fn only_a_known_primary_that_is_silent_causes_probes() {
        let known = Some(OffsetDateTime::UNIX_EPOCH);
        assert_eq!(probes(known, false).await, 5);
        assert_eq!(probes(known, true).await, 0);
        assert_eq!(probes(None, false).await, 0);
    }

    #[tokio::test]
    async fn a_server_is_silent_from_a_probe_that_times_out_until_it_responds() {
        // The kernel accepts connections for it, as for a frozen process.
        let server = std::net::TcpListener::bind("127.0.0.1:0").unwrap();
        let url = format!("host=127.0.0.1 port={} user=u", server.local_addr().unwrap().port());
        let failover = Failover::new(Connector::new(&url.into()).unwrap());
        let other_responds = async { failover.monitor(ready(Ok(()))).await.unwrap() };
        tokio::join!(biased; failover.clone().probe(), other_responds);
        assert!(!failover.is_silent());

        failover.clone().probe().await;
        assert!(failover.is_silent());

        drop(server);
        let recovers = async {
            while failover.is_silent() {
                sleep(Duration::from_millis(10)).await;
            }
        };
        timeout(Duration::from_secs(30), recovers).await.unwrap();
    }
}
