//! Samples every live stream's viewers and bitrates every 10 s. While PostgreSQL is unavailable, samples wait in a capped Redis stream.

use crate::{
    ports::Ports,
    sessions::traffic,
    store::{
        pg::samples::{self, Point},
        queue,
    },
};
use cluster::{
    Failure,
    claims::ports::{ClaimStore as _, Leases as _},
};
use kit::clock;
use proto::{StreamId, fleet::NodeInfo, keys};
use std::{collections::HashMap, time::Duration};

/// One control-api samples at a time. The lease is shorter than the interval.
const LEASE: Duration = Duration::from_secs(9);

pub async fn run_once(ports: &Ports) -> Result<(), Failure> {
    if !ports.lease("samples", LEASE).await {
        return Ok(());
    }
    let points = take(ports).await?;
    if !points.is_empty() && samples::insert(&ports.pg, &points).await.is_err() {
        return keep(ports, &points).await;
    }
    queue::drain(&ports.kv, keys::HISTORY_QUEUE, |points: Vec<Point>| async move {
        samples::insert(&ports.pg, &points).await
    })
    .await
}

/// A point for each live stream. While PostgreSQL is unavailable, the media nodes say which those are.
async fn take(ports: &Ports) -> Result<Vec<Point>, Failure> {
    let nodes: Vec<NodeInfo> = ports.nodes.all().into_iter().filter_map(|(_, info)| info).collect();
    let asked = nodes.iter().map(|info| async {
        let api = ports.nodes.api(&info.id)?;
        ports.srs.streams(&api, &info.service).await.ok()
    });
    let mut incoming = HashMap::new();
    for streams in futures_util::future::join_all(asked).await.into_iter().flatten() {
        for stream in streams.streams.iter().filter(|stream| stream.publish.active) {
            let name = stream.url.rsplit('/').next().unwrap_or_default();
            incoming.extend(StreamId::parse(name).map(|id| (id, stream.kbps.recv_30s)));
        }
    }
    // A node's own figures for viewers and outgoing bitrate describe the edges' pulls.
    let outgoing = traffic::egress(&ports.kv).await?;
    let at_ms = clock::unix_ms();
    let streams: Vec<StreamId> = match ports.pg.live(None).await {
        Ok(live) => live.into_iter().map(|held| held.stream).collect(),
        Err(_) => incoming.keys().cloned().collect(),
    };
    let viewers = ports.sessions.viewers(&streams.iter().collect::<Vec<_>>());
    let point = |(stream, viewers)| {
        let kbps_in = incoming.get(&stream).copied().unwrap_or_default();
        let kbps_out = outgoing.get(&stream).map_or(0, |kbps| i64::try_from(*kbps).unwrap_or(i64::MAX));
        Point { stream, at_ms, viewers, kbps_in, kbps_out }
    };
    Ok(streams.into_iter().zip(viewers).map(point).collect())
}

async fn keep(ports: &Ports, points: &[Point]) -> Result<(), Failure> {
    let add = points.iter().map(|point| queue::add(keys::HISTORY_QUEUE, point));
    ports.kv.run(add.collect::<Result<_, _>>()?).await?;
    Ok(())
}
