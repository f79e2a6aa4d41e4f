//! The camera's RTSP server.

use crate::{
    clip::Clip,
    description::{FOREIGN_BASE, describe},
    feed::{Feed, Packet},
    quirk::Quirk,
    server::{self, Certificate, Input, PASSWORD, REALM, Request, Server, Socket, USER},
};
use anyhow::{Context as _, bail, ensure};
use parking_lot::Mutex;
use std::{
    collections::HashMap,
    net::SocketAddr,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};
use tokio::{
    io::AsyncWriteExt as _,
    net::UdpSocket,
    time::{Instant, sleep_until},
};
use tokio_rustls::rustls::version::TLS12;

const DIGESTS: [Quirk; 7] = [
    Quirk::Digest,
    Quirk::DigestQop,
    Quirk::DigestSha256,
    Quirk::LooseChallenge,
    Quirk::EmptyPassword,
    Quirk::ExpiringNonce,
    Quirk::ClosesAfterChallenge,
];
const SESSIONS: [&str; 2] = ["1A2B3C", "4D5E6F"];

#[derive(Debug)]
struct CameraState {
    clip: Arc<Clip>,
    quirks: Vec<Quirk>,
    /// The first PLAY starts the clock that all clients share.
    started: OnceLock<Instant>,
    sessions: AtomicUsize,
    requests: Mutex<Vec<Request>>,
}

impl CameraState {
    fn password(&self) -> Option<&'static str> {
        let has_login = self.quirks.iter().any(|quirk| *quirk == Quirk::Basic || DIGESTS.contains(quirk));
        has_login.then_some(if self.quirks.contains(&Quirk::EmptyPassword) { "" } else { PASSWORD })
    }
}

/// Loops a clip at every path but `/missing`, until it is dropped.
#[derive(Debug)]
pub struct Camera {
    server: Server,
    state: Arc<CameraState>,
}

impl Camera {
    pub async fn start(at: SocketAddr, clip: Arc<Clip>, quirks: &[Quirk]) -> anyhow::Result<Self> {
        let state = Arc::new(CameraState {
            clip,
            quirks: quirks.to_vec(),
            started: OnceLock::new(),
            sessions: AtomicUsize::new(0),
            requests: Mutex::default(),
        });
        let mut certificate = quirks.contains(&Quirk::Tls).then(Certificate::new).transpose()?;
        if quirks.contains(&Quirk::WrongKey) {
            certificate = certificate.map(Certificate::with_other_key).transpose()?;
        }
        let shared = state.clone();
        let serve = move |socket, addresses| {
            Connection {
                state: shared.clone(),
                socket,
                addresses,
                base: String::new(),
                routes: HashMap::new(),
                feed: None,
                nonce: 0,
                renewed: Instant::now(),
            }
            .run()
        };
        Ok(Self { server: Server::start(at, certificate.map(|it| (it, &TLS12)), serve).await?, state })
    }

    /// Starts the clip now instead of with the first PLAY.
    pub fn start_clock(&self) {
        self.state.started.get_or_init(Instant::now);
    }

    pub const fn address(&self) -> SocketAddr {
        self.server.address
    }

    /// With the login, if it needs one.
    pub fn url(&self) -> String {
        let login = self.state.password().map(|password| format!("{USER}:{password}@")).unwrap_or_default();
        let scheme = if self.server.fingerprint.is_some() { "rtsps" } else { "rtsp" };
        format!("{scheme}://{login}{}/stream?channel=1", self.address())
    }

    pub fn fingerprint(&self) -> Option<String> {
        self.server.fingerprint.clone()
    }

    /// How many have started to play so far.
    pub fn sessions(&self) -> usize {
        self.state.sessions.load(Ordering::Relaxed)
    }

    pub fn requests(&self) -> Vec<Request> {
        self.state.requests.lock().clone()
    }
}

enum Route {
    Channel(u8),
    Udp(UdpSocket, SocketAddr),
}

