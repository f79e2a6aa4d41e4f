//! The cached list of live public streams.

use crate::{domain::listing::Listing, error::ApiError, metrics::Metrics, store::pg::StoreError};
use proto::api::Stream;
use std::{
    sync::Arc,
    time::{Duration, Instant},
};
use tokio::sync::Mutex;

/// The minimum time for which the directory is cached.
const DIRECTORY_TTL: Duration = Duration::from_secs(1);
/// It is also cached for this multiple of the query's duration, so that a large directory does not overload PostgreSQL.
const DIRECTORY_TTL_FACTOR: u32 = 20;
/// How long a stale directory is served while PostgreSQL is unavailable.
const STALE_MAX: Duration = Duration::from_secs(300);

#[derive(Debug, Default)]
struct CachedDirectory {
    listing: Option<(Instant, Arc<Listing>)>,
    /// The earliest time of the next query.
    next_read: Option<Instant>,
    /// The last query failed.
    stale: bool,
}

#[derive(Debug)]
pub struct Directory {
    kept: Mutex<CachedDirectory>,
    metrics: Metrics,
}

impl Directory {
    pub fn new(metrics: Metrics) -> Self {
        Self { kept: Mutex::default(), metrics }
    }

    /// The cached directory, refreshed with `read` when due. Concurrent requests share one query.
    pub async fn listing(
        &self,
        read: impl Future<Output = Result<Vec<Stream>, ApiError>>,
    ) -> Result<Arc<Listing>, ApiError> {
        let mut kept = self.kept.lock().await;
        let started = Instant::now();
        if kept.next_read.is_none_or(|next| next <= started) {
            let read = read.await;
            let now = Instant::now();
            kept.next_read = Some(now + DIRECTORY_TTL);
            match read {
                Ok(streams) => {
                    let listing = Arc::new(Listing::new(streams));
                    kept.next_read = Some(now + DIRECTORY_TTL.max((now - started) * DIRECTORY_TTL_FACTOR));
                    kept.listing = Some((now, Arc::clone(&listing)));
                    kept.stale = false;
                    return Ok(listing);
                }
                Err(ApiError::PostgresUnavailable(_)) if kept.listing.is_some() => kept.stale = true,
                Err(error) => return Err(error),
            }
        }
        match &kept.listing {
            Some((at, listing)) if at.elapsed() < STALE_MAX => {
                if kept.stale {
                    self.metrics.api.stale.inc();
                }
                Ok(Arc::clone(listing))
            }
            _ => Err(ApiError::PostgresUnavailable(StoreError::Unavailable("the last query failed".into()))),
        }
    }
}
