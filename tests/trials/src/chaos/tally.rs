//! Computes a row's figures from the clients' events. Pure.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// Time since the start of the run.
pub type At = Duration;
pub type ClientId = usize;

/// Something that happened to a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Event {
    pub at: At,
    pub client: ClientId,
    pub kind: EventKind,
}

/// What can happen to a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum EventKind {
    /// A POST was answered with 201.
    Opened,
    Flowing,
    /// Its session ended unexpectedly.
    Lost,
    /// A session that was opened never carried media.
    Empty,
    /// A POST was refused or not answered.
    Refused {
        /// The HTTP status; 0 without a response.
        status: u16,
    },
}

/// What happened to the audience in one window.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Losses {
    /// Clients that had media at the start.
    pub watched: usize,
    /// Those of them whose session was lost.
    pub lost: usize,
    /// Those of them that were expected to lose their session.
    pub expected: usize,
    /// Clients that lost their session unexpectedly.
    pub unexpected: Vec<ClientId>,
    /// The time from the start to each disconnected client's next 201, in ascending order.
    pub reopened: Vec<Duration>,
    /// Lost and without media at the end of the window.
    pub unrecovered: Vec<ClientId>,
    /// Sessions that began to carry media in the window and were lost too, such as on the next edge of an upgrade.
    pub lost_again: usize,
    /// Sessions that were opened and never carried media.
    pub empty: usize,
    pub refused: BTreeMap<u16, usize>,
}

/// What happened to the RTMP and SRT clients in one window.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct FeedLosses {
    /// Publishers and viewers.
    pub clients: usize,
    /// Those whose stream was on the faulty node.
    pub on_node: usize,
    /// The names of those whose connection ended.
    pub disconnected: Vec<String>,
    /// The longest time for which a viewer received no video, and its name.
    pub longest_gap: Option<(Duration, String)>,
    /// The names of the viewers without video at the end.
    pub unrecovered: Vec<String>,
}

/// Counts the events since `from`. `expected` are the clients that are expected to lose their sessions.
pub fn losses(events: &[Event], from: At, expected: &BTreeSet<ClientId>) -> Losses {
    let mut clients: BTreeMap<ClientId, ClientState> = BTreeMap::new();
    let mut losses = Losses::default();
    for event in events {
        let state = clients.entry(event.client).or_default();
        if event.at < from {
            state.flowing = match event.kind {
                EventKind::Flowing => true,
                EventKind::Lost | EventKind::Empty => false,
                EventKind::Opened | EventKind::Refused { .. } => state.flowing,
            };
            state.before = state.flowing;
            continue;
        }
        match event.kind {
            EventKind::Flowing => state.flowing = true,
            EventKind::Opened => state.opened(event.at.saturating_sub(from)),
            EventKind::Lost if state.before && !state.lost => {
                state.lost = true;
                state.flowing = false;
            }
            EventKind::Lost => {
                state.flowing = false;
                losses.lost_again += 1;
            }
            EventKind::Empty => {
                state.flowing = false;
                losses.empty += 1;
            }
            EventKind::Refused { status } => *losses.refused.entry(status).or_default() += 1,
        }
    }
    for (client, state) in clients.into_iter().filter(|(_, state)| state.before) {
        losses.watched += 1;
        losses.expected += usize::from(expected.contains(&client));
        if !state.lost {
            continue;
        }
        losses.lost += 1;
        losses.reopened.extend(state.reopened);
        if !expected.contains(&client) {
            losses.unexpected.push(client);
        }
        if !state.flowing {
            losses.unrecovered.push(client);
        }
    }
    losses.reopened.sort_unstable();
    losses
}

#[derive(Debug, Default)]
struct ClientState {
    /// Media flowed at the start of the window.
    before: bool,
    flowing: bool,
    lost: bool,
    reopened: Option<Duration>,
}

impl ClientState {
    fn opened(&mut self, after: Duration) {
        if self.lost {
            self.reopened.get_or_insert(after);
        }
    }
}

/// One POST of a probe.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Attempt {
    pub sent: At,
    /// When it was answered.
    pub done: At,
    /// The HTTP status; 0 without a response.
    pub status: u16,
}

/// The longest time without a successful POST, including the gaps at both ends of the window. `None` without an attempt.
pub fn longest_admission_gap(attempts: &[Attempt], from: At, until: At) -> Option<Duration> {
    let inside = || attempts.iter().filter(|attempt| attempt.done >= from && attempt.sent <= until);
    inside().next()?;
    // A request sent before the fault may also have been handled before it.
    let good =
        inside().filter(|attempt| attempt.status == 201 && attempt.sent >= from).map(|attempt| attempt.done.min(until));
    let mut last = from;
    let mut longest = Duration::ZERO;
    for at in good.chain(std::iter::once(until)) {
        longest = longest.max(at.saturating_sub(last));
        last = last.max(at);
    }
    Some(longest)
}

