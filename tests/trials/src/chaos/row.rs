//! One row of the report: a fault, its impact, and the checks that failed. Pure.

use super::tally::{Duplicates, FeedLosses, Losses, percentile};
use crate::expected::Violation;
use std::{collections::BTreeMap, time::Duration};

/// How long a process stays frozen. It exceeds the timeouts of its peers.
pub(super) const FREEZE: Duration = Duration::from_secs(15);
/// The deadline of a node's drain.
pub(super) const DRAIN: Duration = Duration::from_secs(10);

/// A fault to inject.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, clap::ValueEnum)]
pub enum Kind {
    /// `kill -9` of a media node.
    Node,
    /// A media node is frozen for a while: its connections stay open, but it does not respond.
    Freeze,
    /// A media node is restarted.
    Restart,
    /// `kill -9` of the control-api that probes a media node.
    Prober,
    /// Redis is stopped for a while.
    Redis,
    /// PostgreSQL is restarted.
    Postgres,
    /// `kill -9` of an edge.
    Edge,
    /// A control-api is frozen for a while, with its connections open, as in a network partition.
    Partition,
    /// A media node is drained with a deadline.
    Drain,
    /// Every control-api and then every edge is replaced, one after the other.
    Upgrade,
}

impl Kind {
    pub fn title(self) -> &'static str {
        match self {
            Self::Node => "kill -9 a node",
            Self::Freeze => "node frozen",
            Self::Restart => "node restarted",
            Self::Prober => "kill -9 the prober",
            Self::Redis => "Redis stopped",
            Self::Postgres => "PostgreSQL restarted",
            Self::Edge => "kill -9 an edge",
            Self::Partition => "control-api cut off",
            Self::Drain => "drain a node",
            Self::Upgrade => "upgrade",
        }
    }

    pub const fn hits_node(self) -> bool {
        matches!(self, Self::Node | Self::Freeze | Self::Restart | Self::Drain)
    }

    /// How long the fault lasts.
    pub(super) const fn duration(self, redis_outage: Duration) -> Duration {
        match self {
            Self::Redis => redis_outage,
            Self::Partition | Self::Freeze => FREEZE,
            Self::Drain => DRAIN,
            Self::Postgres | Self::Node | Self::Restart | Self::Prober | Self::Edge | Self::Upgrade => Duration::ZERO,
        }
    }

    pub fn limits(self) -> Limits {
        let s = Duration::from_secs;
        // Caddy retries other processes for 3 s, and the POST itself takes well under 1 s.
        let usual = Limits {
            publish: s(3),
            watch: s(3),
            reopened: s(10),
            converged: s(15),
            detect: None,
            video_gap: Some(s(5)),
        };
        match self {
            // Marked down within 3 s (docs/cluster.md). Until then a new stream may try the dead node first.
            Self::Node => Limits { publish: s(5), detect: Some(s(3)), ..usual },
            // A frozen node refuses no connection, so only a timeout detects it.
            Self::Freeze => Limits { publish: s(8), watch: s(5), detect: Some(s(8)), video_gap: Some(s(10)), ..usual },
            Self::Redis | Self::Partition => Limits { publish: s(5), watch: s(5), ..usual },
            // The restart takes 1 to 3 s, and a stream that was never live has no previous placement.
            Self::Postgres => Limits { publish: s(8), ..usual },
            Self::Restart | Self::Prober => usual,
            Self::Edge => Limits { video_gap: None, ..usual },
            Self::Drain => Limits { detect: Some(s(2)), ..usual },
            // Publishers of a stopping edge reconnect within their media timeout, and their viewers wait for that.
            Self::Upgrade => Limits { watch: s(8), video_gap: None, ..usual },
        }
    }
}

