//! Checks that the spool and the store work and have room.

use super::{spool::blocking, store::Store};
use crate::config::RecordingsConfig;
use proto::api::StorageProblem;
use rustix::fs::{Access, access, statvfs};
use std::{
    io,
    path::{Path, PathBuf},
    time::Duration,
};
use tokio::{sync::watch, time::sleep};

const DISK_INTERVAL: Duration = Duration::from_secs(1);
/// A probe makes four requests, which a bucket bills.
const PROBE_INTERVAL: Duration = Duration::from_secs(60);
const PROBE_RETRY_INTERVAL: Duration = Duration::from_secs(10);

#[derive(Debug, Clone, Copy)]
struct Disk {
    free_bytes: u64,
    reserve_bytes: u64,
    full: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Health {
    pub(super) marker: Option<String>,
    probed: bool,
    store_problem: Option<StorageProblem>,
    /// Batches whose last upload failed. The probe can succeed while they do.
    failing_uploads: usize,
    /// `None` while the spool cannot be written.
    spool_disk: Option<Disk>,
    /// `None` while a folder store cannot be written, and for a bucket.
    store_disk: Option<Disk>,
}

impl Health {
    fn disks(&self) -> impl Iterator<Item = &Disk> {
        self.spool_disk.iter().chain(&self.store_disk)
    }

    pub(super) fn free_bytes(&self) -> u64 {
        self.disks().map(|disk| disk.free_bytes).min().unwrap_or(0)
    }

    pub(super) fn store_room_bytes(&self) -> Option<u64> {
        self.store_disk.map(|disk| disk.free_bytes.saturating_sub(disk.reserve_bytes))
    }

    /// The most serious problem.
    pub(super) fn problem(&self) -> Option<StorageProblem> {
        if self.spool_disk.is_none() {
            Some(StorageProblem::SpoolUnwritable)
        } else if self.disks().any(|disk| disk.full) {
            Some(StorageProblem::DiskFull)
        } else if self.failing_uploads > 0 {
            Some(StorageProblem::StoreUnavailable)
        } else {
            self.store_problem
        }
    }
}

#[derive(Debug)]
pub(super) struct Monitor {
    config: RecordingsConfig,
    health: watch::Sender<Health>,
}

/// Marks the store as unavailable until it is dropped.
pub(super) struct FailingUpload<'a>(&'a Monitor);

impl Drop for FailingUpload<'_> {
    fn drop(&mut self) {
        self.0.health.send_modify(|health| health.failing_uploads -= 1);
    }
}

impl Monitor {
    pub(super) fn new(config: &RecordingsConfig) -> Self {
        Self { config: config.clone(), health: watch::Sender::default() }
    }

    pub(super) fn health(&self) -> Health {
        self.health.borrow().clone()
    }

    pub(super) fn upload_failed(&self) -> FailingUpload<'_> {
        self.health.send_modify(|health| health.failing_uploads += 1);
        FailingUpload(self)
    }

    /// Whether the store is a folder without any known problem.
    pub(super) fn has_healthy_folder(&self) -> bool {
        let health = self.health.borrow();
        health.store_disk.is_some() && health.problem().is_none()
    }

    pub(super) fn is_disk_full(&self) -> bool {
        self.health.borrow().disks().any(|disk| disk.full)
    }

    /// Returns once the store was probed and the spool works.
    pub(super) async fn ready(&self) {
        drop(self.health.subscribe().wait_for(|health| health.probed && health.spool_disk.is_some()).await);
    }

    /// Never returns. The checks are independent, because a network file system can hang.
    pub(super) async fn run(&self, store: &Store) {
        let store_disk = async {
            if let Some(folder) = store.folder() {
                self.watch_disk(folder, |_| Ok(()), |health| &mut health.store_disk).await;
            }
        };
        let spool_disk = self.watch_disk(&self.config.spool, std::fs::create_dir_all, |health| &mut health.spool_disk);
        tokio::join!(self.watch_store(store), store_disk, spool_disk);
    }

    async fn watch_disk(
        &self,
        folder: &Path,
        prepare: fn(PathBuf) -> io::Result<()>,
        field: fn(&mut Health) -> &mut Option<Disk>,
    ) {
        let mut failing = false;
        let mut was_full = false;
        loop {
            let path = folder.to_owned();
            let min_free_bytes = self.config.min_free_bytes;
            let disk =
                blocking(move || prepare(path.clone()).and_then(|()| measure(&path, min_free_bytes, was_full))).await;
            was_full = disk.as_ref().is_ok_and(|disk| disk.full);
            let was_failing = failing;
            failing = disk.is_err();
            if !was_failing && let Err(error) = &disk {
                tracing::error!(folder = %folder.display(), %error, "a folder for recordings is not writable");
            }
            self.health.send_modify(|health| *field(health) = disk.ok());
            sleep(DISK_INTERVAL).await;
        }
    }

    async fn watch_store(&self, store: &Store) {
        loop {
            let result = match store.marker().await {
                Ok(marker) => {
                    self.health.send_modify(|health| health.marker = Some(marker));
                    store.probe().await
                }
                Err(error) => Err((StorageProblem::StoreUnavailable, error)),
            };
            let problem = result.as_ref().err().map(|(problem, _)| *problem);
            if let Err((_, error)) = result
                && self.health().store_problem != problem
            {
                tracing::warn!(%error, "the store of recordings failed its probe");
            }
            self.health.send_modify(|health| {
                health.store_problem = problem;
                health.probed = true;
            });
            let unavailable = problem == Some(StorageProblem::StoreUnavailable);
            sleep(if unavailable { PROBE_RETRY_INTERVAL } else { PROBE_INTERVAL }).await;
        }
    }
}

/// A disk that was full stays so until it has a tenth more free space than its reserve. Otherwise recordings would stop
/// again right after they resume.
fn measure(folder: &Path, min_free_bytes: Option<u64>, was_full: bool) -> io::Result<Disk> {
    access(folder, Access::WRITE_OK)?;
    let stats = statvfs(folder)?;
    let free_bytes = stats.f_bavail.saturating_mul(stats.f_frsize);
    let size = stats.f_blocks.saturating_mul(stats.f_frsize);
    let reserve_bytes = min_free_bytes.unwrap_or(kit::env::default_min_free_bytes(size));
    let margin = if was_full { reserve_bytes / 10 } else { 0 };
    Ok(Disk { free_bytes, reserve_bytes, full: free_bytes < reserve_bytes + margin })
}
