//! The PostgreSQL pool and all statements, with one file per entity.
//!
//! A pooler in transaction mode may use a different server connection for each transaction. So nothing is prepared behind one, every parameter
//! has an explicit type ([`Param`]), columns use built-in types (text with CHECK instead of enums), and nothing depends on session state
//! (no LISTEN, session-level SET or session advisory lock).

/// Reads a struct from a row with a column for each field.
macro_rules! read {
    ($row:expr, $name:ident { $($field:ident $(: $value:expr)?),+ $(,)? }) => {{
        let row: &$crate::store::pg::Row = $row;
        let read = || Ok($name { $($field: read!(@ row $field $($value)?)),+ });
        read()
    }};
    (@ $row:ident $field:ident $value:expr) => { $value };
    (@ $row:ident $field:ident) => { $crate::store::pg::column($row, stringify!($field))? };
}

pub mod access;
pub mod account_limits;
pub mod api_keys;
pub mod attendance;
pub mod audit;
pub mod broadcasts;
pub mod claims;
pub mod clips;
mod connection;
pub mod diagnostics;
pub mod downloads;
pub mod drills;
mod failover;
pub mod kicks;
pub mod leases;
pub mod mail;
pub mod node_failures;
pub mod nodes;
pub mod notices;
pub mod outputs;
pub mod people;
pub mod pictures;
pub mod problems;
pub mod quotas;
mod readers;
pub mod recordings;
pub mod refresh;
pub mod replays;
pub mod resets;
pub mod retention;
pub mod revocations;
pub mod samples;
pub mod scaling;
pub mod sealed;
pub mod secrets;
pub mod sources;
pub mod srt_passphrases;
pub mod sso;
pub mod status;
pub mod stream_health;
pub mod stream_keys;
pub mod streamers;
pub mod streams;
pub mod tokens;
pub mod transcoding;
pub mod usage;
pub mod users;
mod values;
pub mod view_summary;
pub mod views;
pub mod webhooks;

pub use cluster::claims::ports::{StoreError, StoreResult};
pub use readers::{Reader, for_everyone, for_reader, is_over_share};
pub use tokio_postgres::Row;
pub use values::{Column, Param};

use connection::Connection;
use deadpool_postgres::{
    Manager, ManagerConfig, Object, Pool, PoolError, QueueMode, RecyclingMethod, Runtime, TimeoutType, Timeouts,
};
use failover::Failover;
use futures_util::{FutureExt as _, future::BoxFuture};
use readers::Readers;
use secrecy::SecretString;
use std::time::Duration;
use tokio_postgres::error::{DbError, SqlState};

/// The pool counts as exhausted after this wait for a connection.
const POOL_TIMEOUT: Duration = Duration::from_secs(2);
/// The timeout of [`Pg::urgent`]. After it, PostgreSQL counts as unavailable, whether stopped or unreachable.
const URGENT_TIMEOUT: Duration = Duration::from_secs(3);
/// Limit of statistics and searches: below the request timeout, so that the client learns the cause.
const REPORT_TIMEOUT: Duration = Duration::from_secs(8);
/// Limit of every other statement. A change may outlast its request.
const STATEMENT_TIMEOUT: Duration = Duration::from_secs(30);
/// Long, because no request waits for a CLI command, and an upgrade runs `migrate` just when its new processes put load
/// on the database.
const COMMAND_CONNECT_TIMEOUT: Duration = Duration::from_secs(60);
/// Attempts after a deadlock or serialization failure. Locks are always taken in the same order, so one should be enough.
const TRIES_MAX: usize = 3;

tokio::task_local! {
    static IS_PERIODIC: ();
}

/// Runs work that repeats every few seconds. Its statements outside transactions are prepared, because planning is most of their cost.
///
/// Other statements are planned each time, so that a search or a list gets the best plan for its values.
pub fn periodic<F: Future>(work: F) -> impl Future<Output = F::Output> {
    IS_PERIODIC.scope((), work)
}

/// Where statements run: the pool, or a transaction.
pub trait Db: Sync {
    fn run<'a>(&'a self, sql: &'a str, params: &'a [&'a dyn Param]) -> BoxFuture<'a, StoreResult<QueryResult>>;
}

#[derive(Debug)]
pub struct QueryResult {
    rows: Vec<Row>,
    /// Rows that were written or returned.
    pub changed: u64,
}

impl QueryResult {
    pub fn all<T>(&self, read: impl Fn(&Row) -> StoreResult<T>) -> StoreResult<Vec<T>> {
        self.rows.iter().map(read).collect()
    }

    pub fn first<T>(&self, read: impl Fn(&Row) -> StoreResult<T>) -> StoreResult<Option<T>> {
        self.rows.first().map(read).transpose()
    }

