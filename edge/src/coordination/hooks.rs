//! Forwards media nodes' hooks, which gives them an address that outlives any one control-api: `/v1/hooks/…` of the
//! edge next to the node.
//!
//! A hook is sent to the control-apis in turn (`forward`), and the response is returned unchanged. If none responds,
//! [`core`] decides from the ticket alone. Such admissions and ends are applied to the replica, published to the other
//! edges, and kept in the [`journal`] until the [`JournalSender`] can submit them to a control-api. While a client has a
//! journal entry, its later hooks are journaled too, which preserves their order.

pub mod core;
mod fallback;
mod forward;
pub mod journal;

pub(crate) use forward::Answer;
pub(crate) use journal::JournalSender;

use self::core::{Bound, No, TrustedSecrets};
use crate::{
    clients::admit::Limiter,
    cluster::{control::Control, nodes::Keeper},
    config::RateLimit,
    error::ApiError,
    metrics::gauge,
};
use bytes::Bytes;
use forward::{Outgoing, Patience};
use journal::Journal;
use kit::kv::Kv;
use proto::{NodeId, event::Event, journal::BATCH_MAX, secret::sha256, srs::hook::Hook};
use secrecy::{ExposeSecret as _, SecretString};
use std::{
    net::IpAddr,
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};
use tokio::sync::{Notify, Semaphore, mpsc, watch};

/// Maximum number of hooks and heartbeats in flight.
const IN_FLIGHT_MAX: usize = 1024;
/// The hook rate limit per address. It allows a node's thousands of clients to reconnect within seconds.
const HOOK_LIMIT: RateLimit = RateLimit::On { per_second: 2_000, burst: 10_000 };
/// Heartbeats and registrations from one address: SRS sends one in a few seconds, and several nodes may share an address.
const HEARTBEAT_LIMIT: RateLimit = RateLimit::On { per_second: 50, burst: 200 };
/// Maximum number of events queued for publishing. Further ones reach only this edge's replica.
const EVENTS_MAX: usize = 1_024;
/// How long an admission hook waits for the journal to be flushed before it is forwarded.
const FLUSH_TIMEOUT: Duration = Duration::from_millis(300);

/// The credentials that a node presents in the URL path. The secret must never be logged.
#[derive(Debug)]
pub(crate) struct NodeCredentials {
    /// The id that the node claims.
    pub(crate) node: NodeId,
    pub(crate) secret: SecretString,
}

impl NodeCredentials {
    fn digest(&self) -> [u8; 32] {
        sha256(format!("{}/{}", self.node, self.secret.expose_secret()).as_bytes())
    }

    fn path(&self, what: &str) -> SecretString {
        format!("/v1/hooks/{what}/{}/{}", self.node, self.secret.expose_secret()).into()
    }
}

/// What the edge needs to decide hooks by itself.
#[derive(Debug, Default)]
struct FallbackState {
    journal: Journal,
    bound: Bound,
    trusted_secrets: TrustedSecrets,
}

/// What hooks watch while they wait for the journal.
#[derive(Debug, Clone, Copy, Default)]
struct JournalStatus {
    entries: usize,
    failed_flushes: u64,
}

/// Why the journal's status is published.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum JournalChange {
    Entries,
    FailedFlush,
}

/// The rate limit that a request counts against.
#[derive(Debug, Clone, Copy)]
pub(crate) enum RateClass {
    Hook,
    Heartbeat,
}

/// The forwarder.
#[derive(Debug)]
pub(crate) struct Hooks {
    control: Control,
    keeper: Keeper,
    state: Mutex<FallbackState>,
    events: mpsc::Sender<Event>,
    wake: Notify,
    journal_status: watch::Sender<JournalStatus>,
    hooks: Limiter,
    beats: Limiter,
    /// Whether the last heartbeat got no response, so that an outage is logged once.
    unanswered: AtomicBool,
    slots: Semaphore,
}

impl Hooks {
    /// The caller must run the returned [`JournalSender`].
    pub(crate) fn new(control: Control, keeper: Keeper, kv: Kv) -> (Arc<Self>, JournalSender) {
        let (events, receiver) = mpsc::channel(EVENTS_MAX);
        let hooks = Arc::new(Self {
            control,
            keeper,
            state: Mutex::default(),
            events,
            wake: Notify::new(),
            journal_status: watch::Sender::default(),
            hooks: Limiter::new(HOOK_LIMIT),
            beats: Limiter::new(HEARTBEAT_LIMIT),
            unanswered: AtomicBool::new(false),
            slots: Semaphore::new(IN_FLIGHT_MAX),
        });
        (hooks.clone(), JournalSender { hooks, kv, events: receiver, batch: BATCH_MAX })
    }

