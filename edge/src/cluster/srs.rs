//! Client of a media node's HTTP API: opens and ends WebRTC sessions, and requests its version.
//!
//! SRS does not say why most requests fail (proto/src/srs/README.md). The caller interprets that, because it knows what
//! was already validated. No client query, header or path reaches this module: every URL is built from parsed values.
//! Each request has its own connection, because two sessions on one connection share a client id in SRS.

use crate::{
    error::{ApiError, BUSY_RETRY_SECONDS},
    metrics::Metrics,
};
use bytes::{Bytes, BytesMut};
use proto::{StreamId, handle::SRS_VALUE_LEN_MAX, session::Role, srs::api::Versions, ticket};
use reqwest::{StatusCode, header};
use std::time::Duration;
use url::Url;

/// The connect timeout for media nodes.
const CONNECT_TIMEOUT: Duration = Duration::from_secs(1);
/// Timeout of a DELETE. Other requests use the caller's deadline.
const DELETE_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum response size, in bytes. SRS sends less than 8 KiB.
const RESPONSE_BYTES_MAX: usize = 64 * 1024;

/// The parameters for opening a session at a node.
#[derive(Clone, Copy)]
pub struct OpenAt<'a> {
    pub stream: &'a StreamId,
    pub role: Role,
    /// Proof of admission, which SRS passes to the hook.
    pub ticket: &'a str,
    /// The client's address, which SRS trusts.
    pub client: &'a str,
    /// The total timeout.
    pub within: Duration,
}

proto::debug_fields!(OpenAt<'_> { stream });

/// A session that SRS accepted.
#[derive(Debug, Clone)]
pub struct Accepted {
    /// SRS's identifiers for it.
    pub session: SrsSession,
    /// SRS's unmodified SDP answer.
    pub answer: String,
}

/// Why a request to a node failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum SrsError {
    /// The connection was refused: nothing listens there, and nothing was opened.
    #[error("the node refuses connections")]
    NotListening,
    /// Connect timeout, or no route. Nothing was opened.
    #[error("the node cannot be reached")]
    Unreachable,
    /// It rejected the request without a reason. SRS 5 closes the connection. SRS 7 responds with 401 if the hook refused or was
    /// unreachable, and otherwise with 500.
    #[error("the node rejected the request")]
    HungUp,
    /// It rejected the request, and the cause is known: no control-api is available for its hook.
    #[error("the node rejected the request, and no control-api answers its hooks")]
    NoHook,
    /// Response timeout. A session may have been opened, which SRS will time out.
    #[error("the node did not answer in time")]
    TimedOut,
    /// The stream is already published (409, SRS 7.0.121 and later).
    #[error("the node says the stream is busy")]
    Busy,
    /// It refused an RTMP or SRT client with a status.
    #[error("the node's hook refused")]
    Refused,
    /// It rejected the offer (400).
    #[error("the node refuses the offer")]
    Offer,
    /// The chosen session name was in use, so it generated another.
    #[error("the node had a session of that name")]
    NameTaken,
    /// An unexpected status, no `Location`, or an invalid body.
    #[error("the node's answer cannot be used: {0}")]
    BadAnswer(&'static str),
}

impl SrsError {
    const fn outcome(self) -> &'static str {
        match self {
            Self::NotListening | Self::Unreachable => "unreachable",
            Self::HungUp | Self::NoHook => "hung_up",
            Self::TimedOut => "timed_out",
            Self::Busy => "busy",
            Self::Refused => "refused",
            Self::Offer => "offer",
            Self::NameTaken | Self::BadAnswer(_) => "bad_answer",
        }
    }

    /// Whether a retry may succeed: no lasting session was opened, and another name or node can be tried. A node also
    /// hangs up on a newly reserved stream if its hook was lost.
    pub(crate) const fn again(self) -> bool {
        matches!(self, Self::NameTaken | Self::NotListening | Self::Unreachable | Self::HungUp)
    }
}

