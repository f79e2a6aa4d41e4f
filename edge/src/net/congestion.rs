//! TCP's congestion control for clients.
//!
//! Linux's default, Cubic, takes every lost packet for congestion. At 1% loss and a round trip of 80 ms it carries about 1.6 Mbit/s, which is
//! less than most streams. BBR measures the path instead.

use crate::config::{Config, Congestion};
use socket2::{Domain, SockRef, Socket, Type};
use std::io;
use tokio::net::TcpStream;

const BBR: &[u8] = b"bbr";

fn probe() -> io::Result<()> {
    Socket::new(Domain::IPV4, Type::STREAM, None)?.set_tcp_congestion(BBR)
}

/// Logs at the start if the kernel lacks BBR, or reserves it for privileged processes.
pub(crate) fn report(config: &Config) {
    if config.congestion == Congestion::Bbr
        && let Err(error) = probe()
    {
        tracing::info!(%error, "clients get the system's congestion control, because net.ipv4.tcp_allowed_congestion_control lacks bbr");
    }
}

/// A proxy's connection keeps the system's choice: its path is short, and BBR's pacing costs CPU time.
pub(crate) fn apply(stream: &TcpStream, config: &Config) {
    if config.congestion == Congestion::Bbr
        && stream.peer_addr().is_ok_and(|peer| !config.trusted_proxies.contains(peer.ip()))
        && let Err(error) = SockRef::from(stream).set_tcp_congestion(BBR)
    {
        tracing::debug!(%error, "cannot use BBR for a client");
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use kit::env::Env;
    use tokio::net::TcpListener;

    #[tokio::test]
    async fn only_direct_clients_get_bbr() {
        probe().expect("the kernel offers BBR");
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        for (choice, proxies, expected) in
            [("bbr", "127.0.0.9", "bbr"), ("bbr", "127.0.0.1", "reno"), ("system", "127.0.0.9", "reno")]
        {
            let settings = [("EDGE_TCP_CONGESTION", choice), ("TRUSTED_PROXIES", proxies)];
            let env = Env::new(settings.map(|(name, value)| (name.to_owned(), value.to_owned())));
            let stream = TcpStream::connect(listener.local_addr().unwrap()).await.unwrap();
            let socket = SockRef::from(&stream);
            // The machine's default may be BBR already.
            socket.set_tcp_congestion(b"reno").unwrap();
            apply(&stream, &Config::read(env).unwrap());
            assert!(socket.tcp_congestion().unwrap().starts_with(expected.as_bytes()), "{settings:?}");
        }
    }
}
