//! A WHEP client that is light enough to run a thousand times beside the server.
//!
//! str0m does ICE and DTLS. Media is counted and not decrypted, so the client requests no retransmission. Its socket is an ordinary one
//! without `UDP_GRO`, and is read on a timer, which saves a wakeup per frame.

use super::{
    client::{Client, Refusal, resolve, retry_delay},
    installation::{CLIENTS, Invitation},
    playout::{Count, RtpFrames},
};
use crate::trial::client_runtime;
use anyhow::{Context as _, bail, ensure};
use reqwest::Method;
use std::{
    convert::Infallible,
    io::ErrorKind,
    net::{SocketAddr, UdpSocket},
    sync::{Arc, LazyLock},
    time::{Duration, Instant},
};
use str0m::{
    Candidate, Event, IceConnectionState, Input, Output, Rtc,
    change::{SdpAnswer, SdpPendingOffer},
    config::DtlsCert,
    format::Codec,
    media::{Direction, MediaKind},
    net::{Protocol, Receive},
};
use tokio::runtime::Runtime;
use tokio_util::task::AbortOnDropHandle;

const HANDSHAKE_READ_INTERVAL: Duration = Duration::from_millis(25);
const READ_INTERVAL: Duration = Duration::from_millis(200);
/// Once connected, str0m only has to refresh consent.
const TIMER_INTERVAL: Duration = Duration::from_secs(1);
/// The same as in `web/rtc/src/player.ts`.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(7);
/// The page gives up WebRTC if its ICE checks get no response for this long, and for this many times as long as its offer took.
const BLOCKED_TIMEOUT: Duration = Duration::from_millis(1_500);
const ICE_ROUND_TRIPS_MAX: u32 = 8;
const RECEIVE_BUFFER_BYTES: usize = 2 * 1_024 * 1_024;
const DATAGRAM_BYTES_MAX: usize = 1_500;

/// Real viewers have their own computers, so one client's handshake must not delay another's requests, or the reads that time its packets.
static HANDSHAKES: LazyLock<Runtime> = LazyLock::new(|| client_runtime(1));
static RECEIVERS: LazyLock<Runtime> = LazyLock::new(|| client_runtime(1));
/// Shared, which saves the server no work.
static CERTIFICATE: LazyLock<Option<DtlsCert>> =
    LazyLock::new(|| str0m::crypto::from_feature_flags().dtls_provider.generate_certificate());

pub(super) struct Peer {
    rtc: Box<Rtc>,
    socket: UdpSocket,
    offer: String,
    pending: Option<SdpPendingOffer>,
    /// Starts with the first ICE check.
    blocked_timeout: Option<Duration>,
    /// `None` once the edge has responded.
    blocked_at: Option<Instant>,
    video: RtpFrames,
    audio: RtpFrames,
}

impl Peer {
    pub(super) fn new() -> anyhow::Result<Self> {
        let socket = UdpSocket::bind((CLIENTS, 0))?;
        socket.set_nonblocking(true)?;
        socket2::SockRef::from(&socket).set_recv_buffer_size(RECEIVE_BUFFER_BYTES)?;
        let config = Rtc::builder().set_dtls_cert(CERTIFICATE.clone().context("str0m made no certificate")?);
        let mut rtc = config.clear_codecs().enable_opus(true, false).enable_h264(true).build(Instant::now());
        rtc.add_local_candidate(Candidate::host(socket.local_addr()?, "udp")?);
        let mut changes = rtc.sdp_api();
        for kind in [MediaKind::Audio, MediaKind::Video] {
            changes.add_media(kind, Direction::RecvOnly, None, None, None);
        }
        let (offer, pending) = changes.apply().context("str0m made no offer")?;
        Ok(Self {
            rtc: Box::new(rtc),
            socket,
            offer: offer.to_sdp_string(),
            pending: Some(pending),
            blocked_timeout: None,
            blocked_at: None,
            video: RtpFrames::new(true),
            audio: RtpFrames::new(false),
        })
    }

    /// Returns the session's URL. Can be repeated after a refusal.
    pub(super) async fn offer(&mut self, client: &Client, stream: &str, token: &str) -> anyhow::Result<String> {
        let path = format!("/rtc/v1/whep/{stream}?player_id={}", client.player_id);
        let request = client.request(Method::POST, &path).bearer_auth(token).header("content-type", "application/sdp");
        let posted = Instant::now();
        let response = client.send(request.body(self.offer.clone())).await?;
        self.blocked_timeout = Some(BLOCKED_TIMEOUT.max(posted.elapsed() * ICE_ROUND_TRIPS_MAX));
        let pending = self.pending.take().context("the offer was already answered")?;
        self.rtc.sdp_api().accept_answer(pending, SdpAnswer::from_sdp_string(&response.text()?)?)?;
        resolve(&path, response.header("location").context("the answer has no Location")?)
    }

