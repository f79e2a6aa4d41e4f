//! The cluster's promise, for every fault of one host or one link: a healthy publisher stays connected, viewers have video again within 5 s,
//! and `keystone status` names the fault within 15 s. The viewers are light clients at each edge, and the watch page through the balancer.

use super::{Check, SLACK, check, servers::flv, timed};
use crate::{
    hosts::{
        clients::{HEALTHY_TIMEOUT, Lab, Player},
        network::Host,
        page::{Pages, play_on, wait},
    },
    link::Conditions,
};
use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use rustix::process::Signal;
use std::{fmt, time::Duration};
use tokio::time::{Instant, sleep};

const SERVERS: [Host; 6] = [Host::Stores, Host::Control, Host::EdgeA, Host::EdgeB, Host::NodeA, Host::NodeB];
const FAULT_DURATION: Duration = Duration::from_secs(25);
/// Several rounds of reconciliation.
const AFTERMATH: Duration = Duration::from_secs(12);
const GAP_MAX: Duration = Duration::from_secs(5);
const STATUS_TARGET: Duration = Duration::from_secs(15);
const STATUS_INTERVAL: Duration = Duration::from_millis(500);
const LOSSY: Conditions = Conditions { loss_percent: 30, ..Conditions::PERFECT };

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(in crate::hosts) enum Fault {
    Cut(Host, Host),
    CutOneWay(Host, Host),
    Loss(Host, Host),
    Dies(Host),
    Freezes(Host),
    /// The services restart with a clock that is off by this many seconds.
    Clock(Host, i32),
}

impl fmt::Display for Fault {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match *self {
            Self::Cut(a, b) => write!(f, "cut.{}.{}", a.name(), b.name()),
            Self::CutOneWay(from, to) => write!(f, "one-way.{}.{}", from.name(), to.name()),
            Self::Loss(a, b) => write!(f, "loss.{}.{}", a.name(), b.name()),
            Self::Dies(host) => write!(f, "dies.{}", host.name()),
            Self::Freezes(host) => write!(f, "freezes.{}", host.name()),
            Self::Clock(host, seconds) => write!(f, "{}.{}", if seconds < 0 { "behind" } else { "ahead" }, host.name()),
        }
    }
}

impl Fault {
    pub(in crate::hosts) fn all() -> Vec<Self> {
        let pairs = SERVERS.into_iter().flat_map(|a| SERVERS.into_iter().filter(move |b| a < *b).map(move |b| (a, b)));
        let links =
            pairs.flat_map(|(a, b)| [Self::Cut(a, b), Self::CutOneWay(a, b), Self::CutOneWay(b, a), Self::Loss(a, b)]);
        let hosts = SERVERS
            .map(|host| [Self::Dies(host), Self::Freezes(host), Self::Clock(host, -180), Self::Clock(host, 180)]);
        links.chain(hosts.into_iter().flatten()).collect()
    }

    /// The host whose own clients have to reconnect.
    const fn victim(self) -> Option<Host> {
        match self {
            Self::Dies(host) | Self::Freezes(host) | Self::Clock(host, _) => Some(host),
            Self::Cut(..) | Self::CutOneWay(..) | Self::Loss(..) => None,
        }
    }

    /// The hosts of which `status` must name one. None if the fault stops nothing, or stops `status` itself.
    fn named(self) -> Vec<Host> {
        let is_node = |host| Host::NODES.contains(&host);
        let is_unused = |a: Host, b: Host| is_node(a.max(b)) && (a.min(b) == Host::Stores || is_node(a.min(b)));
        match self {
            Self::Cut(a, b) | Self::CutOneWay(a, b) | Self::Loss(a, b) if !is_unused(a, b) => vec![a, b],
            Self::Dies(host) | Self::Freezes(host) if host != Host::Control => vec![host],
            Self::Clock(host, _) if host != Host::Stores && !is_node(host) => vec![host],
            Self::Cut(..)
            | Self::CutOneWay(..)
            | Self::Loss(..)
            | Self::Dies(_)
            | Self::Freezes(_)
            | Self::Clock(..) => Vec::new(),
        }
    }

    async fn begin(self, lab: &mut Lab) -> anyhow::Result<()> {
        match self {
            Self::Cut(a, b) => lab.network.cut(a, b).await,
            Self::CutOneWay(from, to) => lab.network.cut_one_way(from, to).await,
            Self::Loss(a, b) => lab.network.set(a, b, LOSSY).await.map(drop),
            Self::Dies(host) => {
                lab.network.isolate(host).await?;
                lab.deployment.kill(host).await
            }
            Self::Freezes(host) => {
                lab.deployment.signal(host, Signal::STOP);
                Ok(())
            }
            Self::Clock(host, seconds) => lab.deployment.shift_clock(host, seconds).await,
        }
    }

