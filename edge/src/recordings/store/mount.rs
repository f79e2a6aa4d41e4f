//! Tells a folder store from its bare mount point, by the marker that control-api names.
//!
//! An unmounted folder looks like an empty store: writes succeed, listings are empty, and deleted files are already gone.

use super::{MARKER, MARKER_LEN, OWN_FOLDER, StoreError, StoreResult};
use crate::recordings::spool::blocking;
use parking_lot::Mutex;
use proto::secret::sha256_hex;
use std::{fs, io, path::PathBuf, sync::Arc, time::Duration};
use tokio::sync::{Semaphore, watch};

/// A hung file system keeps a thread per operation, and the spool needs threads too.
const OPERATIONS_MAX: usize = 64;

/// What control-api has said about the cluster's marker.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Expected {
    Unknown,
    /// The cluster is new, and takes the first marker that an edge reports.
    Any,
    Hash(String),
}

/// What to do about a folder without a marker.
pub(super) enum Unmarked {
    /// Control-api has not said yet whether the cluster has a store.
    Wait,
    /// Report this hash, so that an operator can adopt the folder, and write nothing.
    Propose(String),
    /// Write this marker.
    Mark(String),
}

#[derive(Debug)]
pub(super) struct Mount {
    pub(super) root: PathBuf,
    operations: Arc<Semaphore>,
    expected: watch::Sender<Expected>,
    /// The marker that the folder gets if it has none and becomes the cluster's store.
    proposal: Mutex<String>,
}

impl Mount {
    pub(super) fn new(root: PathBuf) -> Self {
        Self {
            root,
            operations: Arc::new(Semaphore::new(OPERATIONS_MAX)),
            expected: watch::Sender::new(Expected::Unknown),
            proposal: Mutex::new(kit::random::letters(MARKER_LEN)),
        }
    }

    pub(super) fn expect(&self, hash: Option<String>) {
        let expected = hash.map_or(Expected::Any, Expected::Hash);
        self.expected.send_if_modified(|known| std::mem::replace(known, expected.clone()) != expected);
    }

    /// Whether the folder is the cluster's store if its marker has this hash.
    pub(super) fn accepts(&self, hash: &str) -> bool {
        match &*self.expected.borrow() {
            Expected::Unknown => false,
            Expected::Any => true,
            Expected::Hash(expected) => expected == hash,
        }
    }

    pub(super) async fn expectation_changed(&self) {
        self.expected.subscribe().changed().await.ok();
    }

    pub(super) fn unmarked(&self) -> Unmarked {
        let proposal = self.proposal.lock().clone();
        let hash = sha256_hex(proposal.as_bytes());
        if *self.expected.borrow() == Expected::Unknown {
            Unmarked::Wait
        } else if self.accepts(&hash) {
            Unmarked::Mark(proposal)
        } else {
            Unmarked::Propose(hash)
        }
    }

    /// A marker is written only once, or the bare mount point would get it too.
    pub(super) fn renew_proposal(&self) {
        *self.proposal.lock() = kit::random::letters(MARKER_LEN);
    }

    /// Fails unless the folder has the cluster's marker, once that is known. It blocks.
    pub(super) fn check(&self) -> io::Result<()> {
        let Expected::Hash(expected) = self.expected.borrow().clone() else { return Ok(()) };
        match fs::read(self.root.join(OWN_FOLDER).join(MARKER)) {
            Ok(marker) if sha256_hex(&marker) == expected => Ok(()),
            Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
            Ok(_) | Err(_) => Err(io::Error::other("it is not mounted, or is not the cluster's store")),
        }
    }

    /// Runs an operation between two checks. The second one fails it if the mount has gone meanwhile.
    pub(super) fn checked<T, F>(self: &Arc<Self>, operation: F) -> impl Future<Output = StoreResult<T>> + use<T, F>
    where
        F: Future<Output = StoreResult<T>>,
    {
        let mount = self.clone();
        async move {
            let before = mount.clone();
            blocking(move || before.check()).await?;
            let result = operation.await?;
            blocking(move || mount.check()).await?;
            Ok(result)
        }
    }

    /// Runs an operation within the limits of time and concurrency.
    pub(super) async fn run<T: Send + 'static>(
        &self,
        timeout: Duration,
        operation: impl Future<Output = StoreResult<T>> + Send + 'static,
    ) -> StoreResult<T> {
        let limited = async {
            let permit = self.operations.clone().acquire_owned().await;
            // A file operation cannot be cancelled, so it keeps its permit after the timeout.
            tokio::spawn(async move { (operation.await, permit).0 }).await.map_err(io::Error::from)?
        };
        tokio::time::timeout(timeout, limited).await.map_err(|_| StoreError::Timeout(timeout))?
    }
}
