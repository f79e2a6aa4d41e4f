//! Faults of the servers, and of the network between them.

use super::{Check, SLACK, check, failover::FREEZES_MAX, incomplete};
use crate::{
    hosts::{
        clients::{Broadcast, HEALTHY_TIMEOUT, LIGHT_VIDEO, Lab, Player, STREAMS_TO_FILL_A_NODE, VIDEO},
        deployment::{SITE, edge_url, readiness_url},
        network::Host,
        page::{Pages, play_on, settle_if_open, shown_if_open, wait},
    },
    link::Conditions,
    matrix::poll,
};
use anyhow::{Context as _, ensure};
use futures_util::future::join_all;
use reqwest::Client;
use serde_json::Value;
use std::time::Duration;
use tokio::time::sleep;

/// Five seconds to recover, and one to play.
const RECOVERY_TIMEOUT: Duration = Duration::from_secs(6);
/// Frames that were on their way when a fault began have arrived after this time.
const DRAIN_TIME: Duration = Duration::from_secs(1);
const REQUEST_TIMEOUT: Duration = Duration::from_secs(12);

pub(super) fn flv(lab: &Lab, edge: Host, stream: &str) -> anyhow::Result<Player> {
    lab.player(None, &format!("{}/live/{stream}.flv", edge_url(edge)))
}

fn http() -> reqwest::Result<Client> {
    Client::builder().no_proxy().timeout(REQUEST_TIMEOUT).build()
}

async fn kill_silently(lab: &mut Lab, host: Host) -> anyhow::Result<()> {
    lab.network.isolate(host).await?;
    lab.deployment.kill(host).await
}

pub(super) async fn dead_node(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let viewer = Player::whep(Host::EdgeB, &broadcast.id).await?.playing("WHEP").await?;
    kill_silently(lab, broadcast.node).await?;
    sleep(DRAIN_TIME).await;
    Ok(vec![viewer.plays("WHEP outlasts the silent death of its node", RECOVERY_TIMEOUT).await])
}

pub(super) async fn dead_edge(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const REQUESTS: u32 = 10;
    const REQUEST_INTERVAL: Duration = Duration::from_millis(250);
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let http = http()?;
    let url = format!("https://{SITE}/live/{}.m3u8", broadcast.id);
    let failures = async || {
        let results = join_all((0..REQUESTS).map(async |index| {
            sleep(REQUEST_INTERVAL * index).await;
            http.get(&url).send().await?.error_for_status()
        }));
        results.await.iter().filter(|result| result.is_err()).count()
    };
    let healthy = poll(HEALTHY_TIMEOUT, async || (failures().await == 0).then_some(())).await;
    healthy.context("the playlist is not served, even without the fault")?;
    kill_silently(lab, Host::EdgeB).await?;
    // HAProxy alternates between idle edges, so one of two connections is tried at the dead one first.
    let rtmp = format!("rtmp://{}/live/{}", Host::Balancer.public(), broadcast.id);
    let viewers = [lab.player(None, &rtmp)?, lab.player(None, &rtmp)?];
    let failed = failures().await;
    let plays = viewers.iter().map(|viewer| viewer.plays("the RTMP balancer avoids a silent edge", RECOVERY_TIMEOUT));
    let mut checks = join_all(plays).await;
    let direct = http.get(format!("{}/live/{}.m3u8", edge_url(Host::EdgeA), broadcast.id)).send().await?;
    direct.error_for_status().context("the other edge does not serve the playlist")?;
    let failure = format!("{failed} of {REQUESTS} requests failed");
    checks.push(check("the balancer retries requests to a silent edge", failed == 0, &failure));
    Ok(checks)
}

pub(super) async fn lost_hooks(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let kept = lab.broadcast_on(Host::EdgeB, Host::NodeA).await?;
    lab.deployment.kill(Host::EdgeA).await?;
    Box::pin(serves_new_clients(lab, kept, "an edge that took hooks is gone")).await
}

pub(super) async fn lost_hook_proxy(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let kept = lab.broadcast_on(Host::EdgeB, Host::NodeA).await?;
    lab.deployment.kill_hook_proxy(Host::NodeA).await?;
    Box::pin(serves_new_clients(lab, kept, "a node's hooks fail")).await
}

