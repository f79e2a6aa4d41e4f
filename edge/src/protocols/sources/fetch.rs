//! Makes the HTTP requests of one source, with its login and cookies.
//!
//! Redirects are followed here, so that every request goes only to an address that [`Outbound`] permits, and the login
//! only to the source's own server.

use super::error::Error;
use crate::net::outbound::{self, Outbound};
use bytes::{Bytes, BytesMut};
use cookie_store::CookieStore;
use flate2::read::{MultiGzDecoder, ZlibDecoder};
use parking_lot::Mutex;
use pull::auth::{Authenticator, CHALLENGES_MAX, Denied, Login};
use reqwest::{
    Response, StatusCode,
    dns::{Addrs, Name, Resolve, Resolving},
    header::{self, HeaderName},
};
use std::{
    io::{self, Read as _},
    time::Duration,
};
use tokio::time::timeout;
use url::{Position, Url};

const REDIRECTS_MAX: usize = 8;
const COOKIES_MAX: usize = 64;
const COOKIE_LEN_MAX: usize = 4_096;

/// The size limit of one kind of response.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) struct Limit {
    /// What an error calls the response.
    what: &'static str,
    mib_max: usize,
}

pub(super) const PLAYLIST: Limit = Limit { what: "The playlist", mib_max: 2 };
pub(super) const SEGMENT: Limit = Limit { what: "A segment", mib_max: 64 };
pub(super) const AUDIO_SEGMENT: Limit = Limit { what: "An audio segment", mib_max: 8 };
pub(super) const KEY: Limit = Limit { what: "A key", mib_max: 1 };

impl Resolve for Outbound {
    fn resolve(&self, name: Name) -> Resolving {
        let outbound = self.clone();
        Box::pin(async move { Ok(Box::new(outbound.addresses(name.as_str(), 0).await?.into_iter()) as Addrs) })
    }
}

pub(super) struct Fetcher<'a> {
    outbound: &'a Outbound,
    client: reqwest::Client,
    source: Url,
    auth: Mutex<Authenticator>,
    cookies: Mutex<CookieStore>,
}

fn headers(response: &Response, name: HeaderName) -> impl Iterator<Item = &str> {
    response.headers().get_all(name).into_iter().filter_map(|value| str::from_utf8(value.as_bytes()).ok())
}

/// Keeps only the root cause, because the outer errors can quote the address.
fn connect_error(url: &Url, error: reqwest::Error) -> Error {
    let error = error.without_url();
    let root = std::iter::successors(Some(&error as &dyn std::error::Error), |error| error.source()).last();
    let cause = io::Error::other(root.map(ToString::to_string).unwrap_or_default());
    outbound::Error::Connect { host: url.host_str().unwrap_or_default().to_owned(), cause }.into()
}

impl<'a> Fetcher<'a> {
    pub(super) fn new(outbound: &'a Outbound, source: Url, login: Option<&Login>) -> Result<Self, Error> {
        let client = reqwest::Client::builder()
            .redirect(reqwest::redirect::Policy::none())
            .no_proxy()
            .dns_resolver(outbound.clone())
            .tls_backend_preconfigured((*outbound.tls).clone())
            .user_agent(format!("Keystone/{}", kit::VERSION))
            .http1_title_case_headers()
            .http1_ignore_invalid_headers_in_responses(true)
            .http1_allow_obsolete_multiline_headers_in_responses(true)
            .http1_allow_spaces_after_header_name_in_responses(true);
        let client = client.build().map_err(|error| connect_error(&source, error))?;
        let login = login.cloned();
        let auth =
            if source.scheme() == "https" { Authenticator::preemptive(login) } else { Authenticator::new(login) };
        Ok(Self { outbound, client, source, auth: auth.into(), cookies: Mutex::default() })
    }

    /// Whether a request gets the login. Only the source's own origin does, also after an upgrade to HTTPS.
    fn gets_login(&self, url: &Url) -> bool {
        url.origin() == self.source.origin()
            || (url.host() == self.source.host() && [self.source.scheme(), url.scheme()] == ["http", "https"])
    }

    /// `range` is an offset and a length. `idle_timeout` applies to the response, and to each pause in its body.
    pub(super) async fn open(
        &self,
        mut url: Url,
        range: Option<(u64, u64)>,
        idle_timeout: Duration,
    ) -> Result<Body, Error> {
        let mut redirects = 0;
        let mut challenges = 0;
        loop {
            let was_signed = self.auth.lock().has_scheme();
            let response = timeout(idle_timeout, self.send(&url, range)).await.map_err(|_| Error::Timeout)??;
            let status = response.status().as_u16();
            // A concurrent request has learnt the scheme meanwhile, so this refusal says nothing about the password.
            if matches!(status, 401 | 403) && !was_signed && self.auth.lock().has_scheme() {
                continue;
            }
            if status != 401 && self.gets_login(&url) {
                self.auth.lock().accepted();
            }
            match status {
                200..300 => {
                    return Ok(Body {
                        range: range.filter(|_| response.status() != StatusCode::PARTIAL_CONTENT),
                        response,
                        url,
                        idle_timeout,
                        data: BytesMut::new(),
                    });
                }
                300..=399 if redirects == REDIRECTS_MAX => {
                    return Err(Error::Refused("server", "too many redirects".to_owned()));
                }
                300..=399 => {
                    url = headers(&response, header::LOCATION)
                        .find_map(|to| url.join(to).ok())
                        .ok_or(Error::Protocol("HTTP"))?;
                    redirects += 1;
                }
                401 if self.gets_login(&url) => {
                    challenges += 1;
                    let answer = self.auth.lock().challenge(headers(&response, header::WWW_AUTHENTICATE));
                    let answer = if challenges > CHALLENGES_MAX { Err(Denied::Password) } else { answer };
                    answer.map_err(|why| Error::denied("server", why))?;
                }
                401 => {
                    return Err(Error::Unsupported(
                        "a link to another server that needs a password; use that server's address",
                    ));
                }
                403 if self.gets_login(&url) && self.auth.lock().forbidden() => {}
                403 => return Err(Error::Forbidden("server")),
                404 => return Err(Error::NotFound("server")),
                _ => return Err(Error::Refused("server", format!("status {status}"))),
            }
        }
    }

