//! One round: find a viewer at every edge, change the node, change the publisher's edge, and measure.

use super::{
    feed::Feed,
    frames,
    report::{Measurement, Move, Report, Row, describe},
    viewer::Viewer,
};
use crate::{cli::Drill, operator::client::ApiClient};
use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use proto::{
    StreamId,
    api::{NewStream, Node, Page, Route, StreamHealth},
    fleet::{EdgeInfo, EdgeState},
    session::{Role, Session},
};
use serde::de::DeserializeOwned;
use serde_json::json;
use std::{
    collections::BTreeSet,
    ops::Range,
    time::{Duration, SystemTime},
};
use tokio::time::{Instant, sleep, timeout};
use url::Url;

const ROUND_TIMEOUT: Duration = Duration::from_secs(180);
/// How long each step is watched after its move.
const STEP_DURATION: Duration = Duration::from_secs(3);
/// Extends the step `edge`, because edges return to the media node only about 4 s after a takeover.
const RETURN_DELAY: Duration = Duration::from_secs(2);
/// For a change to appear in the API.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(15);
const POLL_INTERVAL: Duration = Duration::from_millis(200);
/// Each batch has as many viewers as there are edges. A random load balancer misses a given edge in all of them less than once in 160,000 rounds.
const VIEWER_BATCHES_MAX: usize = 12;
/// A load balancer may send the second feed to the edge of the first.
const TAKEOVERS_MAX: usize = 3;
const ITEMS_MAX: usize = 10_000;

/// It stays live between rounds, so that all of them are one broadcast.
pub(super) struct TestStream {
    created: NewStream,
    created_at: SystemTime,
    /// When frame 0 was due.
    started: Instant,
    feed: Option<Feed>,
    /// Connections alternate between the two RTMP addresses.
    uses_backup_address: bool,
}

impl TestStream {
    pub(super) fn new(created: NewStream) -> Self {
        Self { created, created_at: SystemTime::now(), started: Instant::now(), feed: None, uses_backup_address: false }
    }

    pub(super) const fn id(&self) -> &StreamId {
        &self.created.stream.id
    }

    pub(super) fn path(&self, rest: &str) -> String {
        format!("/v1/streams/{}{rest}", self.id())
    }

    /// By the wall clock, like its token's lifetime: a laptop may have slept.
    pub(super) fn age(&self) -> Duration {
        self.created_at.elapsed().unwrap_or_default()
    }

    fn token(&self) -> &str {
        self.created.play_token.as_ref().map_or("", |issued| &issued.token)
    }

    fn next_frame(&self) -> u32 {
        frames::next(self.started.elapsed())
    }

    async fn connect(&mut self, args: &Drill) -> anyhow::Result<Feed> {
        let ingest = &self.created.ingest;
        let is_standby = self.feed.is_some();
        self.uses_backup_address = is_standby && !self.uses_backup_address;
        let server = match (self.uses_backup_address, &args.backup_rtmp) {
            (true, Some(url)) => url.clone(),
            (true, None) => Url::parse(&ingest.rtmp_server_backup)?,
            (false, _) => Url::parse(&ingest.rtmp_server)?,
        };
        // After a network outage, an edge may still have the previous connection.
        let option = if is_standby { "backup" } else { "takeover" };
        Feed::open(&server, format!("{}&{option}=1", ingest.rtmp_stream_key), self.started).await
    }
}

pub(super) struct Round<'a> {
    args: &'a Drill,
    client: &'a mut ApiClient,
    stream: &'a mut TestStream,
    viewers: Vec<Viewer>,
    /// The frames of each finished step.
    steps: Vec<(&'static str, Range<u32>)>,
    report: Report,
}

impl<'a> Round<'a> {
    pub(super) async fn run(args: &'a Drill, client: &'a mut ApiClient, stream: &'a mut TestStream) -> Report {
        let report = Report::new(stream.id());
        let mut round = Self { args, client, stream, viewers: Vec::new(), steps: Vec::new(), report };
        let result = timeout(ROUND_TIMEOUT, round.run_steps()).await.context("the round took too long").flatten();
        round.measure().await;
        if let Err(error) = result {
            round.report.fail(format!("{error:#}"));
            round.stream.feed = None;
        }
        round.report
    }

