//! A media node is killed, frozen, restarted or drained: how long its streams' viewers have no new picture, and whether sound and picture stay together.
//!
//! A cluster of real processes with 20 publishers, five of them with sound, and two viewers of each, who decode. Only the viewers of streams that
//! were on the node are counted. A stream moves at most once in 10 s, so there is more between two faults.

use crate::{
    cluster::{public_stream, until, with_cluster},
    report::{Latencies, Report},
};
use anyhow::Context as _;
use futures_util::{StreamExt as _, TryStreamExt as _, future::join_all, stream};
use local::{api::Api, cluster::Cluster, ports::Shape};
use proto::StreamId;
use rustix::process::Signal;
use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};
use tokio_util::sync::CancellationToken;
use trials::media::{self, Clip, PlayOptions, PublishOptions, SessionHandle, Source, State, Stats, TestPicture};

const SHAPE: Shape = Shape { controls: 2, edges: 2, nodes: 3 };
const PUBLISHERS: usize = 20;
/// Those with sound, which is encoded in real time.
const WITH_SOUND: usize = 5;
const VIEWERS_EACH: usize = 2;
/// How often each fault is done.
const ROUNDS: usize = 3;
/// Quiet before a fault, which is also looked at, and what is looked at after it.
const BEFORE: Duration = Duration::from_secs(12);
const AFTER: Duration = Duration::from_secs(6);
/// Longest wait for anything.
const WITHIN: Duration = Duration::from_secs(40);
/// Sound may be off its picture by no more after the switch than before, ms.
const TOGETHER_MS: f64 = 40.0;

/// What is done to the node, with the wanted gap in ms: median and p99.
#[derive(Debug, Clone, Copy)]
enum Fault {
    Kill,
    Freeze,
    Restart,
    Drain,
}

