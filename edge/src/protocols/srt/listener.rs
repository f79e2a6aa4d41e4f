//! Binds the SRT port, and runs the threads that share it.

use super::{
    CALLERS_MAX, CALLERS_PER_ADDRESS_MAX,
    admission::Admission,
    caller::{Caller, Side},
    callers::Callers,
    collector::{self, Collector},
    conn,
    drops::{DropMetrics, DropReason},
    loopback::Loopback,
    shard::{Shard, Shared},
    socket::{Room, Socket, Train},
};
use crate::{clients::broker::Broker, cluster::replica::Secrets, config::SrtSettings, net::socket::dual_stack};
use kit::{
    permits::{ConnectionLimits, Permits},
    rate::{ClientRates, Rate},
    shutdown::contain,
};
use proto::wire::srt::{
    Handshake, Packet, StreamIdError, StreamRequest,
    listener::{CookieKeys, Unwanted, Verdict, look},
    reject, rejection,
    session::Session,
};
use std::{
    cell::RefCell,
    convert::Infallible,
    io::{
        ErrorKind, {self},
    },
    net::{SocketAddr, UdpSocket},
    rc::Rc,
    sync::Arc,
    thread::JoinHandle,
};
use tokio::{runtime::Handle, task::LocalSet};
use tokio_util::sync::{CancellationToken, DropGuard};

/// Threads at most: one carries some hundred thousand datagrams a second.
const THREADS_MAX: usize = 4;

/// A bound port whose threads serve it until it is stopped.
#[derive(Debug)]
pub struct Listener {
    /// Where it listens, also when the setting was port 0.
    pub address: SocketAddr,
    threads: Vec<JoinHandle<()>>,
    /// Dropped: the threads end.
    stop: DropGuard,
}

impl Listener {
    /// Binds the port and starts the threads. Admission runs on the runtime that calls this.
    pub(crate) fn start(at: SocketAddr, broker: &Arc<Broker>, settings: &SrtSettings) -> io::Result<Self> {
        let threads = std::thread::available_parallelism().map_or(1, usize::from).min(THREADS_MAX);
        let (sockets, address) = bind(at, threads)?;
        let limits = |open| ConnectionLimits { open, pending: open };
        let permits = Permits::new(limits(CALLERS_MAX), limits(CALLERS_PER_ADDRESS_MAX));
        let stop = CancellationToken::new();
        let main = Handle::current();
        let mut started = Self { address, threads: Vec::with_capacity(threads), stop: stop.clone().drop_guard() };
        let loopback = Loopback::get(threads).map_err(io::Error::other)?;
        let admission = Admission::new(broker.clone(), settings.clone());
        let shared = Arc::new(Shared { broker: broker.clone(), admission, loopback, main, stop });
        let drops = DropMetrics::start(&broker.cluster.metrics.registry);
        for socket in sockets {
            let shared = shared.clone();
            let drops = drops.clone();
            let permits = permits.clone();
            let runtime = tokio::runtime::Builder::new_current_thread()
                .enable_io()
                .enable_time()
                .on_thread_park(collector::pause)
                .build()?;
            let work = move || {
                runtime.block_on(async {
                    let shard = Shard::new(shared, Socket::new(socket)?, drops);
                    Rc::new(Dispatcher::new(shard, permits)).run().await
                })
            };
            let supervisor = broker.cluster.supervisor.clone();
            let builder = std::thread::Builder::new().name("srt".to_owned());
            started.threads.push(builder.spawn(move || supervisor.watch_thread("SRT", work))?);
        }
        Ok(started)
    }

    /// Tells every caller and node that it is over, and ends the threads.
    pub async fn stop(self) {
        drop(self.stop);
        // The supervisor has their failures.
        drop(
            tokio::task::spawn_blocking(move || self.threads.into_iter().for_each(|thread| drop(thread.join()))).await,
        );
    }
}

/// Sockets on one port. The first takes it for this process alone; then the others join it.
fn bind(at: SocketAddr, count: usize) -> io::Result<(Vec<UdpSocket>, SocketAddr)> {
    let (first, mut bound) = dual_stack(at, socket2::Type::DGRAM)?;
    first.bind(&bound.into())?;
    first.set_reuse_port(true)?;
    let first = UdpSocket::from(first);
    bound.set_port(first.local_addr()?.port());
    let mut sockets = vec![first];
    for _ in 1..count {
        let (socket, _) = dual_stack(bound, socket2::Type::DGRAM)?;
        socket.set_reuse_port(true)?;
        socket.bind(&bound.into())?;
        sockets.push(socket.into());
    }
    let address = SocketAddr::new(at.ip(), bound.port());
    Ok((sockets, address))
}