/// Targets, measured from the start of the fault unless noted.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Limits {
    /// The longest time in which no new publisher is admitted.
    pub publish: Duration,
    /// The same for new viewers of unaffected streams.
    pub watch: Duration,
    /// Until every disconnected client has a new session. Measured from a drain's deadline, or an upgrade's end.
    pub reopened: Duration,
    /// Until the session tables converge. Measured from an outage's end.
    pub converged: Duration,
    /// Until every running control-api reports the fault.
    pub detect: Option<Duration>,
    /// Longest time without video for an RTMP or SRT viewer. `None` if RTMP and SRT clients may have to reconnect.
    pub video_gap: Option<Duration>,
}

/// How long duplicate publishers are tolerated (docs/cluster.md).
const DUPLICATE_MAX: Duration = Duration::from_secs(5);

/// Clients that stall for longer miss media that was delivered, which invalidates the measurement.
const STALL_MAX: Duration = Duration::from_secs(1);

/// The result of one scenario.
#[derive(Debug, Clone)]
pub struct Row {
    pub kind: Kind,
    /// The affected process, and the duration.
    pub target: String,
    /// Why the scenario could not run. The measurements are then empty.
    pub failed: Option<String>,
    pub losses: Losses,
    pub feeds: FeedLosses,
    /// The time to detect the fault; `None` if it was not detected in time.
    pub detect: Option<Duration>,
    /// The longest time in which no new publisher was admitted.
    pub publish: Option<Duration>,
    /// The same for new viewers.
    pub watch: Option<Duration>,
    /// The duration of a temporary fault.
    pub lasted: Duration,
    /// The time from the end of the fault until the session tables converged, or their difference at the timeout.
    pub converged: Result<Duration, String>,
    /// Streams that had two publishers.
    pub duplicates: Duplicates,
    /// The probes' responses by status; 0 means no response.
    pub answers: BTreeMap<u16, usize>,
    /// The longest scheduling delay of the clients.
    pub stall: Duration,
}

impl Row {
    /// The row of a scenario that could not run.
    pub fn failed(kind: Kind, target: String, why: String) -> Self {
        Self {
            kind,
            target,
            failed: Some(why),
            losses: Losses::default(),
            feeds: FeedLosses::default(),
            detect: None,
            publish: None,
            watch: None,
            lasted: Duration::ZERO,
            converged: Ok(Duration::ZERO),
            duplicates: Duplicates::default(),
            answers: BTreeMap::new(),
            stall: Duration::ZERO,
        }
    }

    pub fn violations(&self) -> Vec<Violation> {
        if let Some(why) = &self.failed {
            return vec![Violation::Wrong(format!("could not run: {why}"))];
        }
        let wrong = self.wrong().into_iter().map(Violation::Wrong);
        wrong.chain(self.late()).collect()
    }

    /// A message for each violation.
    pub fn problems(&self) -> Vec<String> {
        self.violations().iter().map(ToString::to_string).collect()
    }

    /// Lost sessions, what has not recovered at the end, and streams with two publishers.
    fn wrong(&self) -> Vec<String> {
        let mut wrong = Vec::new();
        if !self.losses.unrecovered.is_empty() {
            wrong.push(format!("{} clients had no media at the end", self.losses.unrecovered.len()));
        }
        if !self.losses.unexpected.is_empty() {
            let who = &self.losses.unexpected;
            let shown: Vec<_> = who.iter().take(8).map(ToString::to_string).collect();
            wrong.push(format!("{} sessions were lost unexpectedly (clients {})", who.len(), shown.join(", ")));
        }
        if self.kind.limits().video_gap.is_some() && !self.feeds.disconnected.is_empty() {
            wrong.push(format!("disconnected: {}", self.feeds.disconnected.join(", ")));
        }
        if !self.feeds.unrecovered.is_empty() {
            wrong.push(format!("without video at the end: {}", self.feeds.unrecovered.join(", ")));
        }
        if let Err(why) = &self.converged {
            wrong.push(format!("session tables did not converge: {why}"));
        }
        let long = self.duplicates.seen().iter().filter(|(_, time)| **time > DUPLICATE_MAX);
        wrong.extend(long.map(|(stream, time)| format!("{stream} had two publishers for {}", seconds(*time))));
        wrong
    }

