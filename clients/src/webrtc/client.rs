//! Starts and controls a session.

use super::{
    session::{Media, Numbers, OnVideo, Session},
    signal::{Answer, Endpoint, MediaError},
    source::Source,
    stats::{ConnectionState, Stats},
};
use reqwest::Url;
use std::{
    collections::BTreeSet,
    net::{IpAddr, Ipv4Addr, SocketAddr},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};
use str0m::{
    Candidate, Rtc,
    change::SdpAnswer,
    media::{Direction, MediaKind},
    net::Protocol,
};
use tokio::{net::UdpSocket, sync::watch};
use tokio_util::sync::CancellationToken;

/// The requested socket buffer size. A keyframe of a few hundred kilobytes must fit.
const SOCKET_BUFFER_BYTES: usize = 1024 * 1024;

#[derive(Clone, Default)]
pub struct PublishOptions {
    pub url: String,
    /// Sent as `Authorization: Bearer`.
    pub token: Option<String>,
    /// Local address of the UDP socket; found from the URL when `None`.
    pub local_ip: Option<IpAddr>,
    /// Media goes there instead of to the answer's candidates: a load balancer between client and edges.
    pub via: Option<SocketAddr>,
    /// The URL of this publisher's previous session, which it replaces.
    pub replaces: Option<String>,
    /// Offers `a=setup:passive`, as FFmpeg does, which makes the server the DTLS client.
    pub dtls_passive: bool,
    /// RTP timestamps wrap this long after the start, instead of starting at zero.
    pub wraps_after: Duration,
    pub source: Source,
}

#[derive(Clone, Default)]
pub struct PlayOptions {
    pub url: String,
    /// Sent as `Authorization: Bearer`.
    pub token: Option<String>,
    /// Local address of the UDP socket; found from the URL when `None`.
    pub local_ip: Option<IpAddr>,
    /// As [`PublishOptions::via`].
    pub via: Option<SocketAddr>,
    /// Count RTP packets by sequence number without decrypting them, to simulate many viewers.
    pub light: bool,
}

// Without the token, and without the URL, whose query may hold another.
proto::debug_fields!(PublishOptions { source });
proto::debug_fields!(PlayOptions { local_ip });

/// A running session. Dropping the handle leaves it running: call [`SessionHandle::stop`] or
/// [`SessionHandle::abandon`].
pub struct SessionHandle {
    endpoint: Endpoint,
    answer: Answer,
    ice_username: String,
    stats: watch::Receiver<Stats>,
    first_video: Arc<OnceLock<Vec<u8>>>,
    cancel: CancellationToken,
    task: tokio::task::JoinHandle<Option<String>>,
}

// Omits the session URL, which authorises ending the session.
proto::debug_fields!(SessionHandle { stats });

/// Publishes: POSTs the offer and sends as soon as ICE and DTLS are up.
pub async fn publish(options: PublishOptions) -> Result<SessionHandle, MediaError> {
    let PublishOptions { url, token, local_ip, via, replaces, dtls_passive, wraps_after, source } = options;
    open(&url, Endpoint::new(token, replaces)?, (local_ip, via), Purpose::Publish { source, dtls_passive, wraps_after })
        .await
}

/// Plays: POSTs the offer and counts the received media.
///
/// See [`MediaError`] for failures. A gateway responds with 409 and `retry_after` if the stream is not live.
pub async fn play(options: PlayOptions) -> Result<SessionHandle, MediaError> {
    let PlayOptions { url, token, local_ip, via, light } = options;
    open(&url, Endpoint::new(token, None)?, (local_ip, via), if light { Purpose::Count } else { Purpose::Play }).await
}

/// Plays, and passes each video frame to `on_video`, in Annex B.
///
/// Like a browser, it also reaches a media address that has another route or IP version than `url`.
pub async fn observe(
    url: &str,
    token: &str,
    on_video: impl FnMut(&[u8]) + Send + 'static,
) -> Result<SessionHandle, MediaError> {
    open(url, Endpoint::new(Some(token.to_owned()), None)?, (None, None), Purpose::Observe(Box::new(on_video))).await
}

/// What a session is for.
enum Purpose {
    Publish { source: Source, dtls_passive: bool, wraps_after: Duration },
    Play,
    Count,
    Observe(OnVideo),
}

