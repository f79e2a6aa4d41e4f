//! Keeps reports, exports and lists to a part of the pool, so that the rest is free for admission and changes.
//!
//! The limit applies to connections, not to requests: a request may run several statements at once, or be served from memory.

use super::{POOL_TIMEOUT, StoreError, StoreResult};
use crate::shares::{Permit, Share, Shares};
use proto::UserId;
use std::net::IpAddr;

tokio::task_local! {
    static READER: Option<Reader>;
}

/// Whose share a connection takes.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Reader {
    Account(UserId),
    /// The [subnet](kit::net::subnet) of a caller who is not signed in.
    Address(IpAddr),
}

#[derive(Debug, thiserror::Error)]
#[error("the reader's share of the connections is in use")]
struct ShareInUse;

/// Runs work whose connections count against the share of `reader`, if there is one.
pub fn for_reader<F: Future>(reader: Option<Reader>, work: F) -> impl Future<Output = F::Output> {
    READER.scope(reader, work)
}

/// Runs a part of a reader's work outside its share, because it checks access or other requests wait for its result.
pub fn for_everyone<F: Future>(work: F) -> impl Future<Output = F::Output> {
    for_reader(None, work)
}

/// Whether a statement did not run because of its reader's limit.
pub fn is_over_share(error: &StoreError) -> bool {
    matches!(error, StoreError::Busy(cause) if cause.is::<ShareInUse>())
}

#[derive(Clone)]
pub(super) struct Readers(Shares<Reader>);

impl Readers {
    pub(super) fn new(pool_size: usize) -> Self {
        Self(Shares::new(Share { all: (pool_size / 2).max(1), each: (pool_size / 4).max(1) }))
    }

    /// Waits for a connection of the current task's share. `None` if the task is not a reader's.
    pub(super) async fn permit(&self) -> StoreResult<Option<Permit>> {
        let Ok(Some(reader)) = READER.try_with(|reader| *reader) else { return Ok(None) };
        // Boxed, so that the future of every other statement stays small.
        let permit = Box::pin(self.0.take(&reader, 1, POOL_TIMEOUT)).await;
        permit.map(Some).ok_or_else(|| StoreError::Busy(ShareInUse.into()))
    }
}
