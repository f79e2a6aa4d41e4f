//! The edge's client for control-api's internal API: claims, keys, routes, sessions, reports and assigned work.
//!
//! Any control-api can serve a request. After a failed connection, a timeout, a 5xx, 408 or 429, or an unreadable
//! response, the next one is tried. The one that responded last is tried first.

mod forward;
mod recordings;
mod sources;
mod stores;
mod work;

use crate::{
    cluster::{replica::Replica, srs},
    error::{ApiError, BUSY_RETRY_SECONDS},
    metrics::Metrics,
};
use proto::{
    EdgeId, NodeId, SessionId, StreamId,
    access::StreamAccess,
    api::HealthReport,
    fleet::{KeyCache, Placement},
    internal::{
        EndedSession, NodeFailure, OutputWork, OutputsRequest, RESERVE_MAX, RecordingsRequest, RecordingsResponse,
        ReleaseRequest, Reservation, ReserveRequest, RouteAnswer, SessionAnswer, SessionsAnswer, SessionsRequest,
        SilenceReport, StandbyAnswer, StandbyRequest, TranscodingPolicy, TranscodingRequest, VerifyKeyRequest,
    },
    journal::JournalRequest,
    node::NodeReport,
};
use reqwest::{Method, RequestBuilder, StatusCode, header};
use serde::{Serialize, de::DeserializeOwned};
use std::{
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicUsize, Ordering},
    },
    time::Duration,
};
use url::Url;

/// The connect timeout for control-api.
const CONNECT_MAX: Duration = Duration::from_millis(300);
/// control-api closes idle connections after 5 s, and a request that is sent at that moment would fail.
const POOL_IDLE_TIMEOUT: Duration = Duration::from_secs(4);
/// Total timeout of a lookup, across all control-apis.
const LOOKUP_MAX: Duration = Duration::from_secs(1);
/// Timeout of a lookup at one control-api, before the next is tried.
const LOOKUP_TRY_MAX: Duration = Duration::from_millis(500);
/// Timeout for storing a batch of journal entries.
const JOURNAL_MAX: Duration = Duration::from_secs(5);
/// Timeout for reporting a batch of sessions, usage or health.
const SESSIONS_MAX: Duration = Duration::from_secs(5);
/// Timeout of the work exchange and of the slower lookups. Assigning recordings takes several SQL statements.
const RECORDINGS_TIMEOUT: Duration = Duration::from_secs(2);
/// Maximum response size, in bytes.
const ANSWER_BYTES_MAX: usize = 4 * 1024 * 1024;
/// Maximum number of control-apis tried per call.
const TRIED_MAX: usize = 4;

/// Why a request failed.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ControlError {
    /// No control-api was reachable or able to decide.
    #[error("no control-api answers")]
    Unavailable,
    /// The resource does not exist.
    #[error("control-api reports not found")]
    NotFound,
    #[error("control-api reports a conflict")]
    Busy {
        /// Seconds after which to try again.
        retry_after: u64,
    },
    #[error("the account has reached its limit of {limit}")]
    QuotaExceeded { limit: &'static str },
    /// The request or its bearer token was rejected, because of a bug or mismatched secrets.
    #[error("control-api refuses the edge: {0}")]
    Refused(StatusCode),
}

impl From<ControlError> for ApiError {
    fn from(error: ControlError) -> Self {
        match error {
            ControlError::Busy { retry_after } => Self::StreamBusy { retry_after },
            ControlError::QuotaExceeded { limit } => Self::QuotaExceeded { limit },
            ControlError::NotFound => Self::StreamNotFound,
            ControlError::Unavailable => Self::Unavailable { dependency: "control-api" },
            ControlError::Refused(_) => Self::Internal,
        }
    }
}

#[derive(Debug, Clone)]
pub struct Control {
    /// Pools connections, which is safe with control-api but not with SRS.
    pub(crate) http: reqwest::Client,
    /// Added to every timeout.
    margin: Duration,
    fixed: Arc<[Url]>,
    replica: Replica,
    edge: EdgeId,
    metrics: Metrics,
    preferred: Arc<AtomicUsize>,
    /// An attempt has failed since the last check of [`Self::is_unreachable`] that succeeded.
    has_failed: Arc<AtomicBool>,
    started: tokio::time::Instant,
    /// The next work exchange, to which the loops can still add their requests.
    batch: Arc<parking_lot::Mutex<Arc<work::Batch>>>,
}