    async fn run_steps(&mut self) -> anyhow::Result<()> {
        let edges = self.ready_edges().await?;
        let nodes = self.count_open_nodes().await?;
        self.stream.feed.take_if(|feed| !feed.is_open());
        if self.stream.feed.is_none() {
            self.stream.feed = Some(self.stream.connect(self.args).await?);
        }
        let has_video = |health: &StreamHealth| health.video.is_some().then_some(());
        self.poll("/health", "the stream did not go live", has_video).await?;
        let TestStream { created, started, .. } = &*self.stream;
        self.viewers.push(Viewer::hls(&created.playback.hls, self.stream.token(), *started).await?);
        self.join_edges(&edges).await?;

        self.step("steady", async |_| Ok(())).await?;
        if nodes < 2 {
            self.report.notes.push("a move between media nodes, because only one takes streams.".to_owned());
        } else {
            self.step("node", Self::change_node).await?;
        }
        self.step("edge", async |round| round.change_edge(edges.len()).await).await
    }

    async fn step(
        &mut self,
        name: &'static str,
        action: impl AsyncFnOnce(&mut Self) -> anyhow::Result<()>,
    ) -> anyhow::Result<()> {
        let first = self.steps.last().map_or_else(|| self.stream.next_frame(), |(_, frames)| frames.end);
        action(self).await?;
        sleep(STEP_DURATION).await;
        self.steps.push((name, first..self.stream.next_frame()));
        ensure!(
            self.stream.feed.as_ref().is_some_and(Feed::is_open),
            "the publisher was disconnected in the step {name}"
        );
        Ok(())
    }

    /// A client cannot choose its edge, so this opens sessions at the public URL until each edge has one.
    async fn join_edges(&mut self, edges: &BTreeSet<String>) -> anyhow::Result<()> {
        ensure!(!edges.is_empty(), "no edge is ready");
        let mut missing = edges.clone();
        for _ in 0..VIEWER_BATCHES_MAX {
            let stream = &*self.stream;
            let before = missing.len();
            let batch =
                edges.iter().map(|_| Viewer::webrtc(&stream.created.playback.whep, stream.token(), stream.started));
            for viewer in join_all(batch).await {
                let mut viewer = viewer?;
                if viewer.error().is_none() {
                    // Behind one media address, this need not be the edge that answered the offer.
                    let is_own = |session: &Session| Some(session.id.to_string()) == viewer.session;
                    viewer.edge = Some(self.edge_of("a viewer's edge did not report it", is_own).await?);
                }
                if viewer.edge.as_ref().is_some_and(|edge| missing.remove(edge)) || viewer.error().is_some() {
                    self.viewers.push(viewer);
                }
            }
            if missing.is_empty() || (self.args.allow_unreached && missing.len() == before) {
                break;
            }
        }
        let is_allowed = self.args.allow_unreached && missing.len() < edges.len();
        for edge in missing {
            if is_allowed {
                self.report.notes.push(format!("edge {edge}, which no viewer reached."));
            } else {
                self.report.fail(format!("no viewer reached edge {edge}. Check the load balancer and the edge's WEBRTC_PUBLIC_ADDR, or use --allow-unreached"));
            }
        }
        Ok(())
    }

    async fn change_edge(&mut self, edges: usize) -> anyhow::Result<()> {
        let from = self.edge_of("the publisher was not listed", |session| session.role == Role::Publish).await?;
        let (attempts, why) = match edges {
            1 => (1, "only one is ready"),
            _ => (TAKEOVERS_MAX, "all feeds reached the same one (see --backup-rtmp)"),
        };
        for _ in 0..attempts {
            let to = self.take_over().await?;
            sleep(RETURN_DELAY).await;
            if to != from {
                self.report.moves.push(Move { step: "edge", from, to });
                return Ok(());
            }
        }
        self.report.notes.push(format!("a move between edges, because {why}. A second feed took over at that edge."));
        Ok(())
    }

