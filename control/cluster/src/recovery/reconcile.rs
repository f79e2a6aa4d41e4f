//! Reconciles our state with a node. It finds claims whose publisher is gone, publishers without a claim, sessions
//! whose client is gone, viewers without a session, and placements that Redis lost.
//!
//! Claims and sessions are read before the node is queried, and those newer than [`GRACE_MS`] are skipped, so that a
//! client that connects meanwhile is not mistaken for a lost one.

use super::{
    ports::{NodeRun, ReconcilePorts},
    refill::EventNumber,
};
use crate::{
    Failure,
    claims::{
        Claims,
        ports::{ClaimStore as _, EncoderStore as _, NodeError, StoreResult},
        records::{LiveClaim, Which},
        rules::classify_holder,
        service::StreamEnd,
    },
    connection::ConnectionId,
    hooks::journal::Journal,
};
use futures_util::future::join_all;
use gossip::OnNode;
use parking_lot::Mutex;
use proto::{
    ClientId, NodeId, ServiceId, SessionId, StreamId,
    fleet::Placement,
    session::{EndReason, Known},
    srs::api::Client,
};
use std::{
    collections::{HashMap, HashSet},
    sync::{Arc, atomic::AtomicU64},
    time::Duration,
};

mod viewers;

/// Newer entries are skipped. SRS lists a client before its hook, but responses can race.
const GRACE_MS: u64 = 5_000;

/// Below this uptime, edges may not have begun to move the previous instance's publishers.
const SETTLED_SECONDS: u64 = 10;
/// Lets one control-api reconcile a node at a time. It is shorter than the job's interval.
const LEASE: Duration = Duration::from_millis(4_500);

/// Compares state that is kept in several places, and repairs differences.
#[derive(Debug)]
pub struct Reconciler<P> {
    pub(super) ports: P,
    pub(super) claims: Arc<Claims<P>>,
    pub(super) journal: Arc<Journal>,
    unclaimed: Unclaimed,
    /// Detects that Redis has rolled back to an older state.
    pub event_number: EventNumber,
    /// When this process last saw Redis complete, in Unix milliseconds; 0 for never.
    pub complete_ms: AtomicU64,
}

/// One instance of a node.
#[derive(Debug, Clone, Copy)]
struct Instance<'a> {
    node: &'a NodeId,
    service: &'a ServiceId,
}

impl Instance<'_> {
    fn client(&self, client: ClientId) -> ConnectionId {
        ConnectionId { node: self.node.clone(), service: self.service.clone(), client }
    }
}

impl<P: ReconcilePorts> Reconciler<P> {
    /// Starts with no unclaimed publishers.
    pub fn new(ports: P, claims: Arc<Claims<P>>, journal: Arc<Journal>) -> Self {
        Self {
            ports,
            claims,
            journal,
            unclaimed: Unclaimed::default(),
            event_number: EventNumber::default(),
            complete_ms: AtomicU64::new(0),
        }
    }

    /// Compares all nodes that sent a heartbeat.
    pub async fn compare_all(&self) -> Result<(), Failure> {
        let all = self.ports.take_compare_all();
        let compared = self.ports.runs().into_iter().map(async |NodeRun { node, service, uptime_s }| {
            // Only this process can verify the sessions that no other one knows.
            let has_unsure = || self.ports.sessions_on(&node).iter().any(|entry| !entry.sure);
            // The process that first saw an unclaimed publisher is the first whose timeout expires.
            let has_unclaimed = || self.unclaimed.has_any_of(&service);
            let is_ours = all || has_unsure() || has_unclaimed();
            if !self.ports.lease(&format!("reconcile:{node}"), LEASE).await && !is_ours {
                return Ok(());
            }
            self.compare(&node, &service, uptime_s >= SETTLED_SECONDS).await
        });
        join_all(compared).await.into_iter().collect()
    }

    /// Reconciles the instance from a node's last heartbeat. `settled`: edges have had time to begin moving the previous
    /// instance's publishers. An unresponsive node is not an error.
    async fn compare(&self, node: &NodeId, service: &ServiceId, mut settled: bool) -> Result<(), Failure> {
        let instance = Instance { node, service };
        let sessions = self.ports.sessions_on(node);
        let live = self.ports.store().live(Some(node)).await?;
        let has_stale_claims = live.iter().any(|held| held.from.service != *service);
        if settled && has_stale_claims {
            settled = !self.claims.is_failing_over(node, |other| other != service, self.ports.unix_ms()).await?;
        }
        let clients = match self.ports.clients(node, service).await {
            Ok(clients) => clients,
            Err(NodeError::Restarted) => {
                tracing::info!(%node, "node restarted; waiting for its next heartbeat");
                return Ok(());
            }
            Err(error @ (NodeError::Gone | NodeError::Unavailable(_))) => {
                tracing::debug!(%node, %error, "cannot reconcile a node");
                return Ok(());
            }
        };
        // The node has just confirmed its instance, so the claims of any other are stale. They remain if the restart
        // happened while the claim store was unavailable.
        if settled && has_stale_claims && !self.journal.is_pending(&self.ports).await {
            self.claims.end_other_instances(node, service).await?;
        }
        let present: HashSet<&str> = clients.iter().map(|client| client.id.as_str()).collect();
        self.kick_unclaimed(instance, &clients).await?;
        self.end_lost_publishers(instance, &live, &present).await?;
        self.compare_sessions(instance, &sessions, &present, settled).await;
        if self.ports.has_complete_table() {
            self.adopt_viewers(instance, &live, &sessions, &clients).await?;
        }
        self.renew(&live, &sessions.iter().map(|entry| entry.session).collect()).await?;
        self.watch(instance, &live, &clients).await
    }