/// The error for a client whose offer, credential and claim were validated before the request to the node.
impl From<SrsError> for ApiError {
    fn from(error: SrsError) -> Self {
        match error {
            SrsError::NotListening | SrsError::Unreachable | SrsError::TimedOut => Self::NodeUnavailable,
            SrsError::HungUp | SrsError::NameTaken | SrsError::BadAnswer(_) => Self::UpstreamRefused,
            SrsError::NoHook => Self::Unavailable { dependency: "control-api" },
            SrsError::Busy => Self::StreamBusy { retry_after: BUSY_RETRY_SECONDS },
            SrsError::Refused => Self::Refused,
            SrsError::Offer => Self::SdpUnsupported("the media node cannot serve this offer".to_owned()),
        }
    }
}

/// The client; one for all nodes.
#[derive(Debug, Clone)]
pub struct SrsClient {
    http: reqwest::Client,
    metrics: Metrics,
}

impl SrsClient {
    pub fn new(metrics: Metrics) -> reqwest::Result<Self> {
        Ok(Self { http: http_client()?, metrics })
    }

    /// Opens a session. The answer must carry the ICE ufrag and password that are given.
    pub async fn open(&self, api: &Url, ice: (&str, &str), offer: &str, ask: OpenAt<'_>) -> Result<Accepted, SrsError> {
        let began = std::time::Instant::now();
        let request = self.post(open_url(api, ice, ask), ask.client, offer);
        let result = tokio::time::timeout(ask.within, request).await.unwrap_or(Err(SrsError::TimedOut));
        let outcome = match &result {
            Ok(_) => "accepted",
            Err(error) => error.outcome(),
        };
        self.metrics.upstream(ask.role, outcome, began.elapsed());
        result
    }

    async fn post(&self, url: Url, client: &str, offer: &str) -> Result<Accepted, SrsError> {
        let request = self
            .http
            .post(url)
            .header(header::CONNECTION, "close")
            .header("X-Forwarded-For", client)
            .header(header::CONTENT_TYPE, "application/sdp")
            .body(offer.to_owned());
        let response = request.send().await.map_err(|e| classify(&e))?;
        match response.status() {
            StatusCode::CREATED => {}
            StatusCode::CONFLICT => return Err(SrsError::Busy),
            status if is_rejection(status) => return Err(SrsError::HungUp),
            StatusCode::BAD_REQUEST => return Err(SrsError::Offer),
            _ => return Err(SrsError::BadAnswer("status is not 201")),
        }
        let location = response.headers().get(header::LOCATION).and_then(|value| value.to_str().ok());
        let session = location.and_then(SrsSession::parse).ok_or(SrsError::BadAnswer("no usable Location"))?;
        Ok(Accepted { session, answer: text(response).await? })
    }

    /// Ends a session. SRS also reports success if it no longer exists. [`SrsError::HungUp`] means that SRS rejected
    /// the token, which happens only for a session of another instance.
    pub async fn delete(&self, api: &Url, stream: &StreamId, session: &SrsSession) -> Result<(), SrsError> {
        let url = delete_url(api, stream, session);
        let request = self.http.delete(url).header(header::CONNECTION, "close");
        let response = request.timeout(DELETE_TIMEOUT).send().await.map_err(|e| classify(&e))?;
        if is_rejection(response.status()) {
            return Err(SrsError::HungUp);
        }
        require_success(&response)
    }

    /// Requests the node's id, instance and version.
    pub async fn versions(&self, api: &Url, within: Duration) -> Result<Versions, SrsError> {
        let url = url(api, proto::srs::VERSIONS_PATH, None);
        let request = self.http.get(url).header(header::CONNECTION, "close");
        let response = request.timeout(within).send().await.map_err(|e| classify(&e))?;
        require_success(&response)?;
        let body = text(response).await?;
        serde_json::from_str(&body).map_err(|_| SrsError::BadAnswer("no versions"))
    }
}

