//! Records when each frame of the measured streams arrives.

use super::{bytes::FlvReader, row::Flow};
use crate::{
    media::SessionHandle,
    trial::{Collector, locked},
};
use std::{
    sync::Mutex,
    time::{Duration, Instant},
};

/// The maximum number of frames per measurement: an hour at 30 fps.
const ARRIVALS_MAX: usize = 108_000;
/// A stream has ended after this long without a frame.
const SILENT_MAX: Duration = Duration::from_secs(5);

#[derive(Debug, Default)]
struct Seen {
    arrivals: Vec<Duration>,
    /// The session's total losses by sequence number, and how many of them were already reported.
    lost: u64,
    lost_reported: u64,
    ended: bool,
}

/// The arrival times of a stream's frames.
pub(crate) struct Watch(Collector<Seen>);

impl Watch {
    pub(crate) fn webrtc(viewer: SessionHandle) -> Self {
        let began = Instant::now();
        Self(Collector::start(async move |seen| {
            let mut frames = viewer.stats().frames_video;
            while let Ok(stats) = viewer.until(SILENT_MAX, |stats| stats.frames_video > frames).await {
                note(&seen, began.elapsed(), stats.frames_video - frames, stats.gaps + stats.frames_bad);
                frames = stats.frames_video;
            }
            locked(&seen).ended = true;
        }))
    }

    /// Reads a streaming HTTP response.
    pub(crate) fn flv(mut response: reqwest::Response) -> Self {
        let began = Instant::now();
        Self(Collector::start(async move |seen| {
            let mut reader = FlvReader::default();
            while let Ok(Ok(Some(piece))) = tokio::time::timeout(SILENT_MAX, response.chunk()).await {
                note(&seen, began.elapsed(), reader.push(&piece), 0);
            }
            locked(&seen).ended = true;
        }))
    }

    /// What arrived since the last call.
    pub(crate) fn take(&self) -> Flow {
        let mut seen = self.0.read();
        let arrivals = std::mem::take(&mut seen.arrivals);
        // The next measurement starts where this one ended, so that no gap is missed.
        seen.arrivals.extend(arrivals.last());
        let lost = seen.lost.saturating_sub(seen.lost_reported);
        seen.lost_reported = seen.lost;
        Flow::of(&arrivals, lost, seen.ended)
    }
}

/// Frames that arrive together are each recorded with the same time.
fn note(seen: &Mutex<Seen>, at: Duration, frames: u64, lost_total: u64) {
    let mut seen = locked(seen);
    for _ in 0..frames {
        if seen.arrivals.len() < ARRIVALS_MAX {
            seen.arrivals.push(at);
        }
    }
    seen.lost = lost_total;
}
