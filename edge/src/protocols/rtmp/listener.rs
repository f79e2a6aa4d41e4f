//! Binds the RTMP ports at startup, and accepts connections until shutdown.

use super::{
    CONNECTIONS_MAX, PER_ADDRESS_MAX,
    conn::{
        Accepted, {self},
    },
};
use crate::{
    clients::broker::Broker,
    config::{Config, MediaSettings},
    metrics::Refused,
    net::{accept::listen, congestion},
};
use kit::{permits::Permits, shutdown::Supervisor};
use std::{net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    net::TcpListener,
    sync::mpsc,
    task::{JoinHandle, LocalSet},
};
use tokio_rustls::TlsAcceptor;
use tokio_util::{sync::CancellationToken, task::TaskTracker};

/// The pause after `accept` has failed, usually for lack of file descriptors.
const REST: Duration = Duration::from_millis(100);

/// Where RTMP is listened for.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub struct Bound {
    pub plain: Option<SocketAddr>,
    pub tls: Option<SocketAddr>,
}

/// Bound ports, not yet accepting.
pub struct Rtmp {
    /// The addresses with the ports that were really bound, even if a setting had port 0.
    pub bound: Bound,
    plain: Option<TcpListener>,
    tls: Option<(TcpListener, TlsAcceptor)>,
}

proto::debug_fields!(Rtmp { bound });

impl Rtmp {
    /// Binds what the settings ask for.
    pub fn bind(media: &MediaSettings) -> anyhow::Result<Self> {
        let plain = match media.rtmp {
            Some(at) => Some(listen("EDGE_RTMP_LISTEN", at)?),
            None => None,
        };
        let tls = match &media.rtmps {
            Some(rtmps) => {
                let config = kit::tls::server_config(&rtmps.cert, &rtmps.key).map_err(anyhow::Error::msg)?;
                let listener = listen("EDGE_RTMPS_LISTEN", rtmps.listen)?;
                Some((listener, TlsAcceptor::from(Arc::new(config))))
            }
            None => None,
        };
        let at = |listener: &TcpListener| listener.local_addr().ok();
        let bound = Bound { plain: plain.as_ref().and_then(at), tls: tls.as_ref().and_then(|(tls, _)| at(tls)) };
        Ok(Self { bound, plain, tls })
    }

    /// Accepts until `stop` is cancelled; connections end then.
    pub async fn run(self, broker: Arc<Broker>, config: Arc<Config>, stop: CancellationToken) {
        let count = std::thread::available_parallelism().map_or(1, usize::from);
        let mut threads = Threads::start(count, &stop, &broker.cluster.supervisor);
        let permits = Permits::new(CONNECTIONS_MAX, PER_ADDRESS_MAX);
        let (tls, acceptor) = self.tls.map_or((None, None), |(listener, acceptor)| (Some(listener), Some(acceptor)));
        loop {
            let (accepted, acceptor) = tokio::select! {
                () = stop.cancelled() => break,
                accepted = accept(self.plain.as_ref()) => (accepted, None),
                accepted = accept(tls.as_ref()) => (accepted, acceptor.clone()),
            };
            let (stream, peer) = match accepted {
                Ok((stream, peer)) => (stream, peer.ip().to_canonical()),
                Err(error) => {
                    tracing::warn!(%error, "cannot accept an RTMP connection; retrying");
                    tokio::time::sleep(REST).await;
                    continue;
                }
            };
            let proxy = config.trusted_proxies.contains(peer);
            let permit = match permits.acquire((!proxy).then_some(peer)) {
                Ok(permit) => permit,
                Err(full) => {
                    // The client gets no status, because that needs a handshake, for which there is no room.
                    broker.cluster.metrics.rtmp.refused(Refused::of(full));
                    continue;
                }
            };
            congestion::apply(&stream, &config);
            match stream.into_std() {
                Ok(stream) => {
                    threads.give(Accepted { broker: broker.clone(), stream, permit, peer, proxy, tls: acceptor })
                }
                Err(error) => tracing::warn!(%error, "an RTMP connection could not be handed to its thread"),
            }
        }
        threads.ended().await;
    }
}

async fn accept(listener: Option<&TcpListener>) -> std::io::Result<(tokio::net::TcpStream, SocketAddr)> {
    match listener {
        Some(listener) => listener.accept().await,
        None => std::future::pending().await,
    }
}

/// Connections that may wait for a thread to take them.
const WAITING_MAX: usize = 256;
/// How long connections get to send their final status when the edge stops.
const ENDS_WITHIN: Duration = Duration::from_secs(2);

/// A few threads, each with a runtime of its own.
#[derive(Debug)]
struct Threads {
    inboxes: Vec<mpsc::Sender<Accepted>>,
    ends: Vec<JoinHandle<()>>,
    next: usize,
}

impl Threads {
    /// Starts `count` threads. They end, with all their connections, when `stop` is cancelled.
    fn start(count: usize, stop: &CancellationToken, supervisor: &Supervisor) -> Self {
        let mut inboxes = Vec::new();
        let mut ends = Vec::new();
        for _ in 0..count.max(1) {
            let (inbox, given) = mpsc::channel(WAITING_MAX);
            let stop = stop.clone();
            let supervisor = supervisor.clone();
            // Each occupies a thread of Tokio's blocking pool until shutdown.
            ends.push(tokio::task::spawn_blocking(move || supervisor.watch_thread("RTMP", || run(given, &stop))));
            inboxes.push(inbox);
        }
        Self { inboxes, ends, next: 0 }
    }

    /// Gives a connection to the next thread that has room; it is closed if none has.
    fn give(&mut self, mut given: Accepted) {
        for _ in 0..self.inboxes.len() {
            self.next = (self.next + 1) % self.inboxes.len();
            let Some(inbox) = self.inboxes.get(self.next) else { return };
            match inbox.try_send(given) {
                Ok(()) => return,
                Err(mpsc::error::TrySendError::Full(back) | mpsc::error::TrySendError::Closed(back)) => given = back,
            }
        }
        tracing::warn!("dropped an RTMP connection: the queues of all threads are full");
    }

    /// Waits until the threads have ended.
    async fn ended(self) {
        for end in self.ends {
            // The supervisor has their failures.
            drop(end.await);
        }
    }
}

fn run(mut given: mpsc::Receiver<Accepted>, stop: &CancellationToken) -> std::io::Result<()> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let local = LocalSet::new();
    let tasks = TaskTracker::new();
    local.block_on(&runtime, async {
        loop {
            let next = tokio::select! {
                () = stop.cancelled() => break,
                next = given.recv() => next,
            };
            let Some(accepted) = next else { break };
            tasks.spawn_local(conn::run(accepted, stop.clone()));
        }
        tasks.close();
        // What has not ended by then is dropped with the runtime.
        drop(tokio::time::timeout(ENDS_WITHIN, tasks.wait()).await);
    });
    let entered = runtime.enter();
    drop(local);
    drop(entered);
    Ok(())
}
