//! The edges through which a stream enters a region.

use proto::{EdgeId, StreamId, secret::sha256};

/// The relay and its deputy.
const RELAYS: usize = 2;

/// Chooses among a region's edges by rendezvous hashing, best first.
///
/// An edge only asks those before itself. The order of two edges does not depend on the others, so no loop forms while edges disagree on who is there.
pub fn relays<'a>(stream: &StreamId, edges: impl IntoIterator<Item = &'a EdgeId>) -> Vec<&'a EdgeId> {
    let mut edges: Vec<_> = edges.into_iter().collect();
    edges.sort_by_cached_key(|edge| sha256(format!("relay/{edge}/{stream}").as_bytes()));
    edges.truncate(RELAYS);
    edges
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn streams_spread_evenly_and_the_deputy_succeeds_its_relay() {
        let edges: Vec<_> = (0..10).map(|number| EdgeId::parse(&format!("edge-{number}")).unwrap()).collect();
        let mut counts = [0; 10];
        for stream in (0..2_000).map(|number| StreamId::parse(&format!("s{number}")).unwrap()) {
            let [relay, deputy] = relays(&stream, &edges)[..] else { panic!("two relays") };
            counts[edges.iter().position(|edge| edge == relay).unwrap()] += 1;
            assert_eq!(relays(&stream, edges.iter().rev().filter(|edge| *edge != relay))[0], deputy);
        }
        assert!(counts.iter().all(|count| (160..240).contains(count)), "{counts:?}");
    }
}
