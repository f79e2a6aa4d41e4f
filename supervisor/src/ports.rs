//! Every port of a cluster on one machine, and the arithmetic behind them.
//!
//! A cluster's ports are the defaults below plus an offset (`--port-base`), so several clusters can run side by side.

use std::{
    io::ErrorKind,
    net::{Ipv4Addr, TcpListener, TcpStream, UdpSocket},
    os::{
        linux::net::SocketAddrExt,
        unix::net::{SocketAddr, UnixListener},
    },
    time::Duration,
};
use tokio::net::TcpSocket;

/// Maximum number of control-api processes, so that their ports stay below Caddy's.
pub const CONTROLS_MAX: u16 = 8;
/// Maximum number of edges; see [`CONTROLS_MAX`].
pub const EDGES_MAX: u16 = 8;
/// Maximum number of media nodes, so that WebRTC ports do not collide with HTTP ports (18000 + 80 = 18080).
pub const NODES_MAX: u16 = 64;
/// The largest offset that keeps Redis, the highest default port, below 65,536.
pub const SHIFT_MAX: u16 = u16::MAX - REDIS;

const POSTGRES: u16 = 54320;
/// Above Linux's ephemeral ports, which end at 60999, and below [`REDIS`] at every shift.
const POSTGRES_SPARE: u16 = 61320;
const REDIS: u16 = 63790;
const PROBE_TIMEOUT: Duration = Duration::from_secs(1);
/// The spacing between the HTTP ports of control-apis, and of edges.
const SERVICE_STEP: u16 = 100;

/// The number of processes of each kind.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Shape {
    /// control-api processes, 1 to [`CONTROLS_MAX`].
    pub controls: u16,
    /// edge-gateway processes, 1 to [`EDGES_MAX`].
    pub edges: u16,
    /// Media nodes, 1 to [`NODES_MAX`].
    pub nodes: u16,
}

impl Default for Shape {
    fn default() -> Self {
        Self { controls: 2, edges: 2, nodes: 2 }
    }
}

/// A port allocation error.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum PortError {
    /// A count is outside its range.
    #[error("--{flag} {got} is out of range: expected 1 to {limit}")]
    Count { flag: &'static str, got: u16, limit: u16 },
    /// The offset is too large.
    #[error("--port-base {0} is out of range: expected 0 to {SHIFT_MAX}")]
    Shift(u16),
    #[error(
        "port {port} ({what}) is taken: stop the process that uses it (`ss -lnp sport = :{port}`), or run with another --port-base, for example --port-base {other}"
    )]
    Taken {
        port: u16,
        /// What the cluster needs it for.
        what: String,
        /// An offset that is currently free.
        other: u16,
    },
    /// Another cluster has reserved the offset, and may not have bound all of its ports yet.
    #[error(
        "another cluster uses ports of --port-base {shift}: stop it, or choose another offset, for example --port-base {other}"
    )]
    Reserved {
        shift: u16,
        /// An offset that is currently free.
        other: u16,
    },
    /// Every shift that was tried has a port in use.
    #[error("no --port-base from 0 to {SHIFT_MAX} has all its ports free")]
    NoneFree,
}

/// Transport of a port.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
pub enum Transport {
    Tcp,
    Udp,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Port {
    pub number: u16,
    pub transport: Transport,
    pub what: String,
}

/// The ports of one cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Ports {
    shift: u16,
    /// Without the shift.
    postgres: u16,
}

/// Keeps other clusters and outgoing connections off a set of ports, also before they are bound and while a child restarts.
#[derive(Debug)]
pub struct Reservation {
    /// Abstract sockets: like ports, they belong to one network namespace and are released when the process exits.
    _locks: Vec<UnixListener>,
    /// One for each TCP port. Without it, even a client that waits for the server can draw that port, and connect to itself.
    _placeholders: Vec<TcpSocket>,
}

