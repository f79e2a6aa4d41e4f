//! Two regions. The stores, control-api, an edge and a node are in the near one; three edges and a node are in the far one.

use super::{Check, check, incomplete, measure, servers::flv, share, target, timed};
use crate::{
    hosts::{
        clients::{FRAME_RATE, HEALTHY_TIMEOUT, Lab, Player},
        deployment::edge_url,
        network::Host,
    },
    link::{Conditions, Direction, Link},
    matrix::poll,
};
use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use reqwest::Method;
use serde_json::json;
use std::time::Duration;
use tokio::time::{Instant, sleep};

const VIDEO: &str = "-vf scale=320:180:flags=neighbor,noise=c0s=40:c0f=t -c:v libx264 -preset ultrafast -g 60 \
                     -b:v 7870k -maxrate 7870k -bufsize 7870k";
/// With the audio.
const BYTES_PER_SECOND: f64 = 1_000_000.0;
const NEAR: [Host; 4] = [Host::Stores, Host::Control, Host::EdgeA, Host::NodeA];
const FAR_EDGES: [Host; 3] = [Host::EdgeB, Host::EdgeC, Host::EdgeD];
const BETWEEN: Conditions =
    Conditions { round_trip: Duration::from_millis(150), loss_percent: 1, queue_bytes: 4 << 20, ..Conditions::PERFECT };
const SAMPLE_DURATION: Duration = Duration::from_secs(20);
/// Longer than a segment of HLS, whose frames arrive together.
const LEAD_DURATION: Duration = Duration::from_secs(5);
/// By protocol, the frames by which a player may fall behind without missing any. FFmpeg polls an HLS playlist, and the phase of its polls
/// drifts through a whole segment.
const DRIFT_FRAMES_MAX: [f64; 3] = [0.0, 0.0, 60.0];
const FREEZE_MAX: Duration = Duration::from_millis(1_500);
const FRAMES_PERCENT_TARGET: f64 = 99.0;
/// After this, a stream that has ended or lost its viewers is no longer fetched.
const LINGER: Duration = Duration::from_secs(3);

pub(super) async fn play(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let links = Box::pin(separate(lab)).await?;
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let audiences = try_join_all(FAR_EDGES.map(|edge| Audience::at(lab, edge, &broadcast.id))).await?;
    let (copies, percent) = sample(&links, &audiences).await;
    let mut checks = vec![
        check("a stream is placed in the near region", broadcast.node == Host::NodeA, "it is in the far one"),
        target("the stream crosses at its bitrate", copies > 1.5, &format!("{copies:.1} copies cross")),
        measure("frames and HLS each cross once", copies <= 2.4, &format!("{copies:.2} times the stream")),
        share(
            "far viewers get every frame",
            least(percent),
            FRAMES_PERCENT_TARGET,
            &format!("WHEP, FLV, HLS: {percent:.1?}%"),
        ),
    ];

    let relay = relay(lab, &broadcast.id).await?;
    let survivors: Vec<_> = audiences.into_iter().filter(|audience| audience.edge != relay).collect();
    let players = survivors.iter().flat_map(|audience| &audience.players[..2]);
    let gaps = join_all(players.map(|player| player.longest_gap(LEAD_DURATION)));
    let (gaps, killed) = tokio::join!(gaps, lab.deployment.kill(relay));
    killed?;
    let freeze = gaps.into_iter().max().unwrap_or_default();
    let (copies, percent) = sample(&links, &survivors).await;
    let figure = format!("{copies:.2} times the stream; WHEP, FLV, HLS: {percent:.1?}%");
    checks.push(timed("viewers outlast their relay", freeze, FREEZE_MAX, &format!("they freeze for {freeze:.1?}")));
    checks.push(measure("the deputy is the only relay then", copies <= 2.4, &figure));
    checks.push(share("the deputy's viewers get every frame", least(percent), FRAMES_PERCENT_TARGET, &figure));

    let publishing = survivors[0].edge;
    let watching = survivors[1].edge;
    drop((broadcast, survivors));
    sleep(LINGER).await;
    let far = Box::pin(far_publisher(lab, &links, publishing, watching)).await;
    checks.extend(far.unwrap_or_else(|error| vec![incomplete("a far publisher is watched", &error)]));
    Ok(checks)
}

async fn far_publisher(lab: &Lab, links: &[Link], publishing: Host, watching: Host) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(publishing, VIDEO).await?;
    let (copies, percent) = sample(links, &[Audience::at(lab, watching, &broadcast.id).await?]).await;
    let stays = broadcast.node == Host::NodeB && copies < 0.05;
    let figure =
        format!("on {}, {copies:.3} times the stream crosses; WHEP, FLV, HLS: {percent:.1?}%", broadcast.node.name());
    Ok(vec![
        measure("a far publisher's media stays in its region", stays, &figure),
        share("a far publisher's viewers get every frame", least(percent), FRAMES_PERCENT_TARGET, &figure),
    ])
}

