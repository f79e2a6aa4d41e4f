//! Merges the segments of several playlists by their timestamps, and plays them in real time.

use super::{
    error::Error,
    sink::{Item, Sink},
};
use media::{Demuxed, MediaTime, pulled::Playout};
use pull::hls::Timeline;
use std::{collections::VecDeque, time::Duration};
use tokio::{
    sync::mpsc,
    time::{Instant, sleep_until, timeout_at},
};

/// How long the first playlist waits for another: at the start, and later. Then it plays on until that one has caught up.
const FIRST_AUDIO_TIMEOUT: Duration = Duration::from_secs(4);
const AUDIO_TIMEOUT: Duration = Duration::from_secs(1);
/// Frames of the other playlists that are later than this are dropped.
const LATENESS_MAX: MediaTime = MediaTime::from_millis(500);

/// The items of one playlist that have not been played.
struct Queue {
    segments: mpsc::Receiver<Vec<Item>>,
    items: VecDeque<Item>,
    is_late: bool,
    /// How far the timeline has moved its latest frame.
    shift: MediaTime,
}

fn timestamp(item: &Item) -> Option<MediaTime> {
    if let Item::Demuxed(Demuxed::Frame(frame)) = item { Some(frame.dts) } else { None }
}

impl Queue {
    async fn next_segment(&mut self, deadline: Option<Instant>) -> Option<Vec<Item>> {
        match deadline {
            None => self.segments.recv().await,
            Some(_) if self.is_late => self.segments.try_recv().ok(),
            Some(deadline) => match timeout_at(deadline, self.segments.recv()).await {
                Ok(segment) => segment,
                Err(_) => {
                    self.is_late = true;
                    None
                }
            },
        }
    }
}

/// Returns when the first playlist has ended.
pub(super) async fn play(playlists: Vec<mpsc::Receiver<Vec<Item>>>, sink: &mut Sink) -> Result<(), Error> {
    // With one playlist, discontinuities are left to ingest.
    let mut timeline = (playlists.len() > 1).then(Timeline::default);
    let mut queues: Vec<_> = playlists
        .into_iter()
        .map(|segments| Queue { segments, items: VecDeque::new(), is_late: false, shift: MediaTime::ZERO })
        .collect();
    let mut playout = Playout::default();
    let started = Instant::now();
    let mut position = None;
    let mut audio_timeout = FIRST_AUDIO_TIMEOUT;
    loop {
        // Each queue needs an item. The first is awaited without a limit, and then sets the deadline for the others.
        let mut deadline = None;
        for queue in &mut queues {
            while queue.items.is_empty()
                && let Some(items) = queue.next_segment(deadline).await
            {
                let map = |item| match (item, &mut timeline) {
                    (Item::Demuxed(Demuxed::Frame(frame)), Some(timeline)) => {
                        let dts = timeline.map(frame.track, frame.dts, position);
                        queue.shift = dts - frame.dts;
                        Item::Demuxed(Demuxed::Frame(frame.at(dts)))
                    }
                    (Item::Demuxed(Demuxed::Cue(cue, pts)), _) => {
                        Item::Demuxed(Demuxed::Cue(cue, pts.map(|pts| pts + queue.shift)))
                    }
                    (item, _) => item,
                };
                queue.items = items.into_iter().map(map).collect();
            }
            if deadline.is_none() {
                let Some(next) = queue.items.front() else { return Ok(()) };
                let Some(time) = timestamp(next) else { break };
                position = position.or(Some(time));
                deadline = Some(Instant::now() + audio_timeout);
            }
        }
        // The earliest item of any queue is played next.
        let waiting = queues.iter_mut().enumerate().filter(|(_, queue)| !queue.items.is_empty());
        let Some((index, queue)) = waiting.min_by_key(|(_, queue)| queue.items.front().and_then(timestamp)) else {
            return Ok(());
        };
        let Some(item) = queue.items.pop_front() else { continue };
        if let Some(time) = timestamp(&item) {
            if index == 0 {
                position = Some(time);
            } else if position > Some(time + LATENESS_MAX) {
                continue;
            }
            queue.is_late = false;
            audio_timeout = AUDIO_TIMEOUT;
            let now = Instant::now();
            let due = now + playout.delay(now - started, time);
            while Instant::now() < due {
                if !sink.next_batch().await {
                    sleep_until(due).await;
                }
            }
        }
        sink.send(item).await?;
    }
}
