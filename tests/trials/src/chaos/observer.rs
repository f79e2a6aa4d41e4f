//! Queries each control-api and media node directly for its view of the cluster.

use super::tally::Duplicates;
use crate::trial::{Collector, locked};
use proto::srs::api::Clients;
use reqwest::Method;
use serde_json::Value;
use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex},
    time::Duration,
};
use supervisor::{
    api::{Api, ApiError},
    cluster::Cluster,
};
use tokio::time::Instant;

/// The request timeout, so that a frozen process cannot block the checks.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(2);
/// The interval between polls for duplicate publishers.
const DUPLICATES_INTERVAL: Duration = Duration::from_secs(1);
/// The maximum number of clients requested from a media node.
const CLIENTS_MAX: u32 = 100_000;

/// A node's id, and either a session id or the node's client id.
type Pair = (String, String);

/// The session table of one control-api.
#[derive(PartialEq, Eq)]
struct Table {
    all: BTreeSet<Pair>,
    publishers: BTreeSet<Pair>,
}

#[derive(Clone)]
pub(crate) struct Control {
    pub(crate) name: String,
    pub(crate) base: String,
    api: Api,
}

#[derive(Clone)]
pub(crate) struct Srs {
    pub(crate) id: String,
    base: String,
}

/// The processes that can be queried.
#[derive(Clone)]
pub(crate) struct Observer {
    pub(crate) controls: Vec<Control>,
    pub(crate) nodes: Vec<Srs>,
    http: reqwest::Client,
}

impl Observer {
    pub(crate) async fn open(cluster: &Cluster) -> Result<Self, ApiError> {
        let plan = cluster.plan();
        let admin = cluster.admin();
        let mut controls = Vec::new();
        for i in 0..plan.options.shape.controls {
            let base = format!("http://127.0.0.1:{}", plan.ports.control(i));
            let api = Api::new(&base).sign_in(&admin.email, &admin.password).await?;
            controls.push(Control { name: format!("control-{i}"), base, api });
        }
        let nodes = plan.nodes.iter().map(|node| Srs { id: node.id(), base: node.api_url() }).collect();
        let http = reqwest::Client::builder().no_proxy().pool_max_idle_per_host(0).timeout(REQUEST_TIMEOUT).build();
        Ok(Self { controls, nodes, http: http.unwrap_or_default() })
    }

    /// A copy without the named processes.
    pub(crate) fn without(&self, gone: &BTreeSet<String>) -> Self {
        let controls = self.controls.iter().filter(|control| !gone.contains(&control.name)).cloned().collect();
        let nodes = self.nodes.iter().filter(|node| !gone.contains(&node.id)).cloned().collect();
        Self { controls, nodes, http: self.http.clone() }
    }

    /// Each control-api's response to a GET; `None` if it failed.
    pub(crate) async fn each(&self, path: &str) -> Vec<Option<Value>> {
        let requests = self.controls.iter().map(async |control| control.get(path).await);
        futures_util::future::join_all(requests).await
    }

    /// Whether every control-api responds, and its view of `node` satisfies `holds`.
    pub(crate) async fn all_report(&self, node: &str, holds: impl Fn(&Value) -> bool) -> bool {
        let answers = self.each(&format!("/v1/nodes/{node}")).await;
        !answers.is_empty() && answers.iter().all(|answer| answer.as_ref().is_some_and(&holds))
    }

    /// The length of a list such as `/v1/edges` at each control-api.
    pub(crate) async fn counted(&self, list: &str) -> Vec<Option<usize>> {
        let count = |answer: Option<Value>| Some(answer?["items"].as_array()?.len());
        self.each(list).await.into_iter().map(count).collect()
    }

    /// The node of each live stream, from the first control-api that responds.
    pub(crate) async fn placements(&self) -> BTreeMap<String, String> {
        for control in &self.controls {
            if let Some(sessions) = control.sessions().await {
                let text = |session: &Value, name: &str| session[name].as_str().map(str::to_owned);
                let publishing = sessions.iter().filter(|session| session["role"] == "publish");
                return publishing.filter_map(|s| Some((text(s, "stream")?, text(s, "node")?))).collect();
            }
        }
        BTreeMap::new()
    }

    /// Describes how the control-apis' session tables differ from each other or from the nodes'; `None` if they agree.
    pub(crate) async fn table_difference(&self) -> Option<String> {
        let tables =
            futures_util::future::join_all(self.controls.iter().map(async |control| control.table().await)).await;
        let mut first: Option<(&str, Table)> = None;
        for (control, table) in self.controls.iter().zip(tables) {
            let Some(table) = table else { return Some(format!("{} did not list its sessions", control.name)) };
            match &first {
                None => first = Some((&control.name, table)),
                Some((_, other)) if *other == table => {}
                Some((name, other)) => {
                    return Some(format!("{name} and {}: {}", control.name, differ(&other.all, &table.all)));
                }
            }
        }
        let (_, table) = first?;
        let mut truth = BTreeSet::new();
        for node in &self.nodes {
            let Some(clients) = self.clients(node).await else { return Some(format!("{} does not respond", node.id)) };
            // Viewers connect to edges, and a node sees each edge as one client per stream.
            let publishers = clients.clients.into_iter().filter(|client| client.publish);
            truth.extend(publishers.map(|client| (node.id.clone(), client.id)));
        }
        let publishers = table.publishers;
        (publishers != truth).then(|| format!("control-api and the nodes: {}", differ(&publishers, &truth)))
    }