/// `kept` has no viewer yet, so its first one needs a hook.
async fn serves_new_clients(lab: &Lab, mut kept: Broadcast, fault: &str) -> anyhow::Result<Vec<Check>> {
    const STREAMS: usize = STREAMS_TO_FILL_A_NODE;
    const TIME_TO_NOTICE: Duration = Duration::from_secs(18);
    const LIVE_TIMEOUT: Duration = Duration::from_secs(15);
    sleep(TIME_TO_NOTICE).await;
    let stays = kept.encoder.try_wait()?.is_none() && lab.live(&kept.created).await.is_some();
    ensure!(stays, "a healthy publisher was disconnected");
    let name = format!("a new WHEP viewer plays when {fault}");
    let plays = Player::whep(Host::EdgeB, &kept.id).await?.plays(&name, LIVE_TIMEOUT).await;
    let mut encoders = Vec::new();
    while encoders.len() < STREAMS {
        let stream = lab.stream().await?;
        let mut encoder = lab.publish(&stream, Host::EdgeB, LIGHT_VIDEO).await?;
        if poll(LIVE_TIMEOUT, async || lab.live(&stream).await).await.is_none() {
            ensure!(encoder.try_wait()?.is_none(), "stream {} of {STREAMS} is refused", encoders.len() + 1);
            break;
        }
        encoders.push(encoder);
    }
    let failure = format!("stream {} of {STREAMS} stays offline", encoders.len() + 1);
    Ok(vec![check(&format!("new streams go live when {fault}"), encoders.len() == STREAMS, &failure), plays])
}

pub(super) async fn node_cut(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let control = Player::whep(Host::EdgeA, &broadcast.id).await?.playing("WHEP").await?;
    let viewers = [
        ("WHEP", Player::whep(Host::EdgeB, &broadcast.id).await?.playing("WHEP").await?),
        ("HTTP-FLV", flv(lab, Host::EdgeB, &broadcast.id)?.playing("HTTP-FLV").await?),
    ];
    lab.network.set(Host::EdgeB, broadcast.node, Conditions::CUT).await?;
    sleep(DRAIN_TIME).await;
    let mut checks = join_all(viewers.iter().map(async |(protocol, viewer)| {
        let holds = viewer.advances(RECOVERY_TIMEOUT + SLACK).await || viewer.progress().ended;
        let name = format!("{protocol} plays or ends when its edge cannot reach the node");
        check(&name, holds, "the session is open without video")
    }))
    .await;
    let error = control.playing("WHEP at the other edge").await.err();
    checks.extend(error.map(|error| incomplete("a cut to the node spares the other edge", &error)));
    Ok(checks)
}

pub(super) async fn stores_cut(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const CUT: Duration = Duration::from_secs(25);
    /// Several rounds of reconciliation.
    const AFTERMATH: Duration = Duration::from_secs(15);
    let mut broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let viewer = flv(lab, Host::EdgeB, &broadcast.id)?.playing("HTTP-FLV").await?;
    let by_key = lab.stream().await?;
    let mut by_token = lab.stream().await?;
    let publish = serde_json::from_value(serde_json::json!({ "action": "publish", "single_use": false }))?;
    by_token.stream_key = lab.deployment.api.create_token(&by_token.stream.id, &publish).await?.token;
    let browser = lab.viewers_browser("video").await?;
    let pages = Pages::open(&browser, &broadcast.id, None, false).await;
    let mut checks = vec![settle_if_open(&pages, "before the fault").await];
    // control-api keeps its stores, so it could act on what it concludes.
    for host in Host::EDGES.into_iter().chain(Host::NODES) {
        for (from, to) in [Host::Stores, Host::Control].into_iter().flat_map(|own| [(own, host), (host, own)]) {
            lab.network.cut_one_way(from, to).await?;
        }
    }
    let is_admitted = async |stream| {
        sleep(CUT / 2).await;
        anyhow::Ok(
            tokio::time::timeout(CUT / 2, lab.publish(stream, Host::EdgeA, LIGHT_VIDEO).await?.wait()).await.is_err(),
        )
    };
    let (shown, key_works, token_works) =
        tokio::try_join!(shown_if_open(&pages, wait(CUT)), is_admitted(&by_key), is_admitted(&by_token))?;
    let joins =
        flv(lab, Host::EdgeA, &broadcast.id)?.plays("a viewer joins without the stores", RECOVERY_TIMEOUT).await;
    let during = viewer.plays("a viewer plays on without the stores", RECOVERY_TIMEOUT).await;
    lab.network.remove_cuts().await?;
    ensure!(broadcast.encoder.try_wait()?.is_none(), "the encoder was disconnected during the cut");
    lab.deployment.until_nodes_are_up().await?;
    let connected = tokio::time::timeout(AFTERMATH, broadcast.encoder.wait()).await.is_err();
    checks.extend(shown.iter().flat_map(|shown| play_on("control-api and the stores are cut off", shown, FREEZES_MAX)));
    checks.extend([
        check("an encoder outlasts a cut to the stores", connected, "it was disconnected when control-api returned"),
        during,
        joins,
        check("a token publishes without the stores", token_works, "it is refused"),
        check("a stream key is refused without the stores", !key_works, "it publishes, though it may be revoked"),
    ]);
    Ok(checks)
}