fn http_client(margin: Duration) -> reqwest::Result<reqwest::Client> {
    reqwest::Client::builder()
        .redirect(reqwest::redirect::Policy::none())
        .no_proxy()
        .tcp_nodelay(true)
        .connect_timeout(CONNECT_MAX + margin)
        .pool_idle_timeout(POOL_IDLE_TIMEOUT)
        .build()
}

impl Control {
    pub(crate) fn with_margin(self, margin: Duration) -> reqwest::Result<Self> {
        Ok(Self { http: http_client(margin)?, margin, ..self })
    }

    /// `fixed` is `CONTROL_API_URL`; if it is empty, the control-apis registered in Redis are used.
    pub fn new(fixed: &[Url], replica: Replica, edge: EdgeId, metrics: Metrics) -> reqwest::Result<Self> {
        Ok(Self {
            http: http_client(Duration::ZERO)?,
            margin: Duration::ZERO,
            fixed: fixed.into(),
            replica,
            edge,
            metrics,
            preferred: Arc::default(),
            has_failed: Arc::default(),
            started: tokio::time::Instant::now(),
            batch: Arc::default(),
        })
    }

    /// Reserves a stream for a publisher.
    pub async fn reserve(&self, request: &ReserveRequest) -> Result<Reservation, ControlError> {
        self.post("/internal/v1/claims", request, RESERVE_MAX).await?.ok_or(ControlError::Unavailable)
    }

    /// Releases a reservation, which would otherwise expire.
    pub async fn release(&self, request: &ReleaseRequest) -> Result<(), ControlError> {
        self.tell("/internal/v1/claims:release", request, LOOKUP_MAX).await
    }

    /// Looks up a stream key by its hash; `None` if it is invalid.
    pub async fn key(&self, hash: &str) -> Result<Option<KeyCache>, ControlError> {
        let request = VerifyKeyRequest { hash: hash.to_owned() };
        found(self.post("/internal/v1/keys:verify", &request, LOOKUP_MAX).await)
    }

    /// Fetches a stream's visibility and owner.
    pub async fn stream(&self, stream: &StreamId) -> Result<Option<StreamAccess>, ControlError> {
        found(self.get(&format!("/internal/v1/streams/{stream}")).await)
    }

    /// Reports that a node failed while it carried a publisher.
    pub async fn node_failed(&self, failure: &NodeFailure) -> Result<(), ControlError> {
        self.tell("/internal/v1/publishers:node-failed", failure, LOOKUP_MAX).await
    }

    /// Asks where a stream is live; `None` when nobody publishes it, [`ControlError::NotFound`] when there is no such stream.
    pub async fn route(&self, stream: &StreamId) -> Result<Option<Placement>, ControlError> {
        let answer: Option<RouteAnswer> = self.get(&format!("/internal/v1/route/{stream}")).await?;
        Ok(answer.and_then(|route| route.placement))
    }

    /// Looks up a session; `None` if it is unknown or has expired.
    pub async fn session(&self, session: &SessionId) -> Result<Option<SessionAnswer>, ControlError> {
        found(self.get(&format!("/internal/v1/sessions/{session}")).await)
    }

    /// Reports the sessions that only this edge knows, and returns their state.
    pub async fn sessions(&self, request: &SessionsRequest) -> Result<SessionsAnswer, ControlError> {
        self.post("/internal/v1/sessions", request, SESSIONS_MAX).await?.ok_or(ControlError::Unavailable)
    }

    pub(crate) async fn usage(&self, report: &proto::internal::UsageReport) -> Result<(), ControlError> {
        self.tell("/internal/v1/usage", report, SESSIONS_MAX).await
    }

    /// Reports the health of publishers.
    pub async fn health(&self, reports: &[&HealthReport]) -> Result<(), ControlError> {
        self.tell("/internal/v1/health", &reports, SESSIONS_MAX).await
    }

    /// Asks for the ladder and quota of live streams.
    pub async fn transcoding(&self, request: &TranscodingRequest) -> Result<Vec<TranscodingPolicy>, ControlError> {
        self.exchange(request, |all| &mut all.transcoding, |all| &all.transcoding).await
    }

