//! Relays on loopback that put a [`Link`] between a client and a server.

use super::{Direction, InFlight, Link};
use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream, UdpSocket},
    task::{JoinHandle, JoinSet},
    time::{Instant, sleep, sleep_until},
};

const DATAGRAM_BYTES_MAX: usize = 2_048;
const CHUNK_BYTES: usize = 4_096;
const TIMER_SLACK: Duration = Duration::from_millis(3);

/// Closed when dropped.
#[derive(Debug)]
pub struct Relay {
    /// Where the client connects.
    pub address: SocketAddr,
    task: JoinHandle<()>,
}

impl Relay {
    /// For one client.
    pub async fn udp(server: SocketAddr, link: Link) -> io::Result<Self> {
        let socket = UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        Ok(Self { address: socket.local_addr()?, task: tokio::spawn(relay_datagrams(socket, server, link)) })
    }

    /// The responses of all connections share the link's rate. It slows the server down, and loses nothing.
    pub async fn tcp(server: SocketAddr, link: Link) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(relay_connection(client, server, link.clone()));
            }
        });
        Ok(Self { address, task })
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// A datagram that the socket refuses is lost, as on any link.
async fn relay_datagrams(socket: UdpSocket, server: SocketAddr, link: Link) {
    let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
    let mut client = None;
    let mut in_flight = InFlight::<(Vec<u8>, SocketAddr)>::new();
    loop {
        tokio::select! {
            (datagram, to) = in_flight.next() => drop(socket.send_to(&datagram, to).await),
            received = socket.recv_from(&mut buffer) => {
                let Ok((length, from)) = received else { continue };
                // A browser tries each of its addresses. Only the first gets through.
                let (direction, to) = if from == server {
                    (Direction::Down, client)
                } else {
                    (Direction::Up, (*client.get_or_insert(from) == from).then_some(server))
                };
                if let Some(to) = to {
                    in_flight.push(link.send(direction, length, Instant::now()), (buffer[..length].to_vec(), to));
                }
            }
        }
    }
}

/// Ends when either side closes, so an abandoned response stops using the link.
async fn relay_connection(mut client: TcpStream, server: SocketAddr, link: Link) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let (mut from_client, mut to_client) = client.split();
    let (mut from_server, mut to_server) = server.split();
    let requests = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let length @ 1.. = from_client.read(&mut chunk).await? {
            sleep(link.round_trip()).await;
            to_server.write_all(&chunk[..length]).await?;
        }
        Ok(())
    };
    let responses = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let length @ 1.. = from_server.read(&mut chunk).await? {
            // Waking early keeps the link busy although timers fire late.
            sleep_until(link.reserve(length) - TIMER_SLACK).await;
            to_client.write_all(&chunk[..length]).await?;
        }
        Ok(())
    };
    tokio::select! {
        result = requests => result,
        result = responses => result,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn datagrams_are_delayed_in_both_directions() {
        let bind = async || UdpSocket::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let client = bind().await;
        let server = bind().await;
        let mut buffer = [0; 4];
        let relay = Relay::udp(server.local_addr().unwrap(), Link::remote(1_000, 0)).await.unwrap();
        let sent = Instant::now();
        client.send_to(b"ping", relay.address).await.unwrap();
        let (_, from) = server.recv_from(&mut buffer).await.unwrap();
        assert!(&buffer == b"ping" && sent.elapsed() >= Duration::from_millis(20));
        server.send_to(b"pong", from).await.unwrap();
        client.recv(&mut buffer).await.unwrap();
        assert!(&buffer == b"pong" && sent.elapsed() >= Duration::from_millis(40));
    }

    #[tokio::test]
    async fn connections_share_the_rate() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let relay = Relay::tcp(server.local_addr().unwrap(), Link::remote(1_600, 0)).await.unwrap();
        let download = async || {
            let mut client = TcpStream::connect(relay.address).await.unwrap();
            server.accept().await.unwrap().0.write_all(&[0; 10_000]).await.unwrap();
            client.read_to_end(&mut Vec::new()).await.unwrap()
        };
        let began = Instant::now();
        assert_eq!(tokio::join!(download(), download()), (10_000, 10_000));
        assert!(began.elapsed() >= Duration::from_millis(100) - TIMER_SLACK);
    }
}