async fn open(
    url: &str,
    endpoint: Endpoint,
    (local_ip, via): (Option<IpAddr>, Option<SocketAddr>),
    does: Purpose,
) -> Result<SessionHandle, MediaError> {
    let started = Instant::now();
    let url = Url::parse(url).map_err(|_| MediaError::Url(url.into()))?;
    let mut rtc = Rtc::builder().clear_codecs().enable_opus(true, false).enable_h264(true).build(started);
    let offered = match (&does, local_ip) {
        (Purpose::Observe(_), _) => None,
        (_, Some(ip)) => Some(bind(&mut rtc, ip).await?),
        (_, None) => Some(bind(&mut rtc, route(resolve(&url).await?)?).await?),
    };
    let passive = matches!(does, Purpose::Publish { dtls_passive: true, .. });
    let (source, numbers, wraps_after, on_video) = match does {
        Purpose::Publish { source, wraps_after, .. } => (Some(source), None, wraps_after, None),
        Purpose::Play => (None, None, Duration::ZERO, None),
        Purpose::Observe(on_video) => (None, None, Duration::ZERO, Some(on_video)),
        Purpose::Count => (None, Some(Numbers::default()), Duration::ZERO, None),
    };
    let direction = if source.is_some() { Direction::SendOnly } else { Direction::RecvOnly };
    let mut changes = rtc.sdp_api();
    let audio = changes.add_media(MediaKind::Audio, direction, Some("keystone".into()), Some("audio".into()), None);
    let video = changes.add_media(MediaKind::Video, direction, Some("keystone".into()), Some("video".into()), None);
    let (offer, pending) = changes.apply().ok_or_else(|| MediaError::Answer("no offer".into()))?;
    let offer = offer.to_sdp_string();
    let offer = if passive { offer.replace("a=setup:actpass", "a=setup:passive") } else { offer };
    let answer = endpoint.offer(&url, offer.clone()).await?;
    let sdp = via.map_or_else(|| answer.sdp.clone(), |via| redirected(&answer.sdp, via));
    let accepted = async {
        let parsed = SdpAnswer::from_sdp_string(&sdp).map_err(|error| MediaError::Answer(error.to_string()))?;
        rtc.sdp_api().accept_answer(pending, parsed)?;
        match offered {
            Some(socket) => Ok(socket),
            None => bind(&mut rtc, route_to_any(&udp_candidates(&sdp))?).await,
        }
    };
    let socket = match accepted.await {
        Ok(socket) => socket,
        Err(error) => {
            // The unusable answer is the error to report, even if this fails too.
            drop(endpoint.delete(&answer.session).await);
            return Err(error);
        }
    };
    let (tx, stats) = watch::channel(Stats::default());
    let cancel = CancellationToken::new();
    let local = socket.local_addr()?;
    let mut session = Session::new(
        rtc,
        socket,
        local,
        Media { audio, video, keyframe_asked: None, numbers, wraps_after },
        source,
        tx,
        started,
    );
    session.on_video = on_video;
    let first_video = Arc::clone(&session.first_video);
    let task = tokio::spawn(session.run(cancel.clone()));
    let ice_username = format!("{}:{}", ufrag(&answer.sdp), ufrag(&offer));
    Ok(SessionHandle { first_video, endpoint, answer, ice_username, stats, cancel, task })
}

fn ufrag(sdp: &str) -> &str {
    sdp.lines().find_map(|line| line.strip_prefix("a=ice-ufrag:")).unwrap_or_default()
}

/// The answer with one candidate only.
fn redirected(sdp: &str, via: SocketAddr) -> String {
    let kept = sdp.lines().filter(|line| !line.starts_with("a=candidate:"));
    let lines = kept.map(|line| match line.strip_prefix("a=end-of-candidates") {
        Some(_) => {
            let ip = via.ip();
            let port = via.port();
            format!("a=candidate:0 1 udp 2130706431 {ip} {port} typ host\r\n{line}\r\n")
        }
        None => format!("{line}\r\n"),
    });
    lines.collect()
}

/// IPv4 first, because every viewer has it.
fn udp_candidates(sdp: &str) -> Vec<SocketAddr> {
    let all = sdp.lines().filter_map(|line| Candidate::from_sdp_string(line.strip_prefix("a=")?).ok());
    let udp = all.filter(|candidate| candidate.proto() == Protocol::Udp).map(|candidate| candidate.addr());
    BTreeSet::from_iter(udp).into_iter().collect()
}