impl Fault {
    const ALL: [(Self, &'static str, f64, f64); 4] = [
        (Self::Kill, "killed", 150.0, 500.0),
        (Self::Freeze, "frozen", 500.0, 1_000.0),
        (Self::Restart, "restarted", 300.0, 1_000.0),
        (Self::Drain, "drained", 500.0, 1_000.0),
    ];
}

/// What one viewer saw of one fault.
struct Seen {
    gap: Duration,
    /// By how much more the sound was off its picture than before; `None`: there is none.
    apart: Option<Duration>,
    lost: bool,
}

/// Measures.
pub async fn run() -> anyhow::Result<Report> {
    with_cluster(SHAPE, measure).await
}

async fn measure(cluster: &mut Cluster, api: &Api) -> anyhow::Result<Report> {
    let (origin, local_ip) = (cluster.origin(), Some(cluster.plan().options.host));
    let (mut publishers, mut viewers) = (Vec::new(), Vec::new());
    let clip = Clip::moving(30).await?;
    for number in 0..PUBLISHERS {
        let made = public_stream(api).await?;
        let id = made.stream.id;
        let url = format!("{origin}/rtc/v1/whip/{id}");
        let source = if number < WITH_SOUND {
            Source::TestPicture(TestPicture { width: 160, height: 90, video_kbps: 100, ..TestPicture::default() })
        } else {
            Source::Clip(clip.clone())
        };
        let options = PublishOptions { url, token: Some(made.stream_key), local_ip, source, ..Default::default() };
        let publisher = media::publish(options).await?;
        publisher.until(WITHIN, |stats| stats.frames_video > 1).await?;
        publishers.push(publisher);
        for _ in 0..VIEWERS_EACH {
            let url = format!("{origin}/rtc/v1/whep/{id}");
            let viewer = media::play(PlayOptions { url, local_ip, ..Default::default() }).await?;
            viewer.until(WITHIN, |stats| stats.frames_video > 1).await?;
            viewers.push((id.clone(), viewer));
        }
    }
    let mut report = Report::new("a media node goes, and its streams go on");
    report.add("streams", u32::try_from(PUBLISHERS).map_or(0.0, f64::from), "");
    for (fault, name, median, most) in Fault::ALL {
        let (mut gaps, mut apart, mut lost) = (Latencies::default(), Latencies::default(), 0_u32);
        for _ in 0..ROUNDS {
            for seen in Box::pin(strike(cluster, api, fault, &viewers)).await? {
                gaps.add(seen.gap);
                seen.apart.into_iter().for_each(|by| apart.add(by));
                lost += u32::from(seen.lost);
            }
        }
        report.add_wanted(
            format!("{name}: longest time without a new picture, p50"),
            gaps.percentile(50),
            "ms",
            median,
        );
        report.add_wanted(format!("{name}: … p99"), gaps.percentile(99), "ms", most);
        report.add_wanted(format!("{name}: sound off its picture, p99"), apart.percentile(99), "ms", TOGETHER_MS);
        report.add_wanted(format!("{name}: sessions lost"), f64::from(lost), "", 0.0);
    }
    let mut left = stream::iter(publishers.into_iter().chain(viewers.into_iter().map(|(_, viewer)| viewer)))
        .map(SessionHandle::stop)
        .buffer_unordered(8);
    while let Some(stats) = left.next().await {
        stats?;
    }
    Ok(report)
}

/// Does it to the node with the most streams, and undoes it.
async fn strike(
    cluster: &mut Cluster,
    api: &Api,
    fault: Fault,
    viewers: &[(StreamId, SessionHandle)],
) -> anyhow::Result<Vec<Seen>> {
    whole(api).await?;
    let struck = CancellationToken::new();
    let eyes: Vec<_> = viewers.iter().map(|(_, viewer)| tokio::spawn(look(viewer.watch(), struck.clone()))).collect();
    tokio::time::sleep(BEFORE).await;
    let homes = homes(api, viewers).await?;
    let mut loads: BTreeMap<&str, usize> = BTreeMap::new();
    homes.iter().for_each(|home| *loads.entry(home).or_default() += 1);
    let node = loads.iter().max_by_key(|(_, load)| **load).context("no stream is live")?.0.to_string();
    struck.cancel();
    match fault {
        Fault::Kill => drop(cluster.children().kill(&node).await?),
        Fault::Freeze => cluster.children().signal(&node, Signal::STOP)?,
        Fault::Restart => {
            cluster.children().stop_one(&node).await?;
            cluster.children().start_again(&node).await?;
        }
        Fault::Drain => api.drain(&node, true).await?,
    }
    let seen = join_all(eyes).await;
    match fault {
        Fault::Kill => cluster.children().start_again(&node).await?,
        Fault::Freeze => cluster.children().signal(&node, Signal::CONT)?,
        Fault::Restart => {}
        Fault::Drain => api.drain(&node, false).await?,
    }
    let on_it = homes.iter().zip(seen).filter(|(home, _)| **home == node);
    on_it.map(|(_, seen)| Ok(seen?)).collect()
}

/// The node of each viewer's stream.
async fn homes(api: &Api, viewers: &[(StreamId, SessionHandle)]) -> anyhow::Result<Vec<String>> {
    let home = async |id: &StreamId| {
        let live = api.stream(id).await?.live.context("a stream is not live")?;
        anyhow::Ok(live.node.context("the API does not say where a stream is")?.to_string())
    };
    stream::iter(viewers).then(|(id, _)| home(id)).try_collect().await
}

/// Waits until every node is up.
async fn whole(api: &Api) -> anyhow::Result<()> {
    let all_up = async || Ok(api.nodes().await?.items.iter().all(|node| node.state == "up" && !node.draining));
    until("every media node is up", all_up).await
}

/// Looks at a viewer's counters until a while after the fault.
async fn look(mut stats: tokio::sync::watch::Receiver<Stats>, struck: CancellationToken) -> Seen {
    let mut seen = Seen { gap: Duration::ZERO, apart: None, lost: false };
    // How late sound and pictures came at least, before and after.
    let mut least = [[i32::MAX; 2]; 2];
    let (mut frames, mut newest, mut until) = (0, Instant::now(), None);
    while until.is_none_or(|until| Instant::now() < until) {
        let changed = tokio::time::timeout(Duration::from_millis(100), stats.changed()).await;
        let now = *stats.borrow_and_update();
        seen.lost |= matches!(changed, Ok(Err(_))) || now.state == State::Lost;
        if seen.lost {
            break;
        }
        if struck.is_cancelled() && until.is_none() {
            until = Some(Instant::now() + AFTER);
        }
        // Its late arrivals are the fault's, what comes after them is not.
        let settled = until.is_some_and(|until| until.saturating_duration_since(Instant::now()) < AFTER / 2);
        if let Some(least) = least.get_mut(usize::from(until.is_some())).filter(|_| until.is_none() || settled) {
            least.iter_mut().zip(now.late_ms).for_each(|(least, late)| *least = late.min(*least));
        }
        if now.frames_video != frames {
            if until.is_some() {
                seen.gap = seen.gap.max(newest.elapsed());
            }
            (frames, newest) = (now.frames_video, Instant::now());
        }
    }
    seen.gap = seen.gap.max(newest.elapsed());
    let [before, after] = least.map(|[sound, pictures]| sound.saturating_sub(pictures));
    let has_sound = stats.borrow().frames_audio > 0;
    seen.apart = has_sound.then(|| Duration::from_millis(after.abs_diff(before).into()));
    seen
}