    /// For a statement that always returns one row.
    pub fn one<T>(&self, read: impl Fn(&Row) -> StoreResult<T>) -> StoreResult<T> {
        self.first(read)?.ok_or_else(|| StoreError::Refused("a statement returned no row".into()))
    }
}

/// Whether a statement was cancelled because it exceeded its time limit.
pub fn timed_out(error: &StoreError) -> bool {
    matches!(error, StoreError::Unavailable(cause) if cause.is::<tokio::time::error::Elapsed>())
}

fn failed(error: tokio_postgres::Error) -> StoreError {
    // No SQLSTATE means that the connection failed. Class 57P is the server shutting down, 53 out of connections. 25006 is a write to a
    // read-only server, as after a failover.
    match error.code().map(SqlState::code) {
        Some(code) if !["57P", "53", "08", "25006"].iter().any(|class| code.starts_with(class)) => {
            StoreError::Refused(error.into())
        }
        Some(_) | None => StoreError::Unavailable(error.into()),
    }
}

/// PostgreSQL's error, if it rejected the statement.
pub fn refusal(error: &StoreError) -> Option<&DbError> {
    let StoreError::Refused(cause) = error else { return None };
    cause.downcast_ref::<tokio_postgres::Error>()?.as_db_error()
}

/// A deadlock, or a serialization failure under a stricter isolation level than the default.
fn is_conflict(error: &StoreError) -> bool {
    let others = [SqlState::T_R_DEADLOCK_DETECTED, SqlState::T_R_SERIALIZATION_FAILURE];
    refusal(error).is_some_and(|refusal| others.contains(refusal.code()))
}

/// A pool of connections; clones share it.
#[derive(Clone)]
pub struct Pg {
    pool: Pool,
    failover: Failover,
    readers: Readers,
    /// The reconnect window that claim statements open when a publisher ends.
    reconnect_ms: u32,
}

impl std::fmt::Debug for Pg {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Pg({:?})", self.pool.status())
    }
}

impl Pg {
    /// Makes a pool of at most `size` connections. Connects lazily: an unavailable database is noticed at first use.
    /// The error omits the URL, which contains a password.
    pub fn new(url: &SecretString, size: usize) -> Result<Self, String> {
        Self::with_connect_timeout(url, size, kit::pg::CONNECT_MAX)
    }

    /// One connection for a command such as `migrate`, which waits longer for a slow server.
    pub fn for_command(url: &SecretString) -> Result<Self, String> {
        Self::with_connect_timeout(url, 1, COMMAND_CONNECT_TIMEOUT)
    }

    fn with_connect_timeout(url: &SecretString, size: usize, connect_timeout: Duration) -> Result<Self, String> {
        let failover = Failover::new(kit::pg::Connector::new(url)?);
        let manager = ManagerConfig { recycling_method: RecyclingMethod::Fast };
        let pool = Pool::builder(Manager::from_connect(tokio_postgres::Config::new(), failover.clone(), manager))
            // The connection that was used last has the prepared statements, and the others can become idle.
            .queue_mode(QueueMode::Lifo)
            .max_size(size)
            .runtime(Runtime::Tokio1)
            .timeouts(Timeouts { wait: Some(POOL_TIMEOUT), create: Some(connect_timeout), recycle: Some(POOL_TIMEOUT) })
            .build();
        let readers = Readers::new(size);
        pool.map(|pool| Self { pool, failover, readers, reconnect_ms: 0 }).map_err(|error| error.to_string())
    }

    pub fn with_reconnect_window(self, window: Duration) -> Self {
        Self { reconnect_ms: u32::try_from(window.as_millis()).unwrap_or(u32::MAX), ..self }
    }

    /// Fails at once while the server hangs. Otherwise every caller would wait for its own timeout, and find the pool exhausted.
    pub async fn get(&self) -> StoreResult<Object> {
        if self.failover.is_silent() {
            return Err(StoreError::Unavailable("the server does not respond".into()));
        }
        let in_use = |error: &PoolError| matches!(error, PoolError::Timeout(TimeoutType::Wait));
        let failed =
            |error| if in_use(&error) { StoreError::Busy(error.into()) } else { StoreError::Unavailable(error.into()) };
        self.pool.get().await.map_err(|error| match kit::pg::tls_advice(&error) {
            Some(advice) => StoreError::Unavailable(advice.into()),
            None => failed(error),
        })
    }

    async fn connection(&self) -> StoreResult<Connection> {
        let share = self.readers.permit().await?;
        Ok(Connection::new(self.get().await?, self.failover.clone(), share))
    }

