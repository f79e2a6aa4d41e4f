//! Queues the cues that are posted to a publisher, until the task or thread that has its video takes them.

use kit::rate::Rate;
use media::cue::Cue;
use parking_lot::Mutex;
use std::{
    collections::VecDeque,
    time::{Duration, Instant},
};
use tokio::sync::oneshot;

pub(crate) const POSTS_PER_SECOND: u64 = 5;
/// More than can wait for one frame.
const TAKEN_MAX: usize = 32;

/// The cues posted to one publisher. It is created when the first is posted.
pub(crate) struct Inbox {
    /// For [`media::cue::Embedder::unit`].
    pub(crate) not_before_ms: Box<dyn Fn() -> u64 + Send + Sync>,
    state: Mutex<CueQueues>,
    started: Instant,
}

#[derive(Debug, Default)]
struct CueQueues {
    /// Each with the request that waits for its ID.
    waiting: VecDeque<(Cue, oneshot::Sender<u64>)>,
    taken: VecDeque<Cue>,
    rate_state: u64,
}

pub(crate) fn micros(time: Duration) -> u64 {
    time.as_micros().try_into().unwrap_or(u64::MAX)
}

/// A [`Cue::id`] above all that this edge has given.
pub(crate) fn next_id() -> u64 {
    static LAST: Mutex<u64> = Mutex::new(0);
    let mut last = LAST.lock();
    *last = micros(kit::clock::since_epoch()).max(*last + 1);
    *last
}

impl Inbox {
    pub(crate) fn new(not_before_ms: impl Fn() -> u64 + Send + Sync + 'static) -> Box<Self> {
        Box::new(Self { not_before_ms: Box::new(not_before_ms), state: Mutex::default(), started: Instant::now() })
    }

    /// `None` above the rate limit. Closing the receiver withdraws the cue.
    pub(crate) fn push(&self, cue: Cue) -> Option<oneshot::Receiver<u64>> {
        let mut state = self.state.lock();
        let (sender, response) = oneshot::channel();
        let admitted =
            Rate::per_second(POSTS_PER_SECOND, POSTS_PER_SECOND).take(state.rate_state, micros(self.started.elapsed()));
        state.rate_state = admitted.ok()?;
        state.waiting.retain(|(_, request)| !request.is_closed());
        state.waiting.push_back((cue, sender));
        Some(response)
    }

    /// Accepts the oldest waiting cue. The caller must send it with its current frame.
    pub(crate) fn take(&self) -> Option<Cue> {
        let mut state = self.state.lock();
        let cue = std::iter::from_fn(|| state.waiting.pop_front()).find_map(|(cue, request)| {
            let id = next_id();
            request.send(id).ok().map(|()| Cue { id, ..cue })
        })?;
        state.taken.truncate(TAKEN_MAX - 1);
        state.taken.push_front(cue.clone());
        Some(cue)
    }

    /// The latest accepted cues with a higher ID, oldest first. Simulcast layers copy them.
    pub(crate) fn taken_after(&self, id: u64) -> Vec<Cue> {
        self.state.lock().taken.iter().rev().filter(|cue| cue.id > id).cloned().collect()
    }
}
