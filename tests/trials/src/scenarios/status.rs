//! What the watch page concludes from a stream's status.

use super::client::jitter;
use serde_json::Value;
use std::time::Duration;

const JOINS_AT_ONCE: u64 = 100;
const JOIN_SPREAD_STEP_MS: u64 = 15;
const JOIN_SPREAD_MAX: Duration = Duration::from_secs(15);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Protocol {
    WebRtc,
    Hls,
}

/// As in `web/src/play/join-delay.ts`.
pub(super) fn join_delay(status: &Value) -> Duration {
    let [audience, viewers] = ["audience", "viewers"].map(|field| status["live"][field].as_u64().unwrap_or(0));
    let spread = Duration::from_millis(audience.saturating_sub(viewers + JOINS_AT_ONCE) * JOIN_SPREAD_STEP_MS);
    jitter(spread.min(JOIN_SPREAD_MAX), 0.0..1.0)
}

pub(super) fn is_live(status: &Value) -> bool {
    !status["live"].is_null()
}

pub(super) fn has_tracks(status: &Value) -> bool {
    !status["live"]["media"].is_null()
}

/// The choice of "Automatic", for an audience that does not shrink.
pub(super) fn prefers_hls(status: &Value) -> bool {
    let live = &status["live"];
    let media = &status["live"]["media"];
    let is_small = live["audience"].as_u64().unwrap_or(0) < media["webrtc_from_viewers"].as_u64().unwrap_or(0);
    media["webrtc"] == false || (is_small && status["real_time"] != true)
}