/// The nearest-rank percentile of sorted values; `None` if there are none.
pub fn percentile(sorted: &[Duration], percent: usize) -> Option<Duration> {
    let rank = (sorted.len() * percent).div_ceil(100).max(1);
    sorted.get(rank - 1).copied()
}

/// Tracks for how long streams had duplicate publishers, from successive polls.
#[derive(Debug, Clone, Default)]
pub struct Duplicates {
    since: BTreeMap<String, At>,
    longest: BTreeMap<String, Duration>,
}

impl Duplicates {
    pub fn record(&mut self, at: At, seen: &BTreeSet<String>) {
        self.since.retain(|stream, _| seen.contains(stream));
        for stream in seen {
            let since = *self.since.entry(stream.clone()).or_insert(at);
            let longest = self.longest.entry(stream.clone()).or_default();
            *longest = (*longest).max(at.saturating_sub(since));
        }
    }

    /// Streams that had duplicate publishers, each with its longest span of consecutive polls.
    pub fn seen(&self) -> &BTreeMap<String, Duration> {
        &self.longest
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ms(ms: u64) -> Duration {
        Duration::from_millis(ms)
    }

    fn event(at: u64, client: ClientId, kind: EventKind) -> Event {
        Event { at: ms(at), client, kind }
    }

    #[test]
    fn expected_losses_are_distinguished_from_others() {
        let mut events: Vec<_> = (0..4).map(|client| event(1, client, EventKind::Flowing)).collect();
        events.extend([
            event(100, 0, EventKind::Lost),
            event(150, 0, EventKind::Refused { status: 409 }),
            event(300, 1, EventKind::Lost),
            event(400, 0, EventKind::Opened),
            event(410, 0, EventKind::Flowing),
            event(500, 1, EventKind::Opened),
            event(900, 1, EventKind::Empty),
        ]);
        let found = losses(&events, ms(50), &BTreeSet::from([0, 3]));
        assert_eq!((found.watched, found.lost, found.expected, found.empty, found.lost_again), (4, 2, 2, 1, 0));
        assert_eq!((found.unexpected, found.unrecovered), (vec![1], vec![1]));
        assert_eq!(found.reopened, [ms(350), ms(450)]);
        assert_eq!(found.refused, BTreeMap::from([(409, 1)]));
    }

    #[test]
    fn a_client_without_earlier_media_is_not_counted_as_lost() {
        let events = [
            event(1, 0, EventKind::Opened),
            event(60, 0, EventKind::Lost),
            event(1, 1, EventKind::Flowing),
            event(2, 1, EventKind::Lost),
        ];
        let found = losses(&events, ms(50), &BTreeSet::new());
        assert_eq!((found.watched, found.lost, found.empty, found.lost_again), (0, 0, 0, 1));
    }

    #[test]
    fn the_longest_time_without_a_good_answer_counts_the_edges_of_the_window() {
        let attempt = |sent, done, status| Attempt { sent: ms(sent), done: ms(done), status };
        let attempts = [
            attempt(0, 10, 201),
            attempt(90, 110, 201),
            attempt(120, 130, 201),
            attempt(400, 900, 503),
            attempt(950, 960, 201),
        ];
        assert_eq!(longest_admission_gap(&attempts, ms(100), ms(1_000)), Some(ms(830)));
        assert_eq!(longest_admission_gap(&attempts, ms(100), ms(2_000)), Some(ms(1_040)));
        assert_eq!(longest_admission_gap(&[], ms(0), ms(1)), None);
    }

    #[test]
    fn percentiles_are_nearest_ranks() {
        let sorted: Vec<_> = (1..=30).map(ms).collect();
        assert_eq!((percentile(&sorted, 50), percentile(&sorted, 99)), (Some(ms(15)), Some(ms(30))));
        assert_eq!(percentile(&[], 50), None);
    }

    #[test]
    fn two_publishers_are_timed_from_poll_to_poll() {
        let mut duplicates = Duplicates::default();
        let both = BTreeSet::from(["a".to_owned()]);
        duplicates.record(ms(0), &both);
        duplicates.record(ms(1_000), &both);
        duplicates.record(ms(2_000), &BTreeSet::new());
        duplicates.record(ms(3_000), &both);
        assert_eq!(duplicates.seen()["a"], ms(1_000));
    }
}
