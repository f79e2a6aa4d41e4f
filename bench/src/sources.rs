//! RTSP sources: their failover, their start on demand beside MediaMTX, and their cost beside RTMP publishers.

use crate::{
    cluster::{paced, pid, public_stream, root, until, until_live, with_settings},
    ffmpeg::{Clip, KEYFRAME_INTERVAL, KeyframeTail, RtmpViewer, random_phase},
    mediamtx::MediaMtx,
    process::{cpu_seconds, resident},
    report::{Report, median, worst},
};
use anyhow::{Context as _, ensure};
use kit::testing::free_port;
use proto::StreamId;
use serde_json::{Value, json};
use std::{
    net::{Ipv4Addr, SocketAddr},
    time::{Duration, Instant},
};
use supervisor::{api::Api, cluster::Cluster, ports::Shape};
use tokio::{
    process::Child,
    time::{sleep, timeout},
};
use trials::{matrix::edge_address, trial::Scratch};

const SHAPE: Shape = Shape { controls: 2, edges: 2, nodes: 2 };
const ROUNDS: usize = 3;
const SOURCES: usize = 50;
const OBSERVATION: Duration = Duration::from_secs(15);
const VIDEO_TIMEOUT: Duration = Duration::from_secs(40);
const CAMERA_OUTAGE: Duration = Duration::from_secs(4);

struct Camera {
    server: MediaMtx,
    rtsp: SocketAddr,
    clip: Clip,
    keyframes: Vec<KeyframeTail>,
    encoder: Child,
}

impl Camera {
    fn url(&self) -> String {
        format!("rtsp://{}/live/0", self.rtsp)
    }

    async fn add(&self, api: &Api, mode: &str) -> anyhow::Result<StreamId> {
        let id = public_stream(api).await?.stream.id;
        source(api, "PUT", &id, Some(&json!({ "url": self.url(), "mode": mode }))).await?;
        Ok(id)
    }
}

/// The established connections of an RTSP server, as the kernel lists them.
fn connections(rtsp: SocketAddr) -> anyhow::Result<usize> {
    let port = format!(":{:04X}", rtsp.port());
    let is_reader = |line: &&str| matches!(line.split_whitespace().collect::<Vec<_>>()[..], [_, local, _, "01", ..] if local.ends_with(&port));
    Ok(std::fs::read_to_string("/proc/net/tcp")?.lines().filter(is_reader).count())
}

pub(crate) async fn source(api: &Api, method: &str, id: &StreamId, body: Option<&Value>) -> anyhow::Result<Value> {
    let method = method.parse::<reqwest::Method>()?;
    let path = format!("/v1/streams/{id}/source");
    paced(async || api.value(method.clone(), &path, body).await).await
}

/// The index of the edge that pulls it.
async fn puller(cluster: &Cluster, api: &Api, id: &StreamId) -> anyhow::Result<u16> {
    let source = source(api, "GET", id, None).await?;
    let edges = api.edges().await?.items;
    let edge = edges
        .iter()
        .find(|edge| source["edge"] == edge.id.as_str())
        .with_context(|| format!("no edge pulls it: {source}"))?;
    Ok(u16::from(edge.listen.ends_with(&format!(":{}", cluster.plan().ports.edge_http(1)))))
}

fn rtmp_url(cluster: &Cluster, edge: u16, name: impl std::fmt::Display) -> String {
    format!("rtmp://{}/live/{name}", edge_address(cluster, edge).rtmp)
}

pub async fn run() -> anyhow::Result<Report> {
    let dir = Scratch::new("sources");
    let rtsp = SocketAddr::from((Ipv4Addr::LOCALHOST, free_port()));
    let clip = Clip::encode(&dir, 1).await?;
    let server = MediaMtx::as_camera(&root()?, rtsp).await?;
    let encoder = clip.publish(&server.ingest_url(0))?;
    let keyframes = clip.keyframes().await?;
    let mut camera = Camera { server, rtsp, clip, keyframes, encoder };
    with_settings(SHAPE, &[("SOURCE_NETWORKS", "127.0.0.0/8")], async |cluster, api| {
        let mut report = Report::new("RTSP sources from MediaMTX, 1 Mbit/s with a GOP of 2 s");
        Box::pin(failures(cluster, api, &mut camera, &mut report)).await?;
        Box::pin(cost(cluster, api, &camera, &mut report)).await?;
        Box::pin(on_demand(cluster, api, &camera, &mut report)).await?;
        Ok(report)
    })
    .await
}

