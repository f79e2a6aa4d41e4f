//! Socket options and UDP output that the media protocols share.

pub(crate) mod buffers;
mod link;
mod sendmmsg;
mod writer;

pub(crate) use link::{LinkMeter, WaitTime};
pub(crate) use sendmmsg::{MESSAGES_MAX, Message};
pub(crate) use writer::{Loss, Writer};

use rustix::net::sockopt::{Ipv4PathMtuDiscovery, Ipv6PathMtuDiscovery, set_ip_mtu_discover, set_ipv6_mtu_discover};
use socket2::{Domain, Socket, Type};
use std::{
    io,
    net::{Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
};

/// An unbound socket, and the address to bind it to. `0.0.0.0` becomes both address families, if the host has IPv6.
pub(crate) fn dual_stack(at: SocketAddr, kind: Type) -> io::Result<(Socket, SocketAddr)> {
    let open = |at: SocketAddr| {
        let socket = Socket::new(Domain::for_address(at), kind, None)?;
        if at.is_ipv6() {
            socket.set_only_v6(false)?;
        }
        Ok((socket, at))
    };
    if at.ip() == Ipv4Addr::UNSPECIFIED {
        match open((Ipv6Addr::UNSPECIFIED, at.port()).into()) {
            Ok(opened) => return Ok(opened),
            Err(error) => tracing::info!(%error, %at, "this host has no IPv6"),
        }
    }
    open(at)
}

/// `quinn_udp` forbids fragmentation, as QUIC requires. Media packets can exceed a tunnel's MTU, and would then all be lost.
pub(crate) fn allow_fragments(socket: &UdpSocket) -> io::Result<()> {
    if socket.local_addr()?.is_ipv6() {
        set_ipv6_mtu_discover(socket, Ipv6PathMtuDiscovery::DONT)?;
    }
    // On an IPv6 socket, this applies to IPv4 peers.
    Ok(set_ip_mtu_discover(socket, Ipv4PathMtuDiscovery::DONT)?)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_ipv4_wildcard_receives_both_families() {
        let (socket, at) = dual_stack((Ipv4Addr::UNSPECIFIED, 0).into(), Type::DGRAM).unwrap();
        socket.bind(&at.into()).unwrap();
        let socket = UdpSocket::from(socket);
        allow_fragments(&socket).unwrap();
        let senders = ["127.0.0.1:0", "[::1]:0"].into_iter().filter_map(|at| UdpSocket::bind(at).ok());
        for sender in senders {
            let ip = sender.local_addr().unwrap().ip();
            sender.send_to(b"x", (ip, socket.local_addr().unwrap().port())).unwrap();
            assert_eq!(socket.recv_from(&mut [0]).unwrap().1.ip().to_canonical(), ip);
        }
    }
}
