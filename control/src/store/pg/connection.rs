//! A pooled connection that is never reused with a statement outstanding, or after its server has become read-only.

pub(super) mod refusals;

use super::{Param, QueryResult, StoreError, StoreResult, failed, failover::Failover};
use crate::shares::Permit;
use deadpool_postgres::Object;
use futures_util::{FutureExt as _, TryStreamExt as _, future::BoxFuture};
use kit::pg::CONNECT_MAX;
use std::{
    pin::pin,
    sync::atomic::{AtomicBool, AtomicUsize, Ordering},
    time::Duration,
};
use tokio::{runtime::Handle, time::timeout};
use tokio_postgres::{Error, RowStream, error::SqlState};

/// How long a cancelled statement's connection stays open: a pooler only forwards the cancel request of a connected client.
const CANCEL_TIMEOUT: Duration = Duration::from_secs(2);
/// A connection with this many prepared statements discards them all.
const PREPARED_MAX: usize = 256;

/// Dropped after a timeout, a panic or an abandoned call, it cancels the statement and leaves the pool.
pub(super) struct Connection {
    /// `None` only while dropping.
    client: Option<Object>,
    failover: Failover,
    is_read_only: AtomicBool,
    outstanding: AtomicUsize,
    /// Of a reader's connection. It is released after `client`.
    _share: Option<Permit>,
}

proto::debug_fields!(Connection { outstanding });

impl Connection {
    pub(super) const fn new(client: Object, failover: Failover, share: Option<Permit>) -> Self {
        Self {
            client: Some(client),
            failover,
            is_read_only: AtomicBool::new(false),
            outstanding: AtomicUsize::new(0),
            _share: share,
        }
    }

    pub(super) async fn run(&self, sql: &str, params: &[&dyn Param], limit: Duration) -> StoreResult<QueryResult> {
        self.collect(sql, unprepared(self.client()?, sql, params), limit).await
    }

    /// Not for transactions, which an outdated statement would abort.
    pub(super) async fn run_prepared(
        &self,
        sql: &str,
        params: &[&dyn Param],
        limit: Duration,
    ) -> StoreResult<QueryResult> {
        self.collect(sql, prepared(self.client()?, sql, params), limit).await
    }

    fn client(&self) -> StoreResult<&Object> {
        self.client.as_ref().ok_or_else(|| StoreError::Unavailable("the connection is closed".into()))
    }

    async fn collect(&self, sql: &str, query: Query<'_>, limit: Duration) -> StoreResult<QueryResult> {
        let response = self.failover.monitor(async {
            let mut stream = pin!(query.await?);
            let rows = stream.as_mut().try_collect().await?;
            Ok::<_, Error>(QueryResult { rows, changed: stream.rows_affected().unwrap_or_default() })
        });
        self.outstanding.fetch_add(1, Ordering::Relaxed);
        let result = timeout(limit, response).await.map_err(|elapsed| StoreError::Unavailable(elapsed.into()))?;
        self.outstanding.fetch_sub(1, Ordering::Relaxed);
        if result.as_ref().is_err_and(|error| error.code() == Some(&SqlState::READ_ONLY_SQL_TRANSACTION)) {
            self.is_read_only.store(true, Ordering::Relaxed);
        }
        result.inspect_err(|error| refusals::record(sql, error)).map_err(failed)
    }

    /// Queues a rollback ahead of the next user's statements. With a statement outstanding, closing the connection rolls back.
    pub(super) fn roll_back(&self) {
        if let (Some(client), 0) = (&self.client, self.outstanding.load(Ordering::Relaxed)) {
            client.batch_execute("ROLLBACK").now_or_never();
        }
    }
}

type Query<'a> = BoxFuture<'a, Result<RowStream, Error>>;

fn unprepared<'a>(client: &'a Object, sql: &'a str, params: &'a [&'a dyn Param]) -> Query<'a> {
    let values: Vec<_> = params.iter().map(|param| param.value()).collect();
    Box::pin(client.query_typed_raw(sql, values))
}

fn prepared<'a>(client: &'a Object, sql: &'a str, params: &'a [&'a dyn Param]) -> Query<'a> {
    if client.statement_cache.size() >= PREPARED_MAX {
        client.statement_cache.clear();
    }
    let (values, types): (Vec<_>, Vec<_>) = params.iter().map(|param| param.value()).unzip();
    Box::pin(async move {
        let statement = client.prepare_typed_cached(sql, &types).await?;
        match client.query_raw(&statement, values).boxed().await {
            // A migration has changed the columns of the result. The statement has not run.
            Err(error) if error.code() == Some(&SqlState::FEATURE_NOT_SUPPORTED) => {
                client.statement_cache.clear();
                unprepared(client, sql, params).await
            }
            result => result,
        }
    })
}

impl Drop for Connection {
    fn drop(&mut self) {
        if *self.is_read_only.get_mut()
            && let Some(client) = self.client.take()
        {
            // The idle connections lead to the same server.
            if let Some(pool) = Object::pool(&client) {
                drop(pool.retain(|_, _| false));
            }
            drop(Object::take(client));
        }
        if *self.outstanding.get_mut() == 0 {
            return;
        }
        let Some(client) = self.client.take().map(Object::take) else { return };
        let Ok(runtime) = Handle::try_current() else { return };
        let tls = self.failover.tls();
        // PostgreSQL does not notice a closed socket while a statement runs.
        runtime.spawn(async move {
            match timeout(CONNECT_MAX, client.cancel_token().cancel_query(tls)).await {
                // Returns as soon as the cancelled statement has ended.
                Ok(Ok(())) => drop(timeout(CANCEL_TIMEOUT, client.check_connection()).await),
                Ok(Err(_)) | Err(_) => tracing::debug!("cannot cancel an abandoned statement"),
            }
        });
    }
}
