//! Assigns jobs, such as restreams and sources, to edges: applies the decisions of [`cluster::scheduler`] to the leases
//! in PostgreSQL.

use crate::{
    ports::Ports,
    store::pg::{StoreResult, leases::Kind},
};
use cluster::scheduler::{Changes, Offer, Worker, assign};
use kit::kv::{Cmd, Reply};
use proto::{
    EdgeId,
    fleet::{EdgeInfo, EdgeState},
    keys,
};
use uuid::Uuid;

impl Ports {
    /// Renews an edge's leases and gives it more. Returns the jobs that it should hand over.
    pub async fn schedule(&self, kind: &Kind, edge: &EdgeId, offer: &Offer<'_>) -> StoreResult<Vec<Uuid>> {
        let jobs = kind.renew(&self.pg, edge).await?;
        if jobs.iter().all(|job| !offer.hands_over && job.edge.as_ref() == Some(edge)) {
            return Ok(Vec::new());
        }
        let edges = self.edges().await;
        let now_ms = kit::clock::unix_ms();
        let held = kind.held(&self.pg, edges.iter().map(|edge| edge.id.as_str()).collect()).await?;
        let fleet = edges.into_iter().filter_map(|EdgeInfo { id, zone, state, seen_at_ms, .. }| {
            let held = usize::try_from(*held.get(&id)?).ok()?;
            let silent_ms = now_ms.saturating_sub(seen_at_ms);
            Some(Worker { id, zone, is_ready: state == EdgeState::Ready, silent_ms, held })
        });
        let Changes { take, give_up } = assign(edge, offer, &jobs, &fleet.collect::<Vec<_>>());
        if !take.is_empty() {
            kind.take(&self.pg, edge, &take).await?;
        }
        Ok(give_up)
    }

    /// Empty while Redis is unavailable, when leases alone decide.
    pub(crate) async fn edges(&self) -> Vec<EdgeInfo> {
        let entries = self.kv.one(Cmd::hgetall(keys::EDGES)).await.and_then(Reply::map).unwrap_or_default();
        entries.values().filter_map(|json| serde_json::from_slice(json).ok()).collect()
    }
}
