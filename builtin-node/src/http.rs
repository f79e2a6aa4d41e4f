//! HTTP/1.1 as in SRS 5: every response closes the connection, and an error closes it without a response ([`Hangup`]).

use bytes::Bytes;
use http_body_util::{BodyExt, Full, Limited};
use hyper::{
    HeaderMap, Method, Request, Response, StatusCode,
    body::Incoming,
    header::{self, HeaderValue},
    service::service_fn,
};
use hyper_util::rt::{TokioIo, TokioTimer};
use std::{
    net::{IpAddr, SocketAddr},
    time::Duration,
};
use tokio::{
    net::{TcpListener, TcpStream},
    task::JoinSet,
};

/// Maximum body size, in bytes. A browser's offer has about 7,000.
const BODY_BYTES_MAX: usize = 128 * 1024;
/// Maximum number of concurrent connections per listener.
const CONNECTIONS_MAX: usize = 512;
/// The timeout for reading a request's headers.
const HEADER_TIMEOUT: Duration = Duration::from_secs(10);

/// Closes the connection without a response.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("closed without an answer")]
pub(crate) struct Hangup;

/// A request with its complete body.
#[derive(Debug)]
pub(crate) struct Call {
    pub(crate) method: Method,
    pub(crate) path: String,
    pub(crate) query: String,
    pub(crate) headers: HeaderMap,
    pub(crate) body: Bytes,
    peer: IpAddr,
}

impl Call {
    /// The client's address: the first `X-Forwarded-For` entry, which SRS trusts blindly too, or else the TCP peer.
    pub(crate) fn ip(&self) -> String {
        let forwarded = self.headers.get("x-forwarded-for").and_then(|value| value.to_str().ok());
        let first = forwarded.and_then(|value| value.split(',').next()).map(str::trim).filter(|ip| !ip.is_empty());
        first.map_or_else(|| self.peer.to_string(), str::to_owned)
    }
}

/// A handler's result.
pub(crate) type HandlerResult = Result<Response<Full<Bytes>>, Hangup>;

pub(crate) fn reply(status: StatusCode, content_type: &'static str, body: impl Into<Bytes>) -> HandlerResult {
    let mut response = Response::new(Full::new(body.into()));
    *response.status_mut() = status;
    response.headers_mut().insert(header::CONTENT_TYPE, HeaderValue::from_static(content_type));
    Ok(response)
}

/// 200 without a body.
pub(crate) fn empty() -> Response<Full<Bytes>> {
    Response::new(Full::default())
}

/// Spawns a task per connection. Beyond `most`, connections wait in the kernel's backlog. Dropping this ends all tasks.
pub(crate) async fn accept<F>(listener: TcpListener, most: usize, one: impl Fn(TcpStream, SocketAddr) -> F)
where
    F: Future<Output = ()> + Send + 'static,
{
    let mut all = JoinSet::new();
    loop {
        while all.try_join_next().is_some() {}
        if all.len() >= most {
            all.join_next().await;
        }
        if let Ok((stream, peer)) = listener.accept().await {
            all.spawn(one(stream, peer));
        }
    }
}

/// Serves `listener`. `software` is the `Server` header.
///
/// Each handler runs in a task of its own, so that a client that hangs up in the middle does not leave half a session.
pub(crate) async fn serve<H, F>(listener: TcpListener, software: String, handler: H)
where
    H: Fn(Call) -> F + Clone + Send + Sync + 'static,
    F: Future<Output = HandlerResult> + Send + 'static,
{
    accept(listener, CONNECTIONS_MAX, |stream, peer| connection(stream, peer, software.clone(), handler.clone())).await;
}

async fn connection<H, F>(stream: TcpStream, peer: SocketAddr, software: String, handler: H)
where
    H: Fn(Call) -> F + Clone + Send + 'static,
    F: Future<Output = HandlerResult> + Send + 'static,
{
    let service = service_fn(move |request: Request<Incoming>| {
        let software = software.clone();
        let handler = handler.clone();
        async move {
            let mut response = answer(request, peer.ip(), handler).await?;
            if let Ok(software) = HeaderValue::from_str(&software) {
                response.headers_mut().insert(header::SERVER, software);
            }
            Ok::<_, Hangup>(response)
        }
    });
    let served = hyper::server::conn::http1::Builder::new()
        .timer(TokioTimer::new())
        .header_read_timeout(HEADER_TIMEOUT)
        .keep_alive(false)
        .title_case_headers(true)
        .serve_connection(TokioIo::new(stream), service)
        .await;
    if let Err(error) = served {
        tracing::debug!(%peer, %error, "connection ended");
    }
}

async fn answer<H, F>(request: Request<Incoming>, peer: IpAddr, handler: H) -> HandlerResult
where
    H: Fn(Call) -> F + Send + 'static,
    F: Future<Output = HandlerResult> + Send + 'static,
{
    let (parts, body) = request.into_parts();
    let body = Limited::new(body, BODY_BYTES_MAX).collect().await.map_err(|_| Hangup)?.to_bytes();
    let path = parts.uri.path().to_owned();
    let query = parts.uri.query().unwrap_or_default().to_owned();
    let call = Call { method: parts.method, path, query, headers: parts.headers, body, peer };
    // A handler that panicked is an error like any other to the client.
    tokio::spawn(handler(call)).await.unwrap_or(Err(Hangup))
}