/// Calls to the kernel before the thread's other tasks get their turn.
const ROUNDS: usize = 4;
/// How many handshakes of unknown callers each thread answers for one address: per second, and in a burst.
const ANSWERS_PER_SECOND: u64 = 200;
const ANSWERS_BURST: u64 = 400;
/// The number of counters for that limit. Addresses whose hashes collide share one.
const COUNTERS: usize = 8_192;
/// The oldest handshake that carries a stream id.
const VERSION_MIN: u32 = 5;

/// The receive loop of one thread.
struct Dispatcher {
    shard: Shard,
    permits: Permits,
    callers: Callers,
    answers: RefCell<ClientRates>,
    keys: RefCell<Option<(Arc<Secrets>, Rc<CookieKeys>)>>,
}

impl Dispatcher {
    fn new(shard: Shard, permits: Permits) -> Self {
        let answers = RefCell::new(ClientRates::new(Rate::per_second(ANSWERS_PER_SECOND, ANSWERS_BURST), COUNTERS));
        Self { shard, permits, callers: Callers::default(), answers, keys: RefCell::default() }
    }

    /// Receives until told to stop; returns when the callers' tasks have ended too.
    async fn run(self: Rc<Self>) -> io::Result<()> {
        let tasks = LocalSet::new();
        let serve = async {
            tokio::select! {
                received = self.clone().receive() => received,
                never = self.flush() => match never {},
            }
        };
        tasks.run_until(serve).await?;
        tasks.await;
        Ok(())
    }

    /// Sends what waits for the public socket.
    async fn flush(&self) -> Infallible {
        let link_wait = self.shard.shared.broker.cluster.load.link.register();
        loop {
            let lost = self.shard.socket.flush(&link_wait).await.packets;
            self.shard.metrics.to_caller.passed(lost, lost);
        }
    }

    async fn receive(self: Rc<Self>) -> io::Result<()> {
        let mut room = Room::new();
        let mut collector = Collector::new(self.shard.socket.buffer_bytes);
        loop {
            tokio::select! {
                biased;
                () = self.shard.shared.stop.cancelled() => return Ok(()),
                ready = self.shard.socket.readable() => ready?,
            }
            if self.read(&mut room) {
                collector.plan(self.shard.now(), || self.callers.are_batched());
            } else {
                tokio::task::yield_now().await;
            }
        }
    }

    /// Returns whether the socket is empty.
    fn read(self: &Rc<Self>, room: &mut Room) -> bool {
        for _ in 0..ROUNDS {
            match self.shard.socket.recv(room) {
                Ok(count) => {
                    room.join(count);
                    room.trains(count).for_each(|train| self.arrive(train));
                }
                Err(error) if error.kind() == ErrorKind::WouldBlock => return true,
                // The kernel reports that an earlier datagram could not be delivered, which needs no action.
                Err(_) => {}
            }
        }
        false
    }

    /// Gives a train to its callers: usually all of it to one.
    fn arrive(self: &Rc<Self>, train: Train<'_>) {
        let mut rest = train.bytes;
        while let Some(first) = rest.get(..train.stride.min(rest.len())).filter(|first| !first.is_empty()) {
            let named = named(first);
            let caller = named.and_then(|id| self.callers.get(train.from, id));
            let Some(caller) = caller else {
                self.stranger(train, first);
                rest = rest.get(first.len()..).unwrap_or_default();
                continue;
            };
            let same = rest.chunks(train.stride).take_while(|datagram| self::named(datagram) == named);
            let length = same.map(<[u8]>::len).sum::<usize>();
            let (own, others) = rest.split_at_checked(length).unwrap_or((rest, &[]));
            caller.pass(&self.shard, Side::Caller, Train { bytes: own, ..train });
            rest = others;
        }
    }

    /// Handles a datagram that belongs to no known caller. A caller gets state only once it has returned a cookie.
    fn stranger(self: &Rc<Self>, train: Train<'_>, datagram: &[u8]) {
        if !Packet::read(datagram).is_ok_and(Packet::is_handshake) {
            let garbage = datagram.len() < proto::wire::srt::HEADER_BYTES;
            let what = if garbage { Unwanted::Garbage } else { Unwanted::NoConnection };
            return self.discard(what);
        }
        if !self.answers.borrow_mut().take(train.from.ip().to_canonical(), self.shard.now()) {
            self.shard.drops.count(DropReason::Budget);
            return self.shard.metrics.shaken("budget");
        }
        let Some(keys) = self.keys() else {
            self.shard.drops.count(DropReason::Handshake);
            return self.shard.metrics.shaken("no_secret");
        };
        match look(&keys, train.from, kit::clock::unix(), datagram) {
            Verdict::Reply(reply) => {
                self.reply(train, &reply);
                self.shard.metrics.shaken("induction");
            }
            Verdict::Caller(conclusion) => self.caller(train, datagram, &conclusion),
            Verdict::Drop(why) => self.discard(why),
        }
    }

