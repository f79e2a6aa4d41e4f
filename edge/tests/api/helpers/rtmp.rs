//! RTMP from both sides: a client with the edge's own client machine, and a media node that behaves as SRS does, in the ways it fails too.

use super::{
    World,
    truth::{Hook, Truth},
};
use media::format::flv::Tag;
use proto::{
    NodeId, ServiceId, StreamId,
    session::Role,
    wire::rtmp::{
        MESSAGE_LEN_MAX,
        amf0::Value,
        chunk::{Encoder, Header, Message, RtmpReader, push_message},
        handshake::{BLOCK_LEN, NOISE_LEN},
        message::{self, kind},
        session::{self, After, Client, ClientProgress, Connect, Plan, Server, ServerProgress},
    },
};
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{Arc, Mutex, MutexGuard},
    time::Duration,
};
use tokio::{
    io::{AsyncRead, AsyncReadExt as _, AsyncWrite, AsyncWriteExt as _},
    net::{TcpListener, TcpStream},
};
use tokio_util::sync::CancellationToken;

/// What a node does with a client.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Default)]
pub(crate) enum Manner {
    /// Asks its hook and does as that says: hangs up if it says no.
    #[default]
    Srs,
    /// Hangs up on everybody, players after it has told them that they play.
    Deny,
    /// Answers players and sends them nothing.
    Silent,
    /// Sends players what publishers sent, but only when a player's message wakes it, as SRS does after a backward timestamp jump.
    Relay,
    /// Sends players what publishers send. A new player gets all media of the current publisher.
    Live,
    /// Keeps the connections of publishers open, and reads nothing more.
    Hung,
}

/// One video message a player gets, over and over, if no other was chosen.
pub(crate) const KEY_FRAME: [u8; 6] = [0x17, 1, 0, 0, 0, 9];

#[derive(Default)]
struct RtmpState {
    manner: Manner,
    /// Each message with its stream; those of [`FakeRtmp::feed`] have none, and go to every player.
    media: Vec<(Option<StreamId>, Message)>,
    /// Where the current publisher of each stream starts in `media`.
    publish_start: HashMap<StreamId, usize>,
    /// Players get no frame with an earlier timestamp.
    cached_from: u32,
    names: Vec<String>,
    clients: usize,
    closed: Vec<String>,
    players: usize,
    players_barred: CancellationToken,
    frame: Option<Vec<u8>>,
    unpublished: usize,
    segment_size: u32,
}

impl RtmpState {
    fn clear_cache(&mut self, name: &StreamId) {
        self.publish_start.insert(name.clone(), self.media.len());
    }
}

/// A media node's RTMP port.
#[derive(Clone)]
pub(crate) struct FakeRtmp {
    pub(crate) address: SocketAddr,
    killed: CancellationToken,
    state: Arc<Mutex<RtmpState>>,
}

#[derive(Clone)]
struct Host {
    node: NodeId,
    service: ServiceId,
    truth: Arc<Truth>,
    state: Arc<Mutex<RtmpState>>,
}

impl FakeRtmp {
    pub(crate) async fn start(node: NodeId, service: ServiceId, truth: Arc<Truth>) -> Self {
        let listener = TcpListener::bind("127.0.0.1:0").await.unwrap();
        let address = listener.local_addr().unwrap();
        let state = Arc::new(Mutex::new(RtmpState::default()));
        let host = Host { node, service, truth, state: state.clone() };
        let killed = CancellationToken::new();
        let alive = killed.clone();
        actix_web::rt::spawn(killed.clone().run_until_cancelled_owned(async move {
            while let Ok((stream, _)) = listener.accept().await {
                let host = host.clone();
                actix_web::rt::spawn(alive.clone().run_until_cancelled_owned(async move { host.serve(stream).await }));
            }
        }));
        Self { address, killed, state }
    }

