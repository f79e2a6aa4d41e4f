//! Opens a stream at another server, to restream to it or to pull from it.

use super::{COMMANDS_READ_LEN, MEDIA_READ_LEN, Peer, noise};
use crate::net::outbound::Socket;
use proto::{
    session::Role,
    wire::rtmp::{
        chunk::Message,
        message::{self, kind},
        session::{CHUNK_SIZE, Client, ClientProgress, Plan},
    },
};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _};

/// Characters of a server's status code that are shown.
const CODE_LEN_MAX: usize = 80;

pub(crate) struct Opened {
    pub(crate) peer: Peer<Box<dyn Socket>>,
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

pub(crate) async fn open(mut socket: Box<dyn Socket>, plan: Plan) -> Result<Opened, Refusal> {
    let (mut out, mut read) = (Vec::new(), Vec::new());
    let (key, read_len) = (plan.name.clone(), if plan.role == Role::Play { MEDIA_READ_LEN } else { COMMANDS_READ_LEN });
    let (role, client) = (plan.role, Client::new(plan, &noise(), &mut out));
    let mut client = if role == Role::Play { client.tolerant() } else { client };
    loop {
        socket.write_all(&out).await.map_err(|_| Refusal::Closed)?;
        socket.flush().await.map_err(|_| Refusal::Closed)?;
        out.clear();
        if !matches!(socket.read_buf(&mut read).await, Ok(count) if count > 0) {
            return Err(Refusal::Closed);
        }
        let (used, progress) = client.receive(&read, &mut out).map_err(|error| {
            tracing::info!(%error, "invalid RTMP from another server: {error}");
            Refusal::Protocol
        })?;
        read.drain(..used);
        match progress {
            ClientProgress::More => {}
            ClientProgress::Refused { code, description } => {
                return Err(Refusal::Status(shown(&code, &key), description));
            }
            ClientProgress::Accepted(first) => {
                let stream = client.stream();
                let mut peer = Peer::new(socket, client.lend().map_err(|_| Refusal::Protocol)?, read, read_len);
                message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, &mut out);
                peer.add(|all| all.append(&mut out));
                return Ok(Opened { peer, stream, first });
            }
        }
    }
}
