//! One light client's HTTP/2 connection, and the record of what it requested and received.

use super::{
    installation::ORIGIN,
    playout::Playout,
    requests::{self, Requests},
};
use crate::trial::locked;
use bytes::Bytes;
use reqwest::{
    Method, RequestBuilder, Url,
    header::{ACCEPT_ENCODING, CONTENT_ENCODING, HeaderMap},
};
use serde_json::Value;
use std::{
    ops::Range,
    sync::{Mutex, MutexGuard},
    time::{Duration, Instant},
};

/// How long the page waits for the answer to an offer.
pub(super) const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const WAITING_DELAY_MAX: Duration = Duration::from_secs(30);

#[derive(Debug, Clone, Default)]
pub(super) struct Record {
    pub(super) requests: Requests,
    /// Refusals and errors, with their counts.
    pub(super) failures: Requests,
    pub(super) live: Playout,
    /// How the parts and segments of live HLS have come.
    pub(super) parts_pushed: u32,
    pub(super) parts_requested: u32,
    pub(super) rewound: Playout,
    pub(super) rewound_at: Option<Instant>,
}

impl Record {
    /// When video was playing: live, and after the rewind.
    pub(super) fn periods(&self, now: Instant) -> impl Iterator<Item = Range<Instant>> {
        let tracks = [(self.live.video, self.rewound_at.unwrap_or(now)), (self.rewound.video, now)];
        tracks.into_iter().filter_map(|(track, end)| Some(track.started?..end.min(track.buffered_until?)))
    }
}

#[derive(Debug)]
pub(super) struct Client {
    http: reqwest::Client,
    /// As in `web/src/play/player-id.ts`.
    pub(super) player_id: u32,
    record: Mutex<Record>,
}

/// A response with an error status.
#[derive(Debug, thiserror::Error)]
#[error("`{request}`: {status} {code}")]
pub struct Refusal {
    request: String,
    pub status: u16,
    code: String,
    retry_after: Option<Duration>,
}

impl Refusal {
    pub(super) fn is_not_live(&self) -> bool {
        self.code == "stream-not-live"
    }
}

/// `pause` of `web/rtc/src/player.ts`, after `tries` failures in a row.
pub(super) fn retry_delay(error: &anyhow::Error, tries: u32) -> Duration {
    let doubling = Duration::from_secs(1 << tries.min(5));
    match error.downcast_ref::<Refusal>() {
        Some(refusal) if refusal.is_not_live() => jitter(doubling, 0.75..1.25).min(WAITING_DELAY_MAX),
        refusal => jitter(refusal.and_then(|refusal| refusal.retry_after).unwrap_or(doubling / 8), 1.0..2.0),
    }
}

/// `duration` times a random factor.
pub(super) fn jitter(duration: Duration, factor: Range<f64>) -> Duration {
    let random = f64::from(uuid::Uuid::new_v4().as_fields().0) / f64::from(u32::MAX);
    duration.mul_f64(factor.start + random * (factor.end - factor.start))
}

pub(super) struct Response {
    headers: HeaderMap,
    pub(super) body: Bytes,
}

impl Client {
    pub(super) fn new() -> anyhow::Result<Self> {
        Self::with(reqwest::Client::builder().http2_prior_knowledge())
    }

    pub(super) fn with(builder: reqwest::ClientBuilder) -> anyhow::Result<Self> {
        let http = builder.no_proxy().timeout(REQUEST_TIMEOUT).build()?;
        Ok(Self { http, player_id: uuid::Uuid::new_v4().as_fields().0, record: Mutex::default() })
    }

    pub(super) fn record(&self) -> MutexGuard<'_, Record> {
        locked(&self.record)
    }

    /// `target` is a path or a URL.
    pub(super) fn request(&self, method: Method, target: &str) -> RequestBuilder {
        let origin = if target.starts_with('/') { ORIGIN } else { "" };
        self.http.request(method, format!("{origin}{target}")).header(ACCEPT_ENCODING, "gzip, deflate, br, zstd")
    }

    pub(super) async fn get(&self, target: &str) -> anyhow::Result<Response> {
        self.send(self.request(Method::GET, target)).await
    }

    /// # Errors
    /// A [`Refusal`], or a network error.
    pub(super) async fn send(&self, request: RequestBuilder) -> anyhow::Result<Response> {
        Response::read(self.open(request).await?).await
    }

    /// The same, but it leaves the body of a successful response to the caller.
    pub(super) async fn open(&self, request: RequestBuilder) -> anyhow::Result<reqwest::Response> {
        let request = request.build()?;
        let kind = requests::kind(request.method().as_str(), request.url());
        *self.record().requests.entry(kind.clone()).or_default() += 1;
        let failed = |error: reqwest::Error| anyhow::Error::new(error.without_url()).context(format!("`{kind}`"));
        let head = self.http.execute(request).await.map_err(failed)?;
        let status = head.status();
        if status.is_success() {
            return Ok(head);
        }
        let response = Response::read(head).await?;
        let code = response.json().unwrap_or_default()["code"].as_str().unwrap_or_default().to_owned();
        let retry_after = response.header("retry-after").and_then(|text| text.parse().ok()).map(Duration::from_secs);
        Err(Refusal { request: kind, status: status.as_u16(), code, retry_after }.into())
    }

    pub(super) fn fail(&self, error: &anyhow::Error) {
        *self.record().failures.entry(format!("{error:#}")).or_default() += 1;
    }
}

impl Response {
    async fn read(mut head: reqwest::Response) -> anyhow::Result<Self> {
        let headers = std::mem::take(head.headers_mut());
        let body = head.bytes().await.map_err(reqwest::Error::without_url)?;
        Ok(Self { headers, body })
    }

    pub(super) fn header(&self, name: &str) -> Option<&str> {
        self.headers.get(name)?.to_str().ok()
    }

    pub(super) fn text(&self) -> anyhow::Result<String> {
        Ok(match self.header(CONTENT_ENCODING.as_str()) {
            None => String::from_utf8(self.body.to_vec())?,
            Some("gzip") => std::io::read_to_string(flate2::bufread::GzDecoder::new(&*self.body))?,
            Some(other) => anyhow::bail!("light clients cannot decode {other}"),
        })
    }

    pub(super) fn json(&self) -> anyhow::Result<Value> {
        Ok(serde_json::from_str(&self.text()?)?)
    }
}

/// Resolves `reference` against `base`, which is a path or a URL.
pub(super) fn resolve(base: &str, reference: &str) -> anyhow::Result<String> {
    Ok(Url::parse(ORIGIN)?.join(base)?.join(reference)?.into())
}
