//! Records when each frame of the measured streams arrives.

use super::{bytes::FlvReader, row::Flow};
use crate::{
    media::SessionHandle,
    trial::{Notes, locked},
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
    lost: (u64, u64),
    ended: bool,
}

/// The arrival times of a stream's frames.
pub(crate) struct Watch(Notes<Seen>);

impl Watch {
    pub(crate) fn webrtc(viewer: SessionHandle) -> Self {
        let began = Instant::now();
        Self(Notes::start(async move |seen| {
            let mut pictures = viewer.stats().frames_video;
            while let Ok(stats) = viewer.until(SILENT_MAX, |stats| stats.frames_video > pictures).await {
                note(&seen, began.elapsed(), stats.frames_video - pictures, stats.gaps + stats.frames_bad);
                pictures = stats.frames_video;
            }
            locked(&seen).ended = true;
        }))
    }

    /// Reads a streaming HTTP response.
    pub(crate) fn flv(mut response: reqwest::Response) -> Self {
        let began = Instant::now();
        Self(Notes::start(async move |seen| {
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
        let (in_all, reported) = seen.lost;
        seen.lost = (in_all, in_all);
        Flow::of(&arrivals, in_all.saturating_sub(reported), seen.ended)
    }
}

/// Frames that arrive together are each recorded with the same time.
fn note(seen: &Mutex<Seen>, at: Duration, pictures: u64, lost_in_all: u64) {
    let mut seen = locked(seen);
    for _ in 0..pictures {
        if seen.arrivals.len() < ARRIVALS_MAX {
            seen.arrivals.push(at);
        }
    }
    seen.lost.0 = lost_in_all;
}
