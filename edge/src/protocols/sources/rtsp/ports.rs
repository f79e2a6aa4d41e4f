//! Receives one track of a camera on two UDP sockets, for RTP and RTCP, and puts its packets in order.

use crate::{
    net::{outbound::Outbound, socket::buffers},
    protocols::sources::{error::Error, udp},
};
use proto::wire::{rtcp, rtp::Header};
use pull::{rtp::Reorder, rtsp::Transport};
use std::{
    collections::VecDeque,
    io,
    net::{IpAddr, SocketAddr},
    task::{Context, Poll},
    time::Duration,
};
use tokio::{io::ReadBuf, net::UdpSocket};

/// Attempts to find a free even port with a free successor.
const BIND_ATTEMPTS_MAX: usize = 64;
/// The limit on datagrams that are read from a socket at once, and on the buffers that are kept for them.
const BURST_MAX: usize = 32;

pub(super) struct Ports {
    /// For RTP and RTCP.
    sockets: [UdpSocket; 2],
    /// The hosts whose packets are accepted. Empty for multicast, which accepts any.
    /// Their ports are not checked, because cameras use others than they announce.
    senders: Vec<IpAddr>,
    camera: Option<[SocketAddr; 2]>,
    ssrc: u32,
    reorder: Reorder,
    packets: VecDeque<Vec<u8>>,
    spare: Vec<Vec<u8>>,
}

impl Ports {
    fn new(sockets: [UdpSocket; 2]) -> Self {
        Self {
            sockets,
            senders: Vec::new(),
            camera: None,
            ssrc: u32::from_be_bytes(kit::random::bytes()),
            reorder: Reorder::default(),
            packets: VecDeque::new(),
            spare: Vec::new(),
        }
    }

    /// Binds the sockets for RTP and RTCP, and returns them with the port for RTP.
    pub(super) fn bind(local: IpAddr) -> io::Result<(Self, u16)> {
        let bind = |port| {
            let socket = std::net::UdpSocket::bind((local, port))?;
            socket.set_nonblocking(true).and_then(|()| UdpSocket::from_std(socket))
        };
        for _ in 0..BIND_ATTEMPTS_MAX {
            let media = bind(0)?;
            let port = media.local_addr()?.port();
            if port % 2 == 0
                && let Ok(reports) = bind(port + 1)
            {
                buffers::resize(&media, buffers::RECEIVE_BYTES)?;
                return Ok((Self::new([media, reports]), port));
            }
        }
        Err(io::ErrorKind::AddrInUse.into())
    }

    pub(super) async fn join(outbound: &Outbound, group: SocketAddr, local: IpAddr) -> Result<Self, Error> {
        let interface = if let IpAddr::V4(local) = local { Some(local) } else { None };
        let join = async |port| udp::join(outbound, (group.ip(), port).into(), interface, &[]).await;
        Ok(Self::new([join(group.port()).await?, join(group.port().wrapping_add(1)).await?]))
    }

    /// Admits the camera's packets, and opens a path for them through NAT. Nothing is ever sent to another host.
    pub(super) async fn open_to(mut self, outbound: &Outbound, camera: IpAddr, transport: &Transport) -> Self {
        self.senders.push(camera);
        if let Some(source) = transport.source
            && outbound.addresses(&source.to_string(), 0).await.is_ok()
        {
            self.senders.push(source);
        }
        self.camera = transport.server_ports.map(|ports| ports.map(|port| (camera, port).into()));
        if let Some([media, _]) = self.camera {
            let marker = false;
            self.sockets[0].send_to(&Header::new(0, marker, 0, 0, self.ssrc).to_bytes(), media).await.ok();
        }
        self.report().await;
        self
    }

    /// Some cameras end a session that has no receiver reports.
    pub(super) async fn report(&self) {
        let Some([_, reports]) = self.camera else { return };
        let mut packet = Vec::new();
        rtcp::receiver_report(&mut packet, self.ssrc, &[]);
        self.sockets[1].send_to(&packet, reports).await.ok();
    }

    /// Passes on the packets that are in order.
    pub(super) fn drain<E>(&mut self, mut receive: impl FnMut(&[u8]) -> Result<(), E>) -> Result<(), E> {
        for packet in self.packets.drain(..) {
            receive(&packet)?;
            if self.spare.len() < BURST_MAX {
                self.spare.push(packet);
            }
        }
        Ok(())
    }

    /// Reads what has arrived, and returns whether there was anything. It waits for no batch, because one keyframe can fill a default buffer.
    pub(super) fn poll(&mut self, context: &mut Context<'_>, now: Duration, scratch: &mut Vec<u8>) -> bool {
        scratch.reserve(udp::DATAGRAM_LEN_MAX);
        let mut has_read = false;
        for socket in &self.sockets {
            for _ in 0..BURST_MAX {
                let mut buffer = ReadBuf::uninit(scratch.spare_capacity_mut());
                let Poll::Ready(sender) = socket.poll_recv_from(context, &mut buffer) else { break };
                has_read = true;
                if sender.is_ok_and(|sender| self.senders.is_empty() || self.senders.contains(&sender.ip())) {
                    let mut packet = self.spare.pop().unwrap_or_default();
                    packet.clear();
                    packet.extend_from_slice(buffer.filled());
                    self.reorder.push(now, packet, &mut self.packets);
                }
            }
        }
        has_read
    }
}
