//! How many edges each region needs (docs/scaling.md). Load is measured in edges: at 1, one edge turns new viewers away.

use proto::fleet::EdgeLoad;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;

/// Edges are added above this utilization, and removed only if the remaining ones stay below [`UTILIZATION_DOWN`].
const UTILIZATION_UP: f64 = 0.9;
const UTILIZATION_DOWN: f64 = 0.85;
/// Demand must have been lower for this long before edges are removed.
const HOLD_MINUTES: u64 = 5;
/// With less than this, an edge's load says little about the cost of a viewer.
const SAMPLE_VIEWERS_MIN: u64 = 50;
const SAMPLE_PERCENT_MIN: u32 = 5;
const SAMPLE_VIEWERS_PER_PUBLISHER_MIN: u64 = 10;
/// The weight of one measurement.
const LEARNING_RATE: f64 = 0.1;
/// A region that has had no edge for this long is forgotten.
const REGION_TIMEOUT_MINUTES: u64 = 60;

#[derive(Debug, Clone, Copy)]
pub struct Settings {
    pub edges_max: u64,
    pub lead_seconds: u64,
    pub viewers_per_edge: u64,
    pub waiting_max: u64,
}

impl Default for Settings {
    fn default() -> Self {
        Self { edges_max: 20, lead_seconds: 300, viewers_per_edge: 1_000, waiting_max: 5_000 }
    }
}

/// A scheduled stream with an expected audience. Times are Unix seconds.
#[derive(Debug, Clone, Copy)]
pub struct Event {
    pub expected: u64,
    pub starts_at: u64,
    pub live_since: Option<u64>,
}

impl Event {
    /// How long edges wait for an event that is late.
    pub const DELAY_SECONDS_MAX: u64 = 3_600;
    /// How long its audience takes to arrive. Afterwards, only those who came count.
    pub const ARRIVAL_SECONDS: u64 = 900;

    pub fn expected_at(&self, now: u64, settings: &Settings) -> u64 {
        let from = self.starts_at.saturating_sub(settings.lead_seconds);
        let until = match self.live_since {
            Some(since) => since.max(self.starts_at).saturating_add(Self::ARRIVAL_SECONDS),
            None => self.starts_at.saturating_add(Self::DELAY_SECONDS_MAX),
        };
        if (from..until).contains(&now) { self.expected } else { 0 }
    }
}

/// One stream's audience.
#[derive(Debug, Clone, Copy, Default)]
pub struct Crowd {
    pub watching: u64,
    pub waiting: u64,
    pub expected: u64,
}

/// The viewers who are still to come: the expected and the waiting ones. Anybody can open a page, so waiting viewers
/// beyond the expected count only up to a cap.
pub fn arrivals(crowds: &[Crowd], settings: &Settings) -> u64 {
    let expected: u64 = crowds.iter().map(|crowd| crowd.expected.saturating_sub(crowd.watching)).sum();
    let unexpected: u64 =
        crowds.iter().map(|crowd| crowd.waiting.saturating_sub(crowd.expected.max(crowd.watching))).sum();
    expected.saturating_add(unexpected.min(settings.waiting_max))
}

/// The load of one viewer.
#[derive(Debug, Clone, Copy, Serialize, Deserialize)]
struct Cost {
    hls: f64,
    /// WebRTC, and the other transports with a connection.
    connected: f64,
    /// The share of viewers who use HLS.
    hls_share: f64,
}

fn hls_share(edge: &EdgeLoad) -> f64 {
    (edge.hls_viewers.unwrap_or(0) as f64 / edge.viewers.max(1) as f64).min(1.0)
}

fn utilization(edge: &EdgeLoad) -> f64 {
    f64::from(edge.utilization_percent) / 100.0
}

