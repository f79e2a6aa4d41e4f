//! Checks that the spool and the store work and have room.

use super::{
    spool::blocking,
    store::{Identity, Store},
};
use crate::config::RecordingsConfig;
use proto::api::StorageProblem;
use rustix::fs::{Access, access, statvfs};
use std::{io, path::Path, time::Duration};
use tokio::{
    sync::{Notify, watch},
    time::sleep,
};

const DISK_INTERVAL: Duration = Duration::from_secs(1);
/// A probe makes five requests, which a bucket bills.
const PROBE_INTERVAL: Duration = Duration::from_secs(60);
const PROBE_RETRY_INTERVAL: Duration = Duration::from_secs(10);
/// How long an operator waits for a probe. It is below control-api's timeout.
const REQUESTED_PROBE_TIMEOUT: Duration = Duration::from_secs(6);

#[derive(Debug, Clone, Copy)]
struct Disk {
    free_bytes: u64,
    reserve_bytes: u64,
    full: bool,
}

#[derive(Debug, Clone, Default)]
pub(super) struct Health {
    pub(super) marker: Option<String>,
    /// The store has been usable since this edge started.
    pub(super) had_store: bool,
    probes_started: u64,
    probes_done: u64,
    store_problem: Option<StorageProblem>,
    /// Tasks whose last attempt failed. The probe can succeed while they do.
    failing_tasks: usize,
    failing_deletions: usize,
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
        self.store_disk.filter(|_| self.had_store).map(|disk| disk.free_bytes.saturating_sub(disk.reserve_bytes))
    }

    /// Its folder has no marker, and control-api has yet to say whether that makes it the wrong one.
    pub(super) const fn is_unidentified(&self) -> bool {
        self.probes_done > 0 && self.marker.is_none() && self.store_problem.is_none()
    }

    /// The most serious problem.
    pub(super) fn problem(&self) -> Option<StorageProblem> {
        if self.spool_disk.is_none() {
            Some(StorageProblem::SpoolUnwritable)
        } else if self.disks().any(|disk| disk.full) {
            Some(StorageProblem::DiskFull)
        } else if self.failing_tasks > 0 {
            Some(StorageProblem::StoreUnavailable)
        } else {
            self.store_problem.or((self.failing_deletions > 0).then_some(StorageProblem::DeleteDenied))
        }
    }
}

#[derive(Debug)]
pub(super) struct Monitor {
    config: RecordingsConfig,
    health: watch::Sender<Health>,
    probe_requested: Notify,
}

/// A problem of the store until it is dropped.
pub(super) struct Failing<'a> {
    monitor: &'a Monitor,
    count: fn(&mut Health) -> &mut usize,
}

impl Drop for Failing<'_> {
    fn drop(&mut self) {
        self.monitor.health.send_modify(|health| *(self.count)(health) -= 1);
    }
}

impl Monitor {
    pub(super) fn new(config: &RecordingsConfig) -> Self {
        Self { config: config.clone(), health: watch::Sender::default(), probe_requested: Notify::new() }
    }

    pub(super) fn health(&self) -> Health {
        self.health.borrow().clone()
    }

    pub(super) fn task_failed(&self) -> Failing<'_> {
        self.failing(|health| &mut health.failing_tasks)
    }

    pub(super) fn deletion_failed(&self) -> Failing<'_> {
        self.failing(|health| &mut health.failing_deletions)
    }

    fn failing(&self, count: fn(&mut Health) -> &mut usize) -> Failing<'_> {
        self.health.send_modify(|health| *count(health) += 1);
        Failing { monitor: self, count }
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
        drop(self.health.subscribe().wait_for(|health| health.probes_done > 0 && health.spool_disk.is_some()).await);
    }

    /// Has the store probed now, and returns the most serious problem afterwards.
    pub(super) async fn probe(&self) -> Option<StorageProblem> {
        let mut health = self.health.subscribe();
        let earlier = health.borrow().probes_started;
        self.probe_requested.notify_one();
        let done = tokio::time::timeout(REQUESTED_PROBE_TIMEOUT, health.wait_for(|now| now.probes_done > earlier));
        match done.await {
            Ok(Ok(health)) => health.problem(),
            Ok(Err(_)) | Err(_) => Some(StorageProblem::StoreUnavailable),
        }
    }

    /// Never returns. The checks are independent, because a network file system can hang.
    ///
    /// It notifies `report_due` when the edge sees another marker.
    pub(super) async fn run(&self, store: &Store, report_due: &Notify) {
        let store_disk = async {
            if let Some(folder) = store.folder() {
                // The disk below a bare mount point must neither stop recordings nor have expired ones erased.
                let store = store.clone();
                self.watch_disk(folder, move |_| store.check_mount(), |health| &mut health.store_disk).await;
            }
        };
        let create = |path: &Path| std::fs::create_dir_all(path);
        let spool_disk = self.watch_disk(&self.config.spool, create, |health| &mut health.spool_disk);
        tokio::join!(self.watch_store(store, report_due), store_disk, spool_disk);
    }

    async fn watch_disk(
        &self,
        folder: &Path,
        prepare: impl Fn(&Path) -> io::Result<()> + Clone + Send + 'static,
        field: fn(&mut Health) -> &mut Option<Disk>,
    ) {
        let mut failing = false;
        let mut was_full = false;
        loop {
            let path = folder.to_owned();
            let min_free_bytes = self.config.min_free_bytes;
            let prepare = prepare.clone();
            let disk = blocking(move || prepare(&path).and_then(|()| measure(&path, min_free_bytes, was_full))).await;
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

    async fn watch_store(&self, store: &Store, report_due: &Notify) {
        loop {
            self.health.send_modify(|health| health.probes_started += 1);
            let identity = store.identify().await;
            let seen = identity.as_ref().ok().cloned();
            if let Some(Identity { marker, is_usable }) = &seen {
                let was_known = self.health().marker == *marker;
                self.health.send_modify(|health| {
                    health.marker.clone_from(marker);
                    health.had_store |= is_usable;
                });
                if !was_known {
                    report_due.notify_one();
                }
            }
            let result = match identity {
                Ok(Identity { is_usable: true, .. }) => store.probe().await,
                // Control-api compares the markers, and names that problem.
                Ok(Identity { is_usable: false, .. }) => Ok(()),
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
                health.probes_done += 1;
            });
            let unavailable = problem == Some(StorageProblem::StoreUnavailable);
            tokio::select! {
                () = sleep(if unavailable { PROBE_RETRY_INTERVAL } else { PROBE_INTERVAL }) => {}
                () = self.probe_requested.notified() => {}
                () = store.read_failed() => {}
                () = folder_changed(store, seen), if store.folder().is_some() => {}
            }
        }
    }
}

/// Returns when a folder is mounted, unmounted or adopted.
async fn folder_changed(store: &Store, seen: Option<Identity>) {
    while store.identify().await.ok() == seen {
        tokio::time::timeout(DISK_INTERVAL, store.expectation_changed()).await.ok();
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
