//! A UDP relay on loopback that delays and loses datagrams in both directions, for one caller.

use std::{
    collections::VecDeque,
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::{
    net::UdpSocket,
    task::JoinHandle,
    time::{Instant, sleep_until},
};

const ONE_WAY_DELAY: Duration = Duration::from_millis(20);
const LOSS_PERCENT: u64 = 10;
const DATAGRAM_BYTES_MAX: usize = 2_048;
const IN_FLIGHT_MAX: usize = 4_096;

/// Closed when dropped.
pub(super) struct Link {
    /// Where the caller connects.
    pub(super) address: SocketAddr,
    lossy: Arc<AtomicBool>,
    task: JoinHandle<()>,
}

impl Link {
    /// It loses nothing until [`Self::start_losing`]. Links with the same seed lose the same positions of each direction.
    pub(super) async fn open(listener: SocketAddr, seed: u16) -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let (address, lossy) = (socket.local_addr()?, Arc::default());
        let task = tokio::spawn(relay(socket, listener, seed, Arc::clone(&lossy)));
        Ok(Self { address, lossy, task })
    }

    pub(super) fn start_losing(&self) {
        self.lossy.store(true, Ordering::Relaxed);
    }
}

impl Drop for Link {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Independent losses, drawn with `SplitMix64`.
struct Losses(u64);

impl Losses {
    fn draw(&mut self) -> bool {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ (self.0 >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % 100 < LOSS_PERCENT
    }
}

async fn relay(socket: UdpSocket, listener: SocketAddr, seed: u16, lossy: Arc<AtomicBool>) {
    let [mut forward, mut back] = [0, 1].map(|direction| Losses(u64::from(seed) * 2 + direction));
    let (mut buffer, mut caller) = (vec![0; DATAGRAM_BYTES_MAX], None);
    let mut in_flight = VecDeque::<(Instant, SocketAddr, Vec<u8>)>::new();
    loop {
        let due = in_flight.front().map(|(due, ..)| *due);
        tokio::select! {
            () = sleep_until(due.unwrap_or_else(Instant::now)), if due.is_some() => {
                if let Some((_, to, datagram)) = in_flight.pop_front() {
                    socket.send_to(&datagram, to).await.ok();
                }
            }
            received = socket.recv_from(&mut buffer) => {
                let Ok((length, from)) = received else { continue };
                let (to, losses) = if from == listener {
                    (caller, &mut back)
                } else {
                    caller = Some(from);
                    (Some(listener), &mut forward)
                };
                let lost = lossy.load(Ordering::Relaxed) && losses.draw();
                if let Some(to) = to.filter(|_| !lost && in_flight.len() < IN_FLIGHT_MAX) {
                    in_flight.push_back((Instant::now() + ONE_WAY_DELAY, to, buffer[..length].to_vec()));
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_seed_decides_which_tenth_is_lost() {
        let lost = |seed| {
            let mut losses = Losses(seed);
            (0..10_000).filter(|_| losses.draw()).collect::<Vec<_>>()
        };
        assert!((900..1_100).contains(&lost(0).len()));
        assert_eq!(lost(0), lost(0));
        assert_ne!(lost(0), lost(1));
    }
}
