//! Chooses a publisher's minimum latency from its round-trip time.
//!
//! The handshake's duration is only an upper bound: a lost packet or a busy encoder lengthens it, and the latency is fixed for the whole
//! connection. So the edge repeats its induction response, as happens anyway on a slow link, and times the caller's new conclusion.

use super::{caller::Caller, shard::Shard};
use proto::wire::srt::{Handshake, induction_reply};
use std::time::Duration;
use tokio::time::{Instant, timeout};

/// A publisher's latency is at least this many round trips, so that a packet can be retransmitted several times.
const LATENCY_ROUND_TRIPS: u32 = 8;
/// libsrt's default.
pub(super) const LATENCY_MIN: Duration = Duration::from_millis(120);
/// The most that the edge asks for.
const LATENCY_MAX: Duration = Duration::from_secs(1);

const PROBES_MAX: u32 = 4;
/// No probe starts later than this after the first.
const PROBING_TIMEOUT: Duration = Duration::from_millis(200);
/// How much longer than the shortest round trip a probe may take.
const PROBE_MARGIN: Duration = Duration::from_millis(250);
/// After a slower handshake, probes could exceed libsrt's connection timeout of 3 s.
const HANDSHAKE_DURATION_MAX: Duration = Duration::from_millis(800);

fn latency(round_trip: Duration) -> Duration {
    (round_trip * LATENCY_ROUND_TRIPS).clamp(LATENCY_MIN, LATENCY_MAX)
}

/// `conclusion` is the caller's first. A caller that ignores probes is judged by the duration of its handshake.
pub(super) async fn minimum_latency(shard: &Shard, caller: &Caller, conclusion: &[u8]) -> Duration {
    let Ok(conclusion) = Handshake::read(conclusion) else { return LATENCY_MIN };
    let mut shortest = conclusion.elapsed();
    let started = Instant::now();
    for number in 1..=PROBES_MAX {
        if latency(shortest) == LATENCY_MIN || shortest > HANDSHAKE_DURATION_MAX || started.elapsed() > PROBING_TIMEOUT
        {
            break;
        }
        // The cookie tells the response apart from a retransmission of an earlier conclusion.
        let cookie = conclusion.cookie.wrapping_add(number);
        let sent = Instant::now();
        let response = caller.probe(shard, &induction_reply(&conclusion, cookie), cookie);
        let Ok(Ok(())) = timeout(shortest + PROBE_MARGIN, response).await else { break };
        shortest = shortest.min(sent.elapsed());
    }
    latency(shortest)
}