impl Reservation {
    /// `None` if one of the ports is reserved, or a TCP port is in use. Different shifts can overlap, so each port has its own lock.
    pub fn of(ports: &[Port]) -> Option<Self> {
        let lock = |port: &Port| {
            let name = format!("keystone-port-{:?}-{}", port.transport, port.number);
            UnixListener::bind_addr(&SocketAddr::from_abstract_name(name).ok()?).ok()
        };
        let mut locks = Vec::new();
        let mut placeholders = Vec::new();
        for port in ports {
            locks.push(lock(port)?);
            if port.transport == Transport::Tcp {
                placeholders.push(placeholder(port.number).ok()?);
            }
        }
        Some(Self { _locks: locks, _placeholders: placeholders })
    }
}

/// Binds a TCP port without listening. Linux then gives it to no outgoing connection, while a server with `SO_REUSEADDR` can still listen there.
fn placeholder(port: u16) -> std::io::Result<TcpSocket> {
    let socket = TcpSocket::new_v4()?;
    socket.set_reuseaddr(true)?;
    socket.bind((Ipv4Addr::LOCALHOST, port).into())?;
    Ok(socket)
}

impl Ports {
    /// The defaults moved up by `shift`.
    pub fn new(shift: u16) -> Result<Self, PortError> {
        if shift > SHIFT_MAX { Err(PortError::Shift(shift)) } else { Ok(Self { shift, postgres: POSTGRES }) }
    }

    /// What `--port-base` was.
    pub fn shift(self) -> u16 {
        self.shift
    }

    /// Caddy, the one address for browsers and tools.
    pub fn caddy(self) -> u16 {
        8880 + self.shift
    }

    /// Caddy's HTTPS, with `--https`.
    pub fn https(self) -> u16 {
        8443 + self.shift
    }

    /// Where media nodes send hooks and heartbeats; Caddy again.
    pub fn hooks(self) -> u16 {
        8881 + self.shift
    }

    /// HTTP of control-api `i`.
    pub fn control(self, i: u16) -> u16 {
        8081 + self.shift + i * SERVICE_STEP
    }

    pub fn edge_http(self, i: u16) -> u16 {
        8082 + self.shift + i * SERVICE_STEP
    }

    pub fn edge_rtmp(self, i: u16) -> u16 {
        1935 + self.shift + i
    }

    /// RTMPS of the first edge, after the RTMP ports. Used only with a certificate.
    pub fn edge_rtmps(self) -> u16 {
        self.edge_rtmp(EDGES_MAX)
    }

    /// SRT of edge `i`, UDP.
    pub fn edge_srt(self, i: u16) -> u16 {
        10080 + self.shift + i
    }

    /// WebRTC of edge `i`, UDP (and TCP for ICE-TCP).
    pub fn edge_rtc(self, i: u16) -> u16 {
        8000 + self.shift + i
    }

    pub fn node_rtmp(self, k: u16) -> u16 {
        19350 + self.shift + k
    }

    /// HTTP API of node `k`, also its WHIP and WHEP.
    pub fn node_api(self, k: u16) -> u16 {
        19850 + self.shift + k
    }

    /// HTTP-FLV of node `k`.
    pub fn node_http(self, k: u16) -> u16 {
        18080 + self.shift + k
    }

    /// WebRTC of node `k`, UDP.
    pub fn node_rtc(self, k: u16) -> u16 {
        18000 + self.shift + k
    }

    /// Metrics of node `k`, where it is SRS (the built-in one has them beside its API).
    pub fn node_metrics(self, k: u16) -> u16 {
        19950 + self.shift + k
    }

    /// Prometheus, with `--observe`.
    pub fn prometheus(self) -> u16 {
        9090 + self.shift
    }

    /// Where that Prometheus scrapes `keystone drill --watch`.
    pub fn drill(self) -> u16 {
        9464 + self.shift
    }

    /// Grafana, with `--observe` and where it is installed.
    pub fn grafana(self) -> u16 {
        3000 + self.shift
    }

    pub fn postgres(self) -> u16 {
        self.postgres + self.shift
    }

    /// Moves PostgreSQL to its spare port if the usual one is taken and nothing listens there. The usual one is an ephemeral port, so
    /// any outgoing connection can occupy it, until a minute after it has closed.
    pub(crate) fn avoiding_outgoing_connections(self) -> Self {
        let connect = || TcpStream::connect_timeout(&(Ipv4Addr::LOCALHOST, self.postgres()).into(), PROBE_TIMEOUT);
        let is_occupied = !tcp(self.postgres(), "PostgreSQL").is_free()
            && connect().is_err_and(|error| error.kind() == ErrorKind::ConnectionRefused);
        if is_occupied { Self { postgres: POSTGRES_SPARE, ..self } } else { self }
    }

