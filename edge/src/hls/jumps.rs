//! Corrects a node's playlist after the publisher's timestamps jumped forward.
//!
//! SRS counts the jump as part of a segment's duration and marks no discontinuity. The correction depends only on the playlist and its segments, so
//! all edges make the same one.

use super::Hls;
use crate::{error::ApiError, nodes::NodeAddress};
use bytes::Bytes;
use media::format::mpegts;
use proto::{
    fleet::Placement,
    wire::m3u8::{NodeName, SegmentKind},
};
use std::time::Duration;

/// Longer segments are measured. One that is shorter than listed by half of this contains a jump.
const PLAUSIBLE_DURATION: Duration = Duration::from_secs(10);
/// Segments measured per playlist. SRS's window ends at the first segment that is longer than the window.
const MEASURED_MAX: usize = 4;
const TARGET_TAG: &str = "#EXT-X-TARGETDURATION:";

/// A node's playlist with true durations.
#[derive(Debug)]
pub(super) struct NodePlaylist {
    pub(super) text: Bytes,
    /// Segments that a discontinuity must follow.
    pub(super) jumps: Vec<NodeName>,
}

fn listed_duration(line: &str) -> Option<Duration> {
    Duration::try_from_secs_f64(line.strip_prefix("#EXTINF:")?.split(',').next()?.parse().ok()?).ok()
}

/// Replaces the durations in the numbered lines, and the target duration.
fn with_durations(lines: &[&str], durations: &[(usize, Duration)]) -> String {
    let corrected = |index| durations.iter().find(|(line, _)| *line == index).map(|(_, duration)| *duration);
    let all = lines.iter().enumerate().filter_map(|(index, line)| corrected(index).or_else(|| listed_duration(line)));
    let target = all.max().unwrap_or_default().as_millis().div_ceil(1_000);
    let rewrite = |(index, line): (usize, &&str)| match corrected(index) {
        Some(duration) => format!("#EXTINF:{:.3},\n", duration.as_secs_f64()),
        None if line.starts_with(TARGET_TAG) => format!("{TARGET_TAG}{target}\n"),
        None => format!("{line}\n"),
    };
    lines.iter().enumerate().map(rewrite).collect()
}

impl Hls {
    /// Fetches a stream's playlist from its node; `None` if there is none.
    pub(super) async fn node_playlist(
        &self,
        at: &Placement,
        node: &NodeAddress,
    ) -> Result<Option<NodePlaylist>, ApiError> {
        let Some(bytes) = self.fetch_playlist(at, node).await? else {
            return Ok(None);
        };
        let lines: Vec<&str> = std::str::from_utf8(&bytes).unwrap_or_default().lines().collect();
        let suspects = lines.iter().zip(lines.iter().skip(1)).enumerate().filter_map(|(index, (tag, uri))| {
            let listed = listed_duration(tag).filter(|listed| *listed > PLAUSIBLE_DURATION)?;
            Some((index, listed, NodeName::of_uri(uri, &at.stream).filter(|name| name.kind() == SegmentKind::Ts)?))
        });
        let suspects: Vec<_> = suspects.take(MEASURED_MAX).collect();
        let (mut durations, mut jumps) = (Vec::new(), Vec::new());
        for (index, listed, name) in suspects {
            let measured = match self.node_segment(at, &name).await {
                Ok(segment) => mpegts::duration_ms(&mpegts::frames(&segment)).map(Duration::from_millis),
                // The node has moved on since it wrote this playlist.
                Err(ApiError::SegmentNotFound) => return Ok(None),
                Err(error) => return Err(error),
            };
            if let Some(measured) = measured.filter(|measured| *measured + PLAUSIBLE_DURATION / 2 < listed) {
                durations.push((index, measured));
                jumps.push(name);
            }
        }
        let text = if jumps.is_empty() { bytes.clone() } else { with_durations(&lines, &durations).into() };
        Ok(Some(NodePlaylist { text, jumps }))
    }
}