async fn failures(cluster: &mut Cluster, api: &Api, camera: &mut Camera, report: &mut Report) -> anyhow::Result<()> {
    let id = public_stream(api).await?.stream.id;
    let gop = KEYFRAME_INTERVAL.as_secs_f64();
    api.value("PATCH".parse()?, &format!("/v1/streams/{id}"), Some(&json!({ "record": true }))).await?;
    source(api, "PUT", &id, Some(&json!({ "url": camera.url() }))).await?;
    until_live(api, &id).await?;
    for (fault, is_killed, limit) in [("killed", true, 10.0), ("drained", false, 2.0 + gop)] {
        let mut gaps = Vec::new();
        for _ in 0..ROUNDS {
            let edge = puller(cluster, api, &id).await?;
            let name = format!("edge-{edge}");
            let mut viewer = RtmpViewer::open(&rtmp_url(cluster, 1 - edge, &id)).await?;
            viewer.until(&camera.keyframes).await?;
            let fail = async {
                random_phase().await;
                let children = cluster.children();
                if is_killed { children.kill(&name).await } else { children.stop_one(&name).await }
            };
            let (gap, failed) = tokio::join!(timeout(VIDEO_TIMEOUT, viewer.longest_gap(OBSERVATION)), fail);
            gaps.push(
                failed.map(|_| gap)?.with_context(|| format!("no video after the edge was {fault}"))??.as_secs_f64(),
            );
            cluster.children().start_again(&name).await?;
        }
        report.add_wanted(format!("the pulling edge is {fault}: longest gap in video"), worst(gaps), "s", limit);
    }
    let mut viewer = RtmpViewer::open(&rtmp_url(cluster, 0, &id)).await?;
    let mut delays = Vec::new();
    for _ in 0..ROUNDS {
        viewer.until(&camera.keyframes).await?;
        let restart = async {
            camera.encoder.kill().await?;
            sleep(CAMERA_OUTAGE).await;
            random_phase().await;
            camera.encoder = camera.clip.publish(&camera.server.ingest_url(0))?;
            anyhow::Ok(Instant::now())
        };
        let (gap, returned_at) = tokio::join!(timeout(VIDEO_TIMEOUT, viewer.longest_gap(CAMERA_OUTAGE)), restart);
        gap.context("no video after the camera's return")??;
        delays.push(returned_at?.elapsed().as_secs_f64());
    }
    report.add_wanted("the camera returns: longest time to video", worst(delays), "s", 3.0 + gop);
    for list in ["broadcasts", "recordings"] {
        let page = api.value("GET".parse()?, &format!("/v1/streams/{id}/{list}"), None).await?;
        let count = page["items"].as_array().map_or(0, Vec::len);
        ensure!(count == 1, "{count} {list} instead of one: {page}");
    }
    source(api, "DELETE", &id, None).await.map(drop)
}

/// Both servers get their request at the same moment, so they wait for the same keyframe.
async fn on_demand(cluster: &Cluster, api: &Api, camera: &Camera, report: &mut Report) -> anyhow::Result<()> {
    let peer = MediaMtx::on_demand(&root()?, &camera.url()).await?;
    let first_frame = async |url: String| {
        let started = Instant::now();
        timeout(VIDEO_TIMEOUT, async { anyhow::Ok(RtmpViewer::open(&url).await?.until(&camera.keyframes).await?) })
            .await??;
        anyhow::Ok(started.elapsed().as_secs_f64())
    };
    let mut own = Vec::new();
    let mut theirs = Vec::new();
    for round in 0..4 * ROUNDS {
        let id = camera.add(api, "on_demand").await?;
        random_phase().await;
        let times = tokio::try_join!(first_frame(rtmp_url(cluster, 0, &id)), first_frame(peer.ingest_url(round)))?;
        own.push(times.0);
        theirs.push(times.1);
    }
    let delays: Vec<_> = own.iter().zip(&theirs).map(|(own, theirs)| own - theirs).collect();
    report.add("on demand, request to first frame: median", median(&own), "s");
    report.add("the same by MediaMTX", median(&theirs), "s");
    report.add_wanted("later than MediaMTX: median", median(&delays), "s", 0.5);
    report.add("later than MediaMTX: most", worst(delays), "s");
    Ok(())
}

async fn cost(cluster: &mut Cluster, api: &Api, camera: &Camera, report: &mut Report) -> anyhow::Result<()> {
    let edges = [pid(cluster, "edge-0")?, pid(cluster, "edge-1")?];
    let measure = async |ids: &[StreamId]| {
        for id in ids {
            until_live(api, id).await?;
        }
        sleep(2 * KEYFRAME_INTERVAL).await;
        let used = || edges.into_iter().map(cpu_seconds).sum::<anyhow::Result<f64>>();
        let before = used()?;
        let started = Instant::now();
        let mut readers = 0;
        while started.elapsed() < 2 * OBSERVATION {
            readers = connections(camera.rtsp)?.max(readers);
            sleep(Duration::from_secs(1)).await;
        }
        anyhow::Ok(((used()? - before) / started.elapsed().as_secs_f64() * 100.0, readers))
    };
    let mut ids = Vec::new();
    let mut on_first = 0_usize;
    for _ in 0..SOURCES {
        ids.push(camera.add(api, "always").await?);
    }
    let (pulled, readers) = measure(&ids).await?;
    let memory = edges.into_iter().map(resident).sum::<anyhow::Result<u64>>()?;
    report.add("50 sources: memory of two edges", memory as f64 / 1e6, "MB");
    for id in &ids {
        on_first += usize::from(puller(cluster, api, id).await? == 0);
    }
    for id in ids.drain(..) {
        source(api, "DELETE", &id, None).await?;
    }
    until("the camera has no readers", async || Ok(connections(camera.rtsp)? == 0)).await?;
    let mut encoders = Vec::new();
    for edge in (0..2).cycle().take(SOURCES) {
        let created = public_stream(api).await?;
        encoders.push(camera.clip.publish(&rtmp_url(cluster, edge, &created.stream_key))?);
        ids.push(created.stream.id);
    }
    let (pushed, _) = measure(&ids).await?;
    report.add("50 sources: CPU of two edges", pulled, "%");
    report.add("50 RTMP publishers: the same", pushed, "%");
    report.add_wanted("sources to publishers", pulled / pushed, "x", 1.2);
    report.add_wanted("sources on the busier edge", on_first.max(SOURCES - on_first) as f64, "", 26.0);
    report.add_wanted("connections to the camera, at most", readers as f64, "", SOURCES as f64);
    Ok(())
}
