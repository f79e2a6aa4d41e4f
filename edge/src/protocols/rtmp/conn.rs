//! Serves one RTMP client in a task, which ends with its connection or when the edge stops.

mod pending;

use super::{
    HANDSHAKE_TIMEOUT,
    publisher::Publisher,
    refusal,
    socket::{Socket, close},
    viewer::play,
};
use crate::{
    clients::{broker::Broker, sessions::Session},
    metrics::{Ended, Refused},
    net::accept,
    pipeline::ingest::PacedEncoder,
    protocols::rtmp::{
        Parts, Peer, {self},
    },
};
use kit::permits::Permit;
use pending::{Granted, PendingClient, Stream};
use proto::{
    session::{EndReason, Role},
    wire::rtmp::{
        chunk::{ChunkError, Message},
        message::COMMAND_LEN_MAX,
        session::{
            After, Server, ServerProgress, {self},
        },
    },
};
use std::{
    net::{IpAddr, TcpStream},
    sync::Arc,
};
use tokio::{io::AsyncWriteExt as _, time::timeout};
use tokio_rustls::TlsAcceptor;
use tokio_util::sync::CancellationToken;

/// A connection that was accepted.
pub(super) struct Accepted {
    pub(super) broker: Arc<Broker>,
    pub(super) stream: TcpStream,
    pub(super) permit: Permit,
    pub(super) peer: IpAddr,
    /// The peer is a trusted proxy, whose PROXY header names the client.
    pub(super) proxy: bool,
    pub(super) tls: Option<TlsAcceptor>,
}

/// Serves a connection to its end, or until `stop`.
pub(super) async fn run(accepted: Accepted, stop: CancellationToken) {
    let metrics = accepted.broker.cluster.metrics.rtmp.clone();
    let open = metrics.opened(accepted.tls.is_some());
    let how = run_inner(accepted, &stop).await;
    tracing::debug!(how = how.as_str(), "an RTMP connection is over");
    metrics.ended.with_label_values(&[how.as_str()]).inc();
    drop(open);
}

async fn run_inner(accepted: Accepted, stop: &CancellationToken) -> Ended {
    let Accepted { broker, stream, permit, peer, proxy, tls } = accepted;
    let greeted = async {
        let mut stream = tokio::net::TcpStream::from_std(stream).map_err(|_| Refused::Socket)?;
        accept::prepare_client(&stream).map_err(|_| Refused::Socket)?;
        let (client, permit) = if proxy {
            let forwarded = accept::proxied(&mut stream).await.map_err(|_| Refused::Proxy)?;
            let client = forwarded.unwrap_or(peer);
            (client, permit.of_client(client).map_err(Refused::of)?)
        } else {
            (peer, permit)
        };
        let socket = Socket::of(stream, tls.as_ref()).await.map_err(|_| Refused::Tls)?;
        Ok((socket, client, permit))
    };
    let greeted = tokio::select! {
        () = stop.cancelled() => return Ended::Stopping,
        greeted = timeout(HANDSHAKE_TIMEOUT, greeted) => greeted.unwrap_or(Err(Refused::Slow)),
    };
    match greeted {
        Ok((socket, client, permit)) => streams(&broker, socket, client, permit, stop).await,
        Err(why) => {
            broker.cluster.metrics.rtmp.refused(why);
            Ended::Refused
        }
    }
}

pub(super) fn broken(session: &Session, error: &ChunkError) -> Ended {
    tracing::info!(session.id = %session.id(), %error, "invalid RTMP stream: {error}");
    Ended::Protocol
}

/// What the client is told of the end of its stream, if it is there to read it.
const fn description(how: Ended, reason: Option<EndReason>) -> Option<&'static str> {
    match how {
        Ended::Unpublished | Ended::Client | Ended::Refused => None,
        Ended::Node => Some("the media node ended the stream; try again"),
        Ended::Cluster => Some(match reason {
            Some(EndReason::Kicked) => "the stream's owner or an administrator ended this session (kicked)",
            Some(EndReason::Revoked) => {
                "its key or token was revoked, or the stream was deleted or made private (revoked)"
            }
            Some(EndReason::TakenOver) => "another encoder has taken over this stream (taken_over)",
            Some(EndReason::NodeLost) => "the media node was lost; connect again (node_lost)",
            Some(EndReason::StreamMoved) => "the stream has moved to another media node; connect again (stream_moved)",
            Some(
                EndReason::ClientLeft | EndReason::ConnectionLost | EndReason::Reconciled | EndReason::InvalidMedia,
            )
            | None => "the cluster has lost this session; connect again",
        }),
        Ended::Protocol | Ended::InvalidMedia => Some("an RTMP message is malformed or exceeds a limit; connect again"),
        Ended::Slow => Some("the connection was too slow for the stream, or silent"),
        Ended::Stopping => Some("this edge is draining; reconnect to reach another one"),
    }
}