    async fn end(self, lab: &mut Lab) -> anyhow::Result<()> {
        match self {
            Self::Cut(..) | Self::CutOneWay(..) => lab.network.remove_cuts().await,
            Self::Loss(a, b) => lab.network.set(a, b, Conditions::PERFECT).await.map(drop),
            Self::Freezes(host) => {
                lab.deployment.signal(host, Signal::CONT);
                Ok(())
            }
            Self::Dies(_) | Self::Clock(..) => Ok(()),
        }
    }
}

/// Each edge has a publisher on a node of its own, and viewers of both streams, so that every link between edges and nodes is in use.
pub(in crate::hosts) async fn play(fault: Fault, lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let (first, second, browser) = tokio::try_join!(
        lab.broadcast_on(Host::EdgeA, Host::NodeA),
        lab.broadcast_on(Host::EdgeB, Host::NodeB),
        lab.viewers_browser("sampled")
    )?;
    let mut broadcasts = [(Host::EdgeA, first), (Host::EdgeB, second)];
    let mut viewers = Vec::new();
    let healthy_edges = || Host::EDGES.into_iter().filter(|edge| Some(*edge) != fault.victim());
    for (source, broadcast) in broadcasts.iter().filter(|(edge, _)| Some(*edge) != fault.victim()) {
        for edge in healthy_edges() {
            let name = |protocol| format!("{protocol} at {} from {}", edge.name(), source.name());
            viewers.push((name("WHEP"), Player::whep(edge, &broadcast.id).await?));
            viewers.push((name("HTTP-FLV"), flv(lab, edge, &broadcast.id)?));
        }
    }
    // One stream is enough for the pages, because the table has the mirror image of each fault.
    let (_, watched) =
        broadcasts.iter().find(|(edge, _)| Some(*edge) != fault.victim()).context("no edge is healthy")?;
    let failing_edge = fault.victim().filter(|host| Host::EDGES.contains(host));
    let playing = try_join_all(viewers.iter().map(async |(name, viewer)| {
        anyhow::ensure!(viewer.advances(HEALTHY_TIMEOUT).await, "{name} does not play, even without the fault");
        Ok(())
    }));
    let (pages, ..) =
        tokio::try_join!(Pages::open(&browser, &watched.id, failing_edge, false), playing, lab.until_healthy())?;
    if failing_edge.is_some() {
        pages.await_same_edge().await?;
    }

    let mut status = None;
    let events = async {
        fault.begin(lab).await?;
        (status, ()) = tokio::join!(status_naming(lab, fault.named()), sleep(FAULT_DURATION));
        fault.end(lab).await?;
        wait(AFTERMATH).await
    };
    let gaps = join_all(viewers.iter().map(|(_, viewer)| viewer.longest_gap(FAULT_DURATION + AFTERMATH)));
    let (shown, gaps) = tokio::join!(pages.during(events), gaps);
    let mut disconnected = Vec::new();
    for (edge, broadcast) in broadcasts.iter_mut().filter(|(edge, _)| Some(*edge) != fault.victim()) {
        disconnected.extend(broadcast.encoder.try_wait()?.map(|_| edge.name()));
    }
    let longest = gaps.iter().copied().max().context("there is no viewer")?;
    let frozen = viewers.iter().zip(gaps).filter(|(_, gap)| *gap > GAP_MAX);
    let frozen: Vec<_> = frozen.map(|((name, _), gap)| format!("{name} for {gap:.1?}")).collect();
    let mut checks = vec![
        check(
            &format!("{fault}: publishers stay"),
            disconnected.is_empty(),
            &format!("disconnected at {disconnected:?}"),
        ),
        timed(&format!("{fault}: viewers have video"), longest, GAP_MAX, &format!("without video: {frozen:?}")),
    ];
    checks.extend(play_on(&fault.to_string(), &shown?, [GAP_MAX; 2]));
    let name = format!("{fault}: status names it");
    checks.extend(status.map(|named| match named {
        Ok(took) => timed(&name, took, STATUS_TARGET, &format!("after {took:.1?}")),
        Err(said) => check(&name, false, &said),
    }));
    Ok(checks)
}

/// How long it takes. The error is the last thing that it said instead.
async fn status_naming(lab: &Lab, hosts: Vec<Host>) -> Option<Result<Duration, String>> {
    let start = hosts.first().map(|_| Instant::now())?;
    let mut said = String::new();
    while start.elapsed() < STATUS_TARGET + SLACK {
        said = lab.deployment.status().await.unwrap_or_else(|error| error.to_string());
        let names = |host: Host| {
            let is_stores = host == Host::Stores;
            if is_stores {
                ["Redis", "PostgreSQL"].map(String::from)
            } else {
                [host.name().into(), host.private().to_string()]
            }
        };
        if hosts.iter().copied().flat_map(names).any(|name| said.contains(&name)) {
            return Some(Ok(start.elapsed()));
        }
        sleep(STATUS_INTERVAL).await;
    }
    Some(Err(format!("it says {said:?}")))
}
