//! A line of limited rate towards a viewer, with the short queue that such lines have.

use std::{
    collections::VecDeque,
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicU32, AtomicU64, Ordering},
    },
    time::Duration,
};
use tokio::{net::UdpSocket, task::JoinHandle, time::Instant};

const DEFAULT_KBPS: u32 = 20_000;
const REMOTE_ROUND_TRIP: Duration = Duration::from_millis(40);
/// 26 ms at the default rate.
const QUEUE_BYTES: usize = 64 * 1_024;
const DATAGRAM_BYTES_MAX: usize = 2_000;

/// The rate towards a viewer, the delay, and the random loss in each direction.
#[derive(Debug)]
pub(crate) struct Link {
    kbps: AtomicU32,
    pub(crate) round_trip: Duration,
    loss_percent: u8,
    free_at: Mutex<Instant>,
}

impl Link {
    fn new(kbps: u32, round_trip: Duration, loss_percent: u8) -> Arc<Self> {
        Arc::new(Self { kbps: kbps.into(), round_trip, loss_percent, free_at: Instant::now().into() })
    }

    /// With the round trip of a viewer on the internet.
    pub(crate) fn remote(kbps: u32, loss_percent: u8) -> Arc<Self> {
        Self::new(kbps, REMOTE_ROUND_TRIP, loss_percent)
    }

    pub(crate) fn set_rate(&self, kbps: u32) {
        self.kbps.store(kbps, Ordering::Relaxed);
    }

    /// Queues `bytes`, and returns when the last of them has left.
    pub(crate) fn transmit(&self, bytes: usize) -> Instant {
        let duration = Duration::from_millis(8 * bytes as u64) / self.kbps.load(Ordering::Relaxed);
        let mut free_at = self.free_at.lock().unwrap_or_else(PoisonError::into_inner);
        *free_at = Instant::now().max(*free_at) + duration;
        *free_at
    }

    fn loses(&self) -> bool {
        self.loss_percent > 0 && u32::from_be_bytes(kit::random::bytes()) % 100 < self.loss_percent.into()
    }
}

/// Ends with the value.
#[derive(Debug)]
pub struct Line {
    /// The viewer sends its datagrams there.
    pub at: SocketAddr,
    dropped: Arc<AtomicU64>,
    task: JoinHandle<()>,
}

impl Line {
    /// Opens one of 20 Mbit/s to an edge's media address, for one viewer.
    pub async fn open(edge: SocketAddr) -> std::io::Result<Self> {
        Self::over(edge, Link::new(DEFAULT_KBPS, Duration::ZERO, 0)).await
    }

    pub(crate) async fn over(edge: SocketAddr, link: Arc<Link>) -> std::io::Result<Self> {
        let (near, far) =
            (UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?, UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?);
        far.connect(edge).await?;
        let (at, dropped) = (near.local_addr()?, Arc::new(AtomicU64::new(0)));
        let task = tokio::spawn(carry(near, far, link, Arc::clone(&dropped)));
        Ok(Self { at, dropped, task })
    }

    /// Datagrams that found its queue full.
    pub fn dropped(&self) -> u64 {
        self.dropped.load(Ordering::Relaxed)
    }
}

impl Drop for Line {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Carries datagrams until it is aborted. What a socket refuses is lost, as on any line.
async fn carry(near: UdpSocket, far: UdpSocket, link: Arc<Link>, dropped: Arc<AtomicU64>) {
    let (mut up, mut down) = (vec![0; DATAGRAM_BYTES_MAX], vec![0; DATAGRAM_BYTES_MAX]);
    let mut viewer = None;
    // Each datagram with the moment at which its last byte has left. It arrives a round trip later.
    let mut queue: VecDeque<(Instant, Vec<u8>)> = VecDeque::new();
    loop {
        let next = queue.front().map(|(at, _)| *at + link.round_trip);
        tokio::select! {
            biased;
            () = async { tokio::time::sleep_until(next.unwrap_or_else(Instant::now)).await }, if next.is_some() => {
                if let (Some((_, datagram)), Some(viewer)) = (queue.pop_front(), viewer) {
                    near.send_to(&datagram, viewer).await.ok();
                }
            }
            Ok(length) = far.recv(&mut down) => {
                let now = Instant::now();
                let waiting = queue.iter().rev().take_while(|(at, _)| *at > now);
                if waiting.map(|(_, datagram)| datagram.len()).sum::<usize>() + length > QUEUE_BYTES {
                    dropped.fetch_add(1, Ordering::Relaxed);
                } else if !link.loses() {
                    queue.push_back((link.transmit(length), down.get(..length).unwrap_or_default().to_vec()));
                }
            }
            Ok((length, from)) = near.recv_from(&mut up) => {
                // A browser tries each of its addresses. Only the first gets through.
                if *viewer.get_or_insert(from) == from && !link.loses() {
                    far.send(up.get(..length).unwrap_or_default()).await.ok();
                }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn datagrams_take_the_time_of_the_line_and_a_full_queue_drops() {
        let edge = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let line = Line::open(edge.local_addr().unwrap()).await.unwrap();
        let viewer = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        viewer.send_to(b"hello", line.at).await.unwrap();
        let mut buffer = [0; DATAGRAM_BYTES_MAX];
        let (_, from) = edge.recv_from(&mut buffer).await.unwrap();
        let began = Instant::now();
        // No more than fit into the line's receive buffer.
        for _ in 0..80 {
            edge.send_to(&[0; 1_250], from).await.unwrap();
        }
        let mut came = 0;
        while tokio::time::timeout(Duration::from_millis(500), viewer.recv(&mut buffer)).await.is_ok() {
            came += 1;
            // 1,250 bytes take half a millisecond.
            assert!(began.elapsed() >= Duration::from_micros(500) * came, "{came} datagrams came too early");
        }
        assert!(
            line.dropped() > 0 && u64::from(came) + line.dropped() == 80,
            "{came} came, {} dropped",
            line.dropped()
        );
    }
}