    /// Kicks publishers that have had no claim for a while, because it was presumed lost or their rejection never
    /// reached SRS. Viewers cannot find them, and they block the stream name on that node.
    async fn kick_unclaimed(&self, instance: Instance<'_>, clients: &[Client]) -> StoreResult<()> {
        // Their claims may still be in the journal.
        if !self.journal.is_saved() {
            return Ok(());
        }
        // Read after the node's list, so that a claim made meanwhile counts.
        let live = self.ports.store().live(Some(instance.node)).await?;
        let owners: HashSet<&str> = live.iter().map(|held| held.from.client.as_str()).collect();
        let without = clients.iter().filter(|client| client.publish && !owners.contains(client.id.as_str()));
        let without = without.filter_map(|client| ClientId::parse(&client.id).ok()).collect();
        let over = self.unclaimed.observe(instance.service, without, self.ports.unix_ms());
        if !over.is_empty() {
            tracing::warn!(node = %instance.node, publishers = over.len(), "publishers without a claim are kicked");
            self.ports.count_claims("unclaimed", over.len());
        }
        let over: Vec<ConnectionId> = over.into_iter().map(|client| instance.client(client)).collect();
        self.claims.kicks.enqueue(&over, "no_claim").await
    }

    /// Frees claims whose publisher the node does not know.
    async fn end_lost_publishers(
        &self,
        instance: Instance<'_>,
        live: &[LiveClaim],
        present: &HashSet<&str>,
    ) -> StoreResult<()> {
        let now_ms = self.ports.unix_ms();
        for held in live.iter().filter(|held| held.from.service == *instance.service) {
            let old = now_ms.saturating_sub(held.since_ms) >= GRACE_MS;
            if !old || present.contains(held.from.client.as_str()) || self.journal.is_pending(&self.ports).await {
                continue;
            }
            tracing::warn!(stream = %held.stream, node = %instance.node, session = %held.session, "publisher is missing from its node");
            let ended = self.claims.end_all(Which::Client(&held.from), EndReason::Reconciled).await?;
            self.ports.count_claims("reconciled", ended);
        }
        Ok(())
    }

    /// Closes sessions whose client or instance is gone. Confirms those that only this process knows after a long
    /// partition.
    async fn compare_sessions(
        &self,
        instance: Instance<'_>,
        sessions: &[OnNode],
        present: &HashSet<&str>,
        settled: bool,
    ) {
        let now_ms = self.ports.unix_ms();
        if settled && sessions.iter().any(|entry| entry.service != *instance.service) {
            self.ports.close_other_instances(instance.node, Some(instance.service));
        }
        for entry in sessions.iter().filter(|entry| entry.service == *instance.service) {
            let old = now_ms.saturating_sub(entry.opened_ms) >= GRACE_MS;
            if old && !present.contains(entry.client.as_str()) {
                // By connection: after a failover or a replayed ticket, the session id can resolve to another one.
                self.ports.close_client(&instance.client(entry.client.clone()), EndReason::Reconciled).await;
            } else if !entry.sure {
                self.ports.confirm_session(entry.session);
            }
        }
    }

    /// Renews placements, and restores live publishers' data that Redis has lost.
    async fn renew(&self, live: &[LiveClaim], known: &HashSet<SessionId>) -> Result<(), Failure> {
        let streams: Vec<&StreamId> = live.iter().map(|held| &held.stream).collect();
        if streams.is_empty() {
            return Ok(());
        }
        let found = self.ports.placements(&streams).await?;
        let mut renewed = Vec::with_capacity(live.len());
        for (held, found) in live.iter().zip(found) {
            let own = found.as_ref().is_some_and(|at| at.epoch == held.epoch && at.session == held.session);
            if own && known.contains(&held.session) {
                renewed.push(&held.stream);
            } else {
                self.restore(held, found).await?;
            }
        }
        if !renewed.is_empty() {
            self.ports.renew_placements(&renewed).await?;
        }
        Ok(())
    }

