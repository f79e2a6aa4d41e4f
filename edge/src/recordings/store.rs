//! Reads and writes the object store, which is a folder, or a bucket of S3, Google Cloud Storage or Azure.
//!
//! | object | holds |
//! |---|---|
//! | `{stream}/{recording}/{file}` | a segment or an init section, see [`super::name`] |
//! | `{stream}/{recording}/parts/{id}.m3u8` | some of the segments, as one edge uploaded them, and their [`super::index`] |
//! | `{stream}/{recording}/index.m3u8` | all segments, once the recording is complete |
//! | `.keystone/marker` | random text by which edges tell that they share the store |

mod append;
mod folder;
mod mount;
mod part;
mod tail;

pub(super) use folder::{Completed, Folder, Inventory, Listing};
pub(super) use part::{Part, index_line, index_line_of};
pub(super) use tail::{UNLISTED_MAX, is_in_tail};

use super::{name::content_type, version::NewerVersion};
use crate::{config::RecordingsConfig, error::ApiError};
use bytes::Bytes;
use futures_util::{StreamExt as _, TryFutureExt as _, TryStreamExt as _, stream};
use mount::{Mount, Unmarked};
use object_store::{
    Attribute, Attributes, ObjectMeta, ObjectStore, ObjectStoreExt as _, ObjectStoreScheme, PutMode, PutOptions,
    local::LocalFileSystem, parse_url_opts, path::Path, prefix::PrefixStore,
};
use proto::{RecordingId, StreamId, api::StorageProblem, secret::sha256_hex};
use std::{
    collections::{BTreeSet, HashMap},
    io,
    sync::Arc,
    time::Duration,
};
use tokio::sync::watch;

const READ_TIMEOUT: Duration = Duration::from_secs(10);
const WRITE_TIMEOUT: Duration = Duration::from_secs(30);
/// Listing or deleting a recording takes many requests.
const BULK_TIMEOUT: Duration = Duration::from_secs(60);
/// For listing a recording to complete or delete it. One made by version 0.3 can have millions of segments.
const INVENTORY_TIMEOUT: Duration = Duration::from_secs(1_800);
const REMOVED_AT_ONCE: usize = 2_000;
/// No stream id contains a dot.
const OWN_FOLDER: &str = ".keystone";
const MARKER: &str = "marker";
const MARKER_LEN: usize = 24;
const PROBE_LEN: usize = 4_096;

/// Why the store did not do something. Its text may go into logs: it names no credential.
#[derive(Debug, thiserror::Error)]
pub(crate) enum StoreError {
    #[error("the store did not respond within {0:?}")]
    Timeout(Duration),
    #[error("{}", kit::telemetry::chain(.0))]
    Failed(#[from] object_store::Error),
    #[error("cannot use the folder: {0}")]
    Folder(#[from] io::Error),
    #[error("{0}: {1}")]
    At(Path, Box<Self>),
    #[error("the store returned other bytes than were written to {0}")]
    Altered(Path),
    #[error("cannot read {0}: {1}")]
    Newer(Path, NewerVersion),
}

impl From<StoreError> for ApiError {
    fn from(error: StoreError) -> Self {
        if matches!(error, StoreError::Newer(..)) {
            tracing::warn!(%error, "cannot serve a recording");
        } else {
            tracing::debug!(%error, "cannot read the store of recordings");
        }
        Self::Unavailable { dependency: "the store of recordings" }
    }
}

type StoreResult<T> = Result<T, StoreError>;

fn found<T>(result: object_store::Result<T>) -> object_store::Result<Option<T>> {
    match result {
        Err(object_store::Error::NotFound { .. }) => Ok(None),
        result => result.map(Some),
    }
}

async fn read(objects: &dyn ObjectStore, path: &Path) -> object_store::Result<Option<Bytes>> {
    found(async { objects.get(path).await?.bytes().await }.await)
}

#[derive(Debug, Clone)]
pub(crate) struct Store {
    objects: Arc<dyn ObjectStore>,
    /// `None` for a bucket.
    local: Option<Arc<Mount>>,
    /// This edge's own, so that another's probe does not replace or delete it.
    probe_path: Arc<Path>,
    /// An object that could not be read. The probe fails until it can be, or is gone.
    unreadable: watch::Sender<Option<Path>>,
}

/// Which store an edge sees.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub(super) struct Identity {
    /// The SHA-256 hash of its marker, in hex.
    pub(super) marker: Option<String>,
    /// It is a bucket, or a folder that control-api has named as the cluster's store.
    pub(super) is_usable: bool,
}

impl Store {
    /// Opens the store without asking it anything. A folder is made.
    pub(crate) fn open(config: &RecordingsConfig) -> io::Result<Self> {
        let (scheme, path) = ObjectStoreScheme::parse(&config.url).map_err(io::Error::other)?;
        if scheme == ObjectStoreScheme::Local {
            let folder = config.url.to_file_path().map_err(|()| io::Error::other("the URL names no folder"))?;
            std::fs::create_dir_all(&folder)?;
            let objects = LocalFileSystem::new_with_prefix(&folder)?.with_automatic_cleanup(true).with_fsync(true);
            // `LocalFileSystem` resolves links once, and the marker must be read where it writes.
            let local = Some(Arc::new(Mount::new(std::fs::canonicalize(folder)?)));
            return Ok(Self::new(Arc::new(objects), local));
        }
        let options = config.options.iter().map(|(name, value)| (name.to_ascii_lowercase(), value));
        let (objects, _) = parse_url_opts(&config.url, options).map_err(io::Error::other)?;
        Ok(Self::new(Arc::new(PrefixStore::new(objects, path)), None))
    }

