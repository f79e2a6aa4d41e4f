//! What a viewer of one camera costs when that has from an hour to 300 days of history.
//!
//! The machine's speed drifts between two ages by about as much as seek time may grow. Each seek therefore alternates with one in a
//! reference camera, whose history stays the same, and seek time is taken relative to that.

use super::{Month, now, rfc3339, unix_ms};
use crate::{
    expected::{Check, measure, target},
    history::History,
    matrix::ffmpeg,
    scenarios::installation::ORIGIN,
};
use anyhow::Context as _;
use proto::StreamId;
use serde::{Deserialize, Serialize};
use std::ops::Range;
use time::{OffsetDateTime, ext::NumericalDuration as _};

const AGES: [(&str, u32); 4] = [("1-hour", 1), ("6-hours", 6), ("30-days", 30 * 24), ("300-days", 300 * 24)];
/// The times that are looked up, as shares of the history that each age adds.
const SEEKS: [f64; 5] = [0.113, 0.317, 0.523, 0.719, 0.929];
const PLAYLIST_KBPS_MAX: f64 = 50.0;
pub(super) const GROWTH_MAX: f64 = 1.2;
const SAMPLE_INTERVAL: std::time::Duration = std::time::Duration::from_millis(500);

/// A watch page, and the times that are played in it.
#[derive(Serialize)]
struct Itinerary {
    link: String,
    times: [String; SEEKS.len()],
}

/// The output of `tests/browser/rewind.mjs`.
#[derive(Deserialize)]
struct Visit {
    live_playlists: u32,
    rewound_kbps: f64,
    uncached_seek_ms: f64,
    seek_ms: f64,
    reference_seek_ms: f64,
    heap_mib: f64,
}

/// `share` picks one of the hours, and the position in it. Seek time depends on the position within a segment, so that is the same at every age.
fn seek_target(history: &Range<OffsetDateTime>, share: f64) -> OffsetDateTime {
    let hour = ((history.end - history.start) * share).whole_hours();
    history.start + hour.hours() + 1.hours() * share
}

impl Month {
    pub(super) async fn compare_ages(&self, checks: &mut Vec<Check>) -> anyhow::Result<()> {
        let stream = &self.streams[0];
        let mut until = self.started;
        let mut memory_baseline = None;
        let mut seek_baseline = None;
        let other = &self.with_history()[0];
        let range = self.full_history();
        let reference = self.itinerary(other, &self.history(other, &range)?, &range).await?;
        for (age, hours) in AGES {
            let added = self.started - i64::from(hours).hours()..until;
            until = added.start;
            let history = self.add_history(stream, &added).await?;
            let itinerary = self.itinerary(stream, &history, &added).await?;
            let (visit, edge_mib) = self.visit(&itinerary, &reference).await?;
            let Visit { live_playlists, rewound_kbps, uncached_seek_ms, seek_ms, reference_seek_ms, heap_mib } = visit;
            let figure = format!("{rewound_kbps:.1} kbit/s rewound, {live_playlists} requests live");
            checks.push(measure(
                &format!("{age}.playlists"),
                rewound_kbps <= PLAYLIST_KBPS_MAX && live_playlists == 0,
                &figure,
            ));
            let memory = [("edge-memory", edge_mib), ("page-heap", heap_mib)];
            for ((name, mib), (_, baseline)) in memory.into_iter().zip(*memory_baseline.get_or_insert(memory)) {
                let ratio = mib / baseline;
                checks.push(measure(
                    &format!("{age}.{name}"),
                    ratio <= GROWTH_MAX,
                    &format!("{mib:.1} MiB, {ratio:.2} ×"),
                ));
            }
            // An hour is one recording, while the seeks of each other age go into five.
            if hours > 1 {
                let seeks = [("seek", seek_ms), ("uncached-seek", uncached_seek_ms)];
                let baselines = *seek_baseline.get_or_insert(seeks.map(|(_, ms)| ms / reference_seek_ms));
                for ((name, ms), baseline) in seeks.into_iter().zip(baselines) {
                    let ratio = ms / reference_seek_ms / baseline;
                    let figure = format!("{ms:.1} ms beside {reference_seek_ms:.1} ms, {ratio:.2} ×");
                    checks.push(target(&format!("{age}.{name}"), ratio <= GROWTH_MAX, &figure));
                }
            }
        }
        Ok(())
    }

    /// Picks the times, and writes the files of their recordings.
    async fn itinerary(
        &self,
        stream: &StreamId,
        history: &History,
        range: &Range<OffsetDateTime>,
    ) -> anyhow::Result<Itinerary> {
        let times = SEEKS.map(|share| seek_target(range, share));
        for time in times {
            tokio::task::block_in_place(|| history.write_hour(unix_ms(time)))?;
        }
        let code = self.link(stream).await?.code.context("the link has no code")?;
        Ok(Itinerary { link: format!("{ORIGIN}/watch/{stream}?k={code}"), times: times.map(rfc3339) })
    }

    /// Also returns the edge's peak memory meanwhile.
    async fn visit(&self, itinerary: &Itinerary, reference: &Itinerary) -> anyhow::Result<(Visit, f64)> {
        let mut node = ffmpeg::program("node", "tests/browser/rewind.mjs");
        node.current_dir(&self.installation.root)
            .arg(rfc3339(now()))
            .arg(serde_json::to_string(itinerary)?)
            .arg(serde_json::to_string(reference)?);
        let mut output = Box::pin(ffmpeg::run(&mut node));
        let mut peak_mib = 0.0;
        loop {
            peak_mib = self.installation.usage()?.mib_of("edge-gateway").context("the edge has exited")?.max(peak_mib);
            if let Ok(output) = tokio::time::timeout(SAMPLE_INTERVAL, &mut output).await {
                return Ok((serde_json::from_slice(&output?)?, peak_mib));
            }
        }
    }
}
