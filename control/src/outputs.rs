//! Restream outputs and their sealed stream keys.

use crate::{
    access::authorize,
    domain::{
        output::{Destination, host, latency_ms},
        stream::key_name,
    },
    error::ApiError,
    ports::Ports,
    quotas::AccountQuotas,
    secrets::SharedSecrets,
    store::pg::{
        Pg,
        audit::{self, Actor},
        leases, outputs as store, people, sealed,
    },
};
use cluster::scheduler::Offer;
use proto::{
    EdgeId, StreamId,
    access::Action,
    api::{CreateOutput, Output, OutputState, UpdateOutput},
    internal::{OutputReport, OutputWork, OutputsRequest, WORK_ENTRIES_MAX},
};
use serde_json::json;
use std::sync::Arc;
use uuid::Uuid;

const OUTPUTS_MAX: i64 = 10;
const UNREADABLE_KEY: &str = "the stored stream key cannot be decrypted; enter it again";

#[derive(Debug)]
pub struct Outputs {
    pub(crate) pg: Pg,
    pub(crate) quotas: Arc<AccountQuotas>,
    pub(crate) secrets: Arc<SharedSecrets>,
}

impl Outputs {
    pub async fn create(&self, stream: &StreamId, body: &CreateOutput, by: &Actor) -> Result<Output, ApiError> {
        let name = key_name(&body.name)?;
        let destination = Destination::new(&body.url, &body.stream_key, body.passphrase.as_deref())?;
        let id = Uuid::new_v4();
        let sealed = self.seal(id, &destination)?;
        let transaction = self.pg.begin().await?;
        let (locked, _) = authorize(&transaction, stream, by, Action::Manage).await?;
        let made = store::insert(&transaction, (id, stream), (&name, &destination.url), &sealed, OUTPUTS_MAX).await?;
        made.ok_or(ApiError::TooManyOutputs { limit: OUTPUTS_MAX })?;
        people::set_output_maker(&transaction, id, by.user).await?;
        let made = store::update(&transaction, id, None, None, body.latency_ms.map(latency_ms).transpose()?).await?;
        self.quotas.check_restreams(&transaction, locked.details.owner).await?;
        let detail = json!({ "name": name, "host": host(&made.url) });
        audit::commit(transaction, by, "stream.create_output", ("stream", stream), detail).await?;
        Ok(made)
    }

    /// Changes an output. Its edge reconnects when it next renews the lease.
    pub async fn update(
        &self,
        stream: &StreamId,
        id: Uuid,
        change: &UpdateOutput,
        by: &Actor,
    ) -> Result<Output, ApiError> {
        let name = change.name.as_deref().map(key_name).transpose()?;
        let transaction = self.pg.begin().await?;
        let (locked, _) = authorize(&transaction, stream, by, Action::Manage).await?;
        let stored = store::lock(&transaction, stream, id).await?.ok_or(ApiError::OutputNotFound)?;
        if change.url.is_some() || change.stream_key.is_some() || change.passphrase.is_some() {
            // An unreadable key can still be replaced.
            let old = self.open(&stored).unwrap_or_else(|| Destination::stored(stored.url, ""));
            let new = old.updated(change)?;
            if new != old {
                store::redirect(&transaction, id, &new.url, &self.seal(id, &new)?).await?;
                people::set_output_maker(&transaction, id, by.user).await?;
            }
        }
        if change.enabled == Some(true) {
            people::adopt_disabled_output(&transaction, id, by.user).await?;
        }
        let output = store::update(
            &transaction,
            id,
            name.as_deref(),
            change.enabled,
            change.latency_ms.map(latency_ms).transpose()?,
        )
        .await?;
        if change.enabled == Some(true) {
            self.quotas.check_restreams(&transaction, locked.details.owner).await?;
        }
        let detail = json!({ "name": output.name, "host": host(&output.url), "enabled": output.enabled });
        audit::commit(transaction, by, "stream.update_output", ("stream", stream), detail).await?;
        Ok(output)
    }

    pub async fn delete(&self, stream: &StreamId, id: Uuid, by: &Actor) -> Result<(), ApiError> {
        let transaction = self.pg.begin().await?;
        authorize(&transaction, stream, by, Action::Manage).await?;
        let name = store::delete(&transaction, stream, id).await?.ok_or(ApiError::OutputNotFound)?;
        let detail = json!({ "name": name });
        audit::commit(transaction, by, "stream.delete_output", ("stream", stream), detail).await?;
        Ok(())
    }

    /// Stores an edge's reports, and returns the restreams assigned to it.
    pub async fn work(
        &self,
        ports: &Ports,
        edge: &EdgeId,
        asked: &OutputsRequest,
    ) -> Result<Vec<OutputWork>, ApiError> {
        if asked.edge != *edge {
            return Err(ApiError::bad_request("`edge` does not match the bearer token"));
        }
        if asked.reports.len() > WORK_ENTRIES_MAX {
            return Err(ApiError::bad_request(format!("`reports` may have at most {WORK_ENTRIES_MAX} entries")));
        }
        if !leases::OUTPUTS.exists(&self.pg).await? {
            return Ok(Vec::new());
        }
        for report in &asked.reports {
            store::report(&self.pg, &asked.edge, report).await?;
        }
        if asked.leaving {
            store::release(&self.pg, &asked.edge).await?;
            return Ok(Vec::new());
        }
        ports
            .schedule(&leases::OUTPUTS, edge, &Offer { room: asked.room, capacity: asked.room, ..Offer::default() })
            .await?;
        let mut work = Vec::new();
        for (leased, not_before_ms) in store::of_edge(&self.pg, edge).await? {
            let id = leased.id;
            if let Some(Destination { url, stream_key, passphrase }) = self.open(&leased) {
                work.push(OutputWork {
                    id,
                    stream: leased.stream,
                    url,
                    stream_key,
                    passphrase,
                    latency_ms: leased.latency_ms,
                    not_before_ms,
                });
            } else {
                let report =
                    OutputReport { id, state: OutputState::Failed, kbps: 0, error: Some(UNREADABLE_KEY.to_owned()) };
                store::report(&self.pg, &asked.edge, &report).await?;
            }
        }
        Ok(work)
    }

    fn seal(&self, id: Uuid, destination: &Destination) -> Result<Vec<u8>, ApiError> {
        self.secrets.sealer.seal(&purpose(id), destination.secrets().as_bytes()).map_err(ApiError::internal)
    }

    fn open(&self, stored: &store::Leased) -> Option<Destination> {
        let opened = self.secrets.sealer.open(&purpose(stored.id), &stored.stream_key).ok()?;
        Some(Destination::stored(stored.url.clone(), str::from_utf8(&opened.plain).ok()?))
    }
}

fn purpose(id: Uuid) -> String {
    sealed::OUTPUT.purpose(id)
}
