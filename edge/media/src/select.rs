//! Chooses a WebRTC viewer's rendition from the feedback of its connection.
//!
//! A viewer starts at the top. It steps down when packets queue up or many are lost, to what still arrived. It steps up after its link has carried
//! padding at the higher rate. Below the smallest rendition, a [`Throttle`] takes over.

mod estimator;
mod throttle;

pub use estimator::Estimator;
pub use throttle::Throttle;

use proto::api::Rendition;
use std::time::Duration;

/// A queue above this that keeps growing is congestion. A large keyframe causes one too, but it drains.
const QUEUE_MAX: Duration = Duration::from_millis(150);
/// Retransmission repairs less loss than this, and radio links have it at any bitrate.
const LOSS_PERCENT_MAX: u64 = 15;
const LOST_PACKETS_MIN: u64 = 3;
/// How many consecutive reports must show congestion.
const CONGESTED_REPORTS: u32 = 2;
/// After congestion, a rendition may take this share of what arrived.
const USABLE_PERCENT: u64 = 85;
/// If less than this share arrives, video pauses until the switch, so that the queue drains and audio gets through.
const PAUSE_BELOW_PERCENT: u64 = 60;
/// A probe grows by this much with each report, so that it overshoots the link only a little.
const PROBE_GROWTH_PERCENT: u64 = 115;
/// It succeeds when this share of the next rendition's rate has held for so many reports.
const PROBE_PERCENT: u64 = 125;
const PROBE_REPORTS: u32 = 3;
const PROBE_QUEUE_MAX: Duration = Duration::from_millis(40);
/// Bytes per second that a probe starts with at least.
const PROBE_RATE_MIN: u64 = 25_000;
/// Padding stops when feedback stays away for this long.
const PROBE_TIMEOUT: Duration = Duration::from_millis(700);
/// The queue of a failed probe has drained by then, and is not taken for congestion.
const DRAIN_DURATION: Duration = Duration::from_millis(600);
/// The wait after a failed probe doubles between these. The upper limit bounds the time to recover.
const PROBE_INTERVAL_MIN: Duration = Duration::from_secs(3);
const PROBE_INTERVAL_MAX: Duration = Duration::from_secs(5);
/// A step up has failed if congestion follows within this time. The wait for the next one then doubles between the penalties.
const TRIAL_DURATION: Duration = Duration::from_secs(8);
const PENALTY_MIN: Duration = Duration::from_secs(15);
const PENALTY_MAX: Duration = Duration::from_secs(300);

/// A rendition that has video now. Lists of these are ordered from the largest to the smallest.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Choice {
    pub name: Rendition,
    /// It is the publisher's main video itself, and not a converted copy or another rendition.
    pub original: bool,
    /// Bytes per second.
    pub rate: u64,
}

/// How the packets of one interval arrived.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Report {
    pub received: u64,
    pub lost: u64,
    /// `None` for a receiver without transport-wide feedback.
    pub timing: Option<Timing>,
}

impl Report {
    pub const fn is_lossy(&self) -> bool {
        self.loses(LOSS_PERCENT_MAX)
    }

    const fn loses(&self, percent: u64) -> bool {
        self.lost >= LOST_PACKETS_MIN && self.lost * 100 > (self.received + self.lost) * percent
    }

    /// The bytes per second that arrived while `rate` was sent.
    fn arrived(&self, rate: u64) -> u64 {
        self.timing.map_or(rate * self.received / (self.received + self.lost).max(1), |timing| timing.rate)
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Timing {
    /// Bytes per second that arrived.
    pub rate: u64,
    /// The least time that a packet spent in queues.
    pub queue: Duration,
}

/// A step down.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Congestion {
    pub pause: bool,
}

/// Tests with padding whether the link carries the next larger rendition.
#[derive(Debug, Clone, Copy)]
struct Probe {
    rendition: Rendition,
    rate: u64,
    goal: u64,
    /// The reports since the rate reached the goal.
    held: u32,
    until: Duration,
    queue_max: Duration,
}

#[derive(Debug)]
pub struct Controller {
    /// The largest rendition that the viewer gets.
    ceiling: Rendition,
    pinned: bool,
    congested_reports: u32,
    queue: Option<Duration>,
    probe: Option<Probe>,
    probe_at: Duration,
    probe_interval: Duration,
    drained_at: Duration,
    raised_at: Option<Duration>,
    penalty: Duration,
}

impl Controller {
    /// A `pinned` viewer gets that rendition, or the next smaller one, whatever its link carries.
    pub fn new(pinned: Option<Rendition>) -> Self {
        Self {
            ceiling: pinned.unwrap_or(Rendition::Source),
            pinned: pinned.is_some(),
            congested_reports: 0,
            queue: None,
            probe: None,
            probe_at: Duration::ZERO,
            probe_interval: PROBE_INTERVAL_MIN,
            drained_at: Duration::ZERO,
            raised_at: None,
            penalty: PENALTY_MIN,
        }
    }

