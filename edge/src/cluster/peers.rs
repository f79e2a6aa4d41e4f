//! Finds the other edges in Redis, probes whether they are reachable, and sends requests to them.
//!
//! One loop reads the list of edges, and another probes a few of them. A request carries a short-lived ticket for its
//! path, which is sealed with the cluster secret.

mod detour;

pub(crate) use detour::Route;

use crate::{
    cluster::{control::Control, replica::Replica, srs},
    config::Region,
};
use data_encoding::BASE64URL_NOPAD;
use futures_util::future::join_all;
use kit::{
    kv::{Cmd, Kv, KvError},
    loss::LossyLinks,
};
use parking_lot::RwLock;
use proto::{
    EdgeId, StreamId,
    api::{TranscodingCapacity, TranscodingJob},
    fleet::{EdgeInfo, EdgeState, FLEET_ALIVE_MS, Placement},
    keys,
    secret::{Keyring, Purpose},
};
use reqwest::RequestBuilder;
use std::{
    collections::BTreeMap,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::{Duration, Instant},
};
use tokio::time::{sleep, timeout};
use tokio_util::sync::CancellationToken;

/// The response header with the id of the edge.
pub(crate) const EDGE_HEADER: &str = "x-keystone-edge";
const REFRESH_INTERVAL: Duration = Duration::from_secs(1);
/// An edge probes this many others, and those that have failed it. Every edge is thus probed by as many, however large the cluster.
const NEIGHBOURS: usize = 6;
/// A peer is kept this long after Redis last listed it, which gives it time to register with an empty Redis.
const UNLISTED_TIMEOUT: Duration = Duration::from_secs(5);
/// The time between probes, which is also their timeout.
const PROBE_INTERVAL: Duration = Duration::from_secs(2);
const DETOUR_PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// A peer is unreachable after this many probes in a row have failed.
const UNREACHABLE_PROBES: u32 = 5;
/// So many probes in a row must find a peer that reaches what this edge has lost. By then the peer would have noticed a shared outage.
const CUT_OFF_PROBES: u32 = 2;
const TICKET_SECONDS: u64 = 60;

#[derive(Debug, Clone)]
pub(crate) struct Peer {
    pub(crate) id: EdgeId,
    pub(crate) url: String,
    pub(crate) region: Option<String>,
    pub(crate) region_port: Option<u16>,
    pub(crate) draining: bool,
    pub(crate) transcoding: Option<TranscodingCapacity>,
    pub(crate) transcoding_jobs: Arc<[TranscodingJob]>,
    listed_at: Instant,
    failed_probes: u32,
    /// It responded to the latest probe through control-api.
    has_detour: bool,
    /// Consecutive probes that found it connected to Redis or control-api while this edge was not.
    connected_probes: u32,
}

impl Peer {
    fn new(info: EdgeInfo, listed_at: Instant) -> Self {
        Self {
            id: info.id,
            url: info.url,
            region: info.region,
            region_port: info.region_port,
            draining: info.state == EdgeState::Draining,
            transcoding: info.transcoding,
            transcoding_jobs: info.transcoding_jobs.into(),
            listed_at,
            failed_probes: 0,
            has_detour: false,
            connected_probes: 0,
        }
    }

    /// Its name in [`LossyLinks`].
    pub(crate) fn link_name(&self) -> String {
        format!("the edge at {}", self.url)
    }

    pub(crate) const fn is_unreachable(&self) -> bool {
        self.failed_probes >= UNREACHABLE_PROBES
    }

    /// Whether [`Peers::send`] can reach it.
    pub(crate) const fn has_route(&self) -> bool {
        !self.is_unreachable() || self.has_detour
    }

    /// It has failed to respond, and no probe has reached it by any route since.
    pub(crate) const fn is_silent(&self) -> bool {
        self.failed_probes > 0 && !self.has_detour
    }

    pub(crate) const fn is_ready(&self) -> bool {
        !self.draining && !self.is_unreachable()
    }
}

#[derive(Debug)]
pub(crate) struct Peers {
    edge: EdgeId,
    /// This edge's region, with the address that its listener has actually bound.
    pub(crate) region: Option<Region>,
    kv: Kv,
    replica: Replica,
    control: Control,
    /// As of the latest round of probes.
    is_control_lost: AtomicBool,
    /// The links that lose packets: to other edges, and also to nodes, control-apis and Redis.
    pub(crate) lossy: LossyLinks,
    http: reqwest::Client,
    known: RwLock<BTreeMap<EdgeId, Peer>>,
}

impl Peers {
    pub(crate) fn new(
        edge: EdgeId,
        region: Option<Region>,
        kv: Kv,
        replica: Replica,
        control: Control,
    ) -> reqwest::Result<Self> {
        Ok(Self {
            edge,
            region,
            kv,
            replica,
            control,
            is_control_lost: AtomicBool::default(),
            lossy: LossyLinks::default(),
            http: srs::http_client()?,
            known: RwLock::default(),
        })
    }