/// Builds the HTTP client for requests to media nodes and other edges. It never reuses a connection.
pub(crate) fn http_client() -> reqwest::Result<reqwest::Client> {
    reqwest::Client::builder()
        .pool_max_idle_per_host(0)
        .http1_only()
        .redirect(reqwest::redirect::Policy::none())
        .retry(reqwest::retry::never())
        .no_proxy()
        .referer(false)
        .connect_timeout(CONNECT_TIMEOUT)
        .tcp_nodelay(true)
        .build()
}

/// See [`SrsError::HungUp`].
fn is_rejection(status: StatusCode) -> bool {
    matches!(status, StatusCode::UNAUTHORIZED | StatusCode::INTERNAL_SERVER_ERROR)
}

fn require_success(response: &reqwest::Response) -> Result<(), SrsError> {
    if !response.status().is_success() {
        return Err(SrsError::BadAnswer("status is not 2xx"));
    }
    Ok(())
}

async fn text(response: reqwest::Response) -> Result<String, SrsError> {
    let body = read(response, RESPONSE_BYTES_MAX).await?;
    String::from_utf8(body.into()).map_err(|_| SrsError::BadAnswer("not UTF-8"))
}

/// Reads a body of at most `limit` bytes.
pub(crate) async fn read(mut response: reqwest::Response, limit: usize) -> Result<Bytes, SrsError> {
    let announced = response.content_length().and_then(|length| usize::try_from(length).ok()).unwrap_or(0);
    let mut body = BytesMut::with_capacity(announced.min(limit));
    while let Some(chunk) = response.chunk().await.map_err(|error| classify(&error))? {
        if announced.max(body.len() + chunk.len()) > limit {
            return Err(SrsError::BadAnswer("over the size limit"));
        }
        body.extend_from_slice(&chunk);
    }
    Ok(body.freeze())
}

pub(crate) fn classify(error: &reqwest::Error) -> SrsError {
    if error.is_connect() {
        if refused(error) { SrsError::NotListening } else { SrsError::Unreachable }
    } else if error.is_timeout() {
        SrsError::TimedOut
    } else {
        SrsError::HungUp
    }
}

/// Whether the connection was refused, which means that nothing is listening.
fn refused(error: &reqwest::Error) -> bool {
    let mut cause = std::error::Error::source(error);
    while let Some(inner) = cause {
        if let Some(io) = inner.downcast_ref::<std::io::Error>()
            && io.kind() == std::io::ErrorKind::ConnectionRefused
        {
            return true;
        }
        cause = inner.source();
    }
    false
}

/// SRS's identifiers for a session, which its DELETE requires.
#[derive(Clone, PartialEq, Eq)]
pub struct SrsSession {
    /// `{server ufrag}:{client ufrag}`.
    pub name: Box<str>,
    /// Authorizes the DELETE.
    pub token: Box<str>,
}

proto::debug_fields!(SrsSession {});

impl SrsSession {
    /// Reads a `Location`; `None` if a value is absent, too long, or has a character that would be split or escaped on the way back.
    pub fn parse(location: &str) -> Option<Self> {
        let (_, query) = location.split_once('?')?;
        let name = query_value(query, "session")?;
        let token = query_value(query, "token")?;
        Self::of(name, token)
    }

    /// Validates the two values, for example from a session handle, by the same rules.
    pub fn of(name: &str, token: &str) -> Option<Self> {
        if !is_usable_value(name) || !is_usable_value(token) {
            return None;
        }
        Some(Self { name: name.into(), token: token.into() })
    }

    /// SRS's own ufrag. If it differs from the requested one, SRS already had a session of that name.
    pub fn server_ufrag(&self) -> &str {
        self.name.split(':').next().unwrap_or_default()
    }
}

