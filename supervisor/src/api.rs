//! A minimal client of control-api's REST API.

use crate::ready::root_cause;
use proto::{
    api::{
        AccessToken, CreateStream, CreateToken, IssuedToken, Login, NewStream, Node, Page, Refresh, Register, Stream,
    },
    fleet::EdgeInfo,
    ids::{StreamId, TokenId},
};
use reqwest::{Method, RequestBuilder, Response, StatusCode};
use serde::{Serialize, de::DeserializeOwned};
use serde_json::Value;
use std::time::Duration;

/// Applies to every request but uploads.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
const UPLOAD_TIMEOUT: Duration = Duration::from_secs(60);
/// Characters of an unexpected body that are shown.
const BODY_SHOWN: usize = 2_000;

/// Why a request failed.
#[derive(Debug, thiserror::Error)]
pub enum ApiError {
    /// No response.
    #[error("{method} {url}: {why}")]
    Transport { method: Method, url: String, why: String },
    /// An unexpected status.
    #[error("{method} {url}: {status}: {body}")]
    Status {
        method: Method,
        url: String,
        status: StatusCode,
        /// The start of the body, usually problem+json.
        body: String,
    },
    /// The body does not match the API's schema.
    #[error("{url}: unexpected response: {why}")]
    Body { url: String, why: String },
}

impl ApiError {
    /// Whether control-api refused with this code.
    pub fn is(&self, code: &str) -> bool {
        matches!(self, Self::Status { body, .. } if body.contains(&format!("\"{code}\"")))
    }
}

/// One user's view of the API.
#[derive(Clone)]
pub struct Api {
    http: reqwest::Client,
    base: String,
    bearer: Option<String>,
}

proto::debug_fields!(Api { base });

impl Api {
    /// An anonymous client. `base` is the URL before `/v1`, such as `http://127.0.0.1:8880/api`.
    ///
    /// # Panics
    ///
    /// If the system's random number generator, which TLS needs, is unavailable.
    pub fn new(base: &str) -> Self {
        let http = reqwest::Client::builder()
            .no_proxy()
            .timeout(REQUEST_TIMEOUT)
            .build()
            .expect("a plain client can be built");
        Self { http, base: base.trim_end_matches('/').to_owned(), bearer: None }
    }

    /// Returns a client that is signed in as this user.
    ///
    /// # Errors
    ///
    /// [`ApiError`]; 401 for a wrong password.
    pub async fn sign_in(&self, email: &str, password: &str) -> Result<Self, ApiError> {
        let signed_in = self.login(email, password, None).await?;
        Ok(self.with_bearer(&signed_in.access_token))
    }

    /// A new sign-in, with a token to renew it.
    pub async fn login(&self, email: &str, password: &str, code: Option<String>) -> Result<AccessToken, ApiError> {
        let body = Login { email: email.to_owned(), password: password.to_owned(), code };
        self.send(Method::POST, "/v1/auth/login", Some(&body)).await
    }

    /// Renews a sign-in. The refresh token is single-use.
    pub async fn refresh(&self, token: &str) -> Result<AccessToken, ApiError> {
        self.send(Method::POST, "/v1/auth/refresh", Some(&Refresh { refresh_token: token.to_owned() })).await
    }

    /// Ends a sign-in.
    pub async fn sign_out(&self, refresh_token: &str) -> Result<(), ApiError> {
        let body = Refresh { refresh_token: refresh_token.to_owned() };
        self.call(Method::POST, "/v1/auth/logout", Some(&body)).await.map(|_| ())
    }

    /// Returns a client that uses this access token.
    pub fn with_bearer(&self, token: &str) -> Self {
        Self { bearer: Some(token.to_owned()), ..self.clone() }
    }

    /// The access token, for tests that make their own requests.
    pub fn bearer(&self) -> Option<&str> {
        self.bearer.as_deref()
    }

    /// Sends any request and returns its JSON response; `null` for an empty body.
    pub async fn value(&self, method: Method, path: &str, body: Option<&Value>) -> Result<Value, ApiError> {
        let response = self.call(method, path, body).await?;
        let url = response.url().to_string();
        let understood = |why: String| ApiError::Body { url: url.clone(), why };
        let bytes = response.bytes().await.map_err(|error| understood(root_cause(&error)))?;
        if bytes.is_empty() {
            return Ok(Value::Null);
        }
        serde_json::from_slice(&bytes).map_err(|error| understood(error.to_string()))
    }