    pub(crate) fn filter(&self, wanted: impl Fn(&Peer) -> bool) -> Vec<Peer> {
        self.known.read().values().filter(|peer| wanted(peer)).cloned().collect()
    }

    pub(crate) fn count(&self) -> usize {
        self.known.read().len()
    }

    pub(crate) fn by_id(&self, edge: &EdgeId) -> Option<Peer> {
        self.known.read().get(edge).cloned()
    }

    pub(crate) fn is_far(&self, peer: &Peer) -> bool {
        match (&self.region, &peer.region) {
            (Some(own), Some(other)) => own.name != *other,
            _ => false,
        }
    }

    /// The relays of a stream in a region, best first. In this edge's region, only those that come before itself.
    pub(crate) fn relays(&self, region: &str, stream: &StreamId) -> Vec<Peer> {
        let known = self.known.read();
        let is_fit = |peer: &&Peer| peer.region.as_deref() == Some(region) && !peer.draining && peer.failed_probes == 0;
        let others = known.values().filter(is_fit).map(|peer| &peer.id);
        let own = match &self.region {
            Some(own) if own.name == region => Some(&self.edge),
            _ => None,
        };
        let relays = placement::relays(stream, others.chain(own));
        // This edge is not among the known peers, so the list ends at it.
        relays.into_iter().map_while(|edge| known.get(edge).cloned()).collect()
    }

    /// Records that a peer has not responded. Until it does, it is probed and is not used as a relay.
    pub(crate) fn suspect(&self, edge: &EdgeId) {
        if let Some(peer) = self.known.write().get_mut(edge) {
            peer.failed_probes = peer.failed_probes.max(1);
        }
    }

    /// The peers to probe: the next [`NEIGHBOURS`] after this edge by id, those of its region first, and any other
    /// that has failed to respond or reaches a dependency that this edge has lost.
    pub(crate) fn probed(&self) -> Vec<Peer> {
        let mut peers = self.filter(|_| true);
        peers.sort_by_key(|peer| (self.is_far(peer), peer.id < self.edge));
        let others = peers.split_off(NEIGHBOURS.min(peers.len()));
        let suspects = others.into_iter().filter(|peer| peer.failed_probes > 0 || peer.connected_probes > 0);
        peers.into_iter().chain(suspects).collect()
    }

    /// Whether a placement names another edge, and that is reachable.
    pub(crate) fn reaches_publisher(&self, at: &Placement) -> bool {
        let Some(edge) = &at.edge else { return false };
        self.known.read().get(edge).is_some_and(Peer::has_route)
    }

    pub(crate) fn is_control_lost(&self) -> bool {
        self.is_control_lost.load(Ordering::Relaxed)
    }

