//! Opens a stream at its media node, as an RTMP client of that node.

mod pull;
mod push;
mod receiver;

pub(crate) use pull::{current_buffer, serve_frames, serve_pace, source};
pub(crate) use push::{Command as PushCommand, Reconnect, RtmpPush};

use crate::{
    cluster::{Cluster, nodes::NodeAddress, srs::SrsError},
    net::{
        chunk_stream::{Event, Peer},
        rtmp_client::{self, Refusal, Server},
    },
    pipeline::upstream::Target,
};
use media::{
    Demuxed, Frame,
    format::{
        envelope::{Unwrapper, Wrapper},
        flv::{Muxer, Parser, Tag},
    },
};
use proto::{
    StreamId,
    session::{Protocol, Role},
    srs::PULL_ADDRESS,
    ticket,
    wire::rtmp::{
        amf0::Value,
        chunk::Message,
        identity::APP,
        message::{
            COMMAND_CSID, Command, kind, {self},
        },
        session::{CHUNK_SIZE, Connect, Plan},
    },
};
use socket2::{SockRef, TcpKeepalive};
use std::{io, net::SocketAddr, time::Duration};
use tokio::{
    net::{TcpSocket, TcpStream, lookup_host},
    time::{Instant, timeout, timeout_at},
};

/// Silence after which the kernel asks whether the node's machine is still there, and how often from then on.
const KEEPALIVE_INTERVAL: Duration = Duration::from_secs(30);
/// How long a node may take to accept the connection.
const CONNECT_MAX: Duration = Duration::from_secs(1);
/// How long a pull waits for its first media, which proves that it was admitted. A live stream sends at once.
///
/// SRS confirms playback before it asks its hook, and hangs up if the hook refuses.
const SILENCE_MAX: Duration = Duration::from_secs(2);
/// SRS flushes a player's queue only when its timestamps have advanced by `mw_latency`, or when the player sends a message. After a backward jump it
/// would send nothing, and at the end of a broadcast it would keep the last frames. So an idle pull sends a message this often.
const WAKE_INTERVAL: Duration = Duration::from_millis(200);
/// SRS limits a player's send buffer to about 50 kB. With the 64 kB segments of loopback, each write would wait for a delayed ACK.
const SEGMENT_SIZE_MAX: u32 = 8_960;
/// How long a WHIP answer waits for [`Target::enable_gop_cache`].
const CACHE_VISIT_TIMEOUT: Duration = Duration::from_millis(300);
const VISIT_TRANSACTION: f64 = 9.0;
/// The `tcUrl` sent to nodes. It names no virtual host, which could be one without hooks, and holds no credential.
const TC_URL: &str = "rtmp://__defaultVhost__/live";

/// What a node is asked for.
pub(crate) struct Request<'a> {
    pub(crate) node: &'a NodeAddress,
    pub(crate) role: Role,
    pub(crate) stream: &'a StreamId,
    pub(crate) ticket: &'a str,
    /// The `connect` command to send. Its `app` and `tc_url` are replaced.
    pub(crate) client: Connect,
    /// By when it must have answered.
    pub(crate) deadline: Instant,
}

/// An RTMP connection whose push or pull a node has accepted.
#[derive(Debug)]
pub(crate) struct Opened {
    pub(crate) peer: Peer<TcpStream>,
    pub(crate) first: Option<Message>,
    /// The stream's name with its ticket.
    pub(crate) name: String,
    muxer: Muxer,
    wrapper: Wrapper,
    unwrapper: Unwrapper,
    parser: Parser,
}

impl Opened {
    /// Queues a frame of a push.
    pub(crate) fn send(&mut self, frame: &Frame) {
        let Some(frame) = self.wrapper.wrap(frame) else { return };
        self.muxer.push(&frame, &mut self.peer);
    }

    /// The next frame of a pull, with its cues still in it; `None` when the connection has ended. Cancel safe.
    pub(crate) async fn next_frame(&mut self) -> Option<Frame> {
        let mut items = Vec::new();
        loop {
            self.parse_next(&mut items).await?;
            if let Some(Demuxed::Frame(frame)) = items.pop().and_then(|item| self.unwrapper.unwrap(item)) {
                return Some(frame);
            }
        }
    }

