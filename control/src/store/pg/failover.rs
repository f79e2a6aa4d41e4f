//! Moves the pool to a new primary.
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
    /// The time of the last probe or response.
    checked_at: Arc<Mutex<Instant>>,
    has_pooler: Arc<AtomicBool>,
}

impl Failover {
    pub(super) fn new(connector: Connector) -> Self {
        Self {
            connector: Arc::new(connector),
            primary: watch::Sender::new(None),
            checked_at: Arc::new(Mutex::new(Instant::now())),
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
        *self.checked_at.lock() = Instant::now();
        Ok(output)
    }

    /// Probes connect outside the pool, which stalled statements may have exhausted.
    async fn keep_probing(&self) -> Infallible {
        sleep(PROBE_INTERVAL).await;
        loop {
            let next = {
                let mut checked_at = self.checked_at.lock();
                if checked_at.elapsed() >= PROBE_INTERVAL {
                    *checked_at = Instant::now();
                    let this = self.clone();
                    tokio::spawn(async move { drop(timeout(CONNECT_MAX, this.open()).await) });
                }
                *checked_at + PROBE_INTERVAL
            };
            sleep_until(next).await;
        }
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
            let before = *failover.checked_at.lock();
            timeout(Duration::from_millis(300), &mut stalled).await.unwrap_err();
            count += usize::from(*failover.checked_at.lock() != before);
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
}