    fn state(&self) -> MutexGuard<'_, RtmpState> {
        self.state.lock().unwrap()
    }

    pub(crate) fn manner(&self, manner: Manner) {
        self.state().manner = manner;
    }

    /// As if the keyframe with this timestamp had replaced the cached GOP before any player came.
    pub(crate) fn cache_from(&self, timestamp: u32) {
        self.state().cached_from = timestamp;
    }

    /// Audio and video that came.
    pub(crate) fn media(&self) -> Vec<Message> {
        self.state().media.iter().map(|(_, message)| message.clone()).collect()
    }

    /// Adds media of a publisher that is connected straight to the node.
    pub(crate) fn feed(&self, tags: &[Tag]) {
        self.state().media.extend(tags.iter().map(|tag| {
            let header = message::header(tag.tag_type.into(), tag.tag_type, 1, &tag.body);
            (None, Message { header: Header { timestamp: tag.timestamp, ..header }, payload: tag.body.to_vec() })
        }));
    }

    /// Stream names as they came, in every command that has one.
    pub(crate) fn names(&self) -> Vec<String> {
        self.state().names.clone()
    }

    /// Ends of streams by `FCUnpublish` or `deleteStream`.
    pub(crate) fn unpublished(&self) -> usize {
        self.state().unpublished
    }

    /// Connections that are over.
    pub(crate) fn closed(&self) -> usize {
        self.state().closed.len()
    }

    /// The TCP segment size towards the last player of [`Manner::Relay`].
    pub(crate) fn segment_size(&self) -> u32 {
        self.state().segment_size
    }

    /// Players that came.
    pub(crate) fn players(&self) -> usize {
        self.state().players
    }

    /// What players are sent from now on.
    pub(crate) fn frame(&self, frame: Vec<u8>) {
        self.state().frame = Some(frame);
    }

    /// Hangs up on its players, and on new ones before it has accepted them. Publishers continue.
    pub(crate) fn bar_players(&self) {
        self.state.lock().unwrap().players_barred.cancel();
    }

    /// Its connections end, and none is accepted.
    pub(crate) fn kill(&self) {
        self.killed.cancel();
    }
}

impl Host {
    async fn serve(self, mut stream: TcpStream) {
        let client = {
            let mut state = self.state.lock().unwrap();
            state.clients += 1;
            format!("client{:02}", state.clients)
        };
        self.talk(&mut stream, &client).await.ok();
        self.truth.hook_close(&self.node, &client);
        self.state.lock().unwrap().closed.push(client);
    }

    async fn talk(&self, stream: &mut TcpStream, client: &str) -> std::io::Result<()> {
        let manner = self.state.lock().unwrap().manner;
        let mut server = Server::new(Box::new([5; NOISE_LEN]));
        let mut read = Vec::new();
        let mut out = Vec::new();
        let mut all = Vec::new();
        let ask = loop {
            let (used, progress) = server.receive(&read, &mut out).map_err(std::io::Error::other)?;
            read.drain(..used);
            stream.write_all(&out).await?;
            out.clear();
            if let ServerProgress::Ask(ask) = progress {
                break ask;
            }
            let from = read.len();
            if stream.read_buf(&mut read).await? == 0 {
                return Ok(());
            }
            all.extend_from_slice(&read[from..]);
        };
        let names = names_in(&all, ask.identity.stream.as_str());
        let ticket = names[0].split_once("kst=").map(|(_, ticket)| ticket.to_owned()).unwrap_or_default();
        self.state.lock().unwrap().names.extend(names);
        let barred = self.state.lock().unwrap().players_barred.clone();
        if ask.role == Role::Play {
            if barred.is_cancelled() {
                return Ok(());
            }
            // SRS says so before it asks its hook.
            server.accept(Role::Play, &mut out);
            stream.write_all(&out).await?;
        }
        let hook = Hook {
            node: &self.node,
            service: &self.service,
            stream: ask.identity.stream.as_str(),
            role: ask.role,
            client,
            ticket: &ticket,
            ufrag: "",
        };
        if manner == Manner::Deny || self.truth.hook_open(&hook).is_err() {
            return Ok(());
        }
        match ask.role {
            Role::Publish => {
                self.state.lock().unwrap().clear_cache(&ask.identity.stream);
                server.accept(Role::Publish, &mut out);
                stream.write_all(&out).await?;
                self.publish(stream, &ask.identity.stream, server, read).await
            }
            Role::Play => {
                self.state.lock().unwrap().players += 1;
                if matches!(manner, Manner::Relay | Manner::Live) {
                    barred.run_until_cancelled(self.relay(stream, &ask.identity.stream, manner)).await.unwrap_or(Ok(()))
                } else {
                    self.play(stream, server, read).await
                }
            }
        }
    }

