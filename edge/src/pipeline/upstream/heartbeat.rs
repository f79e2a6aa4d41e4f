//! [`PeerTrack::Heartbeat`]: the publisher's edge tells the standby's edge that it runs, and which frames it has. [`Monitor`] decides.

use super::{Upstream, node};
use crate::{
    clients::sessions::Session,
    pipeline::{
        buffer::BufferReader,
        stream::{Origin, Stream},
        subscription::{Feed, PeerTrack, Subscription},
    },
};
use bytes::BytesMut;
use futures_util::{StreamExt as _, stream};
use media::{
    Selection,
    source::{Heartbeat, Mark, Monitor},
};
use proto::{SessionId, fleet::Placement};
use std::{
    sync::{Arc, atomic::Ordering::Relaxed},
    time::{Duration, Instant},
};
use tokio::{
    sync::Notify,
    time::{sleep, timeout},
};

/// Heartbeats outlast their publisher, so that its end is not taken for that of its edge.
const LINGER: Duration = Duration::from_secs(2);
const RETRY_INTERVAL_MAX: Duration = Duration::from_secs(2);

/// `None` unless the publisher is connected to this edge.
pub(crate) fn serve(upstream: &Arc<Upstream>, stream: &Stream, publisher: SessionId) -> Option<Feed> {
    let origin = stream.ingest(publisher)?;
    let cluster = upstream.cluster.clone();
    let session = cluster.replica.sessions.get(&publisher)?;
    session.redundancy.has_standby.store(true, Relaxed);
    let buffer = (origin == Origin::Local).then(|| node::source(upstream, stream, origin).0);
    let reader = buffer.map(|buffer| BufferReader::new(buffer, Selection::Published, &cluster.metrics));
    let ended = session.ended.clone();
    let heartbeats = stream::unfold(reader, async |mut reader| {
        sleep(Monitor::INTERVAL).await;
        let frames = reader.as_mut().map(BufferReader::frames).unwrap_or_default();
        let mut chunk = Vec::new();
        frames.iter().filter_map(Mark::of).for_each(|mark| Heartbeat::Frame(mark).write(&mut chunk));
        Heartbeat::Reading.write(&mut chunk);
        Some((chunk.into(), reader))
    });
    let over = async move {
        ended.cancelled().await;
        timeout(LINGER, cluster.drain.over.cancelled()).await
    };
    Some(Feed::new(Vec::new(), heartbeats.take_until(over)))
}

/// Keeps a standby's monitor on the current publisher, and signals each change of its verdict. Never returns.
pub(super) async fn watch(upstream: &Arc<Upstream>, stream: &Stream, standby: &Session, changed: &Notify) {
    let mut state = stream.state();
    let redundancy = &standby.redundancy;
    let mut successor = async |previous: SessionId| {
        let next =
            state.wait_for(|state| state.live().is_some_and(|at| ![previous, standby.id()].contains(&at.session)));
        next.await.ok()?.live().cloned()
    };
    let mut next = successor(standby.id()).await;
    while let Some(at) = next {
        *redundancy.monitor.lock() = Some((at.clone(), Box::new(Monitor::new(redundancy.is_flapping.load(Relaxed)))));
        let tick = async {
            let started = Instant::now();
            let mut previous = Some((false, None));
            loop {
                sleep(Monitor::INTERVAL).await;
                let verdict = redundancy.with_monitor(|monitor| {
                    monitor.tick(started.elapsed());
                    (monitor.is_twin(), monitor.failure().map(drop))
                });
                if std::mem::replace(&mut previous, verdict) != verdict {
                    changed.notify_one();
                }
            }
        };
        next = tokio::select! {
            biased;
            next = successor(at.session) => next,
            () = listen(upstream, stream, standby, &at) => None,
            () = tick => None,
        };
    }
    std::future::pending().await
}

/// Keeps a warning in the health of a publisher whose standby is at the same edge.
struct SharedEdge(Arc<Session>);

impl SharedEdge {
    fn warn(publisher: Arc<Session>) -> Self {
        publisher.probe.with(|inspector, _| inspector.shares_edge = true);
        Self(publisher)
    }
}

impl Drop for SharedEdge {
    fn drop(&mut self) {
        self.0.probe.with(|inspector, _| inspector.shares_edge = false);
    }
}

/// Never returns.
async fn listen(upstream: &Arc<Upstream>, stream: &Stream, standby: &Session, at: &Placement) {
    let cluster = &upstream.cluster;
    let mut backoff = Monitor::INTERVAL;
    loop {
        // A placement that was made during an outage may name its edge only later.
        let current = stream.state().borrow().live().filter(|now| now.session == at.session).cloned();
        let at = current.as_deref().unwrap_or(at);
        let subscription = match serve(upstream, stream, at.session) {
            Some(feed) => Ok(Subscription::from(feed)),
            None => Subscription::find(cluster, at, PeerTrack::Heartbeat(at.session)).await,
        };
        match subscription {
            Ok(mut subscription) => {
                let mut input = BytesMut::new();
                let has_choice = !cluster.peers.filter(|peer| peer.is_ready()).is_empty();
                let local = cluster.replica.sessions.get(&at.session).filter(|it| has_choice && it.is_connected());
                let _warning = local.map(SharedEdge::warn);
                while let Ok(Some(chunk)) = subscription.next().await {
                    input.extend_from_slice(&chunk);
                    while let Some(heartbeat) = Heartbeat::split_from(&mut input) {
                        standby.redundancy.with_monitor(|monitor| monitor.receive(heartbeat));
                    }
                    backoff = Monitor::INTERVAL;
                }
            }
            Err(error) => tracing::debug!(stream.id = %at.stream, %error, "no heartbeats from the publisher's edge"),
        }
        sleep(backoff).await;
        backoff = (backoff * 2).min(RETRY_INTERVAL_MAX);
    }
}