    /// Announces a live publisher again. `found` is its stream's placement, if there is one.
    ///
    /// The publisher may end concurrently, and that must not be undone. So the claim store is checked both before and
    /// after. Any later end makes its own announcement.
    pub(super) async fn restore(&self, held: &LiveClaim, found: Option<Placement>) -> StoreResult<()> {
        if !self.is_live(held).await? {
            return Ok(());
        }
        self.ports.count_claims("restored", 1);
        // A placement with a later epoch belongs to a publisher from degraded mode that lost the conflict.
        if let Some(Placement { epoch, .. }) = found
            && epoch > held.epoch
        {
            let reconnect_ms = self.ports.store().reconnect_ms();
            self.ports.stream_ended(&held.stream, epoch, held.owner, EndReason::Reconciled, reconnect_ms).await;
        }
        let moved = false;
        self.ports.stream_live(held, moved).await;
        let known = Known { session: held.session(), owner: held.owner, credential: Some(held.credential.clone()) };
        self.ports.open_session(known).await;
        // A publisher that failed over meanwhile keeps its session under a higher epoch.
        let current = self.ports.store().of_stream(&held.stream).await?.and_then(|present| present.live);
        if current.is_none_or(|current| current.session != held.session) {
            let LiveClaim { stream, session, epoch, owner, .. } = held.clone();
            let end = StreamEnd { stream, session, epoch, owner };
            self.claims.announce_stream_end(&end, EndReason::Reconciled).await;
        }
        Ok(())
    }

    async fn is_live(&self, held: &LiveClaim) -> StoreResult<bool> {
        let present = self.ports.store().of_stream(&held.stream).await?;
        Ok(present.and_then(|present| present.live).is_some_and(|now| now.epoch == held.epoch))
    }

    /// Samples publishers' byte counts, so that a takeover can detect a silent one at once.
    async fn watch(&self, instance: Instance<'_>, live: &[LiveClaim], clients: &[Client]) -> Result<(), Failure> {
        let publishing: HashSet<&str> = live.iter().map(|held| held.from.client.as_str()).collect();
        let publishers: Vec<&Client> =
            clients.iter().filter(|client| publishing.contains(client.id.as_str())).collect();
        if publishers.is_empty() {
            return Ok(());
        }
        let before = self.ports.watches(instance.node, instance.service).await?;
        let now_ms = self.ports.unix_ms();
        let watch = |client: &&Client| {
            let id = ClientId::parse(&client.id).ok()?;
            let (_, watch) = classify_holder(before.get(&id).copied(), client.recv_bytes, now_ms);
            Some((id, watch))
        };
        let watches: HashMap<ClientId, _> = publishers.iter().filter_map(watch).collect();
        Ok(self.ports.replace_watches(instance.node, instance.service, watches).await?)
    }
}

/// How long this process must see a publisher without a claim before kicking it. An edge that admitted it submits its
/// journal within a second of a control-api's recovery.
const UNCLAIMED_TIMEOUT_MS: u64 = 15_000;
/// An entry expires if it is not seen for this long. The control-apis take turns to reconcile.
const UNCLAIMED_TTL_MS: u64 = 120_000;

/// The publishers that have no claim.
#[derive(Debug, Default)]
struct Unclaimed(Mutex<HashMap<(ServiceId, ClientId), Seen>>);

/// When a publisher was first and last seen without a claim.
#[derive(Debug)]
struct Seen {
    first_ms: u64,
    last_ms: u64,
}

impl Unclaimed {
    fn has_any_of(&self, service: &ServiceId) -> bool {
        self.0.lock().keys().any(|(instance, _)| instance == service)
    }

    /// Records an instance's currently unclaimed publishers, and returns those that have timed out.
    fn observe(&self, service: &ServiceId, now: Vec<ClientId>, now_ms: u64) -> Vec<ClientId> {
        let mut all = self.0.lock();
        let present: HashSet<&ClientId> = now.iter().collect();
        all.retain(|(instance, client), seen| {
            let is_recent = now_ms.saturating_sub(seen.last_ms) < UNCLAIMED_TTL_MS;
            is_recent && (instance != service || present.contains(client))
        });
        let has_timed_out = |client: &ClientId| {
            let key = (service.clone(), client.clone());
            let seen = all.entry(key).or_insert(Seen { first_ms: now_ms, last_ms: now_ms });
            seen.last_ms = now_ms;
            now_ms.saturating_sub(seen.first_ms) >= UNCLAIMED_TIMEOUT_MS
        };
        now.into_iter().filter(has_timed_out).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_publisher_is_kicked_only_after_staying_unclaimed() {
        let instance = ServiceId::parse("s1").unwrap();
        let other = ServiceId::parse("s2").unwrap();
        let id = |text: &str| ClientId::parse(text).unwrap();
        let all = Unclaimed::default();
        let observe = |at: u64, ids: &[&str]| all.observe(&instance, ids.iter().map(|text| id(text)).collect(), at);
        assert!(observe(0, &["a", "b"]).is_empty());
        assert!(observe(5_000, &["a"]).is_empty(), "b has a claim by now, or is gone");
        assert!(observe(14_999, &["a", "b"]).is_empty());
        assert_eq!(observe(15_000, &["a", "b"]), [id("a")]);
        assert!(all.has_any_of(&instance) && !all.has_any_of(&other));
        assert_eq!(observe(29_999, &["b"]), [id("b")]);
        assert!(all.observe(&other, Vec::new(), 30_000).is_empty());
        assert_eq!(all.0.lock().len(), 1, "another run's list says nothing of this one");
        all.observe(&other, Vec::new(), 29_999 + UNCLAIMED_TTL_MS);
        assert!(all.0.lock().is_empty());
    }
}
