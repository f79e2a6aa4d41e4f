//! Carries the packets of impaired links through the link emulator, because not every kernel has netem.
//!
//! The core routes them into a TUN device, and forwards them when they are written back. socat opens the device, which takes an ioctl.

use crate::{
    link::{Direction, InFlight, Link},
    matrix::ffmpeg,
    trial::{Collector, locked},
};
use std::{
    net::IpAddr,
    os::fd::OwnedFd,
    sync::{Arc, Mutex},
};
use tokio::{net::UnixDatagram, process::Child, time::Instant};

pub(super) const DEVICE: &str = "wan";
const PACKET_BYTES_MAX: usize = 2_048;

struct Route {
    ends: [Vec<IpAddr>; 2],
    link: Link,
}

pub(super) struct Wan {
    routes: Collector<Vec<Route>>,
    _socat: Child,
}

impl Wan {
    pub(super) fn start() -> anyhow::Result<Self> {
        let (ours, theirs) = std::os::unix::net::UnixDatagram::pair()?;
        ours.set_nonblocking(true)?;
        let mut socat = ffmpeg::program("socat", &format!("FD:0 TUN,tun-name={DEVICE},iff-no-pi"));
        let socat = socat.stdin(OwnedFd::from(theirs)).spawn()?;
        let socket = UnixDatagram::from_std(ours)?;
        Ok(Self { routes: Collector::start(|routes| carry(socket, routes)), _socat: socat })
    }

    pub(super) fn add(&self, a: Vec<IpAddr>, b: Vec<IpAddr>, link: Link) {
        self.routes.read().push(Route { ends: [a, b], link });
    }
}

/// Reads while it waits to write, because socat does only one of the two at a time.
async fn carry(socket: UnixDatagram, routes: Arc<Mutex<Vec<Route>>>) {
    let mut buffer = [0; PACKET_BYTES_MAX];
    let mut in_flight = InFlight::new();
    let mut arrived = None::<Vec<u8>>;
    loop {
        tokio::select! {
            packet = in_flight.next(), if arrived.is_none() => arrived = Some(packet),
            _ = socket.send(arrived.as_deref().unwrap_or_default()), if arrived.is_some() => arrived = None,
            received = socket.recv(&mut buffer) => {
                let Ok(length) = received else { return };
                in_flight.push(arrival(&locked(&routes), &buffer[..length]), buffer[..length].to_vec());
            }
        }
    }
}

fn arrival(routes: &[Route], packet: &[u8]) -> Option<Instant> {
    let (source, destination) = addresses(packet)?;
    let (link, direction) = routes.iter().find_map(|Route { ends: [a, b], link }| {
        let up = a.contains(&source) && b.contains(&destination);
        let down = b.contains(&source) && a.contains(&destination);
        (up || down).then_some((link, if up { Direction::Up } else { Direction::Down }))
    })?;
    link.send(direction, packet.len(), Instant::now())
}

/// The source and destination of an IP packet.
fn addresses(packet: &[u8]) -> Option<(IpAddr, IpAddr)> {
    let v4 = |at: usize| Some(IpAddr::from(*packet.get(at..)?.first_chunk::<4>()?));
    let v6 = |at: usize| Some(IpAddr::from(*packet.get(at..)?.first_chunk::<16>()?));
    if packet.first()? >> 4 == 4 { v4(12).zip(v4(16)) } else { v6(8).zip(v6(24)) }
}