    /// Receives until the connection fails.
    pub(super) async fn receive(self, client: &Arc<Client>) -> anyhow::Result<Infallible> {
        let connected = AbortOnDropHandle::new(HANDSHAKES.spawn(self.run(Arc::clone(client)))).await??;
        AbortOnDropHandle::new(RECEIVERS.spawn(connected.run(Arc::clone(client)))).await??;
        bail!("WebRTC is disconnected")
    }

    /// Reads the socket until the connection is established or lost.
    async fn run(mut self, client: Arc<Client>) -> anyhow::Result<Self> {
        let codecs: Vec<_> = self.rtc.codec_config().params().iter().map(|it| (*it.pt(), it.spec().codec)).collect();
        let was_connected = self.rtc.is_connected();
        let started = Instant::now();
        let mut timer = Instant::now();
        let mut buffer = vec![0; DATAGRAM_BYTES_MAX];
        loop {
            let now = Instant::now();
            while let Some((length, source)) = self.read(&mut buffer)? {
                let packet = &buffer[..length];
                match *packet {
                    // RTP and RTCP (RFC 7983). The packet types of RTCP match no payload type (RFC 5761).
                    [128..=191, kind, ..] if codecs.contains(&(kind & 127, Codec::Opus)) => {
                        self.audio.receive(packet, now, &mut client.record().live.audio);
                    }
                    [128..=191, kind, ..] if codecs.contains(&(kind & 127, Codec::H264)) => {
                        self.video.receive(packet, now, &mut client.record().live.video);
                    }
                    [128..=191, ..] => {}
                    _ => {
                        self.blocked_at = None;
                        let receive = Receive::new(Protocol::Udp, source, self.socket.local_addr()?, packet)?;
                        self.handle(Input::Receive(now, receive))?;
                    }
                }
            }
            ensure!(self.blocked_at.is_none_or(|deadline| now < deadline), "ICE checks get no response");
            let connected = self.rtc.is_connected();
            if connected != was_connected {
                return Ok(self);
            }
            ensure!(connected || now - started < CONNECT_TIMEOUT, "WebRTC is not connected");
            if !connected || now >= timer {
                self.handle(Input::Timeout(now))?;
                timer = now + TIMER_INTERVAL;
            }
            tokio::time::sleep(if connected { READ_INTERVAL } else { HANDSHAKE_READ_INTERVAL }).await;
        }
    }

    fn read(&self, buffer: &mut [u8]) -> std::io::Result<Option<(usize, SocketAddr)>> {
        match self.socket.recv_from(buffer) {
            Err(error) if error.kind() == ErrorKind::WouldBlock => Ok(None),
            received => received.map(Some),
        }
    }

    fn handle(&mut self, input: Input<'_>) -> anyhow::Result<()> {
        self.rtc.handle_input(input)?;
        loop {
            match self.rtc.poll_output()? {
                Output::Timeout(_) => return Ok(()),
                Output::Transmit(packet) => {
                    self.socket.send_to(&packet.contents, packet.destination)?;
                    if let Some(timeout) = self.blocked_timeout.take() {
                        self.blocked_at = Some(Instant::now() + timeout);
                    }
                }
                Output::Event(Event::IceConnectionStateChange(IceConnectionState::Disconnected)) => {
                    bail!("ICE is disconnected")
                }
                Output::Event(_) => {}
            }
        }
    }
}

/// A WHEP viewer without a page. If its connection fails, the rest of the stream counts as missing.
pub struct Viewer {
    client: Arc<Client>,
    pub(super) session: String,
    _task: AbortOnDropHandle<anyhow::Result<Infallible>>,
}

proto::debug_fields!(Viewer {});

impl Viewer {
    /// Retries as the page does, for up to `patience`.
    ///
    /// # Errors
    /// The last [`Refusal`] if the edge does not admit it.
    pub async fn join(invitation: &Invitation, patience: Duration) -> anyhow::Result<Self> {
        let client = Arc::new(Client::new()?);
        let mut peer = Peer::new()?;
        let started = Instant::now();
        let session = loop {
            let error = match peer.offer(&client, &invitation.id(), &invitation.token).await {
                Ok(session) => break session,
                Err(error) => error,
            };
            let delay = retry_delay(&error, 1);
            if !error.is::<Refusal>() || started.elapsed() + delay > patience {
                return Err(error);
            }
            tokio::time::sleep(delay).await;
        };
        let receiver = Arc::clone(&client);
        let task = tokio::spawn(async move { peer.receive(&receiver).await });
        Ok(Self { client, session, _task: AbortOnDropHandle::new(task) })
    }

    /// Video and audio.
    pub fn counts(&self) -> [Count; 2] {
        let live = self.client.record().live;
        [live.video, live.audio].map(|track| track.count(Instant::now()))
    }

    pub async fn leave(self) -> anyhow::Result<()> {
        self.client.send(self.client.request(Method::DELETE, &self.session)).await.map(drop)
    }
}
