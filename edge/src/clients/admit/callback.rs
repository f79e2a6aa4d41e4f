//! Asks the operator's handler about a client that the access rule has admitted, as SRS's `on_publish` and `on_play` do (docs/limits.md).

use super::{Admission, Ask};
use crate::{
    cluster::srs,
    config::{CallbackUrls, Config},
    error::ApiError,
};
use data_encoding::BASE64URL_NOPAD;
use proto::{
    EdgeId,
    session::{Protocol, Role},
    srs::hook::APP,
    stream_key::StreamKey,
};
use reqwest::{StatusCode, header::CONTENT_TYPE};
use serde_json::{Value, json};
use std::{sync::Arc, time::Duration};
use tokio::sync::Semaphore;
use url::Url;

/// SRT callers give up after 3 s.
const TIMEOUT: Duration = Duration::from_secs(2);
const CONCURRENT_MAX: usize = 256;
const RESPONSE_BYTES_MAX: usize = 64 * 1024;
const UNAVAILABLE: ApiError = ApiError::Unavailable { dependency: "the admission callback" };

#[derive(Clone, Copy)]
pub(crate) struct Applicant<'a> {
    pub(crate) ask: Ask<'a>,
    pub(crate) role: Role,
    pub(crate) protocol: Protocol,
    pub(crate) query: &'a str,
    pub(crate) page: Option<&'a str>,
}

#[derive(Debug, Clone, Default)]
pub(crate) struct Callback(Option<Arc<Handler>>);

#[derive(Debug)]
struct Handler {
    urls: CallbackUrls,
    edge: EdgeId,
    host: String,
    /// Those whose tokens are credentials here.
    issuers: Vec<String>,
    http: reqwest::Client,
    turns: Semaphore,
}

impl Callback {
    pub(crate) fn new(config: &Config, edge: &EdgeId) -> reqwest::Result<Self> {
        if config.callbacks.publish.is_none() && config.callbacks.play.is_none() {
            return Ok(Self(None));
        }
        let issuers = config.token_issuers.iter().map(|issuer| issuer.issuer.clone());
        // Like SRS, it opens a connection for each call. A pooled one that the handler has just closed would refuse a client.
        let http =
            reqwest::Client::builder().pool_max_idle_per_host(0).redirect(reqwest::redirect::Policy::none()).no_proxy();
        Ok(Self(Some(Arc::new(Handler {
            urls: config.callbacks.clone(),
            edge: edge.clone(),
            host: config.base_url.as_ref().and_then(Url::host_str).unwrap_or("localhost").to_owned(),
            issuers: issuers.chain([proto::token::ISSUER.to_owned()]).collect(),
            http: http.build()?,
            turns: Semaphore::new(CONCURRENT_MAX),
        }))))
    }

    pub(crate) fn decides_play(&self) -> bool {
        self.0.as_ref().is_some_and(|handler| handler.urls.play.is_some())
    }
}

impl Admission {
    /// Passes at once if the role has no handler.
    pub(crate) async fn approve(&self, applicant: Applicant<'_>) -> Result<(), ApiError> {
        let Some(handler) = &self.callback.0 else { return Ok(()) };
        let url = match applicant.role {
            Role::Publish => &handler.urls.publish,
            Role::Play => &handler.urls.play,
        };
        let Some(url) = url else { return Ok(()) };
        let call = Box::pin(tokio::time::timeout(TIMEOUT, handler.call(url, applicant)));
        match call.await.unwrap_or_else(|_| Err("it did not respond in time".to_owned())) {
            Ok(true) => Ok(()),
            Ok(false) => Err(ApiError::CallbackRefused),
            Err(cause) => {
                tracing::warn!(stream.id = %applicant.ask.stream, cause, "the admission callback failed, so a client is refused");
                Err(UNAVAILABLE)
            }
        }
    }
}