    /// Registers a user.
    ///
    /// # Errors
    ///
    /// [`ApiError`]; 409 if the email is taken.
    pub async fn register(&self, email: &str, password: &str, display_name: &str) -> Result<(), ApiError> {
        let body = Register {
            email: email.to_owned(),
            password: password.to_owned(),
            display_name: Some(display_name.to_owned()),
        };
        self.call(Method::POST, "/v1/auth/register", Some(&body)).await.map(|_| ())
    }

    /// Creates a stream.
    pub async fn create_stream(&self, body: &CreateStream) -> Result<NewStream, ApiError> {
        self.send(Method::POST, "/v1/streams", Some(body)).await
    }

    /// Creates a token for one of the user's streams.
    pub async fn create_token(&self, stream: &StreamId, body: &CreateToken) -> Result<IssuedToken, ApiError> {
        self.send(Method::POST, &format!("/v1/streams/{stream}/tokens"), Some(body)).await
    }

    /// Revokes a token of one of our streams.
    pub async fn revoke_token(&self, stream: &StreamId, token: &TokenId) -> Result<(), ApiError> {
        self.call(Method::DELETE, &format!("/v1/streams/{stream}/tokens/{token}"), None::<&()>).await.map(|_| ())
    }

    /// A stream, with its publisher and viewer count.
    pub async fn stream(&self, stream: &StreamId) -> Result<Stream, ApiError> {
        self.send(Method::GET, &format!("/v1/streams/{stream}"), None::<&()>).await
    }

    /// The media nodes, for administrators.
    pub async fn nodes(&self) -> Result<Page<Node>, ApiError> {
        self.send(Method::GET, "/v1/nodes", None::<&()>).await
    }

    /// Drains or undrains a media node; for administrators.
    pub async fn drain(&self, node: &str, drains: bool) -> Result<(), ApiError> {
        let path = format!("/v1/nodes/{node}:{}", if drains { "drain" } else { "undrain" });
        self.value(Method::POST, &path, Some(&Value::Object(serde_json::Map::new()))).await.map(|_| ())
    }

    /// The edges that are alive, for administrators.
    pub async fn edges(&self) -> Result<Page<EdgeInfo>, ApiError> {
        self.send(Method::GET, "/v1/edges", None::<&()>).await
    }

    pub(crate) async fn send<B: Serialize, A: DeserializeOwned>(
        &self,
        method: Method,
        path: &str,
        body: Option<&B>,
    ) -> Result<A, ApiError> {
        let response = self.call(method, path, body).await?;
        let url = response.url().to_string();
        response.json().await.map_err(|error| ApiError::Body { url, why: root_cause(&error) })
    }

    /// Posts a CSV file.
    pub async fn upload<A: DeserializeOwned>(&self, path: &str, csv: Vec<u8>) -> Result<A, ApiError> {
        let add_body =
            |request: RequestBuilder| request.header("content-type", "text/csv").timeout(UPLOAD_TIMEOUT).body(csv);
        let response = self.request(Method::POST, path, add_body).await?;
        let url = response.url().to_string();
        response.json().await.map_err(|error| ApiError::Body { url, why: root_cause(&error) })
    }

    async fn call<B: Serialize>(&self, method: Method, path: &str, body: Option<&B>) -> Result<Response, ApiError> {
        self.request(method, path, |request| body.into_iter().fold(request, RequestBuilder::json)).await
    }

    async fn request(
        &self,
        method: Method,
        path: &str,
        add_body: impl FnOnce(RequestBuilder) -> RequestBuilder,
    ) -> Result<Response, ApiError> {
        let url = format!("{}{path}", self.base);
        let mut request = self.http.request(method.clone(), &url);
        if let Some(bearer) = &self.bearer {
            request = request.bearer_auth(bearer);
        }
        let response = add_body(request).send().await.map_err(|error| ApiError::Transport {
            method: method.clone(),
            url: url.clone(),
            why: root_cause(&error),
        })?;
        let status = response.status();
        if status.is_success() {
            return Ok(response);
        }
        let body = response.text().await.unwrap_or_default().chars().take(BODY_SHOWN).collect();
        Err(ApiError::Status { method, url, status, body })
    }
}
