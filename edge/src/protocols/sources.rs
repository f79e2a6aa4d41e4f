//! Sources are cameras, other servers and recordings that this edge pulls and publishes (docs/cameras.md).
//!
//! | Module | Job |
//! |---|---|
//! | [`worker`] | one source: its attempts, its session and its state |
//! | [`tester`] | the connection test |
//! | [`sink`] | carries its media to the ingest that every publisher passes |
//! | [`puller`] | chooses the protocol for an address; [`tls`] checks its certificate |
//! | [`rtsp`], [`rtmp`], [`srt`], [`udp`], [`http`], [`hls`], [`schedule`] | read one kind, with the parsers of the `pull` crate |
//! | [`fetch`] | HTTP requests, with logins, cookies and redirects |
//! | [`segments`], [`playout`] | demux segments, and play them in real time |

mod error;
mod fetch;
mod hls;
mod http;
mod keyframe;
mod playout;
mod puller;
mod rtmp;
mod rtsp;
mod schedule;
mod segments;
mod sink;
mod srt;
mod tester;
mod tls;
mod udp;
mod worker;

pub(crate) use tester::SourceTester;

use crate::{
    clients::broker::Broker, config::Config, coordination::workers::Workers, metrics::gauge, recordings::Recordings,
};
use parking_lot::Mutex;
use proto::{
    StreamId,
    internal::{SOURCES_INTERVAL, SOURCES_MAX, SourceReport, SourceWork, SourcesRequest},
};
use puller::Puller;
use std::{collections::HashMap, sync::Arc};
use tokio::sync::Semaphore;
use tokio_util::sync::CancellationToken;

/// An import or a restart starts all sources together, and each needs a claim and a hook.
const OPENING_MAX: usize = 2;

/// What all sources share.
pub(crate) struct Sources {
    broker: Arc<Broker>,
    recordings: Option<Arc<Recordings>>,
    puller: Puller,
    zone: Option<String>,
    opening: Semaphore,
    /// The state of each, as of its last change or the last request.
    reports: Mutex<HashMap<StreamId, SourceReport>>,
    stop: CancellationToken,
}

impl Sources {
    pub(crate) fn new(
        config: &Config,
        broker: Arc<Broker>,
        recordings: Option<Arc<Recordings>>,
        stop: CancellationToken,
    ) -> anyhow::Result<Arc<Self>> {
        let puller = Puller::new(config.source_networks.clone())?;
        let zone = config.zone.clone();
        Ok(Arc::new(Self {
            broker,
            recordings,
            puller,
            zone,
            opening: Semaphore::new(OPENING_MAX),
            reports: Mutex::default(),
            stop,
        }))
    }

    /// Pulls this edge's sources until it stops. While control-api is away, they continue as they are.
    pub(crate) async fn run(self: Arc<Self>) {
        let mut workers = Workers::default();
        let mut ticks = self.broker.cluster.control.ticks(SOURCES_INTERVAL);
        let drain = &self.broker.cluster.drain.started;
        let mut is_draining = false;
        let forever = async {
            loop {
                tokio::select! {
                    _ = ticks.tick() => {}
                    () = self.broker.upstream.demands.changed.notified() => {}
                    () = drain.cancelled(), if !is_draining => is_draining = true,
                    _ = workers.next() => continue,
                }
                self.exchange(&mut workers).await;
            }
        };
        self.stop.run_until_cancelled(forever).await;
        workers.join().await;
    }

    async fn exchange(self: &Arc<Self>, workers: &mut Workers<StreamId, SourceWork, ()>) {
        let cluster = &self.broker.cluster;
        let request = SourcesRequest {
            zone: self.zone.clone(),
            draining: cluster.drain.started.is_cancelled(),
            awaited: std::mem::take(&mut self.broker.upstream.demands.awaited.lock()),
            reports: self.reports.lock().drain().map(|(_, report)| report).take(SOURCES_MAX).collect(),
        };
        match cluster.control.sources(&request).await {
            Ok(work) => workers.adopt(work.into_iter().map(|item| (item.stream.clone(), item)), |_, work| {
                worker::run(self.clone(), work)
            }),
            Err(error) => tracing::debug!(%error, "cannot get source assignments from control-api; continuing"),
        }
        cluster.metrics.outputs.sources.set(gauge(workers.len()));
    }
}

#[cfg(test)]
mod tests;