    pub const fn adapts(&self, choices: &[Choice]) -> bool {
        !self.pinned && choices.len() > 1
    }

    pub fn target(&self, choices: &[Choice]) -> Option<Choice> {
        choices.iter().find(|choice| choice.name >= self.ceiling).or(choices.last()).copied()
    }

    /// The viewer's rendition, if it cannot step down from it.
    pub fn floor(&self, choices: &[Choice]) -> Option<Choice> {
        self.target(choices).filter(|target| self.pinned || choices.last() == Some(target))
    }

    /// The bytes per second that media and padding together should have now; zero without a probe.
    pub fn probe_rate(&self, now: Duration) -> u64 {
        self.probe.filter(|probe| now < probe.until).map_or(0, |probe| probe.rate)
    }

    pub fn observe(&mut self, now: Duration, report: Report, choices: &[Choice]) -> Option<Congestion> {
        if !self.adapts(choices) {
            return None;
        }
        let current = self.target(choices)?;
        let timing = report.timing;
        let is_lossy = report.is_lossy();
        let queue = timing.map(|timing| timing.queue);
        let previous = std::mem::replace(&mut self.queue, queue);
        let is_growing = queue.zip(previous).is_some_and(|(queue, previous)| queue > QUEUE_MAX && queue > previous);
        if let Some(probe) = self.probe {
            if is_lossy || queue > Some(probe.queue_max) || now >= probe.until {
                self.abandon_probe(now);
            } else {
                self.advance_probe(now, probe);
            }
            return None;
        }
        let is_congested = (is_lossy || is_growing) && now >= self.drained_at;
        self.congested_reports = if is_congested { self.congested_reports + 1 } else { 0 };
        // One report is enough if the link has collapsed, or if it is a receiver report, because those are seconds apart.
        let is_urgent = timing.is_none_or(|timing| timing.rate * 100 < current.rate * PAUSE_BELOW_PERCENT);
        let reports_needed = if is_urgent { 1 } else { CONGESTED_REPORTS };
        if self.congested_reports >= reports_needed {
            return self.step_down(now, current, report.arrived(current.rate), choices);
        }
        let above = choices.iter().rfind(|choice| choice.name < current.name);
        if let Some(next) = above
            && now >= self.probe_at
            && self.congested_reports == 0
        {
            match queue {
                Some(queue) if queue > QUEUE_MAX => {}
                Some(queue) => {
                    let rate = current.rate.max(PROBE_RATE_MIN);
                    let goal = next.rate * PROBE_PERCENT / 100;
                    let probe = Probe {
                        rendition: next.name,
                        rate,
                        goal,
                        held: 0,
                        until: now,
                        queue_max: queue + PROBE_QUEUE_MAX,
                    };
                    self.advance_probe(now, probe);
                }
                // Without transport-wide feedback a probe cannot be judged, so the viewer tries the rendition itself.
                None => {
                    self.ceiling = next.name;
                    self.raised_at = Some(now);
                    self.probe_at = now + TRIAL_DURATION;
                }
            }
        }
        None
    }

    fn abandon_probe(&mut self, now: Duration) {
        self.probe = None;
        self.probe_at = now + self.probe_interval;
        self.drained_at = now + DRAIN_DURATION;
        self.probe_interval = (2 * self.probe_interval).min(PROBE_INTERVAL_MAX);
    }

    /// Raises the probe's rate towards its goal, and steps up once the goal has held.
    fn advance_probe(&mut self, now: Duration, probe: Probe) {
        if probe.held + 1 >= PROBE_REPORTS {
            self.probe = None;
            self.probe_interval = PROBE_INTERVAL_MIN;
            self.ceiling = probe.rendition;
            self.raised_at = Some(now);
        } else {
            let rate = probe.goal.min(probe.rate * PROBE_GROWTH_PERCENT / 100);
            let held = probe.held + u32::from(probe.rate >= probe.goal);
            self.probe = Some(Probe { rate, held, until: now + PROBE_TIMEOUT, ..probe });
        }
    }

    fn step_down(&mut self, now: Duration, current: Choice, arrived: u64, choices: &[Choice]) -> Option<Congestion> {
        let mut wait = PROBE_INTERVAL_MIN;
        match self.raised_at.take().map(|at| now.saturating_sub(at)) {
            Some(held) if held < TRIAL_DURATION => {
                wait = self.penalty;
                self.penalty = (2 * self.penalty).min(PENALTY_MAX);
            }
            Some(held) if held >= PENALTY_MAX => self.penalty = PENALTY_MIN,
            Some(_) | None => {}
        }
        self.probe_at = self.probe_at.max(now + wait);
        let mut below = choices.iter().filter(|choice| choice.name > current.name);
        let next = below.clone().find(|choice| choice.rate * 100 <= arrived * USABLE_PERCENT).or(below.next_back())?;
        self.ceiling = next.name;
        self.congested_reports = 0;
        self.queue = None;
        Some(Congestion { pause: arrived * 100 < current.rate * PAUSE_BELOW_PERCENT })
    }
}