/// Opens a UDP socket, and makes it the local candidate.
async fn bind(rtc: &mut Rtc, ip: IpAddr) -> Result<UdpSocket, MediaError> {
    let socket = UdpSocket::bind(SocketAddr::new(ip, 0)).await?;
    let raw = socket2::SockRef::from(&socket);
    raw.set_recv_buffer_size(SOCKET_BUFFER_BYTES)?;
    raw.set_send_buffer_size(SOCKET_BUFFER_BYTES)?;
    let candidate = Candidate::host(socket.local_addr()?, "udp");
    rtc.add_local_candidate(candidate.map_err(|error| MediaError::Answer(error.to_string()))?);
    Ok(socket)
}

async fn resolve(url: &Url) -> Result<SocketAddr, MediaError> {
    let host = url.host_str().ok_or_else(|| MediaError::Url(url.to_string()))?.trim_matches(['[', ']']).to_owned();
    let port = url.port_or_known_default().unwrap_or(443);
    let remote = tokio::net::lookup_host((host, port)).await?.next();
    remote.ok_or_else(|| MediaError::Url(url.to_string()))
}

/// A local address that reaches one of `remotes`. Loopback is the last choice, since it reaches no other address.
fn route_to_any(remotes: &[SocketAddr]) -> Result<IpAddr, MediaError> {
    let local = remotes.iter().filter_map(|remote| route(*remote).ok()).min_by_key(IpAddr::is_loopback);
    local.ok_or_else(|| MediaError::Answer(format!("no route to any of its UDP candidates {remotes:?}")))
}

/// The local address from which the kernel would send to `remote`. Sends nothing.
fn route(remote: SocketAddr) -> std::io::Result<IpAddr> {
    let any = if remote.is_ipv4() { IpAddr::V4(Ipv4Addr::UNSPECIFIED) } else { "::".parse().expect("a literal") };
    let probe = std::net::UdpSocket::bind(SocketAddr::new(any, 0))?;
    probe.connect(remote)?;
    Ok(probe.local_addr()?.ip())
}

impl SessionHandle {
    /// A viewer's first video frame, in Annex B.
    pub fn first_video(&self) -> Option<&[u8]> {
        self.first_video.get().map(Vec::as_slice)
    }

    pub fn stats(&self) -> Stats {
        *self.stats.borrow()
    }

    /// The session's own URL, from `Location`.
    pub fn session_url(&self) -> &str {
        self.answer.session.as_str()
    }

    /// The edge that answered the POST, from `X-Keystone-Edge`; `None` when a media node answered itself.
    pub fn edge(&self) -> Option<&str> {
        self.answer.edge.as_deref()
    }

    /// The session's id in the REST API.
    pub fn id(&self) -> Option<&str> {
        self.answer.id.as_deref()
    }

    /// The server's UDP addresses.
    pub fn candidates(&self) -> Vec<SocketAddr> {
        udp_candidates(&self.answer.sdp)
    }

    /// The USERNAME of this client's ICE checks.
    pub fn ice_username(&self) -> &str {
        &self.ice_username
    }

    /// Follows the counters; the channel closes when the session ended.
    pub fn watch(&self) -> watch::Receiver<Stats> {
        self.stats.clone()
    }

    /// Waits until `reached` holds.
    pub async fn until(&self, limit: Duration, reached: impl FnMut(&Stats) -> bool) -> Result<Stats, MediaError> {
        let mut stats = self.stats.clone();
        match tokio::time::timeout(limit, stats.wait_for(reached)).await {
            Ok(Ok(stats)) => Ok(*stats),
            Ok(Err(_)) => Err(MediaError::Ended(self.stats().state.as_str())),
            Err(_) => Err(MediaError::Timeout { limit, stats: Box::new(self.stats()) }),
        }
    }

    /// Waits for ICE and DTLS.
    pub async fn connected(&self, limit: Duration) -> Result<Stats, MediaError> {
        self.until(limit, |stats| stats.state == ConnectionState::Connected).await
    }

    /// Waits for the session to end, and returns the reason if known.
    pub async fn ended(&mut self) -> Option<String> {
        (&mut self.task).await.ok().flatten()
    }

    /// DELETEs the session, closes DTLS and returns the final counters.
    ///
    /// Fails if the DELETE is rejected or gets no response. The media stops regardless.
    pub async fn stop(self) -> Result<Stats, MediaError> {
        let deleted = self.endpoint.delete(&self.answer.session).await;
        self.cancel.cancel();
        if let Err(error) = self.task.await {
            tracing::warn!(%error, "media session task failed");
        }
        deleted?;
        Ok(*self.stats.borrow())
    }

    /// Ends at once without DELETE, like a client that loses power.
    pub fn abandon(self) {
        self.task.abort();
    }
}
