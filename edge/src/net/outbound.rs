//! Connections to servers that users name, for restreams and sources. None goes to a private network unless that is allowed.

use super::batched::BatchedStream;
use crate::pipeline::pace::Pacing;
use kit::net::Networks;
use std::{io, net::SocketAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::TcpStream,
    time::timeout,
};
use tokio_rustls::{
    TlsConnector,
    rustls::{ClientConfig, pki_types::ServerName},
};

/// For each address, and for TLS.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Debug, thiserror::Error)]
pub(crate) enum Error {
    #[error("{host} cannot be found")]
    Name { host: String },
    #[error("{host} is in a private network; {setting} can allow it")]
    Private { host: String, setting: &'static str },
    #[error("cannot connect to {host}: {cause}")]
    Connect { host: String, cause: io::Error },
}

pub(crate) trait Socket: AsyncRead + AsyncWrite + Unpin + Send {}
impl<S: AsyncRead + AsyncWrite + Unpin + Send> Socket for S {}

#[derive(Debug, Clone)]
pub(crate) struct Outbound {
    /// The private networks that are allowed, and the setting that names them.
    pub(crate) allowed: Networks,
    pub(crate) setting: &'static str,
    pub(crate) tls: Arc<ClientConfig>,
    /// The pace at which its connections are read, if they supply a stream.
    pub(crate) pacing: Option<Pacing>,
}

impl Outbound {
    /// The permitted addresses of a server; at least one. The caller must connect to these, and not resolve the name again.
    pub(crate) async fn addresses(&self, host: &str, port: u16) -> Result<Vec<SocketAddr>, Error> {
        let found = tokio::net::lookup_host((host.trim_matches(['[', ']']), port)).await;
        let found = found.map_err(|_| Error::Name { host: host.to_owned() })?;
        let special = Networks::special();
        let permitted: Vec<_> =
            found.filter(|at| !special.contains(at.ip()) || self.allowed.contains(at.ip())).collect();
        if permitted.is_empty() {
            Err(Error::Private { host: host.to_owned(), setting: self.setting })
        } else {
            Ok(permitted)
        }
    }

    pub(crate) async fn connect(&self, host: &str, port: u16, is_secure: bool) -> Result<Box<dyn Socket>, Error> {
        Ok(self.open(host, port, is_secure).await?.0)
    }

    /// Also returns the local and the remote address.
    pub(crate) async fn open(
        &self,
        host: &str,
        port: u16,
        is_secure: bool,
    ) -> Result<(Box<dyn Socket>, [SocketAddr; 2]), Error> {
        let connect = async |at| -> io::Result<_> {
            let socket: TcpStream = timeout(CONNECT_TIMEOUT, TcpStream::connect(at)).await??;
            let addresses = [socket.local_addr()?, at];
            let mut socket = BatchedStream::from(socket);
            socket.set_ticks(self.pacing.as_ref().map(Pacing::ticks));
            if !is_secure {
                return Ok((Box::new(socket) as Box<dyn Socket>, addresses));
            }
            let name = ServerName::try_from(host.trim_matches(['[', ']']).to_owned()).map_err(io::Error::other)?;
            let socket = timeout(CONNECT_TIMEOUT, TlsConnector::from(self.tls.clone()).connect(name, socket)).await??;
            Ok((Box::new(socket) as Box<dyn Socket>, addresses))
        };
        let mut last = Error::Name { host: host.to_owned() };
        for at in self.addresses(host, port).await? {
            match connect(at).await {
                Ok(socket) => return Ok(socket),
                Err(cause) => last = Error::Connect { host: host.to_owned(), cause },
            }
        }
        Err(last)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn private_networks_are_refused_unless_allowed() {
        let tls = Arc::new(kit::tls::client_config(None).unwrap());
        let closed = Outbound { allowed: Networks::default(), setting: "X", tls, pacing: None };
        for host in ["localhost", "127.0.0.1", "[::1]", "[::ffff:127.0.0.1]", "2130706433", "0.0.0.0"] {
            assert!(matches!(closed.addresses(host, 9).await, Err(Error::Private { .. })), "{host}");
        }
        let open = Outbound { allowed: "127.0.0.0/8".parse().unwrap(), ..closed };
        assert_eq!(open.addresses("127.0.0.1", 9).await.unwrap(), [SocketAddr::from(([127, 0, 0, 1], 9))]);
    }
}