    async fn send(&self, url: &Url, range: Option<(u64, u64)>) -> Result<Response, Error> {
        let host = url.host_str().filter(|_| matches!(url.scheme(), "http" | "https"));
        // The resolver checks a name again when it connects, but never sees a literal address.
        self.outbound.addresses(host.ok_or(Error::Unsupported("a link to another protocol"))?, 0).await?;
        let cookies: Vec<_> =
            self.cookies.lock().get_request_values(url).map(|(name, value)| format!("{name}={value}")).collect();
        let path = &url[Position::BeforePath..Position::AfterQuery];
        let mut request = self.client.get(url.clone());
        if self.gets_login(url)
            && let Some(authorization) = self.auth.lock().header("GET", path)
        {
            request = request.header(header::AUTHORIZATION, authorization);
        }
        if !cookies.is_empty() {
            request = request.header(header::COOKIE, cookies.join("; "));
        }
        if let Some((start, len)) = range {
            let last = start.saturating_add(len).saturating_sub(1);
            request = request.header(header::RANGE, format!("bytes={start}-{last}"));
        }
        let response = request.send().await.map_err(|error| connect_error(url, error))?;
        let mut cookies = self.cookies.lock();
        for cookie in headers(&response, header::SET_COOKIE).filter(|cookie| cookie.len() <= COOKIE_LEN_MAX) {
            if cookies.iter_any().count() >= COOKIES_MAX {
                // Those with the longest paths belong to past segments.
                let mut kept: Vec<_> = cookies.iter_unexpired().cloned().collect();
                kept.sort_by_key(|cookie| cookie.path.len());
                *cookies =
                    CookieStore::from_cookies(kept.into_iter().take(COOKIES_MAX / 2).map(Ok::<_, Error>), false)?;
            }
            cookies.parse(cookie, url).ok();
        }
        Ok(response)
    }
}

pub(super) struct Body {
    response: Response,
    /// The URL after redirects.
    pub(super) url: Url,
    /// A range that the server has ignored.
    range: Option<(u64, u64)>,
    idle_timeout: Duration,
    /// What has been read and not used yet.
    pub(super) data: BytesMut,
}

impl Body {
    /// Appends to `data`. False at the end.
    pub(super) async fn fill(&mut self) -> Result<bool, Error> {
        let chunk = timeout(self.idle_timeout, self.response.chunk()).await.map_err(|_| Error::Timeout)?;
        let Some(chunk) = chunk.map_err(|_| Error::Closed)? else { return Ok(false) };
        self.data.extend_from_slice(&chunk);
        Ok(true)
    }

    pub(super) fn has_encoding(&self, name: &str) -> bool {
        headers(&self.response, header::CONTENT_ENCODING).any(|value| value.to_ascii_lowercase().contains(name))
    }

    /// Reads the whole body. The limit applies before and after decompression.
    pub(super) async fn whole(mut self, limit: Limit) -> Result<Bytes, Error> {
        let Limit { what, mib_max } = limit;
        let check = |len: usize| if len > mib_max << 20 { Err(Error::TooLarge(what, mib_max)) } else { Ok(()) };
        let (start, end) = self.range.map_or((0, u64::MAX), |(start, len)| (start, start.saturating_add(len)));
        while (self.data.len() as u64) < end && self.fill().await? {
            check(self.data.len())?;
        }
        let is_gzip = self.data.starts_with(&pull::http::GZIP) && (limit == PLAYLIST || self.has_encoding("gzip"));
        if !is_gzip && !self.has_encoding("deflate") {
            let [start, end] = [start, end].map(|at| usize::try_from(at).unwrap_or(usize::MAX).min(self.data.len()));
            return Ok(self.data.freeze().slice(start..end));
        }
        let decoder: Box<dyn io::Read> =
            if is_gzip { Box::new(MultiGzDecoder::new(&*self.data)) } else { Box::new(ZlibDecoder::new(&*self.data)) };
        let mut inflated = Vec::new();
        decoder.take((mib_max << 20) as u64 + 1).read_to_end(&mut inflated).map_err(|_| Error::Protocol("HTTP"))?;
        check(inflated.len()).map(|()| inflated.into())
    }
}