    /// Appends the next media or metadata of a pull, and returns whether it was well-formed. Cancel safe.
    async fn receive(&mut self, items: &mut Vec<Demuxed>) -> Option<bool> {
        let mut parsed = Vec::new();
        let is_valid = self.parse_next(&mut parsed).await?;
        parsed.into_iter().for_each(|item| self.unwrapper.push(item, items));
        Some(is_valid)
    }

    /// Parses the next message as the node has it, without unwrapping its envelope.
    async fn parse_next(&mut self, items: &mut Vec<Demuxed>) -> Option<bool> {
        loop {
            let Message { header, payload } = self.next_message().await?;
            let body = match header.kind {
                kind::AUDIO | kind::VIDEO => Some(payload),
                kind::DATA => message::metadata(kind::DATA, &payload),
                _ => None,
            };
            if let Some(body) = body {
                return Some(self.parser.push(Tag::new(header.kind, header.timestamp, body), items));
            }
        }
    }

    /// Makes SRS send what it has queued for a pull. Repeating the chunk size changes nothing and needs no response.
    pub(crate) fn request_flush(&mut self) {
        self.peer.add(|out| message::push_number(kind::CHUNK_SIZE, CHUNK_SIZE, out));
    }

    /// The next message of a pull; `None` when the connection has ended. Cancel safe.
    async fn next_message(&mut self) -> Option<Message> {
        if let Some(first) = self.first.take() {
            return Some(first);
        }
        loop {
            match timeout(WAKE_INTERVAL, self.peer.next()).await {
                Err(_) => self.request_flush(),
                Ok(Event::Message(message)) => return Some(message),
                Ok(Event::Progress) => {}
                Ok(Event::Closed | Event::Stalled) => return None,
                Ok(Event::Broken(error)) => {
                    tracing::warn!(%error, "a media node sent invalid RTMP");
                    return None;
                }
            }
        }
    }
}

/// Connects to a node and has it accept the stream.
pub(crate) async fn open(request: Request<'_>) -> Result<Opened, SrsError> {
    let mut opened = open_within(request, SILENCE_MAX).await?;
    // This also announces the chunk size of a publisher's media.
    opened.request_flush();
    Ok(opened)
}

/// Plays a stream that may have no media, and leaves as soon as the node has registered the player.
pub(crate) async fn visit(request: Request<'_>) -> Result<(), SrsError> {
    let deadline = request.deadline;
    let mut opened = open_within(request, Duration::ZERO).await?;
    // SRS responds to an unknown command in the loop that serves the player. Any message before it would delay that by 350 ms.
    let call = Command::new("ping", VISIT_TRANSACTION, vec![Value::Null]).payload();
    opened.peer.add(|out| message::push(COMMAND_CSID, kind::COMMAND, 0, &call, CHUNK_SIZE, out));
    let response = async {
        while let Some(Message { header, payload }) = opened.next_message().await {
            if header.kind == kind::COMMAND
                && Command::read(header.kind, &payload).is_ok_and(|command| command.name == "_result")
            {
                return Ok(());
            }
        }
        Err(SrsError::HungUp)
    };
    timeout_at(deadline, response).await.unwrap_or(Err(SrsError::TimedOut))
}