    async fn publish(
        &self,
        stream: &mut TcpStream,
        name: &StreamId,
        mut server: Server,
        mut read: Vec<u8>,
    ) -> std::io::Result<()> {
        let (decoder, _) = server.lend().map_err(std::io::Error::other)?;
        let mut reader = RtmpReader::of(decoder, MESSAGE_LEN_MAX);
        loop {
            if self.state.lock().unwrap().manner == Manner::Hung {
                return std::future::pending().await;
            }
            let (used, message) = reader.next(&read).map_err(std::io::Error::other)?;
            read.drain(..used);
            match message {
                Some(message) if matches!(message.header.kind, kind::AUDIO | kind::VIDEO) => {
                    self.state.lock().unwrap().media.push((Some(name.clone()), message));
                }
                Some(message) if message.header.kind == kind::COMMAND => {
                    let after = session::during(&message, Role::Publish, &mut Vec::new());
                    if matches!(after, Ok(After::Ended)) {
                        self.state.lock().unwrap().unpublished += 1;
                    }
                }
                Some(message) => {
                    if let Some(pong) =
                        message::pong(&message.payload).filter(|_| message.header.kind == kind::USER_CONTROL)
                    {
                        let mut out = Vec::new();
                        push_message(&pong.header, &pong.payload, session::CHUNK_SIZE, &mut out);
                        stream.write_all(&out).await?;
                    }
                }
                None if stream.read_buf(&mut read).await? == 0 => return Ok(()),
                None => {}
            }
        }
    }

    async fn relay(&self, stream: &mut TcpStream, name: &StreamId, manner: Manner) -> std::io::Result<()> {
        self.state.lock().unwrap().segment_size = socket2::SockRef::from(&*stream).tcp_mss()?;
        let start = self.state.lock().unwrap().publish_start.get(name).copied();
        let mut sent = start.filter(|_| manner == Manner::Live).unwrap_or(0);
        let mut input = [0; 1024];
        let cached_from = self.state.lock().unwrap().cached_from;
        loop {
            let mut out = Vec::new();
            for (published, message) in &self.state.lock().unwrap().media[sent..] {
                let is_cached = message.header.timestamp >= cached_from || message.payload.get(1) == Some(&0);
                if is_cached && published.as_ref().is_none_or(|published| published == name) {
                    push_message(&message.header, &message.payload, session::CHUNK_SIZE, &mut out);
                }
                sent += 1;
            }
            stream.write_all(&out).await?;
            tokio::select! {
                count = stream.read(&mut input) => if count? == 0 { return Ok(()) },
                () = tokio::time::sleep(Duration::from_millis(10)), if manner == Manner::Live => {}
            }
        }
    }

    /// Frames for ever, as fast as they are taken.
    async fn play(&self, stream: &mut TcpStream, mut server: Server, mut read: Vec<u8>) -> std::io::Result<()> {
        let (decoder, _) = server.lend().map_err(std::io::Error::other)?;
        let mut reader = RtmpReader::of(decoder, MESSAGE_LEN_MAX);
        let mut encoder = Encoder::default();
        let mut out = Vec::new();
        encoder.set_chunk_size(session::CHUNK_SIZE);
        let mut stamp = 0;
        loop {
            out.clear();
            if self.state.lock().unwrap().manner == Manner::Silent {
                tokio::time::sleep(Duration::from_millis(5)).await;
                continue;
            }
            let frame = self.state.lock().unwrap().frame.clone().unwrap_or_else(|| KEY_FRAME.to_vec());
            encoder.push(Header { csid: 6, timestamp: stamp, len: 0, kind: kind::VIDEO, stream: 1 }, &frame, &mut out);
            stamp += 40;
            stream.write_all(&out).await?;
            let pause = tokio::time::sleep(Duration::from_millis(5));
            tokio::select! {
                () = pause => {}
                count = stream.read_buf(&mut read) => if count? == 0 { return Ok(()) },
            }
            let (used, received) = reader.next(&read).map_err(std::io::Error::other)?;
            read.drain(..used);
            if received.is_some_and(|received| received.header.kind == kind::COMMAND) {
                out.clear();
                let result = message::Command::new("_result", 0.0, vec![Value::Null]).payload();
                message::push(message::COMMAND_CSID, kind::COMMAND, 0, &result, session::CHUNK_SIZE, &mut out);
                stream.write_all(&out).await?;
            }
        }
    }
}

