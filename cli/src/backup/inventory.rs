//! Compares a folder store with the database, whose schema may be that of any release.

use super::layout::{MARKER, existing};
use anyhow::{Context as _, ensure};
use proto::api::{EXPIRY_TARGET, RESTORE_ACTION};
use proto::secret::sha256_hex;
use std::{collections::BTreeSet, path::Path};
use tokio_postgres::{Client, error::SqlState};

/// The folders of completed recordings.
const READY: &str = "SELECT stream_id || '/' || replace(id::text, '-', '') FROM recordings
    WHERE finished_at IS NOT NULL AND duration_ms > 0 AND deleted_at IS NULL";

pub(super) struct Inventory<'a> {
    client: Client,
    store: &'a Path,
    marker: Option<String>,
    /// The hash of the marker of the cluster's store, once an edge has reported one.
    expected: Option<String>,
}

impl<'a> Inventory<'a> {
    pub(super) async fn open(url: &str, store: &'a Path) -> anyhow::Result<Self> {
        let client = connect(url).await?;
        let path = store.join(MARKER);
        let expected = column(&client, "SELECT marker FROM recording_store").await?.pop_first();
        // A failed disk must not prevent a backup of the database.
        let marker = existing(std::fs::read_to_string(&path)).unwrap_or_else(|error| {
            supervisor::say::note(&format!("Warning: cannot read {}: {error}", path.display()));
            None
        });
        Ok(Self { client, store, marker, expected })
    }

    /// The folder's marker, if the folder is the cluster's store.
    pub(super) fn confirmed_marker(&self) -> Option<String> {
        self.marker.clone().filter(|marker| self.expected == Some(sha256_hex(marker.as_bytes())))
    }

    /// The completed recordings without a playlist, as `stream/recording`. Fails if the folder is not the cluster's store.
    pub(super) async fn missing(&self) -> anyhow::Result<Vec<String>> {
        let mut missing = column(&self.client, READY).await?;
        missing.retain(|folder| !self.store.join(folder).join("index.m3u8").exists());
        // Some may have been deleted meanwhile.
        let ready = column(&self.client, READY).await?;
        missing.retain(|folder| ready.contains(folder));
        let is_store = match self.expected {
            Some(_) => self.confirmed_marker().is_some(),
            None => ready.is_empty() || missing.len() < ready.len(),
        };
        ensure!(
            is_store,
            "{} is not this cluster's store, and lacks {} of its {} recordings: mount the store, or add --no-recordings",
            self.store.display(),
            missing.len(),
            ready.len()
        );
        Ok(missing.into_iter().collect())
    }
}

/// Makes a restored database adopt the first store that an edge reports.
pub(super) async fn forget_store(url: &str) -> anyhow::Result<()> {
    let client = connect(url).await?;
    for sql in ["DELETE FROM recording_store", "DELETE FROM recording_edges"] {
        column(&client, sql).await?;
    }
    Ok(())
}

/// Logs the restore. control-api then lets no recording expire until an administrator resumes that.
pub(super) async fn pause_expiry(url: &str) -> anyhow::Result<()> {
    let (kind, name) = EXPIRY_TARGET;
    let sql =
        format!("INSERT INTO audit_log (action, target, detail) VALUES ('{RESTORE_ACTION}', '{kind}/{name}', '{{}}')");
    column(&connect(url).await?, &sql).await.map(drop)
}

async fn connect(url: &str) -> anyhow::Result<Client> {
    kit::pg::direct(&url.into()).await.map_err(anyhow::Error::msg)
}

/// The first column of a statement's rows. A table that the schema does not have yet is empty.
async fn column(client: &Client, sql: &str) -> anyhow::Result<BTreeSet<String>> {
    match client.query_typed(sql, &[]).await {
        Err(error) if error.code() == Some(&SqlState::UNDEFINED_TABLE) => Ok(BTreeSet::new()),
        rows => rows.and_then(|rows| rows.iter().map(|row| row.try_get(0)).collect()).context("PostgreSQL"),
    }
}