/// The first value of a parameter, without decoding.
fn query_value<'a>(query: &'a str, wanted: &str) -> Option<&'a str> {
    let mut pairs = query.split('&').filter_map(|pair| pair.split_once('='));
    let (_, value) = pairs.find(|(name, _)| *name == wanted)?;
    Some(value)
}

fn is_usable_value(text: &str) -> bool {
    // ICE characters and the colon that joins two ufrags (RFC 8839 section 5.4).
    let is_allowed = |byte: u8| byte.is_ascii_alphanumeric() || matches!(byte, b'+' | b'/' | b':' | b'-' | b'_');
    let fits = !text.is_empty() && text.len() <= SRS_VALUE_LEN_MAX;
    fits && text.bytes().all(is_allowed)
}

fn url(api: &Url, path: &str, query: Option<&str>) -> Url {
    let mut url = api.clone();
    url.set_path(path);
    url.set_query(query);
    url
}

fn open_url(api: &Url, (ufrag, password): (&str, &str), ask: OpenAt<'_>) -> Url {
    let OpenAt { stream, role, ticket, .. } = ask;
    let query = format!("app=live&stream={stream}&{}={ticket}&ice-ufrag={ufrag}&ice-pwd={password}", ticket::PARAM);
    // The trailing slash matters: without it SRS redirects, and only exactly `whep/` plays.
    let path = if role == Role::Publish { "/rtc/v1/whip/" } else { "/rtc/v1/whep/" };
    url(api, path, Some(&query))
}

fn delete_url(api: &Url, stream: &StreamId, session: &SrsSession) -> Url {
    let SrsSession { name, token } = session;
    let query = format!("action=delete&token={token}&app=live&stream={stream}&session={name}");
    url(api, "/rtc/v1/whip/", Some(&query))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_the_location_of_srs_5() {
        let text = "/rtc/v1/whip/?action=delete&token=2f9h4b3z0&app=live&stream=w1&session=5b2k4j10:aB+/";
        let session = SrsSession::parse(text).unwrap();
        assert_eq!(
            (&*session.name, &*session.token, session.server_ufrag()),
            ("5b2k4j10:aB+/", "2f9h4b3z0", "5b2k4j10")
        );
    }

    #[test]
    fn values_that_could_alter_the_delete_url_are_rejected() {
        for bad in ["", "/x", "/x?token=a", "/x?session=a&token=", "/x?session=a;b&token=c", "/x?session=a%20b&token=c"]
        {
            assert_eq!(SrsSession::parse(bad), None, "{bad}");
        }
        assert_eq!(SrsSession::of(&"a".repeat(SRS_VALUE_LEN_MAX + 1), "t"), None);
    }
}

#[cfg(test)]
mod query_tests {
    use super::*;

    #[test]
    fn upstream_urls_contain_only_parsed_values() {
        let api: Url = "http://127.0.0.1:1985".parse().unwrap();
        let stream = StreamId::parse("cam-1").unwrap();
        let within = Duration::ZERO;
        let ice = ("abcdef", "0123");
        let at = OpenAt { stream: &stream, role: Role::Play, ticket: "TICKET_-", client: "127.0.0.1", within };
        assert_eq!(
            open_url(&api, ice, at).as_str(),
            "http://127.0.0.1:1985/rtc/v1/whep/?app=live&stream=cam-1&kst=TICKET_-&ice-ufrag=abcdef&ice-pwd=0123"
        );
        assert!(open_url(&api, ice, OpenAt { role: Role::Publish, ..at }).as_str().contains("/rtc/v1/whip/?"));
        let session =
            SrsSession::parse("/rtc/v1/whip/?action=delete&token=t1&app=live&stream=x&session=ab:c+/d").unwrap();
        assert_eq!(
            delete_url(&api, &stream, &session).as_str(),
            "http://127.0.0.1:1985/rtc/v1/whip/?action=delete&token=t1&app=live&stream=cam-1&session=ab:c+/d"
        );
    }
}
