//! Cases in which the media nodes, not the encoder, have trouble.

use super::{
    lab::{Stream, poll},
    viewers::Schedule,
};
use anyhow::{Context as _, ensure};
use proto::api::{Route, RoutePlacement};
use rustix::process::{Pid, Signal, kill_process};
use std::time::Duration;
use tokio::time::{Instant, sleep, sleep_until};

/// The frozen node and the overload start this long after the judged window does.
const FAULT_DELAY: Duration = Duration::from_secs(1);
const FREEZE: Duration = Duration::from_secs(4);
const NODES_UP_TIMEOUT: Duration = Duration::from_secs(20);
const BUSY_THREADS_PER_CORE: usize = 10;

async fn placement(stream: &Stream<'_>) -> anyhow::Result<RoutePlacement> {
    let path = format!("/v1/streams/{}/route", stream.id);
    let route: Route = serde_json::from_value(stream.accounts.admin.value(reqwest::Method::GET, &path, None).await?)?;
    route.placement.context("the stream has no placement")
}

fn process(stream: &Stream<'_>, placement: &RoutePlacement) -> anyhow::Result<Pid> {
    let pid = stream.lab.processes.get(placement.node.as_str());
    pid.and_then(|pid| Pid::from_raw(pid.cast_signed())).context("the node has no process")
}

/// Kills the stream's node in the middle of a GOP.
pub(crate) async fn kill(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.start + FAULT_DELAY * 3 / 2).await;
    let before = placement(stream).await?;
    kill_process(process(stream, &before)?, Signal::KILL)?;
    sleep_until(schedule.end).await;
    ensure!(placement(stream).await?.node != before.node, "the stream stays on its killed node");
    Ok(())
}

/// Continues a stopped process, also when the case is cancelled.
struct Frozen(Pid);

impl Drop for Frozen {
    fn drop(&mut self) {
        kill_process(self.0, Signal::CONT).ok();
    }
}

/// Freezes the stream's node. The stream must move, and the node must survive the cleanup of the publisher that it lost.
pub(crate) async fn freeze(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.start + FAULT_DELAY).await;
    let before = placement(stream).await?;
    let frozen = Frozen(process(stream, &before)?);
    kill_process(frozen.0, Signal::STOP)?;
    sleep(FREEZE).await;
    let after = placement(stream).await;
    drop(frozen);
    sleep_until(schedule.end).await;
    all_nodes_are_up(stream).await?;
    ensure!(after?.node != before.node, "the stream stays on its frozen node");
    Ok(())
}

/// Saturates every core. All nodes are equally slow, so the stream must not move.
pub(crate) async fn overload(stream: &Stream<'_>, schedule: Schedule) -> anyhow::Result<()> {
    sleep_until(schedule.start + FAULT_DELAY).await;
    let before = placement(stream).await?;
    let threads = BUSY_THREADS_PER_CORE * std::thread::available_parallelism()?.get();
    let spin = move || {
        while Instant::now() < schedule.end {
            std::hint::spin_loop();
        }
    };
    futures_util::future::try_join_all((0..threads).map(|_| tokio::task::spawn_blocking(spin))).await?;
    let after = placement(stream).await?;
    ensure!(after.epoch == before.epoch, "the stream moved {} times", after.epoch - before.epoch);
    all_nodes_are_up(stream).await
}

/// Nothing restarts a node in this cluster, so one that has aborted stays down.
async fn all_nodes_are_up(stream: &Stream<'_>) -> anyhow::Result<()> {
    let up =
        async || stream.accounts.admin.nodes().await.ok()?.items.iter().all(|node| node.state == "up").then_some(());
    poll(NODES_UP_TIMEOUT, up).await.context("a node stays down")
}
