//! SRS-compatible HTTP hooks: the same bodies and headers, and the same strict check of the response.
//!
//! `on_connect`, `on_publish` and `on_play` are awaited. One worker reports the ends of WebRTC sessions serially, so a
//! slow receiver delays later ones, as in SRS. Hooks are never retried.
//!
//! Source: SRS 5.0.216 `srs_app_http_hooks.cpp`; bodies and reply matrix captured from it.

use super::{identity::Identity, registry::Subject};
use proto::srs::hook::{Action, Hook};
use serde_json::{Map, Value};
use std::time::Duration;
use tokio::sync::mpsc;

/// SRS gives a hook 30 s to connect, and 30 s to answer.
const TIMEOUT: Duration = Duration::from_secs(30);
/// Maximum number of queued end hooks. Further ones are dropped and logged.
const QUEUE_MAX: usize = 1_024;
/// Maximum response size, in bytes.
const REPLY_BYTES_MAX: usize = 64 * 1024;

/// The client for one hook URL. Without a URL, every client is admitted and no hooks are sent.
pub(crate) struct Hooks {
    identity: Identity,
    target: Option<(reqwest::Client, String)>,
    queue: mpsc::Sender<Hook>,
}

// The URL holds a secret.
proto::debug_fields!(Hooks {});

impl Hooks {
    /// Also returns the worker's queue, for [`Hooks::send_queued`].
    pub(crate) fn new(identity: Identity, target: Option<(reqwest::Client, String)>) -> (Self, mpsc::Receiver<Hook>) {
        let (queue, jobs) = mpsc::channel(QUEUE_MAX);
        (Self { identity, target, queue }, jobs)
    }

    /// A hook about a client.
    pub(crate) fn about(&self, action: Action, subject: &Subject) -> Hook {
        // `on_close` has no stream name, and `on_connect` no stream URL.
        let unless = |none: &[Action], text: &str| if none.contains(&action) { String::new() } else { text.to_owned() };
        let close = &[Action::OnClose];
        Hook {
            action,
            client_id: subject.client_id.clone(),
            server_id: self.identity.server_id.clone(),
            service_id: self.identity.service_id.clone(),
            ip: subject.ip.clone(),
            vhost: "__defaultVhost__".to_owned(),
            app: subject.app.clone(),
            stream: unless(close, &subject.stream),
            param: unless(close, &subject.param),
            tc_url: unless(close, &subject.tc_url),
            stream_url: unless(&[Action::OnConnect, Action::OnClose], &subject.url),
            page_url: unless(close, &subject.page_url),
        }
    }

    /// Sends a hook about a client, and returns whether it was accepted.
    pub(crate) async fn ask(&self, action: Action, subject: &Subject) -> bool {
        self.send(&self.about(action, subject)).await
    }

    /// Posts a hook, and returns whether it was accepted.
    pub(crate) async fn send(&self, hook: &Hook) -> bool {
        let Some((http, url)) = &self.target else { return true };
        let posted = post(http, url, hook).await;
        if let Err(why) = &posted {
            tracing::info!(action = hook.action.as_str(), client.id = hook.client_id, %why, "hook not accepted");
        }
        posted.is_ok()
    }

    /// Queues a hook whose response does not matter.
    pub(crate) fn enqueue(&self, hook: Hook) {
        let action = hook.action;
        let client_id = hook.client_id.clone();
        if self.target.is_some() && self.queue.try_send(hook).is_err() {
            tracing::error!(action = action.as_str(), client.id = client_id, "hook queue is full, dropped");
        }
    }

    /// The worker, which sends the queued hooks one at a time.
    pub(crate) async fn send_queued(&self, mut jobs: mpsc::Receiver<Hook>) {
        while let Some(hook) = jobs.recv().await {
            self.send(&hook).await;
        }
    }
}

/// The client for hooks and heartbeats: one connection a call, no redirects, SRS-like headers.
pub(crate) fn client(identity: &Identity) -> Result<reqwest::Client, reqwest::Error> {
    reqwest::Client::builder()
        .no_proxy()
        .pool_max_idle_per_host(0)
        .redirect(reqwest::redirect::Policy::none())
        .user_agent(identity.software())
        .http1_title_case_headers()
        .timeout(TIMEOUT)
        .build()
}

/// Why a hook was not accepted.
#[derive(Debug, thiserror::Error)]
enum NotAccepted {
    #[error("no answer: {0}")]
    NoAnswer(#[from] reqwest::Error),
    #[error("status {0}")]
    Status(u16),
    #[error("a body that is neither 0 nor an object with code 0")]
    Body,
}

async fn post(http: &reqwest::Client, url: &str, hook: &Hook) -> Result<(), NotAccepted> {
    let request = http.post(url).json(hook);
    let response = request.send().await.map_err(reqwest::Error::without_url)?;
    let status = response.status().as_u16();
    let reply = response.bytes().await.map_err(reqwest::Error::without_url)?;
    if !matches!(status, 200 | 201) {
        return Err(NotAccepted::Status(status));
    }
    if accepted(&reply) { Ok(()) } else { Err(NotAccepted::Body) }
}

/// The text `0`, or an object whose `code` is the integer 0; nothing else, not even with a line end.
fn accepted(reply: &[u8]) -> bool {
    if reply == b"0" {
        return true;
    }
    if reply.len() > REPLY_BYTES_MAX {
        return false;
    }
    let code = serde_json::from_slice::<Map<String, Value>>(reply).ok().and_then(|reply| reply.get("code")?.as_i64());
    code == Some(0)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_exact_zero_is_accepted() {
        for yes in ["0", r#"{"code":0}"#, r#"{"code":0,"more":[1]}"#] {
            assert!(accepted(yes.as_bytes()), "{yes}");
        }
        for no in ["0\n", "\"0\"", r#"{"code":"0"}"#, "ok", "", "{}", r#"{"code":403}"#, "1", "[0]", r#"{"code":0.0}"#]
        {
            assert!(!accepted(no.as_bytes()), "{no}");
        }
    }
}
