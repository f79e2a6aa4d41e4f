//! What cameras cost all processes of a cluster, beside a MediaMTX that pulls the same ones.

use crate::{
    cluster::{first_edge, paced, root, until, until_live, with_settings},
    ffmpeg::{Clip, ffmpeg, random_phase},
    mediamtx::MediaMtx,
    metrics::Metrics,
    report::{Report, median, worst},
    sources::{connections, source},
};
use anyhow::{Context as _, ensure};
use kit::testing::free_port;
use local::{api::Api, cluster::Cluster, ports::Shape, say};
use proto::{StreamId, api::CreateStream, stream::Visibility};
use reqwest::Method;
use serde_json::json;
use std::{
    net::{Ipv4Addr, SocketAddr},
    path::{Path, PathBuf},
    time::{Duration, Instant},
};
use tokio::{process::Child, time::sleep};
use trials::{
    matrix::Browser,
    scenarios::{Cost, Usage},
    trial::Scratch,
};

/// The last packages HLS without viewers, as Keystone does.
const SERVERS: [&str; 3] = ["Keystone", "MediaMTX", "MediaMTX with hlsAlwaysRemux"];
const HEVC_CAMERAS: usize = 10;
const RECORDED_CAMERAS: usize = 100;
const FRAME_RATE: f64 = 25.0;
const RUNS: usize = 3;
const PERIOD: Duration = Duration::from_secs(10);
/// Until the HLS windows are full.
const WARM_UP: Duration = Duration::from_secs(30);
const PLAY_TIMEOUT: Duration = Duration::from_secs(20);
const CPU_RATIO_MAX: f64 = 1.5;
const MEMORY_RATIO_MAX: f64 = 1.2;
const START_MAX_SECONDS: f64 = 3.0;
/// A viewer receives whole segments, so its count may lag by two of them.
const VIEWER_LAG_MAX: Duration = Duration::from_secs(4);

#[derive(Debug, Clone, Copy, PartialEq, Eq, clap::ValueEnum)]
pub enum Part {
    /// Ten 1080p HEVC cameras, unwatched and by HLS.
    Hevc,
    /// One of them on the watch page of a browser without HEVC.
    HevcPage,
    /// 100 recorded H.264 cameras.
    Recorded,
}

/// In the order of [`SERVERS`].
struct Load {
    cpu_percent: [f64; 3],
    mib: [f64; 3],
}

struct Site<'a> {
    cluster: &'a Cluster,
    api: &'a Api,
    pids: Vec<u32>,
    peers: [MediaMtx; 2],
    rtsp: SocketAddr,
    dir: &'a Path,
}

pub async fn run(part: Part) -> anyhow::Result<Report> {
    let (dir, rtsp) = (Scratch::new("cameras"), SocketAddr::from((Ipv4Addr::LOCALHOST, free_port())));
    let camera = MediaMtx::as_camera(&root()?, rtsp).await?;
    let _encoder = match part {
        Part::Hevc | Part::HevcPage => publish_hevc(&dir, rtsp).await?,
        Part::Recorded => Clip::encode_as(&dir, 1, "640x360", "500k").await?.publish(&camera.ingest_url(0))?,
    };
    let mut settings = vec![("SOURCE_NETWORKS", "127.0.0.1/32")];
    // A budget that would allow a conversion.
    settings.extend((part == Part::Hevc).then_some(("EDGE_TRANSCODE_CORES", "2")));
    with_settings(Shape { controls: 1, edges: 1, nodes: 1 }, &settings, async |cluster, api| {
        let pids = cluster.children().running().into_iter().map(|(_, pid)| pid).collect();
        let peers = [MediaMtx::for_cameras(&root()?, false).await?, MediaMtx::for_cameras(&root()?, true).await?];
        let site = Site { cluster, api, pids, peers, rtsp, dir: dir.path() };
        match part {
            Part::Hevc => site.hevc().await,
            Part::HevcPage => site.page().await,
            Part::Recorded => site.recorded().await,
        }
    })
    .await
}

fn camera_url(rtsp: SocketAddr) -> String {
    format!("rtsp://{rtsp}/live/0")
}