    async fn clients(&self, node: &Srs) -> Option<Clients> {
        let url = format!("{}/api/v1/clients/?count={CLIENTS_MAX}", node.base);
        self.http.get(url).send().await.ok()?.json().await.ok()
    }

    /// Streams with more than one publisher, across all nodes that respond.
    ///
    /// Nodes respond at different times, so a moving publisher can appear at two. A duplicate counts only if a second poll confirms it.
    async fn duplicates(&self) -> BTreeSet<String> {
        let seen = self.published_twice().await;
        if seen.is_empty() { seen } else { &seen & &self.published_twice().await }
    }

    async fn published_twice(&self) -> BTreeSet<String> {
        let mut publishers: BTreeMap<String, usize> = BTreeMap::new();
        let all = futures_util::future::join_all(self.nodes.iter().map(|node| self.clients(node))).await;
        for client in all.into_iter().flatten().flat_map(|clients| clients.clients) {
            if client.publish {
                *publishers.entry(client.url).or_default() += 1;
            }
        }
        publishers.into_iter().filter(|(_, count)| *count > 1).map(|(stream, _)| stream).collect()
    }

    /// Waits up to `within` for `holds`, and returns the elapsed time.
    pub(crate) async fn until(&self, within: Duration, holds: impl AsyncFn(&Self) -> bool) -> Option<Duration> {
        let began = Instant::now();
        loop {
            if holds(self).await {
                return Some(began.elapsed());
            }
            if began.elapsed() >= within {
                return None;
            }
            tokio::time::sleep(Duration::from_millis(50)).await;
        }
    }
}

impl Control {
    pub(crate) async fn get(&self, path: &str) -> Option<Value> {
        tokio::time::timeout(REQUEST_TIMEOUT, self.api.value(Method::GET, path, None)).await.ok()?.ok()
    }

    pub(crate) async fn post(&self, path: &str, body: &Value) -> Result<Value, ApiError> {
        self.api.value(Method::POST, path, Some(body)).await
    }

    /// Whether `/readyz` names Redis as unavailable.
    pub(crate) async fn misses_redis(&self) -> bool {
        self.get("/readyz").await.is_some_and(|ready| ready["redis"] == "unavailable")
    }

    async fn sessions(&self) -> Option<Vec<Value>> {
        let mut items = Vec::new();
        let mut cursor = String::new();
        loop {
            let page = self.get(&format!("/v1/sessions?limit=200{cursor}")).await?;
            items.extend(page["items"].as_array()?.iter().cloned());
            match page["next_cursor"].as_str() {
                Some(next) => cursor = format!("&cursor={next}"),
                None => return Some(items),
            }
        }
    }

    async fn table(&self) -> Option<Table> {
        let pairs = |sessions: &[&Value], name: &str| {
            let text = |session: &Value, name: &str| session[name].as_str().map(str::to_owned);
            sessions.iter().filter_map(|s| Some((text(s, "node")?, text(s, name)?))).collect()
        };
        let sessions = self.sessions().await?;
        let all: Vec<&Value> = sessions.iter().collect();
        let publishers: Vec<&Value> = sessions.iter().filter(|session| session["role"] == "publish").collect();
        Some(Table { all: pairs(&all, "id"), publishers: pairs(&publishers, "client_id") })
    }
}

fn differ(a: &BTreeSet<Pair>, b: &BTreeSet<Pair>) -> String {
    let only = |a: &BTreeSet<Pair>, b: &BTreeSet<Pair>| {
        let left: Vec<_> = a.difference(b).map(|(node, client)| format!("{node}/{client}")).collect();
        let shown = left.iter().take(3).cloned().collect::<Vec<_>>().join(" ");
        format!("{} ({shown})", left.len())
    };
    format!("{} and {} sessions, {} only in the first, {} only in the second", a.len(), b.len(), only(a, b), only(b, a))
}

/// Polls continuously for duplicate publishers.
pub(crate) fn watch(observer: &Observer) -> Collector<Duplicates> {
    let observer = observer.clone();
    let began = Instant::now();
    Collector::start(async move |duplicates: Arc<Mutex<Duplicates>>| {
        let mut polls = tokio::time::interval(DUPLICATES_INTERVAL);
        loop {
            polls.tick().await;
            let seen = observer.duplicates().await;
            locked(&duplicates).record(began.elapsed(), &seen);
        }
    })
}
