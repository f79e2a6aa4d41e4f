//! `edge-gateway check-recordings` compares the store with the database, for example after a restore. It changes nothing.

use super::store::{Listing, Store};
use crate::{
    cluster::{control::Control, replica::Replica},
    config::Config,
    metrics::Metrics,
};
use anyhow::Context as _;
use kit::kv::{Cmd, Redis};
use proto::{EdgeId, keys};

/// Returns one line per difference.
pub async fn check_recordings(config: &Config) -> anyhow::Result<Vec<String>> {
    let store = Store::open(config.recordings.as_ref().context("RECORDINGS_URL is not set")?)?;
    let marker = store.marker().await.context("cannot read the store")?;
    store.expect(Some(marker.context("the store has no marker; is it mounted?")?));
    let control = connect(config).await?;
    // A row exists before its files do, so reading the store first does not take a new recording for an orphan.
    let mut orphans = store.recordings().await.context("cannot list the store")?;
    let mut differences = Vec::new();
    let mut after = None;
    loop {
        let page = control.recording_inventory(after).await.context("cannot list the recordings")?;
        let Some(last) = page.last() else { break };
        after = Some(last.id);
        for entry in page {
            let folder = store.recording(&entry.stream, entry.id);
            orphans.remove(&(entry.stream, entry.id));
            if !entry.ready {
                continue;
            }
            let listing = folder.read(Listing::default()).await?;
            let stored = folder.inventory().await?;
            match (listing.is_complete(), listing.segments.all().filter(|entry| !stored.has_files(entry)).count()) {
                (true, 0) => {}
                (true, count) => {
                    differences.push(format!("damaged {folder}: the store lacks files for {count} of its segments"))
                }
                (false, _) => differences.push(format!("missing {folder}: in the database, but not in the store")),
            }
        }
    }
    let orphan = |(stream, id)| format!("orphan {stream}/{id}: in the store, but not in the database");
    differences.extend(orphans.into_iter().map(orphan));
    Ok(differences)
}

async fn connect(config: &Config) -> anyhow::Result<Control> {
    let kv = Redis::connect(&config.redis).await.map_err(anyhow::Error::msg)?;
    let replica = Replica::new(config.secret.clone());
    let secrets = kv.one(Cmd::get(keys::SECRETS)).await?.json()?;
    replica.learn_secrets(&secrets.context("no control-api has started yet")?);
    let controls = kv.one(Cmd::hgetall(keys::CONTROLS)).await?;
    let controls = controls.map()?;
    replica
        .learn_controls(controls.values().filter_map(|json| serde_json::from_slice(json).ok()), kit::clock::unix_ms());
    Ok(Control::new(&config.controls, replica, EdgeId::parse("edge-check")?, Metrics::default())?)
}
