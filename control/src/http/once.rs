//! `Idempotency-Key` for POSTs that create something: a retry gets the original response.
//!
//! Responses contain stream keys and tokens, so they are sealed in Redis. While Redis is unavailable, requests with a key are rejected,
//! because idempotency cannot be guaranteed. Requests without a key proceed.

use crate::{error::ApiError, secrets::SharedSecrets, store::cache::Cache};
use actix_web::{
    HttpRequest, HttpResponse,
    http::{StatusCode, header},
};
use kit::kv::{Cmd, Kv};
use proto::{keys, secret::sha256_hex};
use serde::{Deserialize, Serialize};
use std::{fmt::Display, future::Future, sync::Arc, time::Duration};

const RESPONSE_TTL: Duration = Duration::from_secs(24 * 3600);
/// How long a request in progress holds its key. This is far longer than any request takes.
const PENDING_TTL: Duration = Duration::from_secs(60);
/// The value in Redis while the request is in progress.
const PENDING: &str = "pending";
const KEY_LEN_MAX: usize = 128;

#[derive(Debug, Serialize, Deserialize)]
pub struct StoredResponse {
    status: u16,
    location: Option<String>,
    body: serde_json::Value,
    #[serde(default)]
    request: String,
}

impl StoredResponse {
    /// 201 with a body. `location` is the new resource's absolute path, or a path relative to the request's URL.
    pub fn created(body: &impl Serialize, location: Option<String>) -> Result<Self, ApiError> {
        Self::new(StatusCode::CREATED, body, location)
    }

    pub fn ok(body: &impl Serialize) -> Result<Self, ApiError> {
        Self::new(StatusCode::OK, body, None)
    }

    fn new(status: StatusCode, body: &impl Serialize, location: Option<String>) -> Result<Self, ApiError> {
        let body = serde_json::to_value(body).map_err(ApiError::internal)?;
        Ok(Self { status: status.as_u16(), location, body, request: String::new() })
    }

    fn response(&self, delivery: Delivery) -> HttpResponse {
        let status = StatusCode::from_u16(self.status).unwrap_or(StatusCode::OK);
        let mut response = HttpResponse::build(status);
        response.insert_header((header::CACHE_CONTROL, "no-store"));
        if let Some(location) = &self.location {
            response.insert_header((header::LOCATION, location.as_str()));
        }
        if delivery == Delivery::Replayed {
            response.insert_header(("idempotency-replayed", "true"));
        }
        response.json(&self.body)
    }
}

/// Whether a response goes to the request that did the work, or to a repetition of it.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Delivery {
    First,
    Replayed,
}

/// Stores responses by idempotency key.
#[derive(Debug)]
pub struct Idempotency {
    pub(crate) kv: Kv,
    pub(crate) cache: Arc<Cache>,
    pub(crate) secrets: Arc<SharedSecrets>,
}

impl Idempotency {
    /// Runs `work` once per key and `scope` (the user, or an anonymous caller's address). Failures are not stored.
    pub async fn once(
        &self,
        req: &HttpRequest,
        scope: impl Display,
        body_hash: &str,
        work: impl Future<Output = Result<StoredResponse, ApiError>>,
    ) -> Result<HttpResponse, ApiError> {
        let Some(key) = key(req)? else { return Ok(work.await?.response(Delivery::First)) };
        let request = sha256_hex(format!("{} {} {body_hash}", req.method(), req.path()).as_bytes());
        let key = keys::idempotency(&scope.to_string(), &sha256_hex(key.as_bytes()));
        let free = self.kv.one(Cmd::set_new(&key, PENDING, PENDING_TTL)).await?;
        if free.is_nil() {
            return self.earlier(&key, &request).await;
        }
        match work.await {
            Ok(mut answer) => {
                answer.request = request;
                self.keep(&key, &answer).await;
                Ok(answer.response(Delivery::First))
            }
            Err(error) => {
                self.cache.write("idempotency", vec![Cmd::del(&key)]).await;
                Err(error)
            }
        }
    }

    async fn earlier(&self, key: &str, request: &str) -> Result<HttpResponse, ApiError> {
        let stored = self.kv.one(Cmd::get(key)).await?;
        let Some(bytes) = stored.bytes().filter(|bytes| *bytes != PENDING) else {
            return Err(ApiError::IdempotencyBusy);
        };
        let opened = self.secrets.sealer.open(key, bytes).map_err(ApiError::internal)?;
        let answer: StoredResponse = serde_json::from_slice(&opened.plain).map_err(ApiError::internal)?;
        if answer.request == request {
            Ok(answer.response(Delivery::Replayed))
        } else {
            Err(ApiError::IdempotencyMismatch)
        }
    }

    async fn keep(&self, key: &str, answer: &StoredResponse) {
        let plain = serde_json::to_vec(answer).unwrap_or_default();
        match self.secrets.sealer.seal(key, &plain) {
            Ok(sealed) => _ = self.cache.write("idempotency", vec![Cmd::set(key, sealed, Some(RESPONSE_TTL))]).await,
            Err(_) => self.cache.skipped("idempotency"),
        }
    }
}

fn key(req: &HttpRequest) -> Result<Option<&str>, ApiError> {
    let Some(value) = req.headers().get("idempotency-key") else { return Ok(None) };
    let text = value.to_str().ok().filter(|text| !text.is_empty() && text.len() <= KEY_LEN_MAX);
    let wrong = || ApiError::BadRequest {
        field: Some("Idempotency-Key".to_owned()),
        detail: "must be 1 to 128 visible ASCII characters".to_owned(),
    };
    text.map(Some).ok_or_else(wrong)
}
