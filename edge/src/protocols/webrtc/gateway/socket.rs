//! Binds the WebRTC port, and sends and receives on it in batches.
//!
//! Each data thread has sockets of its own on the same port. A [`Destination`] hides whether a peer uses UDP or TCP.

use super::outbox::Outbox;
use crate::{
    cluster::nodes,
    net::socket::{Loss, Message, Writer, allow_fragments, buffers},
};
use quinn_udp::{BATCH_SIZE, RecvMeta, UdpSockRef, UdpSocketState};
use socket2::{Domain, Protocol, SockAddr, Socket, Type};
use std::{
    io::{
        IoSliceMut, {self},
    },
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, TcpListener, UdpSocket},
    sync::Arc,
    time::Duration,
};

/// The buffer size for one receive. GRO coalesces up to 64 datagrams of one flow.
pub(super) const CHUNK_BYTES: usize = 64 * 1024;
/// How long encrypted packets may wait for a socket. Viewers get no new ones meanwhile, so only a stalled link reaches this.
const SEND_DELAY_MAX: Duration = Duration::from_secs(2);
/// The receive buffer size of one stream's socket to a media node.
const NODE_BUFFER_BYTES: usize = 1024 * 1024;
/// The limit on TCP connections waiting to be accepted.
const BACKLOG: i32 = 512;
/// How many ephemeral ports to try for one that is free for both UDP and TCP.
const SAME_PORT_TRIES: usize = 16;

/// A UDP socket and its state for batched I/O.
pub(super) struct Udp {
    pub(super) socket: UdpSocket,
    state: UdpSocketState,
    pub(super) writer: Writer,
    segments_max: usize,
    pub(super) is_v4: bool,
}

impl Udp {
    fn new(socket: UdpSocket, buffer: usize) -> io::Result<Self> {
        let state = UdpSocketState::new(UdpSockRef::from(&socket))?;
        allow_fragments(&socket)?;
        let is_v4 = socket.local_addr()?.is_ipv4();
        buffers::resize(&socket, buffer)?;
        Ok(Self { socket, segments_max: state.max_gso_segments(), state, writer: Writer::new(SEND_DELAY_MAX), is_v4 })
    }

    /// Opens a socket that is connected to one media node.
    pub(super) fn node(node: SocketAddr) -> io::Result<Self> {
        Self::new(nodes::connect(node)?, NODE_BUFFER_BYTES)
    }

    /// Receives a batch. Returns `Ok(0)` if the socket would block.
    pub(super) fn receive(&self, batch: &mut Batch) -> io::Result<usize> {
        let mut rest: &mut [u8] = &mut batch.bytes;
        let mut slices: [IoSliceMut<'_>; BATCH_SIZE] = std::array::from_fn(|_| {
            let (chunk, tail) = std::mem::take(&mut rest).split_at_mut(CHUNK_BYTES);
            rest = tail;
            IoSliceMut::new(chunk)
        });
        match self.state.recv(UdpSockRef::from(&self.socket), &mut slices, &mut batch.metas) {
            Ok(count) => Ok(count),
            Err(error) if error.kind() == io::ErrorKind::WouldBlock => Ok(0),
            Err(error) => Err(error),
        }
    }

    /// See [`Writer::send`].
    pub(super) fn send(&self, buffer: &[u8], messages: &mut [Message]) -> Loss {
        self.writer.send(&self.socket, buffer, messages)
    }
}

/// The receive buffer that all of a thread's sockets share.
pub(super) struct Batch {
    bytes: Box<[u8]>,
    metas: [RecvMeta; BATCH_SIZE],
}

impl Batch {
    pub(super) fn new() -> Self {
        Self { bytes: vec![0; CHUNK_BYTES * BATCH_SIZE].into_boxed_slice(), metas: [RecvMeta::default(); BATCH_SIZE] }
    }

    /// The buffers that the last receive filled, each with one or more datagrams of one flow, and their metadata.
    pub(super) fn received(&mut self, count: usize) -> impl Iterator<Item = (&mut [u8], &RecvMeta)> {
        let chunks = self.bytes.as_chunks_mut::<CHUNK_BYTES>().0.iter_mut().zip(&self.metas).take(count);
        chunks.map(|(chunk, meta)| (chunk.get_mut(..meta.len).unwrap_or_default(), meta))
    }
}

/// The public sockets of one thread.
pub(super) struct Public {
    pub(super) udp: Vec<Arc<Udp>>,
    pub(super) tcp: Vec<mio::net::TcpListener>,
}

/// Binds the public sockets of all threads to the same addresses. The kernel distributes clients among them (`SO_REUSEPORT`).
///
/// A wildcard binds both address families if available. Each address is first bound exclusively, to check that no other process has the port.
pub(super) fn bind(listen: SocketAddr, tcp: bool, threads: usize) -> io::Result<(Vec<Public>, Vec<SocketAddr>)> {
    let mut last = None;
    for _ in 0..if listen.port() == 0 { SAME_PORT_TRIES } else { 1 } {
        match bind_once(listen, tcp, threads) {
            Ok(bound) => return Ok(bound),
            Err(error) => last = Some(error),
        }
    }
    Err(last.unwrap_or_else(|| io::Error::other("no port was tried")))
}

