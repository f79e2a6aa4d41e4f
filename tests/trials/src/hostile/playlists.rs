//! Blocking playlist requests, for as far ahead as LL-HLS allows and for further.

use super::attack::{Done, Target, connect, crowd};
use crate::{
    hls::{Follower, Position},
    trial::locked,
};
use anyhow::{Context as _, ensure};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    sync::watch,
    time::timeout,
};
use tokio_util::sync::CancellationToken;

const CONNECTIONS: usize = 2_000;
/// Every connection with a multiple of this number asks for a segment that is too far ahead.
const TOO_FAR_STRIDE: usize = 10;
const TOO_FAR_SEGMENTS: u64 = 1_000;
/// Three target durations, and a margin.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(8);

/// Runs until `stop`, beside a viewer who must be able to follow the playlist.
pub(super) async fn block(target: Target, done: Arc<Done>, stop: CancellationToken) -> anyhow::Result<()> {
    let open = async || Follower::open(vec![format!("http://{}", target.http)], &format!("{}.m3u8", target.live)).await;
    let mut viewer = open().await?;
    let uri = open().await?.uri().to_owned();
    viewer.reload().await?;
    let open_segment = watch::Sender::new(viewer.playlist().end().sequence);
    let requests = crowd(CONNECTIONS, Arc::clone(&done), stop, |n| {
        let uri = uri.clone();
        let open_segment = open_segment.subscribe();
        let done = Arc::clone(&done);
        async move {
            done.fail_on(repeat(target.http, n, &uri, open_segment, &done).await);
            Ok(())
        }
    });
    tokio::select! {
        () = requests => Ok(()),
        result = follow(&mut viewer, &open_segment) => result.context("the HLS viewer"),
    }
}

async fn follow(viewer: &mut Follower, open_segment: &watch::Sender<u64>) -> anyhow::Result<()> {
    loop {
        ensure!(!viewer.reload().await?.is_empty(), "a blocking reload returned no new part");
        let sequence = viewer.playlist().end().sequence;
        open_segment.send_if_modified(|current| std::mem::replace(current, sequence) != sequence);
    }
}

/// Sends at most one request per segment, each on a new connection.
async fn repeat(
    edge: SocketAddr,
    n: usize,
    uri: &str,
    mut open_segment: watch::Receiver<u64>,
    done: &Done,
) -> anyhow::Result<()> {
    let (ahead, allowed): (_, &[u16]) =
        if n.is_multiple_of(TOO_FAR_STRIDE) { (TOO_FAR_SEGMENTS, &[400, 429]) } else { (1, &[200, 429, 503]) };
    loop {
        let uri = Position { sequence: *open_segment.borrow_and_update() + ahead, part: 2 }.blocking(uri);
        let mut socket = connect(edge, n).await?;
        let mut head = *b"HTTP/1.1 000";
        socket.write_all(format!("GET /live/{uri} HTTP/1.1\r\nHost: x\r\n\r\n").as_bytes()).await?;
        timeout(RESPONSE_TIMEOUT, socket.read_exact(&mut head)).await.context("a request stays blocked")??;
        let status = str::from_utf8(&head[9..])?.parse()?;
        ensure!(allowed.contains(&status), "{status} for a request {ahead} segments ahead");
        *locked(&done.responses).entry(status).or_default() += 1;
        if open_segment.changed().await.is_err() {
            return Ok(());
        }
    }
}