    /// Runs a statement outside a transaction, and prepares it if it is [`periodic`].
    fn run_alone<'a>(
        &self,
        connection: &'a Connection,
        sql: &'a str,
        params: &'a [&'a dyn Param],
        limit: Duration,
    ) -> BoxFuture<'a, StoreResult<QueryResult>> {
        if IS_PERIODIC.try_with(|()| ()).is_ok() && !self.failover.has_pooler() {
            connection.run_prepared(sql, params, limit).boxed()
        } else {
            connection.run(sql, params, limit).boxed()
        }
    }

    pub async fn begin(&self) -> StoreResult<Transaction> {
        let transaction = Transaction { connection: self.connection().await?, committed: false };
        transaction.run("BEGIN", &[]).await?;
        Ok(transaction)
    }

    /// Runs a statement that may read many rows while a user waits.
    pub(super) async fn report(&self, sql: &str, params: &[&dyn Param]) -> StoreResult<QueryResult> {
        self.without_jit(sql, params, REPORT_TIMEOUT).await
    }

    /// Runs a statement whose estimated cost may exceed `jit_above_cost`. Compiling it would take longer than running it, and load
    /// LLVM into the backend. Only a setting that is local to a transaction works behind every pooler.
    async fn without_jit(&self, sql: &str, params: &[&dyn Param], limit: Duration) -> StoreResult<QueryResult> {
        let mut transaction = Transaction { connection: self.connection().await?, committed: false };
        for setup in ["BEGIN", "SET LOCAL jit = off"] {
            transaction.connection.run(setup, &[], limit).await?;
        }
        let rows = transaction.connection.run(sql, params, limit).await?;
        transaction.connection.run("COMMIT", &[], limit).await?;
        transaction.committed = true;
        Ok(rows)
    }

    /// Runs a statement that must fail fast, such as one that SRS waits for. Retries after a deadlock or serialization
    /// failure.
    pub(super) async fn urgent(&self, sql: &str, params: &[&dyn Param]) -> StoreResult<QueryResult> {
        let connection = self.connection().await?;
        for _ in 1..=TRIES_MAX {
            match self.run_alone(&connection, sql, params, URGENT_TIMEOUT).await {
                Err(error) if is_conflict(&error) => {
                    tracing::warn!(%error, "a statement hit a deadlock or serialization failure")
                }
                done => return done,
            }
        }
        Err(StoreError::Unavailable("every attempt hit a deadlock or serialization failure".into()))
    }

    /// Succeeds if the server accepts writes.
    pub async fn ping(&self) -> StoreResult<()> {
        let writable =
            self.run("SELECT 1 WHERE current_setting('transaction_read_only') = 'off'", &[]).await?.changed == 1;
        if writable { Ok(()) } else { Err(StoreError::Unavailable("the server is read-only".into())) }
    }

    /// Closes the connections that have not been used for so long.
    pub fn close_idle(&self, unused_for: Duration) {
        drop(self.pool.retain(|_, metrics| metrics.last_used() < unused_for));
    }

    /// Used and total connections, for the metrics.
    pub fn in_use(&self) -> (usize, usize) {
        let status = self.pool.status();
        (status.size.saturating_sub(status.available), status.size)
    }
}

impl Db for Pg {
    fn run<'a>(&'a self, sql: &'a str, params: &'a [&'a dyn Param]) -> BoxFuture<'a, StoreResult<QueryResult>> {
        async move {
            let connection = self.connection().await?;
            self.run_alone(&connection, sql, params, STATEMENT_TIMEOUT).await
        }
        .boxed()
    }
}

/// Rolls back if it is dropped before [`Self::commit`].
#[derive(Debug)]
pub struct Transaction {
    connection: Connection,
    committed: bool,
}

impl Transaction {
    pub async fn commit(mut self) -> StoreResult<()> {
        self.run("COMMIT", &[]).await?;
        self.committed = true;
        Ok(())
    }
}

impl Drop for Transaction {
    fn drop(&mut self) {
        if !self.committed {
            self.connection.roll_back();
        }
    }
}

impl Db for Transaction {
    fn run<'a>(&'a self, sql: &'a str, params: &'a [&'a dyn Param]) -> BoxFuture<'a, StoreResult<QueryResult>> {
        self.connection.run(sql, params, STATEMENT_TIMEOUT).boxed()
    }
}

/// Reads a column. An invalid value means a bug or an external edit, and fails the statement.
pub fn column<T: Column>(row: &Row, name: &str) -> StoreResult<T> {
    let raw = row.try_get(name).map_err(|error| StoreError::Refused(error.into()))?;
    T::read(raw).ok_or_else(|| StoreError::Refused(format!("the column `{name}` has an invalid value").into()))
}