/// Serves the streams of one connection in turn, for as long as the client begins another.
async fn streams(
    broker: &Arc<Broker>,
    socket: Socket,
    client: IpAddr,
    mut permit: Permit,
    stop: &CancellationToken,
) -> Ended {
    let mut server = Server::new(Box::new(rtmp::noise()));
    let mut pending = PendingClient::new(socket);
    loop {
        let progress = tokio::select! {
            () = stop.cancelled() => return Ended::Stopping,
            progress = pending.hear(&mut server) => progress,
        };
        let ask = match progress {
            Ok(ServerProgress::Ask(ask)) => ask,
            Ok(ServerProgress::More) => return Ended::Client,
            Err((reason, why)) => return pending.reject(broker, &server, reason, why).await,
        };
        permit.request_received();
        let granted = tokio::select! {
            () = stop.cancelled() => return Ended::Stopping,
            granted = pending.grant(broker, &server, &ask, client) => granted,
        };
        let error = match granted {
            Granted::Gone => return Ended::Client,
            Granted::Refused(error) => error,
            Granted::Open(stream) => {
                let Ok(peer) = pending.into_peer(&mut server, ask.role) else { return Ended::Protocol };
                match carry(broker, &mut server, peer.with_metrics(&broker.cluster.metrics.rtmp), stream, stop).await {
                    Ok(next) => pending = next,
                    Err(how) => return how,
                }
                continue;
            }
        };
        tracing::info!(stream.id = %ask.identity.stream, role = ask.role.as_str(), code = error.row().code, "an RTMP client was refused");
        broker.cluster.metrics.rtmp.refused(Refused::Admission);
        let mut words = Vec::new();
        server.refuse(refusal::code(ask.role, &error), &refusal::description(&error), &mut words);
        close(pending.into_socket(), &words).await;
        return Ended::Refused;
    }
}

/// Carries a stream to its end, and tells the client of that. It may begin another if it has ended this one itself.
async fn carry(
    broker: &Broker,
    server: &mut Server,
    mut client: Peer<Socket>,
    stream: Stream,
    stop: &CancellationToken,
) -> Result<PendingClient, Ended> {
    let (role, session) = match &stream {
        Stream::Publish(publishing, _) => (Role::Publish, publishing.session()),
        Stream::Play(lease, _) => (Role::Play, lease.session.id()),
    };
    let metrics = &broker.cluster.metrics.rtmp;
    let open = metrics.stream(role);
    let how = match stream {
        Stream::Publish(publishing, input) => {
            client.socket.set_ticks(Some(publishing.stream.pacing().ticks()));
            let publisher = Publisher { client: &mut client, input };
            let mut encoder = Box::new(PacedEncoder::new(publisher, publishing.ingest(&broker.upstream)));
            Box::pin(publishing.run(&broker.upstream, &mut *encoder, stop)).await
        }
        Stream::Play(lease, mut watched) => play(&mut client, &lease, &mut watched, stop).await,
    };
    drop(open);
    client.socket.set_ticks(None);
    if let Some(description) = description(how, broker.cluster.replica.end_of(&session)) {
        client.send(&session::over(role, description));
    }
    let Parts { mut socket, state, read, unsent } = client.into_parts();
    if how != Ended::Unpublished {
        if how != Ended::Client {
            close(socket, &unsent).await;
        }
        return Err(how);
    }
    let answered = async {
        socket.write_all(&unsent).await?;
        socket.flush().await
    };
    let (Ok(()), Some(state)) = (answered.await, state) else { return Err(Ended::Client) };
    server.take_back(state);
    Ok(PendingClient::again(socket, read))
}

/// Responds to a command that arrives during a stream.
pub(super) fn command(client: &mut Peer<Socket>, message: &Message, role: Role) -> Result<After, ChunkError> {
    if message.header.len > COMMAND_LEN_MAX {
        return Err(ChunkError::MessageLen { got: message.header.len, limit: COMMAND_LEN_MAX });
    }
    let mut responses = Vec::new();
    let after = session::during(message, role, &mut responses);
    responses.iter().for_each(|response| client.send(response));
    after.map_err(|_| ChunkError::Command)
}