impl Handler {
    async fn call(&self, url: &Url, applicant: Applicant<'_>) -> Result<bool, String> {
        let _turn = self.turns.acquire().await.map_err(|error| error.to_string())?;
        let request =
            self.http.post(url.clone()).header(CONTENT_TYPE, "application/json").body(self.body(applicant).to_string());
        let response = request.send().await.map_err(|error| kit::telemetry::chain(&error.without_url()))?;
        let status = response.status();
        if status.is_server_error() {
            return Err(format!("it responded with {status}"));
        }
        let body =
            srs::read(response, RESPONSE_BYTES_MAX).await.map_err(|_| "its response is incomplete or too long")?;
        Ok(matches!(status, StatusCode::OK | StatusCode::CREATED) && is_approval(&body))
    }

    fn body(&self, Applicant { ask, role, protocol, query, page }: Applicant<'_>) -> Value {
        let query = without_credentials(query, &self.issuers);
        let scheme = match protocol {
            Protocol::Hls | Protocol::HttpFlv => "http",
            Protocol::Webrtc | Protocol::Rtmp | Protocol::Srt => protocol.as_str(),
        };
        // SRS writes no question mark for these two.
        let mark = if matches!(protocol, Protocol::Webrtc | Protocol::Srt) || query.is_empty() { "" } else { "?" };
        json!({
            "server_id": self.edge,
            "service_id": self.edge,
            "action": format!("on_{}", role.as_str()),
            "client_id": ask.session,
            "ip": ask.client.to_canonical(),
            "vhost": "__defaultVhost__",
            "app": APP,
            "stream": ask.stream,
            "tcUrl": format!("{scheme}://{}/{APP}", self.host),
            "param": format!("{mark}{query}"),
            // A watch page's query has the code of its share link.
            "pageUrl": page.and_then(|page| page.split(['?', '#']).next()).unwrap_or_default(),
            "stream_url": format!("/{APP}/{}", ask.stream),
            "stream_id": ask.stream,
            "protocol": protocol,
        })
    }
}

fn is_approval(body: &[u8]) -> bool {
    serde_json::from_slice::<Value>(body).is_ok_and(|value| value == 0 || value["code"] == 0)
}

/// Credentials are recognized by their form, because the handler's own are often called `token`, `key` or `secret` too.
fn without_credentials(query: &str, issuers: &[String]) -> String {
    let is_ours = |word: &str| {
        StreamKey::stream_of(word).is_some() || issuer_of(word).is_some_and(|issuer| issuers.contains(&issuer))
    };
    let has_ours = |text: &str| text.split(|c: char| !c.is_ascii_alphanumeric() && !"-_.".contains(c)).any(is_ours);
    let is_secret = |pair: &str| {
        url::form_urlencoded::parse(pair.as_bytes())
            .any(|(name, value)| name == proto::limits::PLAYER_PARAM || has_ours(&name) || has_ours(&value))
    };
    query.split('&').filter(|pair| !pair.is_empty() && !is_secret(pair)).collect::<Vec<_>>().join("&")
}

/// The unverified `iss` of a JWT.
fn issuer_of(token: &str) -> Option<String> {
    let claims = BASE64URL_NOPAD.decode(token.split('.').nth(1)?.as_bytes()).ok()?;
    serde_json::from_slice::<Value>(&claims).ok()?["iss"].as_str().map(str::to_owned)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_code_of_zero_approves() {
        for body in ["0", "0\n", r#"{"code": 0, "data": null}"#] {
            assert!(is_approval(body.as_bytes()), "{body}");
        }
        for body in ["", "1", "ok", "{}", "[0]", r#"{"code": "0"}"#, r#"{"code": 403}"#] {
            assert!(!is_approval(body.as_bytes()), "{body}");
        }
    }

    #[test]
    fn the_handler_gets_its_own_token_and_not_ours() {
        let jwt =
            |issuer| format!("e30.{}.c2ln", BASE64URL_NOPAD.encode(json!({ "iss": issuer }).to_string().as_bytes()));
        let theirs = format!("token={}&a=b%20c", jwt("shop"));
        let query = format!("token=%20{}&{theirs}&player_id=7", jwt("keystone").replace('.', "%2E"));
        assert_eq!(without_credentials(&query, &["keystone".to_owned()]), theirs);
    }
}
