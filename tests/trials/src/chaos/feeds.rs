//! FFmpeg processes that publish and play by RTMP and SRT. A feed is one publisher, with one viewer of each protocol.

use super::{observer::Observer, tally::FeedLosses};
use crate::{
    matrix::{EdgeAddress, edge_address, ffmpeg},
    trial::{self, locked},
};
use anyhow::ensure;
use std::{
    collections::{BTreeMap, BTreeSet},
    path::PathBuf,
    process::Stdio,
    sync::{Arc, Mutex},
    time::Duration,
};
use supervisor::{api::Api, cluster::Cluster, say};
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::ChildStdout,
    task::JoinSet,
    time::{Instant, sleep, timeout},
};

const CLIP: &str = "clip.mp4";
const ENCODING: &str = "-f lavfi -i testsrc2=s=64x64:r=10 -f lavfi -i sine=r=48000 -t 32 \
                        -c:v libx264 -profile:v baseline -g 10 -sc_threshold 0 -c:a aac -aac_coder fast -b:a 32k";
/// Feeds that may be added to the initial ones before a node must carry both protocols.
const EXTRA_FEEDS_MAX: usize = 12;
const START_TIMEOUT: Duration = Duration::from_secs(20);
const RECONNECT_DELAY: Duration = Duration::from_secs(1);
/// Starting FFmpeg takes a burst of CPU, so clients that were cut together restart one after the other.
const RESTART_INTERVAL: Duration = Duration::from_millis(400);
static RESTART_TURN: tokio::sync::Mutex<()> = tokio::sync::Mutex::const_new(());
/// A viewer reconnects after this long without video. It exceeds every gap that is allowed.
const VIDEO_TIMEOUT: Duration = Duration::from_secs(12);
/// A viewer is playing if its last frame is younger than this.
const PLAYING: Duration = Duration::from_secs(1);
const POLL_INTERVAL: Duration = Duration::from_millis(200);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Transport {
    Rtmp,
    Srt,
}

impl Transport {
    const ALL: [Self; 2] = [Self::Rtmp, Self::Srt];

    const fn name(self) -> &'static str {
        match self {
            Self::Rtmp => "rtmp",
            Self::Srt => "srt",
        }
    }

    /// FFmpeg's arguments: for a publisher with a `key`, otherwise for a viewer that prints a line per video frame.
    fn arguments(self, edge: &EdgeAddress, stream: &str, key: Option<&str>) -> String {
        let rtmp = format!("rtmp://{}/live/{stream}", edge.rtmp);
        let srt = format!("srt://{}?streamid=#!::r=live/{stream}", edge.srt);
        let publish = format!("-re -stream_loop -1 -i {CLIP} -c copy");
        let play =
            |url| format!("-analyzeduration 1500000 -i {url} -map 0:v -c copy -flush_packets 1 -f framecrc pipe:1");
        match (self, key) {
            (Self::Rtmp, Some(key)) => format!("{publish} -f flv {rtmp}?token={key}"),
            (Self::Srt, Some(key)) => format!("{publish} -f mpegts {srt},m=publish,token={key}"),
            (Self::Rtmp, None) => play(rtmp),
            (Self::Srt, None) => play(format!("{srt},m=request")),
        }
    }
}

/// What a client has experienced since the last [`Feeds::reset`].
#[derive(Default)]
struct Record {
    disconnected: bool,
    last_frame: Option<Instant>,
    longest_gap: Duration,
}

struct Client {
    /// Also the name of its log.
    name: String,
    stream: String,
    transport: Transport,
    publishes: bool,
    record: Arc<Mutex<Record>>,
}

impl Client {
    fn lacks_video(&self) -> bool {
        !self.publishes && locked(&self.record).last_frame.is_none_or(|at| at.elapsed() > PLAYING)
    }
}

/// Dropping it kills the processes.
pub(crate) struct Feeds {
    /// Holds the clip and the logs.
    dir: PathBuf,
    edges: Vec<EdgeAddress>,
    /// Streams with their keys, for feeds that have not started.
    unused: Vec<(String, String)>,
    clients: Vec<Client>,
    tasks: JoinSet<()>,
}

impl Feeds {
    /// Starts one feed of each protocol at each edge.
    pub(crate) async fn start(cluster: &Cluster) -> anyhow::Result<Self> {
        let dir = cluster.plan().data.join("feeds");
        std::fs::create_dir_all(&dir)?;
        ffmpeg::run(ffmpeg::command(ENCODING).arg(dir.join(CLIP))).await?;
        let edges: Vec<_> = (0..cluster.plan().options.shape.edges).map(|edge| edge_address(cluster, edge)).collect();
        let initial = edges.len() * Transport::ALL.len();
        let unused = streams(&trial::account(cluster).await?, initial + EXTRA_FEEDS_MAX).await?;
        let mut feeds = Self { dir, edges, unused, clients: Vec::new(), tasks: JoinSet::new() };
        (0..initial).try_for_each(|_| feeds.add())?;
        Ok(feeds)
    }