    /// Times beyond their targets.
    fn late(&self) -> Vec<Violation> {
        let limits = self.kind.limits();
        let mut problems = Vec::new();
        if self.stall > STALL_MAX {
            problems.push(Violation::Slow(format!("the test clients stalled for {}", seconds(self.stall))));
        }
        let late = |what: &str, took: Option<Duration>, limit: Duration| match took {
            Some(took) => {
                Violation::of_time(took, limit, &format!("{what}: {} exceeds {}", seconds(took), seconds(limit)))
            }
            None => Some(Violation::Wrong(format!("{what}: not observed, expected within {}", seconds(limit)))),
        };
        problems.extend(limits.detect.and_then(|limit| late("fault detection", self.detect, limit)));
        problems.extend(late("admission gap for a new publisher", self.publish, limits.publish));
        problems.extend(late("admission gap for a new viewer", self.watch, limits.watch));
        let deadline = if matches!(self.kind, Kind::Drain | Kind::Upgrade) { self.lasted } else { Duration::ZERO };
        if let Some(last) = self.losses.reopened.last() {
            problems.extend(late("last reconnect", Some(*last), limits.reopened + deadline));
        }
        if let Ok(took) = self.converged {
            problems.extend(late("session table convergence", Some(took), limits.converged));
        }
        if let Some((limit, (gap, name))) = limits.video_gap.zip(self.feeds.longest_gap.as_ref()) {
            problems.extend(late(&format!("video gap of {name}"), Some(*gap), limit));
        }
        problems
    }

    /// The cells of the table of RTMP and SRT clients, under [`FEEDS_HEAD`].
    pub(crate) fn feed_cells(&self) -> Vec<String> {
        let FeedLosses { clients, on_node, disconnected, longest_gap, .. } = &self.feeds;
        let count = |count: usize| if self.failed.is_some() { "-".to_owned() } else { count.to_string() };
        let gap = longest_gap.as_ref().map_or_else(|| "-".to_owned(), |(gap, _)| seconds(*gap));
        vec![self.kind.title().to_owned(), count(*clients), count(*on_node), count(disconnected.len()), gap]
    }

    /// The cells of the table, under [`HEAD`].
    pub fn cells(&self) -> Vec<String> {
        let or_dash = |time: Option<Duration>| time.map_or_else(|| "-".to_owned(), seconds);
        if self.failed.is_some() {
            let mut cells = vec![self.kind.title().to_owned(), self.target.clone()];
            cells.resize(HEAD.len(), "-".to_owned());
            return cells;
        }
        let reopened = match (percentile(&self.losses.reopened, 50), self.losses.reopened.last()) {
            (Some(median), Some(last)) => format!("{} / {}", seconds(median), seconds(*last)),
            _ => "-".to_owned(),
        };
        vec![
            self.kind.title().to_owned(),
            self.target.clone(),
            self.losses.watched.to_string(),
            self.losses.lost.to_string(),
            self.losses.expected.to_string(),
            or_dash(self.detect),
            or_dash(self.publish),
            or_dash(self.watch),
            reopened,
            self.converged.as_ref().map_or_else(|_| "never".to_owned(), |took| seconds(*took)),
            self.duplicates.seen().len().to_string(),
            seconds(self.stall),
        ]
    }
}

/// The column headings.
pub const HEAD: [&str; 12] = [
    "fault",
    "target",
    "sessions",
    "lost",
    "expected losses",
    "detected",
    "publisher gap",
    "viewer gap",
    "reconnect (median / last)",
    "converged",
    "duplicate publishers",
    "stall",
];

pub(crate) const FEEDS_HEAD: [&str; 5] =
    ["fault", "RTMP and SRT clients", "on the node", "disconnected", "longest video gap"];

