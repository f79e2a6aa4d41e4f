//! Opens an RTMP stream at a media node or another server.

use super::chunk_stream::{COMMANDS_READ_LEN, MEDIA_READ_LEN, Peer};
use proto::{
    session::Role,
    wire::rtmp::{
        chunk::Message,
        handshake::NOISE_LEN,
        message::{self, kind},
        session::{CHUNK_SIZE, Client, ClientProgress, Plan},
    },
};
use std::time::Duration;
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    time::timeout,
};

/// Characters of a server's status code that are shown.
const CODE_LEN_MAX: usize = 80;

pub(crate) enum Server<S> {
    /// One that a user has named.
    Foreign,
    /// The caller announces the chunk size itself.
    Node {
        /// A player that gets neither media nor a refusal for this long counts as accepted.
        silence_max: Duration,
        before_write: fn(&S),
    },
}

pub(crate) struct Opened<S> {
    pub(crate) peer: Peer<S>,
    /// The message stream that the server has assigned.
    pub(crate) stream: u32,
    /// A player's first media.
    pub(crate) first: Option<Message>,
}

pub(crate) enum Refusal {
    Closed,
    Protocol,
    /// The server's status code, as it may be shown, and its description, which may have secrets.
    Status(String, String),
}

/// A server's status code as it is logged and shown: bounded, printable, and without the stream key.
pub(crate) fn shown(code: &str, key: &str) -> String {
    let code = if key.is_empty() { code.to_owned() } else { code.replace(key, "***") };
    code.chars().filter(|c| !c.is_control()).take(CODE_LEN_MAX).collect()
}

/// The random bytes of a handshake. No security depends on them, but the specification wants them hard to guess.
pub(crate) fn noise() -> [u8; NOISE_LEN] {
    kit::random::bytes()
}

pub(crate) async fn open<S: AsyncRead + AsyncWrite + Unpin>(
    mut socket: S,
    plan: Plan,
    server: Server<S>,
) -> Result<Opened<S>, Refusal> {
    let mut out = Vec::new();
    let mut read = Vec::new();
    let key = plan.name.clone();
    let is_player = plan.role == Role::Play;
    let is_foreign = matches!(server, Server::Foreign);
    let read_len = if is_player { MEDIA_READ_LEN } else { COMMANDS_READ_LEN };
    let mut client = Client::new(plan, &noise(), &mut out);
    if is_player && is_foreign {
        client = client.tolerant();
    }
    loop {
        let mut silence = Duration::MAX;
        if let Server::Node { silence_max, before_write } = server {
            before_write(&socket);
            if is_player && client.started() {
                silence = silence_max;
            }
        }
        socket.write_all(&out).await.map_err(|_| Refusal::Closed)?;
        socket.flush().await.map_err(|_| Refusal::Closed)?;
        out.clear();
        let progress = match timeout(silence, socket.read_buf(&mut read)).await {
            Err(_) => ClientProgress::Accepted(None),
            Ok(Ok(0) | Err(_)) => return Err(Refusal::Closed),
            Ok(Ok(_)) => {
                let (used, progress) = client.receive(&read, &mut out).map_err(|error| {
                    tracing::info!(%error, "invalid RTMP from a server: {error}");
                    Refusal::Protocol
                })?;
                read.drain(..used);
                progress
            }
        };
        match progress {
            ClientProgress::More => {}
            ClientProgress::Refused { code, description } => {
                return Err(Refusal::Status(shown(&code, &key), description));
            }
            ClientProgress::Accepted(first) => {
                let stream = client.stream();
                let mut peer = Peer::new(socket, client.lend().map_err(|_| Refusal::Protocol)?, read, read_len);
                if is_foreign {
                    message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, &mut out);
                }
                peer.add(|all| all.append(&mut out));
                return Ok(Opened { peer, stream, first });
            }
        }
    }
}
