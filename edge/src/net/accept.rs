//! The first steps of a client's TCP connection, for RTMP and HTTPS.

use crate::metrics::Refused;
use anyhow::Context as _;
use kit::{
    net::{STALL_TIMEOUT, close_when_stalled},
    permits::Full,
};
use proto::wire::proxy::{self, Front, HEADER_LEN_MAX};
use socket2::{SockRef, TcpKeepalive};
use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    io::AsyncReadExt as _,
    net::{TcpListener, TcpStream},
};

/// Connections that wait to be accepted.
const BACKLOG: i32 = 1_024;

/// `name` is the setting that holds the address.
pub(crate) fn listen(name: &str, at: SocketAddr) -> anyhow::Result<TcpListener> {
    let bind = || {
        let (socket, at) = crate::net::socket::dual_stack(at, socket2::Type::STREAM)?;
        socket.set_reuse_address(true)?;
        socket.set_nonblocking(true)?;
        socket.bind(&at.into())?;
        socket.listen(BACKLOG)?;
        TcpListener::from_std(socket.into())
    };
    bind().with_context(|| format!("cannot listen on {at} ({name}; `off` switches it off)"))
}

/// How much of what was written may wait in the kernel without having been sent: what a slow player's lag consists of, beside its own network.
const UNSENT_MAX: u32 = 256 * 1024;
/// Silence after which the kernel asks whether the other machine is still there, and how often from then on.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);

/// Sets up a client's socket.
pub(crate) fn prepare_client(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    close_when_stalled(stream, STALL_TIMEOUT)?;
    let socket = SockRef::from(stream);
    socket.set_tcp_notsent_lowat(UNSENT_MAX)?;
    socket.set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_INTERVAL).with_interval(KEEPALIVE_INTERVAL))
}

/// Takes a PROXY header off the front of a trusted proxy's connection; the client's address, if it tells one.
pub(crate) async fn proxied(stream: &mut TcpStream) -> io::Result<Option<IpAddr>> {
    let mut seen = [0_u8; HEADER_LEN_MAX];
    loop {
        // Looked at and left there, because the first bytes may be the client's own.
        let count = stream.peek(&mut seen).await?;
        let front = proxy::read(seen.get(..count).unwrap_or_default()).map_err(io::Error::other)?;
        match front {
            Front::Absent => return Ok(None),
            Front::Header(header) => {
                if let Some(header) = seen.get_mut(..header.len) {
                    stream.read_exact(header).await?;
                }
                return Ok(header.client.map(|client| client.ip().to_canonical()));
            }
            Front::More if count == 0 => return Err(io::ErrorKind::UnexpectedEof.into()),
            // `peek` returns at once while any bytes are buffered, so the rest of the header is polled for.
            Front::More => tokio::time::sleep(Duration::from_millis(5)).await,
        }
    }
}

impl Refused {
    pub(crate) const fn of(full: Full) -> Self {
        match full {
            Full::All => Self::Full,
            Full::Client => Self::Address,
        }
    }
}