    /// Successive feeds alternate between the protocols, and each pair publishes at the next edge.
    fn add(&mut self) -> anyhow::Result<()> {
        let Some((stream, key)) = self.unused.pop() else {
            anyhow::bail!("no node carries both an RTMP and an SRT publisher");
        };
        let index = self.clients.iter().filter(|client| client.publishes).count();
        let ingest = Transport::ALL[index % 2];
        let first_edge = index / 2;
        let roles = [(ingest, Some(key.as_str())), (Transport::Rtmp, None), (Transport::Srt, None)];
        for (offset, (transport, key)) in roles.into_iter().enumerate() {
            let role = if key.is_some() { "publisher".to_owned() } else { format!("{}-viewer", transport.name()) };
            let name = format!("{}-feed-{index}-{role}", ingest.name());
            let record = Arc::default();
            let mut attempts: Vec<_> = self.edges.iter().map(|edge| transport.arguments(edge, &stream, key)).collect();
            attempts.rotate_left((first_edge + offset) % self.edges.len());
            let publishes = key.is_some();
            let log = self.dir.join(&name).with_extension("log");
            self.tasks.spawn(keep_running(attempts, publishes, self.dir.clone(), log, Arc::clone(&record)));
            self.clients.push(Client { name, stream: stream.clone(), transport, publishes, record });
        }
        Ok(())
    }

    /// Adds feeds until a node carries publishers of both protocols.
    pub(crate) async fn gather(&mut self, observer: &Observer) -> anyhow::Result<()> {
        while self.nodes_with_both(&observer.placements().await).is_empty() {
            self.add()?;
            ensure!(self.settled(START_TIMEOUT).await, "RTMP or SRT viewers have no video");
        }
        Ok(())
    }

    /// `placements` maps streams to nodes.
    pub(crate) fn nodes_with_both<'a>(&self, placements: &'a BTreeMap<String, String>) -> BTreeSet<&'a str> {
        let [rtmp, srt] = Transport::ALL.map(|transport| {
            let publishers = self.clients.iter().filter(|client| client.publishes && client.transport == transport);
            publishers.filter_map(|client| Some(placements.get(&client.stream)?.as_str())).collect::<BTreeSet<_>>()
        });
        &rtmp & &srt
    }

    /// Waits until every viewer is playing, and returns whether that happened.
    pub(crate) async fn settled(&self, within: Duration) -> bool {
        let playing = async {
            while self.clients.iter().any(Client::lacks_video) {
                sleep(POLL_INTERVAL).await;
            }
        };
        timeout(within, playing).await.is_ok()
    }

    /// Starts the window of [`Self::losses`].
    pub(crate) fn reset(&self) {
        for client in &self.clients {
            let mut record = locked(&client.record);
            *record = Record { last_frame: record.last_frame, ..Record::default() };
        }
    }

    /// `on_node` tells whether a stream was on the faulty node.
    pub(crate) fn losses(&self, on_node: impl Fn(&str) -> bool) -> FeedLosses {
        let names = |chosen: fn(&Client) -> bool| {
            self.clients.iter().filter(|client| chosen(client)).map(|client| client.name.clone()).collect()
        };
        let gap = |client: &Client| {
            let record = locked(&client.record);
            Some((record.longest_gap.max(record.last_frame?.elapsed()), client.name.clone()))
        };
        FeedLosses {
            clients: self.clients.len(),
            on_node: self.clients.iter().filter(|client| on_node(&client.stream)).count(),
            disconnected: names(|client| locked(&client.record).disconnected),
            longest_gap: self.clients.iter().filter_map(gap).max(),
            unrecovered: names(Client::lacks_video),
        }
    }
}

async fn streams(owner: &Api, count: usize) -> anyhow::Result<Vec<(String, String)>> {
    let mut streams = Vec::new();
    for index in 0..count {
        let created = trial::stream(owner, &format!("Feed {index}")).await?;
        streams.push((created.stream.id.to_string(), created.stream_key));
    }
    Ok(streams)
}

/// Runs FFmpeg again whenever it ends. `attempts` holds its arguments for each edge.
async fn keep_running(attempts: Vec<String>, publishes: bool, dir: PathBuf, log: PathBuf, record: Arc<Mutex<Record>>) {
    for arguments in attempts.iter().cycle() {
        // A viewer that arrives before its publisher would be refused, and move to another edge.
        if !publishes {
            sleep(RECONNECT_DELAY).await;
        }
        let mut command = ffmpeg::command(arguments);
        match ffmpeg::spawn(command.current_dir(&dir).stdout(Stdio::piped()), &log) {
            Ok(mut child) => match child.stdout.take().filter(|_| !publishes) {
                Some(frames) => time_frames(frames, &record).await,
                None => drop(child.wait().await),
            },
            Err(error) => say::note(&format!("chaos: {error:#}")),
        }
        locked(&record).disconnected = true;
        if publishes {
            sleep(RECONNECT_DELAY).await;
        }
        let _turn = RESTART_TURN.lock().await;
        sleep(RESTART_INTERVAL).await;
    }
}

/// Returns when the viewer exits or has had no video for too long.
async fn time_frames(frames: ChildStdout, record: &Mutex<Record>) {
    let mut lines = BufReader::new(frames).lines();
    while let Ok(Ok(Some(line))) = timeout(VIDEO_TIMEOUT, lines.next_line()).await {
        if !line.starts_with('#') {
            let mut record = locked(record);
            let gap = record.last_frame.replace(Instant::now()).map(|previous| previous.elapsed());
            record.longest_gap = record.longest_gap.max(gap.unwrap_or_default());
        }
    }
}
