//! Forwards hooks and heartbeats to a control-api, and returns its response.

use super::{Hooks, core::No};
use crate::cluster::srs;
use bytes::Bytes;
use futures_util::{StreamExt as _, stream::FuturesUnordered};
use proto::srs::hook::Action;
use reqwest::header;
use secrecy::{ExposeSecret as _, SecretString};
use std::{net::IpAddr, time::Duration};
use tokio::time::{Instant, sleep_until};
use url::Url;

/// How long to wait for a control-api before also trying the next.
const HEDGE_DELAY: Duration = Duration::from_millis(300);
/// The timeout if the edge itself could only reject the hook. control-api watches a silent publisher for 2 s before a
/// takeover.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(5);
/// Maximum number of control-apis tried per hook.
const ATTEMPTS_MAX: usize = 8;
/// Maximum response size, in bytes. control-api sends fewer than 200.
const RESPONSE_BYTES_MAX: usize = 16 * 1024;

/// How long a response is awaited once every control-api has been tried.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Patience {
    /// The wait ends with the last [`HEDGE_DELAY`].
    Brief,
    /// The wait ends at [`RESPONSE_TIMEOUT`].
    Full,
}

/// A request to forward.
#[derive(Debug)]
pub(super) struct Outgoing {
    /// The path: it may hold a node's secret.
    pub(super) path: SecretString,
    pub(super) from: IpAddr,
    /// The unmodified body.
    pub(super) body: Bytes,
    /// `Authorization` of a registration.
    pub(super) bearer: Option<SecretString>,
}

/// The response to a hook.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Answer {
    pub(crate) status: u16,
    /// `Content-Type`.
    pub(crate) kind: Option<String>,
    pub(crate) body: Bytes,
}

impl Answer {
    /// The edge's own response. SRS expects HTTP 200 with an integer `code`, where 0 accepts.
    pub(super) fn own(verdict: Result<Action, No>) -> Self {
        let body = match verdict {
            Ok(Action::OnForward) => r#"{"code":0,"data":{"urls":[]}}"#.to_owned(),
            Ok(_) => r#"{"code":0}"#.to_owned(),
            Err(no) => format!(r#"{{"code":{}}}"#, no.code()),
        };
        Self { status: 200, kind: Some("application/json".to_owned()), body: body.into() }
    }

    /// Whether SRS treats it as an acceptance.
    pub(super) fn is_yes(&self) -> bool {
        let code = || serde_json::from_slice::<serde_json::Value>(&self.body).ok()?.get("code")?.as_i64();
        self.status == 200 && code() == Some(0)
    }
}

impl Hooks {
    /// Returns the first response. The next control-api is tried after [`HEDGE_DELAY`], a refused connection or a 5xx; a slow
    /// one may still respond. `None` if none has when `patience` ends.
    pub(super) async fn forward(&self, request: &Outgoing, patience: Patience) -> Option<Answer> {
        let mut waiting = self.control.origins().into_iter().take(ATTEMPTS_MAX);
        let give_up = Instant::now() + RESPONSE_TIMEOUT;
        let mut asked = FuturesUnordered::new();
        let mut turn = Instant::now();
        loop {
            match waiting.next() {
                Some(origin) => {
                    asked.push(self.one(origin, request));
                    turn = Instant::now() + HEDGE_DELAY;
                }
                None if asked.is_empty() => return None,
                // Every control-api has been tried, and the last delay has passed.
                None if Instant::now() >= turn && patience == Patience::Brief => return None,
                None if Instant::now() >= turn => turn = give_up,
                None => {}
            }
            tokio::select! {
                biased;
                Some(answer) = asked.next() => match answer {
                    Some(answer) => return Some(answer),
                    None => self.control.passed_over(),
                },
                () = sleep_until(turn) => {
                    if turn == give_up {
                        return None;
                    }
                    self.control.passed_over();
                }
            }
        }
    }

    async fn one(&self, origin: Url, request: &Outgoing) -> Option<Answer> {
        let mut url = origin;
        url.set_path(request.path.expose_secret());
        let mut post =
            self.control.http.post(url).timeout(RESPONSE_TIMEOUT).header(header::CONTENT_TYPE, "application/json");
        post = post.header("x-forwarded-for", request.from.to_canonical().to_string()).body(request.body.clone());
        if let Some(bearer) = &request.bearer {
            post = post.header(header::AUTHORIZATION, bearer.expose_secret());
        }
        // The URL contains the node's secret, so it must not be logged.
        let log = |error: reqwest::Error| tracing::debug!(error = %error.without_url(), "cannot forward a hook to a control-api");
        let response = post.send().await.map_err(log).ok()?;
        let status = response.status();
        if status.is_server_error() || status == reqwest::StatusCode::REQUEST_TIMEOUT {
            tracing::debug!(%status, "cannot forward a hook to a control-api");
            return None;
        }
        let kind = response.headers().get(header::CONTENT_TYPE).and_then(|v| v.to_str().ok()).map(str::to_owned);
        let body = srs::read(response, RESPONSE_BYTES_MAX).await.ok()?;
        Some(Answer { status: status.as_u16(), kind, body })
    }
}