    fn discard(&self, why: Unwanted) {
        self.shard.metrics.shaken(why.as_str());
        self.shard.drops.count(match why {
            Unwanted::Garbage => DropReason::Malformed,
            Unwanted::NoConnection => DropReason::UnknownSource,
            Unwanted::Step | Unwanted::Cookie => DropReason::Handshake,
        });
    }

    /// Starts the task of a caller whose conclusion has a valid cookie, which proves its address, or rejects it.
    fn caller(self: &Rc<Self>, train: Train<'_>, datagram: &[u8], conclusion: &Handshake<'_>) {
        let (request, encrypted) = match asked(conclusion) {
            Ok(asked) => asked,
            Err(reason) => {
                self.shard.metrics.shaken("refused");
                return self.reply(train, &rejection(conclusion, reason));
            }
        };
        let Ok(permit) = self.permits.acquire(Some(train.from.ip().to_canonical())) else {
            self.shard.metrics.shaken("no_room");
            return self.reply(train, &rejection(conclusion, reject::NO_ROOM));
        };
        let Ok(session) = Session::new(self.shard.now(), datagram, request.role) else { return };
        let caller = Rc::new(Caller::new(train.from, train.local, session));
        self.callers.insert(&caller);
        let this = self.clone();
        let conclusion = datagram.to_vec();
        tokio::task::spawn_local(async move {
            let Self { shard, callers, .. } = &*this;
            shard.metrics.callers.inc();
            // After a panic, removing the caller ends its session.
            contain("SRT caller", conn::run(shard, callers, &caller, request, encrypted, conclusion)).await.ok();
            callers.remove(&caller);
            shard.metrics.callers.dec();
            drop(permit);
        });
    }

    fn reply(&self, train: Train<'_>, bytes: &[u8]) {
        let loss = self.shard.socket.send(train.from, train.local, bytes, bytes.len());
        self.shard.metrics.to_caller.passed(1, loss.packets);
    }

    /// The keys of cookies; derived anew when the cluster's secret is another one.
    fn keys(&self) -> Option<Rc<CookieKeys>> {
        let secrets = self.shard.shared.broker.cluster.replica.secrets()?;
        let mut known = self.keys.borrow_mut();
        if let Some((of, keys)) = &*known
            && Arc::ptr_eq(of, &secrets)
        {
            return Some(keys.clone());
        }
        let keys = Rc::new(CookieKeys::new(&secrets.keyring));
        *known = Some((secrets, keys.clone()));
        Some(keys)
    }
}

/// The socket id a caller's datagram is told apart by: the node's, or in a handshake the caller's own.
fn named(datagram: &[u8]) -> Option<u32> {
    let packet = Packet::read(datagram).ok()?;
    match packet.destination() {
        0 if packet.is_handshake() => Handshake::read(datagram).ok().map(|handshake| handshake.socket),
        destination => Some(destination),
    }
}

/// What a conclusion asks for and whether it is encrypted, or else the reject reason.
fn asked(conclusion: &Handshake<'_>) -> Result<(StreamRequest, bool), u32> {
    if conclusion.version < VERSION_MIN {
        return Err(reject::VERSION);
    }
    let text = conclusion.stream_id().map_err(|_| reject::BAD_REQUEST)?.unwrap_or_default();
    let request = StreamRequest::parse(&text).map_err(|error| {
        tracing::debug!(%error, "an SRT stream id cannot be served: {error}");
        if error == StreamIdError::Mode { reject::BAD_MODE } else { reject::BAD_REQUEST }
    })?;
    Ok((request, conclusion.encrypted().map_err(|_| reject::BAD_REQUEST)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sockets_share_a_port_that_nobody_else_gets() {
        let any = "127.0.0.1:0".parse().unwrap();
        let (sockets, address) = bind(any, 3).unwrap();
        assert_eq!(sockets.len(), 3);
        assert!(sockets.iter().all(|socket| socket.local_addr().unwrap() == address));
        assert_eq!(bind(address, 2).unwrap_err().kind(), io::ErrorKind::AddrInUse);
    }
}