    pub fn redis(self) -> u16 {
        REDIS + self.shift
    }

    /// The stores and the media nodes.
    pub fn of_deps(self, shape: Shape) -> Vec<Port> {
        let mut all = vec![tcp(self.postgres(), "PostgreSQL"), tcp(self.redis(), "Redis")];
        for k in 0..shape.nodes {
            all.push(tcp(self.node_rtmp(k), format!("node-{k} RTMP")));
            all.push(tcp(self.node_api(k), format!("node-{k} API")));
            all.push(tcp(self.node_http(k), format!("node-{k} HTTP")));
            all.push(tcp(self.node_metrics(k), format!("node-{k} metrics")));
            all.push(udp(self.node_rtc(k), format!("node-{k} WebRTC")));
        }
        all
    }

    /// The port that `--https` adds.
    pub fn of_https(self) -> Port {
        tcp(self.https(), "Caddy for HTTPS")
    }

    /// The ports of a whole cluster, without the optional ones: HTTPS, RTMPS and those of `--observe`.
    pub fn of_all(self, shape: Shape) -> Vec<Port> {
        let mut all = vec![tcp(self.caddy(), "Caddy"), tcp(self.hooks(), "Caddy for hooks")];
        all.extend((0..shape.controls).map(|i| tcp(self.control(i), format!("control-{i}"))));
        for i in 0..shape.edges {
            all.push(tcp(self.edge_http(i), format!("edge-{i} HTTP")));
            all.push(tcp(self.edge_rtmp(i), format!("edge-{i} RTMP")));
            all.push(udp(self.edge_srt(i), format!("edge-{i} SRT")));
            all.push(udp(self.edge_rtc(i), format!("edge-{i} WebRTC")));
            all.push(tcp(self.edge_rtc(i), format!("edge-{i} WebRTC over TCP")));
        }
        all.extend(self.of_deps(shape));
        all
    }
}

impl Shape {
    /// Checks the counts.
    pub fn check(self) -> Result<Self, PortError> {
        let counts = [
            ("control", self.controls, CONTROLS_MAX),
            ("edge", self.edges, EDGES_MAX),
            ("nodes", self.nodes, NODES_MAX),
        ];
        for (flag, got, limit) in counts {
            if got == 0 || got > limit {
                return Err(PortError::Count { flag, got, limit });
            }
        }
        Ok(self)
    }
}

/// The first of `ports` that cannot be bound now. A child may still lose a race for it; its own log then says so.
pub fn first_taken(ports: &[Port]) -> Option<&Port> {
    ports.iter().find(|port| !port.is_free())
}

/// Reserves the lowest offset whose ports are all free. It tries multiples of `step`, but not 0.
pub fn free_shift(step: u16, ports_of: impl Fn(Ports) -> Vec<Port>) -> Result<(Ports, Reservation), PortError> {
    (1..=SHIFT_MAX / step.max(1))
        .map(|n| Ports { shift: n * step, postgres: POSTGRES })
        .find_map(|ports| {
            let wanted = ports_of(ports);
            let reservation = Reservation::of(&wanted)?;
            first_taken(&wanted).is_none().then_some((ports, reservation))
        })
        .ok_or(PortError::NoneFree)
}

impl Port {
    /// Whether it can be bound on every address now.
    pub fn is_free(&self) -> bool {
        let address = (Ipv4Addr::UNSPECIFIED, self.number);
        match self.transport {
            Transport::Tcp => TcpListener::bind(address).is_ok(),
            Transport::Udp => UdpSocket::bind(address).is_ok(),
        }
    }
}

/// The addresses of `count` parts of a kind, as configurations list them.
pub(crate) fn on_loopback(count: u16, port: impl Fn(u16) -> u16, between: &str) -> String {
    (0..count).map(|i| format!("127.0.0.1:{}", port(i))).collect::<Vec<_>>().join(between)
}

fn tcp(number: u16, what: impl Into<String>) -> Port {
    Port { number, transport: Transport::Tcp, what: what.into() }
}

