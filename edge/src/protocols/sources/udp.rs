//! Receives a transport stream by multicast, with or without RTP.

use super::{error::Error, segments::TransportStream, sink::Sink};
use crate::net::{outbound::Outbound, socket::buffers};
use proto::wire::rtp::Header;
use pull::rtp::Reorder;
use socket2::{Domain, Socket, Type};
use std::{
    io,
    net::{IpAddr, Ipv4Addr, SocketAddr},
};
use tokio::{net::UdpSocket, time::Instant};
use url::Url;

pub(super) const DATAGRAM_LEN_MAX: usize = 65_536;

/// The group must be in the allowed networks. `interface` and `senders` apply to IPv4.
pub(super) async fn join(
    outbound: &Outbound,
    group: SocketAddr,
    interface: Option<Ipv4Addr>,
    senders: &[Ipv4Addr],
) -> Result<UdpSocket, Error> {
    if !group.ip().is_multicast() {
        return Err(Error::Unsupported("unicast UDP; publish by SRT instead"));
    }
    outbound.addresses(&group.ip().to_string(), group.port()).await?;
    let open = || -> io::Result<_> {
        let socket = Socket::new(Domain::for_address(group), Type::DGRAM.nonblocking(), None)?;
        let interface = interface.unwrap_or(Ipv4Addr::UNSPECIFIED);
        socket.set_reuse_address(true)?;
        buffers::resize(&socket, buffers::RECEIVE_BYTES)?;
        // Bound to the group, it gets neither unicast nor other groups at this port.
        socket.bind(&group.into())?;
        match group.ip() {
            IpAddr::V4(group) if senders.is_empty() => socket.join_multicast_v4(&group, &interface)?,
            IpAddr::V4(group) => {
                senders.iter().try_for_each(|sender| socket.join_ssm_v4(sender, &group, &interface))?
            }
            IpAddr::V6(group) => socket.join_multicast_v6(&group, 0)?,
        }
        if group.is_ipv4() {
            socket.set_multicast_all_v4(false)?;
        }
        UdpSocket::from_std(socket.into())
    };
    open().map_err(Error::Udp)
}

/// The addresses in a query parameter.
fn addresses(url: &Url, name: &str) -> Result<Vec<Ipv4Addr>, Error> {
    let list = url.query_pairs().find(|pair| pair.0 == name).unwrap_or_default().1;
    list.split_terminator(',').map(|address| address.parse().map_err(|_| Error::Address)).collect()
}

pub(super) async fn pull(outbound: &Outbound, url: &Url, sink: &mut Sink) -> Result<(), Error> {
    let group = url.authority().parse().map_err(|_| Error::Address)?;
    let socket = join(outbound, group, addresses(url, "localaddr")?.pop(), &addresses(url, "sources")?).await?;
    let mut stream = TransportStream::default();
    let mut reorder = Reorder::default();
    let started = Instant::now();
    let mut datagram = Vec::with_capacity(DATAGRAM_LEN_MAX);
    let mut ordered = Vec::new();
    let mut has_rtp = true;
    loop {
        datagram.clear();
        socket.recv_buf(&mut datagram).await.map_err(Error::Udp)?;
        // Without RTP, a datagram can start anywhere in a packet, so a single one may look like RTP.
        let is_rtp = Header::parse(&datagram).is_some_and(|header| datagram.get(header.len) == Some(&0x47));
        let was_rtp = std::mem::replace(&mut has_rtp, is_rtp);
        if !(is_rtp && was_rtp) {
            sink.send_all(stream.push(&datagram)?).await?;
        } else {
            reorder.push(started.elapsed(), datagram.clone(), &mut ordered);
        }
        for packet in ordered.drain(..) {
            let payload = Header::parse(&packet).and_then(|header| header.payload(&packet));
            sink.send_all(stream.push(payload.unwrap_or_default())?).await?;
        }
    }
}
