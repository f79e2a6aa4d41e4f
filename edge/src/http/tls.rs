//! The optional HTTPS listener, for clients that come directly or through a TCP balancer.
//!
//! It has the handlers of the plain listener, but hyper speaks HTTP. actix's HTTP/2 has no limit on streams, cannot ask a client to leave, and
//! keeps running the handler of a cancelled request.

mod bridge;
mod connection;
mod corked;
mod exchange;

pub(super) use exchange::hangup;

use super::{Listener, Services, configure};
use crate::{
    config::TlsListener,
    metrics::Refused,
    net::{accept, congestion},
};
use actix_service::{IntoServiceFactory, ServiceFactory as _, boxed::rc_service, fn_factory, fn_service};
use actix_web::{
    dev::{AppConfig, Server},
    web,
};
use bridge::Routes;
use connection::Client;
use kit::permits::{ConnectionLimits, Permits};
use socket2::SockRef;
use std::{net::SocketAddr, rc::Rc, sync::Arc, time::Duration};
use tokio::{net::TcpStream, time::timeout};
use tokio_rustls::TlsAcceptor;

/// The limits on connections, and on those that have not sent a request yet.
const CONNECTIONS_MAX: ConnectionLimits = ConnectionLimits { open: 20_000, pending: 4_000 };
/// The same for one address, which may be a company behind a NAT.
const PER_ADDRESS_MAX: ConnectionLimits = ConnectionLimits { open: 10_000, pending: 256 };
/// For the PROXY header and TLS together.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The limit on unsent bytes in each of HTTP, TLS and the kernel. A usual part fits, and a player that steps down waits for little old media.
const UNSENT_BYTES_MAX: u32 = 128 * 1024;
const ALPN_HTTP2: &[u8] = b"h2";

/// A bound server. It serves while it is awaited.
pub(super) struct TlsServer {
    pub(super) server: Server,
    pub(super) address: SocketAddr,
}

impl TlsServer {
    pub(super) fn bind(
        settings: &TlsListener,
        services: web::Data<Services>,
        shutdown_seconds: u64,
    ) -> anyhow::Result<Self> {
        let tls = kit::tls::server_config(&settings.cert, &settings.key);
        let mut tls = tls.map_err(|why| anyhow::anyhow!("cannot use EDGE_TLS_CERT and EDGE_TLS_KEY: {why}"))?;
        tls.alpn_protocols = vec![ALPN_HTTP2.to_vec(), b"http/1.1".to_vec(), b"http/1.0".to_vec()];
        let listener = accept::listen("EDGE_TLS_LISTEN", settings.listen)?.into_std()?;
        let address = listener.local_addr()?;
        let permits = Permits::new(CONNECTIONS_MAX, PER_ADDRESS_MAX);
        let acceptor = Acceptor { services, permits, tls: Arc::new(tls).into() };
        let start_worker = move || {
            let acceptor = Rc::new(acceptor.clone());
            async move {
                let routes = acceptor.routes().await?;
                let serve = move |stream: TcpStream| acceptor.clone().serve(stream, routes.clone());
                fn_service(serve).new_service(()).await
            }
        };
        let server = Server::build().disable_signals().shutdown_timeout(shutdown_seconds);
        let server = server.listen("tls", listener, move || fn_factory(start_worker.clone()))?;
        Ok(Self { server: server.run(), address })
    }
}

#[derive(Clone)]
struct Acceptor {
    services: web::Data<Services>,
    permits: Permits,
    tls: TlsAcceptor,
}

impl Acceptor {
    /// The app has the same type as the plain listener's, so it is compiled once.
    async fn routes(&self) -> Result<Routes, ()> {
        let app = actix_web::App::new().configure(configure(self.services.clone(), Listener::Tls));
        let factory = IntoServiceFactory::<_, actix_http::Request>::into_factory(app);
        Ok(rc_service(factory.new_service(AppConfig::default()).await?))
    }

    async fn serve(self: Rc<Self>, stream: TcpStream, routes: Routes) -> Result<(), Refused> {
        let cluster = &self.services.cluster;
        // The handshake is boxed, so that its memory is not kept for the whole connection.
        let handshake = Box::pin(timeout(HANDSHAKE_TIMEOUT, self.handshake(stream)));
        let Some(client) = cluster.drain.over.run_until_cancelled(handshake).await else { return Ok(()) };
        let client = client.unwrap_or(Err(Refused::Slow)).inspect_err(|why| cluster.metrics.tls.refused(*why))?;
        let _open = cluster.metrics.tls.opened();
        client.serve(routes, &cluster.drain).await;
        Ok(())
    }

    async fn handshake(&self, mut stream: TcpStream) -> Result<Client, Refused> {
        let config = &self.services.config;
        let mut address = stream.peer_addr().map_err(|_| Refused::Socket)?.ip().to_canonical();
        let is_proxy = config.trusted_proxies.contains(address);
        let mut permit = self.permits.acquire((!is_proxy).then_some(address)).map_err(Refused::of)?;
        accept::prepare_client(&stream).map_err(|_| Refused::Socket)?;
        SockRef::from(&stream).set_tcp_notsent_lowat(UNSENT_BYTES_MAX).map_err(|_| Refused::Socket)?;
        congestion::apply(&stream, config);
        if is_proxy {
            address = accept::proxied(&mut stream).await.map_err(|_| Refused::Proxy)?.unwrap_or(address);
            permit = permit.of_client(address).map_err(Refused::of)?;
        }
        let stream = self.tls.accept(stream).await.map_err(|_| Refused::Tls)?;
        Ok(Client::new(stream, address, permit))
    }
}