/// Like a camera's: 4 Mbit/s, an IDR frame every 2 s, and neither B-frames nor audio.
async fn publish_hevc(dir: &Scratch, rtsp: SocketAddr) -> anyhow::Result<Child> {
    let file = dir.path().join("hevc.mp4");
    let mut encode = ffmpeg(&format!(
        "-f lavfi -i testsrc2=s=1920x1080:r={FRAME_RATE} -t 4 -c:v libx265 -preset ultrafast -tune zerolatency -g 50 \
         -b:v 4M -x265-params log-level=error:open-gop=0"
    ));
    ensure!(encode.arg(&file).status().await?.success(), "FFmpeg with libx265 is required");
    let output = "-c copy -rtsp_transport tcp -f rtsp".split(' ');
    Ok(ffmpeg("-re -stream_loop -1 -i").arg(file).args(output).arg(camera_url(rtsp)).spawn()?)
}

impl Site<'_> {
    async fn hevc(&self) -> anyhow::Result<Report> {
        let (mut report, idle) = (Report::new("Ten HEVC cameras, 1080p25 at 4 Mbit/s"), self.load().await?);
        let ids = self.add_to_all(HEVC_CAMERAS, None).await?;
        let unwatched = self.load().await?;
        let ours = ids.iter().map(|id| format!("{}/live/{id}.m3u8?video=original", self.cluster.origin()));
        let theirs =
            (0..ids.len()).map(|index| format!("http://{}{}", self.peers[0].hls, MediaMtx::playlist_path(index)));
        let open = |(index, url): (usize, String)| Viewer::open(&url, self.dir.join(format!("{index}.crc")));
        let viewers = ours.chain(theirs).enumerate().map(open).collect::<anyhow::Result<Vec<_>>>()?;
        sleep(WARM_UP).await;
        let (before, started) =
            (viewers.iter().map(Viewer::frames).collect::<anyhow::Result<Vec<_>>>()?, Instant::now());
        let watched = self.load().await?;
        let due = started.elapsed().saturating_sub(VIEWER_LAG_MAX).as_secs_f64() * FRAME_RATE;
        for (index, (viewer, before)) in viewers.iter().zip(before).enumerate() {
            ensure!((viewer.frames()? - before) as f64 >= due, "viewer {index} fell behind");
        }
        for (what, load, servers) in [("unwatched", unwatched, &SERVERS[..]), ("by HLS", watched, &SERVERS[..2])] {
            load.compare(&idle, what, servers, Some(MEMORY_RATIO_MAX), &mut report);
        }
        report.add_wanted("transcoders", self.transcoders().await?, "jobs", 0.0);
        Ok(report)
    }

    async fn page(&self) -> anyhow::Result<Report> {
        let (ids, mut seconds) = (self.add(HEVC_CAMERAS, false).await?, Vec::new());
        let browser = Browser::start(&root()?, &self.dir.join("browser.log"), 1).await?;
        sleep(PERIOD).await;
        for id in &ids[..RUNS] {
            until("no transcoder runs", async || Ok(self.transcoders().await? < 1.0)).await?;
            random_phase().await;
            let url = format!("{}/watch/{id}", self.cluster.origin());
            seconds.push(browser.time_to_video(&url, PLAY_TIMEOUT).await?.as_secs_f64());
            ensure!(self.transcoders().await? > 0.0, "the page played without a copy: use a browser without HEVC");
        }
        browser.stop().await?;
        let mut report = Report::new("One of ten 1080p HEVC cameras, in a browser without HEVC");
        report.add("link to moving video: median", median(&seconds), "s");
        report.add_wanted("link to moving video: longest", worst(seconds), "s", START_MAX_SECONDS);
        Ok(report)
    }

    async fn recorded(&self) -> anyhow::Result<Report> {
        let (mut report, idle) = (Report::new("100 recorded H.264 cameras at 0.5 Mbit/s"), self.load().await?);
        let ids = self.add_to_all(RECORDED_CAMERAS, Some(self.dir)).await?;
        self.load().await?.compare(&idle, "recording", &SERVERS, None, &mut report);
        for (index, name) in SERVERS[1..].iter().enumerate() {
            let folders = std::fs::read_dir(self.dir.join(format!("{index}/live")))?.count();
            ensure!(folders == ids.len(), "{name} does not record every camera");
        }
        for id in ids {
            let list = paced(async || self.api.value(Method::GET, &format!("/v1/streams/{id}/recordings"), None).await)
                .await?;
            let newest = &list["items"][0];
            ensure!(
                newest["state"] == "recording" && newest["bytes"].as_u64() > Some(0),
                "{id} is not recorded: {list}"
            );
        }
        Ok(report)
    }

    async fn add(&self, count: usize, record: bool) -> anyhow::Result<Vec<StreamId>> {
        let settings = CreateStream {
            title: "Camera".to_owned(),
            record,
            visibility: Visibility::Public,
            ..CreateStream::default()
        };
        let mut ids = Vec::new();
        for _ in 0..count {
            let id = paced(async || self.api.create_stream(&settings).await).await?.stream.id;
            source(self.api, "PUT", &id, Some(&json!({ "url": camera_url(self.rtsp) }))).await?;
            ids.push(id);
        }
        for id in &ids {
            until_live(self.api, id).await?;
        }
        Ok(ids)
    }

    async fn add_to_all(&self, count: usize, folder: Option<&Path>) -> anyhow::Result<Vec<StreamId>> {
        let (expected, ids) =
            (connections(self.rtsp)? + SERVERS.len() * count, self.add(count, folder.is_some()).await?);
        for (index, peer) in self.peers.iter().enumerate() {
            peer.pull(&camera_url(self.rtsp), count, folder.map(|folder| folder.join(index.to_string())).as_deref())?;
        }
        sleep(WARM_UP).await;
        let open = connections(self.rtsp)?;
        ensure!(open == expected, "the camera has {open} connections instead of {expected}");
        Ok(ids)
    }

    async fn load(&self) -> anyhow::Result<Load> {
        let read = || {
            self.pids
                .iter()
                .copied()
                .chain(self.peers.iter().map(|peer| peer.process.id()))
                .map(Usage::of)
                .collect::<anyhow::Result<Vec<_>>>()
        };
        let mut runs = Vec::new();
        for _ in 0..RUNS {
            let before = read()?;
            sleep(PERIOD).await;
            let mut ours: Vec<_> = read()?.iter().zip(&before).map(|(after, before)| after.since(before)).collect();
            say::note(&ours.iter().map(ToString::to_string).collect::<Vec<_>>().join("; "));
            let (packaging, default) = (ours.split_off(self.pids.len() + 1), ours.split_off(self.pids.len()));
            runs.push([ours, default, packaging]);
        }
        let medians = |figure: fn(&Cost) -> f64| {
            [0, 1, 2]
                .map(|server| median(&runs.iter().map(|run| run[server].iter().map(figure).sum()).collect::<Vec<_>>()))
        };
        Ok(Load { cpu_percent: medians(|cost| 100.0 * cost.cores()), mib: medians(Cost::mib) })
    }

    async fn transcoders(&self) -> anyhow::Result<f64> {
        let jobs = Metrics::scrape(first_edge(self.cluster)).await?.sum("keystone_edge_transcode_jobs", "")?;
        jobs.context("the edge does not count its transcoders")
    }
}

