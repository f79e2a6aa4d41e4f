//! Runs the control connection to a camera: it sends requests, and reads responses and interleaved packets.

use crate::{
    net::outbound::{Outbound, Socket},
    protocols::sources::{error::Error, sink::RateLimit},
};
use pull::{
    auth::Login,
    rtsp::{Incoming, Message, RtspReader, Session},
};
use std::{collections::VecDeque, net::SocketAddr, time::Duration};
use tokio::{
    io::{AsyncReadExt as _, AsyncWriteExt as _},
    runtime::Handle,
    time::timeout,
};
use url::Url;

const PORT: u16 = 554;
const TLS_PORT: u16 = 322;
/// This is long because a recorder or proxy first connects to its own source.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(12);
const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// A batch fits one read.
const READ_LEN: usize = 64 << 10;
/// Packets that are kept while a response is awaited.
const EARLY_PACKETS_MAX: usize = 128;

pub(super) struct Connection {
    outbound: Outbound,
    pub(super) url: Url,
    socket: Box<dyn Socket>,
    /// The edge's and the camera's.
    pub(super) addresses: [SocketAddr; 2],
    reader: RtspReader,
    rate: RateLimit,
    /// What was read ahead.
    pub(super) unread: VecDeque<Incoming>,
    pub(super) session: Session,
    pub(super) session_url: String,
}

async fn connect(outbound: &Outbound, url: &Url) -> Result<(Box<dyn Socket>, [SocketAddr; 2]), Error> {
    let is_secure = url.scheme() == "rtsps";
    let port = url.port().unwrap_or(if is_secure { TLS_PORT } else { PORT });
    Ok(Box::pin(outbound.open(url.host_str().ok_or(Error::Address)?, port, is_secure)).await?)
}

/// A request in words for the camera's owner.
fn purpose(method: &str) -> &'static str {
    match method {
        "SETUP" => "to prepare its stream",
        "PLAY" => "to start its stream",
        _ => "to describe its stream",
    }
}

/// Passes a successful response on.
pub(super) fn check(method: &str, response: Message) -> Result<Message, Error> {
    let status = response.status().unwrap_or_default();
    let reaction = match status {
        200..300 => return Ok(response),
        403 => return Err(Error::Forbidden("camera")),
        404 if method == "DESCRIBE" => return Err(Error::NotFound("camera")),
        453 | 503 => "was busy or had too many viewers",
        461 => "offered no supported transport",
        500.. => "had an internal error",
        _ => "refused",
    };
    Err(Error::Request(format!("{reaction} (status {status})"), purpose(method)))
}

impl Connection {
    pub(super) async fn open(outbound: &Outbound, url: Url, login: Option<Login>) -> Result<Self, Error> {
        let (socket, addresses) = connect(outbound, &url).await?;
        Ok(Self {
            outbound: outbound.clone(),
            session_url: url.to_string(),
            url,
            socket,
            addresses,
            reader: RtspReader::default(),
            rate: RateLimit::default(),
            unread: VecDeque::new(),
            session: Session::new(login),
        })
    }

    pub(super) async fn reconnect(&mut self) -> Result<(), Error> {
        self.socket = Box::new(tokio::io::empty());
        (self.socket, self.addresses) = connect(&self.outbound, &self.url).await?;
        self.reader = RtspReader::default();
        Ok(())
    }

    pub(super) fn is_secure(&self) -> bool {
        self.url.scheme() == "rtsps"
    }

    pub(super) async fn send(&mut self, text: &str) -> Result<(), Error> {
        let write = async { self.socket.write_all(text.as_bytes()).await.and(self.socket.flush().await) };
        timeout(WRITE_TIMEOUT, write).await.ok().and_then(Result::ok).ok_or(Error::Closed)
    }

    /// What has arrived already.
    pub(super) fn pop(&mut self) -> Result<Option<Incoming>, Error> {
        Ok(if self.unread.is_empty() { self.reader.pop()? } else { self.unread.pop_front() })
    }

    /// Waits for more input. Cancelling it loses nothing.
    pub(super) async fn fill(&mut self) -> Result<(), Error> {
        self.reader.input.reserve(READ_LEN.saturating_sub(self.reader.input.len()).max(READ_LEN / 4));
        let len = self.socket.read_buf(&mut self.reader.input).await.ok().filter(|len| *len > 0);
        self.rate.count(len.ok_or(Error::Closed)?)
    }

    /// Returns the final response, whatever its status.
    pub(super) async fn request(
        &mut self,
        method: &str,
        uri: &str,
        header: Option<(&str, &str)>,
    ) -> Result<Message, Error> {
        self.session.begin();
        let mut may_reconnect = true;
        loop {
            let text = self.session.request(method, uri, header);
            let response = match timeout(RESPONSE_TIMEOUT, self.exchange(&text)).await {
                // Some cameras close the connection after a challenge, or after each response.
                Ok(Err(Error::Closed)) if std::mem::take(&mut may_reconnect) && !self.session.is_established() => {
                    self.reconnect().await?;
                    continue;
                }
                Ok(Err(Error::Closed)) => {
                    return Err(Error::Request("closed the connection".to_owned(), purpose(method)));
                }
                Err(_) => return Err(Error::Request("did not answer".to_owned(), purpose(method))),
                Ok(response) => response?,
            };
            if !self.session.response(&response).map_err(|why| Error::denied("camera", why))? {
                return Ok(response);
            }
            may_reconnect = true;
        }
    }

    /// Only one request is open at a time, so a missing or wrong `CSeq` does no harm.
    async fn exchange(&mut self, request: &str) -> Result<Message, Error> {
        self.send(request).await?;
        loop {
            match self.reader.pop()? {
                None => self.fill().await?,
                Some(Incoming::Message(message)) => match message.status() {
                    None => self.send(&self.session.acknowledge(&message)).await?,
                    Some(..200) => {}
                    Some(_) => return Ok(message),
                },
                Some(packet) => self.unread.extend((self.unread.len() < EARLY_PACKETS_MAX).then_some(packet)),
            }
        }
    }
}

impl Drop for Connection {
    /// Cameras allow few sessions, and some keep one until it expires.
    fn drop(&mut self) {
        if !self.session.is_established() {
            return;
        }
        let Ok(runtime) = Handle::try_current() else { return };
        let request = self.session.request("TEARDOWN", &self.session_url, None);
        let mut socket = std::mem::replace(&mut self.socket, Box::new(tokio::io::empty()));
        runtime.spawn(async move {
            let end = async {
                socket.write_all(request.as_bytes()).await?;
                socket.shutdown().await?;
                // Closing with unread input would reset the connection, and could discard the request.
                tokio::io::copy(&mut socket, &mut tokio::io::sink()).await
            };
            timeout(WRITE_TIMEOUT, end).await
        });
    }
}