pub(super) async fn wrong_clock(lab: &mut Lab) -> anyhow::Result<Vec<Check>> {
    const SHIFT_SECONDS: i32 = -180;
    const READY_TIMEOUT: Duration = Duration::from_secs(15);
    let broadcast = lab.broadcast(Host::EdgeA, VIDEO).await?;
    let http = http()?;
    Player::whep(Host::EdgeB, &broadcast.id).await?.playing("WHEP").await?;
    let before = clock_finding(lab).await?;
    ensure!(before["verdict"] == "ok", "the doctor finds a wrong clock, even without the fault: {before}");

    let old =
        lab.deployment.api.edges().await?.items.into_iter().find(|edge| edge.url.starts_with(&edge_url(Host::EdgeB)));
    let old = old.context("the edge is not listed")?.id;
    lab.deployment.shift_clock(Host::EdgeB, SHIFT_SECONDS).await?;
    // The doctor would take the ageing entry of the killed process for a slow clock.
    let edges = async || lab.deployment.api.edges().await.ok();
    let forgotten =
        poll(HEALTHY_TIMEOUT, async || edges().await.filter(|all| all.items.iter().all(|edge| edge.id != old)));
    forgotten.await.context("the killed edge stays listed")?;
    let shifted = poll(HEALTHY_TIMEOUT, async || second_of_day(&http, Host::EdgeB).await).await;
    let (shifted, true_time) = shifted.zip(second_of_day(&http, Host::EdgeA).await).context("an edge tells no time")?;
    let error = (true_time + SHIFT_SECONDS - shifted + 5).rem_euclid(86_400);
    ensure!(error <= 10, "the edge's clock was not shifted");

    let is_ready = async || http.get(readiness_url(Host::EdgeB)).send().await.ok()?.error_for_status().ok();
    let name = "an edge with a wrong clock works or is not ready";
    let mut works = if poll(READY_TIMEOUT, is_ready).await.is_some() {
        match poll(RECOVERY_TIMEOUT, async || Player::whep(Host::EdgeB, &broadcast.id).await.ok()).await {
            Some(viewer) => viewer.plays(name, RECOVERY_TIMEOUT).await,
            None => check(name, false, "it is ready, and refuses a WHEP viewer"),
        }
    } else {
        check(name, false, "it becomes ready too late")
    };
    if works.failure.is_some() && is_ready().await.is_none() {
        works.failure = None;
    }
    let finding = clock_finding(lab).await?;
    let error = Player::whep(Host::EdgeA, &broadcast.id).await?.playing("WHEP at the other edge").await.err();
    let mut checks = vec![
        works,
        check("the doctor finds an edge's wrong clock", finding["verdict"] != "ok", &finding["reason"].to_string()),
    ];
    checks.extend(error.map(|error| incomplete("a wrong clock spares the other edge", &error)));
    Ok(checks)
}

async fn clock_finding(lab: &Lab) -> anyhow::Result<Value> {
    let findings = lab.deployment.doctor(Host::Control, "").await?;
    findings.into_iter().find(|finding| finding["check"] == "clock").context("the doctor does not check clocks")
}

/// From the header `Date: Sun, 06 Nov 1994 08:49:37 GMT`.
async fn second_of_day(http: &Client, edge: Host) -> Option<i32> {
    let response = http.get(format!("{}/healthz", edge_url(edge))).send().await.ok()?;
    let time = response.headers().get("date")?.to_str().ok()?.split(' ').nth(4)?;
    time.split(':').try_fold(0, |seconds, part| Some(seconds * 60 + part.parse::<i32>().ok()?))
}