fn udp(number: u16, what: impl Into<String>) -> Port {
    Port { number, transport: Transport::Udp, what: what.into() }
}

#[cfg(test)]
mod tests {
    use super::*;
    use std::collections::HashSet;

    #[test]
    fn the_defaults_are_the_documented_ones() {
        let p = Ports::new(0).unwrap();
        assert_eq!(
            (p.caddy(), p.control(0), p.control(1), p.edge_http(0), p.edge_http(1)),
            (8880, 8081, 8181, 8082, 8182)
        );
        assert_eq!((p.edge_rtmp(1), p.edge_srt(1), p.edge_rtc(1)), (1936, 10081, 8001));
        assert_eq!((p.node_rtmp(1), p.node_api(1), p.node_http(1)), (19351, 19851, 18081));
        assert_eq!((p.node_rtc(1), p.postgres(), p.redis()), (18001, 54320, 63790));
    }

    #[test]
    fn ports_of_the_largest_cluster_never_collide() {
        let largest = Shape { controls: CONTROLS_MAX, edges: EDGES_MAX, nodes: NODES_MAX }.check().unwrap();
        for shift in [0, 1, 999, SHIFT_MAX] {
            let ports = Ports::new(shift).unwrap();
            let mut all = ports.of_all(largest);
            all.extend([tcp(ports.prometheus(), "Prometheus"), tcp(ports.grafana(), "Grafana")]);
            let distinct: HashSet<_> = all.iter().map(|p| (p.number, p.transport)).collect();
            assert_eq!(distinct.len(), all.len(), "shift {shift}");
        }
    }

    #[test]
    fn counts_and_shifts_have_bounds() {
        let none = Shape { nodes: 0, ..Shape::default() };
        assert_eq!(none.check(), Err(PortError::Count { flag: "nodes", got: 0, limit: NODES_MAX }));
        let many = Shape { edges: EDGES_MAX + 1, ..Shape::default() };
        assert!(many.check().is_err());
        assert_eq!(Ports::new(SHIFT_MAX + 1), Err(PortError::Shift(SHIFT_MAX + 1)));
    }

    #[test]
    fn a_bound_port_is_seen_as_taken_for_its_transport_only() {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let number = socket.local_addr().unwrap().port();
        let ports = [udp(number, "u"), tcp(number, "t")];
        assert_eq!(first_taken(&ports).map(|p| p.what.as_str()), Some("t"));
    }

    #[test]
    fn a_reserved_port_admits_a_server_but_no_client_socket() {
        // Below the ephemeral range and above all node ports.
        let address = std::net::SocketAddr::from((Ipv4Addr::LOCALHOST, 30_100));
        let bind_client = || TcpSocket::new_v4().unwrap().bind(address).map_err(|error| error.kind());
        let reservation = Reservation::of(&[tcp(address.port(), "x")]).unwrap();
        assert_eq!(bind_client(), Err(ErrorKind::AddrInUse));
        assert_eq!(TcpStream::connect(address).unwrap_err().kind(), ErrorKind::ConnectionRefused);
        drop(TcpListener::bind(address).unwrap());
        assert_eq!(bind_client(), Err(ErrorKind::AddrInUse), "also while the server restarts");
        drop(reservation);
        assert_eq!(bind_client(), Ok(()));
    }

    #[test]
    fn a_free_shift_steps_over_a_taken_one() {
        let socket = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).unwrap();
        let taken = socket.local_addr().unwrap().port();
        // Below the ephemeral range and above all node ports. Shifts 14 and 21 overlap.
        let ports_of = |p: Ports| {
            vec![tcp(if p.shift() == 7 { taken } else { 30_000 + p.shift() }, "x"), tcp(30_007 + p.shift(), "y")]
        };
        let (ports, reservation) = free_shift(7, ports_of).unwrap();
        assert_eq!(ports.shift(), 14);
        let (other, _) = free_shift(7, ports_of).unwrap();
        assert_eq!(other.shift(), 28, "reserved ports are skipped even while nothing listens on them");
        drop(reservation);
        assert_eq!(free_shift(7, ports_of).unwrap().0.shift(), 14);
    }
}