/// The stream's name in every command that has it, out of all that a client sent.
fn names_in(bytes: &[u8], stream: &str) -> Vec<String> {
    let mut reader = RtmpReader::new(MESSAGE_LEN_MAX);
    let mut rest = &bytes[1 + 2 * BLOCK_LEN..];
    let mut names = Vec::new();
    while let (used, Some(message)) = reader.next(rest).unwrap() {
        rest = &rest[used..];
        let Ok(command) = message::Command::read(message.header.kind, &message.payload) else { continue };
        let name = command.arg(1).and_then(Value::text).unwrap_or_default();
        if name.starts_with(stream) {
            names.push(name.to_owned());
        }
    }
    names
}

/// A publisher or player.
pub(crate) struct Caller<S = TcpStream> {
    pub(crate) stream: S,
    client: Option<Client>,
    read: Vec<u8>,
    reader: Option<RtmpReader>,
    encoder: Encoder,
    pub(crate) progress: ClientProgress,
}

impl Caller {
    pub(crate) async fn connect(at: SocketAddr, role: Role, tc_url: &str, name: &str) -> Self {
        Self::over(TcpStream::connect(at).await.unwrap(), role, tc_url, name).await
    }
}

impl<S: AsyncRead + AsyncWrite + Unpin> Caller<S> {
    /// Says what it wants and hears the answer. A bare hang-up is heard as [`ClientProgress::More`].
    pub(crate) async fn over(stream: S, role: Role, tc_url: &str, name: &str) -> Self {
        let connect = Connect {
            app: "live".into(),
            tc_url: tc_url.into(),
            flash_ver: "FMLE/3.0 (test)".into(),
            page_url: "https://page.example/".into(),
            ..Connect::default()
        };
        let mut out = Vec::new();
        let client = Client::new(Plan { role, name: name.into(), connect }, &[3; NOISE_LEN], &mut out);
        let mut caller = Self {
            stream,
            client: Some(client),
            read: Vec::new(),
            reader: None,
            encoder: Encoder::default(),
            progress: ClientProgress::More,
        };
        if caller.stream.write_all(&out).await.is_ok() {
            caller.hear().await;
        }
        caller
    }

    async fn hear(&mut self) {
        let mut client = self.client.take().unwrap();
        let mut out = Vec::new();
        loop {
            let (used, progress) = client.receive(&self.read, &mut out).unwrap();
            self.read.drain(..used);
            if !out.is_empty() && self.stream.write_all(&out).await.is_err() {
                return;
            }
            out.clear();
            if progress != ClientProgress::More {
                self.progress = progress;
                if let Ok((decoder, _)) = client.lend() {
                    self.reader = Some(RtmpReader::of(decoder, MESSAGE_LEN_MAX));
                }
                return;
            }
            match self.stream.read_buf(&mut self.read).await {
                Ok(0) | Err(_) => return,
                Ok(_) => {}
            }
        }
    }

    /// The code it was refused with.
    pub(crate) fn refusal(&self) -> (&str, &str) {
        match &self.progress {
            ClientProgress::Refused { code, description } => (code, description),
            other @ (ClientProgress::More | ClientProgress::Accepted(_)) => panic!("not refused: {other:?}"),
        }
    }

    pub(crate) fn accepted(self) -> Self {
        assert!(matches!(self.progress, ClientProgress::Accepted(_)), "{:?}", self.progress);
        self
    }

    /// Sends a media message.
    pub(crate) async fn send(&mut self, csid: u32, timestamp: u32, kind: u8, payload: &[u8]) -> std::io::Result<()> {
        let mut out = Vec::new();
        self.encoder.push(Header { csid, timestamp, len: 0, kind, stream: 1 }, payload, &mut out);
        self.stream.write_all(&out).await
    }

    /// Changes its chunk size.
    pub(crate) async fn chunk_size(&mut self, size: u32) {
        let mut out = Vec::new();
        message::push_number(kind::CHUNK_SIZE, size, &mut out);
        self.encoder.set_chunk_size(size);
        self.stream.write_all(&out).await.unwrap();
    }

    /// Sends a command.
    pub(crate) async fn command(&mut self, command: &message::Command) {
        let payload = command.payload();
        self.send(3, 0, kind::COMMAND, &payload).await.unwrap();
    }