    /// Reports why a publisher's session is about to end.
    pub async fn ending(&self, ended: &EndedSession) -> Result<(), ControlError> {
        self.tell("/internal/v1/sessions:ending", ended, LOOKUP_MAX).await
    }

    /// Reports that a publisher has stopped or resumed sending media.
    pub async fn silence(&self, report: &SilenceReport) -> Result<(), ControlError> {
        self.tell("/internal/v1/publishers:silence", report, LOOKUP_MAX).await
    }

    /// Takes or renews a stream's standby lease.
    pub async fn standby(&self, request: &StandbyRequest) -> Result<StandbyAnswer, ControlError> {
        self.post("/internal/v1/publishers:standby", request, RESERVE_MAX).await?.ok_or(ControlError::Unavailable)
    }

    /// Reports the progress of recordings, and returns those assigned to this edge.
    pub async fn recordings(&self, request: &RecordingsRequest) -> Result<RecordingsResponse, ControlError> {
        self.exchange(request, |all| &mut all.recordings, |all| &all.recordings).await
    }

    /// Reports the status of outputs, and returns those assigned to this edge.
    pub async fn outputs(&self, request: &OutputsRequest) -> Result<Vec<OutputWork>, ControlError> {
        self.exchange(request, |all| &mut all.outputs, |all| &all.outputs).await
    }

    /// Reports an observation of a media node. Callers repeat it while the condition lasts.
    pub async fn report(&self, node: &NodeId, report: &NodeReport) -> Result<(), ControlError> {
        self.tell(&format!("/internal/v1/nodes/{node}:report"), report, LOOKUP_MAX).await
    }

    /// Whether any control-api is reachable. Distinguishes a rejected hook from one that was never delivered.
    pub async fn answers(&self) -> bool {
        let probes = self.origins().into_iter().take(TRIED_MAX).map(|url| self.is_alive(url));
        futures_util::future::join_all(probes).await.contains(&true)
    }

    /// Whether no control-api responds. Probes only after a failed request, so it costs nothing in a healthy cluster.
    pub(crate) async fn is_unreachable(&self) -> bool {
        let is_unreachable = self.has_failed.load(Ordering::Relaxed) && !self.answers().await;
        self.has_failed.store(is_unreachable, Ordering::Relaxed);
        is_unreachable
    }

    async fn is_alive(&self, mut url: Url) -> bool {
        url.set_path("/healthz");
        let answer = self.http.get(url).timeout(LOOKUP_TRY_MAX + self.margin).send().await;
        answer.is_ok_and(|response| !response.status().is_server_error())
    }

    /// Returns when a control-api fails a liveness check during a slow request.
    async fn until_dead(&self, url: Url) {
        loop {
            tokio::time::sleep(LOOKUP_TRY_MAX).await;
            if !self.is_alive(url.clone()).await {
                return;
            }
        }
    }

    /// Submits journal entries. On `Ok`, each has been stored or discarded as obsolete.
    pub async fn journal(&self, request: &JournalRequest) -> Result<(), ControlError> {
        // The caller then drops the entries, so only an empty response counts as an acknowledgement.
        match self.post::<_, serde_json::Value>("/internal/v1/journal", request, JOURNAL_MAX).await? {
            None => Ok(()),
            Some(_) => Err(ControlError::Unavailable),
        }
    }

    /// Records that the preferred control-api failed, and prefers the next one.
    pub(crate) fn passed_over(&self) {
        self.metrics.edge.control_unavailable.inc();
        self.preferred.fetch_add(1, Ordering::Relaxed);
        self.has_failed.store(true, Ordering::Relaxed);
    }

    /// The origins of the control-apis, starting with the one that responded last.
    pub(crate) fn origins(&self) -> Vec<Url> {
        let mut origins = if self.fixed.is_empty() { self.replica.controls() } else { self.fixed.to_vec() };
        if !origins.is_empty() {
            let first = self.preferred.load(Ordering::Relaxed) % origins.len();
            origins.rotate_left(first);
        }
        origins
    }

    async fn get<T: DeserializeOwned>(&self, path: &str) -> Result<Option<T>, ControlError> {
        self.call::<(), _>(Method::GET, path, None, LOOKUP_MAX).await
    }