/// Seconds with two decimals.
pub fn seconds(time: Duration) -> String {
    format!("{:.2} s", time.as_secs_f64())
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::ValueEnum;
    use std::collections::BTreeSet;

    fn good(kind: Kind) -> Row {
        let s = |s| Some(Duration::from_secs(s));
        Row {
            detect: s(1),
            publish: s(1),
            watch: s(1),
            failed: None,
            ..Row::failed(kind, "node-0".into(), String::new())
        }
    }

    #[test]
    fn a_row_within_all_limits_has_no_problem() {
        for kind in Kind::value_variants() {
            let kind = *kind;
            assert_eq!(good(kind).problems(), Vec::<String>::new(), "{kind:?}");
            assert_eq!(good(kind).cells().len(), HEAD.len());
        }
    }

    #[test]
    fn every_limit_is_checked() {
        let row = good(Kind::Node);
        let problems = |row: Row| {
            let problems = row.problems();
            assert_eq!(problems.len(), 1, "{problems:?}");
            problems[0].clone()
        };
        assert!(problems(Row { failed: Some("no".into()), ..row.clone() }).contains("could not run"));
        let unexpected = Losses { unexpected: vec![7], ..Losses::default() };
        assert!(problems(Row { losses: unexpected, ..row.clone() }).contains("1 sessions were lost"));
        assert!(problems(Row { detect: None, ..row.clone() }).contains("fault detection: not observed"));
        assert!(
            problems(Row { publish: Some(Duration::from_secs(6)), ..row.clone() }).contains("6.00 s exceeds 5.00 s")
        );
        assert!(problems(Row { watch: None, ..row.clone() }).contains("new viewer: not observed"));
        let late = Losses { reopened: vec![Duration::from_secs(11)], ..Losses::default() };
        assert!(problems(Row { losses: late, ..row.clone() }).contains("last reconnect"));
        assert!(problems(Row { stall: Duration::from_secs(2), ..row.clone() }).contains("stalled for 2.00 s"));
        let unrecovered = Losses { unrecovered: vec![1], ..Losses::default() };
        assert!(problems(Row { losses: unrecovered, ..row.clone() }).contains("1 clients had no media"));
        assert!(problems(Row { converged: Err("a and b".into()), ..row.clone() }).contains("a and b"));
        let mut duplicates = Duplicates::default();
        for at in [0, 6] {
            duplicates.record(Duration::from_secs(at), &BTreeSet::from(["cam".to_owned()]));
        }
        let violations = Row { duplicates, ..row }.violations();
        assert_eq!(violations, [Violation::Wrong("cam had two publishers for 6.00 s".into())]);
    }

    #[test]
    fn rtmp_and_srt_clients_may_reconnect_only_when_edges_go() {
        let gap = Duration::from_secs(11);
        let viewer = "viewer".to_owned();
        let interrupted = FeedLosses {
            disconnected: vec![viewer.clone()],
            longest_gap: Some((gap, viewer.clone())),
            ..FeedLosses::default()
        };
        let unrecovered = FeedLosses { unrecovered: vec![viewer], ..FeedLosses::default() };
        for kind in Kind::value_variants() {
            let problems = |feeds: &FeedLosses| Row { feeds: feeds.clone(), ..good(*kind) }.problems().len();
            let expected = if matches!(kind, Kind::Edge | Kind::Upgrade) { 0 } else { 2 };
            assert_eq!((problems(&interrupted), problems(&unrecovered)), (expected, 1), "{kind:?}");
        }
    }

    #[test]
    fn a_drain_is_given_its_deadline() {
        let losses = Losses { reopened: vec![Duration::from_secs(18)], ..Losses::default() };
        assert_eq!(
            Row { losses, lasted: Duration::from_secs(10), ..good(Kind::Drain) }.problems(),
            Vec::<String>::new()
        );
    }
}