    /// The next message, `None` at the end of the connection.
    pub(crate) async fn next(&mut self) -> Option<Message> {
        let reader = self.reader.as_mut()?;
        loop {
            let (used, message) = reader.next(&self.read).unwrap();
            self.read.drain(..used);
            if message.is_some() {
                return message;
            }
            match self.stream.read_buf(&mut self.read).await {
                Ok(0) | Err(_) => return None,
                Ok(_) => {}
            }
        }
    }

    /// All statuses up to the end of the connection: level, code, words.
    pub(crate) async fn last_words(&mut self) -> Vec<(String, String, String)> {
        let mut all = Vec::new();
        while let Some(message) = self.next().await {
            if message.header.kind == kind::COMMAND {
                let command = message::Command::read(kind::COMMAND, &message.payload).unwrap();
                let (level, code, words) = command.status_info();
                all.push((level.to_owned(), code.to_owned(), words.to_owned()));
            }
        }
        all
    }
}

impl World {
    /// `nodes` nodes with RTMP, and one edge that listens for it.
    pub(crate) async fn with_rtmp(nodes: usize, settings: &[(&str, &str)]) -> (Self, Vec<FakeRtmp>) {
        let own = [("EDGE_RTMP_LISTEN", "127.0.0.1:0")];
        let settings: Vec<_> = own.iter().chain(settings).copied().collect();
        let mut world = Self::bare(nodes, &settings).await;
        let mut ports = Vec::new();
        for node in &world.nodes {
            ports.push(FakeRtmp::start(node.node.clone(), node.run(), world.truth.clone()).await);
        }
        let upstream = world.nodes.iter().zip(&ports);
        let upstream: Vec<_> =
            upstream.map(|(n, rtmp)| format!("http://{}?id={}&rtmp={}", n.address, n.node, rtmp.address)).collect();
        world.settings.iter_mut().find(|(name, _)| name == "SRS_UPSTREAM").unwrap().1 = upstream.join(",");
        world.add_edge().await;
        super::until("the edge is ready", || async {
            world.http.get(world.url("/readyz")).send().await.is_ok_and(|answer| answer.status() == 200)
        })
        .await;
        (world, ports)
    }

    /// The same with nodes that only the membership names, so that they can be drained.
    pub(crate) async fn with_rtmp_members(nodes: usize) -> (Self, Vec<FakeRtmp>) {
        let mut world = Self::bare(nodes, &[("EDGE_RTMP_LISTEN", "127.0.0.1:0"), ("SRS_UPSTREAM", "")]).await;
        let mut ports = Vec::new();
        for node in &world.nodes {
            ports.push(FakeRtmp::start(node.node.clone(), node.run(), world.truth.clone()).await);
        }
        world.truth.members(&world.rtmp_members(&ports));
        world.add_edge().await;
        super::until("the edge is ready", || async {
            world.http.get(world.url("/readyz")).send().await.is_ok_and(|answer| answer.status() == 200)
        })
        .await;
        (world, ports)
    }

    /// All nodes as members that are up, with their RTMP addresses.
    pub(crate) fn rtmp_members(&self, ports: &[FakeRtmp]) -> Vec<proto::node::Member> {
        let mut members = self.members();
        for (member, port) in members.iter_mut().zip(ports) {
            member.at.rtmp = Some(port.address.to_string());
        }
        members
    }

    /// Where the first edge listens for RTMP.
    pub(crate) fn rtmp(&self) -> SocketAddr {
        self.rtmp_at(0)
    }

    pub(crate) fn rtmp_at(&self, edge: usize) -> SocketAddr {
        self.rtmp[edge].plain.unwrap()
    }

    /// Where it listens with TLS.
    pub(crate) fn rtmps(&self) -> SocketAddr {
        self.rtmp[0].tls.unwrap()
    }

    /// A publisher of `cam` that was accepted.
    pub(crate) async fn publish_rtmp(&self) -> Caller {
        self.publish_rtmp_at(0).await
    }

    pub(crate) async fn publish_rtmp_at(&self, edge: usize) -> Caller {
        let name = format!("cam?token={}", self.token("cam", Role::Publish));
        Caller::connect(self.rtmp[edge].plain.unwrap(), Role::Publish, "rtmp://edge.example/live", &name)
            .await
            .accepted()
    }
}