impl Load {
    /// Reports the servers above `idle`, and Keystone's ratio to each of the others.
    fn compare(&self, idle: &Self, what: &str, servers: &[&str], memory_max: Option<f64>, report: &mut Report) {
        let cpu = |server: usize| self.cpu_percent[server] - idle.cpu_percent[server];
        let mib = |server: usize| self.mib[server] - idle.mib[server];
        for (server, name) in servers.iter().enumerate() {
            report.add(format!("{what}: CPU above idle, {name}"), cpu(server), "% of a core");
            report.add(format!("{what}: memory above idle, {name}"), mib(server), "MiB");
        }
        for (server, name) in servers.iter().enumerate().skip(1) {
            report.add_wanted(format!("{what}: CPU, Keystone / {name}"), cpu(0) / cpu(server), "×", CPU_RATIO_MAX);
            let (label, ratio) = (format!("{what}: memory, Keystone / {name}"), mib(0) / mib(server));
            match memory_max {
                Some(limit) => report.add_wanted(label, ratio, "×", limit),
                None => report.add(label, ratio, "×"),
            }
        }
    }
}

/// FFmpeg plays HLS without decoding it, and writes a line for each frame.
struct Viewer {
    index: PathBuf,
    _child: Child,
}

impl Viewer {
    fn open(url: &str, index: PathBuf) -> anyhow::Result<Self> {
        let child = ffmpeg(&format!("-i {url} -map 0:v:0 -c copy -flush_packets 1 -f framecrc")).arg(&index).spawn()?;
        Ok(Self { index, _child: child })
    }

    fn frames(&self) -> anyhow::Result<usize> {
        let index = std::fs::read_to_string(&self.index).context("a viewer has received nothing")?;
        ensure!(index.contains("#codec_id 0: hevc"), "a viewer does not receive HEVC");
        Ok(index.lines().count())
    }
}
