//! IP addresses: network ranges, the client's address behind proxies, and this machine's own. Also the timeout of clients' sockets.

use ipnet::IpNet;
use std::{
    net::{IpAddr, Ipv4Addr, UdpSocket},
    os::fd::AsFd,
    str::FromStr,
    time::Duration,
};
use url::Url;

/// How long a client may take nothing of what waits for it.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(60);

/// Has the kernel close a TCP connection whose peer takes nothing for `timeout`, or all connections of a listener.
///
/// A server that waits to write does not notice that its response has ended, so it would keep the socket and its buffers for ever.
pub fn close_when_stalled(socket: impl AsFd, timeout: Duration) -> std::io::Result<()> {
    let millis = u32::try_from(timeout.as_millis()).unwrap_or(u32::MAX);
    Ok(rustix::net::sockopt::set_tcp_user_timeout(socket, millis)?)
}

/// Whether responses from `url` are safe from tampering in transit: it uses TLS or loopback.
pub fn is_trustworthy(url: &Url) -> bool {
    url.scheme() == "https" || url.scheme() == "http" && matches!(url.host_str(), Some("localhost" | "127.0.0.1"))
}

/// The address this machine sends from, found without sending anything; loopback on a machine without a network.
pub fn own_address() -> IpAddr {
    // TEST-NET-1: routed like any public address, never answered.
    let route = UdpSocket::bind((Ipv4Addr::UNSPECIFIED, 0)).and_then(|socket| {
        socket.connect((Ipv4Addr::new(192, 0, 2, 1), 9))?;
        socket.local_addr()
    });
    route.map_or(IpAddr::V4(Ipv4Addr::LOCALHOST), |address| address.ip())
}

/// Whether one of this machine's interfaces has `address`. Nothing is sent.
pub fn is_own(address: IpAddr) -> bool {
    // With `ip_nonlocal_bind`, any address can be bound, but a foreign IPv4 source has no route.
    UdpSocket::bind((address.to_canonical(), 0)).and_then(|socket| socket.connect(socket.local_addr()?)).is_ok()
}

/// What counts as one client: an IPv4 address, or an IPv6 /64, which is what one household or host gets.
pub fn subnet(address: IpAddr) -> IpAddr {
    match address.to_canonical() {
        IpAddr::V4(ip) => IpAddr::V4(ip),
        IpAddr::V6(ip) => IpAddr::V6((ip.to_bits() >> 64 << 64).into()),
    }
}

/// Addresses, as a list of networks.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Networks(Vec<IpNet>);

impl Networks {
    pub fn loopback() -> Self {
        Self::of(&[([127, 0, 0, 0], 8)], &[([0, 0, 0, 0, 0, 0, 0, 1], 128)])
    }

    /// Loopback and the ranges that are routed inside one network only (RFC 1918, RFC 4193).
    pub fn private() -> Self {
        let v4 = [([127, 0, 0, 0], 8), ([10, 0, 0, 0], 8), ([172, 16, 0, 0], 12), ([192, 168, 0, 0], 16)];
        Self::of(&v4, &[([0, 0, 0, 0, 0, 0, 0, 1], 128), ([0xfc00, 0, 0, 0, 0, 0, 0, 0], 7)])
    }

    /// Special-purpose ranges (RFC 6890), which contain no public server: private, shared, link-local, documentation,
    /// benchmarking, multicast, reserved, and IPv6 ranges that embed an IPv4 address.
    pub fn special() -> Self {
        let v4 = [
            ([0, 0, 0, 0], 8),
            ([10, 0, 0, 0], 8),
            ([100, 64, 0, 0], 10),
            ([127, 0, 0, 0], 8),
            ([169, 254, 0, 0], 16),
            ([172, 16, 0, 0], 12),
            ([192, 0, 0, 0], 24),
            ([192, 0, 2, 0], 24),
            ([192, 88, 99, 0], 24),
            ([192, 168, 0, 0], 16),
            ([198, 18, 0, 0], 15),
            ([198, 51, 100, 0], 24),
            ([203, 0, 113, 0], 24),
            ([224, 0, 0, 0], 3),
        ];
        // Everything outside 2000::/3, and the special-purpose ranges inside it.
        let v6 = [
            ([0, 0, 0, 0, 0, 0, 0, 0], 3),
            ([0x4000, 0, 0, 0, 0, 0, 0, 0], 2),
            ([0x8000, 0, 0, 0, 0, 0, 0, 0], 1),
            ([0x2001, 0, 0, 0, 0, 0, 0, 0], 23),
            ([0x2001, 0xdb8, 0, 0, 0, 0, 0, 0], 32),
            ([0x2002, 0, 0, 0, 0, 0, 0, 0], 16),
            ([0x3fff, 0, 0, 0, 0, 0, 0, 0], 20),
        ];
        Self::of(&v4, &v6)
    }

    fn of(v4: &[([u8; 4], u8)], v6: &[([u16; 8], u8)]) -> Self {
        let v4 = v4.iter().map(|(ip, bits)| IpNet::new_assert(IpAddr::from(*ip), *bits));
        Self(v4.chain(v6.iter().map(|(ip, bits)| IpNet::new_assert(IpAddr::from(*ip), *bits))).collect())
    }

    /// Whether any of the networks contains `address`. An IPv4-mapped IPv6 address counts as IPv4.
    pub fn contains(&self, address: IpAddr) -> bool {
        let address = address.to_canonical();
        self.0.iter().any(|net| net.contains(&address))
    }
}

