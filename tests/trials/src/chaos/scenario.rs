//! One scenario: waits for a steady state, injects a fault, measures the recovery, and restores the cluster.

use super::{
    audience::{Audience, Keyed, probe, stall},
    eyes::{Control, Eyes, watch},
    feeds::Feeds,
    programs::Programs,
    row::{CUT, DRAIN, Kind, Row},
    tally::{At, Try, longest_without, losses},
};
use anyhow::Context as _;
use local::{cluster::Cluster, say};
use rustix::process::Signal;
use serde_json::json;
use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

/// The timeout for a steady state before a fault.
const QUIET_WITHIN: Duration = Duration::from_secs(25);
/// The timeout for detecting a fault.
const KNOWN_WITHIN: Duration = Duration::from_secs(20);
/// The timeout for recovery. It exceeds every limit, to distinguish a late recovery from none.
const MENDED_WITHIN: Duration = Duration::from_secs(40);
/// The clients' media timeout plus one poll. Session tables are compared only after it.
const NOTICED_WITHIN: Duration = Duration::from_millis(3_500);
/// The minimum time for which a fault is observed.
const LOOK_AT_LEAST: Duration = Duration::from_secs(6);
/// The timeout for a restarted media node to be up.
const BACK_WITHIN: Duration = Duration::from_secs(40);

/// The cluster and clients that all scenarios share.
pub(crate) struct Stage<'a> {
    pub(crate) cluster: &'a mut Cluster,
    pub(crate) eyes: Eyes,
    pub(crate) audience: &'a Audience,
    pub(crate) feeds: Feeds,
    /// Streams that new publishers use.
    pub(crate) spare: Vec<Keyed>,
    pub(crate) redis_outage: Duration,
    pub(crate) programs: Option<Programs>,
}

/// A fault and the processes that it affects.
struct Fault {
    kind: Kind,
    name: String,
    /// The affected media node.
    node: Option<String>,
    /// The processes that do not respond during the fault.
    silent: BTreeSet<String>,
}

/// Measurements taken during the fault.
#[derive(Default)]
struct During {
    detect: Option<Duration>,
    lasted: Duration,
}