    fn new(objects: Arc<dyn ObjectStore>, local: Option<Arc<Mount>>) -> Self {
        let name = format!("probe-{}.m4s", kit::random::letters(MARKER_LEN));
        let probe_path = Arc::new(Path::from_iter([OWN_FOLDER, &name]));
        Self { objects, local, probe_path, unreadable: watch::Sender::default() }
    }

    pub(super) fn folder(&self) -> Option<&std::path::Path> {
        self.local.as_ref().map(|mount| mount.root.as_path())
    }

    /// From now on, a folder without this marker refuses every operation. `None` if the cluster has no store yet.
    pub(super) fn expect(&self, marker: Option<String>) {
        if let Some(mount) = &self.local {
            mount.expect(marker);
        }
    }

    /// Never returns for a bucket.
    pub(super) async fn expectation_changed(&self) {
        match &self.local {
            Some(mount) => mount.expectation_changed().await,
            None => std::future::pending().await,
        }
    }

    /// Fails for a folder that is not the cluster's store. It blocks.
    pub(super) fn check_mount(&self) -> io::Result<()> {
        self.local.as_ref().map_or(Ok(()), |mount| mount.check())
    }

    pub(super) fn recording(&self, stream: &StreamId, id: RecordingId) -> Folder {
        Folder { store: self.clone(), path: Path::from_iter([stream.to_string(), id.to_string()]) }
    }

    /// The SHA-256 hash of the marker, in hex.
    pub(super) async fn marker(&self) -> StoreResult<Option<String>> {
        let objects = self.objects.clone();
        let read = async move { Ok(read(&*objects, &Path::from_iter([OWN_FOLDER, MARKER])).await?) };
        Ok(self.call_unchecked(READ_TIMEOUT, read).await?.map(|marker| sha256_hex(&marker)))
    }

    /// Reads the marker. A bucket without one gets one, and so does a folder that is to become the cluster's store.
    pub(super) async fn identify(&self) -> StoreResult<Identity> {
        let mut marker = self.marker().await?;
        if marker.is_none() {
            let new = || Unmarked::Mark(kit::random::letters(MARKER_LEN));
            marker = match self.local.as_ref().map_or_else(new, |mount| mount.unmarked()) {
                Unmarked::Wait => None,
                Unmarked::Propose(hash) => Some(hash),
                Unmarked::Mark(text) => self.mark(text.into()).await?,
            };
        }
        let is_usable = self.local.as_ref().is_none_or(|mount| marker.as_ref().is_some_and(|hash| mount.accepts(hash)));
        Ok(Identity { marker, is_usable })
    }

    /// Another edge may write its marker first, and some stores have no conditional writes.
    async fn mark(&self, text: Bytes) -> StoreResult<Option<String>> {
        let write = |mode: PutMode| {
            let objects = self.objects.clone();
            let path = Path::from_iter([OWN_FOLDER, MARKER]);
            let body = text.clone().into();
            self.call_unchecked(WRITE_TIMEOUT, async move { Ok(objects.put_opts(&path, body, mode.into()).await?) })
        };
        if write(PutMode::Create).await.is_err() && self.marker().await?.is_none() {
            write(PutMode::Overwrite).await?;
        }
        if let Some(mount) = &self.local {
            mount.renew_proposal();
        }
        self.marker().await
    }

    /// Writes a segment of random bytes, reads it back, lists it and deletes it.
    pub(super) async fn probe(&self) -> Result<(), (StorageProblem, StoreError)> {
        let path = Path::clone(&self.probe_path);
        let unavailable = |error| (StorageProblem::StoreUnavailable, error);
        let segment = Bytes::from(kit::random::bytes::<PROBE_LEN>().to_vec());
        self.put(path.clone(), segment.clone(), PutMode::Overwrite).await.map_err(unavailable)?;
        let stored = self.get(path.clone()).await;
        let listed = self.list(OWN_FOLDER.into(), BULK_TIMEOUT).await;
        let removed = self.remove(vec![path.clone()]).await;
        if stored.map_err(unavailable)? != Some(segment) {
            return Err(unavailable(StoreError::Altered(path)));
        }
        listed.map_err(unavailable)?;
        let unreadable = self.unreadable.borrow().clone();
        if let Some(path) = unreadable {
            self.get(path).await.map_err(unavailable)?;
            self.unreadable.send_replace(None);
        }
        removed.map_err(|error| (StorageProblem::DeleteDenied, error))
    }

