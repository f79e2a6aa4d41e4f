//! Gathers the input for [`cluster::scaling`], which computes how many edges each region needs, and exports the result
//! as metrics. Also estimates whether a stream's expected audience fits.

use crate::{
    domain::calendar::DEFAULT_MINUTES,
    error::ApiError,
    ports::Ports,
    store::{
        cache::{entries, unix},
        pg::{scaling::events, streams::StreamRow},
    },
};
use cluster::scaling::{Crowd, Event, Plan, Settings, arrivals};
use kit::{clock, kv::Cmd};
use proto::{
    StreamId,
    api::{Capacity, CapacityVerdict},
    fleet::{EdgeInfo, EdgeLoad, EdgeState, FLEET_ALIVE_MS},
    keys,
};
use std::collections::{BTreeMap, HashMap};

/// The region of edges without `EDGE_REGION`.
const DEFAULT_REGION: &str = "default";

struct Fleet {
    plan: Plan,
    /// Including those that drain, whose viewers will move to the others.
    edges: Vec<EdgeInfo>,
}

fn region_of(edge: &EdgeInfo) -> &str {
    edge.region.as_deref().unwrap_or(DEFAULT_REGION)
}

impl Fleet {
    async fn read(ports: &Ports) -> Result<Self, ApiError> {
        let mut edges: Vec<EdgeInfo> = entries(&ports.kv, keys::EDGES).await?;
        edges.retain(|edge| clock::unix_ms().saturating_sub(edge.seen_at_ms) <= FLEET_ALIVE_MS);
        Ok(Self { plan: ports.kv.json(keys::SCALING).await?.unwrap_or_default(), edges })
    }

    fn update(&mut self, arrivals: u64, settings: &Settings) {
        let mut loads = BTreeMap::<String, Vec<EdgeLoad>>::new();
        for edge in &self.edges {
            loads.entry(region_of(edge).to_owned()).or_default().push(edge.load);
        }
        self.plan.update(&loads, arrivals, clock::unix(), settings);
    }

    fn ready(&self, region: &str) -> u64 {
        self.edges.iter().filter(|edge| region_of(edge) == region && edge.state == EdgeState::Ready).count() as u64
    }
}

fn watching(ports: &Ports, stream: &StreamId) -> u64 {
    ports.sessions.viewers(&[stream]).iter().sum()
}

/// Updates the scaling plan in Redis, and its metrics. While a store is unavailable, the metrics keep their values.
///
/// Every control-api runs it, because each sees a different share of the pages that wait for a stream to start.
pub async fn update(ports: &Ports, settings: &Settings) -> Result<(), ApiError> {
    let now = clock::unix();
    let mut crowds = HashMap::<StreamId, Crowd>::new();
    for scheduled in
        events(&ports.pg, now.saturating_sub(Event::DELAY_SECONDS_MAX)..now + settings.lead_seconds).await?
    {
        crowds.entry(scheduled.id).or_default().expected = scheduled.event.expected_at(now, settings);
    }
    // The load balancer spreads the polls over all control-apis.
    let controls = ports.sessions.size().peers as u64 + 1;
    for (stream, pages) in ports.cache.snapshots.all_waiting() {
        crowds.entry(stream).or_default().waiting = pages * controls;
    }
    let crowds: Vec<_> =
        crowds.iter().map(|(stream, crowd)| Crowd { watching: watching(ports, stream), ..*crowd }).collect();
    let arriving = arrivals(&crowds, settings);
    let mut fleet = Fleet::read(ports).await?;
    fleet.update(arriving, settings);
    let metrics = &ports.metrics.media;
    let gauge = |count: u64| i64::try_from(count).unwrap_or(i64::MAX);
    metrics.viewers_expected.set(gauge(arriving));
    metrics.edges_wanted.reset();
    metrics.edges_ready.reset();
    for (name, region) in &fleet.plan.0 {
        metrics.edges_wanted.with_label_values(&[name]).set(gauge(region.wanted));
        metrics.edges_ready.with_label_values(&[name]).set(gauge(fleet.ready(name)));
    }
    let plan = serde_json::to_vec(&fleet.plan).map_err(ApiError::internal)?;
    ports.kv.one(Cmd::set(keys::SCALING, plan, None)).await?;
    Ok(())
}

pub async fn capacity(ports: &Ports, settings: &Settings, row: &StreamRow) -> Result<Capacity, ApiError> {
    let stream = &row.details;
    let start = stream.starts_at.map_or(0, unix).max(clock::unix());
    let end = start + u64::from(stream.duration_minutes.unwrap_or(DEFAULT_MINUTES)) * 60;
    let others = events(&ports.pg, start..end).await?.into_iter().filter(|other| other.id != stream.id);
    let arriving: u64 = others.map(|other| other.event.expected.saturating_sub(watching(ports, &other.id))).sum();
    let mut fleet = Fleet::read(ports).await?;
    fleet.update(0, settings);
    let present: u64 = fleet.edges.iter().map(|edge| edge.load.viewers).sum();
    let taken = arriving + present.saturating_sub(watching(ports, &stream.id));
    let room = |edges_min: u64| {
        let regions =
            fleet.plan.0.iter().map(|(name, region)| region.capacity(fleet.ready(name).max(edges_min), settings));
        regions.fold(0, u64::saturating_add).saturating_sub(taken)
    };
    let viewers_now = room(0);
    let viewers_scaled = room(settings.edges_max);
    let viewer_limit = row.facts().limits.viewers();
    let verdict = stream.expected_viewers.map(|expected| match u64::from(expected) {
        expected if viewer_limit.is_some_and(|limit| expected > limit) => CapacityVerdict::OverLimit,
        expected if expected <= viewers_now => CapacityVerdict::Fits,
        expected if expected <= viewers_scaled => CapacityVerdict::NeedsEdges,
        _ => CapacityVerdict::TooLarge,
    });
    let measured = !fleet.plan.0.is_empty() && fleet.plan.0.values().all(|region| region.is_measured());
    Ok(Capacity { verdict, viewers_now, viewers_scaled, viewer_limit, measured })
}