    fn state<T>(&self, with: impl FnOnce(&mut FallbackState) -> T) -> T {
        with(&mut self.state.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Counts a hook's outcome.
    pub(crate) fn count(&self, kind: &str, outcome: &str) {
        self.keeper.metrics.hooks.hooks.with_label_values(&[kind, outcome]).inc();
    }

    /// Counts a hook of `from` against its limit.
    pub(crate) fn limit(&self, kind: &str, class: RateClass, from: IpAddr) -> Result<(), ApiError> {
        let now = kit::clock::since_epoch();
        let verdict = match class {
            RateClass::Hook => self.hooks.locally("hook", from, now),
            RateClass::Heartbeat => self.beats.locally("beat", from, now),
        };
        if verdict.is_err() {
            self.count(kind, "limited");
        }
        verdict
    }

    /// Answers a hook.
    pub(crate) async fn hook(
        &self,
        from: IpAddr,
        credentials: &NodeCredentials,
        body: Bytes,
    ) -> Result<Answer, ApiError> {
        let Ok(_slot) = self.slots.try_acquire() else {
            self.count("unread", "limited");
            return Err(ApiError::RateLimited { retry_after: 1 });
        };
        let parsed: Option<Hook> = serde_json::from_slice(&body).ok();
        // A hook with another node's id is left for control-api to reject.
        let hook = parsed.filter(|hook| hook.server_id == credentials.node.as_str());
        let kind = hook.as_ref().map_or("unread", |hook| hook.action.as_str());
        let decidable = if body.len() <= core::BODY_BYTES_MAX { hook.as_ref() } else { None };
        let digest = credentials.digest();
        if let Some(hook) = decidable
            && let Some(answer) = self.behind_the_journal(hook, &digest, &body)
        {
            self.wake.notify_one();
            self.count(kind, "accepted");
            return Ok(answer);
        }
        if hook.as_ref().is_some_and(|hook| core::asks(hook.action).is_some()) {
            self.wait_for_flush().await;
        }
        let can_accept = decidable.is_some_and(|hook| self.can_accept(hook, &digest));
        let outgoing = Outgoing { path: credentials.path("srs"), from, body: body.clone(), bearer: None };
        let patience = if can_accept { Patience::Brief } else { Patience::Full };
        if let Some(answer) = self.forward(&outgoing, patience).await {
            self.learn(hook.as_ref(), digest, &answer);
            self.count(kind, "forwarded");
            return Ok(answer);
        }
        let verdict = match decidable {
            Some(hook) => self.answer_locally(hook, &digest, &body),
            None => Err(No::Malformed),
        };
        self.count(kind, if verdict.is_err() { "refused" } else { "accepted" });
        Ok(Answer::own(verdict))
    }

    /// Forwards a heartbeat or registration. Only control-api can handle these.
    pub(crate) async fn beat(
        &self,
        kind: &str,
        from: IpAddr,
        credentials: Option<NodeCredentials>,
        bearer: Option<SecretString>,
        body: Bytes,
    ) -> Result<Answer, ApiError> {
        let Ok(_slot) = self.slots.try_acquire() else {
            self.count(kind, "limited");
            return Err(ApiError::RateLimited { retry_after: 1 });
        };
        let path = match &credentials {
            Some(credentials) => credentials.path("heartbeat"),
            None => proto::srs::REGISTER_PATH.into(),
        };
        let outgoing = Outgoing { path, from, body, bearer };
        let answer = self.forward(&outgoing, Patience::Brief).await;
        let unanswered = answer.is_none();
        if self.unanswered.swap(unanswered, Ordering::Relaxed) != unanswered {
            if unanswered {
                let asked: Vec<String> = self.control.origins().iter().map(ToString::to_string).collect();
                tracing::warn!(?asked, "no control-api is reachable; dropping the heartbeats of media nodes");
            } else {
                tracing::info!("heartbeats of media nodes reach control-api again");
            }
        }
        let Some(answer) = answer else {
            self.count(kind, "unanswered");
            return Err(ApiError::Unavailable { dependency: "control-api" });
        };
        if let Some(credentials) = credentials {
            self.state(|state| state.trusted_secrets.record(credentials.digest(), answer.status));
        }
        self.count(kind, "forwarded");
        Ok(answer)
    }

    /// Publishes the journal's length to the metric and to waiting hooks.
    fn publish_journal_len(&self, state: &FallbackState, change: JournalChange) {
        let entries = state.journal.len();
        self.keeper.metrics.hooks.journal.set(gauge(entries));
        self.journal_status.send_modify(|status| {
            status.entries = entries;
            if change == JournalChange::FailedFlush {
                status.failed_flushes = status.failed_flushes.wrapping_add(1);
            }
        });
    }

    /// Waits briefly for a journal flush to succeed or fail, because its entries precede this hook.
    async fn wait_for_flush(&self) {
        let mut status = self.journal_status.subscribe();
        let before = *status.borrow();
        if before.entries == 0 {
            return;
        }
        self.wake.notify_one();
        let settled = status.wait_for(|now| now.entries == 0 || now.failed_flushes != before.failed_flushes);
        drop(tokio::time::timeout(FLUSH_TIMEOUT, settled).await);
    }
}