struct Connection {
    state: Arc<CameraState>,
    socket: Box<dyn Socket>,
    /// The camera's and the client's.
    addresses: [SocketAddr; 2],
    base: String,
    routes: HashMap<usize, Route>,
    feed: Option<Feed>,
    nonce: u32,
    renewed: Instant,
}

impl Connection {
    fn has(&self, quirk: Quirk) -> bool {
        self.state.quirks.contains(&quirk)
    }

    fn timeout(&self) -> Duration {
        Duration::from_secs(if self.has(Quirk::ShortTimeout) { 6 } else { 60 })
    }

    async fn run(mut self) -> anyhow::Result<()> {
        let mut buffer = Vec::new();
        loop {
            let expiry = self.renewed + self.timeout();
            let due = self.feed.as_ref().zip(self.state.started.get()).map(|(feed, started)| *started + feed.due());
            tokio::select! {
                biased;
                input = server::read(&mut self.socket, &mut buffer) => if let Input::Request(request) = input? {
                    self.state.requests.lock().push(request.clone());
                    self.handle(&request).await?;
                },
                () = sleep_until(expiry) => bail!("the session has expired"),
                () = sleep_until(due.unwrap_or(expiry)) => self.send_frame().await?,
            }
        }
    }

    async fn respond(&mut self, request: &Request, status: u16, headers: &[String]) -> anyhow::Result<()> {
        let reason = if self.has(Quirk::NoReason) {
            ""
        } else if status == 200 {
            " OK"
        } else {
            " Not OK"
        };
        let mut lines = vec![format!("RTSP/1.0 {status}{reason}")];
        if self.has(Quirk::LooseHeaders) {
            let fields = headers.iter().filter_map(|line| line.split_once(": "));
            lines.extend(fields.map(|(name, value)| format!("{}:{value}", name.to_lowercase())));
            lines.push("Camera firmware 1.0".to_owned());
        } else {
            lines.push(format!("CSeq: {}", request.header("CSeq")));
            lines.extend_from_slice(headers);
        }
        let end = if self.has(Quirk::LooseHeaders) { "\n" } else { "\r\n" };
        Ok(self.socket.write_all((lines.join(end) + end + end).as_bytes()).await?)
    }

    /// `None` if the request is authorized.
    fn challenge(&mut self, request: &Request) -> Option<String> {
        let password = self.state.password()?;
        let nonce = format!("a/{}==", self.nonce);
        if !DIGESTS.iter().any(|quirk| self.has(*quirk)) {
            return (!request.has_basic(password)).then(|| format!("Basic realm=\"{REALM}\""));
        }
        if request.has_digest(password, &nonce) {
            self.nonce += u32::from(self.has(Quirk::ExpiringNonce));
            return None;
        }
        let (quote, separator) = if self.has(Quirk::LooseChallenge) { ("", " ") } else { ("\"", ", ") };
        let mut fields = vec![
            format!("Digest realm=\"{REALM}\""),
            format!("nonce={quote}{nonce}{quote}"),
            format!("stale={}", self.nonce > 0),
        ];
        fields.extend(self.has(Quirk::DigestQop).then(|| "qop=\"auth,auth-int\"".to_owned()));
        fields.extend(self.has(Quirk::DigestSha256).then(|| "algorithm=SHA-256".to_owned()));
        Some(fields.join(separator))
    }

