//! Detects heavy packet loss between this process and the other servers of the cluster.
//!
//! TCP retransmits a lost SYN or SYN-ACK after one second (RFC 6298, section 2.1). The kernel completes a handshake however busy the
//! server process is, so a handshake that takes that long has lost a packet.

use futures_util::future::join_all;
use std::{collections::BTreeSet, net::SocketAddr, time::Duration};
use tokio::{
    net::{TcpStream, lookup_host},
    sync::watch,
    time::{sleep, timeout},
};
use url::Url;

const PROBE_INTERVAL: Duration = Duration::from_secs(1);
const HANDSHAKE_TIMEOUT: Duration = Duration::from_millis(900);
/// In a larger cluster, the targets take turns.
const TARGETS_PER_ROUND_MAX: usize = 16;
/// After one late handshake, this many measure the link.
const BURST: usize = 24;
/// With 30% loss in each direction half of all handshakes are late, and with 1% one in fifty.
const LATE_MIN: usize = 4;

/// A server that accepts TCP connections.
#[derive(Debug, Clone)]
pub struct Target {
    /// How problems name it, such as `node srs-0`.
    pub name: String,
    pub host: String,
    pub port: u16,
}

impl Target {
    pub fn at_url(name: String, url: &str) -> Option<Self> {
        let url = Url::parse(url).ok()?;
        let host = url.host_str()?.trim_matches(['[', ']']).to_owned();
        Some(Self { name, host, port: url.port_or_known_default()? })
    }

    async fn is_lossy(&self, was_lossy: bool) -> bool {
        let addresses = timeout(PROBE_INTERVAL, lookup_host((self.host.as_str(), self.port))).await;
        let address = addresses.ok().and_then(Result::ok).and_then(|mut addresses| addresses.next());
        let Some(address) = address.filter(|address| !address.ip().is_loopback()) else { return false };
        if !was_lossy && !is_late(address).await {
            return false;
        }
        is_lossy(join_all((0..BURST).map(|_| is_late(address))).await.into_iter().filter(|is_late| *is_late).count())
    }
}

/// A refused connection has made the round trip too.
async fn is_late(address: SocketAddr) -> bool {
    timeout(HANDSHAKE_TIMEOUT, TcpStream::connect(address)).await.is_err()
}

/// A server that completes no handshake is unreachable, which other probes report.
const fn is_lossy(late: usize) -> bool {
    late >= LATE_MIN && late < BURST
}

/// The names of the targets behind lossy links. Clones share them.
#[derive(Debug, Clone, Default)]
pub struct LossyLinks(watch::Sender<BTreeSet<String>>);

impl LossyLinks {
    pub fn names(&self) -> Vec<String> {
        self.0.borrow().iter().cloned().collect()
    }

    pub fn contains(&self, name: &str) -> bool {
        self.0.borrow().contains(name)
    }

    pub fn subscribe(&self) -> watch::Receiver<BTreeSet<String>> {
        self.0.subscribe()
    }

    /// Returns when the link to `name` is lossy.
    pub async fn wait_for(&self, name: &str) {
        // `self` keeps the channel open.
        drop(self.subscribe().wait_for(|names| names.contains(name)).await);
    }

    /// Probes `targets` in rounds and keeps the set of lossy links current. Never returns.
    pub async fn monitor(&self, targets: impl Fn() -> Vec<Target>) {
        for round in 0.. {
            let before = self.0.borrow().clone();
            let due = due(targets(), &before, round);
            let probes = join_all(due.iter().map(|target| target.is_lossy(before.contains(&target.name))));
            let ((), verdicts) = tokio::join!(sleep(PROBE_INTERVAL), probes);
            let lossy: BTreeSet<_> = due
                .into_iter()
                .zip(verdicts)
                .filter(|(_, is_lossy)| *is_lossy)
                .map(|(target, _)| target.name)
                .collect();
            lossy.difference(&before).for_each(|to| tracing::warn!(%to, "high packet loss"));
            if lossy != before {
                self.0.send_replace(lossy);
            }
        }
    }
}

/// The targets of a round: the lossy ones, and a share of the others.
fn due(targets: Vec<Target>, lossy: &BTreeSet<String>, round: usize) -> Vec<Target> {
    let turns = targets.len().div_ceil(TARGETS_PER_ROUND_MAX);
    let is_due = |(index, target): &(usize, Target)| index % turns == round % turns || lossy.contains(&target.name);
    targets.into_iter().enumerate().filter(is_due).map(|(_, target)| target).collect()
}

#[cfg(test)]
mod tests {
    use super::*;
    use futures_util::FutureExt as _;

    #[test]
    fn a_few_late_handshakes_and_a_cut_are_not_heavy_loss() {
        assert_eq!([0, 3, 4, 23, 24].map(is_lossy), [false, false, true, true, false]);
    }

    #[test]
    fn a_waiter_returns_only_for_its_own_link() {
        let links = LossyLinks::default();
        let mut waiter = std::pin::pin!(links.wait_for("b"));
        for (name, expected) in [("a", None), ("b", Some(()))] {
            links.0.send_replace([name.to_owned()].into());
            assert_eq!(waiter.as_mut().now_or_never(), expected);
        }
    }

    #[test]
    fn targets_take_turns_but_lossy_ones_are_always_probed() {
        let targets: Vec<_> = (0..40).map(|n| Target::at_url(n.to_string(), "http://[::1]").unwrap()).collect();
        assert_eq!((targets[0].host.as_str(), targets[0].port), ("::1", 80));
        let names = |round| due(targets.clone(), &["7".to_owned()].into(), round).into_iter().map(|target| target.name);
        assert!((0..3).all(|round| names(round).count() <= 16 && names(round).any(|name| name == "7")));
        assert_eq!((5..8).flat_map(names).collect::<BTreeSet<_>>().len(), 40);
        assert!(due(Vec::new(), &BTreeSet::new(), 1).is_empty());
    }
}
