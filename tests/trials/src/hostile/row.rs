//! The impact of an attack on live streams. Pure.

use crate::expected::Violation;
use std::time::Duration;

/// The longest gap between frames that a player's buffer hides.
pub const LONGEST_MAX: Duration = Duration::from_millis(400);
/// The maximum number of losses per 1,000 frames.
pub const LOST_MAX_PER_MILLE: u64 = 5;
/// The maximum growth of the edge's memory, in bytes.
pub const GROWTH_MAX: u64 = 192 * 1024 * 1024;
/// A longer stall of this process means that the machine is overloaded, which invalidates the measurement.
pub const STALL_MAX: Duration = Duration::from_millis(200);

/// How a stream arrived at its viewer.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Flow {
    /// The gaps between frames, sorted.
    pub gaps: Vec<Duration>,
    /// Sequence gaps that were not repaired; 0 for TCP.
    pub lost: u64,
    pub ended: bool,
}

impl Flow {
    /// Takes the frames' arrival times.
    pub fn of(arrivals: &[Duration], lost: u64, ended: bool) -> Self {
        let mut gaps: Vec<_> = arrivals.windows(2).map(|pair| pair[1].saturating_sub(pair[0])).collect();
        gaps.sort_unstable();
        Self { gaps, lost, ended }
    }

    /// The longest gap between frames.
    pub fn longest(&self) -> Duration {
        self.gaps.last().copied().unwrap_or_default()
    }

    /// The 99th percentile of the gaps.
    pub fn p99(&self) -> Duration {
        crate::chaos::percentile(&self.gaps, 99).unwrap_or_default()
    }

    /// The mean deviation of the gaps from their median.
    pub fn jitter(&self) -> Duration {
        let middle = crate::chaos::percentile(&self.gaps, 50).unwrap_or_default();
        let sum: Duration = self.gaps.iter().map(|gap| gap.abs_diff(middle)).sum();
        sum / u32::try_from(self.gaps.len().max(1)).unwrap_or(u32::MAX)
    }
}

/// The edge's resident memory in bytes.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub struct Memory {
    pub before: u64,
    pub peak: u64,
    pub after: u64,
}

/// One attack, or the baseline.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Row {
    pub title: String,
    pub done: String,
    /// The attack sent nothing.
    pub idle: bool,
    /// A wrong response of the edge.
    pub fault: Option<String>,
    pub webrtc: Flow,
    pub flv: Flow,
    pub memory: Memory,
    /// The longest scheduling delay of this process.
    pub stall: Duration,
}

impl Row {
    /// A message for each violation.
    pub fn problems(&self) -> Vec<String> {
        self.violations().iter().map(ToString::to_string).collect()
    }

    pub fn violations(&self) -> Vec<Violation> {
        let mut problems = Vec::from_iter(self.fault.clone().map(Violation::Wrong));
        if self.idle {
            problems.push(Violation::Wrong("the attack did not start".to_owned()));
        }
        for (name, flow) in [("WebRTC", &self.webrtc), ("HTTP-FLV", &self.flv)] {
            if flow.ended || flow.gaps.is_empty() {
                problems.push(Violation::Wrong(format!("{name} ended")));
                continue;
            }
            let freeze = format!("{name} froze for {} ms", flow.longest().as_millis());
            problems.extend(Violation::of_time(flow.longest(), LONGEST_MAX, &freeze));
            let frames = u64::try_from(flow.gaps.len()).unwrap_or(u64::MAX);
            let loss = format!("{name} lost {} of {frames} frames", flow.lost);
            let is_rare = flow.lost * 1_000 <= frames * LOST_MAX_PER_MILLE;
            problems.extend(Violation::of(flow.lost <= frames, is_rare, &loss));
        }
        let grown = self.memory.peak.saturating_sub(self.memory.before);
        if grown > GROWTH_MAX {
            problems.push(Violation::Wrong(format!("the edge's memory grew by {} MiB", grown >> 20)));
        }
        if self.stall > STALL_MAX {
            problems.push(Violation::Slow(format!("the measuring process stalled for {} ms", self.stall.as_millis())));
        }
        problems
    }

    pub fn cells(&self) -> Vec<String> {
        let mib = |bytes: u64| format!("{}", bytes >> 20);
        let ms = |time: Duration| format!("{:.1}", time.as_secs_f64() * 1_000.0);
        let flow = |flow: &Flow| {
            [ms(flow.jitter()), ms(flow.p99()), ms(flow.longest()), format!("{} / {}", flow.lost, flow.gaps.len())]
        };
        let Memory { before, peak, after } = self.memory;
        [self.title.clone(), self.done.clone()]
            .into_iter()
            .chain(flow(&self.webrtc))
            .chain(flow(&self.flv).into_iter().take(3))
            .chain([format!("{} / {} / {}", mib(before), mib(peak), mib(after))])
            .collect()
    }
}

/// The headings of [`Row::cells`].
pub const HEAD: [&str; 10] = [
    "Attack",
    "traffic",
    "WebRTC jitter, ms",
    "p99 gap",
    "longest",
    "lost",
    "FLV jitter, ms",
    "p99 gap",
    "longest",
    "edge MiB before / peak / after",
];

#[cfg(test)]
mod tests {
    use super::*;

    fn arrivals(ms: &[u64]) -> Vec<Duration> {
        ms.iter().map(|ms| Duration::from_millis(*ms)).collect()
    }

    fn row(longest: u64, lost: u64) -> Row {
        let smooth: Vec<u64> = (0..100).map(|n| n * 33).chain([99 * 33 + longest]).collect();
        let flow = Flow::of(&arrivals(&smooth), lost, false);
        Row {
            webrtc: flow.clone(),
            flv: Flow { lost: 0, ..flow },
            memory: Memory { before: 50 << 20, peak: 60 << 20, after: 50 << 20 },
            ..Row::default()
        }
    }

    #[test]
    fn gaps_are_what_lies_between_arrivals() {
        let flow = Flow::of(&arrivals(&[0, 33, 66, 166]), 0, false);
        assert_eq!((flow.longest().as_millis(), flow.gaps.len()), (100, 3));
        assert_eq!(flow.jitter().as_micros(), 67_000 / 3);
    }

    #[test]
    fn a_stutter_loss_an_end_and_growth_are_noticed() {
        assert!(row(33, 0).problems().is_empty(), "{:?}", row(33, 0).problems());
        assert_eq!(row(900, 0).problems().len(), 2, "both froze");
        assert_eq!(row(33, 2).problems(), ["WebRTC lost 2 of 100 frames"]);
        assert_eq!(Row { flv: Flow::default(), ..row(33, 0) }.problems(), ["HTTP-FLV ended"]);
        let grown = Row { memory: Memory { before: 50 << 20, peak: 500 << 20, after: 60 << 20 }, ..row(33, 0) };
        assert_eq!(grown.problems(), ["the edge's memory grew by 450 MiB"]);
        assert_eq!(row(33, 0).cells().len(), HEAD.len());
        assert_eq!(Row { fault: Some("500".into()), ..row(33, 0) }.problems(), ["500"]);
        assert_eq!(Row { idle: true, ..row(33, 0) }.problems().len(), 1);
        assert_eq!(Row { stall: Duration::from_secs(1), ..row(33, 0) }.problems().len(), 1);
    }
}
