//! The plain and the optional TLS listener, which start, pause and stop together.

use super::{Listener, Services, configure, tls::TlsServer};
use crate::net::{congestion, descriptor::Descriptor};
use actix_web::{
    App, HttpServer,
    dev::{Server, ServerHandle},
    web,
};
use anyhow::Context as _;
use futures_util::future::{join_all, try_join_all};
use kit::net::{STALL_TIMEOUT, close_when_stalled};
use std::{io, net::SocketAddr};

/// How long shutdown waits for requests in flight.
const REQUESTS_TIMEOUT_SECONDS: u64 = 10;

/// Bound listeners, not yet serving.
pub(crate) struct Servers {
    all: Vec<Server>,
    pub(crate) address: SocketAddr,
    pub(crate) tls_address: Option<SocketAddr>,
}

impl Servers {
    pub(crate) fn bind(services: &web::Data<Services>) -> anyhow::Result<Self> {
        let data = services.clone();
        let config = services.config.clone();
        let listen = config.listen;
        let plain = HttpServer::new(move || App::new().configure(configure(data.clone(), Listener::Plain)))
            .shutdown_timeout(REQUESTS_TIMEOUT_SECONDS)
            // A FIN, direct or through Caddy, is the only sign of a browser tab that closes while its session is being opened. It drops the
            // handler, so that a publisher nobody waits for does not hold its stream's name; a client that only closes its half looks the same.
            .h1_allow_half_closed(false)
            .tcp_nodelay(true)
            .on_connect(move |socket, data| {
                if let Some(stream) = socket.downcast_ref() {
                    congestion::apply(stream, &config);
                    data.insert(Descriptor::of(stream));
                    if let Err(error) = close_when_stalled(stream, STALL_TIMEOUT) {
                        tracing::warn!(%error, "cannot set the timeout of a connection");
                    }
                }
            })
            .disable_signals()
            .bind(listen)
            .with_context(|| format!("cannot listen on {listen}"))?;
        let address = plain.addrs().first().copied().context("a bound server has an address")?;
        let mut servers = Self { all: vec![plain.run()], address, tls_address: None };
        if let Some(settings) = &services.config.tls {
            let TlsServer { server, address } = TlsServer::bind(settings, services.clone(), REQUESTS_TIMEOUT_SECONDS)?;
            tracing::info!(%address, "listening for HTTPS");
            servers.all.push(server);
            servers.tls_address = Some(address);
        }
        Ok(servers)
    }

    pub(crate) fn handle(&self) -> Handle {
        Handle(self.all.iter().map(Server::handle).collect())
    }

    /// Serves until [`Handle::stop`].
    pub(crate) async fn run(self) -> io::Result<()> {
        try_join_all(self.all).await.map(drop)
    }
}

pub(crate) struct Handle(Vec<ServerHandle>);

impl Handle {
    /// Stops accepting connections.
    pub(crate) async fn pause(&self) {
        join_all(self.0.iter().map(ServerHandle::pause)).await;
    }

    /// Waits for requests in flight, and ends the threads.
    pub(crate) async fn stop(&self) {
        join_all(self.0.iter().map(|server| server.stop(true))).await;
    }
}