    async fn handle(&mut self, request: &Request) -> anyhow::Result<()> {
        let method = request.method.as_str();
        let is_playing = self.feed.is_some();
        ensure!(method != "TEARDOWN", "the session has ended");
        if method.starts_with("RTSP/") {
            return Ok(());
        }
        if let Some(challenge) = self.challenge(request) {
            self.respond(request, 401, &[format!("WWW-Authenticate: {challenge}")]).await?;
            ensure!(!self.has(Quirk::ClosesAfterChallenge) || !request.header("Authorization").is_empty());
            return Ok(());
        }
        let session = SESSIONS[usize::from(self.has(Quirk::ReplacedSession) && self.routes.len() > 1)];
        match method {
            _ if !self.routes.is_empty() && request.header("Session") != session => {
                self.respond(request, 454, &[]).await
            }
            "DESCRIBE" => self.describe(request).await,
            "SETUP" => self.setup(request).await,
            "PLAY" => self.play(request).await,
            "OPTIONS" if self.has(Quirk::NoOptions) => self.respond(request, 404, &[]).await,
            "GET_PARAMETER" if self.has(Quirk::NoGetParameter) && !self.has(Quirk::NoOptions) => {
                self.respond(request, 501, &[]).await
            }
            _ => {
                self.renewed = Instant::now();
                if is_playing && self.has(Quirk::SilentKeepAlive) {
                    return Ok(());
                }
                self.respond(request, 200, &["Public: DESCRIBE, SETUP, PLAY, GET_PARAMETER, TEARDOWN".to_owned()]).await
            }
        }
    }

    async fn describe(&mut self, request: &Request) -> anyhow::Result<()> {
        if let Some(Quirk::Redirect(to)) = self.state.quirks.iter().find(|quirk| matches!(quirk, Quirk::Redirect(_))) {
            return self.respond(request, 302, &[format!("Location: rtsp://{to}/moved")]).await;
        }
        if request.uri.ends_with("/missing") {
            return self.respond(request, 404, &[]).await;
        }
        if self.has(Quirk::EndlessHeader) || self.has(Quirk::HugeDescription) {
            let rest = if self.has(Quirk::EndlessHeader) { "Server: " } else { "Content-Length: 2000000000\r\n\r\n" };
            self.socket.write_all(format!("RTSP/1.0 200 OK\r\n{rest}").as_bytes()).await?;
            tokio::io::copy(&mut tokio::io::repeat(b'a'), &mut self.socket).await?;
        }
        let body = describe(&self.state.clip, &self.state.quirks);
        let mut headers = vec!["Content-Type: application/sdp".to_owned(), format!("Content-Length: {}", body.len())];
        self.base = format!("{}/", request.uri);
        if self.has(Quirk::RelativeBase) {
            self.base = format!("{}/base/", self.addresses[0]);
            headers.push("Content-Base: /base/".to_owned());
        } else if !self.has(Quirk::NoContentBase) {
            headers.push(format!("Content-Base: {}", self.base));
        }
        self.respond(request, 200, &headers).await?;
        Ok(self.socket.write_all(body.as_bytes()).await?)
    }

    async fn setup(&mut self, request: &Request) -> anyhow::Result<()> {
        let base = if self.has(Quirk::ForeignControl) { FOREIGN_BASE } else { &self.base };
        let track =
            (0..self.state.clip.tracks.len()).find(|track| request.uri.ends_with(&format!("{base}track={track}")));
        let Some(track) = track.filter(|track| *track == 0 || !self.has(Quirk::RefusesAudio)) else {
            return self.respond(request, 404, &[]).await;
        };
        ensure!(track == 0 || !self.has(Quirk::ClosesAtAudio));
        let Some((route, mut transport)) = self.route(track, request.header("Transport")).await? else {
            return self.respond(request, 461, &[]).await;
        };
        if self.has(Quirk::WrongSsrc) {
            transport += ";ssrc=DEADBEEF";
        }
        let is_second = !self.routes.is_empty() && (self.has(Quirk::SecondSession) || self.has(Quirk::ReplacedSession));
        let session = format!("Session: {};timeout={}", SESSIONS[usize::from(is_second)], self.timeout().as_secs());
        self.routes.insert(track, route);
        self.respond(request, 200, &[format!("Transport: {transport}"), session]).await
    }