fn bind_once(listen: SocketAddr, tcp: bool, threads: usize) -> io::Result<(Vec<Public>, Vec<SocketAddr>)> {
    let addresses = free_addresses(listen, Type::DGRAM)?;
    let bind_udp = |at: &SocketAddr| Ok(Arc::new(Udp::new(shared(*at, Type::DGRAM)?.into(), buffers::RECEIVE_BYTES)?));
    let one = |_| Ok(Public { udp: addresses.iter().map(bind_udp).collect::<io::Result<_>>()?, tcp: Vec::new() });
    let mut public = (0..threads).map(one).collect::<io::Result<Vec<_>>>()?;
    if tcp && let Some(first) = addresses.first() {
        bind_tcp(*first, &mut public)?;
    }
    Ok((public, addresses))
}

/// Adds listeners for ICE-TCP to each thread's sockets, and returns their address.
pub(super) fn bind_tcp(listen: SocketAddr, public: &mut [Public]) -> io::Result<SocketAddr> {
    let named = |error: io::Error| io::Error::new(error.kind(), format!("TCP {listen}: {error}"));
    let addresses = free_addresses(listen, Type::STREAM).map_err(named)?;
    for Public { tcp, .. } in public {
        for at in &addresses {
            let socket = shared(*at, Type::STREAM)?;
            socket.listen(BACKLOG)?;
            tcp.push(mio::net::TcpListener::from_std(TcpListener::from(socket)));
        }
    }
    Ok(addresses.first().copied().unwrap_or(listen))
}

/// The addresses that `listen` expands to, with a port that no other process has bound.
fn free_addresses(listen: SocketAddr, kind: Type) -> io::Result<Vec<SocketAddr>> {
    let first = alone(listen, kind)?;
    let port = first.local_addr()?.as_socket().map_or(listen.port(), |at| at.port());
    let mut addresses = vec![SocketAddr::new(listen.ip(), port)];
    if listen.ip().is_unspecified() {
        let other = match listen.ip() {
            IpAddr::V4(_) => IpAddr::V6(Ipv6Addr::UNSPECIFIED),
            IpAddr::V6(_) => IpAddr::V4(Ipv4Addr::UNSPECIFIED),
        };
        match alone(SocketAddr::new(other, port), kind) {
            Ok(_) => addresses.push(SocketAddr::new(other, port)),
            Err(error) if error.kind() == io::ErrorKind::AddrInUse => return Err(error),
            Err(error) => tracing::info!(%error, %other, "the WebRTC port is not open on the other address family"),
        }
    }
    Ok(addresses)
}

/// Binds without `SO_REUSEPORT`, which fails if another process has the address.
fn alone(at: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = plain(at, kind)?;
    socket.bind(&SockAddr::from(at))?;
    Ok(socket)
}

/// A socket that shares its port with this process's other threads.
fn shared(at: SocketAddr, kind: Type) -> io::Result<Socket> {
    let socket = plain(at, kind)?;
    socket.set_reuse_port(true)?;
    socket.bind(&SockAddr::from(at))?;
    socket.set_nonblocking(true)?;
    Ok(socket)
}

fn plain(at: SocketAddr, kind: Type) -> io::Result<Socket> {
    let protocol = if kind == Type::STREAM { Protocol::TCP } else { Protocol::UDP };
    let socket = Socket::new(Domain::for_address(at), kind, Some(protocol))?;
    socket.set_reuse_address(kind == Type::STREAM)?;
    if at.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    Ok(socket)
}

#[derive(Clone)]
pub(super) enum Destination {
    /// `from` is the local address that the receiver knows.
    Udp {
        socket: Arc<Udp>,
        to: SocketAddr,
        from: Option<IpAddr>,
    },
    Tcp(Arc<Outbox>),
}

impl Destination {
    /// Sends datagrams of `size` bytes each, the last of which may be shorter. Returns false if any were dropped.
    pub(super) fn send(&self, bytes: &[u8], size: usize) -> bool {
        match self {
            Self::Udp { socket, to, from } => {
                let message = Message { to: *to, from: *from, range: 0..bytes.len(), segment_len: size };
                socket.send(bytes, &mut [message]).packets == 0
            }
            Self::Tcp(outbox) => {
                let mut all = true;
                bytes.chunks(size.max(1)).for_each(|one| all &= outbox.write(one));
                all
            }
        }
    }

    /// Whether its UDP socket is full.
    pub(super) fn is_blocked(&self) -> bool {
        matches!(self, Self::Udp { socket, .. } if socket.writer.is_blocked())
    }

    /// The limit on datagrams per message.
    pub(super) fn segments_max(&self) -> usize {
        match self {
            Self::Udp { socket, .. } => socket.segments_max,
            Self::Tcp(_) => usize::MAX,
        }
    }
}
