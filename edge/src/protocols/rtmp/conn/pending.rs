//! Handles an RTMP client until it has a stream: it reads the client's commands up to its request, and waits until that is accepted or refused.

use crate::{
    clients::{
        broker::{Broker, SessionRequest},
        sessions::Lease,
    },
    error::ApiError,
    metrics::{Ended, Refused},
    pipeline::{
        ingest::{FlvInput, Publishing},
        playback::FlvPlayback,
    },
    protocols::rtmp::{
        COMMAND_TIMEOUT, COMMANDS_READ_LEN, EARLY_BYTES_MAX, HANDSHAKE_TIMEOUT, MEDIA_READ_LEN, Peer,
        refusal::REJECTED,
        socket::{Socket, close},
    },
};
use proto::{
    session::{Protocol, Role},
    wire::rtmp::session::{Ask, Server, ServerProgress, SessionError},
};
use std::{net::IpAddr, sync::Arc, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    time::timeout,
};

/// Bytes that are read at a time, until media flows.
const FILL_LEN: usize = 2048;

/// What became of a request.
pub(super) enum Granted {
    Open(Stream),
    /// The client hung up while it waited.
    Gone,
    /// The client is not allowed, or the stream cannot be served.
    Refused(ApiError),
}

/// A stream that a client has got.
pub(super) enum Stream {
    Publish(Box<Publishing>, Box<FlvInput>),
    Play(Lease, Box<FlvPlayback>),
}

/// A client that has not got a stream.
pub(super) struct PendingClient {
    socket: Socket,
    /// Bytes that were read and not used.
    read: Vec<u8>,
    /// The time for the RTMP handshake, if that is still to come. The request itself always gets [`COMMAND_TIMEOUT`].
    within: Duration,
}

impl PendingClient {
    pub(super) const fn new(socket: Socket) -> Self {
        Self { socket, read: Vec::new(), within: HANDSHAKE_TIMEOUT }
    }

    /// A client that has ended a stream.
    pub(super) const fn again(socket: Socket, read: Vec<u8>) -> Self {
        Self { socket, read, within: COMMAND_TIMEOUT }
    }

    pub(super) fn into_socket(self) -> Socket {
        self.socket
    }

    /// Tells the client that it has its stream.
    pub(super) fn into_peer(self, server: &mut Server, role: Role) -> Result<Peer<Socket>, SessionError> {
        let read_len = if role == Role::Publish { MEDIA_READ_LEN } else { COMMANDS_READ_LEN };
        let mut peer = Peer::new(self.socket, server.lend()?, self.read, read_len);
        peer.add(|out| server.accept(role, out));
        Ok(peer)
    }

    /// Reads up to the client's `publish` or `play`. Returns [`ServerProgress::More`] if it hangs up instead.
    ///
    /// An error has the reason for the metrics, and a description for the client.
    pub(super) async fn hear(&mut self, server: &mut Server) -> Result<ServerProgress, (Refused, String)> {
        let slow = |_| (Refused::Slow, "publish or play was awaited and did not come in time".to_owned());
        let wrong = |error: SessionError| (Refused::Protocol, error.to_string());
        let within = self.within;
        if !server.greeted() {
            match timeout(within, self.hear_until(server, Server::greeted)).await.map_err(slow)? {
                Ok(ServerProgress::More) if server.greeted() => {}
                other => return other.map_err(wrong),
            }
        }
        timeout(COMMAND_TIMEOUT, self.hear_until(server, |_| false)).await.map_err(slow)?.map_err(wrong)
    }

    /// Reads and responds until there is a request, `enough` is true, or the client has hung up.
    async fn hear_until(
        &mut self,
        server: &mut Server,
        enough: fn(&Server) -> bool,
    ) -> Result<ServerProgress, SessionError> {
        let mut out = Vec::new();
        loop {
            let result = server.receive(&self.read, &mut out);
            // Answers come first, also to a client whose next command was wrong.
            let sent = async {
                self.socket.write_all(&out).await?;
                self.socket.flush().await
            };
            if sent.await.is_err() {
                return Ok(ServerProgress::More);
            }
            out.clear();
            let (used, progress) = result?;
            self.read.drain(..used);
            if progress != ServerProgress::More || enough(server) || !self.fill().await {
                return Ok(progress);
            }
        }
    }

    /// Reads more bytes; `false` if the connection has ended. The buffer grows in small steps, to keep waiting cheap.
    async fn fill(&mut self) -> bool {
        if self.read.capacity() - self.read.len() < FILL_LEN {
            self.read.reserve_exact(FILL_LEN);
        }
        matches!(self.socket.read_buf(&mut self.read).await, Ok(count) if count > 0)
    }

    /// Asks the broker to admit the request, and opens its stream. Meanwhile the client may send a little, or hang up.
    pub(super) async fn grant(&mut self, broker: &Arc<Broker>, server: &Server, ask: &Ask, client: IpAddr) -> Granted {
        let role = ask.role;
        let stream = ask.identity.stream.clone();
        let credential = ask.identity.credential.clone();
        let wanted = SessionRequest::new(role, Protocol::Rtmp, stream, credential, client)
            .with_tracks(|name| ask.identity.param(name).map(Into::into));
        let wanted = SessionRequest {
            takeover: ask.identity.takeover,
            backup: ask.identity.backup,
            query: ask.identity.query(),
            ..wanted
        };
        // This future is large. Unboxed, it would take up memory for as long as the connection lasts.
        let opening = Box::pin(async {
            let grant = broker.grant(wanted).await?;
            match role {
                Role::Play => {
                    let (lease, watched) = crate::pipeline::playback::open_viewer(grant);
                    Ok(Stream::Play(lease, Box::new(watched)))
                }
                Role::Publish => {
                    let publishing = Publishing::open(&broker.upstream, grant, server.connect()).await?;
                    Ok(Stream::Publish(Box::new(publishing), Box::new(FlvInput::new(ask.identity.param("languages")))))
                }
            }
        });
        tokio::select! {
            opened = opening => opened.map_or_else(Granted::Refused, Granted::Open),
            () = self.gone() => Granted::Gone,
        }
    }

    /// Resolves when the client hangs up. Once [`EARLY_BYTES_MAX`] are buffered, it stops reading and never resolves.
    async fn gone(&mut self) {
        while self.read.len() < EARLY_BYTES_MAX {
            if !self.fill().await {
                return;
            }
        }
        std::future::pending().await
    }

    /// Tells a client why it is disconnected before its request is complete.
    pub(super) async fn reject(self, broker: &Broker, server: &Server, reason: Refused, why: String) -> Ended {
        tracing::debug!(why, "an RTMP client was disconnected before its request was complete");
        broker.cluster.metrics.rtmp.refused(reason);
        let mut words = Vec::new();
        // Before the handshake is over nothing can be said that it would understand.
        if server.greeted() {
            server.refuse(REJECTED, &why, &mut words);
        }
        close(self.socket, &words).await;
        Ended::Refused
    }
}