    async fn route(&self, track: usize, wanted: &str) -> anyhow::Result<Option<(Route, String)>> {
        let first = |name| wanted.split_once(name)?.1.split('-').next()?.parse::<u16>().ok();
        let socket = UdpSocket::bind((self.addresses[0].ip(), 0)).await?;
        if let Some(Quirk::MulticastOnly(group)) =
            self.state.quirks.iter().find(|quirk| matches!(quirk, Quirk::MulticastOnly(_)))
        {
            socket.set_multicast_ttl_v4(0)?;
            let transport = format!("RTP/AVP;multicast;destination={};port={}", group.ip(), group.port());
            return Ok((track == 0 && wanted.contains("multicast")).then_some((Route::Udp(socket, *group), transport)));
        }
        if let Some(port) = first("client_port=") {
            let transport = format!("{wanted};server_port={0}-{0}", socket.local_addr()?.port());
            return Ok(Some((Route::Udp(socket, (self.addresses[1].ip(), port).into()), transport)));
        }
        let Some(channel) = first("interleaved=").filter(|_| !self.has(Quirk::UdpOnly)) else { return Ok(None) };
        let channel = u8::try_from(if self.has(Quirk::OtherChannels) { 10 - channel } else { channel })?;
        Ok(Some((Route::Channel(channel), format!("RTP/AVP/TCP;unicast;interleaved={channel}-{}", channel + 1))))
    }

    async fn play(&mut self, request: &Request) -> anyhow::Result<()> {
        self.renewed = Instant::now();
        if self.has(Quirk::SilentTcp) && matches!(self.routes.get(&0), Some(Route::Channel(_))) {
            return self.respond(request, 200, &[]).await;
        }
        let start = self.renewed - *self.state.started.get_or_init(|| self.renewed);
        let feed = Feed::new(self.state.clip.clone(), &self.state.quirks, start);
        let info = |track: &usize| {
            let timestamp = if self.has(Quirk::WrongRtpInfo) { 1 } else { feed.timestamp_at(*track, start) };
            format!("url={}track={track};rtptime={timestamp}", self.base)
        };
        let info = format!("RTP-Info: {}", self.routes.keys().map(info).collect::<Vec<_>>().join(","));
        self.feed = Some(feed);
        self.state.sessions.fetch_add(1, Ordering::Relaxed);
        if self.has(Quirk::EarlyMedia) {
            self.send_frame().await?;
        }
        self.respond(request, 200, &[info]).await?;
        if self.has(Quirk::AsksOptions) {
            self.socket.write_all(b"OPTIONS * RTSP/1.0\r\nCSeq: 77\r\n\r\n").await?;
        }
        let mut flags = 0x85;
        while self.has(Quirk::EndlessFrame) {
            let payload = [vec![0x7C, std::mem::replace(&mut flags, 5)], vec![0x88; 60_000]].concat();
            let packet = self.feed.as_mut().context("not playing")?.packet(0, 96, 0, &payload);
            self.send(&packet).await?;
        }
        Ok(())
    }

    async fn send_frame(&mut self) -> anyhow::Result<()> {
        let mut packets = self.feed.as_mut().context("not playing")?.advance();
        if self.has(Quirk::Reordering)
            && self.has(Quirk::UdpOnly)
            && let [_, _, .., before, last] = &mut *packets
        {
            std::mem::swap(before, last);
            packets.extend_from_within(2..);
        }
        for packet in &packets {
            self.send(packet).await?;
        }
        Ok(())
    }

    async fn send(&mut self, Packet { track, is_rtcp, data }: &Packet) -> anyhow::Result<()> {
        match self.routes.get(track) {
            Some(Route::Channel(channel)) => {
                let noise: &[u8] = if self.has(Quirk::Noise) { b"\0\0$R\r\n\0" } else { b"" };
                let start = [b'$', channel + u8::from(*is_rtcp)];
                let len = u16::try_from(data.len())?.to_be_bytes();
                self.socket.write_all(&[noise, &start, &len, data].concat()).await?;
            }
            Some(Route::Udp(socket, to)) => {
                socket.send_to(data, (to.ip(), to.port() + u16::from(*is_rtcp))).await?;
            }
            None => {}
        }
        Ok(())
    }
}
