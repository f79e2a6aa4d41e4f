//! What must hold before the database is migrated to a new minor version.

use crate::{
    config::{Config, srt::ENCRYPTION_STEP},
    store::encrypted_nodes,
};
use anyhow::Context as _;
use kit::kv::{Cmd, Kv, KvError, Redis};
use proto::{
    fleet::FLEET_ALIVE_MS,
    keys,
    version::{MinorVersion, OtherVersion},
};
use serde::Deserialize;
use std::{collections::BTreeMap, time::Duration};
use tokio::time::Instant;

/// Services renew their entries at least every 3 s. One that has not in this time has ended.
const SILENCE: Duration = Duration::from_millis(FLEET_ALIVE_MS);
const POLL_INTERVAL: Duration = Duration::from_millis(250);

/// Why the database is not migrated. Trying again does not help until an operator has acted.
#[derive(Debug, thiserror::Error)]
pub enum Refusal {
    #[error(transparent)]
    Newer(OtherVersion),
    #[error(
        "services of another minor version are running: {}. Stop every control-api and edge, back up, and migrate again. \
         The database is unchanged (docs/upgrade.md)",
        .0.join(", ")
    )]
    Running(Vec<String>),
    #[error("edges no longer relay SRT to the nodes marked srt_encrypted ({}). {ENCRYPTION_STEP}", .0.join(", "))]
    EncryptedNodes(Vec<String>),
}

/// What every release has in its entry of [`keys::CONTROLS`] or [`keys::EDGES`].
#[derive(Debug, PartialEq, Eq, Deserialize)]
struct Entry {
    version: String,
    seen_at_ms: u64,
}

/// By the kind and id of the service.
type Entries = BTreeMap<String, Entry>;

/// Does nothing for an empty database or a patch release, and needs no Redis then.
pub async fn prepare(config: &Config) -> anyhow::Result<()> {
    let client = kit::pg::direct(&config.database_url_direct).await.map_err(anyhow::Error::msg)?;
    let encrypted = encrypted_nodes::list(&client).await?;
    if !encrypted.is_empty() && !config.is_srt_encryption_decided {
        return Err(Refusal::EncryptedNodes(encrypted).into());
    }
    match kit::pg::cluster_version(&client).await?.map(MinorVersion::require_own) {
        None | Some(Ok(())) => return Ok(()),
        Some(Err(newer @ OtherVersion::Newer(_))) => return Err(Refusal::Newer(newer).into()),
        Some(Err(OtherVersion::Older)) => {}
    }
    let kv = Redis::connect(&config.redis).await.map_err(anyhow::Error::msg)?;
    let running =
        running(&kv).await.context("a new minor version needs Redis, to check that the old one has stopped")?;
    if !running.is_empty() {
        return Err(Refusal::Running(running).into());
    }
    // An old edge that starts later must not find them. control-api publishes them again when it starts.
    kv.one(Cmd::del(keys::SECRETS)).await.context("cannot delete the previous version's secrets from Redis")?;
    Ok(())
}

/// Names services of other minor versions. It waits for an entry to change, because a crashed service leaves its own behind, and the
/// clocks may differ. PostgreSQL's connections would not tell: edges have none, and a pooler keeps those of a stopped control-api.
async fn running(kv: &Kv) -> Result<Vec<String>, KvError> {
    let first = entries(kv).await?;
    let deadline = Instant::now() + SILENCE;
    while !first.is_empty() && Instant::now() < deadline {
        tokio::time::sleep(POLL_INTERVAL).await;
        let latest = entries(kv).await?;
        let renewed = latest.iter().filter(|(name, entry)| first.get(*name) != Some(entry));
        let names = Vec::from_iter(renewed.map(|(name, entry)| format!("{name} of version {}", entry.version)));
        if !names.is_empty() {
            return Ok(names);
        }
    }
    Ok(Vec::new())
}

async fn entries(kv: &Kv) -> Result<Entries, KvError> {
    let mut entries = Entries::new();
    for (kind, key) in [("control-api", keys::CONTROLS), ("edge", keys::EDGES)] {
        for (id, json) in kv.one(Cmd::hgetall(key)).await?.map()? {
            let entry: Entry = serde_json::from_slice(&json).map_err(|_| KvError::Shape)?;
            if !MinorVersion::of(&entry.version).is_own() {
                entries.insert(format!("{kind} {id}"), entry);
            }
        }
    }
    Ok(entries)
}
