//! A TCP relay on loopback whose responses share a [`Link`]. It slows the sender down instead of dropping anything.

use crate::line::Link;
use std::{
    io,
    net::{Ipv4Addr, SocketAddr},
    sync::Arc,
    time::Duration,
};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
    task::{JoinHandle, JoinSet},
    time::{sleep, sleep_until},
};

const CHUNK_BYTES: usize = 4_096;
const TIMER_SLACK: Duration = Duration::from_millis(3);

/// Closed when dropped.
pub(super) struct TcpRelay {
    pub(super) address: SocketAddr,
    task: JoinHandle<()>,
}

impl TcpRelay {
    pub(super) async fn open(server: SocketAddr, link: Arc<Link>) -> io::Result<Self> {
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await?;
        let address = listener.local_addr()?;
        let task = tokio::spawn(async move {
            let mut connections = JoinSet::new();
            while let Ok((client, _)) = listener.accept().await {
                while connections.try_join_next().is_some() {}
                connections.spawn(relay(client, server, Arc::clone(&link)));
            }
        });
        Ok(Self { address, task })
    }
}

impl Drop for TcpRelay {
    fn drop(&mut self) {
        self.task.abort();
    }
}

/// Ends when either side closes, so an abandoned response stops using the link.
async fn relay(mut client: TcpStream, server: SocketAddr, link: Arc<Link>) -> io::Result<()> {
    let mut server = TcpStream::connect(server).await?;
    client.set_nodelay(true)?;
    server.set_nodelay(true)?;
    let ((mut from_client, mut to_client), (mut from_server, mut to_server)) = (client.split(), server.split());
    let requests = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let length @ 1.. = from_client.read(&mut chunk).await? {
            sleep(link.round_trip).await;
            to_server.write_all(&chunk[..length]).await?;
        }
        Ok(())
    };
    let responses = async {
        let mut chunk = vec![0; CHUNK_BYTES];
        while let length @ 1.. = from_server.read(&mut chunk).await? {
            // Waking early keeps the link busy although timers fire late.
            sleep_until(link.transmit(length) - TIMER_SLACK).await;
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
    use std::time::Instant;

    #[tokio::test]
    async fn connections_share_the_rate() {
        let server = TcpListener::bind((Ipv4Addr::LOCALHOST, 0)).await.unwrap();
        let relay = TcpRelay::open(server.local_addr().unwrap(), Link::remote(1_600, 0)).await.unwrap();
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