impl FromStr for Networks {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let nets = text.split(',').map(str::trim).filter(|part| !part.is_empty());
        nets.map(|part| part.parse::<IpNet>().or_else(|_| part.parse::<IpAddr>().map(IpNet::from)))
            .collect::<Result<_, _>>()
            .map(Self)
            .map_err(|_| "must be a comma list of addresses or networks like 10.0.0.0/8")
    }
}

/// The proxies that are trusted to report the client's address (`TRUSTED_PROXIES`).
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct TrustedProxies(Networks);

impl Default for TrustedProxies {
    fn default() -> Self {
        Self(Networks::loopback())
    }
}

impl TrustedProxies {
    /// Whether `address` is one of them.
    pub fn contains(&self, address: IpAddr) -> bool {
        self.0.contains(address)
    }

    /// The client's address: the rightmost `X-Forwarded-For` entry that is not a trusted proxy.
    ///
    /// `peer` is the TCP peer. Entries are read from the right, because anything left of the first untrusted address
    /// may be forged. An entry that is not an address stops the search.
    pub fn client<'a>(&self, peer: IpAddr, forwarded_for: impl DoubleEndedIterator<Item = &'a str>) -> IpAddr {
        let mut client = peer.to_canonical();
        if !self.contains(client) {
            return client;
        }
        for entry in forwarded_for.rev().flat_map(|line| line.rsplit(',')) {
            let Some(address) = address_of(entry.trim()) else { break };
            client = address;
            if !self.contains(client) {
                break;
            }
        }
        client
    }
}

/// Reads `192.0.2.1`, `192.0.2.1:80`, `2001:db8::1` or `[2001:db8::1]:80`.
pub fn address_of(text: &str) -> Option<IpAddr> {
    let address = IpAddr::from_str(text).ok().or_else(|| std::net::SocketAddr::from_str(text).ok().map(|a| a.ip()))?;
    Some(address.to_canonical())
}

impl FromStr for TrustedProxies {
    type Err = &'static str;
    fn from_str(text: &str) -> Result<Self, Self::Err> {
        text.parse().map(Self)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_listeners_connection_is_closed_when_its_client_reads_nothing() {
        use std::{io::Write as _, net};
        let listener = net::TcpListener::bind("127.0.0.1:0").unwrap();
        close_when_stalled(&listener, Duration::from_millis(300)).unwrap();
        let _client = net::TcpStream::connect(listener.local_addr().unwrap()).unwrap();
        let (mut served, _) = listener.accept().unwrap();
        served.set_write_timeout(Some(Duration::from_secs(20))).unwrap();
        let error = std::iter::repeat_with(|| served.write_all(&[0; 4096])).find_map(Result::err).unwrap();
        assert_eq!(error.kind(), std::io::ErrorKind::TimedOut);
    }

    fn ip(text: &str) -> IpAddr {
        text.parse().unwrap()
    }

    #[test]
    fn untrusted_peers_cannot_spoof_their_address() {
        let proxies: TrustedProxies = "10.0.0.0/8, 192.0.2.9".parse().unwrap();
        assert_eq!(proxies.client(ip("203.0.113.5"), ["1.1.1.1"].into_iter()), ip("203.0.113.5"), "peer is no proxy");
        assert_eq!(proxies.client(ip("10.0.0.1"), ["1.1.1.1, 203.0.113.5"].into_iter()), ip("203.0.113.5"));
        assert_eq!(proxies.client(ip("10.0.0.1"), ["1.1.1.1, 203.0.113.5, 192.0.2.9"].into_iter()), ip("203.0.113.5"));
        assert_eq!(proxies.client(ip("10.0.0.1"), ["6.6.6.6", "203.0.113.5:4711"].into_iter()), ip("203.0.113.5"));
        assert_eq!(proxies.client(ip("10.0.0.1"), ["nonsense"].into_iter()), ip("10.0.0.1"));
        assert_eq!(proxies.client(ip("10.0.0.1"), [].into_iter()), ip("10.0.0.1"));
    }

    #[test]
    fn private_networks_exclude_cloud_metadata_addresses() {
        let own = Networks::private();
        for inside in ["127.0.0.1", "10.9.8.7", "172.31.0.1", "192.168.1.1", "::1", "fd00::5", "::ffff:10.0.0.1"] {
            assert!(own.contains(ip(inside)), "{inside}");
        }
        for outside in ["169.254.169.254", "192.0.2.1", "172.32.0.1", "fe80::1", "2001:db8::1", "0.0.0.0"] {
            assert!(!own.contains(ip(outside)), "{outside}");
        }
    }

    #[test]
    fn loopback_is_trusted_by_default_in_every_form() {
        let proxies = TrustedProxies::default();
        assert!(proxies.contains(ip("127.0.0.1")) && proxies.contains(ip("127.9.9.9")));
        assert!(proxies.contains(ip("::1")) && proxies.contains(ip("::ffff:127.0.0.1")));
        assert!(!proxies.contains(ip("128.0.0.1")));
    }

    #[test]
    fn private_networks_exclude_public_addresses() {
        let private = Networks::private();
        for inside in [
            "127.0.0.1",
            "10.255.0.1",
            "172.16.0.1",
            "172.31.255.255",
            "192.168.1.1",
            "::1",
            "fd00::1",
            "::ffff:10.0.0.1",
        ] {
            assert!(private.contains(ip(inside)), "{inside}");
        }
        for outside in ["11.0.0.1", "172.32.0.1", "192.169.0.1", "203.0.113.5", "2001:db8::1", "::ffff:203.0.113.5"] {
            assert!(!private.contains(ip(outside)), "{outside}");
        }
        assert!("10.0.0.0/40".parse::<Networks>().is_err());
    }
}