    /// Connects a twin, and freezes the active feed. Returns the twin's edge.
    async fn take_over(&mut self) -> anyhow::Result<String> {
        let is_vacant = |health: &StreamHealth| health.standby.is_none().then_some(());
        self.poll("/health", "the previous standby did not leave", is_vacant).await?;
        let twin = self.stream.connect(self.args).await?;
        let twin_id =
            |health: &StreamHealth| health.standby.filter(|standby| standby.twin).map(|standby| standby.session);
        let id = self.poll("/health", "the second feed was not recognized as a twin", twin_id).await?;
        let _frozen = self.stream.feed.replace(twin).inspect(Feed::freeze);
        self.edge_of("the second feed did not take over", |session| session.id == id).await
    }

    async fn change_node(&mut self) -> anyhow::Result<()> {
        let node = |route: &Route| route.placement.as_ref().map(|placement| placement.node.to_string());
        let from = self.poll("/route", "the stream got no node", node).await?;
        self.client.post(&format!("/v1/drills/{}:move", self.stream.id()), &json!({})).await?;
        let to = self
            .poll("/route", "no other node took the stream", |route: &Route| node(route).filter(|to| *to != from))
            .await?;
        self.report.moves.push(Move { step: "node", from, to });
        Ok(())
    }

    async fn measure(&mut self) {
        if let Some((_, last)) = self.steps.last() {
            join_all(self.viewers.iter().map(|viewer| viewer.wait_for(last.end - 1))).await;
        }
        self.viewers.sort_by(|a, b| a.edge.cmp(&b.edge));
        self.viewers.retain(|viewer| {
            let Some(error) = viewer.error() else { return true };
            self.report
                .fail(format!("{}: {error}", describe(viewer.protocol, viewer.edge.as_deref(), &viewer.address)));
            false
        });
        for (step, sent) in &self.steps {
            for Viewer { protocol, edge, address, received, .. } in &self.viewers {
                let measured = Measurement::new(&received.borrow().arrivals, sent, self.stream.started.elapsed());
                let row = Row { step, protocol: *protocol, edge: edge.clone(), address: address.clone(), measured };
                self.report.add(row, self.args.max_gap_ms);
            }
        }
    }

    async fn ready_edges(&mut self) -> anyhow::Result<BTreeSet<String>> {
        let edges = self.client.list::<EdgeInfo>("/v1/edges", ITEMS_MAX).await?.items;
        Ok(edges.iter().filter(|edge| edge.state == EdgeState::Ready).map(|edge| edge.id.to_string()).collect())
    }

    /// Counts the nodes that take new streams.
    async fn count_open_nodes(&mut self) -> anyhow::Result<usize> {
        let nodes = self.client.list::<Node>("/v1/nodes", ITEMS_MAX).await?.items;
        Ok(nodes.iter().filter(|node| node.state == "up" && !node.cordoned && !node.draining).count())
    }

    /// Waits until such a session is listed, and returns its edge.
    async fn edge_of(&mut self, failure: &str, wanted: impl Fn(&Session) -> bool) -> anyhow::Result<String> {
        let edge = |page: &Page<Session>| {
            let session = page.items.iter().find(|session| wanted(session))?;
            session.edge.as_ref().map(ToString::to_string)
        };
        self.poll("/sessions?limit=200", failure, edge).await
    }

    /// Requests a resource of the stream until `read` finds something in it.
    async fn poll<R: DeserializeOwned, T>(
        &mut self,
        resource: &str,
        failure: &str,
        read: impl Fn(&R) -> Option<T>,
    ) -> anyhow::Result<T> {
        let deadline = Instant::now() + CHANGE_TIMEOUT;
        loop {
            let response = self.client.read(&self.stream.path(resource)).await?;
            if let Some(found) = read(&response) {
                return Ok(found);
            }
            ensure!(Instant::now() < deadline, "{failure} within {} s", CHANGE_TIMEOUT.as_secs());
            sleep(POLL_INTERVAL).await;
        }
    }
}
