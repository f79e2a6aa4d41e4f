//! The TURN servers in `TURN_URLS`.

use super::{Finding, fail, ok, skipped};
use crate::doctor::facts::{Facts, ProbeResult, Relay};

pub(super) fn judge(facts: &Facts) -> Vec<Finding> {
    facts.turn.iter().map(|(url, relay)| finding(url, relay.as_ref())).collect()
}

fn finding(url: &str, relay: Option<&ProbeResult<Relay>>) -> Finding {
    match relay {
        None => skipped("turn", format!("{url}: only TCP and TLS are checked")),
        Some(Err(why)) => fail(
            "turn",
            format!("{url}: {why}"),
            "check that coturn runs with a trusted certificate, and that its `static-auth-secret` is TURN_SECRET",
        ),
        Some(Ok(Relay { permits_strangers: true, .. })) => fail(
            "turn",
            format!("{url} relays to any address, for everyone who can watch a stream"),
            "keep the `denied-peer-ip` lines of the shipped turnserver.conf",
        ),
        Some(Ok(Relay { refuses_edge: true, .. })) => fail(
            "turn",
            format!("{url} does not relay to this edge"),
            "add an `allowed-peer-ip` line for each WEBRTC_PUBLIC_ADDR to turnserver.conf",
        ),
        Some(Ok(_)) => ok("turn", format!("{url} accepts the credentials, and refuses other peers than the edges")),
    }
}