    /// The dependency that this edge cannot reach, as `/readyz` names it.
    fn lost_dependency(&self) -> Option<&'static str> {
        if !self.kv.connected() {
            Some("redis")
        } else if self.is_control_lost() {
            Some("control-api")
        } else {
            None
        }
    }

    /// Whether this edge has lost Redis or control-api while another one has not, and so serves new clients and the nodes' hooks worse.
    pub(crate) fn is_cut_off(&self) -> bool {
        let is_better = |peer: &Peer| !peer.draining && peer.connected_probes >= CUT_OFF_PROBES;
        self.lost_dependency().is_some() && self.known.read().values().any(is_better)
    }

    /// A request with a ticket for its path.
    pub(crate) fn get(&self, peer: &Peer, path: &str) -> RequestBuilder {
        self.authorize(self.get_public(peer, path), path)
    }

    pub(crate) fn post(&self, peer: &Peer, path: &str) -> RequestBuilder {
        self.authorize(self.http.post(format!("{}{path}", peer.url)), path)
    }

    fn authorize(&self, request: RequestBuilder, path: &str) -> RequestBuilder {
        // Without the cluster secret, the peer refuses the request.
        request.bearer_auth(self.ticket(path).unwrap_or_default())
    }

    fn ticket(&self, path: &str) -> Option<String> {
        seal(&self.replica.secrets()?.keyring, path, kit::clock::unix())
    }

    fn get_public(&self, peer: &Peer, path: &str) -> RequestBuilder {
        self.http.get(format!("{}{path}", peer.url))
    }

    /// Whether another edge made this ticket for this path.
    pub(crate) fn accepts(&self, ticket: &str, path: &str) -> bool {
        let Some(secrets) = self.replica.secrets() else { return false };
        is_valid(ticket, &secrets.keyring, path, kit::clock::unix())
    }

    /// Reads the list of edges. During an outage of Redis the last one stays.
    pub(crate) async fn refresh(&self) {
        let listed = if self.replica.events_healthy() { self.read().await.ok() } else { None };
        let mut known = self.known.write();
        let listed_at = Instant::now();
        let Some(listed) = listed else {
            for peer in known.values_mut() {
                peer.listed_at = listed_at;
            }
            return;
        };
        for info in listed {
            let mut peer = Peer::new(info, listed_at);
            if let Some(previous) = known.get(&peer.id) {
                peer.failed_probes = previous.failed_probes;
                peer.has_detour = previous.has_detour;
                peer.connected_probes = previous.connected_probes;
            }
            known.insert(peer.id.clone(), peer);
        }
        // A draining edge that is missing has signed off.
        known.retain(|_, peer| {
            peer.listed_at == listed_at || (!peer.draining && peer.listed_at.elapsed() < UNLISTED_TIMEOUT)
        });
    }

    async fn read(&self) -> Result<Vec<EdgeInfo>, KvError> {
        let entries = self.kv.one(Cmd::hgetall(keys::EDGES)).await?.map()?;
        let oldest = kit::clock::unix_ms().saturating_sub(FLEET_ALIVE_MS);
        let edges = entries.values().filter_map(|json| serde_json::from_slice::<EdgeInfo>(json).ok());
        Ok(edges.filter(|edge| edge.seen_at_ms >= oldest && edge.id != self.edge).collect())
    }

    pub(crate) async fn run(self: Arc<Self>, stop: CancellationToken) {
        let refresh = async {
            loop {
                sleep(REFRESH_INTERVAL).await;
                self.refresh().await;
            }
        };
        let probe = async {
            loop {
                let round = async {
                    self.is_control_lost.store(self.control.is_unreachable().await, Ordering::Relaxed);
                    join_all(self.probed().iter().map(|peer| self.probe(peer))).await
                };
                tokio::join!(sleep(PROBE_INTERVAL), round);
            }
        };
        tokio::select! {
            () = refresh => {}
            () = probe => {}
            () = stop.cancelled() => {}
        }
    }

    async fn probe(&self, peer: &Peer) {
        let lost = self.lost_dependency();
        let path = format!("/readyz?only=edge,{}", lost.unwrap_or("redis"));
        let detour = async {
            if peer.failed_probes == 0 {
                return false;
            }
            let response = timeout(DETOUR_PROBE_TIMEOUT, self.detour(peer, "/healthz", None)).await;
            matches!(response, Ok(Some(_)))
        };
        let (response, has_detour) = tokio::join!(self.get_public(peer, &path).timeout(PROBE_INTERVAL).send(), detour);
        let status = response.ok().filter(|response| is_from(response, peer)).map(|response| response.status());
        let is_better = lost.is_some() && status.is_some_and(|status| status.is_success());
        let mut known = self.known.write();
        let Some(peer) = known.get_mut(&peer.id) else { return };
        peer.has_detour = has_detour;
        peer.connected_probes = if is_better { peer.connected_probes.saturating_add(1) } else { 0 };
        peer.failed_probes = if status.is_some() { 0 } else { peer.failed_probes.saturating_add(1) };
        if peer.failed_probes == UNREACHABLE_PROBES {
            tracing::warn!(peer = %peer.id, url = peer.url, "cannot reach another edge; if it is running, check its EDGE_ADVERTISE_URL and the firewall");
        }
    }
}

/// A restarted edge has a new id at the URL of its predecessor.
pub(crate) fn is_from(response: &reqwest::Response, peer: &Peer) -> bool {
    response.headers().get(EDGE_HEADER).is_some_and(|id| id == peer.id.as_str())
}

fn seal(keyring: &Keyring, path: &str, now: u64) -> Option<String> {
    let expiry = now.saturating_add(TICKET_SECONDS);
    let plain = [&expiry.to_be_bytes(), path.as_bytes()].concat();
    let sealed = keyring.current.seal(Purpose::Peer, kit::random::bytes(), plain)?;
    Some(BASE64URL_NOPAD.encode(&sealed))
}

fn is_valid(ticket: &str, keyring: &Keyring, path: &str, now: u64) -> bool {
    let Ok(sealed) = BASE64URL_NOPAD.decode(ticket.as_bytes()) else { return false };
    let Some(plain) = keyring.open(Purpose::Peer, &sealed) else { return false };
    let Some((expiry, scope)) = plain.split_first_chunk() else { return false };
    now <= u64::from_be_bytes(*expiry) && scope == path.as_bytes()
}

#[cfg(test)]
mod tests {
    use super::*;
    use proto::secret::ClusterSecret;

    #[test]
    fn ticket_is_valid_for_one_cluster_path_and_minute() {
        let [ours, theirs] =
            ["a", "b"].map(|text| Keyring { current: ClusterSecret::from_setting(text), previous: None });
        let ticket = seal(&ours, "/cam", 1_000).unwrap();
        assert!(is_valid(&ticket, &ours, "/cam", 1_060));
        assert!(!is_valid(&ticket, &ours, "/cam", 1_061));
        assert!(!is_valid(&ticket, &ours, "/cam2", 1_000));
        assert!(!is_valid(&ticket, &theirs, "/cam", 1_000));
        assert!(!is_valid("", &ours, "/cam", 1_000));
    }
}