    /// Returns when a read fails after the last ones have succeeded.
    pub(super) async fn read_failed(&self) {
        let mut unreadable = self.unreadable.subscribe();
        while unreadable.changed().await.is_ok() && unreadable.borrow().is_none() {}
    }

    /// All recordings that have a folder, for `check-recordings`.
    pub(super) async fn recordings(&self) -> StoreResult<BTreeSet<(StreamId, RecordingId)>> {
        let mut recordings = BTreeSet::new();
        for parent in self.subfolders(Path::default()).await? {
            let Ok(stream) = StreamId::parse(parent.as_ref()) else { continue };
            let folders = self.subfolders(parent).await?;
            recordings.extend(folders.iter().filter_map(|path| Some((stream.clone(), path.filename()?.parse().ok()?))));
        }
        Ok(recordings)
    }

    /// An error names `path`.
    async fn call<T, F>(
        &self,
        path: Path,
        timeout: Duration,
        operation: impl FnOnce(Arc<dyn ObjectStore>, Path) -> F,
    ) -> StoreResult<T>
    where
        T: Send + 'static,
        F: Future<Output = object_store::Result<T>> + Send + 'static,
    {
        let operation = operation(self.objects.clone(), path.clone()).err_into();
        let result = match &self.local {
            Some(mount) => mount.run(timeout, mount.checked(operation)).await,
            None => self.call_unchecked(timeout, operation).await,
        };
        result.map_err(|error| StoreError::At(path, error.into()))
    }

    /// It also uses a folder that is not the cluster's store.
    async fn call_unchecked<T: Send + 'static>(
        &self,
        timeout: Duration,
        operation: impl Future<Output = StoreResult<T>> + Send + 'static,
    ) -> StoreResult<T> {
        match &self.local {
            Some(mount) => mount.run(timeout, operation).await,
            None => tokio::time::timeout(timeout, operation).await.map_err(|_| StoreError::Timeout(timeout))?,
        }
    }

    async fn put(&self, path: Path, body: Bytes, options: impl Into<PutOptions>) -> StoreResult<()> {
        let mut options = options.into();
        // A folder refuses attributes.
        if self.local.is_none() {
            options.attributes.insert(Attribute::ContentType, content_type(path.as_ref()).into());
        } else {
            options.attributes = Attributes::new();
        }
        self.call(path, WRITE_TIMEOUT, |objects, path| async move {
            objects.put_opts(&path, body.into(), options).await.map(drop)
        })
        .await
    }

    async fn get(&self, path: Path) -> StoreResult<Option<Bytes>> {
        let result = self.call(path, READ_TIMEOUT, |objects, path| async move { read(&*objects, &path).await }).await;
        // Only the first is logged, because each viewer's request may fail.
        if let Err(error @ StoreError::At(path, _)) = &result
            && self.unreadable.borrow().is_none()
        {
            tracing::warn!(%error, "cannot read the store of recordings");
            self.unreadable.send_replace(Some(path.clone()));
        }
        result
    }

    async fn head(&self, path: Path) -> StoreResult<Option<ObjectMeta>> {
        self.call(path, READ_TIMEOUT, |objects, path| async move { found(objects.head(&path).await) }).await
    }

    /// Paths and sizes.
    async fn list(&self, prefix: Path, timeout: Duration) -> StoreResult<HashMap<Path, u64>> {
        self.call(prefix, timeout, |objects, prefix| async move {
            objects.list(Some(&prefix)).map_ok(|object| (object.location, object.size)).try_collect().await
        })
        .await
    }

    async fn subfolders(&self, prefix: Path) -> StoreResult<Vec<Path>> {
        let listed = self.call(prefix, BULK_TIMEOUT, |objects, prefix| async move {
            objects.list_with_delimiter(Some(&prefix)).await
        });
        Ok(listed.await?.common_prefixes)
    }

    async fn remove(&self, paths: Vec<Path>) -> StoreResult<()> {
        self.call(paths.first().cloned().unwrap_or_default(), BULK_TIMEOUT, |objects, _| async move {
            let mut results = objects.delete_stream(stream::iter(paths).map(Ok).boxed());
            while let Some(result) = results.next().await {
                found(result)?;
            }
            Ok(())
        })
        .await
    }
}
