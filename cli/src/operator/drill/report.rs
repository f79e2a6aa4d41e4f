//! Turns arrival times into a round's result. No I/O.

use super::frames;
use crate::operator::table::Table;
use proto::{StreamId, session::Protocol};
use serde::Serialize;
use serde_json::{Value, json};
use std::{ops::Range, time::Duration};

/// The frames of one HLS part or segment have the same time.
#[derive(Debug, Clone, Copy)]
pub(super) struct Arrival {
    pub(super) frame: u32,
    /// Since the stream's start.
    pub(super) at: Duration,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub(super) struct Measurement {
    pub(super) frames: u64,
    pub(super) lost: u64,
    /// The median. `None` without frames.
    pub(super) latency_ms: Option<u64>,
    pub(super) gap_ms: u64,
}

impl Measurement {
    /// Of the frames `sent`, for a viewer that watched until `now`.
    pub(super) fn new(arrivals: &[Arrival], sent: &Range<u32>, now: Duration) -> Self {
        let received = arrivals.iter().filter(|arrival| sent.contains(&arrival.frame));
        let mut latencies: Vec<_> = received.map(|it| it.at.saturating_sub(frames::due(it.frame))).collect();
        latencies.sort_unstable();
        let millis = |time: &Duration| u64::try_from(time.as_millis()).unwrap_or(u64::MAX);
        Self {
            frames: latencies.len() as u64,
            lost: sent.len().saturating_sub(latencies.len()) as u64,
            latency_ms: latencies.get(latencies.len() / 2).map(millis),
            gap_ms: millis(&longest_gap(arrivals, sent, now)),
        }
    }
}

/// The longest wait for one of the frames `sent`, without the time that it takes to fill a part or segment.
fn longest_gap(arrivals: &[Arrival], sent: &Range<u32>, now: Duration) -> Duration {
    let mut longest = Duration::ZERO;
    let mut previous = frames::due(sent.start);
    for batch in arrivals.chunk_by(|a, b| a.at == b.at) {
        let Some((last, others)) = batch.split_last() else { continue };
        if last.frame >= sent.start {
            let filling = frames::due(u32::try_from(others.len()).unwrap_or_default());
            longest = longest.max(last.at.saturating_sub(previous + filling));
        }
        if last.frame + 1 >= sent.end {
            return longest;
        }
        previous = last.at;
    }
    longest.max(now.saturating_sub(previous))
}

/// One viewer during one step.
#[derive(Debug, Serialize)]
pub(super) struct Row {
    pub(super) step: &'static str,
    pub(super) protocol: Protocol,
    pub(super) edge: Option<String>,
    pub(super) address: String,
    #[serde(flatten)]
    pub(super) measured: Measurement,
}

#[derive(Debug, Serialize)]
pub(super) struct Move {
    pub(super) step: &'static str,
    pub(super) from: String,
    pub(super) to: String,
}

#[derive(Debug, Serialize)]
pub(super) struct Report {
    stream: StreamId,
    pub(super) results: Vec<Row>,
    pub(super) moves: Vec<Move>,
    /// What could not be tested.
    pub(super) notes: Vec<String>,
    problems: Vec<String>,
}

/// Names a viewer in a problem.
pub(super) fn describe(protocol: Protocol, edge: Option<&str>, address: &str) -> String {
    format!("{} at {address}{}", protocol.as_str(), edge.map(|edge| format!(" (edge {edge})")).unwrap_or_default())
}

impl Report {
    pub(super) fn new(stream: &StreamId) -> Self {
        Self { stream: stream.clone(), results: Vec::new(), moves: Vec::new(), notes: Vec::new(), problems: Vec::new() }
    }

    pub(super) fn fail(&mut self, problem: String) {
        if !self.problems.contains(&problem) {
            self.problems.push(problem);
        }
    }

    pub(super) fn add(&mut self, row: Row, max_gap_ms: u64) {
        let step = row.step;
        let Measurement { lost, gap_ms, .. } = row.measured;
        if lost > 0 || gap_ms > max_gap_ms {
            let viewer = describe(row.protocol, row.edge.as_deref(), &row.address);
            self.fail(format!("{viewer}: {lost} lost frames and a gap of {gap_ms} ms in the step {step}"));
        }
        self.results.push(row);
    }

    pub(super) fn passed(&self) -> bool {
        self.problems.is_empty()
    }

    pub(super) fn json(&self) -> Value {
        let mut value = json!(self);
        value["passed"] = self.passed().into();
        value
    }

    pub(super) fn lines(&self) -> Vec<String> {
        let mut table = Table::new(&["step", "protocol", "edge", "address", "latency", "gap", "frames", "lost"]);
        for Row { step, protocol, edge, address, measured } in &self.results {
            let Measurement { frames, lost, latency_ms, gap_ms } = measured;
            let names = [step, protocol.as_str(), edge.as_deref().unwrap_or("any"), address].map(str::to_owned);
            let latency = latency_ms.map_or_else(|| "-".to_owned(), |ms| format!("{ms} ms"));
            table.row([names, [latency, format!("{gap_ms} ms"), frames.to_string(), lost.to_string()]].concat());
        }
        let mut lines =
            if self.results.is_empty() { Vec::new() } else { [table.lines(), vec![String::new()]].concat() };
        lines.extend(self.moves.iter().map(|Move { step, from, to }| format!("Moved from {step} {from} to {to}.")));
        lines.extend(self.notes.iter().map(|note| format!("Not tested: {note}")));
        lines.extend(self.problems.iter().map(|problem| format!("FAIL: {problem}")));
        lines.push(if self.passed() { "The drill passed." } else { "The drill failed." }.to_owned());
        lines
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Measures frames 25 to 74, at 5 s. `at` gives a frame's arrival in milliseconds.
    fn measure(at: impl Fn(u32) -> Option<u32>) -> Measurement {
        let arrival = |frame| Some(Arrival { frame, at: Duration::from_millis(at(frame)?.into()) });
        Measurement::new(&Vec::from_iter((0..100).filter_map(arrival)), &(25..75), Duration::from_secs(5))
    }

    fn passes(measured: Measurement) -> bool {
        let mut report = Report::new(&StreamId::parse("drill").unwrap());
        report.add(Row { step: "node", protocol: Protocol::Webrtc, edge: None, address: String::new(), measured }, 500);
        report.passed()
    }

    #[test]
    fn frames_and_segments_on_time_pass() {
        let frames = measure(|n| Some(n * 40 + 30));
        assert_eq!(frames, Measurement { frames: 50, lost: 0, latency_ms: Some(30), gap_ms: 40 });
        let segments = measure(|n| Some((n / 25 + 1) * 1_000));
        assert_eq!(segments, Measurement { latency_ms: Some(520), ..frames });
        assert!(passes(frames) && passes(segments));
    }

    #[test]
    fn losses_and_stalls_fail() {
        for (measured, expected) in [
            (measure(|n| (n != 74).then_some(n * 40)), (1, 80)),
            (measure(|n| Some(n * 40 + if n < 25 { 0 } else { 600 })), (0, 640)),
            (measure(|n| (n <= 50).then_some(n * 40)), (24, 3_000)),
            (measure(|_| None), (50, 4_000)),
        ] {
            assert_eq!((measured.lost, measured.gap_ms), expected);
            assert!(!passes(measured));
        }
    }

    #[test]
    fn other_steps_do_not_count() {
        assert_eq!(measure(|n| (24..75).contains(&n).then_some(n * 40)), measure(|n| Some(n * 40)));
    }
}
