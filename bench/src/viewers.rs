//! Crowds of WHEP viewers that count packets without decrypting them.

use crate::process::Process;
use anyhow::ensure;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use std::time::{Duration, Instant};
use trials::media::{self, PlayOptions, SessionHandle};

/// Concurrent POSTs.
const AT_ONCE: usize = 8;
/// The longest wait for a connection or a frame.
pub(crate) const MEDIA_TIMEOUT: Duration = Duration::from_secs(20);

#[derive(Default)]
pub(crate) struct Packets {
    pub(crate) received: u64,
    pub(crate) lost: u64,
}

/// The totals of all viewers.
pub(crate) fn count_packets(viewers: &[SessionHandle]) -> Packets {
    let mut packets = Packets::default();
    for stats in viewers.iter().map(SessionHandle::stats) {
        packets.received += stats.datagrams;
        packets.lost += stats.gaps;
    }
    packets
}

/// What a server spent on its viewers, and what they got.
pub(crate) struct Sample {
    pub(crate) cores: f64,
    pub(crate) packets_per_second: f64,
    pub(crate) lost: u64,
}

impl Sample {
    pub(crate) async fn measure(
        process: &Process,
        viewers: &[SessionHandle],
        duration: Duration,
    ) -> anyhow::Result<Self> {
        let before = count_packets(viewers);
        let threads = process.thread_times()?;
        let started = Instant::now();
        tokio::time::sleep(duration).await;
        let after = count_packets(viewers);
        let cpu = process.thread_times()?.since(&threads);
        let seconds = started.elapsed().as_secs_f64();
        ensure!(after.received > before.received, "no packets arrived");
        Ok(Self {
            cores: cpu.as_secs_f64() / seconds,
            packets_per_second: (after.received - before.received) as f64 / seconds,
            lost: after.lost.saturating_sub(before.lost),
        })
    }
}

/// Connects viewers to these streams in turn.
pub(crate) async fn crowd(urls: &[String], count: usize) -> anyhow::Result<Vec<SessionHandle>> {
    let come = |url: &String| {
        let options = PlayOptions { url: url.clone(), light: true, ..PlayOptions::default() };
        async {
            let viewer = media::play(options).await?;
            viewer.connected(MEDIA_TIMEOUT).await?;
            anyhow::Ok(viewer)
        }
    };
    stream::iter(urls.iter().cycle().take(count)).map(come).buffer_unordered(AT_ONCE).try_collect().await
}

pub(crate) async fn leave(all: impl IntoIterator<Item = SessionHandle>) -> anyhow::Result<()> {
    let mut left = stream::iter(all).map(SessionHandle::stop).buffer_unordered(AT_ONCE);
    while let Some(stats) = left.next().await {
        stats?;
    }
    Ok(())
}
