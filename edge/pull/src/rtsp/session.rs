//! Writes requests, and keeps what responses say about the session.

use super::Message;
use crate::{
    auth::{Authenticator, CHALLENGES_MAX, Denied, Login},
    text,
};
use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};

/// A session is renewed three times per timeout, within these bounds.
const KEEP_ALIVE_INTERVAL_MIN: Duration = Duration::from_millis(500);
const KEEP_ALIVE_INTERVAL_MAX: Duration = Duration::from_secs(20);

#[derive(Default)]
pub struct Session {
    auth: Authenticator,
    /// The `CSeq` of the last request.
    number: u32,
    id: Option<String>,
    /// An ID that a later response had. Cameras differ in which of the two they expect.
    other_id: Option<String>,
    timeout: Option<Duration>,
    has_get_parameter: bool,
    /// How often the current request was repeated.
    repeats: usize,
}

proto::debug_fields!(Session { number, timeout });

impl Session {
    pub fn new(login: Option<Login>) -> Self {
        Self { auth: Authenticator::new(login), ..Self::default() }
    }

    pub const fn is_established(&self) -> bool {
        self.id.is_some()
    }

    /// The next request is no repeat.
    pub const fn begin(&mut self) {
        self.repeats = 0;
    }

    pub fn request(&mut self, method: &str, uri: &str, header: Option<(&str, &str)>) -> String {
        self.number = self.number.wrapping_add(1);
        let authorization = self.auth.header(method, uri);
        let headers = [
            Some(("User-Agent", concat!("Keystone/", env!("CARGO_PKG_VERSION")))),
            header,
            self.id.as_deref().map(|id| ("Session", id)),
            authorization.as_deref().map(|value| ("Authorization", value)),
        ];
        let headers: String =
            headers.into_iter().flatten().flat_map(|(name, value)| [name, ": ", value, "\r\n"]).collect();
        format!("{method} {uri} RTSP/1.0\r\nCSeq: {}\r\n{headers}\r\n", self.number)
    }

    /// Returns whether to repeat the request.
    pub fn response(&mut self, response: &Message) -> Result<bool, Denied> {
        self.repeats += 1;
        match response.status() {
            Some(401) if self.repeats > CHALLENGES_MAX => return Err(Denied::Password),
            Some(401) => return self.auth.challenge(response.headers("WWW-Authenticate")).map(|()| true),
            _ => self.auth.accepted(),
        }
        if matches!(response.status(), Some(400 | 454 | 455)) && self.other_id.is_some() {
            self.id = self.other_id.take();
            return Ok(true);
        }
        if let (Some(200..300), Some(header)) = (response.status(), response.header("Session")) {
            let id = header.split(';').next().unwrap_or_default().trim();
            if self.id.get_or_insert_with(|| id.to_owned()) != id {
                self.other_id = Some(id.to_owned());
            }
            let seconds = text::field(header, ";", "timeout").and_then(text::number).filter(|seconds| *seconds > 0);
            self.timeout = self.timeout.into_iter().chain(seconds.map(Duration::from_secs)).min();
        }
        Ok(false)
    }

    /// Takes the response to the first OPTIONS.
    pub fn options(&mut self, response: &Message) {
        self.has_get_parameter = response.headers("Public").any(|methods| methods.contains("GET_PARAMETER"));
    }

    pub fn keep_alive_interval(&self) -> Duration {
        (self.timeout.unwrap_or(Duration::MAX) / 3).clamp(KEEP_ALIVE_INTERVAL_MIN, KEEP_ALIVE_INTERVAL_MAX)
    }

    pub fn keep_alive(&mut self, uri: &str) -> String {
        self.request(if self.has_get_parameter { "GET_PARAMETER" } else { "OPTIONS" }, uri, None)
    }

    /// What to send after a message that arrives while playing. No message counts as an error, because media shows whether the camera is alive.
    pub fn react(&mut self, message: &Message, uri: &str) -> Option<String> {
        let Some(status) = message.status() else { return Some(self.acknowledge(message)) };
        let repeats = self.response(message).ok()?;
        let is_refused = !repeats && status >= 400;
        if is_refused {
            // The next keep-alive tries the other method.
            self.has_get_parameter = !self.has_get_parameter;
        }
        (repeats || (is_refused && self.repeats < CHALLENGES_MAX)).then(|| self.keep_alive(uri))
    }

    /// The response to a request of the server.
    pub fn acknowledge(&self, request: &Message) -> String {
        let number: u64 = request.header("CSeq").and_then(text::number).unwrap_or(0);
        let session = self.id.as_ref().map(|id| format!("Session: {id}\r\n")).unwrap_or_default();
        format!("RTSP/1.0 200 OK\r\nCSeq: {number}\r\n{session}\r\n")
    }
}

/// The `Transport` header of a response.
#[derive(Debug, Default, PartialEq, Eq)]
pub struct Transport {
    /// For RTP and RTCP.
    pub channels: Option<[u16; 2]>,
    pub server_ports: Option<[u16; 2]>,
    pub source: Option<IpAddr>,
    pub group: Option<SocketAddr>,
}

impl Transport {
    pub fn of(response: &Message) -> Self {
        let field = |name| text::field(response.header("Transport")?, ";,", name);
        let pair = |name| {
            let mut numbers = field(name)?.split('-').map_while(text::number::<u16>);
            numbers.next().map(|first| [first, numbers.next().unwrap_or(first.saturating_add(1))])
        };
        let address = |name| field(name)?.parse::<IpAddr>().ok();
        let group = address("destination").filter(IpAddr::is_multicast).zip(pair("port"));
        Self {
            channels: pair("interleaved"),
            server_ports: pair("server_port").filter(|ports| !ports.contains(&0)),
            source: address("source"),
            group: group.map(|(group, [port, _])| (group, port).into()),
        }
    }
}