fn least(percent: [f64; 3]) -> f64 {
    percent.into_iter().fold(100.0, f64::min)
}

/// Gives every edge and node its region, and returns the links between the two.
async fn separate(lab: &mut Lab) -> anyhow::Result<Vec<Link>> {
    for (edge, node, region) in [(Host::EdgeA, Host::NodeA, "near"), (Host::EdgeB, Host::NodeB, "far")] {
        let change = json!({ "region": region });
        lab.deployment.api.value(Method::PATCH, &format!("/v1/nodes/{}", node.name()), Some(&change)).await?;
        lab.deployment.restart(edge, &format!("EDGE_REGION={region}")).await?;
    }
    for edge in [Host::EdgeC, Host::EdgeD] {
        lab.network.add(edge).await?;
        lab.deployment.start_edge(edge, "EDGE_REGION=far").await?;
    }
    let mut links = Vec::new();
    for (near, far) in
        NEAR.into_iter().flat_map(|near| FAR_EDGES.into_iter().chain([Host::NodeB]).map(move |far| (near, far)))
    {
        links.push(lab.network.set(near, far, BETWEEN).await?);
    }
    let have_regions = async || {
        let edges = lab.deployment.api.edges().await.ok()?.items;
        (edges.len() == 1 + FAR_EDGES.len() && edges.iter().all(|edge| edge.region.is_some())).then_some(())
    };
    poll(HEALTHY_TIMEOUT, have_regions).await.context("the edges are not listed with their regions")?;
    lab.deployment.until_nodes_are_up().await.map(|()| links)
}

/// The relay that the API names.
async fn relay(lab: &Lab, stream: &str) -> anyhow::Result<Host> {
    let route = lab.deployment.api.value(Method::GET, &format!("/v1/streams/{stream}/route?explain=1"), None).await?;
    let edges = lab.deployment.api.edges().await?.items;
    let relay =
        edges.iter().find(|edge| route["relays"][0]["edge"] == edge.id.as_str()).context("the route has no relay")?;
    FAR_EDGES.into_iter().find(|edge| relay.url == edge_url(*edge)).context("the relay is in the near region")
}

struct Audience {
    edge: Host,
    /// WHEP, HTTP-FLV and HLS.
    players: [Player; 3],
}

impl Audience {
    async fn at(lab: &Lab, edge: Host, stream: &str) -> anyhow::Result<Self> {
        let whep = Player::whep(edge, stream).await?.playing("WHEP").await?;
        let flv = flv(lab, edge, stream)?.playing("HTTP-FLV").await?;
        let hls = lab.player(None, &format!("{}/live/{stream}.m3u8", edge_url(edge)))?.playing("HLS").await?;
        Ok(Self { edge, players: [whep, flv, hls] })
    }
}

/// The traffic between the regions as a multiple of the stream, and the least share of frames that a viewer gets by each protocol.
async fn sample(links: &[Link], audiences: &[Audience]) -> (f64, [f64; 3]) {
    let crossed = || {
        links.iter().flat_map(|link| [Direction::Up, Direction::Down].map(|way| link.offered_bytes(way))).sum::<u64>()
    };
    let started = Instant::now();
    let players = || audiences.iter().flat_map(|it| &it.players);
    let leads = async || join_all(players().map(|player| lead(player, started))).await;
    let missed = || players().map(|player| player.progress().missed).collect::<Vec<_>>();
    let first = leads().await;
    let missed_before = missed();
    let before = crossed();
    let since = Instant::now();
    sleep(SAMPLE_DURATION.saturating_sub(LEAD_DURATION)).await;
    let last = leads().await;
    let mut least = [100.0_f64; 3];
    let frames = since.elapsed().as_secs_f64() * f64::from(FRAME_RATE);
    for (index, missed) in missed().into_iter().enumerate() {
        let behind = first[index] - last[index] - DRIFT_FRAMES_MAX[index % 3];
        let lacking = behind.max(f64::from(missed - missed_before[index]));
        least[index % 3] = least[index % 3].min(100.0 * (1.0 - lacking / frames));
    }
    ((crossed() - before) as f64 / (since.elapsed().as_secs_f64() * BYTES_PER_SECOND), least)
}

/// How far a player's count of frames is ahead of the clock at best. That falls by the frames it misses, but not by jitter.
async fn lead(player: &Player, started: Instant) -> f64 {
    let until = Instant::now() + LEAD_DURATION;
    let mut best = f64::MIN;
    while Instant::now() < until {
        best = best.max(player.progress().frames as f64 - started.elapsed().as_secs_f64() * f64::from(FRAME_RATE));
        sleep(Duration::from_millis(20)).await;
    }
    best
}