impl Cost {
    fn with_share(&self, hls_share: f64) -> f64 {
        self.hls * hls_share + self.connected * (1.0 - hls_share)
    }
}

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Region {
    pub wanted: u64,
    cost: Option<Cost>,
    /// The most edges that were worth keeping in each recent minute.
    recent: BTreeMap<u64, u64>,
    seen_minute: u64,
}

#[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "the cast saturates")]
fn whole(amount: f64) -> u64 {
    amount as u64
}

impl Region {
    pub const fn is_measured(&self) -> bool {
        self.cost.is_some()
    }

    /// How many viewers so many edges carry.
    pub fn capacity(&self, edges: u64, settings: &Settings) -> u64 {
        whole((edges as f64 * UTILIZATION_UP / self.viewer_cost(settings)).round())
    }

    fn viewer_cost(&self, settings: &Settings) -> f64 {
        self.cost.map_or(1.0 / settings.viewers_per_edge as f64, |cost| cost.with_share(cost.hls_share))
    }

    /// Corrects each transport's cost by its share of the edge's viewers.
    fn learn(&mut self, edge: &EdgeLoad) {
        let viewers_min = SAMPLE_VIEWERS_MIN.max(edge.publishers.saturating_mul(SAMPLE_VIEWERS_PER_PUBLISHER_MIN));
        if edge.viewers < viewers_min || edge.utilization_percent < SAMPLE_PERCENT_MIN {
            return;
        }
        let measured = utilization(edge) / edge.viewers as f64;
        let share = hls_share(edge);
        let cost = self.cost.get_or_insert(Cost { hls: measured, connected: measured, hls_share: share });
        let error = measured / cost.with_share(share);
        cost.hls *= error.powf(LEARNING_RATE * share);
        cost.connected *= error.powf(LEARNING_RATE * (1.0 - share));
        cost.hls_share += (share - cost.hls_share) * LEARNING_RATE;
    }

    fn update(&mut self, edges: &[EdgeLoad], arrivals: f64, minute: u64, settings: &Settings) {
        edges.iter().for_each(|edge| self.learn(edge));
        let each = self.viewer_cost(settings);
        let measured: f64 = edges.iter().map(utilization).sum();
        // An edge without load limits reports no utilization.
        let counted: f64 = edges.iter().map(|edge| edge.viewers as f64 * each).sum();
        let load = measured.max(counted) + arrivals * each;
        let peak = self.recent.entry(minute).or_default();
        *peak = whole((load / UTILIZATION_DOWN).ceil()).max(*peak);
        self.recent.retain(|at, _| at.abs_diff(minute) <= HOLD_MINUTES);
        let kept = self.wanted.min(self.recent.values().copied().max().unwrap_or(0));
        self.wanted = whole((load / UTILIZATION_UP).ceil()).max(kept).min(settings.edges_max).max(1);
    }
}

/// The regions by name.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub struct Plan(pub BTreeMap<String, Region>);

impl Plan {
    /// Arrivals are spread over the regions like the present viewers, and evenly while there are few. `now` is in Unix seconds.
    pub fn update(&mut self, edges: &BTreeMap<String, Vec<EdgeLoad>>, arrivals: u64, now: u64, settings: &Settings) {
        let minute = now / 60;
        for name in edges.keys() {
            self.0.entry(name.clone()).or_default().seen_minute = minute;
        }
        self.0.retain(|_, region| minute.saturating_sub(region.seen_minute) < REGION_TIMEOUT_MINUTES);
        let weight =
            |edges: &[EdgeLoad]| edges.iter().map(|edge| edge.viewers as f64).sum::<f64>() + SAMPLE_VIEWERS_MIN as f64;
        let total: f64 = edges.values().map(|edges| weight(edges)).sum();
        for (name, region) in &mut self.0 {
            // A region that has lost its edges keeps its demand.
            if let Some(edges) = edges.get(name) {
                region.update(edges, arrivals as f64 * weight(edges) / total, minute, settings);
            }
        }
    }
}

#[cfg(test)]
mod tests;