impl Stage<'_> {
    /// Runs one scenario. An error becomes a failed row.
    pub(crate) async fn play(&mut self, kind: Kind) -> Row {
        let flowing = self.audience.settled(QUIET_WITHIN).await;
        if flowing < self.audience.size() {
            say::note(&format!(
                "chaos: {} of {} clients have media before {}",
                flowing,
                self.audience.size(),
                kind.title()
            ));
        }
        self.feeds.settled(QUIET_WITHIN).await;
        if kind.hits_node()
            && let Err(why) = self.feeds.gather(&self.eyes).await
        {
            return Row::failed(kind, "-".to_owned(), format!("{why:#}"));
        }
        if self.eyes.until(QUIET_WITHIN, async |eyes| eyes.unequal().await.is_none()).await.is_none() {
            let why = self.eyes.unequal().await.unwrap_or_default();
            say::note(&format!("chaos: session tables differ before {}: {why}", kind.title()));
        }
        let placements = self.eyes.placements().await;
        let fault = self.fault(kind, &placements).await;
        let target = match kind {
            Kind::Redis => format!("{} s", self.redis_outage.as_secs()),
            Kind::Partition | Kind::Freeze => format!("{} for {} s", fault.name, CUT.as_secs()),
            Kind::Drain => format!("{} in {} s", fault.name, DRAIN.as_secs()),
            Kind::Node
            | Kind::Restart
            | Kind::Prober
            | Kind::Postgres
            | Kind::Edge
            | Kind::Upgrade
            | Kind::Rollback => fault.name.clone(),
        };
        say::note(&format!("chaos: {} ({target})", kind.title()));
        let row = self.broken(&fault, &placements).await;
        let row = row.map_or_else(
            |why| Row::failed(kind, target.clone(), why.to_string()),
            |row| Row { target: target.clone(), ..row },
        );
        if let Err(why) = self.mend(&fault).await {
            say::note(&format!("chaos: after {}: {why}", kind.title()));
        }
        row
    }

    async fn fault(&self, kind: Kind, placements: &BTreeMap<String, String>) -> Fault {
        let mut loads: BTreeMap<&str, usize> = BTreeMap::new();
        placements.values().for_each(|node| *loads.entry(node).or_default() += 1);
        if kind.hits_node() {
            let shared = self.feeds.nodes_with_both(placements);
            loads.retain(|node, _| shared.contains(node));
        }
        let busiest = loads.into_iter().max_by_key(|(_, load)| *load).map_or("node-0", |(node, _)| node).to_owned();
        let one = |name: &str, node: Option<String>| Fault {
            kind,
            name: name.to_owned(),
            node,
            silent: BTreeSet::from([name.to_owned()]),
        };
        match kind {
            Kind::Node | Kind::Freeze | Kind::Restart => one(&busiest, Some(busiest.clone())),
            Kind::Drain => Fault { silent: BTreeSet::new(), ..one(&busiest, Some(busiest.clone())) },
            Kind::Prober => one(&self.prober(&busiest).await, None),
            Kind::Redis => one("redis", None),
            Kind::Postgres => one("postgres", None),
            Kind::Edge => one(&format!("edge-{}", self.cluster.plan().options.shape.edges - 1), None),
            Kind::Upgrade | Kind::Rollback => Fault { silent: BTreeSet::new(), ..one("all services", None) },
            Kind::Partition => one(&format!("control-{}", self.cluster.plan().options.shape.controls - 1), None),
        }
    }

    /// The child process that probes `node`. control-api reports the prober's id, and its port identifies the child.
    async fn prober(&self, node: &str) -> String {
        let first = "control-0".to_owned();
        let Some(control) = self.eyes.controls.first() else { return first };
        let shown = control.get(&format!("/v1/nodes/{node}")).await.unwrap_or_default();
        let listed = control.get("/v1/controls").await.unwrap_or_default();
        let Some(id) = shown["prober"].as_str() else { return first };
        let all = listed["items"].as_array().into_iter().flatten();
        let url = all.filter(|info| info["id"] == id).find_map(|info| info["url"].as_str()).unwrap_or_default();
        let port = |url: &str| url.trim_end_matches('/').rsplit(':').next().map(str::to_owned);
        let found = self.eyes.controls.iter().find(|control| port(&control.base) == port(url));
        found.map_or(first, |control| control.name.clone())
    }

    /// An edge's id, found by its port.
    async fn edge_id(&self, name: &str) -> anyhow::Result<String> {
        let plan = self.cluster.plan();
        let index = (0..plan.options.shape.edges).find(|index| format!("edge-{index}") == name);
        let port = plan.ports.edge_http(index.context("no such edge")?);
        let listed = self.control()?.get("/v1/edges").await.context("control-api did not list the edges")?;
        let mut all = listed["items"].as_array().into_iter().flatten();
        let here = all.find(|edge| edge["listen"].as_str().is_some_and(|at| at.ends_with(&format!(":{port}"))));
        here.and_then(|edge| edge["id"].as_str())
            .map(str::to_owned)
            .with_context(|| format!("{name} is not registered"))
    }

    /// Injects the fault, and measures until the cluster recovers or the timeout expires.
    async fn broken(&mut self, fault: &Fault, placements: &BTreeMap<String, String>) -> anyhow::Result<Row> {
        let on_it = placements.iter().filter(|(_, node)| Some(*node) == fault.node.as_ref());
        let mut touched: BTreeSet<String> = on_it.map(|(stream, _)| stream.clone()).collect();
        let mut had_to = BTreeSet::new();
        if fault.kind == Kind::Edge {
            // Media passes through the edge, so its clients lose their sessions, as do the viewers of its publishers.
            let edge = self.edge_id(&fault.name).await?;
            touched.extend(self.audience.streams_through(&edge));
            had_to = self.audience.scene.edges.on(&edge);
            had_to.extend(self.audience.of_streams(&touched));
        }
        if matches!(fault.kind, Kind::Upgrade | Kind::Rollback) {
            had_to = (0..self.audience.size()).collect();
        }
        let began = self.audience.scene.began;
        let doubles = watch(&self.eyes);
        let stall = stall();
        let publish = probe(&self.audience.scene, self.spare_streams());
        let view = probe(&self.audience.scene, self.untouched(&touched));
        // Let the probes' first attempts finish before the fault.
        tokio::time::sleep(Duration::from_secs(1)).await;
        let from: At = began.elapsed();
        self.feeds.reset();
        let (during, over, equal) = self.act(fault).await?;
        let rest = LOOK_AT_LEAST.saturating_sub(began.elapsed().saturating_sub(from));
        tokio::time::sleep(rest).await;
        let until: At = began.elapsed();
        let (published, viewed) = (publish.read().clone(), view.read().clone());
        let mut answers: BTreeMap<u16, usize> = BTreeMap::new();
        for (one, status) in published.iter().chain(&viewed) {
            if one.done >= from {
                *answers.entry(*status).or_default() += 1;
            }
        }
        let tries = |all: Vec<(Try, u16)>| all.into_iter().map(|(one, _)| one).collect::<Vec<_>>();
        self.feeds.settled(MENDED_WITHIN).await;
        if let (Some(programs), Kind::Upgrade | Kind::Rollback) = (&self.programs, fault.kind) {
            programs.check_running(&self.eyes).await?;
        }
        Ok(Row {
            failed: None,
            feeds: self.feeds.losses(|stream| fault.node.is_some() && touched.contains(stream)),
            losses: losses(&self.audience.events(), from, &had_to),
            detect: during.detect,
            publish: longest_without(&tries(published), from, until),
            watch: longest_without(&tries(viewed), from, until),
            lasted: during.lasted,
            equal: equal.map(|at| at.saturating_sub(over)),
            doubles: doubles.read().clone(),
            answers,
            stall: *stall.read(),
            ..Row::failed(fault.kind, String::new(), String::new())
        })
    }

    /// Waits for media at all clients and for the session tables to converge. Returns that time, or the remaining difference.
    async fn wait_mended(&self, living: &Eyes) -> Result<At, String> {
        let began = self.audience.scene.began;
        let all = self.audience.size();
        self.audience.settled(MENDED_WITHIN).await;
        let equal = living.until(MENDED_WITHIN, async |eyes| eyes.unequal().await.is_none()).await;
        match equal {
            Some(_) => Ok(began.elapsed()),
            None => Err(format!(
                "{}; {} of {all} clients have media",
                living.unequal().await.unwrap_or_default(),
                self.audience.flowing()
            )),
        }
    }

    fn spare_streams(&self) -> Vec<(proto::ids::StreamId, Option<String>)> {
        self.spare.iter().map(|keyed| (keyed.stream.clone(), Some(keyed.key.clone()))).collect()
    }

    fn untouched(&self, touched: &BTreeSet<String>) -> Vec<(proto::ids::StreamId, Option<String>)> {
        let publishers = (0..self.audience.size()).filter(|client| self.audience.is_publisher(*client));
        let streams = publishers.filter_map(|client| self.audience.stream_of(client));
        streams.filter(|stream| !touched.contains(stream.as_str())).map(|stream| (stream.clone(), None)).collect()
    }

    /// Injects the fault, and waits for detection and recovery. Also returns when the fault ended and when the cluster recovered.
    async fn act(&mut self, fault: &Fault) -> anyhow::Result<(During, At, Result<At, String>)> {
        let living = self.eyes.without(&fault.silent);
        let name = fault.name.as_str();
        let began = self.audience.scene.began;
        let struck: At = began.elapsed();
        match fault.kind {
            Kind::Node | Kind::Prober | Kind::Edge => {
                self.cluster.children().kill(name).await?;
                let died: At = began.elapsed();
                let (detect, equal) = tokio::join!(self.known(fault, &living), async {
                    // Everything appears healthy until the clients time out.
                    tokio::time::sleep(NOTICED_WITHIN).await;
                    self.wait_mended(&living).await
                });
                return Ok((During { detect, ..During::default() }, died, equal));
            }
            Kind::Upgrade | Kind::Rollback => {
                self.upgrade(fault.kind).await?;
                let over: At = began.elapsed();
                let lasted = over.saturating_sub(struck);
                return Ok((During { lasted, ..During::default() }, over, self.wait_mended(&self.eyes).await));
            }
            Kind::Postgres | Kind::Restart => {
                self.cluster.children().stop_one(name).await?;
                self.cluster.children().start_again(name).await?;
            }
            Kind::Redis => drop(self.cluster.children().stop_one(name).await?),
            Kind::Partition | Kind::Freeze => self.cluster.children().signal(name, Signal::STOP)?,
            Kind::Drain => {
                let body = json!({"deadline_seconds": DRAIN.as_secs()});
                self.control()?.post(&format!("/v1/nodes/{name}:drain"), &body).await?;
            }
        }
        let lasts = fault.kind.duration(self.redis_outage);
        let detect = self.known(fault, &living).await;
        tokio::time::sleep(lasts.saturating_sub(began.elapsed().saturating_sub(struck))).await;
        if fault.kind == Kind::Redis {
            self.cluster.children().start_again(name).await?;
        } else if matches!(fault.kind, Kind::Partition | Kind::Freeze) {
            self.cluster.children().signal(name, Signal::CONT)?;
        }
        let over: At = began.elapsed();
        tokio::time::sleep(NOTICED_WITHIN).await;
        let equal = self.wait_mended(&self.eyes).await;
        Ok((During { detect, lasted: lasts }, over, equal))
    }

    /// The time to detect the fault; `None` on timeout, or if there is nothing to detect.
    async fn known(&self, fault: &Fault, living: &Eyes) -> Option<Duration> {
        let name = fault.name.as_str();
        let shape = self.cluster.plan().options.shape;
        match fault.kind {
            Kind::Node | Kind::Freeze => {
                living.until(KNOWN_WITHIN, async |eyes| eyes.all_say(name, |n| n["state"] == "down").await).await
            }
            Kind::Drain => {
                living.until(KNOWN_WITHIN, async |eyes| eyes.all_say(name, |n| n["draining"] == true).await).await
            }
            Kind::Prober | Kind::Partition => fewer(living, "/v1/controls", usize::from(shape.controls)).await,
            Kind::Edge => fewer(living, "/v1/edges", usize::from(shape.edges)).await,
            Kind::Redis => without_redis(living).await,
            Kind::Postgres | Kind::Restart | Kind::Upgrade | Kind::Rollback => None,
        }
    }

    /// As docs/operations.md says: install the new programs, migrate, then restart one process after the other. SIGTERM lets an edge drain.
    async fn upgrade(&mut self, kind: Kind) -> anyhow::Result<()> {
        if let Some(programs) = &self.programs {
            programs.install_for(kind)?;
            if kind == Kind::Upgrade {
                self.cluster.migrate().await?;
            }
        }
        let shape = self.cluster.plan().options.shape;
        let controls = (0..shape.controls).map(|at| format!("control-{at}"));
        for name in controls.chain((0..shape.edges).map(|at| format!("edge-{at}"))) {
            let edge = if name.starts_with("edge") { Some(self.edge_id(&name).await?) } else { None };
            self.cluster.children().stop_one(&name).await?;
            self.cluster.children().start_again(&name).await?;
            // Like an operator, wait for this edge's clients to reconnect before restarting the next.
            if let Some(edge) = edge {
                self.eyes.until(QUIET_WITHIN, async |_| self.audience.scene.edges.on(&edge).is_empty()).await;
                self.audience.settled(QUIET_WITHIN).await;
                self.feeds.settled(QUIET_WITHIN).await;
            }
        }
        Ok(())
    }

    fn control(&self) -> anyhow::Result<&Control> {
        self.eyes.controls.first().context("there is no control-api")
    }

    /// Restores the cluster for the next scenario.
    async fn mend(&mut self, fault: &Fault) -> anyhow::Result<()> {
        let name = fault.name.as_str();
        match fault.kind {
            Kind::Redis | Kind::Postgres | Kind::Upgrade | Kind::Rollback => {}
            Kind::Partition => self.cluster.children().signal(name, Signal::CONT)?,
            Kind::Freeze | Kind::Restart => self.until_up(name).await?,
            Kind::Node | Kind::Prober | Kind::Edge => {
                self.cluster.children().start_again(name).await?;
                if let Some(node) = &fault.node {
                    self.until_up(node).await?;
                }
            }
            Kind::Drain => drop(self.control()?.post(&format!("/v1/nodes/{name}:undrain"), &json!({})).await?),
        }
        Ok(())
    }

    async fn until_up(&self, node: &str) -> anyhow::Result<()> {
        let up = async |eyes: &Eyes| eyes.all_say(node, |node| node["state"] == "up").await;
        let took = self.eyes.until(BACK_WITHIN, up).await;
        let took = took.with_context(|| format!("{node} is not up {BACK_WITHIN:?} after its restart"))?;
        say::note(&format!("chaos: {node} is up again {} after its start", super::row::seconds(took)));
        Ok(())
    }
}

/// The time until every running control-api lists fewer than `all` processes.
async fn fewer(living: &Eyes, list: &str, all: usize) -> Option<Duration> {
    let less = async |eyes: &Eyes| eyes.counted(list).await.iter().all(|count| count.is_some_and(|count| count < all));
    living.until(KNOWN_WITHIN, less).await
}

/// The time until every control-api reports Redis as unavailable.
async fn without_redis(living: &Eyes) -> Option<Duration> {
    let unavailable = async |eyes: &Eyes| {
        let asks = eyes.controls.iter().map(async |control| control.misses_redis().await);
        futures_util::future::join_all(asks).await.into_iter().all(|unavailable| unavailable)
    };
    living.until(KNOWN_WITHIN, unavailable).await
}