    async fn post<B, T>(&self, path: &str, body: &B, within: Duration) -> Result<Option<T>, ControlError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        self.call(Method::POST, path, Some(body), within).await
    }

    async fn tell<B: Serialize + Sync>(&self, path: &str, body: &B, within: Duration) -> Result<(), ControlError> {
        self.post::<_, serde_json::Value>(path, body, within).await.map(drop)
    }

    /// Tries the control-apis in turn. `None` is a response without a body.
    async fn call<B, T>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
        within: Duration,
    ) -> Result<Option<T>, ControlError>
    where
        B: Serialize + Sync,
        T: DeserializeOwned,
    {
        let deadline = tokio::time::Instant::now() + within + self.margin;
        let Some(secrets) = self.replica.secrets() else { return Err(ControlError::Unavailable) };
        for origin in self.origins().into_iter().take(TRIED_MAX) {
            let left = deadline.saturating_duration_since(tokio::time::Instant::now());
            if left.is_zero() {
                break;
            }
            let bearer = proto::internal::bearer(&secrets.keyring.current, &self.edge, kit::clock::unix());
            let mut url = origin.clone();
            url.set_path(path);
            let attempt_timeout = if within > LOOKUP_MAX { left } else { left.min(LOOKUP_TRY_MAX + self.margin) };
            let mut request = self.http.request(method.clone(), url).bearer_auth(bearer).timeout(attempt_timeout);
            if let Some(body) = body {
                request = request.json(body);
            }
            let answer = tokio::select! {
                answer = ask(request) => answer,
                () = self.until_dead(origin) => Err(ControlError::Unavailable),
            };
            match answer {
                Ok(answer) => return Ok(answer),
                Err(ControlError::Unavailable) => self.passed_over(),
                Err(other) => return Err(other),
            }
        }
        Err(ControlError::Unavailable)
    }
}

/// Turns a 404 into `None`.
fn found<T>(answer: Result<Option<T>, ControlError>) -> Result<Option<T>, ControlError> {
    match answer {
        Err(ControlError::NotFound) => Ok(None),
        other => other,
    }
}

/// A 409 means that the stream is taken, unless its body names a quota.
async fn conflict(response: reqwest::Response) -> ControlError {
    let retry_header = response.headers().get(header::RETRY_AFTER);
    let after = retry_header.and_then(|value| value.to_str().ok()?.parse().ok());
    let body = srs::read(response, ANSWER_BYTES_MAX).await.unwrap_or_default();
    let problem: serde_json::Value = serde_json::from_slice(&body).unwrap_or_default();
    match (problem["code"].as_str(), problem["field"].as_str()) {
        (Some("quota-exceeded"), Some("ingest_kbps")) => ControlError::QuotaExceeded { limit: "ingest bitrate" },
        (Some("quota-exceeded"), _) => ControlError::QuotaExceeded { limit: "concurrent live streams" },
        _ => ControlError::Busy { retry_after: after.unwrap_or(BUSY_RETRY_SECONDS) },
    }
}

async fn ask<T: DeserializeOwned>(request: RequestBuilder) -> Result<Option<T>, ControlError> {
    let response = request.send().await.map_err(|error| {
        tracing::debug!(error = %error.without_url(), "a control-api did not answer");
        ControlError::Unavailable
    })?;
    let status = response.status();
    match status {
        StatusCode::NO_CONTENT => return Ok(None),
        StatusCode::NOT_FOUND => return Err(ControlError::NotFound),
        StatusCode::CONFLICT => return Err(conflict(response).await),
        StatusCode::TOO_MANY_REQUESTS | StatusCode::REQUEST_TIMEOUT => return Err(ControlError::Unavailable),
        _ if status.is_server_error() => return Err(ControlError::Unavailable),
        _ if !status.is_success() => {
            tracing::error!(%status, "control-api refuses this edge: do EDGE_SECRET and the clocks agree?");
            return Err(ControlError::Refused(status));
        }
        _ => {}
    }
    let body = srs::read(response, ANSWER_BYTES_MAX).await.map_err(|_| ControlError::Unavailable)?;
    serde_json::from_slice(&body).map(Some).map_err(|error| {
        tracing::error!(%error, "cannot parse control-api's response");
        ControlError::Unavailable
    })
}