/// `silence_max` is how long a player waits for its first media.
async fn open_within(request: Request<'_>, silence_max: Duration) -> Result<Opened, SrsError> {
    let Request { node, role, stream, ticket, client, deadline } = request;
    let at = node.at.rtmp.as_deref().ok_or(SrsError::BadAnswer("the node has no RTMP port"))?;
    let connecting = timeout_at(deadline.min(Instant::now() + CONNECT_MAX), connect(at)).await;
    let socket = match connecting {
        Ok(Ok(socket)) => socket,
        Ok(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused => return Err(SrsError::NotListening),
        Ok(Err(_)) | Err(_) => return Err(SrsError::Unreachable),
    };
    if let Err(error) = prepare(&socket) {
        tracing::warn!(%error, "cannot set the options of a socket to a media node");
    }
    let name = format!("{stream}?{}={ticket}", ticket::PARAM);
    let client = Connect { app: APP.to_owned(), tc_url: TC_URL.to_owned(), ..client };
    let plan = Plan { role, name: name.clone(), connect: client };
    let opening = rtmp_client::open(socket, plan, Server::Node { silence_max, before_write: acknowledge_at_once });
    let answer = timeout_at(deadline, opening).await.map_err(|_| SrsError::TimedOut)?;
    let rtmp_client::Opened { peer, first, .. } = answer.map_err(node_error)?;
    Ok(Opened {
        peer,
        first,
        name,
        muxer: Muxer::absolute(),
        wrapper: Wrapper::default(),
        unwrapper: Unwrapper::default(),
        parser: Parser::default(),
    })
}

async fn connect(host: &str) -> io::Result<TcpStream> {
    let attempt = async |address: SocketAddr| {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        SockRef::from(&socket).set_tcp_mss(SEGMENT_SIZE_MAX)?;
        socket.connect(address).await
    };
    let mut result = Err(io::ErrorKind::AddrNotAvailable.into());
    for address in lookup_host(host).await? {
        result = attempt(address).await;
        if result.is_ok() {
            break;
        }
    }
    result
}

fn prepare(stream: &TcpStream) -> io::Result<()> {
    stream.set_nodelay(true)?;
    let keepalive = TcpKeepalive::new().with_time(KEEPALIVE_INTERVAL).with_interval(KEEPALIVE_INTERVAL);
    SockRef::from(stream).set_tcp_keepalive(&keepalive)
}

/// SRS sends its answers one by one, each when the one before is acknowledged. The kernel forgets this option with every packet.
fn acknowledge_at_once(socket: &TcpStream) {
    if let Err(error) = SockRef::from(socket).set_tcp_quickack(true) {
        tracing::debug!(%error, "cannot set TCP_QUICKACK on a socket to a media node");
    }
}

fn node_error(refusal: Refusal) -> SrsError {
    match refusal {
        Refusal::Closed => SrsError::HungUp,
        Refusal::Protocol => SrsError::BadAnswer("not RTMP as SRS speaks it"),
        Refusal::Status(code, description) => {
            tracing::info!(code, description, "a media node refused an RTMP stream");
            if code == "NetStream.Publish.BadName" { SrsError::Busy } else { SrsError::Refused }
        }
    }
}

impl Target {
    /// `client` is the publisher's own `connect` command.
    pub(crate) async fn publish_rtmp(&self, client: Connect) -> Result<Opened, SrsError> {
        self.prime().await;
        open(self.request(Role::Publish, &self.ticket, client)).await
    }

    pub(crate) async fn play_rtmp(&self) -> Result<Opened, SrsError> {
        open(self.pull_request(&self.ticket)).await
    }

    /// If the node is at fault, the publisher's own request reports that.
    pub(crate) async fn prime(&self) {
        if let Some(ticket) = &self.primer
            && let Err(error) = Box::pin(visit(self.pull_request(ticket))).await
        {
            tracing::warn!(stream.id = %self.stream, node = %self.address.id, %error, "cannot prepare a media node for a publisher");
        }
    }

    /// SRS turns its GOP cache off for a new WHIP publisher, and on again for any RTMP player. Without it, HLS would lack the first GOP of an
    /// encoder that starts before the packager's pull and ignores keyframe requests, as FFmpeg does.
    pub(crate) async fn enable_gop_cache(&self, cluster: &Cluster) {
        let result = async {
            let target = Self::for_pull(cluster, &self.stream, &self.instance, Protocol::Rtmp)?;
            Box::pin(visit(Request {
                deadline: Instant::now() + CACHE_VISIT_TIMEOUT,
                ..target.pull_request(&target.ticket)
            }))
            .await
        };
        if self.address.at.rtmp.is_some()
            && let Err(error) = result.await
        {
            tracing::info!(stream.id = %self.stream, %error, "HLS of a WHIP publisher may start at its second keyframe");
        }
    }

    fn pull_request<'a>(&'a self, ticket: &'a str) -> Request<'a> {
        // control-api recognizes an edge's pull by this page URL.
        self.request(Role::Play, ticket, Connect { page_url: PULL_ADDRESS.to_owned(), ..Connect::default() })
    }

    fn request<'a>(&'a self, role: Role, ticket: &'a str, client: Connect) -> Request<'a> {
        Request { node: &self.address, role, stream: &self.stream, ticket, client, deadline: self.deadline }
    }
}
