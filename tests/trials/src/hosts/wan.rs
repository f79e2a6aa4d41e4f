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
use tokio::{
    net::UnixDatagram,
    process::{Child, Command},
    time::Instant,
};

pub(crate) const DEVICE: &str = "wan";
const PACKET_BYTES_MAX: usize = 2_048;

struct Route {
    ends: [Vec<IpAddr>; 2],
    link: Link,
}

pub(crate) struct Wan {
    routes: Collector<Vec<Route>>,
}

/// A TUN device, whose packets socat passes to and from a socket.
struct Device {
    socket: UnixDatagram,
    _socat: Child,
}

impl Device {
    fn open(mut socat: Command) -> anyhow::Result<Self> {
        let (ours, theirs) = std::os::unix::net::UnixDatagram::pair()?;
        ours.set_nonblocking(true)?;
        socat.args(["FD:0", &format!("TUN,tun-name={DEVICE},iff-no-pi")]).stdin(OwnedFd::from(theirs));
        Ok(Self { socket: UnixDatagram::from_std(ours)?, _socat: socat.spawn()? })
    }
}

impl Wan {
    pub(super) fn start() -> anyhow::Result<Self> {
        let device = Device::open(ffmpeg::program("socat", ""))?;
        Ok(Self {
            routes: Collector::start(async move |routes: Arc<Mutex<Vec<Route>>>| {
                carry(&device, &device, &routes).await
            }),
        })
    }

    /// Joins this namespace's device to that of another one, in which the command `socat` runs.
    pub(crate) fn to_namespace(socat: Command) -> anyhow::Result<Self> {
        let near = Device::open(ffmpeg::program("socat", ""))?;
        let far = Device::open(socat)?;
        let routes = Collector::start(async move |routes: Arc<Mutex<Vec<Route>>>| {
            tokio::join!(carry(&near, &far, &routes), carry(&far, &near, &routes));
        });
        Ok(Self { routes })
    }

    pub(crate) fn add(&self, a: Vec<IpAddr>, b: Vec<IpAddr>, link: Link) {
        self.routes.read().push(Route { ends: [a, b], link });
    }
}

/// Reads while it waits to write, because socat does only one of the two at a time.
async fn carry(from: &Device, to: &Device, routes: &Mutex<Vec<Route>>) {
    let mut buffer = [0; PACKET_BYTES_MAX];
    let mut in_flight = InFlight::new();
    let mut arrived = None::<Vec<u8>>;
    loop {
        tokio::select! {
            packet = in_flight.next(), if arrived.is_none() => arrived = Some(packet),
            _ = to.socket.send(arrived.as_deref().unwrap_or_default()), if arrived.is_some() => arrived = None,
            received = from.socket.recv(&mut buffer) => {
                let Ok(length) = received else { return };
                in_flight.push(arrival(&locked(routes), &buffer[..length]), buffer[..length].to_vec());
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
